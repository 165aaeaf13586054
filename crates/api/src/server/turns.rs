//! Lets requests work in turn. One thread serves the whole port, so a health check would otherwise
//! wait for all requests that came before it.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use futures_util::stream;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Body as _;
use tokio::sync::Mutex;

#[derive(Clone, Default)]
pub(crate) struct Turns(Arc<Mutex<()>>);

impl Turns {
    /// Waits for the earlier requests. Between any two, the thread looks for new connections.
    async fn wait(&self) {
        let queue = Arc::clone(&self.0);
        // A task of its own passes the turn on, also if the client of this response stops reading.
        let waiting = tokio::spawn(async move {
            let _turn = queue.lock().await;
            tokio::task::yield_now().await;
        });
        let _ = waiting.await;
    }
}

/// Takes a turn for the handler, and one for each part of a body that is made while it is sent.
pub(crate) async fn take(State(turns): State<Turns>, request: Request, next: Next) -> Response {
    turns.wait().await;
    let response = next.run(request).await;
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    response.map(|body| {
        let parts = stream::unfold((body, turns), |(mut body, turns)| async move {
            turns.wait().await;
            Some((body.frame().await?, (body, turns)))
        });
        Body::new(StreamBody::new(futures_util::StreamExt::fuse(parts)))
    })
}
