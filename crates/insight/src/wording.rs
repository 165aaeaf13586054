//! All sentences about incidents and verdicts. They are made last, from the types in `facts`.
//!
//! No decision depends on this folder, so any sentence can be reworded. [`describe`] is the start:
//! the statement of a finding gives its sentence, and each remark adds to it.

mod cluster;
pub(crate) mod declared;
mod doubt;
mod headline;
mod hold;
mod links;
pub(crate) mod networks;
mod node;
mod pairs;
pub(crate) mod pulse;
mod quorum;
mod rates;
pub(crate) mod reach;
mod reported;
mod route;
mod sentence;
pub(crate) mod service_check;
mod setup;
pub(crate) mod silences;
mod trace;
pub(crate) mod verdict;

use canary_core::{NodeName, Wall};

pub use self::headline::{Headline, Tense, on_network};
pub(crate) use self::pairs::latency_notice;
use self::sentence::Draft;
pub use self::trace::route_text;
use crate::format::clock;
use crate::types::facts::{Remark, Statement};
use crate::types::finding::Finding;
use crate::types::incident::IncidentText;

/// Begins the advice of an incident that seems to be over.
const ADVICE_SEEMS_OVER: &str = "It appears to have recovered. ";

/// The text of an incident that began at `since`, and came back `reopened` times.
pub(crate) fn describe(finding: &Finding, since: Wall, reopened: u32, now: Wall) -> IncidentText {
    let mut draft = match &finding.statement {
        Statement::Pairs(facts) => pairs::describe(facts, finding),
        Statement::Pattern(pattern) => reach::describe_pattern(pattern),
        Statement::Reach(problem) => reach::describe(problem),
        Statement::Reported(problem) => reported::describe(problem, &finding.culprit, now),
        Statement::Check(problem) => service_check::describe(problem, &finding.culprit),
        Statement::MissingBots(missing) => cluster::describe(missing),
        Statement::RepeatedBreaks(latest) => pulse::describe_repeats(latest),
        Statement::LastingPulse(fault) => pulse::describe_lasting(fault),
        Statement::Network(incident) => return incident.state.text.clone(),
    };
    for remark in &finding.remarks {
        add_remark(remark, &mut draft);
    }
    draft.evidence.extend(finding.doubts.iter().map(doubt::evidence));
    if reopened > 0 {
        let times = if reopened == 1 { "once".to_owned() } else { format!("{reopened} times") };
        draft.evidence.push(format!("this incident has reopened {times}"));
    }
    draft.finish(since, now)
}

fn add_remark(remark: &Remark, draft: &mut Draft) {
    match remark {
        Remark::Pairs(remark) => pairs::add_remark(remark, draft),
        Remark::Check(remark) => service_check::add_remark(remark, draft),
        Remark::Cluster(remark) => cluster::add_remark(remark, draft),
        Remark::Pulse(remark) => pulse::add_remark(remark, draft),
        Remark::LossSearch(search) => links::add(search, draft),
        Remark::NeverWorked { has_rules } => reach::add_never_worked(*has_rules, draft),
        Remark::HostIsUp { network } => networks::add_host_is_up(network, draft),
        Remark::NodeLeft(node) => {
            draft.prepend(format!("{node} left the mesh before any recovery was seen"));
            draft.evidence.push(format!(
                "this incident stays open until {node} is healthy again, or you run `canary-bot forget`"
            ));
        }
    }
}

/// Says that an open incident has no new evidence, so that people do not take it for the present.
pub(crate) fn add_seems_over(text: &mut IncidentText) {
    text.summary.push_str(" It appears to have recovered.");
    text.advice.insert_str(0, ADVICE_SEEMS_OVER);
}

/// Says that an incident is closed although its pairs still fail.
pub(crate) fn add_replaced(text: &mut IncidentText) {
    text.summary.push_str(" Another incident now covers this.");
}

/// Says that the host of a failing check announced a restart.
pub(crate) fn add_rebooting(text: &mut IncidentText, host: &NodeName, at: Wall, now: Wall) {
    let at = clock(at, now);
    text.add_note(format!("Its host {host} announced a reboot at {at}."));
}

impl IncidentText {
    /// Adds a sentence to the summary, which notifications also show below their headline.
    pub fn add_note(&mut self, note: String) {
        self.summary += &format!(" {note}");
        self.parts.notes.push(note);
    }
}
