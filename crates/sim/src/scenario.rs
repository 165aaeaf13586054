//! The scenarios: what they do to a mesh, and which promises it must keep.

mod chaos;
mod detection;
mod membership;
mod overload;
mod pairs;

use std::time::Duration;

use canary_core::{Config, Target};

use self::chaos::{chaos, peace};
use self::detection::{detect, detected_bound};
use crate::invariant;
use crate::stage::{Setup, Stage};
use crate::world::{HostId, Link, Release, Starvation, World};

pub use self::detection::{Detections, Fault, detections};

/// The longest time from a fault until all others know it: the 99th percentile.
const DETECTED_P99: Duration = Duration::from_secs(6);
/// The longest time from the end of any fault until the mesh is complete again.
const HEALED: Duration = Duration::from_secs(30);
/// Bytes of a packed cell.
const CELL_BYTES: usize = 3;

/// One of the scenarios.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// Its name on the command line.
    pub name: &'static str,
    /// A description for `--list`.
    pub about: &'static str,
    /// The fewest bots with which it makes sense.
    pub nodes_min: usize,
    script: fn(&mut Stage),
}

/// All scenarios.
pub const ALL: &[Scenario] = &[
    Scenario::new("join", 2, join, "all start at one instant and find each other"),
    Scenario::new("start", 2, start, "all start at one instant, and rest"),
    Scenario::new("detect", 2, detect, "crash, silence and pause of one bot after another"),
    Scenario::new("partition", 2, partition, "two sides for 300 s"),
    Scenario::new("bridge", 3, bridge, "two sides that a third still reaches, both"),
    Scenario::new(
        "cut-off",
        3,
        cut_off,
        "one host, or 20 of 1,000 and more, is cut off for 20 to 60 s, and back",
    ),
    Scenario::new("pause", 2, pause, "one stands still for 60 s"),
    Scenario::new("cut-one-way", 3, pairs::cut_one_way, "packets of one direction vanish"),
    Scenario::new(
        "refuse-one-way",
        3,
        pairs::refuse_one_way,
        "connections of one direction are refused",
    ),
    Scenario::new(
        "restart",
        4,
        restart,
        "restarts in place, elsewhere, and another at the old address",
    ),
    Scenario::new("clocks", 3, clocks, "wall clocks step, hosts are suspended"),
    Scenario::new("starved", 3, starved, "one gets to run 20 ms out of 200"),
    Scenario::new("twins", 4, twins, "islands with one living name on both sides"),
    Scenario::new("churn", 4, churn, "bots come, crash, restart and leave"),
    Scenario::new("noisy", 2, noisy, "packets are lost, doubled and reordered"),
    Scenario::new("upgrade", 3, upgrade, "one after another becomes a later release, and back"),
    Scenario::new(
        "outage",
        3,
        membership::outage,
        "one is dead, and all others are restarted one after the other",
    ),
    Scenario::new(
        "removed",
        4,
        membership::removed,
        "an operator removes nodes during a partition, and a dead one",
    ),
    Scenario::new(
        "listed",
        4,
        membership::listed,
        "a name lists an address without a bot, and a dead node no more",
    ),
    Scenario::new(
        "refused",
        4,
        membership::refused,
        "one that left comes back and is refused by two others",
    ),
    Scenario::new(
        "start-on-little-cpu",
        2,
        overload::start,
        "all start at one instant, with 5% of a core each",
    ),
    Scenario::new(
        "switch-on-little-cpu",
        2,
        overload::switch,
        "all packets are lost for 60 s, with 5% of a core for each host",
    ),
    Scenario::new(
        "pause-on-little-cpu",
        2,
        overload::pause,
        "all stand still for 20 s, with 5% of a core for each host",
    ),
    Scenario::new("chaos", 3, chaos, "faults of all kinds, drawn from the seed, then peace"),
];

impl Scenario {
    const fn new(
        name: &'static str,
        nodes_min: usize,
        script: fn(&mut Stage),
        about: &'static str,
    ) -> Self {
        Self { name, about, nodes_min, script }
    }

    /// The scenario with this name.
    pub fn named(name: &str) -> Option<Self> {
        ALL.iter().find(|scenario| scenario.name == name).copied()
    }

    /// Runs the scenario, and returns the stage with its findings.
    pub fn run(&self, setup: Setup) -> Stage {
        let mut stage = Stage::new(Setup { nodes: setup.nodes.max(self.nodes_min), ..setup });
        self.run_on(&mut stage);
        stage
    }

    /// Runs the scenario on a prepared stage.
    pub fn run_on(&self, stage: &mut Stage) {
        (self.script)(stage);
        stage.conclude();
    }
}

/// The largest mesh in which some checks read the state of all bots at every step.
const READ_ALL_THE_TIME_MAX: usize = 50;

/// The longest times from a common start until every bot knows every bot, and every pair.
fn start_bounds(stage: &Stage) -> (Duration, Duration) {
    let nodes = stage.setup.nodes;
    let known = Duration::from_secs(if nodes <= 40 { 3 } else { 10 });
    // If a first measurement loses a packet, the pair must wait for another turn.
    let turns = if stage.setup.loss > 0.0 { 6 } else { 2 };
    let whole = if nodes <= 40 && stage.setup.loss == 0.0 {
        Duration::from_secs(6)
    } else {
        // Every bot must receive the whole matrix, at twice the ideal number of bytes, and no
        // faster than the rate limit.
        let sent =
            (2 * nodes * nodes * CELL_BYTES) as f64 / Config::default().gossip_rate_max as f64;
        Duration::from_secs(10) + stage.pair_interval() * turns + Duration::from_secs_f64(sent)
    };
    (known, whole)
}

fn join(stage: &mut Stage) {
    let (known_bound, _) = start_bounds(stage);
    let known = stage.wait_known(known_bound * 3);
    stage.found("every bot knows every bot", known, known_bound);
}

fn start(stage: &mut Stage) {
    let (known_bound, whole_bound) = start_bounds(stage);
    stage.disturb_observers(&[]);
    let known = stage.wait_known(known_bound * 3);
    stage.found("every bot knows every bot", known, known_bound);
    let begun = stage.world.elapsed();
    let whole = stage.wait_whole(whole_bound * 3).map(|taken| taken + begun);
    stage.found("every bot holds every pair", whole, whole_bound);
    // Wait until every bot has published its whole row in its turn.
    stage.run(stage.world.publish_interval() * 2);
    rest(stage);
}

/// Measures the cost and the state of a mesh while nothing happens.
fn rest(stage: &mut Stage) {
    let nodes = stage.world.len();
    let ids: Vec<_> = stage.world.running().collect();
    let before: Vec<_> = ids.iter().map(|id| stage.world.gossip_bytes_of(*id)).collect();
    let seconds = stage.setup.lasting.as_secs().max(1);
    let mut busiest = 0;
    for _ in 0..seconds {
        let sent = stage.world.gossip_bytes();
        stage.run(Duration::from_secs(1));
        busiest = busiest.max(stage.world.gossip_bytes() - sent);
    }
    let rate = |(id, before): (&HostId, &u64)| {
        (stage.world.gossip_bytes_of(*id) - before) as f64 / seconds as f64 / 1000.0
    };
    let rates: Vec<_> = ids.iter().zip(&before).map(rate).collect();
    let mean = rates.iter().sum::<f64>() / rates.len() as f64;
    let highest = rates.iter().copied().fold(0.0, f64::max);
    let publish = stage.world.publish_interval();
    let ideal = (nodes * nodes * CELL_BYTES) as f64 / publish.as_secs_f64() / 1000.0;
    // The mean of fewer turns is not significant.
    if nodes >= 100 && publish * 3 <= Duration::from_secs(seconds) {
        let times = busiest as f64 / nodes as f64 / 1000.0 / mean;
        stage.found_number("gossip in the busiest second against the mean", times, 2.0, "times");
    }
    if nodes == 200 {
        stage.found_number("gossip sent per bot at 200", mean, 15.0, "kB/s");
    }
    if nodes >= 200 {
        let promise = "gossip against pairs x packed cell / publish interval";
        stage.found_number(promise, mean, 2.0 * ideal, "kB/s");
    }
    let limit = Config::default().gossip_rate_max as f64 / 1000.0;
    stage.found_number("gossip of the busiest bot against the rate limit", highest, limit, "kB/s");
    let oldest = invariant::oldest_row(&stage.world);
    stage.found("age of the oldest row anywhere", oldest, publish * 2 + Duration::from_secs(5));
}

fn whole_again(stage: &mut Stage) {
    whole_again_while(stage, |_| {});
}

/// The same, with a call of `look` at every step.
fn whole_again_while(stage: &mut Stage, look: impl FnMut(&World)) {
    let bound = HEALED.max(
        Duration::from_secs(10)
            + stage.pair_interval() * if stage.setup.loss > 0.0 { 6 } else { 2 },
    );
    let mut healed = stage.wait_whole_while(bound, look);
    if healed.is_none() {
        let lacks = invariant::lacks(&stage.world);
        stage.found_that("nothing is lacking in time", false, lacks);
        healed = stage.wait_whole(bound * 3).map(|more| more + bound);
    }
    stage.found("one mesh again, with every row", healed, bound);
}

fn partition(stage: &mut Stage) {
    stage.settle();
    let nodes = stage.world.len();
    let mut all: Vec<_> = (0..nodes).map(HostId).collect();
    stage.rng.shuffle(&mut all);
    let size = 1 + stage.rng.usize(..nodes.div_ceil(2));
    let island = all[..size.min(nodes - 1)].to_vec();
    stage.part(&island);
    stage.run(Duration::from_secs(300));
    let across = |a: HostId, b: HostId| island.contains(&a) == island.contains(&b);
    let within = invariant::false_deaths(&stage.world, across).len();
    let what = format!("deaths on a side of {}", island.len());
    stage.found_none("no node is dead on its own side", within, &what);
    stage.unite();
    whole_again(stage);
}

fn bridge(stage: &mut Stage) {
    stage.settle();
    let nodes = stage.world.len();
    let bridges = 1 + stage.rng.usize(..(nodes / 10).max(1));
    let sides: Vec<_> = (bridges..nodes).map(HostId).collect();
    let (left, right) = sides.split_at(sides.len() / 2);
    let (left, right) = (left.to_vec(), right.to_vec());
    left.iter().for_each(|a| right.iter().for_each(|b| stage.cut(*a, *b)));
    // Until data has arrived through the bridges, some nodes may be considered dead. Their number
    // is only reported, but this state must end.
    stage.excuse_all();
    let before = stage.deaths();
    let mut longest = Some(Duration::ZERO);
    for _ in 0..18 {
        stage.run(Duration::from_secs(5));
        longest = longest
            .and_then(|longest| Some(longest.max(invariant::longest_unmeasured(&stage.world)?)));
    }
    // An attempt takes until its timeout, and a turn in this time is left to the next one. Turns
    // have a random offset. Probes that follow a suspicion take no turns of the schedule.
    let bound = stage.pair_interval() * 3 + Config::default().probe_timeout;
    stage.found("every pair is still measured", longest, bound);
    let detail = format!("{} deaths among {} pairs", stage.deaths() - before, nodes * (nodes - 1));
    stage.found_that("how many are considered dead in between is reported", true, detail);
    stage.found_quiet("a partial partition settles", Duration::from_secs(40));
    stage.found_no_death("a node that a bridge reaches is alive to all");
    left.iter().for_each(|a| right.iter().for_each(|b| stage.repair(*a, *b)));
    whole_again(stage);
}

/// How many hosts of a large mesh are cut off in one run, which takes many minutes.
const CUT_OFF_IN_LARGE: usize = 20;

/// A host that was cut off comes back and considers all others dead. No other bot may accept this.
/// The checks only read members, so they need no complete matrix.
fn cut_off(stage: &mut Stage) {
    let known = stage.wait_known(HEALED);
    stage.found("every bot knows every bot", known, HEALED);
    stage.run(Duration::from_secs(20));
    let mut victims: Vec<_> = stage.world.running().collect();
    stage.rng.shuffle(&mut victims);
    let count = if victims.len() < 1000 { 1 } else { CUT_OFF_IN_LARGE };
    let observers = victims.split_off(count);
    let begun = stage.world.elapsed();
    let begins = (0..).map(|second| begun + Duration::from_secs(second));
    let victims: Vec<_> = victims.into_iter().zip(begins).collect();
    let mut steps = Vec::new();
    for (victim, at) in &victims {
        let back = *at + Duration::from_secs(20 + stage.rng.u64(..40));
        steps.extend([(*at, *victim, true), (back, *victim, false)]);
    }
    steps.sort_unstable();
    for (at, victim, is_off) in steps {
        stage.run(at.saturating_sub(stage.world.elapsed()));
        if is_off { stage.silence(victim) } else { stage.unsilence(victim) }
    }
    let back = stage.wait_known(HEALED);
    let known = victims.iter().flat_map(|(victim, since)| {
        stage.detections(stage.world.name(*victim), *since, &observers)
    });
    let p99 = Detections(known.collect()).quantile(0.99);
    stage.found("the loss of it is known to all others, p99", p99, detected_bound(stage));
    stage.found("one mesh again", back, HEALED);
}

/// A rolling upgrade, and back. With an even seed, this release can read a part of the later
/// release's rows. With an odd seed, it cannot read them at all.
fn upgrade(stage: &mut Stage) {
    stage.settle();
    let later =
        if stage.setup.seed.is_multiple_of(2) { Release::Next } else { Release::Unreadable };
    let nodes = stage.world.len();
    // An upgrade of all hosts of a large mesh would take minutes, and show nothing new.
    let upgraded: Vec<_> =
        (0..nodes).map(HostId).filter(|id| id.0 % nodes.div_ceil(12) == 0).collect();
    for release in [later, Release::This] {
        for (index, id) in upgraded.iter().enumerate() {
            stage.leave(*id);
            stage.run(Duration::from_secs(2));
            stage.world.set_release(*id, release);
            stage.start(*id);
            stage.run(Duration::from_secs(3));
            if index * 2 == upgraded.len() || index + 1 == upgraded.len() {
                stage.wait_known(HEALED);
                // Wait for longer than any effect of a restart. If a node is suspected after this,
                // the reason is the data that it sends.
                stage.run(Duration::from_secs(40));
                let suspected = invariant::false_suspicions(&stage.world);
                // A lost packet can also cause a suspicion.
                let held = suspected == 0 || stage.setup.loss > 0.0;
                let detail = format!("{suspected} suspicions");
                stage.found_that("no node is suspected because of its messages", held, detail);
                let cut_short = stage.world.rows_cut_short();
                stage.found_none(
                    "what a later release adds travels on",
                    cut_short,
                    "rows without it",
                );
            }
        }
    }
    whole_again(stage);
}

fn pause(stage: &mut Stage) {
    stage.settle();
    let victim = HostId(stage.rng.usize(..stage.world.len()));
    let name = stage.world.name(victim).clone();
    stage.pause(victim);
    stage.run(Duration::from_secs(60));
    let failures = |snapshot: canary_core::Snapshot| {
        snapshot.member(&name).map_or(0, |member| member.pair.main().failures.iter().sum::<u64>())
    };
    // A starved observer may consider the peer dead before it has measured it once. The same holds
    // for an observer whose probe was half answered.
    let observers =
        stage.world.running().filter(|id| *id != victim && stage.world.runs_freely(*id));
    let counted: Vec<_> =
        observers.filter_map(|id| stage.world.snapshot(id)).map(failures).collect();
    let (some, all) = (counted.iter().filter(|failures| **failures > 0).count(), counted.len());
    let most = some * 2 > all || all == 0;
    let detail = format!("by {some} of {all}");
    stage.found_that("failures of a stopped peer are counted by most who run", most, detail);
    stage.resume(victim);
    // A probe that spans the pause must not be recorded, not even until the next probe.
    let (mut looks, mut bogus) = (0, 0);
    whole_again_while(stage, |world| {
        if world.len() <= READ_ALL_THE_TIME_MAX {
            looks += 1;
            let timeout = Config::default().probe_timeout;
            bogus += usize::from(!invariant::no_bogus_latency(world, timeout));
        }
    });
    let seen = format!("{bogus} of {looks} looks");
    stage.found_that("no latency is that of the pause", bogus == 0, seen);
}

fn restart(stage: &mut Stage) {
    stage.settle();
    let last = HostId(stage.world.len() - 1);
    let gone = Duration::from_secs(stage.rng.u64(..20));
    stage.crash(last);
    stage.run(gone);
    stage.start(last);
    let back = stage.wait_whole(HEALED);
    stage.found("a restart in place is back", back, HEALED);
    // The same name appears at another target. The old address must be dropped.
    stage.crash(last);
    stage.world.move_to(last, Target::new("elsewhere", 9000).expect("a valid target"));
    stage.start(last);
    let moved = stage.wait(HEALED, |world| invariant::alive_to_all(world, last));
    stage.found("a restart elsewhere is followed", moved, HEALED);
    let measured = stage.wait_whole(HEALED);
    stage.found("and measured there", measured, HEALED);
    // Another bot at the address of a dead one must not keep it alive.
    let dead = HostId(stage.world.len() - 2);
    let name = stage.world.name(dead).clone();
    let address = stage.world.target(dead).clone();
    stage.run(Duration::from_secs(5));
    stage.crash(dead);
    stage.world.move_to(dead, Target::new("nowhere", 1).expect("a valid target"));
    let seeds = stage.world.seeds_of(dead);
    let heir = stage.world.add_at("heir", address, &seeds);
    // Most bots learn at once that it was replaced.
    let dropped = stage.wait(HEALED, |world| invariant::dropped_by_all(world, &name));
    let bound = detected_bound(stage);
    stage.found("a dead one is dropped though another has its address", dropped, bound);
    let known = stage.wait(HEALED, |world| invariant::alive_to_all(world, heir));
    stage.found("the heir of the address is known to all", known, HEALED);
    // The heir replaced it, so no bot expects it any more.
    stage.ambiguous.insert(name.clone());
    stage.run(Duration::from_secs(60));
    let missed = stage.world.running().filter(|id| stage.world.misses(*id).contains(&name)).count();
    stage.found_none("no bot misses a replaced node", missed, "bots miss it");
    let still = invariant::dropped_by_all(&stage.world, &name);
    stage.found_that("the dead do not come back", still, "60 s later");
}

fn clocks(stage: &mut Stage) {
    stage.settle();
    for hours in [1, -2, 24] {
        let id = HostId(stage.rng.usize(..stage.world.len()));
        stage.world.step_wall_clock(id, hours * 3_600_000);
        stage.run(Duration::from_secs(15));
    }
    stage.found_no_death("a stepped wall clock causes no death");
    let suspended = HostId(stage.rng.usize(..stage.world.len()));
    stage.pause(suspended);
    stage.run(Duration::from_secs(600));
    stage.resume(suspended);
    stage.run(Duration::from_millis(100));
    let deaths = invariant::false_deaths(&stage.world, |observer, _| observer == suspended).len();
    stage.found_none("the suspended host considers no node dead", deaths, "deaths");
    whole_again(stage);
}

fn starved(stage: &mut Stage) {
    stage.settle();
    let id = HostId(stage.rng.usize(..stage.world.len()));
    let starvation = Starvation {
        run: Duration::from_millis(20),
        every: Duration::from_millis(100 + stage.rng.u64(..400)),
    };
    stage.world.starve(id, Some(starvation));
    stage.run(Duration::from_secs(60));
    stage.world.starve(id, None);
    whole_again(stage);
}

fn twins(stage: &mut Stage) {
    stage.settle();
    let nodes = stage.world.len();
    let twin = HostId(1);
    let name = stage.world.name(twin).as_str().to_owned();
    stage.ambiguous.insert(stage.world.name(twin).clone());
    // A newcomer with the name of a living node is refused.
    let refused = stage.world.add(&name, &[HostId(0)]);
    stage.run(Duration::from_secs(6));
    let ended = stage.world.refused_name(refused);
    stage.found_that("a newcomer with a living name is refused", ended, "within 6 s");
    // On an island, it is the only node with this name.
    let island: Vec<_> = (2..nodes).map(HostId).take(nodes / 2).collect();
    stage.part(&island);
    stage.run(Duration::from_secs(30));
    let other = stage.world.add_on(&name, &[island[0]], 1);
    stage.run(Duration::from_secs(30));
    stage.unite();
    let yielded = |world: &World, id| {
        world.snapshot(id).is_some_and(|snapshot| snapshot.name_conflict().is_some())
    };
    let settled =
        stage.wait(Duration::from_secs(60), |world| yielded(world, twin) != yielded(world, other));
    stage.found("of two that live one yields", settled, Duration::from_secs(60));
    stage.run(Duration::from_secs(30));
    let one = yielded(&stage.world, twin) != yielded(&stage.world, other);
    stage.found_that("and it stays so", one, "30 s later");
    // The name may mean either of the two, so deaths of this name prove nothing.
    stage.crash(other);
    stage.crash(twin);
    stage.run(Duration::from_secs(5));
}

fn churn(stage: &mut Stage) {
    stage.settle();
    let end = stage.world.elapsed() + stage.setup.lasting * 2;
    while stage.world.elapsed() < end {
        let id = HostId(1 + stage.rng.usize(..stage.world.len() - 1));
        let runs = stage.world.running().any(|running| running == id);
        match (runs, stage.rng.u32(..4)) {
            (true, 0) => stage.crash(id),
            (true, 1) => stage.leave(id),
            (true, _) => {
                stage.crash(id);
                let gone = Duration::from_millis(stage.rng.u64(..3000));
                stage.run(gone);
                stage.start(id);
            }
            (false, _) => stage.start(id),
        }
        let pause = Duration::from_millis(stage.rng.u64(..5000));
        stage.run(pause);
    }
    peace(stage);
}

fn noisy(stage: &mut Stage) {
    stage.settle();
    let loss = stage.setup.loss.max(0.05);
    stage.world.set_link(Link {
        loss,
        duplicate: 0.1,
        reorder: 0.1,
        jitter: Duration::from_millis(20),
        ..Link::default()
    });
    let lasting = stage.setup.lasting;
    stage.run(lasting);
    stage.found_no_death("a noisy network causes no death");
    stage.world.set_link(Link { loss: stage.setup.loss, ..Link::default() });
    whole_again(stage);
}
