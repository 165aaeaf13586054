//! Decides which open incidents this bot lists in its row, so that the bots agree on them.
//!
//! Most bots have the same incidents, so only the first two by name list each. A bot waits for those
//! before it. It lists only what it has found itself, so no incident is passed on in a circle.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::limits::ENTRY_BYTES_MAX;
use canary_core::{Now, RowEntry, Snapshot, Time, Topic};

use crate::find::networks::MeasuredNetwork;
use crate::find::published::{self, PublishedIncident};
use crate::find::roll::Participant;
use crate::model::limits::OPEN_MAX;
use crate::types::incident::{Course, Id, IncidentState, PathSymptom, Severity};
use crate::types::output::{Latest, Output};

/// So many bots list an incident, so that it has no gap when one of them stops.
const PUBLISHERS: usize = 2;
/// After each such time, twice as many bots have their turn. That takes 12 s for 5,000 bots.
const TURN: Duration = Duration::from_secs(1);
/// A bot that is alone in a network waits so much longer, because the others see more.
const ALONE_WAIT: Duration = Duration::from_secs(6);
/// An incident of the main network is listed after this time. Until then each bot decides alone, so
/// that a short mistake of one does not spread.
const AGREED_AFTER: Duration = Duration::from_secs(10);

/// The entry of one bot.
#[derive(Debug, Default)]
pub(super) struct Publisher {
    /// Since when too few bots before this one have listed each incident.
    lacking_since: BTreeMap<Id, Time>,
    urgent: Latest<Vec<UrgentFacts>>,
    has_entry: bool,
}

/// The facts about an incident of an additional network that others need at once. All other changes
/// wait for the next regular frame.
#[derive(Debug, PartialEq, Eq)]
struct UrgentFacts {
    id: Id,
    symptom: PathSymptom,
    severity: Severity,
    is_planned: bool,
}

/// The result of one observation, as far as the entry needs it.
#[derive(Clone, Copy)]
pub(super) struct Listing<'a> {
    /// The open incidents that this bot has found itself, the most severe first.
    pub(super) own: &'a [&'a IncidentState],
    pub(super) others: &'a [PublishedIncident<'a>],
    pub(super) additional: &'a [MeasuredNetwork<'a>],
    pub(super) snapshot: &'a Snapshot,
    pub(super) now: Now,
}

impl Publisher {
    /// The new entry. `None` if it stays empty.
    pub(super) fn update(&mut self, listing: Listing<'_>) -> Option<Output> {
        let due = self.due(listing);
        let mut packed = published::pack_head(listing.now.wall);
        let mut urgent = Vec::new();
        for incident in due.iter().take(OPEN_MAX) {
            let one = published::pack(incident, listing.is_alone(incident));
            // The next bots list those that do not fit.
            if packed.len() + one.len() > ENTRY_BYTES_MAX {
                continue;
            }
            packed.extend(one);
            if incident.network.is_some() {
                let IncidentState { id, kind, severity, .. } = **incident;
                urgent.push(UrgentFacts {
                    id,
                    symptom: kind.symptom(),
                    severity,
                    is_planned: incident.silence.is_some(),
                });
            }
        }
        let had_entry = std::mem::replace(&mut self.has_entry, !due.is_empty());
        if !self.has_entry {
            packed.clear();
        }
        let is_urgent = self.urgent.replace(urgent);
        Output::entry(RowEntry::new(Topic::Incidents, packed), is_urgent)
            .filter(|_| had_entry || self.has_entry)
    }

    /// The incidents for which this bot has its turn.
    fn due<'a>(&mut self, listing: Listing<'a>) -> Vec<&'a IncidentState> {
        let now = listing.now.time;
        let before = std::mem::take(&mut self.lacking_since);
        let mut due = Vec::new();
        for incident in listing.own.iter().filter(|incident| listing.lacks(incident)) {
            let since = before.get(&incident.id).copied().unwrap_or(now);
            self.lacking_since.insert(incident.id, since);
            if now.since(since) >= listing.wait(incident) {
                due.push(*incident);
            }
        }
        due
    }
}

impl Listing<'_> {
    /// Whether others may need an incident, and too few bots before this one list it. Bots that are
    /// alone in its network come last.
    fn lacks(self, incident: &IncidentState) -> bool {
        let may_be_near_limit = incident.course != Course::Setup
            && self.now.wall.since(incident.opened) >= AGREED_AFTER;
        if incident.seems_over || incident.network.is_none() && !may_be_near_limit {
            return false;
        }
        let own_place = (self.is_alone(incident), &self.snapshot.me.name);
        let same = self.others.iter().filter(|other| other.id == incident.id);
        same.filter(|other| (other.is_alone, other.by) < own_place).nth(PUBLISHERS - 1).is_none()
    }

    fn is_alone(self, incident: &IncidentState) -> bool {
        let name = incident.network.as_deref();
        self.additional
            .iter()
            .any(|network| Some(network.name) == name && network.contact.is_alone())
    }

    /// How long this bot waits for those before it.
    fn wait(self, incident: &IncidentState) -> Duration {
        let me = &self.snapshot.me.name;
        let before = self.snapshot.present().take_while(|member| member.record.name < *me);
        let bots = match &incident.network {
            Some(network) => before.filter_map(|member| Participant::of(member, network)).count(),
            None => before.count(),
        };
        let turns = TURN * bots.max(1).ilog2();
        if self.is_alone(incident) { turns + ALONE_WAIT } else { turns }
    }
}
