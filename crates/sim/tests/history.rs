//! Tests that the history of a mesh has every fault that its answers call noticeable, and no other.

use std::ops::RangeInclusive;
use std::time::Duration;

use canary_core::{Config, NodeName};
use canary_history::{Answer, Finding, History, Minute, Question, Record, Recorder, answer};
use canary_sim::invariant::is_settled;
use canary_sim::{HostId, Link, World};

/// So many hosts have more than a hundred pairs. Each fault gets a pair of its own.
const HOSTS: usize = 15;
const FAULTS: usize = 100;
/// A question is about a quarter of an hour, unless a test says otherwise.
const MINUTES: u32 = 15;

/// A mesh whose bots record what they measure.
struct Mesh {
    world: World,
    recorders: Vec<Recorder>,
    records: Vec<Record>,
}

impl Mesh {
    /// Starts a mesh, and waits until every bot measures every other one.
    fn start(seed: u64, probe_interval: Duration, link: Link) -> Self {
        let config = Config { probe_interval, ..Config::default() };
        let mut world = World::new(seed, config, link);
        world.add_bots(HOSTS);
        world.run_until(Duration::from_secs(60), is_settled).expect("a healthy mesh settles");
        let recorders = (0..HOSTS).map(|_| Recorder::default()).collect();
        Self { world, recorders, records: Vec::new() }
    }

    /// Runs for some whole minutes of the wall clock, and returns them. `act` is called once a
    /// second with the number of the second.
    fn run(
        &mut self,
        minutes: u32,
        mut act: impl FnMut(&mut World, u32),
    ) -> RangeInclusive<Minute> {
        let first = Minute::of(self.world.wall()).plus(1);
        while self.world.wall() < first.start() {
            self.second();
        }
        for second in 0..minutes * 60 {
            act(&mut self.world, second);
            self.second();
        }
        // The last minute is recorded when the next one has begun.
        self.second();
        first..=first.plus(i64::from(minutes) - 1)
    }

    /// Runs for a second. Each bot then records its own measurements.
    fn second(&mut self) {
        self.world.run(Duration::from_secs(1));
        for (index, recorder) in self.recorders.iter_mut().enumerate() {
            let snapshot = self.world.snapshot(HostId(index)).unwrap();
            let is_own = |record: &Record| match record {
                Record::Row(row) => row.source == snapshot.me.name,
                Record::Change(change) => change.source == snapshot.me.name,
                _ => false,
            };
            self.records.extend(recorder.observe(&snapshot).into_iter().filter(is_own));
        }
    }

    /// Answers a question from the measurements of the source alone.
    fn ask(&self, (source, target): (HostId, HostId), minutes: &RangeInclusive<Minute>) -> Finding {
        let name = |id: HostId| -> NodeName { self.world.name(id).clone() };
        let (source, target) = (&name(source), &name(target));
        let period = minutes.start().start()..minutes.end().plus(1).start();
        let question = Question::new(source, target, period);
        answer(&question, &History::of(&self.records, source, target), &History::default(), &[])
    }
}

/// One direction of each pair.
fn pairs() -> impl Iterator<Item = (HostId, HostId)> {
    let hosts = || (0..HOSTS).map(HostId);
    hosts().flat_map(move |a| hosts().filter(move |b| *b > a).map(move |b| (a, b)))
}

#[test]
fn faults_that_are_called_noticeable_are_in_the_record_of_a_mesh() {
    // In a large mesh, a pair is measured less often.
    for interval in [3, 12] {
        let mut mesh = Mesh::start(52, Duration::from_secs(interval), Link::default());
        let before = mesh.run(MINUTES, |_, _| {});
        let noticeable: Vec<_> = pairs()
            .take(FAULTS)
            .map(|pair| (pair, mesh.ask(pair, &before).noticeable.unwrap()))
            .collect();

        let mut random = fastrand::Rng::with_seed(interval);
        let breaks: Vec<_> = noticeable
            .iter()
            .map(|(pair, size)| {
                let latest = u64::from(MINUTES * 60) - size.break_of.as_secs();
                (random.u64(..latest) as u32, *pair, size.break_of)
            })
            .collect();
        let minutes = mesh.run(MINUTES, |world, second| {
            for (_, (a, b), length) in breaks.iter().filter(|(begin, ..)| *begin == second) {
                world.interrupt(*a, *b, *length);
            }
        });
        let is_found = |mesh: &Mesh, pair: (HostId, HostId), minutes: &RangeInclusive<Minute>| {
            mesh.ask(pair, minutes).cause == Answer::Network
        };
        let found = noticeable.iter().filter(|(pair, _)| is_found(&mesh, *pair, &minutes)).count();
        assert!(found >= 95, "{found} of {FAULTS} breaks, measured every {interval} s");

        for ((a, b), size) in &noticeable {
            mesh.world.set_way(*a, *b, Some(Link { loss: size.loss_ratio, ..Link::default() }));
        }
        let minutes = mesh.run(MINUTES, |_, _| {});
        // So few losses make no incident, but they prevent the acquittal.
        let is_noticed = |pair| mesh.ask(pair, &minutes).cause != Answer::NotNetwork;
        let found = noticeable.iter().filter(|(pair, _)| is_noticed(*pair)).count();
        assert!(found >= 95, "{found} of {FAULTS} losses, measured every {interval} s");
    }
}

#[test]
fn no_healthy_hour_of_a_mesh_is_called_a_fault() {
    // A good network loses a packet in 10,000.
    let mut mesh = Mesh::start(53, Duration::from_secs(3), Link { loss: 1e-4, ..Link::default() });
    let hour = mesh.run(60, |_, _| {});
    for (a, b) in pairs().flat_map(|(a, b)| [(a, b), (b, a)]) {
        for length in [5, 15, 60] {
            for first in (0..60).step_by(length as usize) {
                let first = hour.start().plus(first);
                let finding = mesh.ask((a, b), &(first..=first.plus(length - 1)));
                assert_eq!(finding.cause, Answer::NotNetwork, "{}", finding.sentence);
            }
        }
    }
}
