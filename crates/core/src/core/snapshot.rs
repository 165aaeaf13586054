//! An immutable view of a bot's state, made of shared parts. All readers use it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::Core;
use crate::check_labels::CheckLabels;
use crate::config::Config;
use crate::context::counters::{Events, Refusals};
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::identity::{Instance, NodeName, Record, Target};
use crate::limits::ENDS_STORED_MAX;
use crate::membership::member_list::{ExpectedNode, MemberList};
use crate::membership::{JoinFailure, SilentAddress, Standing};
use crate::pair::Pair;
use crate::reach::Rules;
use crate::row::section::pending_joins::PendingJoin;
use crate::row::{Row, Version};
use crate::util::hash::all_runs;
use crate::util::histogram::Histogram;
use crate::util::time::{Now, Time};

/// If a node outside gossip measures at all, a new row of it is published within this time.
const MEASURES_WITHIN: Duration = Duration::from_secs(30);

/// The state of a bot at one instant. Rows and pairs are shared, so a snapshot costs a few pointers
/// for each member, and never a copy of the matrix.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// When the snapshot was made.
    pub now: Now,
    /// The record of this bot.
    pub me: Arc<Record>,
    /// The row that this bot published, as others see it.
    pub own_row: Option<Arc<Row>>,
    /// The reachability rules of this bot.
    pub rules: Arc<Rules>,
    /// The labels of the checks in this bot's settings.
    pub check_labels: Arc<CheckLabels>,
    /// Whether this bot only shares members and measurements, because anyone can join its mesh.
    pub is_restricted: bool,
    /// All other members, sorted by name. [`Snapshot::nodes`] leaves out those that never answered.
    pub members: Vec<MemberView>,
    /// Whether this bot holds its own name.
    pub standing: Standing,
    /// Whether this bot receives nothing from others, although there are other members.
    pub isolated: bool,
    /// Targets to join at, and whether each admitted this bot at the latest request.
    pub targets: Vec<(Target, bool)>,
    /// Members that have not answered this bot in their present incarnation.
    pub unproven: usize,
    /// Addresses that a name lists and at which no bot answers.
    pub silent_addresses: Vec<SilentAddress>,
    /// Whether this bot knows which nodes the mesh expects: it compared its missing nodes with two
    /// members, or found no member to ask for a while.
    pub settled: bool,
    /// How many nodes are reported as missing by a single member.
    pub unconfirmed: usize,
    /// Nodes that left or were removed and are no longer among the members, with the time of the
    /// latest evidence of each.
    pub ended: Arc<BTreeMap<Instance, Time>>,
    /// Targets that did not admit this bot, and why.
    pub join_problems: Vec<(Target, String)>,
    /// How the calls to those targets failed.
    pub join_failures: Vec<JoinFailure>,
    /// How often each pair is measured.
    pub pair_interval: Duration,
    /// How often each pair is measured if this host is not overloaded. The results of a bot that
    /// measures less often are old, also its own.
    pub planned_interval: Duration,
    /// How often the own row is published, or how often a busy hub passes on rows if that is less
    /// often.
    pub publish_interval: Duration,
    /// How often something was refused, by reason.
    pub refusals: Refusals,
    /// How late the schedule ran.
    pub schedule_delay: Histogram,
    /// Time in which this bot's loop did not run.
    pub stalled: Duration,
    /// The latest events.
    pub events: Events,
}

/// One other node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MemberView {
    /// The node's description of itself.
    pub record: Arc<Record>,
    /// Whether the node is alive, in the view of this bot.
    pub status: Status,
    /// When the status began.
    pub since: Time,
    /// Time of the latest evidence that the node was alive.
    pub evidence_at: Time,
    /// Whether it ever answered this bot in its present incarnation.
    pub proven: bool,
    /// Whether it ever answered this bot in any incarnation, or others reach it. If not, only its
    /// name and address were reported by others.
    pub known: bool,
    /// Whether it should be present: it did not leave, and the names that decide which nodes belong
    /// to the mesh still list it.
    pub expected: bool,
    /// The exact results of this bot's probes of the node.
    pub pair: Arc<Pair>,
    /// How often this bot measures it.
    pub interval: Duration,
    /// Whether it takes part in gossip. A node that does not measures at intervals of its own, and
    /// other members publish its row.
    #[doc(alias = "can_gossip")]
    pub takes_part: bool,
    /// How long its successes stay valid if it measures at intervals of its own. `None` if it
    /// follows the schedule of the mesh.
    pub results_valid_for: Option<Duration>,
    /// The row that it published. `None` until the first row is readable.
    pub row: Option<Arc<Row>>,
    /// Until when `row` is correct about the state of every pair: the source published no other
    /// state before that time.
    pub row_holds_at: Time,
    /// Whether `row` was still correct when the source made its highest heartbeat.
    pub row_holds: bool,
    /// Whether `row` was published before the node was lost. The node is back, and no newer row has
    /// arrived.
    pub row_is_of_before: bool,
    /// The largest version of its rows that was received, readable or not.
    pub version: Version,
}

impl MemberView {
    /// A live member that has no results or row yet. Tests build their meshes from it.
    #[doc(hidden)]
    pub fn alive(record: Arc<Record>, now: Time) -> Self {
        Self {
            record,
            status: Status::Alive,
            since: now,
            evidence_at: now,
            proven: true,
            known: true,
            expected: true,
            pair: Arc::default(),
            interval: Config::default().probe_interval,
            takes_part: true,
            results_valid_for: None,
            row: None,
            row_holds_at: now,
            row_holds: true,
            row_is_of_before: false,
            version: 0,
        }
    }

    /// Whether lists show the node: it is known, and alive or suspected.
    pub fn is_listed(&self) -> bool {
        self.known && self.status.is_present()
    }
}

impl Snapshot {
    /// A settled bot with these members and the default intervals. Tests build their meshes from it.
    #[doc(hidden)]
    pub fn settled(me: Arc<Record>, members: Vec<MemberView>, now: Now) -> Self {
        let Config { probe_interval, publish_interval, .. } = Config::default();
        Self {
            now,
            me,
            own_row: None,
            rules: Arc::default(),
            check_labels: Arc::default(),
            is_restricted: false,
            members,
            standing: Standing::Member,
            isolated: false,
            targets: Vec::new(),
            unproven: 0,
            silent_addresses: Vec::new(),
            settled: true,
            unconfirmed: 0,
            ended: Arc::default(),
            join_problems: Vec::new(),
            join_failures: Vec::new(),
            pair_interval: probe_interval,
            planned_interval: probe_interval,
            publish_interval,
            refusals: Refusals::default(),
            schedule_delay: Histogram::default(),
            stalled: Duration::ZERO,
            events: Events::default(),
        }
    }

    /// The node called `name`.
    pub fn member(&self, name: &NodeName) -> Option<&MemberView> {
        let index = self.members.binary_search_by(|member| member.record.name.cmp(name)).ok()?;
        self.members.get(index)
    }

    /// All other known nodes, sorted by name. Metrics have series for these.
    pub fn nodes(&self) -> impl Iterator<Item = &MemberView> {
        self.members.iter().filter(|member| member.known)
    }

    /// The known nodes that are alive or suspected.
    pub fn present(&self) -> impl Iterator<Item = &MemberView> {
        self.members.iter().filter(|member| member.is_listed())
    }

    /// All other nodes that are alive or suspected, including those that are only reported by
    /// others. All bots agree on this membership.
    pub fn membership(&self) -> impl Iterator<Item = &MemberView> {
        self.members.iter().filter(|member| member.status.is_present())
    }

    /// Whether this bot is late with its probes, or has never probed a large part of the mesh.
    /// Work that is not urgent waits then.
    #[doc(hidden)]
    pub fn is_busy(&self) -> bool {
        /// Eight first probes, or those of an eighth of the mesh, cause little load.
        const FEW: usize = 8;
        let new = self.membership().filter(|of| of.takes_part && of.pair.latest().is_none());
        let new = new.filter(|of| self.dials(&of.record));
        self.pair_interval > self.planned_interval
            || new.count() > FEW.max(self.members.len() / FEW)
    }

    /// Addresses at which present bots wait to be admitted, with the name of the bot that waits.
    /// This bot is included.
    pub fn pending(&self) -> impl Iterator<Item = (&NodeName, &PendingJoin)> {
        let others = self
            .present()
            .filter(|member| member.takes_part)
            .filter_map(|member| Some((&member.record.name, member.row.as_ref()?)));
        let own = self.own_row.as_ref().map(|row| (&self.me.name, row));
        others.chain(own).flat_map(|(name, row)| {
            row.frame().pending().iter().map(move |pending| (name, pending))
        })
    }

    /// Whether a recent row of a node outside gossip exists. If so, the node measures, whatever
    /// others report.
    pub fn measures(&self, member: &MemberView) -> bool {
        member.row.as_ref().is_some_and(|row| row.age(self.now.time) < MEASURES_WITHIN)
    }

    /// Addresses at which a node answers probes, but admits no other node and measures nothing.
    pub fn stuck(&self) -> BTreeSet<&Target> {
        let mut stuck: BTreeSet<_> = self
            .pending()
            .filter(|(_, pending)| pending.is_stuck())
            .map(|(_, pending)| &pending.target)
            .collect();
        if stuck.is_empty() {
            return stuck;
        }
        stuck.remove(&self.me.target);
        // A member that takes part in gossip or still measures is not stuck. Dead members do not
        // count here: the bot that reports an address as stuck takes them into account itself.
        let refutes = |member: &&MemberView| member.takes_part || self.measures(member);
        for member in self.membership().filter(refutes) {
            stuck.remove(&member.record.target);
        }
        stuck
    }

    /// The members of the mesh without this bot, for its next run.
    pub fn member_list(&self) -> MemberList {
        let age = |at: Time| self.now.time.since(at);
        let (left, expected): (Vec<_>, Vec<_>) =
            self.nodes().partition(|member| member.status == Status::Left);
        let left = left.iter().flat_map(|member| {
            let instances = [member.record.instance, all_runs(&member.record.name)];
            instances.map(|instance| (instance, age(member.evidence_at)))
        });
        let mut ended: Vec<_> =
            self.ended.iter().map(|(instance, at)| (*instance, age(*at))).chain(left).collect();
        ended.sort_unstable_by_key(|(instance, age)| (*age, *instance));
        ended.truncate(ENDS_STORED_MAX);
        let silence = |member: &MemberView| match member.status.is_present() {
            true => Duration::ZERO,
            false => age(member.evidence_at),
        };
        let expected_node = |member: &MemberView| ExpectedNode {
            record: Arc::clone(&member.record),
            silence: silence(member),
            baseline: member.pair.baseline().to_store(),
        };
        let expected = expected.into_iter().map(expected_node).collect();
        MemberList { expected, ended }
    }

    /// The address of another living node that holds our name, if there is one.
    pub fn name_conflict(&self) -> Option<&Target> {
        match &self.standing {
            Standing::Yielded(holder) => Some(&holder.target),
            Standing::Starting | Standing::Member => None,
        }
    }
}

impl Core {
    /// The view of one other node, as in a snapshot.
    pub fn member(&self, name: &NodeName) -> Option<MemberView> {
        let slot = self.cx.members.named(name).filter(|slot| *slot != ME)?;
        Some(self.member_view(slot, self.cx.members.get(slot)?))
    }

    fn member_view(&self, slot: Slot, member: &Member) -> MemberView {
        let rows = &self.gossip.rows;
        let row = rows.row(slot);
        let (row_holds, row_holds_at) = row.map_or((false, Time::ZERO), |row| holds(row, member));
        MemberView {
            record: Arc::clone(&member.record),
            status: member.liveness.status(),
            since: member.liveness.since(),
            evidence_at: member.liveness.evidence_at(),
            proven: member.proven,
            known: member.known,
            expected: member.liveness.status() != Status::Left
                && !self.membership.is_unlisted(slot),
            pair: Arc::clone(&member.pair),
            interval: self.cx.probe_interval(member).max(self.achieved_interval()),
            takes_part: member.can_gossip,
            results_valid_for: self.cx.members.results_valid_for(member),
            row: row.cloned(),
            version: rows.version(slot),
            row_holds_at,
            row_holds,
            row_is_of_before: rows.is_of_before(slot),
        }
    }

    /// How old results may be because the mesh is calm, or was calm a moment ago.
    fn achieved_interval(&self) -> Duration {
        self.cx.calm_mesh.achieved_interval(self.cx.now.time)
    }

    /// An immutable view of the whole state.
    pub fn snapshot(&self, now: Now) -> Snapshot {
        let Self { cx, membership, .. } = self;
        let mut members = Vec::with_capacity(cx.members.len());
        for (_, slot) in cx.members.by_name().filter(|(_, slot)| *slot != ME) {
            members.extend(cx.members.get(slot).map(|member| self.member_view(slot, member)));
        }
        Snapshot {
            now,
            me: Arc::clone(cx.record()),
            own_row: self.gossip.rows.row(ME).cloned(),
            rules: Arc::clone(cx.members.rules()),
            check_labels: Arc::clone(&self.check_labels),
            is_restricted: cx.is_restricted,
            members,
            standing: membership.standing().clone(),
            isolated: cx.local_health.is_isolated(),
            targets: membership.targets(),
            unproven: cx.members.unproven(),
            silent_addresses: membership.silent_addresses(cx),
            settled: membership.is_settled(now.time, cx),
            unconfirmed: membership.unconfirmed(cx),
            ended: membership.ended(),
            join_problems: membership.join_problems(),
            join_failures: membership.join_failures(),
            pair_interval: self.pair_interval().max(self.achieved_interval()),
            planned_interval: cx.planned_interval().max(self.achieved_interval()),
            publish_interval: self.publish_interval().max(self.gossip.relay_time(cx)),
            refusals: cx.journal.refusals(),
            schedule_delay: self.schedule.delay(),
            stalled: cx.local_health.stalled(),
            events: cx.journal.events().clone(),
        }
    }
}

/// Whether a row was still correct about the state of every pair at the highest heartbeat of its
/// source, and the latest time at which it is known to be correct.
fn holds(row: &Row, member: &Member) -> (bool, Time) {
    let beat_at = member.liveness.beat_at();
    let holds = row.version() >= member.liveness.changed();
    (holds, if holds { beat_at.max(row.changed_at()) } else { row.changed_at() })
}
