//! Finds the breaks in which a bot did not run.
//!
//! A bot reports its own pauses. If only its process was paused, its kernel still answered the
//! beats of other bots. If their connections stalled too, the whole machine was paused.

use std::ops::Range;
use std::time::Duration;

use canary_core::Time;
use canary_core::pulse::{BEAT, Pause, Stall, StallKind};

use super::detected::{AT_ONCE, DetectedBreak};
use crate::find::pulse::graph::{ConnectionGraph, Edge};
use crate::types::facts::pulse::{BreakKind, Location};

/// TCP's back-off makes a stall up to so many times as long as its cause.
const BACK_OFF_FACTOR: u32 = 3;
/// Shorter pauses of a process are common on busy hosts.
const PROCESS_PAUSE_MIN: Duration = Duration::from_millis(420);

/// The breaks of the pauses that began in a period.
pub(super) fn find(graph: &ConnectionGraph<'_>, period: &Range<Time>) -> Vec<DetectedBreak> {
    let mut breaks = Vec::new();
    for (node, source) in graph.nodes.iter().enumerate() {
        for pause in source.pauses.iter().filter(|pause| period.contains(&pause.at)) {
            breaks.extend(classify(graph, node, pause));
        }
    }
    breaks
}

/// The machine was paused if most connections to it stalled. `None` for a short pause of the process.
fn classify(graph: &ConnectionGraph<'_>, node: usize, pause: &Pause) -> Option<DetectedBreak> {
    let mut stalled = Vec::new();
    let mut answered = 0;
    for edge in graph.edges_of(node) {
        if edge.to != node || !graph.is_observed(edge, pause.at + AT_ONCE) {
            continue;
        }
        if edge.connection.stalls.iter().any(|stall| shows_paused_kernel(pause, stall)) {
            stalled.push(edge.ends());
        } else {
            answered += 1;
        }
    }
    let kind = if stalled.len() > answered {
        BreakKind::MachinePaused
    } else if pause.length >= PROCESS_PAUSE_MIN {
        BreakKind::ProcessPaused
    } else {
        return None;
    };
    let location = Location::Node(graph.name(node).clone());
    Some(DetectedBreak { kind, location, at: pause.at, length: pause.length, pairs: stalled })
}

/// Whether a pause at either end of a connection explains its stall.
pub(super) fn explain(graph: &ConnectionGraph<'_>, edge: &Edge<'_>, stall: &Stall) -> bool {
    graph.nodes[edge.from].pauses.iter().any(|pause| may_cause(pause, stall))
        || graph.nodes[edge.to].pauses.iter().any(|pause| shows_paused_kernel(pause, stall))
}

/// Whether the stall of a connection to a paused node shows that its kernel was paused, too.
fn shows_paused_kernel(pause: &Pause, stall: &Stall) -> bool {
    may_cause(pause, stall) && stall.length * 2 >= pause.length
}

fn may_cause(pause: &Pause, stall: &Stall) -> bool {
    (pause.at.back(AT_ONCE)..pause.at + pause.length + BEAT).contains(&stall.at)
        && stall.length <= pause.length * BACK_OFF_FACTOR
        && stall.kind != StallKind::Cut
}
