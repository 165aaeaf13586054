//! `grpc:HOST:PORT`: the standard health service must say `SERVING`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use buffa::{Enumeration as _, Message as _};
use bytes::Bytes;
use canary_core::check_path::Phase;
use canary_core::{Failure, Target};
use canary_net::Stream;
use canary_net::options::{OptionSpec, OptionValue};
use canary_rpc::client::{framed, message_of};
use canary_rpc::messages::health::health_check_response::ServingStatus;
use canary_rpc::messages::health::{HealthCheckRequest, HealthCheckResponse};
use futures_util::future::BoxFuture;
use http::{Request, StatusCode, Version, header};
use http_body_util::{BodyExt as _, Full, Limited};

use super::handshake::{self, NOT_TLS};
use super::http::{self as client, NOT_HTTP, USER_AGENT};
use super::link::Link;
use super::options::{Options, SERVER_NAME, TIMEOUT_OPTION};
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe, TlsUse};
use super::problem::{MeasureError, quoted, timed, until, works};

/// A response has seven bytes.
const RESPONSE_BYTES_MAX: usize = 4096;
const NOT_GRPC: &str = "its response is not valid gRPC";

pub(super) const KIND: Kind = Kind {
    schemes: &["grpc:"],
    form: "grpc:HOST:PORT",
    options: &[
        OptionSpec::new(
            "service",
            OptionValue::Text,
            "gRPC service to ask about. Default: the whole server",
        ),
        OptionSpec::new(
            "tls",
            OptionValue::Switch,
            "Whether the server uses TLS. Default: try both",
        ),
        SERVER_NAME,
        TIMEOUT_OPTION,
    ],
    parse,
};

#[derive(Debug)]
struct Health {
    target: Target,
    /// Empty for the server as a whole.
    service: String,
    /// `None` if the server decides. The check has no credentials to expose.
    tls: Option<bool>,
    was_plain: AtomicBool,
    server_name: Option<String>,
    timeout: Duration,
}

fn parse(text: &str, options: &Options) -> Result<Arc<dyn Probe>, String> {
    let service = options.read("service", "a name such as service=shop.v1.Orders", |name| {
        let is_plain =
            name.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_./".contains(sign));
        is_plain.then(|| name.to_owned())
    })?;
    Ok(Arc::new(Health {
        target: probe::host_and_port(text)?,
        service: service.unwrap_or_default(),
        tls: options.switch("tls")?,
        was_plain: AtomicBool::new(false),
        server_name: options.server_name()?,
        timeout: options.timeout()?,
    }))
}

impl Health {
    /// Tries what worked last time, and then the other way if the server seems to expect that.
    async fn check(&self, attempt: &mut Attempt<'_>) -> Outcome {
        let deadline = Instant::now() + self.timeout;
        let can_choose = self.tls.is_none() && attempt.trust.client.is_some();
        let has_tls = self.tls.unwrap_or(can_choose && !self.was_plain.load(Ordering::Relaxed));
        let outcome = self.call(has_tls, deadline, attempt).await;
        if !can_choose || !is_mismatch(&outcome) {
            return outcome;
        }
        let mut again = attempt.fork(attempt.only);
        let second = self.call(!has_tls, deadline, &mut again).await;
        if is_mismatch(&second) {
            return if has_tls { second } else { outcome };
        }
        self.was_plain.store(has_tls, Ordering::Relaxed);
        attempt.details = again.details;
        second
    }

    async fn call(&self, has_tls: bool, deadline: Instant, attempt: &mut Attempt<'_>) -> Outcome {
        let found = attempt.look_up(&self.target, self.timeout * 4 / 5).await?;
        let Attempt { trust, details, .. } = attempt;
        let begun = Instant::now();
        let mut link = Link::open(&found, deadline, &mut details.measurement).await?;
        let stream: Box<dyn Stream> = if has_tls {
            let name = self.server_name.as_deref().unwrap_or(self.target.host());
            Box::new(
                until(deadline, handshake::secure(&mut link, name, Some("h2"), trust, details))
                    .await?,
            )
        } else {
            Box::new(link.socket())
        };
        until(deadline, timed(Phase::Answer, &mut details.measurement, self.ask(stream, has_tls)))
            .await?;
        let took = begun.elapsed();
        link.record(&mut details.measurement).await;
        Ok(works(Some(took)))
    }

    async fn ask(&self, stream: Box<dyn Stream>, has_tls: bool) -> Result<(), MeasureError> {
        let request = self.request(has_tls).map_err(|_| MeasureError::NotTried)?;
        let mut exchange = client::send(stream, request).await?;
        let response = &mut exchange.response;
        if response.status() != StatusCode::OK {
            let status = response.status().as_u16();
            return Err(MeasureError::unexpected(format!(
                "it responds with HTTP {status} instead of gRPC"
            )));
        }
        let body = Limited::new(response.body_mut(), RESPONSE_BYTES_MAX).collect().await;
        let body = body.map_err(|_| MeasureError::unexpected(NOT_GRPC))?;
        // A call that fails at once has its status among the headers.
        let code = body.trailers().unwrap_or(response.headers()).get("grpc-status");
        let code = code.and_then(|code| code.to_str().ok()?.parse().ok());
        verdict(code, &body.to_bytes(), &self.service).map_err(MeasureError::unexpected)
    }

    fn request(&self, has_tls: bool) -> Result<Request<Full<Bytes>>, http::Error> {
        let frame = framed(&HealthCheckRequest { service: self.service.clone() });
        let scheme = if has_tls { "https" } else { "http" };
        let authority = self.server_name.clone().unwrap_or_else(|| self.target.to_string());
        Request::post(format!("{scheme}://{authority}/grpc.health.v1.Health/Check"))
            .version(Version::HTTP_2)
            .header(header::CONTENT_TYPE, "application/grpc")
            .header(header::TE, "trailers")
            .header(header::USER_AGENT, USER_AGENT)
            .body(Full::from(frame))
    }
}

/// Whether one side has spoken TLS and the other hasn't.
fn is_mismatch(outcome: &Outcome) -> bool {
    outcome.as_ref().is_err_and(|error| {
        error.failure() == Some(Failure::Reset)
            || matches!(error.public_reason(), Some(NOT_TLS | NOT_HTTP))
    })
}

/// Judges the status code of a call, and its response.
pub(super) fn verdict(code: Option<u8>, frame: &[u8], service: &str) -> Result<(), String> {
    match code.ok_or(NOT_GRPC)? {
        0 => match status(frame).ok_or(NOT_GRPC)? {
            ServingStatus::SERVING => Ok(()),
            other => {
                let name = other.proto_name();
                Err(format!("it responds, but its status is {name} instead of SERVING"))
            }
        },
        5 => Err(format!("it responds, but doesn't know the service {}", quoted(service))),
        12 => Err("it responds, but has no health service".to_owned()),
        code => Err(format!("it responds, but the call fails with gRPC status {code}")),
    }
}

/// `None` if the response is malformed. A status that we don't know is `UNKNOWN`.
fn status(frame: &[u8]) -> Option<ServingStatus> {
    let response = HealthCheckResponse::decode_from_slice(message_of(frame).ok()?).ok()?;
    Some(response.status.as_known().unwrap_or_default())
}

impl Probe for Health {
    fn identity(&self) -> String {
        match self.service.as_str() {
            "" => format!("grpc:{}", self.target),
            service => format!("grpc:{}#service={service}", self.target),
        }
    }

    fn destination(&self) -> Destination {
        Destination::Port(self.target.clone())
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(self.check(attempt))
    }

    fn tls(&self) -> TlsUse {
        match self.tls {
            Some(true) => TlsUse::Always,
            Some(false) => TlsUse::Never,
            None => TlsUse::Possible,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_well_formed_serving_passes() {
        assert_eq!(verdict(Some(0), &[0, 0, 0, 0, 2, 8, 1], ""), Ok(()));
        for (frame, problem) in [
            (&[0, 0, 0, 0, 2, 8, 2][..], "is NOT_SERVING instead"),
            (&[0, 0, 0, 0, 2, 8, 3], "is SERVICE_UNKNOWN instead"),
            (&[0, 0, 0, 0, 2, 8, 9], "is UNKNOWN instead"),
            (&[0, 0, 0, 0, 0], "is UNKNOWN instead"),
            (&[1, 0, 0, 0, 2, 8, 1], NOT_GRPC),
            (&[], NOT_GRPC),
        ] {
            assert!(
                verdict(Some(0), frame, "").is_err_and(|why| why.contains(problem)),
                "{frame:?}"
            );
        }
    }
}
