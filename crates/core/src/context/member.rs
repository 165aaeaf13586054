//! The shared state of one member.

use std::sync::Arc;

use crate::context::liveness::{Liveness, Status};
use crate::identity::{Instance, Record, Target};
use crate::limits::{BROKEN_PATH_EVIDENCE, FLAP_MEMORY, LEFT_LISTED, VERIFY_AFTER, WATCHED_FOR};
use crate::message::digest::{Entry, Line, earliest_change};
use crate::message::{Heard, Suspicion};
use crate::pair::Pair;
use crate::reach::Role;
use crate::row::Version;
use crate::util::time::{Moment, Time};

/// The facts about one member that several machines need. State that only one machine needs is
/// private to that machine, in a [`PerMember`](super::per_member::PerMember).
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) record: Arc<Record>,
    pub(crate) liveness: Liveness,
    /// Whether it answered this bot at its target, by its name, in this incarnation. Until then its
    /// address is dialled at a low rate.
    pub(crate) proven: bool,
    /// Whether it did so in any incarnation, or other members reach it, or this bot does not dial
    /// it. Otherwise it is only a reported name: it does not stretch the pair interval, and it is
    /// not listed.
    pub(crate) known: bool,
    /// Whether it is known only because other members reach it.
    pub(crate) vouched: bool,
    /// When this bot first received its name. [`Time::ZERO`] if it knew the node before it was
    /// restarted.
    pub(crate) learned_at: Time,
    /// Whether it was removed from the mesh while it was dead. It may still run behind a network
    /// partition.
    pub(crate) removed: bool,
    /// When it was removed, until that is recorded as an event.
    pub(crate) ended_at: Option<Time>,
    /// The member that reported it first, while it is not proven.
    pub(super) introducer: Option<Instance>,
    /// The measurements of it by this bot. They survive restarts of the node, so that counters only
    /// grow.
    pub(crate) pair: Arc<Pair>,
    /// It was slow to admit this bot, because it is busy with other newcomers. Until this time,
    /// this bot only asks it for its members, and sends it no probes.
    pub(crate) spared_until: Time,
    /// When it was last found alive after it was suspected or lost.
    pub(crate) revived_at: Option<Time>,
    /// When it died or left. `None` again once it is back.
    pub(crate) lost_at: Option<Time>,
    /// When its entry last changed in a way that peers should learn soon.
    pub(crate) changed_at: Time,
    /// Whether it takes part in gossip. If not, two other members publish its row, and it is asked
    /// only for its own heartbeat.
    pub(crate) can_gossip: bool,
    /// The sides of the rules that match it.
    pub(crate) role: Role,
    /// Whether this bot must reach it. Otherwise this bot does not connect to it, and never proves
    /// it.
    pub(crate) is_dialled: bool,
    /// Whether it must reach this bot.
    pub(crate) is_caller: bool,
    /// Whether so many others dial it that this bot must call it less often.
    pub(crate) is_crowded: bool,
    /// Whether it dials no node, so that it only gossips when it is called.
    pub(crate) is_mute: bool,
    /// When it last called this bot as its watcher.
    pub(crate) called_at: Option<Time>,
    /// Whether this bot reached it before it was restarted.
    pub(crate) was_reached_before: bool,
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
            learned_at: now,
            removed: false,
            ended_at: None,
            introducer,
            pair: Arc::default(),
            spared_until: Time::ZERO,
            revived_at: None,
            lost_at: None,
            changed_at: now,
            can_gossip,
            role: Role::default(),
            is_dialled: true,
            is_caller: true,
            is_crowded: false,
            is_mute: false,
            called_at: None,
            was_reached_before: false,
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

    /// Whether it is known, and has not left.
    pub(crate) fn is_expected(&self) -> bool {
        self.known && self.liveness.status() != Status::Left
    }

    /// Whether it has given all the proof that this bot can ask for.
    pub(crate) fn is_trusted(&self) -> bool {
        self.proven || !self.is_dialled
    }

    /// Whether it calls this bot regularly, so that its silence shows a fault.
    pub(crate) fn is_watched(&self, now: Time) -> bool {
        self.called_at.is_some_and(|at| now.since(at) < WATCHED_FOR)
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
        Heard {
            record: Arc::clone(&self.record),
            changed: self.liveness.changed(),
            heartbeat: self.liveness.heartbeat(),
            age: now.since(self.liveness.beat_at()),
            left: self.liveness.status() == Status::Left,
        }
    }

    pub(crate) fn entry(&self, version: Version, now: Time) -> Entry {
        let line = Line {
            version,
            changed: self.liveness.changed().max(earliest_change(version)),
            heartbeat: self.liveness.heartbeat(),
            age: now.since(self.liveness.beat_at()),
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
