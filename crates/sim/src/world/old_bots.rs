//! Old bots, and what our bots do for them by the rules of `canary_old_bots`.
//! Messages of `mesh.v1` travel like all others.

mod desk;
mod original;
mod ours;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Failure, NodeName, Record, Target, Time};
use canary_old_bots::{JOIN_TIMEOUT, Sample};

use desk::Came;
pub(super) use original::OldBot;
pub(super) use ours::Hosts;

use super::host::Input;
use super::{HostId, World};

/// A message of `mesh.v1`, or the request by which our bots recognize each other.
#[derive(Clone, Debug)]
pub(super) enum Message {
    Identify,
    Join(NodeName, Target),
    Ping(NodeName, Target),
    /// Reports a node.
    Discover(NodeName, Target),
    Push(Vec<Sample>),
    Rtt,
}

#[derive(Clone, Debug)]
pub(super) enum Reply {
    Empty,
    Ours(Arc<Record>),
    /// The bot does not speak our protocol.
    Unimplemented,
    /// Its name, and the nodes that it knows.
    Joined(NodeName, Vec<(NodeName, Target)>),
    NotUnique,
}

/// How the caller handles an answer.
#[derive(Debug)]
pub(super) enum Then {
    Nothing,
    /// Calls of an old bot itself.
    Joined,
    Pinged(NodeName, u32),
    Measured(NodeName, Time),
    /// A task of one of our bots waits for the answer with this number.
    Awaited(u64),
}

#[derive(Debug)]
pub(super) enum V1 {
    /// One of our bots checks its old bots.
    Look,
    /// A loop of an old bot.
    Join,
    Measure,
    Push,
    Ping,
    PingAgain(NodeName, u32),
    Call {
        message: Message,
        from: HostId,
        from_run: u64,
        number: u64,
    },
    Answer {
        number: u64,
        answer: Result<Reply, Failure>,
        from: Option<HostId>,
    },
    /// The time of the task that waits by this number is over. If the task needs it, `listening`
    /// has the process that listened at an address.
    Over {
        number: u64,
        listening: Option<(Target, Option<u64>)>,
    },
}

impl V1 {
    pub(super) fn sender(&self) -> Option<HostId> {
        match self {
            Self::Call { from, .. } => Some(*from),
            Self::Answer { from, .. } => *from,
            _ => None,
        }
    }
}

/// Functions for tests and scenarios.
impl World {
    /// The same world. Our bots that start from now on host old bots.
    #[must_use]
    pub fn with_old_bots(mut self) -> Self {
        self.hosts_old_bots = true;
        self
    }

    /// Adds a host with an old bot that joins at `seeds`.
    pub fn add_old_bot(&mut self, name: &str, seeds: &[HostId]) -> HostId {
        let id = self.place(name, super::target_of(HostId(self.hosts.len())));
        self.start_old_bot(id, seeds);
        id
    }

    /// Starts an old bot on a host that has no process.
    pub fn start_old_bot(&mut self, id: HostId, seeds: &[HostId]) {
        let seeds = seeds.iter().map(|seed| self.hosts[seed.0].target.clone()).collect();
        let host = &mut self.hosts[id.0];
        host.begin_run();
        host.old_bot = Some(OldBot::new(seeds));
        let target = host.target.clone();
        self.listening.insert(target, id);
        self.begin_loops(id);
    }

    /// From now on, the loops of an old bot are stuck.
    pub fn wedge_old_bot(&mut self, id: HostId) {
        if let Some(old_bot) = &mut self.hosts[id.0].old_bot {
            old_bot.stuck = true;
        }
    }

    /// All hosts with a running old bot.
    pub fn old_bots(&self) -> impl Iterator<Item = HostId> + '_ {
        let hosts = self.hosts.iter().enumerate();
        hosts.filter(|(_, host)| host.old_bot.is_some()).map(|(index, _)| HostId(index))
    }

    /// Whether an old bot received a request during its own join. Then it hangs forever.
    pub fn old_bot_died(&self, id: HostId) -> bool {
        self.hosts[id.0].old_bot.as_ref().is_some_and(|old_bot| old_bot.died)
    }

    /// Sets how long an old bot takes to answer a request to join.
    pub fn slow_old_bot(&mut self, id: HostId, joins_take: Duration) {
        if let Some(old_bot) = &mut self.hosts[id.0].old_bot {
            old_bot.joins_take = joins_take;
        }
    }

    /// How many samples an old bot received, including repeated ones.
    pub fn samples_sent_to_old_bot(&self, id: HostId) -> usize {
        self.hosts[id.0].old_bot.as_ref().map_or(0, |old_bot| old_bot.samples_pushed)
    }

    /// How many requests to join an old bot received.
    pub fn joins_at_old_bot(&self, id: HostId) -> usize {
        self.hosts[id.0].old_bot.as_ref().map_or(0, |old_bot| old_bot.joins)
    }

    /// How many calls an old bot never answers.
    pub fn held_by_old_bot(&self, id: HostId) -> usize {
        self.hosts[id.0].old_bot.as_ref().map_or(0, |old_bot| old_bot.held)
    }

    /// The nodes that an old bot knows.
    pub fn known_to_old_bot(&self, id: HostId) -> Vec<NodeName> {
        let old_bot = self.hosts[id.0].old_bot.as_ref();
        old_bot.map_or_else(Vec::new, |old_bot| old_bot.nodes.keys().cloned().collect())
    }

    /// The pairs for which an old bot has a sample, and when each was measured.
    pub fn samples_of_old_bot(&self, id: HostId) -> BTreeMap<(NodeName, NodeName), u64> {
        let old_bot = self.hosts[id.0].old_bot.as_ref();
        let samples = old_bot.into_iter().flat_map(|old_bot| old_bot.samples.values());
        samples
            .map(|sample| ((sample.from().clone(), sample.to().clone()), sample.unix()))
            .collect()
    }
}

/// The network between the hosts.
impl World {
    fn call_v1(&mut self, from: HostId, target: &Target, message: Message, then: Then) {
        let host = &mut self.hosts[from.0];
        host.next_v1 += 1;
        let (number, from_run) = (host.next_v1, host.run);
        host.open_v1.insert(number, then);
        let failed = |failure| Input::V1(V1::Answer { number, answer: Err(failure), from: None });
        // Our bots end their calls themselves. The only exception is this one, which a socket would
        // end.
        let is_ours = matches!(host.open_v1[&number], Then::Awaited(_));
        if !is_ours || matches!(message, Message::Push(_)) {
            self.schedule(self.now + JOIN_TIMEOUT, from, failed(Failure::Timeout));
        }
        let to = self.listening.get(target).copied();
        if to.is_some_and(|to| !self.linked(from, to)) {
            return;
        }
        let denied = to.map_or(Some(Failure::Refused), |to| self.denied(from, to));
        match (to, denied) {
            (Some(to), None) => {
                let at = self.now + self.way_once(from, to);
                let call = V1::Call { message, from, from_run, number };
                self.schedule(at, to, Input::V1(call));
            }
            (_, Some(Failure::Timeout)) => {}
            (_, failure) => {
                let at = self.now + self.link.delay * 2;
                self.schedule(at, from, failed(failure.unwrap_or(Failure::Refused)));
            }
        }
    }

    pub(super) fn take_v1(&mut self, id: HostId, input: V1) {
        match input {
            V1::Call { message, from, from_run, number } => {
                let joins = matches!(&message, Message::Join(..));
                let slow = self.hosts[id.0].old_bot.as_ref().map(|old_bot| old_bot.joins_take);
                if let Some(reply) = self.answer_v1(id, message, from)
                    && self.linked(id, from)
                {
                    let taken = slow.filter(|_| joins).unwrap_or_default();
                    let at = self.now + taken + self.way_once(id, from);
                    let answer = V1::Answer { number, answer: Ok(reply), from: Some(id) };
                    self.schedule_for(at, from, from_run, Input::V1(answer));
                }
            }
            V1::Answer { number, answer, .. } => match self.hosts[id.0].open_v1.remove(&number) {
                Some(Then::Awaited(number)) => self.came(id, number, Came::Answer(answer)),
                Some(then) => self.answered_old_bot(id, then, answer),
                None => {}
            },
            V1::Over { number, listening } => {
                let same = listening.is_none_or(|(target, run)| {
                    run.is_some()
                        && run == self.listening.get(&target).map(|host| self.hosts[host.0].run)
                });
                self.came(id, number, Came::Over(same));
            }
            V1::Look => self.look_at_old_bots(id),
            V1::Join | V1::Measure | V1::Push | V1::Ping | V1::PingAgain(..) => {
                self.loop_of_old_bot(id, input);
            }
        }
        self.poll_tasks(id);
        if self.hosts[id.0].core.is_some() {
            self.drain(id);
        }
    }
}
