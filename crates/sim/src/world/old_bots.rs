//! Old bots, and what new bots do for them by the rules of `canary_old_bots`.
//! Messages of `mesh.v1` travel like all others.

mod hosting;
mod old_bot;
mod tasks;

use canary_core::{Failure, NodeName, Target, Time};
use canary_old_bots::JOIN_TIMEOUT;

pub(super) use hosting::Hosts;
pub use old_bot::OldBot;
use tasks::Outcome;

use super::input::{Input, Message, Reply, V1};
use super::{HostId, World};

/// How the caller handles an answer.
#[derive(Debug)]
pub(super) enum Then {
    Nothing,
    /// Calls of an old bot itself.
    Joined,
    Pinged(NodeName, u32),
    Measured(NodeName, Time),
    /// A task of a new bot waits for the answer with this number.
    Awaited(u64),
}

/// Functions for tests and scenarios.
impl World {
    /// The same world. New bots that start from now on host old bots.
    #[must_use]
    pub fn with_old_bots(mut self) -> Self {
        self.hosts_old_bots = true;
        self
    }

    /// Adds a host with an old bot that joins at `seeds`.
    pub fn add_old_bot(&mut self, name: &str, seeds: &[HostId]) -> HostId {
        let id = self.add_host(name, super::target_of(HostId(self.hosts.len())));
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

    /// The old bot on a host.
    ///
    /// # Panics
    ///
    /// If none runs there.
    pub fn old_bot(&self, id: HostId) -> &OldBot {
        self.hosts[id.0].old_bot.as_ref().expect("an old bot runs on the host")
    }

    /// The same, to change its behaviour.
    ///
    /// # Panics
    ///
    /// If none runs there.
    pub fn old_bot_mut(&mut self, id: HostId) -> &mut OldBot {
        self.hosts[id.0].old_bot.as_mut().expect("an old bot runs on the host")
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
        // New bots end their calls themselves. The only exception is this one, which a socket would
        // end.
        let is_new_bot = matches!(host.open_v1[&number], Then::Awaited(_));
        if !is_new_bot || matches!(message, Message::Push(_)) {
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
                Some(Then::Awaited(number)) => self.deliver(id, number, Outcome::Answer(answer)),
                Some(then) => self.answered_old_bot(id, then, answer),
                None => {}
            },
            V1::Over { number, listening } => {
                let same = listening.is_none_or(|(target, run)| {
                    run.is_some()
                        && run == self.listening.get(&target).map(|host| self.hosts[host.0].run)
                });
                self.deliver(id, number, Outcome::Over(same));
            }
            V1::Update => self.update_old_bots(id),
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
