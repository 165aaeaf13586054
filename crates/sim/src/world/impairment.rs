//! Faults of many pairs at once. They add to the links of these pairs, and to each other.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Failure, Time};
use fastrand::Rng;

use super::{HostId, Link, World};

/// How long a spike lasts.
const SPIKE: Duration = Duration::from_millis(700);
/// The share of the time that spikes fill.
pub const SPIKES_SHARE: f64 = 0.25;
/// How often a kernel sends the first packet of a connection before a check gives up.
const CHECK_TRIES: i32 = 3;

/// The effect of a fault on packets.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Effect {
    /// This share of them is lost, from 0 to 1.
    Drop(f64),
    /// Connections in their direction fail in this way. Those in the other direction work.
    Block(Failure),
    /// They take this much longer.
    Delay(Duration),
    /// They take this much longer in [`SPIKES_SHARE`] of the time.
    Spikes(Duration),
    /// Those with more bytes than this are lost.
    SizeLimit(u16),
}

/// An effect on the packets between some hosts.
#[derive(Clone, Debug)]
pub struct Impairment {
    /// By sender and receiver: whether their packets are affected. The last index stands for the
    /// services that hosts check.
    pub packets: Arc<[Vec<bool>]>,
    /// The effect on them.
    pub effect: Effect,
    /// The share of the connections that take the broken way.
    pub share: f64,
}

/// A number from 0 to 1 that is the same for the same arguments.
fn chance(number: u64, salt: usize) -> f64 {
    Rng::with_seed(number ^ (salt as u64).rotate_right(24)).f64()
}

impl World {
    /// Replaces all impairments.
    pub fn impair(&mut self, impairments: Vec<Impairment>) {
        self.impairments = impairments;
    }

    /// The effects on a packet that is sent now.
    pub(super) fn effects(&self, from: HostId, to: HostId) -> impl Iterator<Item = Effect> {
        self.effects_on(from, to, self.now.micros())
    }

    /// The share of the packets that a held connection loses. It always takes the same way.
    pub(super) fn loss_of(&self, from: HostId, to: HostId, port: u16) -> f64 {
        let link = self.uplinks.apply(self.link, from, to, self.now);
        self.effects_on(from, to, port.into()).fold(link.loss, |loss, effect| match effect {
            Effect::Drop(more) => 1.0 - (1.0 - loss) * (1.0 - more),
            _ => loss,
        })
    }

    fn effects_on(
        &self,
        from: HostId,
        to: HostId,
        connection: u64,
    ) -> impl Iterator<Item = Effect> {
        let pair = from.0.min(to.0) << 12 | from.0.max(to.0);
        let hits = move |impairment: &&Impairment| {
            let covers = impairment.packets.get(from.0).and_then(|row| row.get(to.0));
            covers == Some(&true) && chance(connection, pair) < impairment.share
        };
        self.impairments.iter().filter(hits).map(|impairment| impairment.effect)
    }

    /// Adds the delay and the loss of all effects to a link.
    pub(super) fn impaired(&self, link: Link, from: HostId, to: HostId) -> Link {
        self.effects(from, to).fold(link, |link, effect| match effect {
            Effect::Drop(loss) if loss < 1.0 => {
                Link { loss: 1.0 - (1.0 - link.loss) * (1.0 - loss), ..link }
            }
            Effect::Delay(delay) => Link { delay: link.delay + delay, ..link },
            Effect::Spikes(delay) if is_spike(self.now) => {
                Link { delay: link.delay + delay, ..link }
            }
            _ => link,
        })
    }

    /// Whether all packets between two hosts are lost in at least one direction.
    pub(super) fn drops_all(&self, a: HostId, b: HostId) -> bool {
        self.effects(a, b).chain(self.effects(b, a)).any(|effect| effect == Effect::Drop(1.0))
    }

    pub(super) fn blocked(&self, from: HostId, to: HostId) -> Option<Failure> {
        self.effects(from, to).find_map(|effect| match effect {
            Effect::Block(failure) => Some(failure),
            _ => None,
        })
    }

    /// The largest packets that arrive; `None` if there is no limit.
    pub(super) fn size_limit(&self, from: HostId, to: HostId) -> Option<u16> {
        let limits = self.effects(from, to).filter_map(|effect| match effect {
            Effect::SizeLimit(bytes_max) => Some(bytes_max),
            _ => None,
        });
        limits.chain(self.limits.get(&(from, to)).copied()).min()
    }

    /// The way from a host to the services, and the way back.
    pub(super) fn service_links(&self, host: HostId) -> [Link; 2] {
        // The services are behind the same uplink as the first host.
        let [there, back] = [(host, HostId(0)), (HostId(0), host)]
            .map(|(from, to)| self.uplinks.apply(self.link, from, to, self.now));
        let Some(first) = self.impairments.first() else { return [there, back] };
        let service = HostId(first.packets.len() - 1);
        [self.impaired(there, host, service), self.impaired(back, service, host)]
    }

    /// How the connection of a host to a service fails on its way.
    pub(super) fn impaired_service(&self, host: HostId) -> Option<Failure> {
        let service = HostId(self.impairments.first()?.packets.len() - 1);
        let [there, back] = [(host, service), (service, host)]
            .map(|(from, to)| self.impaired(self.link, from, to).loss);
        let fails = (1.0 - (1.0 - there) * (1.0 - back)).powi(CHECK_TRIES);
        let is_lost = self.drops_all(host, service) || chance(!self.now.micros(), host.0) < fails;
        is_lost.then_some(Failure::Timeout).or_else(|| self.blocked(host, service))
    }
}

fn is_spike(now: Time) -> bool {
    chance(now.micros() / SPIKE.as_micros() as u64, 0) < SPIKES_SHARE
}
