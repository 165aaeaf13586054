//! The route between two nodes.

use canary_core::{DatedTrace, Flow, Hop, NoTrace, Route, Trace, TraceEnd};

use super::*;

/// The owl traces routes, and the other nodes do not.
pub(super) fn of(source: &NodeName, target: NodeName) -> Result<Route, NoTrace> {
    if source.as_str() != "owl" {
        return Err(NoTrace::Unsupported);
    }
    let dated = |age, last: &[u8], end| {
        let hop = |last: &u8| {
            let address = [10, 4, 0, *last].into();
            (*last > 0).then_some(Hop { address, rtt: Duration::from_micros(300) })
        };
        let flow = Flow { source_port: 41234, target: "10.9.9.9:8081".parse().unwrap() };
        let trace = Trace {
            flow,
            is_of_failure: age == 1,
            others_work: false,
            hops: last.iter().map(hop).collect(),
            end,
        };
        DatedTrace { target: target.clone(), age: Duration::from_secs(age), trace }
    };
    let rejected = TraceEnd::Rejected([10, 4, 0, 2].into());
    let before = Some(dated(3600, &[1, 0, 3], TraceEnd::Reached));
    Ok(Route { now: dated(1, &[1, 2], rejected), before })
}

#[tokio::test]
async fn a_route_has_both_directions_and_the_reason_if_one_is_missing() {
    let api = Api::new();
    golden("route.json", &api.get("/api/v2/route?source=owl&target=duck").await);
    for (query, status, words) in [
        ("source=owl&target=nobody", 404, "/api/v2/nodes lists them"),
        ("source=owl&target=owl", 400, "the same node"),
        ("source=owl", 400, "target"),
    ] {
        api.refuses(&format!("/api/v2/route?{query}"), status, words).await;
    }
}
