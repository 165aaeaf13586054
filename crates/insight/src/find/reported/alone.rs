//! A bot that knows no other node, because no target admits it.

use canary_core::{Failure, Snapshot, Status};

use crate::find::cluster::{NEW_SERVICE_WAIT, is_service};
use crate::find::restarts;
use crate::model::Layer;
use crate::model::limits::ALONE_LASTS_MIN;
use crate::types::clock::wall;
use crate::types::facts::reported::{JoinProblem, Reported, WhyAlone};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Confidence, Culprit, Kind};

/// The most join errors that the evidence lists. Most targets fail for the same reason.
const REASONS_SHOWN: usize = 8;

/// Remembers whether the peers of this bot said goodbye, also after the mesh has forgotten them.
#[derive(Debug, Default)]
pub(crate) struct Goodbyes {
    have_all_left: bool,
}

impl Goodbyes {
    pub(crate) fn read(&mut self, snapshot: &Snapshot) {
        if snapshot.nodes().next().is_some() {
            self.have_all_left = snapshot.nodes().all(|member| member.status == Status::Left);
        }
    }

    /// Whether silent targets are expected. A bot that has restarted knows only the announced reboots.
    fn explain_silence(&self, snapshot: &Snapshot) -> bool {
        self.have_all_left || restarts::is_any_expected(snapshot)
    }
}

/// Reports a bot that reaches no other node, if no target has admitted it for a while. A bot
/// without a target waits until another bot connects to it. That is no fault.
pub(super) fn finding(goodbyes: &Goodbyes, snapshot: &Snapshot) -> Option<Finding> {
    let failures = &snapshot.join_failures;
    let since = failures.iter().map(|failure| failure.since).max()?;
    let may_be_new = failures.iter().any(|failure| is_service(failure.target.host()));
    let wait = if may_be_new { NEW_SERVICE_WAIT } else { ALONE_LASTS_MIN };
    if !is_alone(snapshot) || snapshot.now.time.since(since) < wait {
        return None;
    }
    // A peer that is back with another token or certificate is a fault, whatever it announced.
    let is_refused =
        failures.iter().any(|join| matches!(join.failure, Some(Failure::Auth | Failure::Tls)));
    if goodbyes.explain_silence(snapshot) && !is_refused {
        return None;
    }
    // A better reason than silence: a bot refuses this one, a proxy answers with a web page, or the
    // name of the target does not exist.
    let explained = failures.iter().find(|join| !join.failure.is_some_and(Failure::is_silence));
    let reason = explained
        .and_then(|join| JoinProblem::all(snapshot).find(|problem| problem.target == join.target));
    let why = match reason {
        Some(problem) => WhyAlone::Problem(problem),
        None => WhyAlone::Silence {
            targets: failures.len(),
            all_refuse: failures.iter().all(|join| join.failure == Some(Failure::Refused)),
        },
    };
    let problems = JoinProblem::all(snapshot).take(REASONS_SHOWN).collect();
    let culprit = Culprit::Node(snapshot.me.name.clone());
    Some(Finding {
        // The key of a host that is cut off from nodes that it knows, so that both are one incident.
        key: Key::pairs(Layer::Failing, &culprit),
        confidence: if explained.is_some() { Confidence::High } else { Confidence::Medium },
        since: Some(wall(since, snapshot.now)),
        ..Finding::reported(Kind::HostCutOff, culprit, Reported::Alone { why, problems })
    })
}

/// Whether this bot knows no other node, apart from nodes that left, and has tried all targets.
fn is_alone(snapshot: &Snapshot) -> bool {
    // If a target has admitted it while no other node is known, the target is this bot itself.
    let has_tried_all = snapshot.targets.iter().all(|(target, has_admitted)| {
        *has_admitted || snapshot.join_failures.iter().any(|join| join.target == *target)
    });
    has_tried_all && snapshot.nodes().all(|member| member.status == Status::Left)
}
