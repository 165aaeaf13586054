//! Two hubs with many spokes: their cost, and how soon they name a dead spoke.

use std::time::Duration;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Labels};
use canary_insight::Assessment;

use crate::bots::Bots;
use crate::trial::{Detail, Form, Outcome, Sample, Score, Tally, Trial};
use crate::world::{HostId, Link, World};

const HUBS: usize = 2;
/// With fewer, two spokes of [`OBSERVERS`] and [`DEATHS`] could be the same.
pub const SPOKES_MIN: usize = 100;
/// The spokes that run whole bots, as per cent of their number. The hubs do, too.
const OBSERVERS: [usize; 3] = [5, 50, 90];
/// By then the hubs have every pair. The cost is measured from here on.
const SETTLED: Duration = Duration::from_secs(180);
/// The spokes that die, in the same form, each with its second.
const DEATHS: [(usize, u64); 3] = [(10, 300), (40, 341), (70, 382)];
/// The run ends at this time if all observers have had every pair.
const END: Duration = Duration::from_secs(430);
/// Otherwise it ends at this one.
const END_MAX: Duration = Duration::from_secs(900);

/// The bytes of a probe or a call beyond its message, with the headers of TCP and HTTP/2.
const OVERHEAD_BYTES: f64 = 600.0;

/// One design of the mesh.
#[derive(Clone, Copy, Debug)]
pub struct Hubs {
    /// At least [`SPOKES_MIN`].
    pub spokes: usize,
    /// Whether the spokes only dial out. Otherwise the hubs dial them, too.
    pub is_behind_nat: bool,
    /// The seed of all random numbers.
    pub seed: u64,
}

/// The meshes of the published figures. They take minutes, so a smaller one for CI comes first.
pub fn sample(seed: u64) -> Sample {
    let small = Hubs { spokes: 200, is_behind_nat: true, seed };
    let meshes = [true, false].map(|is_behind_nat| Hubs { spokes: 1_000, is_behind_nat, seed });
    Sample::new([small].into_iter().chain(meshes), meshes.iter().flat_map(Hubs::scores).collect())
}

impl Hubs {
    fn design(&self) -> &'static str {
        if self.is_behind_nat { "nat" } else { "open" }
    }

    fn key(&self) -> String {
        format!("{}-{}", self.design(), self.spokes)
    }

    /// The host at so many per cent of the spokes.
    fn spoke(&self, percent: usize) -> usize {
        self.spokes * percent / 100
    }

    /// Its scores.
    pub fn scores(&self) -> Vec<Score> {
        let rate = Form::Thousandths("kB/s");
        let scores = [
            Score::new("spoke-sends", rate, "traffic from the busiest spoke").at_most(10.0),
            Score::new("hub-sends", rate, "traffic from a hub"),
            Score::new("hub-cpu", Form::Thousandths("% of a core"), "CPU of a hub").at_most(10.0),
            Score::new("hub-names", Form::Seconds, "time for a hub to report a dead spoke")
                .at_most(20.0),
            Score::new("spoke-names", Form::Seconds, "time for another spoke to report it"),
            Score::new("hub-complete", Form::Seconds, "time for a new hub to learn every path"),
            Score::new("spoke-complete", Form::Seconds, "time for a new spoke to learn every path"),
            Score::new("missed", Form::Count, "missed deaths and wrong incidents").at_most(0.0),
        ];
        scores.map(|score| score.of_variant(&self.key(), self.design())).into()
    }

    fn world(&self) -> World {
        let rule = if self.is_behind_nat { "*->role=hub" } else { "role=hub<->*" };
        let rule = Rule::parse(RuleKind::Reach, rule).expect("the rule is valid");
        let mut world = World::new(self.seed, Config::default(), Link::default());
        world.set_rules(Rules::new([rule]).expect("the rules are few"));
        for host in 0..HUBS + self.spokes {
            let labels = Labels::new([("role".to_owned(), role(host).to_owned())]);
            let targets: Vec<_> = (0..host.min(HUBS)).map(HostId).collect();
            world.add_labelled(&name(host), labels.expect("the label is valid"), &targets);
        }
        world
    }

    /// Records the highest costs since the mesh was settled.
    fn add_costs(&self, world: &World, before: &[Cost], tally: &mut Tally) {
        let seconds = (world.elapsed() - SETTLED).as_secs_f64();
        let mut bytes = Vec::new();
        let mut shares_of_core = Vec::new();
        for (host, before) in world.ids().zip(before) {
            let cost = Cost::of(host, world);
            bytes.push(((cost.bytes - before.bytes) / seconds) as u64);
            shares_of_core
                .push((100_000.0 * (cost.cpu - before.cpu).as_secs_f64() / seconds) as u64);
        }
        for (key, numbers) in [
            ("spoke-sends", &bytes[HUBS..]),
            ("hub-sends", &bytes[..HUBS]),
            ("hub-cpu", &shares_of_core[..HUBS]),
        ] {
            let highest = numbers.iter().copied().max().unwrap_or_default();
            tally.add(&format!("{}.{key}", self.key()), highest);
        }
    }
}

impl Trial for Hubs {
    fn replay(&self) -> String {
        format!("--hubs {} --nodes {} --seed {}", self.design(), self.spokes, self.seed)
    }

    fn play(&self, _: Detail) -> Outcome {
        let mut world = self.world();
        let mut bots = Bots::with_chat();
        let deaths = DEATHS.map(|(percent, second)| Death {
            host: self.spoke(percent),
            at: Duration::from_secs(second),
        });
        let mut observers = Vec::new();
        for host in (0..HUBS).chain(OBSERVERS.map(|percent| self.spoke(percent))) {
            bots.attach(&world, HostId(host));
            observers.push((host, Observer::default()));
        }
        let mut before = Vec::new();
        loop {
            let now = world.elapsed();
            let is_complete = observers.iter().all(|(_, of)| of.complete_at.is_some());
            if now >= if is_complete { END } else { END_MAX } {
                break;
            }
            if now == SETTLED {
                before = world.ids().map(|host| Cost::of(host, &world)).collect();
            }
            for death in deaths.iter().filter(|death| death.at == now) {
                world.silence(HostId(death.host), true);
            }
            bots.run_second(&mut world);
            for (host, observer) in &mut observers {
                observer.observe(bots.assessment(HostId(*host)).expect("it runs"), &deaths, &world);
            }
        }
        let title = format!("{HUBS} hubs and {} spokes, {}", self.spokes, self.design());
        let mut outcome = Outcome { title, ..Outcome::default() };
        self.add_costs(&world, &before, &mut outcome.tally);
        for (host, observer) in observers {
            observer.add_to(&mut outcome, &self.key(), host, &deaths);
        }
        outcome.tally.count(&format!("{}.missed", self.key()), outcome.misses.len());
        outcome
    }
}

struct Death {
    host: usize,
    at: Duration,
}

#[derive(Default)]
struct Observer {
    /// When it first had every required pair of the living nodes.
    complete_at: Option<Duration>,
    named_after: [Option<Duration>; DEATHS.len()],
    wrong: Option<String>,
}

impl Observer {
    fn observe(&mut self, assessment: &Assessment, deaths: &[Death], world: &World) {
        let now = world.elapsed();
        let visible = world.len() - assessment.open.len();
        if assessment.sight.visible == visible && assessment.sight.unknown == 0 {
            self.complete_at.get_or_insert(now);
        }
        for incident in &assessment.open {
            let culprit = incident.culprit.to_string();
            match deaths.iter().position(|death| culprit == name(death.host)) {
                Some(death) => {
                    let after = now.saturating_sub(deaths[death].at);
                    self.named_after[death].get_or_insert(after);
                }
                None => self.wrong = Some(incident.text.summary.clone()),
            }
        }
    }

    fn add_to(
        self,
        Outcome { tally, misses, .. }: &mut Outcome,
        key: &str,
        host: usize,
        deaths: &[Death],
    ) {
        let role = role(host);
        tally.add_time(&format!("{key}.{role}-complete"), self.complete_at.unwrap_or(END_MAX));
        for (after, death) in self.named_after.into_iter().zip(deaths) {
            match after {
                Some(after) => tally.add_time(&format!("{key}.{role}-names"), after),
                None => misses.push(format!("{} does not name {}", name(host), name(death.host))),
            }
        }
        misses.extend(self.wrong.map(|summary| format!("{} says: {summary}", name(host))));
    }
}

fn role(host: usize) -> &'static str {
    if host < HUBS { "hub" } else { "spoke" }
}

fn name(host: usize) -> String {
    if host < HUBS { format!("hub-{host}") } else { format!("spoke-{host:04}") }
}

/// All that a host has sent and computed so far.
struct Cost {
    bytes: f64,
    cpu: Duration,
}

impl Cost {
    fn of(host: HostId, world: &World) -> Self {
        let overhead = world.messages_sent_by(host) as f64 * OVERHEAD_BYTES;
        Self { bytes: world.gossip_bytes_of(host) as f64 + overhead, cpu: world.cpu_used_by(host) }
    }
}
