//! Limits the memory of large answers. Only the holder of a [`Permit`] can read the history.

use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::header;
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};

/// A question needs memory for each day that it reads. All questions together are admitted for so
/// many, which is less than two months.
const DAYS_MAX: u32 = 60;
/// Questions that read more than they were admitted for share so many more.
const SPARE_DAYS_MAX: u32 = 48;

/// The memory for all questions, in days of one pair.
#[derive(Clone, Debug)]
pub(crate) struct Room {
    admitted: Arc<Semaphore>,
    spare: Arc<Semaphore>,
}

impl Room {
    pub(crate) fn new() -> Self {
        let days = |days: u32| Arc::new(Semaphore::new(days as usize));
        Self { admitted: days(DAYS_MAX), spare: days(SPARE_DAYS_MAX) }
    }

    /// Admits a question. `None` if too many are under way.
    pub(crate) fn admit(&self, days: u32) -> Option<Permit> {
        let admitted = Arc::clone(&self.admitted).try_acquire_many_owned(days).ok()?;
        Some(Permit { room: self.clone(), admitted, spare: OnceCell::new() })
    }
}

/// The right of one question to read the history.
#[derive(Debug)]
pub struct Permit {
    room: Room,
    admitted: OwnedSemaphorePermit,
    spare: OnceCell<Option<OwnedSemaphorePermit>>,
}

impl Permit {
    /// Waits until there is room to read so many days. A question waits at most once, so no two
    /// wait for each other.
    pub(crate) async fn cover(&self, days: u32) {
        if days as usize > self.admitted.num_permits() {
            let waiting = Arc::clone(&self.room.spare).acquire_many_owned(days.min(SPARE_DAYS_MAX));
            self.spare.get_or_init(|| async { waiting.await.ok() }).await;
        }
    }
}

struct Holding<T> {
    bytes: Bytes,
    _permit: T,
}

impl<T> AsRef<[u8]> for Holding<T> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Keeps a permit for as long as these bytes are in memory.
pub(crate) fn hold(bytes: Bytes, permit: impl Send + 'static) -> Bytes {
    Bytes::from_owner(Holding { bytes, _permit: permit })
}

/// Keeps a permit until the client has the whole response.
pub(crate) fn hold_until_sent(
    response: Response,
    permit: Arc<impl Send + Sync + 'static>,
) -> Response {
    let (mut head, body) = response.into_parts();
    if let Some(length @ 1..) = body.size_hint().exact() {
        head.headers.insert(header::CONTENT_LENGTH, length.into());
    }
    let body =
        body.map_frame(move |frame| frame.map_data(|bytes| hold(bytes, Arc::clone(&permit))));
    Response::from_parts(head, Body::new(body))
}
