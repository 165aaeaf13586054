//! Decides which downtime was planned: that during a silence which was set before the outage began.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use canary_core::{NodeName, Wall};

use crate::minute::Minute;
use crate::seconds::Seconds;
use crate::spans::Spans;

/// The begin of an outage is known to a second, and a silence needs a moment to reach a bot.
const TIME_ERROR: Duration = Duration::from_secs(2);

/// One silence, as far as it covers one node or service.
#[derive(Clone, Debug)]
pub struct Maintenance {
    /// When it was set. It may begin later.
    pub set_at: Wall,
    /// When it applied.
    pub time: Spans,
}

impl Maintenance {
    /// Whether it was set before a fault began.
    pub fn precedes(&self, began: Wall) -> bool {
        self.set_at.since(began) <= TIME_ERROR
    }
}

/// An incident in which connections failed.
#[derive(Clone, Debug)]
pub struct Outage {
    /// It may begin before the period of the report.
    pub time: Range<Wall>,
    /// Its pairs have one node on each side.
    pub sides: [BTreeSet<NodeName>; 2],
}

/// The silences of a period, and the outages of the pairs that they cover.
#[derive(Clone, Debug, Default)]
pub struct Planned {
    silences: BTreeMap<NodeName, Vec<Maintenance>>,
    outages: Vec<Outage>,
    /// Those of the pairs that have failed, at the end of the previous part.
    courses: BTreeMap<[NodeName; 2], Course>,
}

/// The same for one pair.
#[derive(Debug, Default)]
pub(crate) struct PlannedPair {
    is_ever_silenced: bool,
    /// Those of the present part.
    silences: Vec<Maintenance>,
    outages: Spans,
    course: Course,
}

#[derive(Clone, Copy, Debug, Default)]
struct Course {
    /// The begin of the latest outage of a pair.
    began: Option<Wall>,
    /// Whether it has worked since its latest failure, or since the begin of the period.
    has_worked: bool,
}

impl Planned {
    /// Takes the silences of each node.
    pub fn new(silences: BTreeMap<NodeName, Vec<Maintenance>>, outages: Vec<Outage>) -> Self {
        Self { silences, outages, courses: BTreeMap::new() }
    }

    /// Begins the next `part` of the period for a pair.
    pub(crate) fn begin(
        &self,
        pair @ [one, other]: [&NodeName; 2],
        part: &Range<Wall>,
    ) -> PlannedPair {
        let silences = pair.into_iter().filter_map(|node| self.silences.get(node)).flatten();
        if silences.clone().next().is_none() {
            return PlannedPair::default();
        }
        let silences = silences.filter(|of| of.time.during(part).is_some()).cloned().collect();
        let own = self.outages.iter().filter(|Outage { sides: [from, to], .. }| {
            from.contains(one) && to.contains(other) || from.contains(other) && to.contains(one)
        });
        PlannedPair {
            is_ever_silenced: true,
            silences,
            outages: own.map(|outage| outage.time.clone()).collect(),
            course: self.courses.get(&key(pair)).copied().unwrap_or_default(),
        }
    }

    /// Ends that part.
    pub(crate) fn end(&mut self, pair: [&NodeName; 2], state: &PlannedPair) {
        if state.course.began.is_some() && state.is_ever_silenced {
            self.courses.insert(key(pair), state.course);
        }
    }
}

impl PlannedPair {
    /// The time of all its silences.
    pub(crate) fn time(&self) -> Spans {
        self.silences.iter().flat_map(|silence| silence.time.periods()).collect()
    }

    /// The planned part of the `failing` seconds of the next minute.
    pub(crate) fn downtime(&mut self, minute: Minute, up: Seconds, failing: Seconds) -> Seconds {
        let mut planned = Seconds::NONE;
        let mut unread = up;
        for part in failing.periods(minute) {
            let before = Seconds::of(minute, &(minute.start()..part.start));
            self.course.has_worked |= unread & before != Seconds::NONE;
            unread = unread & !before;
            let began = self.begin_of(&part);
            self.course = Course { began: Some(began), has_worked: false };
            planned = planned | self.silenced(minute, began) & Seconds::of(minute, &part);
        }
        self.course.has_worked |= unread != Seconds::NONE;
        planned
    }

    /// The seconds of a minute in which a short break is planned.
    pub(crate) fn for_breaks(&self, minute: Minute) -> Seconds {
        let whole = minute.start()..minute.plus(1).start();
        self.silenced(minute, self.outages.during(&whole).map_or(whole.end, |outage| outage.start))
    }

    /// When the outage with this failure began. All failures of the pair in one incident are one outage.
    fn begin_of(&self, failure: &Range<Wall>) -> Wall {
        let of_incident = self.outages.during(failure).map(|outage| outage.start);
        match self.course {
            Course { began: Some(began), has_worked: false } => began,
            Course { began: None, has_worked: false } => {
                of_incident.unwrap_or(failure.start).min(failure.start)
            }
            Course { began: Some(began), .. }
                if of_incident.is_some_and(|at| at.since(began) <= TIME_ERROR) =>
            {
                began
            }
            Course { .. } => failure.start,
        }
    }

    fn silenced(&self, minute: Minute, began: Wall) -> Seconds {
        let earlier = self.silences.iter().filter(|silence| silence.precedes(began));
        earlier.fold(Seconds::NONE, |all, silence| all | silence.time.seconds(minute))
    }
}

fn key(mut pair: [&NodeName; 2]) -> [NodeName; 2] {
    pair.sort_unstable();
    pair.map(NodeName::clone)
}
