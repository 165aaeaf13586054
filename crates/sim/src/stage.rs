//! The stage of a scenario: a world, a record of its faults, and the findings.

mod findings;
mod load;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::time::Duration;

use canary_core::{Attempt, Config, EventKind, NodeName};
use fastrand::Rng;

use crate::invariant::{self, Matrix, Verdicts};
use crate::world::{HostId, Link, Starvation, World};

pub use crate::setup::{Observers, Setup};
pub use findings::Finding;
pub use load::Load;

/// How long after its end a disturbance still explains what bots report: checks, suspicions,
/// deaths, and the time until all bots know them.
const AFTERMATH: Duration = Duration::from_secs(20);
/// How long all hosts are excused. This is longer than a fault that begins and ends between two
/// checks.
const EXCUSED: Duration = Duration::from_secs(50);
/// The longest time from the last fault until all bots expect the same nodes.
const AGREED: Duration = Duration::from_secs(60);
/// How long a pausing observer is stopped.
pub const OBSERVER_PAUSE: Duration = Duration::from_secs(2);
/// Timestamps of attempts are exact to a tick. At the very edge of an outage, an attempt may
/// succeed or fail.
const EDGE: Duration = Duration::from_millis(300);

/// The most bots whose results are searched for latencies from the time of an outage.
const SEARCHED_MAX: usize = 200;

/// The kind of a disturbance of a host. Only the end of the same kind ends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Process,
    Pause,
    Silence,
    Island,
    Pair,
}

/// A time in which a host was disturbed. Times count from the start of the world.
#[derive(Clone, Copy, Debug)]
struct Disturbance {
    kind: Kind,
    from: Duration,
    /// `None` while it lasts.
    to: Option<Duration>,
    /// Others may consider it dead because of this.
    may_be_dead: bool,
    /// It may consider others dead because of this.
    may_be_wrong: bool,
}

/// A pair that could not be measured for a while. If `to` is `None`, this applies to all pairs of
/// the host.
#[derive(Clone, Copy, Debug)]
struct Outage {
    kind: Kind,
    from: HostId,
    to: Option<HostId>,
    begin: Duration,
    end: Option<Duration>,
}

/// One bot considered another one dead.
#[derive(Clone, Debug)]
pub struct Death {
    /// The bot that considered the other one dead.
    pub observer: HostId,
    /// The name of the other bot.
    pub name: NodeName,
    /// The time since the world began.
    pub at: Duration,
}

/// A world with a record of its faults, and with findings.
#[derive(Debug)]
pub struct Stage {
    /// The world.
    pub world: World,
    /// The parameters of the run.
    pub setup: Setup,
    /// The random numbers for the scenario.
    pub rng: Rng,
    /// The results of all checks.
    pub findings: Vec<Finding>,
    matrix: Matrix,
    verdicts: Verdicts,
    disturbances: BTreeMap<HostId, Vec<Disturbance>>,
    outages: Vec<Outage>,
    /// The next event to read of each process.
    read: BTreeMap<(HostId, u64), u64>,
    deaths: Vec<Death>,
    status_changes: Vec<Duration>,
    lies: BTreeSet<String>,
    /// Names that more than one bot uses.
    pub ambiguous: BTreeSet<NodeName>,
    pausing: Vec<HostId>,
    /// Whether the pausing observers are stopped now.
    standing: bool,
    /// All actions with their times, to find the cause of a problem.
    script: Vec<(Duration, String)>,
}

impl Stage {
    /// Creates a world of `setup.nodes` bots that start at the same time and join at the first
    /// three.
    pub fn new(setup: Setup) -> Self {
        let publish_interval = setup.publish_interval;
        Self::with_config(setup, Config { publish_interval, ..Config::default() })
    }

    /// The same with a configuration other than the default.
    pub fn with_config(setup: Setup, config: Config) -> Self {
        let link = Link { loss: setup.loss, ..Link::default() };
        let mut stage = Self {
            world: World::new(setup.seed, config, link),
            setup,
            rng: Rng::with_seed(setup.seed ^ 0x9e37_79b9_7f4a_7c15),
            findings: Vec::new(),
            matrix: Matrix::new(setup.loss > 0.0),
            verdicts: Verdicts::default(),
            disturbances: BTreeMap::new(),
            outages: Vec::new(),
            read: BTreeMap::new(),
            deaths: Vec::new(),
            status_changes: Vec::new(),
            lies: BTreeSet::new(),
            ambiguous: BTreeSet::new(),
            pausing: Vec::new(),
            standing: false,
            script: Vec::new(),
        };
        if setup.hashes_outputs {
            stage.world.hash_outputs();
        }
        for index in 0..setup.nodes {
            stage.world.add(&format!("bot-{index:04}"), &stage.world.seeds_of(HostId(index)));
        }
        stage
    }

    /// How often a state is checked while waiting for it. To check a thousand bots costs more than
    /// to run them.
    fn step(&self) -> Duration {
        Duration::from_millis(if self.world.len() <= 60 { 50 } else { 250 })
    }

    /// Runs the simulation, and reads the events of the bots.
    pub fn run(&mut self, duration: Duration) {
        // The world's clock counts microseconds.
        let end = self.world.elapsed() + Duration::from_micros(duration.as_micros() as u64);
        while self.world.elapsed() < end {
            self.slice(end.saturating_sub(self.world.elapsed()).min(Duration::from_secs(1)));
            self.read();
        }
    }

    /// Runs the simulation for a short time. Pausing observers are stopped for two seconds in every
    /// ten.
    fn slice(&mut self, duration: Duration) {
        let standing = self.world.elapsed().as_secs() % 10 < OBSERVER_PAUSE.as_secs();
        if standing != self.standing {
            self.standing = standing;
            for id in self.pausing.clone() {
                if standing { self.world.pause(id) } else { self.world.resume(id) }
            }
        }
        self.world.run(duration);
    }

    /// Reads the events of all bots, and searches for impossible latencies.
    pub fn read(&mut self) {
        let elapsed = self.world.elapsed();
        // If two bots have the same name, it is unknown which of them a pair means.
        if self.ambiguous.is_empty() {
            let pair_interval = self.pair_interval();
            self.verdicts.look(&self.world, pair_interval);
        }
        for id in self.world.running().collect::<Vec<_>>() {
            let Some((events, now)) = self.world.events(id) else { continue };
            let next = self.read.entry((id, self.world.run_of(id))).or_default();
            for event in events.since(*next) {
                *next = event.sequence + 1;
                // If the wall clock was changed, use the time of reading instead.
                let is_true = self.world.wall_clock_is_true(id);
                let behind = if is_true { now.wall.since(event.wall) } else { Duration::ZERO };
                let at = elapsed.saturating_sub(behind);
                match &event.kind {
                    EventKind::Died(name) => {
                        self.deaths.push(Death { observer: id, name: name.clone(), at });
                        self.status_changes.push(at);
                    }
                    EventKind::Revived(_) | EventKind::Left(_) => self.status_changes.push(at),
                    _ => {}
                }
            }
            let is_searched = id.0 % self.world.len().div_ceil(SEARCHED_MAX) == 0;
            if self.outages.is_empty() || !is_searched || !self.world.wall_clock_is_true(id) {
                continue;
            }
            for outage in
                self.outages.iter().filter(|outage| outage.from == id || outage.to.is_none())
            {
                let others = match outage.to {
                    Some(to) => self.world.member(id, self.world.name(to)).into_iter().collect(),
                    None if outage.from == id => {
                        self.world.snapshot(id).map_or_else(Vec::new, |snapshot| snapshot.members)
                    }
                    None => {
                        self.world.member(id, self.world.name(outage.from)).into_iter().collect()
                    }
                };
                for member in
                    others.iter().filter(|member| !self.ambiguous.contains(&member.record.name))
                {
                    let Some((Attempt::Ok(timing), wall)) = member.pair.main().latest() else {
                        continue;
                    };
                    let begun = elapsed.saturating_sub(now.wall.since(wall));
                    let answered = begun + timing.total();
                    let end = outage.end.unwrap_or(elapsed);
                    if begun > outage.begin + EDGE && answered + EDGE < end {
                        let (source, target) = (self.world.name(id), &member.record.name);
                        self.lies.insert(format!("{source} measured {target} at {begun:?}"));
                    }
                }
            }
        }
        // By now all attempts from the time of these outages were recorded, and read.
        let is_recent = |end: Duration| elapsed < end + AFTERMATH;
        self.outages.retain(|outage| outage.end.is_none_or(is_recent));
    }

    /// Waits for a state, at most for `limit`. Returns how long it took.
    pub fn wait(
        &mut self,
        limit: Duration,
        mut done: impl FnMut(&World) -> bool,
    ) -> Option<Duration> {
        let begun = self.world.elapsed();
        while !done(&self.world) {
            if self.world.elapsed() >= begun + limit {
                self.read();
                return None;
            }
            self.slice(self.step());
        }
        self.read();
        Some(self.world.elapsed() - begun)
    }

    /// Waits until every bot knows every bot.
    pub fn wait_known(&mut self, limit: Duration) -> Option<Duration> {
        let mut behind = None;
        let taken = self.wait(limit, |world| {
            behind = invariant::incomplete_view(world, behind);
            behind.is_none()
        });
        if let Some(id) = behind {
            self.write(invariant::gap(&self.world, id));
        }
        taken
    }

    /// Waits until every bot knows every bot and holds a measurement of every pair.
    pub fn wait_whole(&mut self, limit: Duration) -> Option<Duration> {
        self.wait_whole_while(limit, |_| {})
    }

    /// The same, with a call of `look` at every step.
    pub fn wait_whole_while(
        &mut self,
        limit: Duration,
        mut look: impl FnMut(&World),
    ) -> Option<Duration> {
        let mut matrix = std::mem::take(&mut self.matrix);
        let taken = self.wait(limit, |world| {
            look(world);
            // The matrix comes first, because it is complete last.
            matrix.full(world) && invariant::all_know_all(world)
        });
        self.matrix = matrix;
        taken
    }

    /// Waits until the mesh is complete, before any fault begins.
    pub fn settle(&mut self) {
        let limit = Duration::from_secs(120) + self.pair_interval() * 6;
        let whole = self.wait_whole(limit);
        self.found("the mesh settles before the faults begin", whole, limit);
    }

    /// How often each pair is measured in a mesh of this size.
    pub fn pair_interval(&self) -> Duration {
        let config = Config::default();
        config
            .probe_interval
            .max(Duration::from_secs_f64(self.world.len() as f64 / config.probe_rate_max))
    }

    /// Pauses or starves a tenth of the bots, as the setup demands, but none of `spared`.
    pub fn disturb_observers(&mut self, spared: &[HostId]) {
        let all: Vec<_> = self.world.running().filter(|id| !spared.contains(id)).collect();
        let chosen: Vec<_> = all.iter().copied().step_by(10).collect();
        match self.setup.observers {
            Observers::Healthy => {}
            Observers::Pausing => self.pausing = chosen,
            Observers::Starved => {
                chosen.into_iter().for_each(|id| self.world.starve(id, Some(Starvation::TENTH)));
            }
        }
    }

    /// Ends the effects of [`Stage::disturb_observers`].
    pub fn relieve_observers(&mut self) {
        for id in std::mem::take(&mut self.pausing) {
            self.world.resume(id);
        }
        self.standing = false;
        self.world.ids().for_each(|id| self.world.starve(id, None));
    }

    /// Records an action or an observation.
    pub fn write(&mut self, what: String) {
        self.print_progress(&what);
        self.script.push((self.world.elapsed(), what));
    }

    fn print_progress(&self, what: &str) {
        if self.setup.prints_progress {
            // This output is only informative, so errors are ignored.
            let _ = writeln!(io::stderr(), "{:8.2} s  {what}", self.world.elapsed().as_secs_f64());
        }
    }

    fn disturb(&mut self, kind: Kind, id: HostId, may_be_dead: bool, may_be_wrong: bool) {
        let disturbance =
            Disturbance { kind, from: self.world.elapsed(), to: None, may_be_dead, may_be_wrong };
        self.disturbances.entry(id).or_default().push(disturbance);
    }

    /// Ends a disturbance of a host.
    fn undisturb(&mut self, kind: Kind, id: HostId) {
        let now = self.world.elapsed();
        let disturbances = self.disturbances.entry(id).or_default().iter_mut();
        for disturbance in disturbances.filter(|disturbance| disturbance.kind == kind) {
            disturbance.to.get_or_insert(now);
        }
        self.end_outages(kind, |from, to| from == id || to == Some(id));
    }

    /// Ends the outages of a kind between the hosts that match.
    fn end_outages(&mut self, kind: Kind, matches: impl Fn(HostId, Option<HostId>) -> bool) {
        for outage in &mut self.outages {
            if outage.kind == kind && matches(outage.from, outage.to) {
                outage.end.get_or_insert(self.world.elapsed());
            }
        }
    }

    /// How many running bots are not disturbed.
    pub fn undisturbed(&self) -> usize {
        let disturbed = |id: &HostId| {
            self.disturbances
                .get(id)
                .is_some_and(|all| all.iter().any(|disturbance| disturbance.to.is_none()))
        };
        self.world.running().filter(|id| !disturbed(id)).count()
    }

    /// From now on and for a while, any bot may wrongly consider any other one dead.
    pub fn excuse_all(&mut self) {
        let now = self.world.elapsed();
        for id in self.world.ids() {
            self.disturbances.entry(id).or_default().push(Disturbance {
                kind: Kind::Pair,
                from: now,
                to: Some(now + EXCUSED),
                may_be_dead: true,
                may_be_wrong: true,
            });
        }
    }

    fn outage(&mut self, kind: Kind, from: HostId, to: Option<HostId>) {
        self.outages.push(Outage { kind, from, to, begin: self.world.elapsed(), end: None });
    }

    /// The process ends without a goodbye.
    pub fn crash(&mut self, id: HostId) {
        self.write(format!("crash {}", id.0));
        self.disturb(Kind::Process, id, true, false);
        self.outage(Kind::Process, id, None);
        self.world.crash(id);
    }

    /// The process sends a goodbye and ends.
    pub fn leave(&mut self, id: HostId) {
        self.write(format!("leave {}", id.0));
        self.disturb(Kind::Process, id, true, false);
        self.world.leave(id);
    }

    /// At one host, an operator removes another node from the mesh.
    pub fn remove(&mut self, at: HostId, removed: HostId) {
        self.write(format!("remove {} at {}", removed.0, at.0));
        self.world.remove(at, removed);
    }

    /// Starts a process on a host whose process has ended.
    pub fn start(&mut self, id: HostId) {
        self.write(format!("start {}", id.0));
        let seeds = self.world.seeds_of(id);
        self.world.start(id, &seeds);
        self.undisturb(Kind::Process, id);
        self.undisturb(Kind::Pause, id);
    }

    /// Stops the process, for longer than others wait.
    pub fn pause(&mut self, id: HostId) {
        self.write(format!("pause {}", id.0));
        self.disturb(Kind::Pause, id, true, false);
        self.outage(Kind::Pause, id, None);
        self.world.pause(id);
    }

    /// Lets the process run again.
    pub fn resume(&mut self, id: HostId) {
        self.write(format!("resume {}", id.0));
        self.undisturb(Kind::Pause, id);
        self.world.resume(id);
    }

    /// All packets to and from the host are lost.
    pub fn silence(&mut self, id: HostId) {
        self.write(format!("silence {}", id.0));
        self.disturb(Kind::Silence, id, true, true);
        self.outage(Kind::Silence, id, None);
        self.world.silence(id, true);
    }

    /// Packets to and from the host arrive again.
    pub fn unsilence(&mut self, id: HostId) {
        self.write(format!("unsilence {}", id.0));
        self.undisturb(Kind::Silence, id);
        self.world.silence(id, false);
    }

    /// Separates some hosts from all others.
    pub fn part(&mut self, island: &[HostId]) {
        self.write(format!("part {:?}", island.iter().map(|id| id.0).collect::<Vec<_>>()));
        for id in self.world.running().collect::<Vec<_>>() {
            self.disturb(Kind::Island, id, true, true);
        }
        let others: Vec<_> = self.world.running().filter(|id| !island.contains(id)).collect();
        for id in island {
            self.world.put_on_island(*id, 1);
            for other in &others {
                self.outage(Kind::Island, *id, Some(*other));
                self.outage(Kind::Island, *other, Some(*id));
            }
        }
    }

    /// Ends the separation of hosts.
    pub fn unite(&mut self) {
        self.write("unite".to_owned());
        for id in self.world.ids() {
            self.world.put_on_island(id, 0);
            self.undisturb(Kind::Island, id);
        }
    }

    /// Packets from one host to another are lost, so no connection works in either direction.
    pub fn cut(&mut self, from: HostId, to: HostId) {
        self.write(format!("cut {} -> {}", from.0, to.0));
        self.outage(Kind::Pair, from, Some(to));
        self.outage(Kind::Pair, to, Some(from));
        self.world.cut(from, to, true);
    }

    /// Connections from one host to another are refused.
    pub fn refuse(&mut self, from: HostId, to: HostId) {
        self.write(format!("refuse {} -> {}", from.0, to.0));
        self.outage(Kind::Pair, from, Some(to));
        self.world.refuse(from, to, true);
    }

    /// Ends [`Stage::cut`] and [`Stage::refuse`] of a pair.
    pub fn repair(&mut self, from: HostId, to: HostId) {
        self.write(format!("repair {} -> {}", from.0, to.0));
        self.world.cut(from, to, false);
        self.world.refuse(from, to, false);
        self.end_outages(Kind::Pair, |a, b| [(from, Some(to)), (to, Some(from))].contains(&(a, b)));
    }

    /// How long after `since` each of `observers` first considered `name` dead.
    pub fn detections(
        &self,
        name: &NodeName,
        since: Duration,
        observers: &[HostId],
    ) -> Vec<Option<Duration>> {
        let first = |observer: &HostId| {
            let deaths = self.deaths.iter().filter(|death| {
                death.observer == *observer && death.name == *name && death.at >= since
            });
            deaths.map(|death| death.at.saturating_sub(since)).min()
        };
        observers.iter().map(first).collect()
    }

    /// Waits until all of `observers` have considered each of `names` dead, at most for `limit`.
    /// The state is checked once a second.
    pub fn wait_detected(
        &mut self,
        names: &[NodeName],
        observers: &[HostId],
        limit: Duration,
    ) -> Vec<Vec<Option<Duration>>> {
        let since = self.world.elapsed();
        loop {
            let detections: Vec<_> =
                names.iter().map(|name| self.detections(name, since, observers)).collect();
            if detections.iter().flatten().all(Option::is_some)
                || self.world.elapsed() >= since + limit
            {
                return detections;
            }
            self.run(Duration::from_secs(1));
        }
    }

    /// How often a bot has considered another one dead so far.
    pub fn deaths(&self) -> usize {
        self.deaths.len()
    }

    /// Deaths that no recorded disturbance explains.
    pub fn false_deaths(&self) -> Vec<Death> {
        let hosts: BTreeMap<_, _> = self.world.ids().map(|id| (self.world.name(id), id)).collect();
        let explained = |id: HostId, at: Duration, which: fn(&Disturbance) -> bool| {
            let all = self.disturbances.get(&id).map_or(&[][..], Vec::as_slice);
            // Time in which a host is paused does not count, because its state does not change.
            let ran = |from: Duration| {
                let pauses = all.iter().filter(|disturbance| disturbance.kind == Kind::Pause);
                let paused: Duration = pauses
                    .map(|pause| {
                        pause.to.unwrap_or(at).min(at).saturating_sub(pause.from.max(from))
                    })
                    .sum();
                at.saturating_sub(from).saturating_sub(paused)
            };
            all.iter().any(|disturbance| {
                which(disturbance)
                    && disturbance.from <= at
                    && disturbance.to.is_none_or(|to| at <= to || ran(to) <= AFTERMATH)
            })
        };
        let unexplained = |death: &&Death| {
            let subject = hosts
                .get(&death.name)
                .is_some_and(|id| explained(*id, death.at, |disturbance| disturbance.may_be_dead));
            !subject && !explained(death.observer, death.at, |disturbance| disturbance.may_be_wrong)
        };
        self.deaths.iter().filter(unexplained).cloned().collect()
    }

    /// Records whether no status of any node has changed at any bot for this long.
    pub fn found_quiet(&mut self, promise: &str, quiet_min: Duration) {
        let last = self.status_changes.iter().max().copied().unwrap_or_default();
        let quiet = self.world.elapsed().saturating_sub(last);
        let detail = format!("last change of a status {:.1} s ago", quiet.as_secs_f64());
        self.found_that(promise, quiet >= quiet_min, detail);
    }

    /// Checks the promises that hold at the end of every scenario.
    pub fn conclude(&mut self) {
        let before = invariant::probes_ended(&self.world);
        // A bot that lacked time measures less often for a while, and publishes this.
        let slowest = self.world.snapshots().map(|snapshot| snapshot.pair_interval).max();
        self.run(Duration::from_secs(10).max(slowest.unwrap_or_default() * 2));
        let after = invariant::probes_ended(&self.world);
        let free = before.iter().filter(|(id, _)| self.world.runs_freely(**id));
        let stuck = free.filter(|(id, ended)| {
            self.world.len() > 1 && after.get(id).is_some_and(|now| now <= ended)
        });
        self.found_none("no bot is stuck", stuck.count(), "bots are stuck");
        // All bots must agree on which hosts are missing.
        let ambiguous = self.ambiguous.clone();
        let agreed =
            self.wait(AGREED, |world| invariant::wrongly_missing(world, &ambiguous).is_none());
        let example = invariant::wrongly_missing(&self.world, &self.ambiguous).unwrap_or_default();
        self.found_that("all bots miss exactly the crashed nodes", agreed.is_some(), example);
        self.read();
        let false_deaths = self.false_deaths();
        let example = false_deaths.first().map_or_else(String::new, |death| {
            let before = self.script.iter().filter(|(at, _)| *at <= death.at).rev().take(8);
            let script: Vec<_> =
                before.map(|(at, what)| format!("{what} at {:.1}", at.as_secs_f64())).collect();
            let (name, at, by) =
                (&death.name, death.at.as_secs_f64(), self.world.name(death.observer));
            format!(", first {name} at {at:.2} s by {by} after {}", script.join(", "))
        });
        let what = format!("false deaths{example}");
        self.found_none("no living node is considered dead", false_deaths.len(), &what);
        for (promise, lies) in [
            ("a green verdict is true", self.verdicts.lies().clone()),
            ("an outage is no latency", self.lies.clone()),
        ] {
            let example = lies.first().cloned().unwrap_or_default();
            self.found_none(promise, lies.len(), &format!("lies {example}"));
        }
        if self.world.len() <= 200 {
            let sane = invariant::no_bogus_latency(&self.world, Config::default().probe_timeout);
            self.found_that("no latency is above the probe timeout", sane, "all rows read");
        }
        self.check_calm();
    }
}
