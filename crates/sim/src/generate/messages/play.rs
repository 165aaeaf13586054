//! Plays a case, and records the messages that a bot on each side of a cut would send.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_insight::{
    AlertFilter, AlertScheduler, Change, IncidentState, Insight, MessageKind, assess,
};
use fastrand::Rng;

use crate::generate::case::Case;
use crate::generate::script::{Script, choose_observers};
use crate::score::pause_after;
use crate::world::{HostId, World};

/// The messages of so many sides are scored, the largest first.
const SIDES_MAX: usize = 2;

/// A message that opens an alert, or makes it more severe.
#[derive(Clone, Debug)]
pub(super) struct SentMessage {
    /// Counted from the end of the warm-up.
    pub(super) at: Duration,
    /// With the severity of the message.
    pub(super) incident: Arc<IncidentState>,
    /// Whether another incident took the place of this one later.
    pub(super) was_replaced: bool,
}

/// The messages from one side of a cut. Without a cut, there is one side.
#[derive(Clone, Debug)]
pub(super) struct SideMessages {
    /// The hosts that can exchange results while all faults are active.
    pub(super) hosts: Vec<usize>,
    pub(super) sent: Vec<SentMessage>,
}

/// All messages of a case.
#[derive(Clone, Debug)]
pub(super) struct CaseMessages {
    pub(super) sides: Vec<SideMessages>,
    pub(super) watched: Duration,
}

/// The bot whose turn it is to send, at the pace of a real one.
struct SendingBot {
    host: HostId,
    insight: Insight,
    scheduler: AlertScheduler,
    due: Duration,
    has_open_incident: bool,
    side: SideMessages,
}

impl SendingBot {
    fn observe(&mut self, world: &World, at: Duration) {
        if world.elapsed() < self.due {
            return;
        }
        let Some(snapshot) = world.snapshot(self.host) else { return };
        let assessment = assess(&mut self.insight, &snapshot);
        self.due = world.elapsed() + pause_after(assessment.sight);
        self.has_open_incident = !assessment.open.is_empty();
        for message in self.scheduler.due(&snapshot, &assessment) {
            self.scheduler.sent(&message, assessment.now.time);
            if message.kind == MessageKind::Opened {
                let mut incident = message.incident;
                Arc::make_mut(&mut incident).severity = message.severity;
                self.side.sent.push(SentMessage { at, incident, was_replaced: false });
            }
        }
        let closed = assessment.events.iter().filter(|event| event.change == Change::Closed);
        let replaced: BTreeSet<_> = closed
            .filter(|event| event.incident.is_replaced)
            .map(|event| (event.incident.id, event.incident.opened))
            .collect();
        for message in &mut self.side.sent {
            message.was_replaced |=
                replaced.contains(&(message.incident.id, message.incident.opened));
        }
    }
}

pub(super) fn play(case: &Case) -> CaseMessages {
    let mut rng = Rng::with_seed(case.seed);
    let mut script = Script::new(case, &mut rng);
    let mut bots = Vec::new();
    for hosts in case.sides().into_iter().take(SIDES_MAX) {
        bots.push(SendingBot {
            host: HostId(choose_observers(case, &hosts, &mut rng)[0]),
            insight: Insight::new(),
            scheduler: AlertScheduler::new(0, false).with_filter(AlertFilter::default()),
            due: Duration::ZERO,
            has_open_incident: false,
            side: SideMessages { hosts, sent: Vec::new() },
        });
    }
    let observers: Vec<_> = bots.iter().map(|bot| bot.host.0).collect();
    loop {
        for bot in &mut bots {
            bot.observe(&script.world, script.at());
        }
        if script.is_over(bots.iter().any(|bot| bot.has_open_incident)) {
            let sides = bots.into_iter().map(|bot| bot.side).collect();
            return CaseMessages { sides, watched: script.world.elapsed() };
        }
        script.advance(&observers, &mut rng);
    }
}
