//! The state that this bot keeps about one member.

use std::sync::Arc;

use crate::detector::liveness::{Liveness, Status};
use crate::gossip::digest::{Entry, Line, earliest_change};
use crate::gossip::message::{Heard, Suspicion};
use crate::limits::{BROKEN_PATH_EVIDENCE, FLAP_MEMORY, LEFT_LISTED, VERIFY_AFTER};
use crate::measure::mtu::MtuDiscovery;
use crate::measure::pair::Pair;
use crate::membership::identity::{Instance, Record, Target};
use crate::row::Version;
use crate::util::time::{Moment, Time};
use crate::util::token_bucket::Bucket;

/// The members that report a node as missing. Reports of two members are enough to accept it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reporters([Option<Instance>; 2]);

impl Reporters {
    pub(crate) fn add(&mut self, reporter: Instance) {
        if !self.0.contains(&Some(reporter))
            && let Some(stored) = self.0.iter_mut().find(|stored| stored.is_none())
        {
            *stored = Some(reporter);
        }
    }

    pub(crate) fn count(self) -> usize {
        self.0.into_iter().flatten().count()
    }

    pub(crate) fn has(self, reporter: Instance) -> bool {
        self.0.contains(&Some(reporter))
    }
}

/// The state that this bot keeps about one member, except the rows that the member published.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) record: Arc<Record>,
    pub(crate) liveness: Liveness,
    /// Whether it answered this bot at its target, by its name, in this incarnation. Until then its
    /// address is dialled at a low rate.
    pub(crate) proven: bool,
    /// Whether it did so in any incarnation, or other members reach it. Otherwise it is only a
    /// reported name: it does not stretch the pair interval, and it is not listed.
    pub(crate) known: bool,
    /// Whether it is known only because other members reach it.
    pub(crate) vouched: bool,
    /// Members that report it as missing, while this bot does not know it.
    pub(crate) missed_by: Reporters,
    /// When one of them last did so.
    pub(crate) missed_at: Time,
    /// When this bot first received its name. [`Time::ZERO`] if it knew the node before it was
    /// restarted.
    pub(crate) learned_at: Time,
    /// When a DNS name last listed its address.
    pub(crate) listed_at: Option<Time>,
    /// Since when the DNS names that define the members of the mesh no longer list it. Set only for
    /// a dead node.
    pub(crate) unlisted_since: Option<Time>,
    /// Whether it was removed from the mesh while it was dead. It may still run behind a network
    /// partition.
    pub(crate) removed: bool,
    /// When it was removed, until that is recorded as an event.
    pub(crate) ended_at: Option<Time>,
    /// The member that reported it first, while it is not proven.
    pub(crate) introducer: Option<Instance>,
    /// The measurements of it by this bot. They survive restarts of the node, so that counters only
    /// grow.
    pub(crate) pair: Arc<Pair>,
    /// An exchange with it is under way.
    pub(crate) exchanging: bool,
    /// It was slow to admit this bot, because it is busy with other newcomers. Until this time, this
    /// bot only asks it for its members, and sends it no probes.
    pub(crate) spared_until: Time,
    /// A scheduled probe of it is under way.
    pub(crate) probing: bool,
    /// When large packets to it are tried.
    pub(crate) large: MtuDiscovery,
    /// Its budget for answers to its requests; none before the first request.
    pub(crate) asker: Option<Bucket>,
    /// Whether it reports missing nodes. Bots of the first release do not.
    pub(crate) reports_missing: bool,
    /// When it was last sent the list of missing nodes.
    pub(crate) sent_missing_at: Time,
    /// How many scheduled probes of it in a row were discarded because this host was late.
    pub(crate) discarded: u32,
    /// Whether its last turn came early, because of an event that many bots saw at the same time.
    /// Once it answers, its next turn is random. Otherwise these bots would probe it in step.
    pub(crate) in_step: bool,
    /// Whether this bot is asking its target which node answers there.
    pub(crate) identifying: bool,
    /// When this bot last asked it for its heartbeat, because another member suspected it.
    pub(crate) inquired_at: Time,
    /// When this bot last asked other members to probe it.
    pub(crate) verified_at: Time,
    /// When it was last found alive after it was suspected or lost.
    pub(crate) revived_at: Option<Time>,
    /// When it died or left. `None` again once it is back.
    pub(crate) lost_at: Option<Time>,
    /// Since when probes to it have been failing, once the log has a message about it.
    pub(crate) path_reported: Option<Time>,
    /// When its entry last changed in a way that peers should learn soon.
    pub(crate) changed_at: Time,
    /// Whether it takes part in gossip. If not, two other members publish its row, and it is asked
    /// only for its own heartbeat.
    pub(crate) can_gossip: bool,
}

impl Member {
    /// A new member. `introducer` is none if its address is proven already.
    pub(crate) fn new(
        record: Arc<Record>,
        can_gossip: bool,
        liveness: Liveness,
        introducer: Option<Instance>,
        now: Time,
    ) -> Self {
        Self {
            record,
            liveness,
            proven: introducer.is_none(),
            known: introducer.is_none(),
            vouched: false,
            missed_by: Reporters::default(),
            missed_at: Time::ZERO,
            learned_at: now,
            listed_at: None,
            unlisted_since: None,
            removed: false,
            ended_at: None,
            introducer,
            pair: Arc::default(),
            exchanging: false,
            spared_until: Time::ZERO,
            probing: false,
            large: MtuDiscovery::default(),
            asker: None,
            reports_missing: false,
            sent_missing_at: Time::ZERO,
            discarded: 0,
            in_step: false,
            identifying: false,
            inquired_at: Time::ZERO,
            verified_at: Time::ZERO,
            revived_at: None,
            lost_at: None,
            path_reported: None,
            changed_at: now,
            can_gossip,
        }
    }

    /// True if the incarnation is implausible (a lie inflated it) and a node that answers to this
    /// name at `target` may replace it.
    pub(crate) fn gives_way_at(&self, target: &Target) -> bool {
        self.record.incarnation.is_inflated()
            && (!self.is_partner() || self.record.target == *target)
    }

    /// Whether it left so long ago that it will hardly return.
    pub(crate) fn left_long_ago(&self, now: Time) -> bool {
        self.liveness.status() == Status::Left && now.since(self.liveness.since()) > LEFT_LISTED
    }

    /// Whether this bot already knew the node before it was restarted.
    pub(crate) fn was_stored(&self) -> bool {
        self.learned_at == Time::ZERO
    }

    pub(crate) fn is_present(&self) -> bool {
        self.liveness.status().is_present()
    }

    /// Whether it is alive, and answered this bot in its present incarnation.
    pub(crate) fn is_partner(&self) -> bool {
        self.proven && self.is_present()
    }

    /// Whether it is a partner that answers requests about other nodes.
    pub(crate) fn is_gossip_partner(&self) -> bool {
        self.can_gossip && self.is_partner()
    }

    /// Whether this bot leaves it alone, because it is busy with other newcomers.
    pub(crate) fn is_spared(&self, now: Time) -> bool {
        now < self.spared_until
    }

    /// Whether it was found alive again only recently, after it was suspected or lost.
    pub(crate) fn flaps(&self, now: Time) -> bool {
        self.revived_at.is_some_and(|at| now.since(at) < FLAP_MEMORY)
    }

    /// Whether only the path from this bot to it is broken: probes fail, while other members have
    /// newer evidence that it lives.
    pub(crate) fn is_behind_a_broken_path(&self, now: Moment) -> bool {
        let evidence_at = self.liveness.evidence_at();
        let failing = self.pair.failed_again()
            && self.pair.failing_since().is_some_and(|since| evidence_at > since + VERIFY_AFTER);
        failing && self.liveness.silence(now) < BROKEN_PATH_EVIDENCE
    }

    pub(crate) fn heard(&self, now: Time) -> Heard {
        let (heartbeat, at) = self.liveness.heartbeat();
        Heard {
            record: Arc::clone(&self.record),
            changed: self.liveness.changed(),
            heartbeat,
            age: now.since(at),
            left: self.liveness.status() == Status::Left,
        }
    }

    pub(crate) fn entry(&self, version: Version, now: Time) -> Entry {
        let (heartbeat, at) = self.liveness.heartbeat();
        let line = Line {
            version,
            changed: self.liveness.changed().max(earliest_change(version)),
            heartbeat,
            age: now.since(at),
            left: self.liveness.status() == Status::Left,
        };
        Entry { instance: self.record.instance, line }
    }

    /// The suspicion to pass on, if it is suspected or dead; none if this bot itself may be the
    /// cause.
    pub(crate) fn suspicion(&self, now: Time) -> Option<Suspicion> {
        let attempts = self.liveness.failed_attempts().filter(|attempts| !attempts.is_private)?;
        Some(Suspicion {
            instance: self.record.instance,
            age: now.since(attempts.first_failure),
            refused: attempts.refused,
        })
    }
}
