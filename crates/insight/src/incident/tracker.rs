//! Turns findings into incidents. An incident is opened once its finding lasts, and closed once
//! there is no evidence for it. If it comes back, it is the same incident.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::LARGE_EVERY_LOST;
use canary_core::{Events, Now, Time, Wall};

use crate::incident::finding::{Finding, key, wall};
use crate::incident::{Change, Confidence, Event, Id, Incident, Kind, Pairs, Severity, Subkind};
use crate::limits::{
    ALERT_REPLACED, CLOSE_AFTER, CLOSE_AFTER_MAX, CLOSED_KEPT, CLOSED_MAX, EVENTS_MAX, GAP, HOLD,
    OPEN_MAX, REOPENED_WITHIN, RESUMED_WITHIN, UNSETTLED_FACTOR,
};
use crate::model::{Layer, MODEL};
use crate::search::cause::Cause;
use crate::text::count;

/// Added to the summary of an incident that will be closed if there is no new evidence soon.
const SEEMS_OVER: &str = " It seems to be over.";
/// Begins the advice of such an incident.
pub(crate) const ADVICE_SEEMS_OVER: &str = "it seems to be over; ";

/// Added to the summary of an incident that is closed although its pairs still fail.
const REPLACED: &str = " Another incident explains it now.";

/// The next step for an incident whose finding is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It is closed, unless it comes back soon.
    Over,
    /// Most of its pairs work, and the others have not been measured again.
    Unconfirmed,
    /// Another cause explains its pairs.
    Replaced,
    /// It was one episode of an open incident.
    Episode,
    /// Another cause explains its pairs better, but is no incident yet.
    Undecided,
}

/// Findings and their incidents, by the key of the finding.
#[derive(Debug, Default)]
pub(crate) struct Tracker {
    tracked: BTreeMap<String, Tracked>,
    closed: VecDeque<(Time, String, Arc<Incident>)>,
    events: Events<Event, EVENTS_MAX>,
    /// When incidents began that were open when this bot stopped, and when it started again.
    former: (BTreeMap<Id, Wall>, Time),
}

#[derive(Debug)]
struct Tracked {
    /// When it was first found, and when it was last found.
    found_at: Time,
    seen_at: Time,
    /// Since when it has blamed the same culprit.
    same_since: Time,
    finding: Finding,
    /// `None` until the incident is opened.
    incident: Option<Arc<Incident>>,
    /// The latest state in which it explained the most pairs or checks. It is remembered in this state.
    worst: Option<Arc<Incident>>,
    reopened: u32,
    /// The longest pause after which it came back. Very long ones do not count.
    pause: Duration,
    since: Wall,
    /// The kind of a finding that differs from the incident, and since when it has been found.
    other_kind: Option<((Kind, Option<Subkind>), Time)>,
}

impl Tracker {
    /// Causes that are stated in one layer.
    pub(crate) fn incumbents(&self, layer: Layer) -> BTreeSet<Cause> {
        let stated = self.tracked.values().filter(|tracked| tracked.incident.is_some());
        let causes = stated.filter_map(|tracked| tracked.finding.cause.as_ref());
        causes.filter(|(of, _)| *of == layer).map(|(_, cause)| cause.clone()).collect()
    }

    /// Whether an incident about a known reason, such as a certificate, has taken over these pairs.
    pub(crate) fn has_claimed(&self, pairs: &Pairs) -> bool {
        self.tracked.values().any(|Tracked { incident, finding, .. }| {
            incident.is_some() && finding.cause.is_none() && finding.pairs.cover(pairs)
        })
    }

    /// Continues with the incidents that were open when this bot stopped. Those that it finds again
    /// soon keep the time at which they began.
    pub(crate) fn resume(&mut self, open: BTreeMap<Id, Wall>, now: Time) {
        for (key, tracked) in &mut self.tracked {
            let since = open.get(&Id::of(key));
            tracked.since = since.map_or(tracked.since, |since| tracked.since.min(*since));
        }
        self.former = (open, now);
    }

    /// When this incident began, if it was open when this bot stopped.
    fn began_before(&mut self, key: &str, now: Time) -> Option<Wall> {
        let (open, started) = &mut self.former;
        if now.since(*started) >= RESUMED_WITHIN {
            open.clear();
        }
        // A fault that comes and goes is found several times before it is stated.
        open.get(&Id::of(key)).copied()
    }

    /// Processes the current findings. `fate` decides about those that are gone. In one `turn`,
    /// every pair is measured.
    pub(crate) fn update(
        &mut self,
        mut findings: Vec<Finding>,
        now: Now,
        turn: Duration,
        fate: impl Fn(&Finding, &Incident) -> Fate,
    ) {
        self.join_outages(&mut findings, now.time);
        // If there is no room for all findings, keep the most severe.
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        findings.retain(|finding| !self.is_fading(finding, now.time.back(turn * LARGE_EVERY_LOST)));
        let keys: BTreeSet<String> = findings.iter().map(|finding| finding.key.clone()).collect();
        for finding in findings {
            self.see(finding, now);
        }
        let unseen: Vec<String> =
            self.tracked.keys().filter(|key| !keys.contains(*key)).cloned().collect();
        for key in unseen {
            let Some(tracked) = self.tracked.get(&key) else { continue };
            let gone = now.time.since(tracked.seen_at);
            let fate = match &tracked.incident {
                None => Fate::Over,
                Some(_) if self.became_outage(&tracked.finding) => Fate::Episode,
                Some(_) if self.has_remainder(tracked, &keys) => Fate::Replaced,
                Some(incident) => match fate(&tracked.finding, incident) {
                    // No loss explains a long outage.
                    Fate::Episode
                        if tracked.seen_at.since(tracked.found_at) > MODEL.episode_max =>
                    {
                        Fate::Over
                    }
                    fate => fate,
                },
            };
            match fate {
                Fate::Replaced
                    if self.has_successor(tracked, &keys)
                        || gone >= close_after(tracked).max(ALERT_REPLACED) =>
                {
                    self.close(&key, REPLACED, now);
                }
                Fate::Episode => self.close(&key, REPLACED, now),
                Fate::Undecided if gone < MODEL.undecided_max => {
                    let (mut finding, seen_at) = (tracked.finding.clone(), tracked.seen_at);
                    if finding.confidence > Confidence::Low {
                        finding.doubt(Confidence::Low, "another cause explains it better now");
                    }
                    self.see(finding, now);
                    self.tracked.entry(key).and_modify(|tracked| tracked.seen_at = seen_at);
                }
                Fate::Undecided => self.close(&key, "", now),
                Fate::Over if gone >= close_after(tracked) => self.close(&key, "", now),
                Fate::Over if gone >= GAP => self.seems_over(&key),
                Fate::Over | Fate::Unconfirmed | Fate::Replaced => {}
            }
        }
        self.closed.retain(|(at, ..)| now.time.since(*at) < CLOSED_KEPT);
    }

    /// Whether one of the findings with these keys is an incident about the same pairs, and about
    /// results that are at least as bad.
    fn has_successor(&self, of: &Tracked, keys: &BTreeSet<String>) -> bool {
        let layer = |tracked: &Tracked| tracked.finding.cause.as_ref().map(|(layer, _)| *layer);
        keys.iter().filter_map(|key| self.tracked.get(key)).any(|other| {
            other.incident.as_ref().zip(of.incident.as_ref()).is_some_and(|(a, b)| a.overlaps(b))
                && (layer(of).is_none() || layer(other) <= layer(of))
        })
    }

    /// Whether one of the findings with these keys is what a partial repair has left of an outage.
    /// A less severe one is not: the alert would stay open for it, and hide the next outage.
    fn has_remainder(&self, of: &Tracked, keys: &BTreeSet<String>) -> bool {
        let Some(whole) = &of.worst else { return false };
        keys.iter().filter_map(|key| self.tracked.get(key)).any(|part| {
            [of, part].iter().all(|both| matches!(both.finding.cause, Some((Layer::Failing, _))))
                && part.incident.as_ref().is_none_or(|part| part.opened > whole.opened)
                && (whole.since.back(ALERT_REPLACED)..=whole.opened).contains(&part.since)
                && part.finding.severity == whole.severity
                && whole.pairs.cover(&part.finding.pairs)
        })
    }

    fn is_open(&self, key: &str) -> bool {
        self.tracked.get(key).is_some_and(|tracked| tracked.incident.is_some())
    }

    /// Whether a finding is a loss whose culprit has an incident about an outage now.
    fn became_outage(&self, Finding { key: own, culprit, .. }: &Finding) -> bool {
        *own == key(Layer::Lossy, culprit) && self.is_open(&key(Layer::Failing, culprit))
    }

    /// Lets a loss continue the incident in which the same culprit has just failed completely. It
    /// is one link that goes up and down.
    fn join_outages(&self, findings: &mut Vec<Finding>, now: Time) {
        for finding in findings.iter_mut().filter(|finding| finding.is_due) {
            let Some((Layer::Lossy, _)) = finding.cause else { continue };
            let outage = key(Layer::Failing, &finding.culprit);
            let is_recent = |(closed, key, _): &(Time, String, _)| {
                *key == outage && now.since(*closed) < CLOSE_AFTER_MAX
            };
            if self.is_open(&finding.key)
                || !self.is_open(&outage) && !self.closed.iter().any(is_recent)
            {
                continue;
            }
            finding.key = outage;
        }
        // If both are found, the outage counts unless only the loss is due.
        findings.sort_by_key(|finding| !finding.is_due);
        let mut keys = BTreeSet::new();
        findings.retain(|finding| keys.insert(finding.key.clone()));
    }

    /// Whether a finding is the remainder of a larger incident that is open, or was `recently`.
    /// Rows report one after the other that large packets arrive again.
    fn is_fading(&self, finding: &Finding, recently: Time) -> bool {
        let is_large = |finding: &Finding| matches!(finding.cause, Some((Layer::Large, _)));
        // A cause of as many failing pairs is a better culprit, and no remainder.
        let had_more = |incident: &Incident| incident.pairs.explained > finding.pairs.explained;
        let is_part = |tracked: &Tracked| {
            tracked.worst.as_deref().is_some_and(had_more)
                && is_large(&tracked.finding)
                && tracked.finding.pairs.cover(&finding.pairs)
        };
        let was_part = |(closed, key, incident): &(Time, String, Arc<Incident>)| {
            *closed > recently
                && *key != finding.key
                && !incident.is_replaced
                && had_more(incident)
                && incident.subkind == Some(Subkind::LargePacketsLost)
                && incident.pairs.cover(&finding.pairs)
        };
        is_large(finding)
            && !self.is_open(&finding.key)
            && (self.tracked.values().any(is_part) || self.closed.iter().any(was_part))
    }

    /// When the latest earlier fault of these pairs ended.
    fn repaired(&self, finding: &Finding) -> Option<Wall> {
        let earlier = self.closed.iter().map(|(.., incident)| incident);
        let is_of = |incident: &&Arc<Incident>| {
            !incident.is_replaced && incident.pairs.cover(&finding.pairs)
        };
        earlier
            .filter(|_| finding.cause.is_some())
            .filter(is_of)
            .filter_map(|incident| incident.closed)
            .max()
    }

    fn see(&mut self, mut finding: Finding, now: Now) {
        let key = finding.key.clone();
        // Results from before the end of an earlier fault belong to that one.
        if self
            .tracked
            .get(&key)
            .is_none_or(|tracked| finding.since.is_some_and(|since| since < tracked.since))
        {
            finding.since = finding
                .since
                .map(|since| self.repaired(&finding).map_or(since, |at| at.max(since)));
        }
        if !self.tracked.contains_key(&key) {
            if self.tracked.len() >= OPEN_MAX && !self.make_room(finding.severity, now) {
                return;
            }
            let before = self
                .closed
                .iter()
                .find(|(at, closed, _)| *closed == key && now.time.since(*at) < REOPENED_WITHIN);
            let reopened = before.map_or(0, |(.., incident)| incident.reopened + 1);
            let ended = before.and_then(|(.., incident)| incident.closed);
            let pause = ended.map(|at| now.wall.since(at)).filter(|pause| *pause < CLOSE_AFTER_MAX);
            let since = finding.since.unwrap_or_else(|| wall(now.time, now));
            let since = self.began_before(&key, now.time).map_or(since, |before| before.min(since));
            self.tracked.insert(
                key.clone(),
                Tracked {
                    found_at: now.time,
                    seen_at: now.time,
                    same_since: now.time,
                    finding: finding.clone(),
                    incident: None,
                    worst: None,
                    reopened,
                    pause: pause.unwrap_or_default(),
                    since,
                    other_kind: None,
                },
            );
        }
        let Some(tracked) = self.tracked.get_mut(&key) else { return };
        if tracked.incident.as_ref().is_some_and(|incident| incident.summary.ends_with(SEEMS_OVER))
        {
            tracked.pause = tracked.pause.max(now.time.since(tracked.seen_at));
        }
        tracked.seen_at = now.time;
        // Later rows may report an earlier failure. A failure that is repaired does not change when
        // the incident began.
        tracked.since = finding.since.map_or(tracked.since, |since| since.min(tracked.since));
        if tracked.finding.culprit != finding.culprit {
            tracked.same_since = now.time;
        }
        let has_lasted = now.time.since(tracked.same_since) >= finding.unchanged_for
            || now.time.since(tracked.found_at) >= finding.unchanged_for * UNSETTLED_FACTOR;
        let is_stated = tracked.incident.is_some() || (has_lasted && finding.is_due);
        let kind = (finding.kind, finding.subkind);
        let is_other = |incident: &Arc<Incident>| {
            (incident.kind, incident.subkind) != kind
                || finding.cause.is_some() && incident.culprit != finding.culprit
        };
        if tracked.incident.as_ref().is_some_and(is_other) {
            let (_, from) =
                tracked.other_kind.filter(|(other, _)| *other == kind).unwrap_or((kind, now.time));
            tracked.other_kind = Some((kind, from));
            // At its beginning and its end, old and new rows are mixed. So a change must last.
            if now.time.since(from) < finding.unchanged_for.max(HOLD) * 2 {
                return;
            }
        }
        tracked.other_kind = None;
        tracked.finding = finding;
        if !is_stated {
            return;
        }
        let incident = Arc::new(state(tracked, now));
        let change = match &tracked.incident {
            None => Some(Change::Opened),
            Some(before)
                if before.kind != incident.kind || before.severity != incident.severity =>
            {
                Some(Change::Changed)
            }
            Some(_) => None,
        };
        tracked.incident = Some(Arc::clone(&incident));
        let extent = |incident: &Incident| {
            (incident.severity, incident.pairs.explained, incident.checks().count())
        };
        if tracked.worst.as_ref().is_none_or(|worst| extent(worst) <= extent(&incident)) {
            tracked.worst = Some(Arc::clone(&incident));
        }
        if change == Some(Change::Opened) {
            self.closed.retain(|(_, closed, _)| *closed != key);
        }
        if let Some(change) = change {
            self.happened(change, incident, now);
        }
    }

    /// Drops a finding of lower severity, preferably one without an incident. Returns false if
    /// there is none.
    fn make_room(&mut self, severity: Severity, now: Now) -> bool {
        let weaker = self.tracked.iter().filter(|(_, tracked)| tracked.finding.severity < severity);
        let Some(key) = weaker
            .min_by_key(|(_, tracked)| tracked.incident.is_some())
            .map(|(key, _)| key.clone())
        else {
            return false;
        };
        self.close(&key, "", now);
        true
    }

    /// Appends `why` to the summary.
    fn close(&mut self, key: &str, why: &str, now: Now) {
        let Some(tracked) = self.tracked.remove(key) else { return };
        let Some(incident) = tracked.worst else { return };
        let incident = Arc::new(Incident {
            closed: Some(wall(tracked.seen_at, now)),
            is_replaced: why == REPLACED,
            summary: format!("{}{why}", incident.summary),
            ..Incident::clone(&incident)
        });
        self.closed.push_front((now.time, key.to_owned(), Arc::clone(&incident)));
        self.closed.truncate(CLOSED_MAX);
        self.happened(Change::Closed, incident, now);
    }

    /// Marks an open incident for which there is no new evidence, so that a reader does not take it
    /// for the present state.
    fn seems_over(&mut self, key: &str) {
        let incident = self.tracked.get_mut(key).and_then(|tracked| tracked.incident.as_mut());
        if let Some(incident) = incident.filter(|incident| !incident.summary.ends_with(SEEMS_OVER))
        {
            let incident = Arc::make_mut(incident);
            incident.summary.push_str(SEEMS_OVER);
            incident.advice.insert_str(0, ADVICE_SEEMS_OVER);
        }
    }

    fn happened(&mut self, change: Change, incident: Arc<Incident>, now: Now) {
        self.events.push(|before| Event { sequence: before + 1, at: now.wall, change, incident });
    }

    /// Open incidents: the most severe first, then the largest.
    pub(crate) fn open(&self) -> Vec<Arc<Incident>> {
        let mut open: Vec<_> =
            self.tracked.values().filter_map(|tracked| tracked.incident.clone()).collect();
        open.sort_by(|a, b| {
            let rank = |incident: &Incident| (incident.severity, incident.pairs.explained);
            rank(b).cmp(&rank(a)).then(a.since.cmp(&b.since)).then(a.id.cmp(&b.id))
        });
        open
    }

    /// Closed incidents, newest first.
    pub(crate) fn closed(&self) -> Vec<Arc<Incident>> {
        self.closed.iter().map(|(.., incident)| Arc::clone(incident)).collect()
    }

    /// The latest events, oldest first.
    pub(crate) fn events(&self) -> Vec<Event> {
        self.events.iter().cloned().collect()
    }
}

/// How long an incident stays open without evidence. This grows each time it comes back.
fn close_after(tracked: &Tracked) -> Duration {
    let doubled = CLOSE_AFTER * 2u32.pow(tracked.reopened.min(8));
    let time = match tracked.finding.cause {
        _ if tracked.incident.is_none() => GAP,
        // The counts have shown the end already.
        Some((Layer::Lossy | Layer::Slow, _)) if tracked.reopened == 0 => HOLD,
        // They may miss one episode of a fault that comes and goes.
        Some((Layer::Lossy | Layer::Slow, _)) => doubled + tracked.pause * 2,
        _ => doubled,
    };
    time.min(CLOSE_AFTER_MAX)
}

fn state(tracked: &Tracked, now: Now) -> Incident {
    let Finding {
        key,
        kind,
        subkind,
        severity,
        confidence,
        unsure_because,
        culprit,
        pairs,
        mut evidence,
        sentence,
        ..
    } = tracked.finding.clone();
    let opened = tracked.incident.as_ref().map_or(now.wall, |incident| incident.opened);
    evidence.extend(unsure_because);
    if tracked.reopened > 0 {
        let times = count(tracked.reopened as usize, "time");
        evidence.push(format!("this incident was over and came back, {times}"));
    }
    Incident {
        id: Id::of(&key),
        kind,
        subkind,
        culprit,
        since: tracked.since,
        opened,
        closed: None,
        severity,
        confidence,
        pairs,
        evidence,
        summary: sentence.since(tracked.since, now.wall),
        advice: sentence.advice().to_owned(),
        reopened: tracked.reopened,
        is_replaced: false,
    }
}
