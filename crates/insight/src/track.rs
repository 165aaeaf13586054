//! Step 4: turns findings into incidents. An incident is opened once its finding has lasted and
//! nothing holds it. It is closed once there is no evidence for it. If it comes back, it is the same
//! one.
//!
//! A source that cannot see the subject of an incident gets its latest finding from
//! [`Tracker::missing`], and repeats it.
//!
//! The tracker of the main network also lists the incidents of all additional ones. They pass through it
//! unchanged. The sources of the main network do not see them.

mod brief;
pub(crate) mod same_fault;
mod tracked;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::LARGE_EVERY_LOST;
use canary_core::{Events, Now, Time, Wall};

use self::brief::BriefOutages;
use self::same_fault::{FaultFacts, Link, is_same_fault};
use self::tracked::{Returns, TrackedFinding};
use crate::model::limits::{
    CLOSE_AFTER_MAX, CLOSED_KEPT, CLOSED_MAX, EVENTS_MAX, GAP, LASTS_MIN, OPEN_MAX,
    REOPENED_WITHIN, REPLACED_WITHIN, RESUMED_WITHIN,
};
use crate::model::{Layer, MODEL};
use crate::types::assessment::WaitingFinding;
use crate::types::cause::Cause;
use crate::types::clock::ClockSteps;
use crate::types::facts::networks::{NetworkIncident, Origin};
use crate::types::facts::{Doubt, Hold};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Change, Confidence, Id, IncidentEvent, IncidentState, Kind, Pairs};
use crate::wording;

/// Why the finding of an open incident is gone.
///
/// | fate | the incident is closed | as |
/// |---|---|---|
/// | `Over` | after some time without evidence, in which it "seems to be over" | over |
/// | `Unconfirmed` | not yet | |
/// | `Replaced` | once the other incident is open, or after some time | replaced |
/// | `Episode` | at once | replaced |
/// | `Undecided` | after `MODEL.undecided_max`, and has low confidence until then | over |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The fault is over, unless it comes back soon.
    Over,
    /// None of its pairs has a result, or most work and the others have not been measured again.
    Unconfirmed,
    /// Another cause explains its pairs.
    Replaced,
    /// It was one episode of another open incident.
    Episode,
    /// Another cause explains its pairs better, but is no incident yet.
    Undecided,
}

/// Findings and their incidents, by the key of the finding.
#[derive(Debug, Default)]
pub(crate) struct Tracker {
    tracked: BTreeMap<Key, TrackedFinding>,
    /// Newest first.
    closed: VecDeque<ClosedIncident>,
    brief: BriefOutages,
    events: Events<IncidentEvent, EVENTS_MAX>,
    /// When the incidents began that were open when this bot stopped.
    before_restart: BTreeMap<Id, Wall>,
    restarted_at: Time,
    /// The time of the latest observation.
    updated_at: Time,
    clock: ClockSteps,
}

/// The latest finding of an open incident that no source has returned in this observation.
#[derive(Debug)]
pub(crate) struct MissingFinding<'a> {
    pub(crate) finding: &'a Finding,
    /// When it was found for the first time.
    pub(crate) found_at: Time,
    /// When a source returned it last.
    pub(crate) seen_at: Time,
}

impl MissingFinding<'_> {
    /// Whether it has only just disappeared. Otherwise its source could see that it was over.
    pub(crate) fn is_recent(&self, now: Time) -> bool {
        now.since(self.seen_at) <= GAP
    }

    /// The finding without its remarks, which the later steps add again.
    pub(crate) fn repeat(&self) -> Finding {
        Finding { remarks: Vec::new(), ..self.finding.clone() }
    }
}

#[derive(Debug)]
struct ClosedIncident {
    at: Time,
    /// When it was found last. Old results keep a finding for a while after the end of its fault.
    seen_at: Wall,
    key: Key,
    incident: Arc<IncidentState>,
}

/// How an incident ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Over,
    Replaced,
}

impl Tracker {
    /// The causes of the open incidents in one layer.
    pub(crate) fn incumbents(&self, layer: Layer) -> BTreeSet<Cause> {
        let causes = self.with_incident().filter_map(|tracked| tracked.finding.cause.as_ref());
        causes.filter(|found| found.layer == layer).map(|found| found.cause.clone()).collect()
    }

    /// Whether an incident about a known reason, such as a certificate, has taken over these pairs.
    pub(crate) fn has_claimed(&self, pairs: &Pairs) -> bool {
        let mut findings = self.with_incident().map(|tracked| &tracked.finding);
        findings.any(|finding| finding.cause.is_none() && finding.pairs.cover(pairs))
    }

    /// Whether this key had an open incident when the bot stopped a moment ago.
    pub(crate) fn is_resumed(&self, key: &Key) -> bool {
        self.before_restart.contains_key(&key.id())
    }

    /// Whether the finding with this key has an open incident.
    pub(crate) fn is_open(&self, key: &Key) -> bool {
        self.tracked.get(key).is_some_and(|tracked| tracked.incident.is_some())
    }

    /// The findings of the previous observation.
    pub(crate) fn previous(&self) -> impl Iterator<Item = &Finding> {
        let seen = self.tracked.values().filter(|tracked| tracked.seen_at == self.updated_at);
        seen.map(|tracked| &tracked.finding)
    }

    /// The incident of an additional network that had this key in the previous observation.
    pub(crate) fn previous_of_network(&self, key: &Key) -> Option<&NetworkIncident> {
        let tracked = self.tracked.get(key).filter(|tracked| tracked.seen_at == self.updated_at)?;
        tracked.finding.network_incident()
    }

    /// The latest state of each finding of this network, whether it waits or has an incident.
    pub(crate) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.of_this_network().map(|tracked| &tracked.finding)
    }

    /// The open incidents that other bots have found, and not this one.
    pub(crate) fn taken_over(&self) -> impl Iterator<Item = &IncidentState> {
        let all = self.tracked.values().filter_map(|tracked| tracked.finding.network_incident());
        all.filter(|one| one.origin == Origin::OtherBot).map(|one| &one.state)
    }

    /// The findings of open incidents that are not `present`.
    pub(crate) fn missing<'a>(
        &'a self,
        present: &'a [Finding],
    ) -> impl Iterator<Item = MissingFinding<'a>> {
        let all = self.with_incident().map(|tracked| MissingFinding {
            finding: &tracked.finding,
            found_at: tracked.found_at,
            seen_at: tracked.seen_at,
        });
        all.filter(|old| present.iter().all(|new| new.key != old.finding.key))
    }

    /// The open incidents of this network: the most severe first, then the largest.
    pub(crate) fn open(&self) -> Vec<Arc<IncidentState>> {
        let mut open = self.open_in_all_networks();
        open.retain(|incident| incident.network.is_none());
        open
    }

    /// The same with those of additional networks, which come last among those of one severity.
    pub(crate) fn open_in_all_networks(&self) -> Vec<Arc<IncidentState>> {
        let mut open: Vec<_> =
            self.tracked.values().filter_map(|tracked| tracked.incident.clone()).collect();
        open.sort_by_key(|one| (Reverse(one.pairs.explained), one.since, one.id));
        open.sort_by_key(|one| (Reverse(one.severity), one.network.is_some()));
        open
    }

    /// Closed incidents, newest first.
    pub(crate) fn closed(&self) -> Vec<Arc<IncidentState>> {
        self.closed.iter().map(|closed| Arc::clone(&closed.incident)).collect()
    }

    /// The latest events, oldest first.
    pub(crate) fn events(&self) -> Vec<IncidentEvent> {
        self.events.iter().cloned().collect()
    }

    /// The findings of the observation at `now` that are no incidents yet, the oldest first.
    pub(crate) fn waiting(&self, now: Now) -> Vec<WaitingFinding> {
        let own = self.of_this_network().filter(|tracked| !self.is_found_as_outage(tracked));
        let mut waiting: Vec<_> = own.filter_map(|tracked| tracked.waiting(now)).collect();
        waiting.sort_by_key(|finding| finding.found_at);
        waiting
    }

    /// The first failures of an outage also look like a loss. People need not see both.
    fn is_found_as_outage(&self, loss: &TrackedFinding) -> bool {
        let mut outages = self.tracked.values().filter(|other| other.finding.is_outage());
        loss.finding.holds.contains(&Hold::MayBeOutage)
            && outages
                .any(|outage| is_same_fault(Link::BetterCulprit, loss.facts(), outage.facts()))
    }

    /// Continues with the incidents that were open when this bot stopped. Those that it finds again
    /// soon keep the time at which they began.
    pub(crate) fn resume(&mut self, open: BTreeMap<Id, Wall>, now: Time) {
        for (key, tracked) in &mut self.tracked {
            if let Some(since) = open.get(&key.id()) {
                tracked.since = tracked.since.min(*since);
            }
        }
        self.before_restart = open;
        self.restarted_at = now;
    }

    /// If the clock was set, an open incident keeps its length. A closed one stays where the history
    /// has it.
    pub(crate) fn follow_clock(&mut self, now: Now) {
        let Some(step) = self.clock.read(now) else { return };
        for tracked in self.tracked.values_mut() {
            tracked.follow_clock(step);
        }
        self.brief.follow_clock(step);
        for closed in &mut self.closed {
            step.apply([&mut Arc::make_mut(&mut closed.incident).last_sign]);
        }
    }

    /// Takes the findings of one observation. `ask_source` says why the finding of an incident is gone.
    /// In one `turn`, every pair is measured.
    pub(crate) fn update(
        &mut self,
        mut findings: Vec<Finding>,
        now: Now,
        turn: Duration,
        ask_source: impl Fn(&Finding, &IncidentState) -> Fate,
    ) {
        self.updated_at = now.time;
        for finding in &mut findings {
            if self.continues_outage(finding, now.time) {
                finding.key = Key::pairs(Layer::Failing, &finding.culprit);
            }
            // These follow from a date or the mesh file, so a restart needn't hide them while they're confirmed again.
            let is_overdue = matches!(finding.kind, Kind::CertificateExpiring | Kind::NodeNotBack)
                || finding.is_unassigned_check();
            if is_overdue && self.is_resumed(&finding.key) {
                finding.lasts_min = LASTS_MIN;
            }
        }
        keep_one_for_each_key(&mut findings);
        // If there is no room for all findings, keep the most severe.
        findings.sort_by_key(|finding| Reverse(finding.severity));
        // A pair that loses large packets tries them again only once in so many turns.
        let retried_since = now.time.back(turn * LARGE_EVERY_LOST);
        findings.retain(|finding| !self.is_fading(finding, retried_since));

        let seen: BTreeSet<Key> = findings.iter().map(|finding| finding.key.clone()).collect();
        for finding in findings {
            self.see(finding, now);
        }
        let gone: Vec<Key> =
            self.tracked.keys().filter(|key| !seen.contains(key)).cloned().collect();
        for key in &gone {
            self.miss(key, &seen, now, &ask_source);
        }
        self.closed.retain(|closed| now.time.since(closed.at) < CLOSED_KEPT);
        self.brief.expire(now.wall);
    }

    fn of_this_network(&self) -> impl Iterator<Item = &TrackedFinding> {
        self.tracked.values().filter(|tracked| tracked.finding.network().is_none())
    }

    fn with_incident(&self) -> impl Iterator<Item = &TrackedFinding> {
        self.of_this_network().filter(|tracked| tracked.incident.is_some())
    }

    /// Whether a new loss continues an incident in which its culprit has just failed completely.
    fn continues_outage(&self, finding: &Finding, now: Time) -> bool {
        if finding.layer() != Some(Layer::Lossy)
            || !finding.has_no_hold()
            || self.is_open(&finding.key)
        {
            return false;
        }
        let mut recent = self.closed.iter().filter(|closed| now.since(closed.at) < CLOSE_AFTER_MAX);
        self.has_open_outage(finding)
            || recent.any(|closed| {
                is_same_fault(Link::Flapping, FaultFacts::from(&*closed.incident), finding.into())
            })
    }

    fn has_open_outage(&self, loss: &Finding) -> bool {
        self.with_incident().any(|open| is_same_fault(Link::Flapping, open.facts(), loss.into()))
    }

    /// Whether a new finding is a part of a larger incident that is open, or was `recently`.
    fn is_fading(&self, finding: &Finding, recently: Time) -> bool {
        if finding.layer() != Some(Layer::Large) || self.is_open(&finding.key) {
            return false;
        }
        let mut earlier: Vec<_> = self.with_incident().map(TrackedFinding::facts).collect();
        for ClosedIncident { at, key, incident, .. } in &self.closed {
            let is_large = matches!(incident.kind, Kind::LargePacketsLost(_));
            if is_large && *at > recently && *key != finding.key && !incident.is_replaced {
                let facts = FaultFacts::from(&**incident);
                earlier.push(FaultFacts { layer: Some(Layer::Large), ..facts });
            }
        }
        earlier.into_iter().any(|earlier| is_same_fault(Link::Fading, earlier, finding.into()))
    }

    /// Takes one finding of the present observation.
    fn see(&mut self, mut finding: Finding, now: Now) {
        let key = finding.key.clone();
        if let Some(NetworkIncident { state, .. }) = finding.network_incident()
            && !state.is_open()
        {
            if let Some(open) = self.tracked.remove(&key).and_then(|tracked| tracked.incident) {
                self.record_closed(
                    key,
                    IncidentState { opened: open.opened, ..state.clone() },
                    now,
                );
            }
            return;
        }
        // Results from before the end of an earlier fault belong to that one.
        if let Some(since) = finding.since
            && self.tracked.get(&key).is_none_or(|tracked| since < tracked.since)
            && finding.cause.is_some()
            && let Some(repaired) = self.last_repair(&finding)
        {
            finding.since = Some(since.max(repaired));
        }
        if !self.tracked.contains_key(&key) {
            self.start_tracking(&finding, now);
        }
        let Some(tracked) = self.tracked.get_mut(&key) else { return };
        let Some(change) = tracked.see(finding, now) else { return };
        let Some(incident) = tracked.incident.clone() else { return };
        if change == Change::Opened {
            self.closed.retain(|closed| closed.key != key);
            self.brief.forget(&key);
        }
        self.add_event(change, incident, now);
    }

    /// When the latest earlier fault of these pairs ended.
    fn last_repair(&self, finding: &Finding) -> Option<Wall> {
        let repaired = self.closed.iter().filter(|ClosedIncident { incident, .. }| {
            incident.network.is_none()
                && !incident.is_replaced
                && incident.pairs.cover(&finding.pairs)
        });
        repaired.map(|closed| closed.seen_at).max()
    }

    /// Adds a new finding, if there is room for it.
    fn start_tracking(&mut self, finding: &Finding, now: Now) {
        if !self.make_room(finding, now) {
            return;
        }
        if now.time.since(self.restarted_at) >= RESUMED_WITHIN {
            self.before_restart.clear();
        }
        let mut since = finding.since.unwrap_or(now.wall);
        // The entry stays, because a fault that comes and goes is found several times before it opens.
        if let Some(before) = self.before_restart.get(&finding.key.id()) {
            since = since.min(*before);
        }
        let mut returns = self.returns(&finding.key, now);
        if let Some(outages) = self.brief.before(&finding.key, since) {
            returns.outages = outages;
        }
        let tracked = TrackedFinding::new(finding.clone(), since, returns, now.time);
        self.tracked.insert(finding.key.clone(), tracked);
    }

    /// How the incident with this key comes back, if it was closed recently.
    fn returns(&self, key: &Key, now: Now) -> Returns {
        let mut recent = self.closed.iter().filter(|one| now.time.since(one.at) < REOPENED_WITHIN);
        let Some(before) = recent.find(|one| one.key == *key) else { return Returns::default() };
        let pause = now.wall.since(before.seen_at);
        Returns {
            reopened: before.incident.reopened + 1,
            pause_max: if pause < CLOSE_AFTER_MAX { pause } else { Duration::ZERO },
            outages: before.incident.outages.clone(),
        }
    }

    /// If the limit is reached, drops a finding of lower severity, preferably one without an incident.
    /// Returns false if there is none. The additional networks together have a limit of their own.
    fn make_room(&mut self, new: &Finding, now: Now) -> bool {
        let is_additional = new.network().is_some();
        let rivals =
            self.tracked.values().filter(|one| one.finding.network().is_some() == is_additional);
        if rivals.clone().count() < OPEN_MAX {
            return true;
        }
        let weaker = rivals.filter(|tracked| tracked.finding.severity < new.severity);
        let Some(weakest) = weaker.min_by_key(|tracked| tracked.incident.is_some()) else {
            return false;
        };
        self.close(&weakest.finding.key.clone(), Ending::Over, now);
        true
    }

    /// Handles a finding that is gone. The present observation has the findings that were `seen`.
    fn miss(
        &mut self,
        key: &Key,
        seen: &BTreeSet<Key>,
        now: Now,
        ask_source: impl Fn(&Finding, &IncidentState) -> Fate,
    ) {
        let Some(tracked) = self.tracked.get(key) else { return };
        let gone_for = now.time.since(tracked.seen_at);
        match self.fate(tracked, seen, ask_source) {
            Fate::Over if gone_for >= tracked.close_after() => self.close(key, Ending::Over, now),
            Fate::Over if gone_for >= GAP => {
                self.tracked.entry(key.clone()).and_modify(TrackedFinding::mark_seems_over);
            }
            Fate::Replaced
                if self.has_successor(tracked, seen)
                    || gone_for >= tracked.close_after().max(REPLACED_WITHIN) =>
            {
                self.close(key, Ending::Replaced, now);
            }
            Fate::Episode => self.close(key, Ending::Replaced, now),
            Fate::Undecided if gone_for < MODEL.undecided_max => self.keep_in_doubt(key, now),
            Fate::Undecided => self.close(key, Ending::Over, now),
            Fate::Over | Fate::Unconfirmed | Fate::Replaced => {}
        }
    }

    /// Why a finding is gone. Other incidents may show that; otherwise its source knows.
    fn fate(
        &self,
        gone: &TrackedFinding,
        seen: &BTreeSet<Key>,
        ask_source: impl Fn(&Finding, &IncidentState) -> Fate,
    ) -> Fate {
        let Some(incident) = &gone.incident else { return Fate::Over };
        if incident.network.is_some() {
            let mut later = self.tracked.values().filter(|one| one.found_at + GAP >= gone.seen_at);
            let is_replaced = later.any(|other| is_successor(other, gone, seen));
            return if is_replaced { Fate::Replaced } else { Fate::Over };
        }
        let is_loss = gone.finding.key == Key::pairs(Layer::Lossy, &gone.finding.culprit);
        if is_loss && self.has_open_outage(&gone.finding) {
            return Fate::Episode;
        }
        if self.has_remainder(gone, seen) {
            return Fate::Replaced;
        }
        match ask_source(&gone.finding, incident) {
            // No loss explains a long outage.
            Fate::Episode if gone.seen_at.since(gone.found_at) > MODEL.episode_max => Fate::Over,
            fate => fate,
        }
    }

    fn has_successor(&self, gone: &TrackedFinding, seen: &BTreeSet<Key>) -> bool {
        self.tracked.values().any(|other| is_successor(other, gone, seen))
    }

    fn has_remainder(&self, gone: &TrackedFinding, seen: &BTreeSet<Key>) -> bool {
        let Some(worst) = gone.worst.as_deref() else { return false };
        let whole = FaultFacts { layer: gone.finding.layer(), ..FaultFacts::from(worst) };
        let mut present = seen.iter().filter_map(|key| self.tracked.get(key));
        present.any(|part| is_same_fault(Link::Remainder, whole, part.facts()))
    }

    /// Keeps an incident open with low confidence. This counts as no new evidence.
    fn keep_in_doubt(&mut self, key: &Key, now: Now) {
        let Some(tracked) = self.tracked.get(key) else { return };
        let seen_at = tracked.seen_at;
        let mut finding = tracked.finding.clone();
        if finding.confidence > Confidence::Low {
            finding.doubt(Doubt::BetterCause);
        }
        self.see(finding, now);
        self.tracked.entry(key.clone()).and_modify(|tracked| tracked.seen_at = seen_at);
    }

    /// Forgets a finding. If it has an incident, that is remembered at its worst.
    fn close(&mut self, key: &Key, ending: Ending, now: Now) {
        let Some(tracked) = self.tracked.remove(key) else { return };
        let Some(mut incident) = tracked.closed(now) else {
            return self.brief.note(&tracked, self.tracked.values());
        };
        if ending == Ending::Replaced {
            incident.is_replaced = true;
            wording::add_replaced(&mut incident.text);
        }
        self.record_closed(key.clone(), incident, now);
    }

    fn record_closed(&mut self, key: Key, mut incident: IncidentState, now: Now) {
        let seen_at = incident.closed.unwrap_or(now.wall);
        if !incident.is_replaced {
            incident.closed = Some(incident.lasts_until(seen_at).max(incident.opened));
        }
        let incident = Arc::new(incident);
        self.add_event(Change::Closed, Arc::clone(&incident), now);
        self.closed.push_front(ClosedIncident { at: now.time, seen_at, key, incident });
        self.closed.truncate(CLOSED_MAX);
    }

    fn add_event(&mut self, change: Change, incident: Arc<IncidentState>, now: Now) {
        let at = now.wall;
        self.events.push(|before| IncidentEvent { sequence: before + 1, at, change, incident });
    }
}

/// Whether an open incident that was `seen` now names a better culprit for one that is gone.
fn is_successor(other: &TrackedFinding, gone: &TrackedFinding, seen: &BTreeSet<Key>) -> bool {
    other.incident.is_some()
        && seen.contains(&other.finding.key)
        && is_same_fault(Link::BetterCulprit, gone.facts(), other.facts())
}

/// Of several findings with one key, keeps the first that is due, or else the first.
fn keep_one_for_each_key(findings: &mut Vec<Finding>) {
    findings.sort_by_key(|finding| !finding.has_no_hold());
    let mut keys = BTreeSet::new();
    findings.retain(|finding| keys.insert(finding.key.clone()));
}
