//! One HTTP request on a connection of a check.

use std::error::Error;
use std::io;

use bytes::Bytes;
use canary_core::Failure;
use canary_net::Stream;
use http::{Request, Response, Version};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper::rt::Executor;
use hyper_util::rt::TokioIo;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::handshake;
use super::problem::MeasureError;

pub(super) const USER_AGENT: &str = concat!("canary-bot/", env!("CARGO_PKG_VERSION"));
pub(super) const NOT_HTTP: &str = "the response is not valid HTTP";
/// Sites with many cookies exceed hyper's default of 100.
const HEADERS_MAX: usize = 512;
const HEADER_BYTES_MAX: u32 = 300 * 1024;

/// A response whose body is still arriving.
pub(super) struct Exchange {
    pub(super) response: Response<Incoming>,
    _connection: DropGuard,
}

/// Runs the tasks of a connection until its [`Exchange`] is dropped, whatever the server does.
#[derive(Clone, Default)]
struct Tasks(CancellationToken);

impl<F: Future<Output: Send> + Send + 'static> Executor<F> for Tasks {
    fn execute(&self, task: F) {
        tokio::spawn(self.0.clone().run_until_cancelled_owned(task));
    }
}

/// Sends a request in its HTTP version, and waits for the head of the response.
pub(super) async fn send(
    stream: Box<dyn Stream>,
    request: Request<Full<Bytes>>,
) -> Result<Exchange, MeasureError> {
    let tasks = Tasks::default();
    let guard = tasks.0.clone().drop_guard();
    let stream = TokioIo::new(stream);
    let sending = async {
        if request.version() == Version::HTTP_2 {
            let mut builder = http2::Builder::new(tasks.clone());
            builder.max_header_list_size(HEADER_BYTES_MAX);
            let (mut sender, connection) = builder.handshake(stream).await?;
            tasks.execute(connection);
            sender.send_request(request).await
        } else {
            // Browsers and curl accept all of these.
            let mut builder = http1::Builder::new();
            builder
                .max_headers(HEADERS_MAX)
                .allow_obsolete_multiline_headers_in_responses(true)
                .allow_spaces_after_header_name_in_responses(true)
                .ignore_invalid_headers_in_responses(true);
            let (mut sender, connection) = builder.handshake(stream).await?;
            tasks.execute(connection);
            sender.send_request(request).await
        }
    };
    let response = sending.await.map_err(|error| problem(&error))?;
    Ok(Exchange { response, _connection: guard })
}

fn problem(error: &hyper::Error) -> MeasureError {
    match io_cause(error) {
        Some(cause) => handshake::problem(cause),
        None if error.is_incomplete_message() => MeasureError::Failed(Failure::Reset),
        None if error.is_canceled() && error.source().is_none() => {
            MeasureError::Failed(Failure::Reset)
        }
        None => MeasureError::unexpected(NOT_HTTP),
    }
}

pub(super) fn io_cause(error: &hyper::Error) -> Option<&io::Error> {
    let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
    causes
        .find_map(|cause| cause.downcast_ref().or(cause.downcast_ref().and_then(h2::Error::get_io)))
}
