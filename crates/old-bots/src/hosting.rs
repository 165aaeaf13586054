//! Admits old bots, publishes their rows, and sends them what they are missing.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Exchange, Instance, MemberView, NodeName, PendingJoin, Record, Roster, RowNews, Snapshot,
    Target, Time, Version,
};

use crate::joins::JoinAttempts;
use crate::old_bot::{hosts_of, is_old_bot, record};
use crate::samples::{Measured, Progress, Sample, fresh_since, is_ahead, roster};

/// [`Hosting::handle_timeout`] has to be called at least this often.
pub const UPDATE_INTERVAL: Duration = Duration::from_millis(500);
/// How often an old bot gets changes, as with the Go program.
const PUSH_INTERVAL: Duration = Duration::from_secs(5);
/// Shortest time between two published rows of an old bot.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(2);
/// How often an old bot gets the list of members and is asked for its own. An old bot forgets a
/// node that does not answer once, and never calls it again.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(30);
/// How often an old bot gets all samples again, because it may have lost some.
const SEND_ALL_INTERVAL: Duration = Duration::from_secs(300);
/// Most nodes that old bots reported and that are not members yet. Additional ones are ignored until
/// they are reported again.
const CANDIDATES_MAX: usize = 1024;
/// Most candidates that are checked at once, and most checks that begin at one call. This results
/// in at most eight connections per second. Otherwise, a client that reaches one port could direct
/// the connections of the mesh at a target.
const IDENTIFICATIONS_MAX: (usize, usize) = (8, 4);
/// Most candidates from one source, so that no source can keep out the candidates of others.
const CANDIDATES_PER_REPORTER_MAX: usize = 64;
/// An old bot deadlocks if it gets a request while it waits for the answer to its own
/// request to join. So a node that joins, or that is reported because it joined somewhere, is not
/// called for this time. A node that pings has already joined.
const JOINING: Duration = Duration::from_secs(2);
/// First pause before a candidate is checked again. Each further pause is twice as long.
const PAUSE: Duration = Duration::from_secs(2);
/// After this many checks, a candidate is forgotten until it is reported again.
const TRIES_MAX: u32 = 6;
/// Most samples that wait to be forwarded, and most pairs whose latest sample was forwarded.
/// Further samples are not forwarded: their hosts get them from other bots, or from the old bot
/// itself.
const FORWARD_MAX: usize = 100_000;
/// No host makes a larger version of a row, because no version could follow it.
const VERSION_MAX: Version = 1 << 62;
/// How often samples of unknown nodes are dropped.
const FORGET_INTERVAL: Duration = Duration::from_secs(10);

/// Information from old bots or about them.
#[derive(Clone, Debug)]
pub enum OldBotEvent {
    /// A node was reported.
    Node {
        /// Its name.
        name: NodeName,
        /// The address at which it answers.
        target: Target,
        /// How it became known.
        discovered_by: DiscoveredBy,
        /// The source of the report, as precisely as sources can be distinguished.
        reporter: Arc<str>,
    },
    /// A false state of this old bot was reported that the old bot cannot refute itself.
    FalseState(Arc<Record>),
    /// Measurements of old bots.
    Samples(Vec<Sample>),
}

/// How a node became known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscoveredBy {
    /// It asks to join: it has just started, and has no data.
    Join,
    /// It sends pings.
    Ping,
    /// Another node reported it.
    Report,
}

/// An action for the driver.
#[derive(Clone, Debug)]
pub enum Order {
    /// Find out which protocol a reported node speaks, and let the core admit it. The result is
    /// [`Done::Identified`].
    Identify {
        /// The reported name.
        name: NodeName,
        /// The reported target.
        target: Target,
    },
    /// Ask a stuck old bot again to admit this bot. [`JoinAttempts`] stores the result.
    AskAgain(Target),
    /// Pass this gossip to the own core, as if the old bot had sent it.
    Gossip(Box<Exchange>),
    /// Pass this record to the own core, as if the old bot joined with it. The record has a new
    /// incarnation, because false reports about the present one cannot be refuted. A new bot
    /// does this by itself.
    Renew(Arc<Record>),
    /// Report members and samples to an old bot. The result is [`Done::Pushed`], with the data that
    /// the old bot has then.
    Push {
        /// The old bot.
        old_bot: Arc<Record>,
        /// Whether to ask the old bot first to admit this bot. Its answer also contains the nodes
        /// that it knows. If it answers, call [`Informed::record_admission`]. If not, send it
        /// nothing else this time. With `false`, send nothing while the old bot is known not to
        /// answer, or has not answered yet.
        discover: bool,
        /// The data that the old bot has so far.
        informed: Informed,
    },
    /// Forward samples of old bots to another new bot that hosts them. The result is
    /// [`Done::Forwarded`].
    Forward {
        /// The target of that bot.
        host: Target,
        /// The samples to forward.
        samples: Vec<Sample>,
    },
    /// Pass the addresses at which this bot waits for old bots to the own core. If that fails, the
    /// result is [`Done::Unpublished`].
    Pending(Vec<PendingJoin>),
}

impl Order {
    /// Whether the next order has to wait until this one is carried out. The core only accepts a
    /// roster if a row is waiting for it.
    pub fn is_in_turn(&self) -> bool {
        matches!(self, Self::Gossip(_) | Self::Pending(_))
    }
}

/// The data that an old bot has from this bot.
#[derive(Clone, Debug, Default)]
pub struct Informed {
    /// How far the old bot has the samples of each row.
    pub progress: Progress,
    /// Members that were reported to it since it last admitted this bot.
    pub reported: BTreeSet<NodeName>,
    /// Whether the old bot admitted this bot and has answered every report of a member since. A
    /// stuck old bot answers neither, and each such call permanently uses some of its resources. So
    /// while this is false, no member is reported to it.
    pub answers: bool,
}

impl Informed {
    /// Records that the old bot admitted this bot. All members are then reported to it again,
    /// because it may have forgotten some.
    pub fn record_admission(&mut self) {
        // Samples that were sent while no member was reported may be of members that the old bot
        // does not know.
        if !self.answers {
            self.progress.clear();
        }
        self.reported.clear();
        self.answers = true;
    }

    /// The members to report to the old bot now: those that are present and were not reported yet.
    pub fn members_to_report<'a>(
        &mut self,
        old_bot: &Record,
        snapshot: &'a Snapshot,
    ) -> Vec<&'a Arc<Record>> {
        self.reported.retain(|name| is_present(snapshot, name));
        let reported = |member: &&MemberView| self.reported.contains(&member.record.name);
        let others = snapshot.present().filter(|member| member.record.name != old_bot.name);
        others
            .filter(|member| self.answers && !reported(member))
            .map(|member| &member.record)
            .collect()
    }

    /// Marks samples of members that were not reported as not sent, so that they are sent again
    /// after the report. While no members are reported, samples are sent only once.
    pub fn forget_unreported(&mut self, me: &Record) {
        if self.answers {
            self.progress.retain(|name, _| *name == me.name || self.reported.contains(name));
        }
    }
}

/// The result of an order.
#[derive(Clone, Debug)]
pub enum Done {
    /// The result of [`Order::Identify`] at the node with this name.
    Identified(NodeName, Identified),
    /// The result of [`Order::Push`] to this old bot: the data that it has now.
    Pushed(Arc<Record>, Informed),
    /// The result of [`Order::Forward`] to this host.
    Forwarded(Target),
    /// The core had no capacity for [`Order::Pending`].
    Unpublished,
}

/// The result of checking a reported node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identified {
    /// It is admitted, or never will be.
    Settled,
    /// Another node answers at its address.
    Another(NodeName),
    /// It has to be checked again.
    Failed,
}

/// A node that was reported.
#[derive(Debug)]
struct Candidate {
    target: Target,
    reporter: Arc<str>,
    /// Whether to check it even if a node with its name is present, because it may have replaced
    /// that node.
    joins: bool,
    not_before: Time,
    tries: u32,
    identifying: bool,
}

/// The state that this bot keeps for one old bot.
#[derive(Debug)]
struct OldBotState {
    /// The incarnation of the old bot to which this state belongs.
    instance: Instance,
    informed: Informed,
    discovered_at: Option<Time>,
    all_sent_at: Option<Time>,
    /// Whether the old bot has started again since then, and so has lost its data.
    rejoined: bool,
    pushed_at: Option<Time>,
    published_at: Option<Time>,
    pushing: bool,
}

impl OldBotState {
    fn of(old_bot: &Record) -> Self {
        Self {
            instance: old_bot.instance,
            informed: Informed::default(),
            discovered_at: None,
            all_sent_at: None,
            rejoined: false,
            pushed_at: None,
            published_at: None,
            pushing: false,
        }
    }
}

/// Decides what a new bot does for old bots. The documentation of the crate describes how to
/// drive it.
#[derive(Debug, Default)]
pub struct Hosting {
    joins: Arc<JoinAttempts>,
    /// Upper limit of a reported latency.
    probe_timeout: Duration,
    candidates: BTreeMap<NodeName, Candidate>,
    /// Measurements of the old bots that this bot hosts.
    measured: Measured,
    /// Recently forwarded measurements of other old bots.
    passed: Measured,
    old_bots: BTreeMap<NodeName, OldBotState>,
    /// Old bots with samples that are not published yet.
    dirty: BTreeSet<NodeName>,
    /// Samples of old bots that other bots host, to be forwarded to those bots.
    forward: Vec<Sample>,
    /// Hosts to which samples are being forwarded.
    forwarding: BTreeSet<Target>,
    /// The list of old bots that do not answer, as it was last published. `None` if it has to be
    /// published again.
    pending: Option<Vec<PendingJoin>>,
    forgot_at: Time,
    orders: VecDeque<Order>,
}

/// Inputs. Drain [`Hosting::poll_order`] after each of them.
impl Hosting {
    /// Creates the state of a bot without old bots. `joins` is shared with the code that calls
    /// old bots.
    pub fn new(joins: Arc<JoinAttempts>, probe_timeout: Duration, now: Time) -> Self {
        Self { joins, probe_timeout, pending: Some(Vec::new()), forgot_at: now, ..Self::default() }
    }

    /// Handles information from old bots or about them.
    pub fn handle_event(&mut self, event: OldBotEvent, snapshot: &Snapshot, now: Time) {
        match event {
            OldBotEvent::Node { name, target, discovered_by, reporter } => {
                self.node_reported(snapshot, name, target, discovered_by, reporter, now);
            }
            OldBotEvent::FalseState(record) => self.renew(&record),
            OldBotEvent::Samples(samples) => self.samples_received(snapshot, samples),
        }
    }

    /// Handles the result of an order.
    pub fn handle_done(&mut self, done: Done, snapshot: &Snapshot, now: Time) {
        match done {
            Done::Identified(name, Identified::Settled) => {
                self.candidates.remove(&name);
            }
            Done::Identified(name, Identified::Another(other)) => {
                self.failed(&name, now);
                // The node that was found takes the place of the reported one, and keeps its
                // pauses. Otherwise, the address could be called without end.
                if !is_present(snapshot, &other)
                    && !self.candidates.contains_key(&other)
                    && let Some(candidate) = self.candidates.remove(&name)
                {
                    self.candidates.insert(other, candidate);
                }
            }
            Done::Identified(name, Identified::Failed) => self.failed(&name, now),
            Done::Pushed(old_bot, informed) => {
                let state = self.old_bots.get_mut(&old_bot.name);
                if let Some(state) = state.filter(|state| state.instance == old_bot.instance) {
                    (state.pushing, state.informed) = (false, informed);
                }
            }
            Done::Forwarded(host) => {
                self.forwarding.remove(&host);
            }
            Done::Unpublished => self.pending = None,
        }
    }

    /// Updates the state of all old bots. Call this every [`UPDATE_INTERVAL`] or more often.
    pub fn handle_timeout(&mut self, snapshot: &Snapshot, now: Time) {
        if snapshot.name_conflict().is_some() {
            // A bot that yields its name does not use it.
            return;
        }
        self.identify_candidates(snapshot, now);
        self.update_pending(snapshot, now);
        if now.since(self.forgot_at) > FORGET_INTERVAL {
            self.forgot_at = now;
            let known =
                |name: &NodeName| *name == snapshot.me.name || snapshot.member(name).is_some();
            self.measured
                .retain(|name| old_bot_in(snapshot, name) && is_host_of(snapshot, name), known);
            self.passed.forget_before(fresh_since(snapshot.now.wall));
        }
        let instance =
            |name: &NodeName| present(snapshot, name).map(|member| member.record.instance);
        self.old_bots.retain(|name, state| instance(name) == Some(state.instance));
        self.dirty.retain(|name| old_bot_in(snapshot, name));
        for old_bot in snapshot.membership().filter(|member| is_old_bot(&member.record)) {
            if is_host_of(snapshot, &old_bot.record.name) {
                self.publish(snapshot, old_bot, now);
                self.push(old_bot, now);
            }
        }
        self.forward_samples(snapshot);
    }

    /// Returns the next order. Drain this after every input. Exchanges have to reach the core in
    /// the order in which they are returned. While the [`Done`] of an order is missing, no other
    /// order of its kind is returned for the same node, incarnation of an old bot, or host.
    pub fn poll_order(&mut self) -> Option<Order> {
        self.orders.pop_front()
    }
}

impl Hosting {
    fn samples_received(&mut self, snapshot: &Snapshot, samples: Vec<Sample>) {
        let mut mine = BTreeMap::new();
        let mut room = FORWARD_MAX.saturating_sub(self.passed.len().max(self.forward.len()));
        for sample in samples {
            if *mine
                .entry(sample.from().clone())
                .or_insert_with(|| is_host_of(snapshot, sample.from()))
            {
                if self.measured.take(&sample) {
                    self.dirty.insert(sample.from().clone());
                }
            } else if room > 0 && sample.is_fresh(snapshot.now.wall) && self.passed.take(&sample) {
                room -= 1;
                self.forward.push(sample);
            }
        }
    }

    fn node_reported(
        &mut self,
        snapshot: &Snapshot,
        name: NodeName,
        target: Target,
        discovered_by: DiscoveredBy,
        reporter: Arc<str>,
        now: Time,
    ) {
        let held = present(snapshot, &name);
        let joins = discovered_by == DiscoveredBy::Join;
        if discovered_by != DiscoveredBy::Report {
            self.joins.old_bot_called(&target, now);
        }
        // Any client can claim this. So it may only delay the next push to the old bot, and not
        // repeatedly.
        let there = held.is_some_and(|held| held.record.target == target);
        if joins
            && there
            && let Some(state) = self.old_bots.get_mut(&name).filter(|state| !state.rejoined)
        {
            (state.rejoined, state.pushed_at) = (true, Some(now));
        }
        let known = held.is_some_and(|held| {
            !joins || (is_old_bot(&held.record) && held.record.target == target)
        });
        if known || name == snapshot.me.name || target == snapshot.me.target {
            return;
        }
        // Even if several nodes claim one address, it is dialled for only one of them.
        let claimed = self.candidates.values().any(|candidate| candidate.target == target);
        if let Some(candidate) = self.candidates.get_mut(&name) {
            candidate.joins |= joins;
            if discovered_by == DiscoveredBy::Ping
                && candidate.tries == 0
                && candidate.target == target
            {
                candidate.not_before = now;
            }
            // Another address has to wait until the first one has failed. It does not make the next
            // check earlier.
            if !candidate.identifying && candidate.tries > 0 && !claimed {
                candidate.target = target;
            }
            return;
        }
        let of_reporter =
            self.candidates.values().filter(|candidate| candidate.reporter == reporter).count();
        if claimed || of_reporter >= CANDIDATES_PER_REPORTER_MAX {
            return;
        }
        if self.candidates.len() >= CANDIDATES_MAX {
            // Drop the candidate that failed most often.
            let failed =
                self.candidates.iter().filter(|(_, other)| !other.identifying && other.tries > 0);
            let Some((worst, _)) = failed.max_by_key(|(_, other)| other.tries) else { return };
            self.candidates.remove(&worst.clone());
        }
        let not_before = if discovered_by == DiscoveredBy::Ping { now } else { now + JOINING };
        let candidate =
            Candidate { target, reporter, joins, not_before, tries: 0, identifying: false };
        self.candidates.insert(name, candidate);
    }

    /// Records that the check of a candidate failed. The pause before the next check doubles.
    fn failed(&mut self, name: &NodeName, now: Time) {
        if let Some(candidate) = self.candidates.get_mut(name) {
            candidate.identifying = false;
            candidate.not_before = now + PAUSE * (1 << candidate.tries);
            candidate.tries += 1;
        }
        self.candidates.retain(|_, candidate| candidate.tries < TRIES_MAX);
    }

    fn identify_candidates(&mut self, snapshot: &Snapshot, now: Time) {
        self.candidates.retain(|name, candidate| {
            candidate.identifying || candidate.joins || !is_present(snapshot, name)
        });
        let identifying =
            self.candidates.values().filter(|candidate| candidate.identifying).count();
        let mut due: Vec<_> = self
            .candidates
            .iter_mut()
            .filter(|(_, candidate)| !candidate.identifying && candidate.not_before <= now)
            .collect();
        // The candidates with the fewest checks come first. Among them, the one that has waited
        // longest comes first, whatever its name is.
        due.sort_by_key(|(_, candidate)| (candidate.tries, candidate.not_before));
        let room = IDENTIFICATIONS_MAX.0.saturating_sub(identifying).min(IDENTIFICATIONS_MAX.1);
        for (name, candidate) in due.into_iter().take(room) {
            candidate.identifying = true;
            let (name, target) = (name.clone(), candidate.target.clone());
            self.orders.push_back(Order::Identify { name, target });
        }
    }

    /// Asks stuck old bots again when it is time, and publishes the addresses at which this bot
    /// waits.
    fn update_pending(&mut self, snapshot: &Snapshot, now: Time) {
        let pending = self.joins.pending_joins(snapshot, now);
        for PendingJoin { target, .. } in pending.iter().filter(|pending| pending.is_stuck()) {
            let began = self.joins.began(target);
            // Either the old bot measures, so it is not stuck. Or it has died since the call, and
            // the next process at its address is another one.
            let refutes = |member: &MemberView| match member.status.is_present() {
                true => snapshot.measures(member),
                false => began.is_some_and(|began| member.since > began),
            };
            let mut there = snapshot.members.iter().filter(|view| view.record.target == *target);
            if there.any(refutes) {
                self.joins.forget(target);
            }
            if self.joins.is_due(target, now) {
                self.orders.push_back(Order::AskAgain(target.clone()));
            }
        }
        if self.pending.as_ref() != Some(&pending) {
            self.orders.push_back(Order::Pending(pending.clone()));
            self.pending = Some(pending);
        }
    }

    /// Publishes the row of an old bot if it contains new data.
    fn publish(&mut self, snapshot: &Snapshot, old_bot: &MemberView, now: Time) {
        let name = &old_bot.record.name;
        let state =
            self.old_bots.entry(name.clone()).or_insert_with(|| OldBotState::of(&old_bot.record));
        if state.published_at.is_some_and(|at| now.since(at) < PUBLISH_INTERVAL)
            || !self.dirty.remove(name)
        {
            return;
        }
        state.published_at = Some(now);
        if let Some(row) = &old_bot.row {
            // Other old bots repeat old samples of this old bot. Without a newer sample, it may not
            // have measured anything.
            let published = row.frame().wall().unix_millis() / 1000;
            let is_news = self.measured.newest(name).is_some_and(|newest| newest > published);
            if !is_news && old_bot.version < VERSION_MAX && !is_ahead(published, snapshot.now.wall)
            {
                return;
            }
            // Include the row that its other host published, which is equally valid.
            self.measured.take_row(name, row, self.probe_timeout, snapshot.now.wall);
        }
        // This also applies if the row cannot be read: no later version could replace it.
        if old_bot.version >= VERSION_MAX {
            return self.renew(&old_bot.record);
        }
        let (version, roster) = (old_bot.version + 1, roster(snapshot));
        let gossip =
            gossip_of(&self.measured, &old_bot.record, version, roster, snapshot.me.instance);
        self.orders.extend(gossip.map(|exchange| Order::Gossip(Box::new(exchange))));
    }

    /// Sends an old bot the changes, and the members that it may not know.
    fn push(&mut self, old_bot: &MemberView, now: Time) {
        let state = self
            .old_bots
            .entry(old_bot.record.name.clone())
            .or_insert_with(|| OldBotState::of(&old_bot.record));
        if state.pushing || state.pushed_at.is_some_and(|at| now.since(at) < PUSH_INTERVAL) {
            return;
        }
        (state.pushing, state.pushed_at) = (true, Some(now));
        let due = |at: Option<Time>, interval| at.is_none_or(|at| now.since(at) > interval);
        let discover = due(state.discovered_at, DISCOVERY_INTERVAL);
        if discover {
            state.discovered_at = Some(now);
        }
        let send_all_interval = if state.rejoined { DISCOVERY_INTERVAL } else { SEND_ALL_INTERVAL };
        if due(state.all_sent_at, send_all_interval) {
            (state.all_sent_at, state.rejoined) = (Some(now), false);
            state.informed.progress.clear();
        }
        let (old_bot, informed) = (Arc::clone(&old_bot.record), state.informed.clone());
        self.orders.push_back(Order::Push { old_bot, discover, informed });
    }

    /// Forwards samples of old bots to their hosts, which accept them as if they came from an old
    /// bot.
    fn forward_samples(&mut self, snapshot: &Snapshot) {
        let mut by_host = BTreeMap::<Target, Vec<Sample>>::new();
        let mut hosts = BTreeMap::<NodeName, Vec<Target>>::new();
        for sample in std::mem::take(&mut self.forward) {
            let of = |from: &NodeName| {
                present_hosts_of(snapshot, from)
                    .into_iter()
                    .filter_map(|host| Some(snapshot.member(host)?.record.target.clone()))
                    .collect()
            };
            for host in hosts.entry(sample.from().clone()).or_insert_with_key(|from| of(from)) {
                by_host.entry(host.clone()).or_default().push(sample.clone());
            }
        }
        for (host, samples) in by_host {
            // Samples that do not reach a slow or missing host arrive there through other bots, or
            // from the old bot itself.
            if self.forwarding.insert(host.clone()) {
                self.orders.push_back(Order::Forward { host, samples });
            }
        }
    }

    /// Starts a new incarnation of an old bot.
    fn renew(&mut self, old_bot: &Record) {
        let next = record(&old_bot.name, &old_bot.target, old_bot.incarnation.next());
        self.orders.push_back(Order::Renew(Arc::new(next)));
    }
}

/// The gossip with the row of an old bot, as the old bot would send it itself. The row comes first,
/// because the core only accepts a roster if a row is waiting for it.
pub fn gossip_of(
    measured: &Measured,
    old_bot: &Record,
    version: Version,
    roster: Arc<Roster>,
    to: Instance,
) -> [Exchange; 2] {
    let frame = Arc::new(measured.frame(&old_bot.name, version, &roster));
    let news = RowNews {
        source: old_bot.instance,
        frame: Some((frame, Duration::ZERO)),
        patches: Vec::new(),
        age: Duration::ZERO,
    };
    let exchange =
        || Exchange { from: Some(old_bot.instance), to: Some(to), ..Exchange::default() };
    [
        Exchange { rows: vec![news], ..exchange() },
        Exchange { rosters: vec![roster.pack()], ..exchange() },
    ]
}

fn present<'a>(snapshot: &'a Snapshot, name: &NodeName) -> Option<&'a MemberView> {
    snapshot.member(name).filter(|member| member.status.is_present())
}

fn is_present(snapshot: &Snapshot, name: &NodeName) -> bool {
    present(snapshot, name).is_some()
}

fn old_bot_in(snapshot: &Snapshot, name: &NodeName) -> bool {
    present(snapshot, name).is_some_and(|member| is_old_bot(&member.record))
}

/// The new bots that host an old bot.
fn present_hosts_of<'a>(snapshot: &'a Snapshot, old_bot: &NodeName) -> Vec<&'a NodeName> {
    let hosts = snapshot
        .membership()
        .filter(|member| !is_old_bot(&member.record))
        .map(|member| &member.record.name);
    hosts_of(old_bot, hosts.chain([&snapshot.me.name]))
}

fn is_host_of(snapshot: &Snapshot, old_bot: &NodeName) -> bool {
    present_hosts_of(snapshot, old_bot).contains(&&snapshot.me.name)
}
