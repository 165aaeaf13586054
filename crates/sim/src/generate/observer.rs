//! Records the incidents of one bot.

use std::sync::Arc;
use std::time::Duration;

use canary_core::Wall;
use canary_insight::{Change, Id, IncidentState, NetworkView};

use super::transcript::Transcript;
use crate::trial::Detail;
use crate::world::HostId;

/// One incident of one bot, from its opening to its end. Times count from the end of the warm-up.
#[derive(Debug)]
pub(super) struct Life {
    pub(super) opened: Duration,
    /// Its state after each change of its culprit, its kind or its confidence.
    pub(super) states: Vec<(Duration, Arc<IncidentState>)>,
    pub(super) closed: Option<(Duration, Arc<IncidentState>)>,
}

impl Life {
    /// Its latest state before it was closed.
    pub(super) fn last(&self) -> &IncidentState {
        &self.states[self.states.len() - 1].1
    }

    pub(super) fn is_replaced(&self) -> bool {
        self.closed.as_ref().is_some_and(|(_, incident)| incident.is_replaced)
    }
}

/// Identifies one incident of one bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct IncidentKey {
    bot: HostId,
    id: Id,
    opened: Wall,
}

impl IncidentKey {
    pub(super) fn new(bot: HostId, incident: &IncidentState) -> Self {
        Self { bot, id: incident.id, opened: incident.opened }
    }
}

#[derive(Debug)]
pub(super) struct Observer {
    pub(super) host: HostId,
    /// The number of its process.
    run: u64,
    /// That of the latest event that was read.
    sequence: u64,
    pub(super) lives: Vec<Life>,
    pub(super) transcript: Option<Transcript>,
}

impl Observer {
    pub(super) fn new(host: HostId, detail: Detail) -> Self {
        let transcript = (detail == Detail::Transcript).then(Transcript::default);
        Self { host, run: 0, sequence: 0, lives: Vec::new(), transcript }
    }

    pub(super) fn observe(&mut self, view: &NetworkView, run: u64, at: Duration) {
        // A new process counts its events again, and must find the open incidents again.
        if std::mem::replace(&mut self.run, run) != run {
            self.sequence = 0;
            self.lives.retain(|life| life.closed.is_some());
        }
        for event in &view.assessment.events {
            if event.sequence <= self.sequence {
                continue;
            }
            self.sequence = event.sequence;
            let state = (at, Arc::clone(&event.incident));
            match self.open_life(event.incident.id) {
                Some(life) if event.change == Change::Closed => life.closed = Some(state),
                Some(_) => {}
                None => self.lives.push(Life { opened: at, states: vec![state], closed: None }),
            }
        }
        for incident in &view.assessment.open {
            if let Some(life) = self.open_life(incident.id)
                && !say_the_same(life.last(), incident)
            {
                life.states.push((at, Arc::clone(incident)));
            }
        }
        if let Some(transcript) = &mut self.transcript {
            transcript.add(view, at);
        }
    }

    fn open_life(&mut self, id: Id) -> Option<&mut Life> {
        self.lives.iter_mut().find(|life| life.closed.is_none() && life.last().id == id)
    }
}

fn say_the_same(one: &IncidentState, other: &IncidentState) -> bool {
    one.culprit == other.culprit && one.kind == other.kind && one.confidence == other.confidence
}
