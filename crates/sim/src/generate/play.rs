//! Plays a case, and records the incidents of its observers.

use std::sync::Arc;
use std::time::Duration;

use canary_insight::{Change, Incident, Insight, Report};
use fastrand::Rng;

use super::case::Case;
use super::past::Past;
use super::script::{Script, choose_observers};
use super::transcript::Transcript;
use crate::pace::pause_after;
use crate::world::{HostId, World};

/// How much is printed about each case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only cases with a miss.
    Misses,
    /// All cases, with a line for each state of an incident.
    Script,
    /// The same, and every change of every report and alert.
    Transcript,
}

/// One incident of one observer, from its opening to its end. Times count from the end of the
/// warm-up.
#[derive(Debug)]
pub(super) struct Life {
    pub(super) opened: Duration,
    /// Its state after each change of its culprit, its kind or its confidence.
    pub(super) states: Vec<(Duration, Arc<Incident>)>,
    pub(super) closed: Option<(Duration, Arc<Incident>)>,
}

/// The diagnosis of one bot, at the pace of a real one.
#[derive(Debug)]
pub(super) struct Observer {
    host: HostId,
    insight: Insight,
    due: Duration,
    sequence: u64,
    pub(super) lives: Vec<Life>,
    pub(super) transcript: Option<Transcript>,
}

impl Observer {
    fn observe(&mut self, world: &World, at: Duration) {
        let Some(snapshot) = world.snapshot(self.host).filter(|_| world.elapsed() >= self.due)
        else {
            return;
        };
        let report = self.insight.observe(&snapshot);
        self.due = world.elapsed() + pause_after(report.sight);
        self.record(&report, at);
        if let Some(transcript) = &mut self.transcript {
            transcript.add(&snapshot, &report, &self.insight.pulse(), at);
        }
    }

    fn record(&mut self, report: &Report, at: Duration) {
        let is_of = |life: &&mut Life, incident: &Incident| {
            life.closed.is_none() && life.states[0].1.id == incident.id
        };
        for event in report.events.iter().filter(|event| event.sequence > self.sequence) {
            let state = (at, Arc::clone(&event.incident));
            match self.lives.iter_mut().find(|life| is_of(life, &event.incident)) {
                Some(life) if event.change == Change::Closed => life.closed = Some(state),
                Some(_) => {}
                None => self.lives.push(Life { opened: at, states: vec![state], closed: None }),
            }
        }
        self.sequence = report.events.last().map_or(self.sequence, |event| event.sequence);
        let said = |incident: &Incident| {
            (incident.culprit.clone(), incident.kind, incident.subkind, incident.confidence)
        };
        for incident in &report.open {
            if let Some(life) = self.lives.iter_mut().find(|life| is_of(life, incident))
                && life.states.last().is_some_and(|(_, before)| said(before) != said(incident))
            {
                life.states.push((at, Arc::clone(incident)));
            }
        }
    }
}

/// Plays a case. Returns its observers, which are up to two of the hosts `among`, and for how long
/// they watched.
pub(super) fn play(
    case: &Case,
    among: &[usize],
    past: &mut Past,
    detail: Detail,
) -> (Vec<Observer>, Duration) {
    let mut rng = Rng::with_seed(case.seed);
    let mut script = Script::new(case, &mut rng);
    let hosts = choose_observers(case, among, &mut rng);
    let observer = |host: &usize| Observer {
        host: HostId(*host),
        insight: Insight::new(),
        due: Duration::ZERO,
        sequence: 0,
        lives: Vec::new(),
        transcript: (detail == Detail::Transcript).then(Transcript::new),
    };
    let mut observers: Vec<_> = hosts.iter().map(observer).collect();
    loop {
        observers.iter_mut().for_each(|observer| observer.observe(&script.world, script.at()));
        past.observe(&script.world, script.at());
        if script.is_over(observers[0].lives.iter().any(|life| life.closed.is_none())) {
            return (observers, script.world.elapsed());
        }
        script.advance(&hosts, &mut rng);
    }
}
