//! Scores the incidents of a case, and the answers about its past.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_history::Answer;
use canary_insight::{Confidence, IncidentState};

use super::case::{Case, Pattern};
use super::impact;
use super::observer::Life;
use super::play::Played;
use super::truth::{Expected, Truth};
use crate::trial::Form::{Count, Seconds, Share};
use crate::trial::{Outcome, Score};

/// An incident that opens later than this after the repair is not merely late: all results of the
/// fault have arrived by then.
const AFTER_REPAIR: Duration = Duration::from_secs(30);

pub(super) fn scores() -> Vec<Score> {
    vec![
        Score::new("right", Share, "faults with the right culprit").at_least(95.0),
        // One that a better one replaced does not count, and one that comes back is the same.
        Score::new("single", Share, "faults with exactly one incident").at_least(95.0),
        Score::new("same-id", Share, "faults with the same incident id on two bots"),
        Score::new("faint", Share, "faults too faint to score").at_most(15.0),
        Score::new("named-after", Seconds, "time to diagnose an outage"),
        Score::new("sure", Share, "correct incidents that have high confidence").at_least(70.0),
        Score::new("misleading", Share, "high-confidence incidents that are wrong").at_most(1.0),
        Score::new("replaced", Share, "incidents replaced by a better diagnosis"),
        Score::new("reopened", Share, "incidents that reopen"),
        Score::new("after-repair", Count, "incidents that open after the repair").at_most(0.0),
        Score::new("left-open", Count, "incidents that never resolve").at_most(0.0),
        Score::new("false-incident", Count, "incidents in healthy meshes").at_most(0.0),
        Score::new("acquitted", Share, "clear faults reported as \"Not the network\"").at_most(0.0),
        Score::new("blamed", Share, "healthy paths blamed by the history").at_most(0.0),
    ]
}

pub(super) fn score(case: &Case, played: &Played, outcome: &mut Outcome) {
    let mut scorer = Scorer { case, played, truth: Truth::of(case), outcome };
    for life in &played.observers[0].lives {
        scorer.score_incident(life);
        scorer.describe(life);
    }
    for (number, fault) in case.faults.iter().enumerate() {
        let expected = scorer.truth.expected[number];
        if expected == Expected::Hidden || !impact::needs_incident(case, fault) {
            continue;
        }
        scorer.outcome.tally.add("faint", expected == Expected::Faint);
        if expected == Expected::Named {
            scorer.score_fault(number);
        }
    }
    scorer.score_past();
}

struct Scorer<'a> {
    case: &'a Case,
    played: &'a Played,
    truth: Truth<'a>,
    outcome: &'a mut Outcome,
}

impl Scorer<'_> {
    fn note_miss(&mut self, is_miss: bool, text: &str) {
        self.outcome.misses.extend(is_miss.then(|| format!("incidents: {text}")));
    }

    fn count_miss(&mut self, key: &str, is_miss: bool, text: &str) {
        self.outcome.tally.count(key, is_miss.into());
        self.note_miss(is_miss, text);
    }

    fn is_wrong(&self, incident: &IncidentState) -> bool {
        self.truth.named_by(incident).is_empty()
    }

    fn score_incident(&mut self, life: &Life) {
        let states = life.states.iter().map(|(_, state)| state);
        let sure: Vec<_> = states.filter(|state| state.confidence == Confidence::High).collect();
        if !sure.is_empty() {
            let is_misleading = sure.iter().any(|state| self.is_wrong(state));
            self.outcome.tally.add("misleading", is_misleading);
            self.note_miss(is_misleading, "wrong with high confidence");
        }
        if !self.is_wrong(life.last()) {
            self.outcome.tally.add("sure", !sure.is_empty());
        }
        self.outcome.tally.add("replaced", life.is_replaced());
        self.outcome.tally.add("reopened", life.last().reopened > 0);
        let repaired = self.truth.repaired(life.last());
        let is_late = repaired.is_some_and(|at| life.opened > at + AFTER_REPAIR);
        self.count_miss("after-repair", is_late, "opened after the repair");
        self.count_miss("left-open", life.closed.is_none(), "left open");
        self.count_miss("false-incident", self.case.faults.is_empty(), "there is no fault");
    }

    fn names(&self, incident: &IncidentState, fault: usize) -> bool {
        self.truth.named_by(incident).contains(&fault)
    }

    fn score_fault(&mut self, number: usize) {
        let observers = &self.played.observers;
        let lives = &observers[0].lives;
        let right = lives.iter().find(|life| self.names(life.last(), number));
        self.outcome.tally.add("right", right.is_some());
        self.note_miss(right.is_none(), "culprit not named");

        let kept = lives.iter().filter(|life| !life.is_replaced()).map(Life::last);
        let own = kept.filter(|incident| self.truth.subject_of(incident) == Some(number));
        let ids: BTreeSet<_> = own.map(|incident| incident.id).collect();
        let incidents = ids.len().max(right.is_some().into());
        self.outcome.tally.add("single", incidents == 1);
        self.note_miss(incidents > 1, "several for one fault");

        let Some(right) = right else { return };
        let mut others = observers[1..].iter().flat_map(|other| &other.lives).map(Life::last);
        if let Some(other) = others.find(|incident| self.names(incident, number)) {
            self.outcome.tally.add("same-id", other.id == right.last().id);
            self.note_miss(other.id != right.last().id, "two ids");
        }
        let fault = &self.case.faults[number];
        if self.case.is_total(fault)
            && !matches!(fault.pattern, Pattern::Periodic(..))
            && let Some((at, _)) = right.states.iter().find(|(_, state)| self.names(state, number))
        {
            self.outcome.tally.add_time("named-after", at.saturating_sub(fault.begins));
        }
    }

    fn score_past(&mut self) {
        let lives = self.played.observers[0].lives.iter();
        let ended = lives.map(|life| life.closed.as_ref().map_or(life.last(), |(_, end)| end));
        for asked in self.played.past.ask(self.case, &ended.collect::<Vec<_>>()) {
            if asked.is_noticeable {
                self.outcome.tally.add("acquitted", asked.is(Answer::NotNetwork));
                self.note_miss(asked.is(Answer::NotNetwork), "acquitted in the past");
            } else if self.case.faults.is_empty() {
                self.outcome.tally.add("blamed", asked.is(Answer::Network));
                self.note_miss(asked.is(Answer::Network), "blamed in the past");
            }
            self.outcome.script.push(format!("history: {}", asked.finding.sentence));
        }
    }

    /// Adds one line for each state of an incident to the script.
    fn describe(&mut self, life: &Life) {
        for (at, state) in &life.states {
            let verdict = if self.is_wrong(state) { "WRONG" } else { "right" };
            self.outcome.script.push(format!(
                "{:4} s {verdict} {} {} {}: {}",
                at.as_secs(),
                state.confidence.as_str(),
                state.kind_name(),
                state.culprit,
                state.text.summary
            ));
        }
        if let Some((at, _)) = &life.closed {
            let how = if life.is_replaced() { "replaced" } else { "closed" };
            self.outcome.script.push(format!("{:4} s {how}", at.as_secs()));
        }
    }
}
