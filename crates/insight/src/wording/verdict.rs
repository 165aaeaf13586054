//! The state of the mesh in one sentence.

use std::time::Duration;

use canary_core::{NodeName, Unmeasured, Wall};

use super::cluster::{blind_spot, nodes_without_bot};
use super::reported::join_problem;
use super::{networks, silences};
use crate::format::{clock, count, inflect, list, rounded_length};
use crate::types::assessment::Assessment;
use crate::types::facts::cluster::BlindSpot;
use crate::types::facts::coverage::{Coverage, Sight};
use crate::types::facts::verdict::{OpenIncidents, RulesHold, Verdict, WhyNoPeer, Worst};
use crate::types::incident::IncidentState;

impl Assessment {
    /// Writes the verdict, the blind spots in a cluster, and the first problem of the rules. If all
    /// open incidents are planned, the silence of the first one follows.
    pub(crate) fn write_verdict(&mut self, verdict: &Verdict, blind_spots: &[BlindSpot]) {
        self.is_green = verdict.is_green();
        self.quoted = verdict.quoted().map(|incident| incident.id);
        self.silence = self.open.first().and_then(|first| first.silence.clone());
        let mut sentences = vec![sentence(verdict, self.now.wall)];
        sentences.extend(blind_spots.iter().map(|spot| blind_spot(*spot).to_owned()));
        sentences.extend(self.reach.problems.first().cloned());
        self.verdict = sentences.join(" ");
        if let Some(silence) = &self.silence {
            silences::add_to_sentence(silence, &mut self.verdict);
        }
    }

    /// A green assessment that should have been replaced long ago. Its pairs count as not measured.
    #[must_use]
    pub fn outdated(&self, age: Duration) -> Self {
        let verdict = format!(
            "No fault is known, but the results are {} old: this bot was paused, had no CPU time, or is still analysing newer ones.",
            rounded_length(age)
        );
        Self {
            verdict,
            quoted: None,
            is_green: false,
            sight: Sight { ok: 0, unknown: self.sight.unknown + self.sight.ok, ..self.sight },
            coverage: self.coverage.outdated(),
            ..self.clone()
        }
    }
}

/// A verdict that quotes one of several incidents.
pub(crate) fn worst_of(first: &IncidentState, more: usize) -> String {
    match more {
        0 => first.text.summary.clone(),
        _ => {
            let are = inflect(more, "is", "are");
            format!("{} There {are} {}.", first.text.summary, count(more, "more incident"))
        }
    }
}

fn sentence(verdict: &Verdict, now: Wall) -> String {
    match verdict {
        Verdict::Green { nodes, rules, left } if left.is_empty() => green(*nodes, *rules),
        Verdict::Green { nodes, rules, left } => {
            format!("{} {} left in the last hour.", green(*nodes, *rules), list(left))
        }
        Verdict::Split { nodes } => {
            format!("Only {} can be seen from here.", count(*nodes, "node"))
        }
        Verdict::RuleBroken { rule, pairs } => format!(
            "{} {} open, although the never rule '{rule}' forbids that.",
            count(*pairs, "pair"),
            inflect(*pairs, "is", "are")
        ),
        Verdict::NotTested { rule, pairs } => format!(
            "No fault is known, but {} of the never rule '{rule}' {} not tested yet.",
            count(*pairs, "pair"),
            inflect(*pairs, "is", "are")
        ),
        Verdict::Incidents(open) => incidents(open, now),
        Verdict::NoPeer { me, why } => format!("{me} waits for the first peer: {}.", no_peer(why)),
        Verdict::Unexplained { failing, pairs } => format!(
            "{failing} of {} {} now; the cause is not known yet.",
            count(*pairs, "pair"),
            inflect(*failing, "fails", "fail")
        ),
        Verdict::Dead(nodes) => format!(
            "{} {} not answer; the cause is not known yet.",
            list(nodes),
            inflect(nodes.len(), "does", "do")
        ),
        Verdict::NotMeasured { missing, pairs, why, sources } => format!(
            "No fault is known, but {missing} of {} {} not measured{}.",
            count(*pairs, "pair"),
            inflect(*missing, "is", "are"),
            why_not_measured(*why, sources)
        ),
        Verdict::NotMeasuredSinceFault { failed, pairs } => format!(
            "No fault is known now, but {failed} of {} {} not been measured since the latest one.",
            count(*pairs, "pair"),
            inflect(*failed, "has", "have")
        ),
        Verdict::JustStarted { nodes, me } => format!(
            "No fault is known among {nodes} nodes; {me} has just started and asks the others \
             which nodes are missing."
        ),
        Verdict::UnknownNodes { nodes, unknown } => format!(
            "No fault is known among {nodes} nodes; {} that others name {} not known here yet.",
            count(*unknown, "node"),
            inflect(*unknown, "is", "are")
        ),
        Verdict::NotAdmitted { nodes, target } => format!(
            "The {nodes} known nodes reach each other, but the target {target} has not admitted \
             this bot yet."
        ),
        Verdict::NodesWithoutBot(census) => nodes_without_bot(census),
        Verdict::NoCensus => "No fault is known, but the bots have not compared themselves with \
                              the nodes of the cluster yet."
            .to_owned(),
        Verdict::NetworkGreen(pairs) => networks::green(pairs),
        Verdict::NetworkUnexplained(pairs) => networks::unexplained(pairs),
        Verdict::OnlyMainWorks(pairs) => {
            format!("The main network works. {}", networks::unexplained(pairs))
        }
        Verdict::NetworkIncident(incident) => incident.text.summary.clone(),
        Verdict::ReportedBy { node, network } => networks::reported_by(node, network),
    }
}

fn green(nodes: usize, rules: Option<RulesHold>) -> String {
    let Some(RulesHold { required, closed, untestable }) = rules else {
        return format!("All {nodes} nodes reach each other.");
    };
    let mut text = match required {
        1 => format!("The one required pair of {nodes} nodes works"),
        _ => format!("All {required} required pairs of {nodes} nodes work"),
    };
    if closed > 0 {
        let are = inflect(closed, "is", "are");
        text += &format!(", and {} {are} closed", count(closed, "forbidden pair"));
    }
    if untestable > 0 {
        let pairs = count(untestable, "forbidden pair");
        text += &format!("; {pairs} cannot be tested, because of NAT or a shared address");
    }
    text + "."
}

fn incidents(open: &OpenIncidents, now: Wall) -> String {
    let mut text = match &open.worst {
        Worst::One(incident) => {
            let text = &incident.text;
            text.parts.summary_without_silence.as_ref().unwrap_or(&text.summary).clone()
        }
        Worst::NodesDown { incidents, nodes, since, may_be_cut_off } => {
            let state = if *may_be_cut_off { "down or cut off" } else { "down" };
            let since = clock(*since, now);
            format!("{incidents} nodes are {state}: {}, the first since {since}.", list(nodes))
        }
    };
    if open.more > 0 {
        let are = inflect(open.more, "is", "are");
        text += &format!(" There {are} {}.", count(open.more, "more incident"));
    }
    if open.unexplained > 0 {
        let pairs = count(open.unexplained, "other pair");
        let fail = inflect(open.unexplained, "fails", "fail");
        text += &format!(" {pairs} {fail}; the cause is not known yet.");
    } else if open.not_measured > 0 {
        let are = inflect(open.not_measured, "is", "are");
        text += &format!(" {} {are} not measured.", count(open.not_measured, "other pair"));
    }
    if let Some(Sight { visible, nodes, .. }) = open.partial_sight {
        text += &format!(" From here {visible} of {nodes} nodes are visible.");
    }
    text
}

fn no_peer(why: &WhyNoPeer) -> String {
    match why {
        WhyNoPeer::NoTargets => "it has no join target, or is still looking them up".to_owned(),
        WhyNoPeer::Problem(problem) => join_problem(problem),
        WhyNoPeer::OnlyItself => "its targets lead to itself".to_owned(),
        WhyNoPeer::NoAnswerYet => "its targets have not answered yet".to_owned(),
    }
}

/// The words after `… are not measured`.
fn why_not_measured(why: Unmeasured, sources: &[NodeName]) -> String {
    let names = list(sources);
    match why {
        Unmeasured::Never => " yet".to_owned(),
        Unmeasured::SourceBusy => format!(" in time by {names}"),
        Unmeasured::Old => format!(": new results of {names} are missing"),
        Unmeasured::SourceSilent | Unmeasured::SourceDead => {
            format!(": nothing arrives from {names}")
        }
    }
}

impl Coverage {
    /// A summary in plain words, such as `18 of 20 pairs are measured; the others: 2 not yet`.
    pub fn summary(&self) -> String {
        let pairs = self.pairs();
        let noun = if self.not_required > 0 { "required pair" } else { "pair" };
        if pairs == 0 {
            return "no other node is known".to_owned();
        }
        if self.not_measured() == 0 && pairs == 1 {
            return format!("the one {noun} is measured");
        }
        if self.not_measured() == 0 {
            return format!("all {} are measured", count(pairs, noun));
        }
        let mut reasons = Vec::new();
        for why in Unmeasured::ALL {
            let words = match why {
                Unmeasured::SourceDead => "from unreachable nodes",
                Unmeasured::SourceSilent => "from nodes whose results do not arrive",
                Unmeasured::SourceBusy => "not measured again in time",
                Unmeasured::Never => "not yet",
                Unmeasured::Old => "with outdated results",
            };
            if self.unmeasured(why) > 0 {
                reasons.push(format!("{} {words}", self.unmeasured(why)));
            }
        }
        let measured = pairs - self.not_measured();
        format!("{measured} of {pairs} {noun}s are measured; the others: {}", reasons.join(", "))
    }
}
