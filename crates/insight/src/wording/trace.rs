//! Says where the packets of one pair end, from the traces of both directions.

use canary_core::{NodeName, Route, Trace, TraceEnd};

use crate::format::{capitalized, count};
use crate::types::facts::route::NextHop;

/// The result of the traces in both directions in one sentence. `None` stands for a direction
/// without a trace.
pub fn route_text(
    source: &NodeName,
    target: &NodeName,
    there: Option<&Route>,
    back: Option<&Route>,
) -> String {
    let mut parts = Vec::new();
    if let Some(there) = there {
        parts.push(direction(source, target, there, back));
    }
    // If both directions work, one of them says enough.
    if let Some(back) = back.filter(|back| !(works(back) && there.is_some_and(works))) {
        parts.push(direction(target, source, back, there));
    }
    if back.is_some_and(is_stopped) && !there.is_some_and(is_stopped) {
        parts.reverse();
    }
    match &parts[..] {
        [] => format!("The route from {source} to {target} is unknown."),
        [only] => format!("{}.", only.opening()),
        [first, second, ..] => format!("{}; {}.", first.opening(), second.text()),
    }
}

fn works(route: &Route) -> bool {
    route.now.trace.end == TraceEnd::Reached
}

fn is_stopped(route: &Route) -> bool {
    matches!(route.now.trace.end, TraceEnd::Rejected(_) | TraceEnd::Unreachable(_))
}

/// The words about one direction.
enum TraceClause {
    /// They follow the word "packets".
    Packets(String),
    /// They begin with a name, which gets no capital letter.
    Whole(String),
    /// They begin with an article.
    Plain(String),
}

impl TraceClause {
    fn text(&self) -> String {
        match self {
            Self::Packets(rest) => format!("packets {rest}"),
            Self::Whole(text) | Self::Plain(text) => text.clone(),
        }
    }

    /// The same at the start of a sentence.
    fn opening(&self) -> String {
        if matches!(self, Self::Whole(_)) { self.text() } else { capitalized(self.text()) }
    }
}

fn direction(
    source: &NodeName,
    target: &NodeName,
    route: &Route,
    opposite: Option<&Route>,
) -> TraceClause {
    use TraceClause::{Packets, Plain, Whole};
    let trace = &route.now.trace;
    // The route to another node of the zone may part from this one at any router.
    let before = route.before.as_ref().filter(|before| before.target == route.now.target);
    let baseline =
        before.map(|before| &before.trace).filter(|baseline| baseline.end == TraceEnd::Reached);
    match (trace.end, trace.last_router()) {
        // A router that stops one direction also stops the answers to the other one.
        (TraceEnd::Silent, _) if opposite.is_some_and(is_stopped) => {
            Whole(format!("{source} gets no replies from {target}, probably for the same reason"))
        }
        (TraceEnd::Silent, _) => silence(source, target, trace, baseline),
        (TraceEnd::Reached, _) => Packets(match trace.hops.len() {
            0 => format!("from {source} reach {target} directly, with no router in between"),
            routers => format!("from {source} reach {target} through {}", count(routers, "router")),
        }),
        (TraceEnd::Refused, Some(last))
            if baseline.is_some_and(|baseline| trace.hops.len() < baseline.hops.len()) =>
        {
            Plain(format!("a firewall after {last} refuses connections from {source} to {target}"))
        }
        (TraceEnd::Refused, _) => Whole(format!("{target} refuses connections from {source}")),
        (TraceEnd::Rejected(by), _) if by == trace.flow.target.ip() => {
            Plain(format!("the firewall on {target} rejects packets from {source}"))
        }
        (TraceEnd::Rejected(by), _) => {
            Whole(format!("{by} rejects packets from {source} to {target}"))
        }
        (TraceEnd::Unreachable(by), _) => {
            Whole(format!("{by} has no route to {target} for packets from {source}"))
        }
        (TraceEnd::Loop, Some(last)) => {
            Packets(format!("from {source} to {target} are caught in a routing loop at {last}"))
        }
        (TraceEnd::Loop, None) => {
            Packets(format!("from {source} to {target} are caught in a routing loop"))
        }
    }
}

/// A trace without an answer. `baseline` is an earlier one that arrived.
fn silence(
    source: &NodeName,
    target: &NodeName,
    trace: &Trace,
    baseline: Option<&Trace>,
) -> TraceClause {
    use TraceClause::{Packets, Whole};
    let way = format!("from {source} to {target}");
    // An earlier trace with other ports took another link, so it does not show the next router.
    if trace.others_work {
        let passes_all =
            baseline.is_some_and(|baseline| trace.answered_hops() >= baseline.answered_hops());
        let detail = match trace.last_router() {
            Some(_) if passes_all => {
                ": they pass all routers, so the replies seem to be lost".into()
            }
            Some(last) => format!(": no router beyond {last} responds to them"),
            None => String::new(),
        };
        return Packets(format!(
            "{way} get no reply from some ports, while other ports work{detail}"
        ));
    }
    let Some(last) = trace.last_router() else {
        if baseline.is_some_and(|baseline| baseline.hops.is_empty()) {
            return Whole(format!(
                "{target} doesn't respond to {source}, and there's no router between them"
            ));
        }
        return Packets(format!("{way} get no reply from any router"));
    };
    Packets(match baseline.map_or(NextHop::Unknown, |baseline| NextHop::after(last, baseline)) {
        NextHop::Target => format!(
            "from {source} get to {last}, the last router before {target}, but {target} doesn't respond"
        ),
        NextHop::Router(next) => {
            format!("{way} stop after {last}, but previously went on to {next}")
        }
        NextHop::Unknown => format!("{way} stop after {last}"),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::time::Duration;

    use canary_core::DatedTrace;

    use canary_core::{Flow, Hop};

    use super::*;

    const BASELINE: (&[&str], TraceEnd) = (&["10.4.0.1", "", "10.4.0.3"], TraceEnd::Reached);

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
            (BASELINE.0, TraceEnd::Reached, None, "Packets from duck reach owl through 3 routers."),
            (&[], TraceEnd::Reached, None, "Packets from duck reach owl directly, with no router in between."),
            (&["10.4.0.1"], TraceEnd::Silent, None, "Packets from duck to owl stop after 10.4.0.1."),
            (&["10.4.0.1"], TraceEnd::Silent, Some(BASELINE), "Packets from duck to owl stop after 10.4.0.1."),
            (&["10.4.0.1"], TraceEnd::Silent, Some((&["10.4.0.1", "10.4.0.2"][..], TraceEnd::Reached)),
                "Packets from duck to owl stop after 10.4.0.1, but previously went on to 10.4.0.2."),
            (&["10.4.0.1", "", "10.4.0.3"], TraceEnd::Silent, Some(BASELINE),
                "Packets from duck get to 10.4.0.3, the last router before owl, but owl doesn't respond."),
            (&[], TraceEnd::Silent, None, "Packets from duck to owl get no reply from any router."),
            (&[], TraceEnd::Silent, Some((&[][..], TraceEnd::Reached)),
                "owl doesn't respond to duck, and there's no router between them."),
            (&[], TraceEnd::Rejected(router), None, "10.4.0.1 rejects packets from duck to owl."),
            (&[], TraceEnd::Rejected(target), None, "The firewall on owl rejects packets from duck."),
            (&["10.4.0.1"], TraceEnd::Refused, Some(BASELINE),
                "A firewall after 10.4.0.1 refuses connections from duck to owl."),
            (&["10.4.0.1"], TraceEnd::Refused, None, "owl refuses connections from duck."),
            (&["10.4.0.1"], TraceEnd::Unreachable(router), None,
                "10.4.0.1 has no route to owl for packets from duck."),
        ];
        let [duck, owl] = ["duck", "owl"].map(|name| name.parse().unwrap());
        for (routers, end, before, text) in table {
            let route = route((routers, end), before);
            assert_eq!(route_text(&duck, &owl, Some(&route), None), text);
        }
        let (works, ends) = (route(BASELINE, None), route((&["10.4.0.3"], TraceEnd::Silent), None));
        let text = |there, back| route_text(&duck, &owl, there, back);
        assert_eq!(
            text(Some(&works), Some(&works)),
            "Packets from duck reach owl through 3 routers."
        );
        assert_eq!(
            text(Some(&ends), Some(&ends)),
            "Packets from duck to owl stop after 10.4.0.3; packets from owl to duck stop after 10.4.0.3."
        );
        assert_eq!(text(None, Some(&ends)), "Packets from owl to duck stop after 10.4.0.3.");
        let rejected = route((&[], TraceEnd::Rejected(router)), None);
        assert_eq!(
            text(Some(&ends), Some(&rejected)),
            "10.4.0.1 rejects packets from owl to duck; duck gets no replies from owl, probably for the same reason."
        );
        assert_eq!(text(None, None), "The route from duck to owl is unknown.");
    }
}
