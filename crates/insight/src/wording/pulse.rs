//! The sentences about the pulse.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::NodeName;
use canary_core::pulse::{Counter, Hindrance, IdleLimit, Rise};

use super::rates::transfer_speed;
use super::sentence::Draft;
use crate::format::{self, capitalized, clock, count, exact_clock, grouped, list, rate, seconds};
use crate::types::facts::pulse::{
    Break, BreakKind, Direction, IdleRoute, LastingFault, Location, PulseRemark, PulseSymptom,
    Repetition,
};

const SERVICE_ADVICE: &str = "check kube-proxy or the CNI plugin";
/// A longer idle time is given in minutes.
const IN_SECONDS_MAX: Duration = Duration::from_secs(120);

/// Where packets travel, such as `to duck`.
fn way(location: &Location, direction: Direction) -> String {
    let name = location.label().map_or_else(|| list(location.nodes()), |of| format::label(&of));
    match (location, direction) {
        (Location::Everywhere, _) => "on all paths".to_owned(),
        (Location::Between(key), _) => format!("between all {key}s"),
        (Location::Path([one, other]), _) => format!("between {one} and {other}"),
        (Location::Sides([_, other]), _) => format!("between {name} and {}", list(other)),
        (_, Direction::From) => format!("from {name}"),
        (_, Direction::To) => format!("to {name}"),
        (Location::Node(_), _) => format!("to and from {name}"),
        (Location::Group(..), _) => format!("between {name} and the other nodes"),
    }
}

/// The same for a fault that lasts. It may be on the line between two groups with a label.
fn way_of(fault: &LastingFault) -> String {
    let labels = fault.labels.as_ref().map(|both| both.each_ref().map(|of| format::label(of)));
    match (labels, fault.direction) {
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
    let since = since.map(|since| format!(", counting from {}", clock(since, since)));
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
            format!("Some connections {way} stalled for {length} at {at}, while others didn't.")
        }
        BreakKind::Cut => format!(
            "Established connections {way} were dropped at {at}: a firewall or the CNI plugin lost \
             its state."
        ),
        BreakKind::ServiceCut => format!(
            "Established connections from {nodes} through a Service were dropped at {at}, but \
             direct ones weren't: {SERVICE_ADVICE}."
        ),
        BreakKind::MachinePaused => format!(
            "The host {nodes} froze for {length} at {at}: its bot didn't run, and its kernel \
             didn't respond."
        ),
        BreakKind::ProcessPaused => format!("The bot on {nodes} was paused for {length} at {at}."),
    }
}

/// An incident about breaks that repeat.
pub(super) fn describe_repeats(latest: &Break) -> Draft {
    let way = way(&latest.location, Direction::Both);
    let nodes = list(latest.location.nodes());
    let mut draft = match latest.kind {
        BreakKind::Cut => Draft::new(
            format!("Established connections {way} have been dropped repeatedly"),
            "New connections work, so a firewall or the CNI plugin is losing its state",
        ),
        BreakKind::ServiceCut => Draft::new(
            format!(
                "Established connections from {nodes} through a Service have been dropped repeatedly"
            ),
            capitalized(SERVICE_ADVICE.to_owned()),
        ),
        BreakKind::MachinePaused => Draft::new(
            format!("The host {nodes} has frozen repeatedly"),
            "Check for VM snapshots, live migrations or an overloaded hypervisor",
        ),
        _ => Draft::new(
            format!("All connections {way} have stalled repeatedly"),
            "Check for a flapping link or route",
        ),
    };
    if !matches!(latest.kind, BreakKind::Cut | BreakKind::ServiceCut) {
        draft.detail = format!("most recently for {}", seconds(latest.length));
    }
    draft
}

/// An incident about a fault that lasts.
pub(super) fn describe_lasting(fault: &LastingFault) -> Draft {
    let way = way_of(fault);
    let head = match fault.symptom {
        PulseSymptom::Loss => format!("About {} have been lost", lost_packets(fault)),
        PulseSymptom::BurstsFail => format!("Bursts of traffic {way} have been losing packets"),
        PulseSymptom::BurstsSlow => {
            format!("Bursts of traffic {way} have been taking over ten times as long as elsewhere")
        }
    };
    let mut draft = Draft::new(head, capitalized(lasting_advice(fault.symptom).to_owned()));
    if fault.symptom == PulseSymptom::Loss {
        draft.loss = Some(lost_packets(fault));
        if let Some(impact) = transfer_speed(fault.share, fault.tolerance) {
            draft.prepend(impact);
        }
    }
    draft.with_evidence(format!(
        "measured by the pulse on {} {way}",
        count(fault.path_count, "path")
    ))
}

/// The same fault as a fact.
pub(crate) fn lasting_fact(fault: &LastingFault) -> String {
    let way = way_of(fault);
    let head = match fault.symptom {
        PulseSymptom::Loss => format!("about {} are being lost", lost_packets(fault)),
        PulseSymptom::BurstsFail => format!("bursts of traffic {way} are losing packets"),
        PulseSymptom::BurstsSlow => {
            format!("bursts of traffic {way} take over ten times as long as elsewhere")
        }
    };
    capitalized(format!("{head}: {}.", lasting_advice(fault.symptom)))
}

fn lost_packets(fault: &LastingFault) -> String {
    format!("{} of packets {}", rate(fault.share, fault.lost), way_of(fault))
}

fn lasting_advice(symptom: PulseSymptom) -> &'static str {
    match symptom {
        PulseSymptom::Loss => "check the links and queues on that path",
        PulseSymptom::BurstsFail => {
            "single packets get through, but transfers will crawl. Check for a traffic shaper, a \
             small queue or wrong offload settings"
        }
        PulseSymptom::BurstsSlow => {
            "transfers will be slow. Check the link speed, and look for a traffic shaper"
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
                draft.prepend(capitalized(counter(rise)));
            }
        }
        PulseRemark::CountersHidden(node) => draft.evidence.push(format!(
            "the kernel counters on {node} aren't visible to a pod without hostNetwork"
        )),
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
        Counter::Backlog => format!("its kernel dropped {packets} under load (softnet)"),
        Counter::ReceiveQueue => format!("its interface's receive queue dropped {packets}"),
        Counter::SendQueue => format!("its interface's send queue dropped {packets}"),
        Counter::Damaged => format!("its interface received {}", counted(rise, "damaged frame")),
        Counter::LinkDown => format!("its link went down {}", counted(rise, "time")),
        Counter::Allowance => {
            format!("its cloud provider throttled {packets} (allowance_exceeded)")
        }
        Counter::ListenQueue => format!("a full accept queue dropped {packets} (ListenOverflows)"),
        Counter::ReversePath => format!("its reverse path filter dropped {packets}"),
        Counter::Checksum => format!("it received {packets} with a bad checksum"),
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
        None => format!("Idle connections {way} survive for at least {survived} {unit}."),
        Some(dropped) if survived == 0 => {
            format!("Idle connections {way} are dropped within {dropped} {unit}.")
        }
        Some(dropped) => format!(
            "Idle connections {way} are dropped after {survived} to {dropped} {unit}. Set \
             the keepalive interval below {survived} {unit}."
        ),
    }
}

/// Why a bot has no pulse.
pub fn hindrance_text(hindrance: Hindrance) -> &'static str {
    match hindrance {
        Hindrance::NoPeers => "it has just started, or can't reach another bot that runs the pulse",
        Hindrance::Proxies => {
            "it reaches the other bots through HTTP/2 proxies, which the pulse can't pass through"
        }
        Hindrance::Overload => "its host is starved of CPU",
    }
}
