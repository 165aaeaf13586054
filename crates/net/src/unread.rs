//! Closes the connection of a client that does not read its responses. This frees the memory that
//! the client uses here.
//!
//! HTTP/2 holds the last piece of a response. A client that does not read that piece occupies one
//! of its few streams. Its connection ends after some time without a request.

use std::error::Error;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::{Body, Frame, SizeHint};
use tokio_util::sync::CancellationToken;

use crate::Alarm;

/// Most bytes of a response that are passed on at once. HTTP/2 holds one such piece of a stream
/// that is not read.
const PIECE_BYTES: usize = 16 * 1024;
/// How often a response is checked before its time limit ends. More checks would wake an idle
/// process without need.
const POLLS_PER_TIMEOUT: u32 = 5;

/// The body of a response.
type AnswerBody = UnsyncBoxBody<Bytes, Box<dyn Error + Send + Sync>>;

/// The responses under way at one port.
#[derive(Debug)]
pub(crate) struct Unread {
    started: Instant,
    open: Mutex<Vec<Weak<Progress>>>,
}

/// The progress of one response.
#[derive(Debug)]
struct Progress {
    /// Since when a piece waits to be read, in milliseconds after the start of the port, plus one.
    /// Zero while the service has to provide the next piece.
    waits_since: AtomicU64,
    /// Cancelling this ends the connection.
    connection: CancellationToken,
}

impl Unread {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { started: Instant::now(), open: Mutex::default() })
    }

    fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX - 1) + 1
    }

    /// Ends the connection of a response that made no progress for `timeout`, and counts it. Never
    /// returns.
    pub(crate) async fn watch(&self, timeout: Duration, ended: &AtomicU64) {
        let (mut alarm, pause) = (Alarm::default(), timeout / POLLS_PER_TIMEOUT);
        let timeout = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        loop {
            alarm.tick(pause).await;
            let now = self.now();
            crate::lock(&self.open).retain(|progress| {
                let Some(progress) = progress.upgrade() else {
                    return false;
                };
                let since = progress.waits_since.load(Ordering::Relaxed);
                if since > 0
                    && now.saturating_sub(since) > timeout
                    && !progress.connection.is_cancelled()
                {
                    ended.fetch_add(1, Ordering::Relaxed);
                    progress.connection.cancel();
                }
                true
            });
        }
    }

    /// Watches the progress of a response. With `in_pieces`, the response is split for HTTP/2,
    /// which would otherwise hold all of it for a client that does not read. HTTP/1 uses the
    /// socket's buffer for that.
    pub(crate) fn watched(
        self: &Arc<Self>,
        body: AnswerBody,
        in_pieces: bool,
        connection: &CancellationToken,
        active: &Arc<Mutex<Option<tokio::time::Instant>>>,
    ) -> Watched {
        let progress = (!body.is_end_stream()).then(|| {
            let progress = Arc::new(Progress {
                waits_since: AtomicU64::new(self.now()),
                connection: connection.clone(),
            });
            crate::lock(&self.open).push(Arc::downgrade(&progress));
            progress
        });
        let piece = if in_pieces { PIECE_BYTES } else { usize::MAX };
        Watched {
            body,
            piece,
            rest: Bytes::new(),
            progress,
            port: Arc::clone(self),
            active: Arc::clone(active),
        }
    }
}

/// The body of a response that records its progress.
pub(crate) struct Watched {
    body: AnswerBody,
    piece: usize,
    /// Data that the service provided and that was not passed on yet.
    rest: Bytes,
    progress: Option<Arc<Progress>>,
    port: Arc<Unread>,
    /// When the connection was last active.
    active: Arc<Mutex<Option<tokio::time::Instant>>>,
}

impl Watched {
    fn record(&self, waits: bool) {
        if let Some(progress) = &self.progress {
            progress.waits_since.store(if waits { self.port.now() } else { 0 }, Ordering::Relaxed);
        }
    }

    fn piece(&mut self) -> Frame<Bytes> {
        *crate::lock(&self.active) = Some(tokio::time::Instant::now());
        let len = self.rest.len().min(self.piece);
        Frame::data(self.rest.split_to(len))
    }
}

impl Body for Watched {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        // A poll for the next piece means that the one before was taken.
        self.record(false);
        let next = if self.rest.is_empty() {
            Pin::new(&mut self.body).poll_frame(cx).map_ok(|frame| match frame.into_data() {
                Ok(data) => {
                    self.rest = data;
                    self.piece()
                }
                Err(trailers) => trailers,
            })
        } else {
            Poll::Ready(Some(Ok(self.piece())))
        };
        if matches!(next, Poll::Ready(Some(_))) {
            self.record(true);
        }
        next
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let (hint, rest) = (self.body.size_hint(), self.rest.len() as u64);
        let mut whole = SizeHint::new();
        whole.set_lower(hint.lower() + rest);
        if let Some(upper) = hint.upper() {
            whole.set_upper(upper + rest);
        }
        whole
    }
}
