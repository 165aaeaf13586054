//! The call for the route from one node to another: both sides.

use std::time::Duration;

use buffa::Message as _;
use bytes::Bytes;
use canary_core::{
    DatedTrace, Instance, NoTrace, NodeName, Request, Response, Route, Target, Trace,
};
use canary_rpc::client::{CallError, framed};
use canary_rpc::{Call, ConnectError, ErrorCode};
use http::StatusCode;

use super::client::{Link, Links};
use super::server::MeshService;
use super::server::refusal::{malformed, unexpected};
use super::{pb, wire};
use crate::transport::traffic::{Direction, Kind};

type TraceResult = Result<Box<Route>, NoTrace>;

fn dated(trace: &DatedTrace) -> pb::Trace {
    pb::Trace {
        target: trace.target.as_str().to_owned(),
        age_ms: wire::millis(trace.age),
        packed: trace.trace.pack(),
    }
}

fn pack(route: &TraceResult) -> pb::TraceResponse {
    match route {
        Ok(route) => pb::TraceResponse {
            now: Some(dated(&route.now)).into(),
            before: route.before.as_ref().map(dated).into(),
            ..Default::default()
        },
        Err(why) => {
            let (problem, detail) = why.code();
            pb::TraceResponse { problem, detail: detail.to_owned(), ..Default::default() }
        }
    }
}

fn read(answer: pb::TraceResponse) -> TraceResult {
    let read = |trace: pb::Trace| {
        Some(DatedTrace {
            target: trace.target.parse().ok()?,
            age: Duration::from_millis(trace.age_ms),
            trace: Trace::unpack(&trace.packed)?,
        })
    };
    // An end that only a later release knows reads like no trace.
    let Some(now) = answer.now.into_option().and_then(read) else {
        let detail = Some(answer.detail).filter(|detail| !detail.is_empty());
        let detail = detail.unwrap_or_else(|| "its bot didn't send a readable trace".to_owned());
        return Err(NoTrace::from_code(answer.problem, detail));
    };
    Ok(Box::new(Route { now, before: answer.before.into_option().and_then(read) }))
}

impl Links {
    /// Asks the node behind `link` for the route from `source` to `target`.
    pub(super) async fn ask_route(
        &self,
        (link, at): (&Link, &Target),
        source: Instance,
        target: &NodeName,
    ) -> Result<Result<Response, wire::Malformed>, CallError> {
        let request = pb::TraceRequest {
            from: self.own_instance().0,
            source: source.0,
            target: target.as_str().to_owned(),
        };
        let message = framed(&request);
        self.count(Kind::Route, Direction::Out, message.len());
        let answer = match link.call(at, "/mesh.v2.MeshService/Trace", message).await {
            Ok(answer) => answer,
            Err(error)
                if error.code() == Some(ErrorCode::Unimplemented)
                    || matches!(error, CallError::Http(StatusCode::NOT_FOUND)) =>
            {
                return Ok(Ok(Response::Unknown));
            }
            Err(error) => return Err(error),
        };
        self.count(Kind::Route, Direction::In, answer.len());
        let answer = pb::TraceResponse::decode_from_slice(&answer);
        Ok(answer.map(|answer| Response::Route(read(answer))).map_err(|error| error.to_string()))
    }
}

impl MeshService {
    pub(super) async fn trace(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let request: pb::TraceRequest = call.request()?;
        self.sent_by_member(&call.context, request.from)?;
        let target = request.target.parse().map_err(malformed)?;
        let request = Request::Route { source: Instance(request.source), target };
        let Response::Route(route) = self.ask_driver(&call.context, request).await? else {
            return Err(unexpected());
        };
        Ok(pack(&route).encode_to_bytes())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use canary_core::{Flow, TraceEnd};

    use super::*;

    #[test]
    fn a_route_is_transmitted_completely_or_with_the_reason_why_there_is_none() {
        let flow = Flow { source_port: 7, target: "10.0.0.1:8081".parse().unwrap() };
        let trace = Trace {
            flow,
            is_of_failure: true,
            others_work: false,
            hops: vec![None],
            end: TraceEnd::Silent,
        };
        let (target, age) = ("owl".parse().unwrap(), Duration::from_secs(3));
        let dated = DatedTrace { target, age, trace };
        let route = Route { now: dated.clone(), before: Some(dated.clone()) };
        for answer in [
            Ok(Box::new(route)),
            Ok(Box::new(Route { now: dated, before: None })),
            Err(NoTrace::Off),
            Err(NoTrace::Unsupported),
            Err(NoTrace::Busy),
            Err(NoTrace::UnknownTarget),
            Err(NoTrace::Failed("no route".to_owned())),
        ] {
            assert_eq!(read(pack(&answer)), answer);
        }
        let later = pb::TraceResponse { problem: 99, ..Default::default() };
        assert!(matches!(read(later), Err(NoTrace::Failed(_))));
    }
}
