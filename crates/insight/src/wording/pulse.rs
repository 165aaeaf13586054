//! The sentences about the pulse.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::NodeName;
use canary_core::pulse::{Counter, Hindrance, IdleLimit, Rise};

use super::rates::transfer_speed;
use super::sentence::Draft;
use crate::format::{capitalized, clock, count, exact_clock, grouped, list, percent, seconds};
use crate::types::facts::pulse::{
    Break, BreakKind, Direction, IdleRoute, LastingFault, Location, PulseRemark, PulseSymptom,
    Repetition,
};

const SERVICE_ADVICE: &str = "look at kube-proxy or the CNI plugin";
/// A smaller share is given with tenths of a per cent.
const WHOLE_PERCENT_MIN: f64 = 0.0195;
/// A longer idle time is given in minutes.
const IN_SECONDS_MAX: Duration = Duration::from_secs(120);

/// Where packets travel, such as `to duck`.
fn way(location: &Location, direction: Direction) -> String {
    let name = location.label().unwrap_or_else(|| list(location.nodes()));
    match (location, direction) {
        (Location::Everywhere, _) => "on all paths".to_owned(),
        (Location::Between(key), _) => format!("between all {key}s"),
        (Location::Path([one, other]), _) => format!("between {one} and {other}"),
        (Location::Sides([_, other]), _) => format!("between {name} and {}", list(other)),
        (_, Direction::From) => format!("from {name}"),
        (_, Direction::To) => format!("to {name}"),
        (Location::Node(_), _) => format!("of {name}"),
        (Location::Group(..), _) => format!("between {name} and the other nodes"),
    }
}

/// The same for a fault that lasts. It may be on the line between two groups with a label.
fn way_of(fault: &LastingFault) -> String {
    match (&fault.labels, fault.direction) {
        (None, _) => way(&fault.location, fault.direction),
        (Some([one, other]), Direction::Both) => format!("between {one} and {other}"),
        (Some([one, other]), Direction::From) => format!("from {one} to {other}"),
        (Some([one, other]), Direction::To) => format!("from {other} to {one}"),
    }
}

/// A break, and how often it has happened.
pub(crate) fn break_text(found: &Break) -> String {
    let Repetition { count, since } = found.repetition;
    let text = one_break(found);
    let ending = match (count % 100, count % 10) {
        _ if count < 2 => return text,
        (11..=13, _) | (_, 0 | 4..) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
    };
    let since = since.map(|since| format!(", counted since {}", clock(since, since)));
    format!("{text} This is the {count}{ending} time today{}.", since.unwrap_or_default())
}

/// The text of a break without how often it has happened. `None` the first time.
pub fn break_without_count(found: &Break) -> Option<String> {
    (found.repetition.count > 1).then(|| one_break(found))
}

fn one_break(found: &Break) -> String {
    let at = exact_clock(found.at);
    let way = way(&found.location, Direction::Both);
    let nodes = list(found.location.nodes());
    let length = seconds(found.length);
    match found.kind {
        BreakKind::Stalled => {
            let bot = if found.has_bot_run { " Its bot kept running." } else { "" };
            format!("All connections {way} stalled for {length} at {at}.{bot}")
        }
        BreakKind::Partial => {
            format!("Some connections {way} stalled for {length} at {at}, and others did not.")
        }
        BreakKind::Cut => format!(
            "At {at} the open connections {way} were cut: a firewall or the CNI plugin lost \
             its state."
        ),
        BreakKind::ServiceCut => format!(
            "At {at} open connections of {nodes} through a Service were cut, and direct ones were \
             not: {SERVICE_ADVICE}."
        ),
        BreakKind::MachinePaused => format!(
            "The machine {nodes} was paused for {length} at {at}: its bot did not run, and its \
             kernel did not answer."
        ),
        BreakKind::ProcessPaused => format!("The bot of {nodes} was paused for {length} at {at}."),
    }
}

/// An incident about breaks that repeat.
pub(super) fn describe_repeats(latest: &Break) -> Draft {
    let way = way(&latest.location, Direction::Both);
    let nodes = list(latest.location.nodes());
    let mut draft = match latest.kind {
        BreakKind::Cut => Draft::new(
            format!("the open connections {way} have been cut again and again"),
            "new ones work; a firewall or the CNI plugin loses its state",
        ),
        BreakKind::ServiceCut => Draft::new(
            format!("open connections of {nodes} through a Service have been cut again and again"),
            SERVICE_ADVICE,
        ),
        BreakKind::MachinePaused => Draft::new(
            format!("the machine {nodes} has been paused again and again"),
            "look for snapshots, migrations or an overloaded hypervisor",
        ),
        _ => Draft::new(
            format!("all connections {way} have stalled again and again"),
            "look for a link or a route that flaps",
        ),
    };
    if !matches!(latest.kind, BreakKind::Cut | BreakKind::ServiceCut) {
        draft.detail = format!("last for {}", seconds(latest.length));
    }
    draft
}

/// An incident about a fault that lasts.
pub(super) fn describe_lasting(fault: &LastingFault) -> Draft {
    let way = way_of(fault);
    let head = match fault.symptom {
        PulseSymptom::Loss => format!("about {} have been lost", lost_packets(fault)),
        PulseSymptom::BurstsFail => format!("bursts {way} have lost packets"),
        PulseSymptom::BurstsSlow => {
            format!("bursts {way} have taken over ten times as long as others")
        }
    };
    let mut draft = Draft::new(head, lasting_advice(fault.symptom));
    if fault.symptom == PulseSymptom::Loss {
        draft.loss = Some(lost_packets(fault));
        if let Some(harm) = transfer_speed(fault.share, fault.tolerance) {
            draft.prepend(harm);
        }
    }
    draft.with_evidence(format!(
        "the pulse measures this on {} {way}",
        count(fault.path_count, "path")
    ))
}

/// The same fault as a fact.
pub(crate) fn lasting_fact(fault: &LastingFault) -> String {
    let way = way_of(fault);
    let head = match fault.symptom {
        PulseSymptom::Loss => format!("about {} are lost", lost_packets(fault)),
        PulseSymptom::BurstsFail => format!("bursts {way} lose packets"),
        PulseSymptom::BurstsSlow => format!("bursts {way} take over ten times as long as others"),
    };
    capitalized(format!("{head}: {}.", lasting_advice(fault.symptom)))
}

fn lost_packets(fault: &LastingFault) -> String {
    let decimals = usize::from(fault.share < WHOLE_PERCENT_MIN);
    let way = way_of(fault);
    format!("{} of the packets {way}", percent(fault.share * 100.0, decimals))
}

fn lasting_advice(symptom: PulseSymptom) -> &'static str {
    match symptom {
        PulseSymptom::Loss => "look at the links and queues there",
        PulseSymptom::BurstsFail => {
            "single packets arrive, but transfers will crawl; look for a shaper, a small queue or \
             wrong offload settings"
        }
        PulseSymptom::BurstsSlow => {
            "transfers will be slow; look at the speed of the link, and for a shaper"
        }
    }
}

pub(super) fn add_remark(remark: &PulseRemark, draft: &mut Draft) {
    match remark {
        PulseRemark::Breaks(breaks) => {
            for one in breaks {
                // A line of evidence has no full stop.
                draft.evidence.push(one.text.trim_end_matches('.').to_owned());
                draft.breaks.push(one.at);
            }
        }
        PulseRemark::Counter { node, rise, explains } => {
            draft.evidence.push(format!("{node}: {}", counter(rise)));
            if *explains {
                draft.prepend(counter(rise));
            }
        }
        PulseRemark::CountersHidden(node) => draft
            .evidence
            .push(format!("the counters of {node} are not visible to a pod without hostNetwork")),
    }
}

/// The rise of a counter as a fact.
pub(crate) fn counter_fact(node: &NodeName, rise: &Rise) -> String {
    format!("{node}: {}.", counter(rise))
}

/// The rise of a counter, as a clause about its host.
fn counter(rise: &Rise) -> String {
    let packets = counted(rise, "packet");
    let [used, size] = rise.table;
    match rise.counter {
        Counter::ConntrackFull if size == 0 => "its conntrack table is full".to_owned(),
        Counter::ConntrackFull => {
            format!("its conntrack table is full ({} of {})", grouped(used), grouped(size))
        }
        Counter::ConntrackRace => {
            format!(
                "its NAT found no free port for {} (insert_failed)",
                counted(rise, "connection")
            )
        }
        Counter::NeighboursFull => "its ARP or neighbour table is full (gc_thresh3)".to_owned(),
        Counter::Backlog => format!("its kernel had no time for {packets} (softnet)"),
        Counter::ReceiveQueue => format!("the receive queue of its interface dropped {packets}"),
        Counter::SendQueue => format!("the send queue of its interface dropped {packets}"),
        Counter::Damaged => format!("its interface received {}", counted(rise, "damaged frame")),
        Counter::LinkDown => format!("its link went down {}", counted(rise, "time")),
        Counter::Allowance => format!("its cloud throttled {packets} (allowance_exceeded)"),
        Counter::ListenQueue => format!("a full accept queue dropped {packets} (ListenOverflows)"),
        Counter::ReversePath => format!("its reverse path filter dropped {packets}"),
        Counter::Checksum => format!("it received {packets} with a wrong checksum"),
    }
}

fn counted(rise: &Rise, noun: &str) -> String {
    format!("{} {noun}{}", grouped(rise.by), if rise.by == 1 { "" } else { "s" })
}

/// A timeout of idle connections as a fact. It lists the routes in alphabetical order.
pub(crate) fn idle_timeout(routes: &BTreeSet<IdleRoute<'_>>, limit: IdleLimit) -> String {
    let ways = routes.iter().map(|route| match route {
        IdleRoute::ThroughService => "through Services".to_owned(),
        IdleRoute::Zones { from, to } => format!("from zone {from} to zone {to}"),
        IdleRoute::Nodes { from, to } => format!("from {from} to {to}"),
    });
    idle_text(&list(ways.collect::<BTreeSet<_>>()), limit)
}

/// The result of the test of idle connections on a `way`, such as `to duck`.
pub fn idle_text(way: &str, limit: IdleLimit) -> String {
    let in_minutes = limit.survived >= IN_SECONDS_MAX;
    let unit = if in_minutes { "minutes" } else { "seconds" };
    let unit_seconds = if in_minutes { 60 } else { 1 };
    let survived = limit.survived.as_secs() / unit_seconds;
    match limit.dropped.map(|dropped| dropped.as_secs() / unit_seconds) {
        None => format!("Idle connections {way} work for at least {survived} {unit}."),
        Some(dropped) if survived == 0 => {
            format!("Idle connections {way} are dropped within {dropped} {unit}.")
        }
        Some(dropped) => format!(
            "Idle connections {way} are dropped after {survived} to {dropped} {unit}. Set \
             keep-alives below {survived} {unit}."
        ),
    }
}

/// Why a bot has no pulse.
pub fn hindrance_text(hindrance: Hindrance) -> &'static str {
    match hindrance {
        Hindrance::NoPeers => "it has just started, or reaches no other bot that has one",
        Hindrance::Proxies => {
            "it reaches the other bots through HTTP/2 proxies, which the pulse cannot pass"
        }
        Hindrance::Overload => "its host lacks CPU time",
    }
}
