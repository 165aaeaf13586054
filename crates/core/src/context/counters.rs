//! Exact counters and events. They stay on this bot and are not part of its row.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use crate::identity::NodeName;
use crate::limits::EVENTS_MAX;
use crate::row::cell::Failure;
use crate::util::time::{Moment, Time, Wall};

macro_rules! refusals {
    ($($(#[$doc:meta])* $variant:ident = $text:literal,)*) => {
        /// Why something was refused or left out. Every limit has its own reason.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Refusal { $($(#[$doc])* $variant,)* }

        impl Refusal {
            /// All of them, in order.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The lower-case name, as in metrics.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }
        }
    };
}

refusals! {
    /// An exchange from a node that was not admitted.
    NotAdmitted = "not_admitted",
    /// A request for another instance than ours.
    NotMe = "not_me",
    /// A node beyond the largest number of members.
    MembersFull = "members_full",
    /// A node beyond the number that one introducer may report.
    IntroducerFull = "introducer_full",
    /// A node beyond the number of nodes that may be known without having answered.
    UnprovenFull = "unproven_full",
    /// A node whose instance belongs to another name.
    InstanceTaken = "instance_taken",
    /// A node or a joiner of another mesh.
    OtherMesh = "other_mesh",
    /// A join beyond the number of joins that may be in progress.
    JoinsFull = "joins_full",
    /// A joiner that could not be reached at its target.
    JoinUnreachable = "join_unreachable",
    /// A joiner whose name is held by a living node.
    NameTaken = "name_taken",
    /// A check beyond the number of open checks, or an additional one of a flapping node.
    ChecksFull = "questions_full",
    /// A request for an indirect probe beyond the number in flight, or of an unknown node.
    IndirectProbesFull = "indirect_probes_full",
    /// An exchange that was due while too many were in flight.
    ExchangesFull = "exchanges_full",
    /// Gossip that was not sent because of its rate limit.
    GossipRate = "gossip_rate",
    /// A dial of an unproven node that was postponed.
    UnprovenDial = "unproven_dial",
    /// A broadcast of a change that is not pushed because too many are waiting. The next
    /// exchange of digests spreads it.
    BroadcastsFull = "rumours_full",
    /// A part of an exchange that could not be read: malformed, beyond what one exchange may have,
    /// or of a later release.
    Unreadable = "unreadable",
    /// A row of an unknown source or incarnation.
    RowUnknown = "row_unknown",
    /// A row older than half its retention.
    RowOld = "row_old",
    /// A row or a roster beyond the memory that an honest mesh of the known members needs.
    RowsFull = "rows_full",
    /// A row that does not fit its roster.
    RowMismatch = "row_mismatch",
    /// A roster to which no row refers.
    RosterUnwanted = "roster_unwanted",
    /// A target to join at beyond the largest number.
    SeedsFull = "seeds_full",
    /// A discarded probe: this host was late, overloaded, or had no file descriptors left.
    ProbeDiscarded = "probe_void",
    /// Never counted. It is kept because existing queries may use it.
    MeasuresFull = "measures_full",
}

/// How often each [`Refusal`] happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Refusals([u64; Refusal::ALL.len()]);

impl Refusals {
    /// Counts one.
    pub fn count(&mut self, refusal: Refusal) {
        self.count_many(refusal, 1);
    }

    /// Counts several at once.
    pub(crate) fn count_many(&mut self, refusal: Refusal, many: u64) {
        self.0[refusal as usize] += many;
    }

    /// How often `refusal` happened.
    pub fn of(&self, refusal: Refusal) -> u64 {
        self.0[refusal as usize]
    }

    /// All with their counts.
    pub fn iter(&self) -> impl Iterator<Item = (Refusal, u64)> + '_ {
        Refusal::ALL.iter().map(|refusal| (*refusal, self.of(*refusal)))
    }
}

/// An event that an operator may want to read later.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The number of this event since the start. A gap shows that events were dropped.
    pub sequence: u64,
    /// When it was noticed, by our clock.
    pub wall: Wall,
    /// The kind of event, with its details.
    pub kind: EventKind,
}

/// The content of an [`Event`].
#[derive(Clone, Debug, PartialEq)]
pub enum EventKind {
    /// A node became known.
    Joined(NodeName),
    /// A node runs in a new incarnation.
    Restarted(NodeName),
    /// A node is suspected.
    Suspected(NodeName),
    /// A node is dead.
    Died(NodeName),
    /// A suspected, dead or departed node is alive again.
    Revived(NodeName),
    /// A node left.
    Left(NodeName),
    /// A node is missing: peers expect it, and it has been dead since before this bot started.
    Missing(NodeName),
    /// A dead node was removed from the mesh, and why.
    Removed(NodeName, Arc<str>),
    /// A dead or departed node is no longer remembered.
    Forgotten(NodeName),
    /// The latest attempt from here failed, and the one before had not.
    PathFailed(NodeName, Failure),
    /// The latest attempt from here succeeded, and the one before had failed.
    PathRecovered(NodeName),
    /// The loop of this bot did not run for this time.
    Stalled(Duration),
    /// This bot receives nothing from any node.
    Isolated,
    /// This bot receives messages again.
    Heard,
    /// Another living node has our name. This is its target.
    NameConflict(String),
    /// No other node has our name any more.
    NameRegained,
    /// A peer refused the join of this bot, or this bot refused a join. The text says where and
    /// why.
    NotLetIn(String),
}

/// The latest `MAX` events, oldest first. Incidents and the API use it with their own types.
#[derive(Clone, Debug)]
pub struct Events<T = Arc<Event>, const MAX: usize = EVENTS_MAX> {
    next: u64,
    ring: VecDeque<T>,
}

impl<T, const MAX: usize> Default for Events<T, MAX> {
    fn default() -> Self {
        Self { next: 0, ring: VecDeque::new() }
    }
}

impl<T, const MAX: usize> Events<T, MAX> {
    /// Adds the event that `event` builds from the next sequence number.
    pub fn push(&mut self, event: impl FnOnce(u64) -> T) -> &T {
        if self.ring.len() >= MAX {
            self.ring.pop_front();
        }
        self.ring.push_back(event(self.next));
        self.next += 1;
        &self.ring[self.ring.len() - 1]
    }

    /// Leaves a gap of `count` sequence numbers.
    pub fn skip(&mut self, count: u64) {
        self.next += count;
    }

    /// The sequence number of the next event.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// All stored events, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.ring.iter()
    }

    /// The events that follow those which are `old`, oldest first.
    pub fn after(&self, old: impl FnMut(&T) -> bool) -> impl Iterator<Item = &T> {
        self.ring.range(self.ring.partition_point(old)..)
    }
}

impl Events {
    /// Events with a sequence number of at least `sequence`, oldest first.
    pub fn since(&self, sequence: u64) -> impl Iterator<Item = &Arc<Event>> {
        self.after(move |event| event.sequence < sequence)
    }
}

/// Largest number of events about refused joins, and the period for which it applies. The number is
/// a quarter of all events that are kept.
const JOINER_EVENTS: (usize, Duration) = (EVENTS_MAX / 4, Duration::from_secs(3600));

/// Recent events, and counters of refusals.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    events: Events,
    refusals: Refusals,
    /// How many events about refused joins this period has, and when it ends.
    joiners: (usize, Time),
}

impl Journal {
    /// Records a refused join. Repeated attempts have a single event, and many different nodes must
    /// not push out all other events.
    pub(crate) fn record_joiner(&mut self, now: Moment, who: String) {
        let kind = EventKind::NotLetIn(who);
        if self.events.iter().any(|event| event.kind == kind) {
            return;
        }
        if now.time >= self.joiners.1 {
            self.joiners = (0, now.time + JOINER_EVENTS.1);
        }
        if self.joiners.0 < JOINER_EVENTS.0 {
            self.joiners.0 += 1;
            self.record_event(now, kind);
        }
    }

    /// Records an event.
    pub(crate) fn record_event(&mut self, now: Moment, kind: EventKind) {
        self.events.push(|sequence| Arc::new(Event { sequence, wall: now.wall, kind }));
    }

    /// Counts a refusal.
    pub(crate) fn refuse(&mut self, refusal: Refusal) {
        self.refusals.count(refusal);
    }

    /// Counts several refusals.
    pub(crate) fn refuse_many(&mut self, refusal: Refusal, count: u64) {
        self.refusals.count_many(refusal, count);
    }

    /// The latest events.
    pub(crate) fn events(&self) -> &Events {
        &self.events
    }

    /// The refusals since the start.
    pub(crate) fn refusals(&self) -> Refusals {
        self.refusals
    }
}
