//! Turns findings into incidents. An incident is opened once its finding lasts, and closed once
//! there is no evidence for it. If it comes back, it is the same incident.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Events, Now, Time, Wall};

use crate::evidence::Layer;
use crate::incident::finding::{Finding, wall};
use crate::incident::{Change, Event, Id, Incident, Kind, Severity, Subkind};
use crate::limits::{
    CLOSE_AFTER, CLOSE_AFTER_MAX, CLOSED_KEPT, CLOSED_MAX, EVENTS_MAX, GAP, HOLD, HOLD_QUALITY,
    OPEN_MAX, REOPENED_WITHIN, RESUMED_WITHIN, UNSETTLED_FACTOR,
};
use crate::search::cause::Cause;
use crate::text::count;

/// Added to the summary of an incident that will be closed if there is no new evidence soon.
const SEEMS_OVER: &str = " It seems to be over.";
/// Begins the advice of such an incident.
const ADVICE_SEEMS_OVER: &str = "it seems to be over; ";

/// Added to the summary of an incident that is closed although its pairs still fail.
const REPLACED: &str = " Another incident explains it now.";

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
    reopened: u32,
    since: Wall,
    /// Another kind than the stated one, and since when it has been found.
    other_kind: Option<((Kind, Option<Subkind>), Time)>,
}

impl Tracker {
    /// Causes that are stated in one layer.
    pub(crate) fn incumbents(&self, layer: Layer) -> BTreeSet<Cause> {
        let stated = self.tracked.values().filter(|tracked| tracked.incident.is_some());
        let causes = stated.filter_map(|tracked| tracked.finding.cause.as_ref());
        causes.filter(|(of, _)| *of == layer).map(|(_, cause)| cause.clone()).collect()
    }

    /// Whether a finding of this layer is stated, or waits for that.
    pub(crate) fn follows(&self, layer: Layer) -> bool {
        let mut causes = self.tracked.values().filter_map(|tracked| tracked.finding.cause.as_ref());
        causes.any(|(of, _)| *of == layer)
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

    /// Processes the current findings. `is_explained` returns whether the pairs of a finding are
    /// still broken, by another cause.
    pub(crate) fn update(
        &mut self,
        mut findings: Vec<Finding>,
        now: Now,
        publish_interval: Duration,
        is_explained: impl Fn(&Finding) -> bool,
    ) {
        // If there is no room for all findings, keep the most severe.
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        findings.retain(|finding| !self.is_fading(finding));
        let keys: BTreeSet<String> = findings.iter().map(|finding| finding.key.clone()).collect();
        for finding in findings {
            self.see(finding, now);
        }
        let unseen: Vec<String> =
            self.tracked.keys().filter(|key| !keys.contains(*key)).cloned().collect();
        for key in unseen {
            let Some(tracked) = self.tracked.get(&key) else { continue };
            let is_over = now.time.since(tracked.seen_at) >= close_after(tracked, publish_interval);
            if is_over {
                self.close(&key, "", now);
            } else if is_explained(&tracked.finding) {
                self.close(&key, REPLACED, now);
            } else if now.time.since(tracked.seen_at) >= GAP {
                self.seems_over(&key);
            }
        }
        self.closed.retain(|(at, ..)| now.time.since(*at) < CLOSED_KEPT);
    }

    /// Whether a finding is the remainder of a larger incident that is still open. Rows report one
    /// after the other that packets are no longer lost, or that a path is as fast as before.
    fn is_fading(&self, finding: &Finding) -> bool {
        // Some of the pairs that lose packets also fail now and then, so both layers count as one.
        let layer = |finding: &Finding| match finding.cause.as_ref().map(|(layer, _)| *layer) {
            Some(Layer::Unsteady | Layer::LowLoss) => Some(Layer::Lossy),
            layer => layer,
        };
        let is_quality = matches!(layer(finding), Some(Layer::Large | Layer::Lossy | Layer::Slow));
        let is_part = |(key, tracked): (&String, &Tracked)| {
            *key != finding.key
                && tracked.incident.is_some()
                && layer(&tracked.finding) == layer(finding)
                && tracked.finding.pairs.cover(&finding.pairs)
        };
        let is_stated = |tracked: &Tracked| tracked.incident.is_some();
        is_quality
            && !self.tracked.get(&finding.key).is_some_and(is_stated)
            && self.tracked.iter().any(is_part)
    }

    fn see(&mut self, finding: Finding, now: Now) {
        let key = finding.key.clone();
        if !self.tracked.contains_key(&key) {
            if self.tracked.len() >= OPEN_MAX && !self.make_room(finding.severity, now) {
                return;
            }
            let before = self
                .closed
                .iter()
                .find(|(at, closed, _)| *closed == key && now.time.since(*at) < REOPENED_WITHIN);
            let reopened = before.map_or(0, |(.., incident)| incident.reopened + 1);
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
                    reopened,
                    since,
                    other_kind: None,
                },
            );
        }
        let Some(tracked) = self.tracked.get_mut(&key) else { return };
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
        let is_other = |incident: &Arc<Incident>| (incident.kind, incident.subkind) != kind;
        if tracked.incident.as_ref().is_some_and(is_other) {
            let (_, from) =
                tracked.other_kind.filter(|(other, _)| *other == kind).unwrap_or((kind, now.time));
            tracked.other_kind = Some((kind, from));
            // At first, old and new rows are mixed. Only change the kind if the new one lasts.
            if now.time.since(from) < finding.unchanged_for.max(HOLD) * 2 {
                return;
            }
        }
        tracked.other_kind = None;
        let before = std::mem::replace(&mut tracked.finding, finding);
        if tracked.incident.is_some() {
            // Once a cause is stated, it is no longer compared with others.
            (tracked.finding.confidence, tracked.finding.unsure_because) =
                (before.confidence, before.unsure_because);
        }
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
        let Some(incident) = tracked.incident else { return };
        let incident = Arc::new(Incident {
            closed: Some(wall(tracked.seen_at, now)),
            is_replaced: why == REPLACED,
            summary: format!("{}{why}", incident.summary.trim_end_matches(SEEMS_OVER)),
            advice: incident.advice.trim_start_matches(ADVICE_SEEMS_OVER).to_owned(),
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
fn close_after(tracked: &Tracked, publish_interval: Duration) -> Duration {
    if tracked.incident.is_none() {
        // An intermittent path may look healthy, or down, for some seconds.
        let is_unsteady = matches!(tracked.finding.cause, Some((Layer::Unsteady, _)));
        return if is_unsteady { HOLD_QUALITY } else { GAP };
    }
    let first = match tracked.finding.cause {
        Some((Layer::Lossy | Layer::LowLoss | Layer::Slow, _)) => CLOSE_AFTER.max(publish_interval),
        _ => CLOSE_AFTER,
    };
    (first * 2u32.saturating_pow(tracked.reopened.min(8))).min(CLOSE_AFTER_MAX)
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
