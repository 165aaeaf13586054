//! Keeps a record of how long each part of an alert's fault has lasted.
//!
//! An alert may be open for a warning before an outage, for packet loss after it, and for several
//! hosts and checks that recover one by one. Its resolution mustn't give them all the same length.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use canary_core::Wall;
use canary_insight::IncidentState;
use canary_insight::clock::{ClockStep, apart};

use crate::ledger::alert::Alert;
use crate::notification::wording::{add_lengths, add_milder, check_in_words, in_words};
use crate::round::Round;
use crate::types::component::Component;
use crate::types::limits::{PEER_TIME_ERROR, SAME_FAULT_WITHIN};

/// What this bot has seen of one alert's fault.
#[derive(Clone, Debug, Default)]
pub(super) struct Lengths {
    /// The latest sign of the kind of fault that the alert has reported.
    reported_until: Option<Wall>,
    /// The latest sign of any other kind.
    other_until: Wall,
    /// The outage of each host and check, by its name.
    outages: BTreeMap<String, Range<Wall>>,
}

impl Lengths {
    pub(super) fn follow_clock(&mut self, step: ClockStep) {
        step.apply(self.reported_until.iter_mut().chain([&mut self.other_until]));
        step.apply(self.outages.values_mut().flat_map(|of| [&mut of.start, &mut of.end]));
    }

    /// `members` are the alert's open incidents, and `opening` those that it was sent about.
    pub(super) fn update(
        &mut self,
        alert: &Alert,
        members: &[Arc<IncidentState>],
        opening: &[Arc<IncidentState>],
        round: &Round<'_>,
    ) {
        for member in members {
            let sign = round.latest_sign(member);
            if opening.is_empty() || opening.iter().any(|first| is_alike(first, member)) {
                self.reported_until = self.reported_until.max(Some(sign));
            } else {
                self.other_until = self.other_until.max(sign);
            }
        }
        for failure in alert.cover.covered().filter_map(|id| round.down.failures.get(&id)) {
            if failure.goes_on() && failure.component.is_down() {
                let (began, end) = (round.wall(failure.began), round.wall(failure.down.end));
                self.reported_until = self.reported_until.max(Some(end));
                self.extend(&failure.component, began..end, round);
            }
        }
    }

    /// A renamed check has one outage, under its new name.
    fn extend(&mut self, component: &Component, mut outage: Range<Wall>, round: &Round<'_>) {
        let mut names = vec![in_words(component)];
        if let Component::Check { check, .. } = component {
            let earlier = round.snapshot.check_labels.earlier_forms(check);
            names.extend(earlier.into_iter().map(check_in_words));
        }
        for known in names.iter().filter_map(|name| self.outages.remove(name)) {
            outage = outage.start.min(known.start)..outage.end.max(known.end);
        }
        self.outages.insert(in_words(component), outage);
    }

    /// When the fault that the alert has reported began and ended.
    pub(super) fn period(&self, alert: &Alert) -> Range<Wall> {
        let since = if alert.raises.is_empty() { alert.since } else { alert.cover.began };
        // Other bots may have seen the fault for longer than this one.
        let is_prolonged = self.other_until >= alert.until.back(PEER_TIME_ERROR);
        let until = self.reported_until.filter(|_| is_prolonged).unwrap_or(alert.until);
        since.max(alert.since)..until.min(alert.until)
    }

    /// Adds what the length of the `period` leaves out, or hides.
    pub(super) fn explain(&self, end: &mut IncidentState, alert: &Alert, round: &Round<'_>) {
        let period = self.period(alert);
        let mut outages = self.outages.clone();
        // What's still down has moved to another alert, and has no length yet.
        for failure in round.down.failures.values().filter(|failure| failure.goes_on()) {
            outages.remove(&in_words(&failure.component));
        }
        let are_unequal = outages.values().any(|outage| {
            apart(outage.start, period.start).max(apart(outage.end, period.end)) > SAME_FAULT_WITHIN
        });
        let has_seen_all = round.wall(round.started) < period.start;
        if outages.len() > 1 && are_unequal && has_seen_all {
            add_lengths(end, &outages);
        }
        if alert.until.since(period.end) > SAME_FAULT_WITHIN {
            add_milder(end, period.end..alert.until, round.now.wall);
        }
    }
}

fn is_alike(one: &IncidentState, other: &IncidentState) -> bool {
    one.course == other.course && one.checks.is_empty() == other.checks.is_empty()
        || one.severity <= other.severity && one.checks.is_empty() && other.checks.is_empty()
}
