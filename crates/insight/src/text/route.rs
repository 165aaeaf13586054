//! Says where packets end on their way from one node to another.

use std::net::IpAddr;

use canary_core::{DatedTrace, NodeName, Route, Trace, TraceEnd};

/// The result of the traces in both directions in one sentence. `None` stands for a direction
/// without a trace.
pub fn route_text(
    source: &NodeName,
    target: &NodeName,
    there: Option<&Route>,
    back: Option<&Route>,
) -> String {
    let works = |route: &Route| route.now.trace.end == TraceEnd::Reached;
    // A router that stops one direction also stops the answers to the other one.
    let is_stopped = |route: &Route| {
        matches!(route.now.trace.end, TraceEnd::Rejected(_) | TraceEnd::Unreachable(_))
    };
    let text = |from: &NodeName, to: &NodeName, route: &Route, other: Option<&Route>| match route
        .now
        .trace
        .end
        == TraceEnd::Silent
        && other.is_some_and(is_stopped)
    {
        true => format!("{from} gets no answers from {to}, probably for the same reason"),
        false => clause(from, to, route),
    };
    let there_text = there.map(|route| text(source, target, route, back));
    // If both directions work, one of them says enough.
    let back = back.filter(|back| !(works(back) && there.is_some_and(works)));
    let back_text = back.map(|route| text(target, source, route, there));
    let mut parts: Vec<_> = there_text.into_iter().chain(back_text).collect();
    if back.is_some_and(is_stopped) && !there.is_some_and(is_stopped) {
        parts.reverse();
    }
    if parts.is_empty() {
        return format!("The route from {source} to {target} is not known.");
    }
    let text = parts.join("; ");
    let is_packets = text.starts_with("packets ");
    format!("{}{}.", if is_packets { "P" } else { "" }, &text[usize::from(is_packets)..])
}

fn clause(source: &NodeName, target: &NodeName, Route { now, before }: &Route) -> String {
    let trace = &now.trace;
    // The route to another node of the zone may part from this one at any router.
    let is_usual =
        |before: &&DatedTrace| before.trace.end == TraceEnd::Reached && before.target == now.target;
    let usual = before.as_ref().filter(is_usual).map(|before| &before.trace);
    let last = trace.last_router();
    match (trace.end, last) {
        // An earlier trace with other ports took another link, so it does not show the next router.
        (TraceEnd::Silent, _) if trace.others_work => {
            let fail = format!(
                "packets from {source} to {target} get no answer from some ports, while other ports work"
            );
            match (last, usual) {
                (Some(_), Some(usual)) if trace.answered_hops() >= usual.answered_hops() => {
                    format!("{fail}: they pass all routers, so the answers seem to be lost")
                }
                (Some(last), _) => format!("{fail}: no router beyond {last} answers them"),
                (None, _) => fail,
            }
        }
        (TraceEnd::Reached, _) => match trace.hops.len() {
            0 => format!("packets from {source} reach {target} without a router between them"),
            1 => format!("packets from {source} reach {target} through 1 router"),
            routers => format!("packets from {source} reach {target} through {routers} routers"),
        },
        (TraceEnd::Refused, Some(last))
            if usual.is_some_and(|usual| trace.hops.len() < usual.hops.len()) =>
        {
            format!("a firewall after {last} refuses connections from {source} to {target}")
        }
        (TraceEnd::Refused, _) => format!("{target} refuses connections from {source}"),
        (TraceEnd::Rejected(by), _) if by == trace.flow.target.ip() => {
            format!("the firewall of {target} rejects packets from {source}")
        }
        (TraceEnd::Rejected(by), _) => format!("{by} rejects packets from {source} to {target}"),
        (TraceEnd::Unreachable(by), _) => {
            format!("{by} finds no way to {target} for packets from {source}")
        }
        (TraceEnd::Loop, Some(last)) => {
            format!("packets from {source} to {target} go in a circle at {last}")
        }
        (TraceEnd::Loop, None) => format!("packets from {source} to {target} go in a circle"),
        (TraceEnd::Silent, None) if usual.is_some_and(|usual| usual.hops.is_empty()) => {
            format!("{target} does not answer {source}, and there is no router between them")
        }
        (TraceEnd::Silent, None) => {
            format!("packets from {source} to {target} get no answer from any router")
        }
        (TraceEnd::Silent, Some(last)) => match usual.map(|usual| next_router(usual, last)) {
            Some(Next::None) => {
                format!(
                    "packets from {source} get to {last}, the last router before {target}, and {target} does not answer"
                )
            }
            Some(Next::Router(next)) => format!(
                "packets from {source} to {target} end after {last}, and went on to {next} before"
            ),
            Some(Next::Unknown) | None => {
                format!("packets from {source} to {target} end after {last}")
            }
        },
    }
}

/// The part of a working route after a router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Router(IpAddr),
    /// The target itself.
    None,
    /// A router that does not answer, or the route did not contain the router.
    Unknown,
}

pub(crate) fn next_router(usual: &Trace, router: IpAddr) -> Next {
    let is_it = |hop: &Option<canary_core::Hop>| hop.is_some_and(|hop| hop.address == router);
    let Some(index) = usual.hops.iter().rposition(is_it) else { return Next::Unknown };
    match usual.hops.get(index + 1) {
        None => Next::None,
        Some(None) => Next::Unknown,
        Some(Some(hop)) => Next::Router(hop.address),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::time::Duration;

    use canary_core::{Flow, Hop};

    use super::*;

    const USUAL: (&[&str], TraceEnd) = (&["10.4.0.1", "", "10.4.0.3"], TraceEnd::Reached);

    fn dated((routers, end): (&[&str], TraceEnd)) -> DatedTrace {
        let hop = |router: &&str| {
            Some(Hop { address: router.parse().ok()?, rtt: Duration::from_millis(1) })
        };
        let flow = Flow { source_port: 41234, target: "10.4.9.9:8081".parse().unwrap() };
        let hops = routers.iter().map(hop).collect();
        let trace = Trace { flow, is_of_failure: true, others_work: false, hops, end };
        DatedTrace { target: "owl".parse().unwrap(), age: Duration::ZERO, trace }
    }

    fn route(now: (&[&str], TraceEnd), before: Option<(&[&str], TraceEnd)>) -> Route {
        Route { now: dated(now), before: before.map(dated) }
    }

    #[test]
    fn the_answer_names_the_place_where_the_packets_end() {
        let [router, target] = ["10.4.0.1", "10.4.9.9"].map(|address| address.parse().unwrap());
        #[rustfmt::skip]
        let table: [(_, _, _, &str); 13] = [
            (USUAL.0, TraceEnd::Reached, None, "Packets from duck reach owl through 3 routers."),
            (&[], TraceEnd::Reached, None, "Packets from duck reach owl without a router between them."),
            (&["10.4.0.1"], TraceEnd::Silent, None, "Packets from duck to owl end after 10.4.0.1."),
            (&["10.4.0.1"], TraceEnd::Silent, Some(USUAL), "Packets from duck to owl end after 10.4.0.1."),
            (&["10.4.0.1"], TraceEnd::Silent, Some((&["10.4.0.1", "10.4.0.2"][..], TraceEnd::Reached)),
                "Packets from duck to owl end after 10.4.0.1, and went on to 10.4.0.2 before."),
            (&["10.4.0.1", "", "10.4.0.3"], TraceEnd::Silent, Some(USUAL),
                "Packets from duck get to 10.4.0.3, the last router before owl, and owl does not answer."),
            (&[], TraceEnd::Silent, None, "Packets from duck to owl get no answer from any router."),
            (&[], TraceEnd::Silent, Some((&[][..], TraceEnd::Reached)),
                "owl does not answer duck, and there is no router between them."),
            (&[], TraceEnd::Rejected(router), None, "10.4.0.1 rejects packets from duck to owl."),
            (&[], TraceEnd::Rejected(target), None, "the firewall of owl rejects packets from duck."),
            (&["10.4.0.1"], TraceEnd::Refused, Some(USUAL),
                "a firewall after 10.4.0.1 refuses connections from duck to owl."),
            (&["10.4.0.1"], TraceEnd::Refused, None, "owl refuses connections from duck."),
            (&["10.4.0.1"], TraceEnd::Unreachable(router), None,
                "10.4.0.1 finds no way to owl for packets from duck."),
        ];
        let [duck, owl] = ["duck", "owl"].map(|name| name.parse().unwrap());
        for (routers, end, before, text) in table {
            let route = route((routers, end), before);
            assert_eq!(route_text(&duck, &owl, Some(&route), None), text);
        }
        let (works, ends) = (route(USUAL, None), route((&["10.4.0.3"], TraceEnd::Silent), None));
        let text = |there, back| route_text(&duck, &owl, there, back);
        assert_eq!(
            text(Some(&works), Some(&works)),
            "Packets from duck reach owl through 3 routers."
        );
        assert_eq!(
            text(Some(&ends), Some(&ends)),
            "Packets from duck to owl end after 10.4.0.3; packets from owl to duck end after 10.4.0.3."
        );
        assert_eq!(text(None, Some(&ends)), "Packets from owl to duck end after 10.4.0.3.");
        let rejected = route((&[], TraceEnd::Rejected(router)), None);
        assert_eq!(
            text(Some(&ends), Some(&rejected)),
            "10.4.0.1 rejects packets from owl to duck; duck gets no answers from owl, probably for the same reason."
        );
        assert_eq!(text(None, None), "The route from duck to owl is not known.");
    }
}
