//! Plays a case with whole bots, and records the messages from each side of a cut.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::Wall;
use canary_insight::{Id, IncidentState, MessageKind};
use fastrand::Rng;

use crate::bots::{Bots, Message, Pager};
use crate::generate::case::{Case, Pattern};
use crate::generate::script::Script;
use crate::world::HostId;

/// The messages of so many sides are scored, the largest first.
const SIDES_MAX: usize = 2;
/// In a larger mesh, only so many bots of each side have the receiver and run the diagnosis. Its
/// cost grows with the cube of their number.
const SENDERS_MAX: usize = 20;

/// A message that opens an alert, or makes it more severe.
#[derive(Clone, Debug)]
pub(super) struct SentMessage {
    /// Counted from the end of the warm-up.
    pub(super) at: Duration,
    /// With the severity of the message.
    pub(super) incident: Arc<IncidentState>,
    /// The incidents that it is about. None is more severe than the message.
    pub(super) members: Vec<Arc<IncidentState>>,
    /// Whether another incident took the place of the first of them later.
    pub(super) was_replaced: bool,
    /// When its alert ended.
    pub(super) ended: Option<Duration>,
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

/// One incident of one bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct IncidentKey {
    bot: HostId,
    id: Id,
    opened: Wall,
}

impl IncidentKey {
    fn new(bot: HostId, incident: &IncidentState) -> Self {
        Self { bot, id: incident.id, opened: incident.opened }
    }
}

/// All that the bots of a case have sent, and have taken back.
struct Played {
    messages: Vec<Message>,
    replaced: BTreeSet<IncidentKey>,
    warm_up: Duration,
    watched: Duration,
}

pub(super) fn play(case: &Case) -> CaseMessages {
    let played = Played::play(case);
    let sides = case.sides().into_iter().take(SIDES_MAX);
    let sides = sides.map(|hosts| played.side(case, hosts)).collect();
    CaseMessages { sides, watched: played.watched }
}

/// The hosts of each side that have no receiver.
fn choose_bystanders(case: &Case, rng: &mut Rng) -> BTreeSet<HostId> {
    let mut bystanders = BTreeSet::new();
    for mut hosts in case.sides() {
        rng.shuffle(&mut hosts);
        bystanders.extend(hosts.into_iter().skip(SENDERS_MAX).map(HostId));
    }
    bystanders
}

impl Played {
    /// All bots reach the receiver, whatever the fault is.
    fn play(case: &Case) -> Self {
        let mut rng = Rng::with_seed(case.seed);
        let mut script = Script::new(case, &mut rng);
        let bystanders = choose_bystanders(case, &mut rng);
        let mut bots = Bots::new(vec![Pager::new(0)]);
        let mut replaced = BTreeSet::new();
        loop {
            for host in script.world.running().filter(|host| !bystanders.contains(host)) {
                bots.attach(&script.world, host);
            }
            bots.run_second(&mut script.world);
            let mut has_open_incident = false;
            for host in script.world.running() {
                let Some(assessment) = bots.assessment(host) else { continue };
                has_open_incident |= !assessment.open.is_empty();
                let closed = assessment.closed.iter().filter(|incident| incident.is_replaced);
                replaced.extend(closed.map(|incident| IncidentKey::new(host, incident)));
            }
            if script.is_over(has_open_incident) {
                let watched = script.world.elapsed();
                let messages = bots.pagers.swap_remove(0).messages;
                return Self { messages, replaced, warm_up: watched - script.at(), watched };
            }
            script.change(&[], &mut rng);
        }
    }

    /// A message counts for a side if one of its bots sent it, or if they could learn of it and did
    /// not send it themselves.
    fn side(&self, case: &Case, hosts: Vec<usize>) -> SideMessages {
        let openings = self.messages.iter().filter(|one| one.alert.kind == MessageKind::Opened);
        let own: Vec<_> = openings.clone().filter(|one| hosts.contains(&one.sender.0)).collect();
        let mut sent = Vec::new();
        for message in openings {
            let is_new = !own.iter().any(|other| is_copy(other, message));
            if hosts.contains(&message.sender.0) || is_new && self.reaches(case, message, hosts[0])
            {
                sent.push(self.sent_message(message));
            }
        }
        SideMessages { hosts, sent }
    }

    /// Whether no lasting cut lay between the sender of a message and a host.
    fn reaches(&self, case: &Case, message: &Message, host: usize) -> bool {
        let at = message.sent.saturating_sub(self.warm_up);
        let mut then = case.clone();
        then.faults
            .retain(|fault| fault.is_active(at) && !matches!(fault.pattern, Pattern::Periodic(..)));
        then.sides().iter().any(|side| side.contains(&host) && side.contains(&message.sender.0))
    }

    fn sent_message(&self, message: &Message) -> SentMessage {
        let alert = &message.alert;
        let leader = alert.members.first().unwrap_or(&alert.incident);
        let mut incident = Arc::clone(&alert.incident);
        Arc::make_mut(&mut incident).severity = alert.severity;
        let mut members = alert.members.clone();
        for member in &mut members {
            Arc::make_mut(member).severity = member.severity.min(alert.severity);
        }
        let end = self.messages.iter().find(|other| {
            other.alert.kind == MessageKind::Ended
                && other.alert.incident.id == alert.incident.id
                && other.arrived >= message.arrived
        });
        SentMessage {
            members,
            ended: end.map(|end| end.arrived.saturating_sub(self.warm_up)),
            at: message.arrived.saturating_sub(self.warm_up),
            incident,
            was_replaced: self.replaced.contains(&IncidentKey::new(message.sender, leader)),
        }
    }
}

fn is_copy(one: &Message, other: &Message) -> bool {
    one.alert.incident.id == other.alert.incident.id && one.alert.severity == other.alert.severity
}
