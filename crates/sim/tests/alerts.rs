//! Simulates faults while the bots that send alerts are killed, and while the mesh is cut in two.
//!
//! The bots have the real core, diagnosis and alerting. The receiver merges alerts by their
//! labels and ends those that are not repeated, as Alertmanager does. `CANARY_ALERT_RUNS` sets the
//! number of runs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_alerts::{
    AlertFilter, MessageKind, Monitor, Notification, Receiver, ReceiverKind, Request, Undelivered,
};
use canary_core::{Config, Failure, Labels};
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Culprit, Id, Observer, Output, Severity};
use canary_sim::score::ten_checks;
use canary_sim::{HostId, Link, World, invariant};
use fastrand::Rng;

const RUNS: u64 = 50;
/// Seconds after which the receiver ends an alert that is not repeated.
const OPEN_FOR: u64 = 300;
/// Seconds from a fault to its alert: the diagnosis, and the turns of several bots.
const ARRIVES_WITHIN: u64 = 150;
const SERVICE: &str = "tcp:10.0.0.9:5672";

/// The parts of a process that send alerts.
struct Sender {
    observer: Observer,
    monitor: Monitor,
}

impl Sender {
    fn new() -> Self {
        let (kind, filter) = (ReceiverKind::Alertmanager, AlertFilter::AT_ONCE);
        let monitor = Monitor::new(&[Receiver::new(1, kind, filter)]);
        Self { observer: Observer::new(Vec::new()), monitor }
    }
}

/// An alert at the receiver.
#[derive(Debug)]
struct Alert {
    culprit: Culprit,
    /// The second in which it ends.
    ends: u64,
    /// How often it began. Each time wakes a person.
    began: usize,
}

/// When a bot that has to send the first message of an alert is killed.
#[derive(Clone, Copy, Debug)]
enum Kill {
    BeforeSending,
    /// The other bots do not learn of the message.
    BeforePublishing,
    /// Some seconds after the fault, whether it has a message or not.
    After(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Crash,
    HostGone,
    Service,
    Partition,
}

struct Run {
    world: World,
    rng: Rng,
    senders: Vec<Sender>,
    /// Hosts that do not reach the receiver.
    cut_off: BTreeSet<HostId>,
    alerts: BTreeMap<(Id, Severity), Alert>,
    kill: Option<Kill>,
    killed: Option<HostId>,
    log: Vec<String>,
}

impl Run {
    /// Starts a mesh of two zones. The second one has the last three hosts.
    fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let mut world = World::new(seed, Config::default(), Link::default());
        let (nodes, is_labelled) = (rng.usize(7..=9), rng.bool());
        for index in 0..nodes {
            let zone = usize::from(index + 3 >= nodes);
            let label = is_labelled.then(|| ("zone".to_owned(), zone.to_string()));
            let seeds = world.seeds_of(HostId(index));
            let id =
                world.add_labelled(&format!("bot-{index}"), Labels::new(label).unwrap(), &seeds);
            world.set_checks(id, ten_checks(zone));
        }
        world.run_until(Duration::from_secs(60), invariant::all_know_all).unwrap();
        let senders = (0..nodes).map(|_| Sender::new()).collect();
        let (cut_off, alerts, killed, log) = Default::default();
        let mut run = Self { world, rng, senders, cut_off, alerts, kill: None, killed, log };
        run.pass(30);
        run
    }

    fn now(&self) -> u64 {
        self.world.elapsed().as_secs()
    }

    fn note(&mut self, text: &str) {
        self.log.push(format!("{:4} s  {text}", self.now()));
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.world.run(Duration::from_secs(1));
            self.world.running().collect::<Vec<_>>().into_iter().for_each(|id| self.send(id));
        }
    }

    /// Lets time pass until `done`, for at most these seconds. Returns whether it is done.
    fn pass_until(&mut self, seconds: u64, done: impl Fn(&Self) -> bool) -> bool {
        (0..seconds).any(|_| {
            self.pass(1);
            done(self)
        })
    }

    /// Does what the task of a bot that sends alerts does once a second.
    fn send(&mut self, id: HostId) {
        let (snapshot, others) = (self.world.snapshot(id).unwrap(), BTreeMap::new());
        let Sender { observer, monitor } = &mut self.senders[id.0];
        monitor.observe(observer, &snapshot, &others);
        while let Some(request) = self.senders[id.0].monitor.next_request(0, &snapshot, &others) {
            let mut answer = Ok(());
            if self.cut_off.contains(&id) {
                answer = Err(Undelivered::temporary(DeliveryFailure::NoConnection));
            } else if let Request::Send(message) = request {
                let kill = self.kill.filter(|_| message.kind == MessageKind::Opened);
                if !matches!(kill, Some(Kill::BeforeSending)) {
                    self.receive(id, &message);
                }
                if matches!(kill, Some(Kill::BeforeSending | Kill::BeforePublishing)) {
                    return self.crash(id);
                }
            }
            self.senders[id.0].monitor.answer(0, answer, snapshot.now.time);
        }
        for output in self.senders[id.0].monitor.take_outputs(snapshot.now) {
            self.world.tell(id, |core, now| match output {
                Output::Entry { entry, is_urgent } => core.handle_entry(entry, is_urgent, now),
                Output::SentAlerts(alerts) => core.handle_sent_alerts(alerts, now),
                Output::Search { .. }
                | Output::Baselines(_)
                | Output::CheckEdits(_)
                | Output::File { .. } => {}
            });
        }
    }

    fn receive(&mut self, from: HostId, message: &Notification) {
        let Notification { incident, kind, severity, severity_before, .. } = message;
        if *kind != MessageKind::Repeated {
            let (id, culprit) = (incident.id, &incident.culprit);
            self.note(&format!(
                "bot-{}: {kind:?} {id} {culprit}: {}",
                from.0, incident.text.summary
            ));
        }
        let now = self.now();
        let new = || Alert { culprit: incident.culprit.clone(), ends: 0, began: 0 };
        let alert = self.alerts.entry((incident.id, *severity)).or_insert_with(new);
        let is_open = *kind != MessageKind::Ended;
        alert.began += usize::from(is_open && alert.ends <= now);
        alert.ends = if is_open { now + OPEN_FOR } else { now };
        if let Some(before) = severity_before.and_then(|it| self.alerts.get_mut(&(incident.id, it)))
        {
            before.ends = now;
        }
    }

    fn crash(&mut self, id: HostId) {
        self.note(&format!("bot-{} is killed", id.0));
        self.world.crash(id);
        self.killed = Some(id);
        self.kill = None;
    }

    /// Causes a fault, and returns the hosts that it affects.
    fn cause(&mut self, fault: Fault) -> Vec<HostId> {
        let all: Vec<_> = self.world.running().collect();
        let one = all[self.rng.usize(..all.len())];
        match fault {
            Fault::Crash => self.world.crash(one),
            Fault::HostGone => {
                self.world.silence(one, true);
                self.cut_off.insert(one);
            }
            Fault::Service => {
                let service = SERVICE.parse().unwrap();
                all.iter()
                    .for_each(|id| self.world.fail_service(*id, &service, Some(Failure::Refused)));
            }
            Fault::Partition => {
                let (large, small) = all.split_at(all.len() - 3);
                for (a, b) in small.iter().flat_map(|a| large.iter().map(move |b| (*a, *b))) {
                    self.world.cut(a, b, true);
                }
                // Both sides reach the receiver, or only one of them does.
                self.cut_off.extend([&[], small, large][self.rng.usize(..3)]);
                return small.to_vec();
            }
        }
        vec![one]
    }

    fn repair(&mut self) {
        self.note("all is repaired");
        self.cut_off.clear();
        self.kill = None;
        self.world.repair_services();
        let all: Vec<_> = (0..self.world.len()).map(HostId).collect();
        for id in all.iter().copied() {
            self.world.silence(id, false);
            all.iter().for_each(|other| self.world.cut(id, *other, false));
            if self.world.snapshot(id).is_none() {
                self.world.start(id, &all[..3]);
                self.senders[id.0] = Sender::new();
            }
        }
    }

    /// How many alerts the receiver shows that blame such a culprit.
    fn shown(&self, is_blamed: impl Fn(&Culprit) -> bool) -> usize {
        let open = self.alerts.values().filter(|alert| alert.ends > self.now());
        open.filter(|alert| is_blamed(&alert.culprit)).count()
    }
}

/// Runs one fault, and returns the promise that was broken.
fn broken_promise(run: &mut Run, fault: Fault) -> Option<String> {
    let moment = Kill::After(run.rng.u64(..30));
    let kill = [Kill::BeforeSending, Kill::BeforePublishing, moment][run.rng.usize(..3)];
    let affected = run.cause(fault);
    run.note(&format!("{fault:?} of {affected:?}, {kill:?}, no receiver for {:?}", run.cut_off));
    run.kill = Some(kill);
    if let Kill::After(seconds) = kill {
        run.pass(seconds);
        let senders: Vec<_> = run.world.running().filter(|id| !run.cut_off.contains(id)).collect();
        let sender = senders[run.rng.usize(..senders.len())];
        run.crash(sender);
    }
    let first = Culprit::Node(run.world.name(affected[0]).clone());
    let is_fault = |culprit: &Culprit| match fault {
        Fault::Crash | Fault::HostGone => *culprit == first,
        Fault::Service => *culprit == Culprit::Target(SERVICE.to_owned()),
        Fault::Partition => matches!(culprit, Culprit::Groups { .. }),
    };
    let is_shown = |run: &Run| {
        let killed = run.killed.map(|id| Culprit::Node(run.world.name(id).clone()));
        run.shown(is_fault) == 1 && run.shown(|culprit| Some(culprit) == killed.as_ref()) == 1
    };
    if !run.pass_until(ARRIVES_WITHIN, is_shown) {
        return Some("the fault or the killed bot has no alert, or several".to_owned());
    }
    // Some alerts must outlast the time after which the receiver forgets them.
    let lasting = if run.rng.u8(..8) == 0 { OPEN_FOR + 30 } else { 35 };
    if run.pass_until(lasting, |run| !is_shown(run)) {
        return Some("an alert has ended early, or there is another one".to_owned());
    }
    run.repair();
    if !run.pass_until(OPEN_FOR + 60, |run| run.shown(|_| true) == 0) {
        return Some("an alert has not ended".to_owned());
    }
    run.pass(20);
    let began: usize = run.alerts.values().map(|alert| alert.began).sum();
    (began != 2).then(|| format!("{began} alerts began"))
}

#[test]
fn each_fault_is_one_alert_although_senders_are_killed_and_the_mesh_is_cut() {
    use Fault::{Crash, HostGone, Partition, Service};
    let runs = std::env::var("CANARY_ALERT_RUNS").map_or(RUNS, |runs| runs.parse().unwrap());
    let mut broken = Vec::new();
    for (seed, fault) in
        (0..runs).zip([Crash, Partition, HostGone, Partition, Service].iter().cycle())
    {
        let mut run = Run::new(seed);
        if let Some(promise) = broken_promise(&mut run, *fault) {
            broken.push(format!("seed {seed}: {promise}\n{}", run.log.join("\n")));
        }
    }
    assert!(broken.is_empty(), "{} of {runs} runs:\n{}", broken.len(), broken.join("\n\n"));
}

#[test]
fn a_cut_that_is_repaired_host_by_host_is_one_alert_until_the_last_one_is_back() {
    let mut broken = Vec::new();
    for seed in 0..12 {
        let (mut run, mut is_one) = (Run::new(seed), true);
        for host in run.cause(Fault::Partition) {
            run.cut_off.clear();
            run.pass(90);
            is_one &= run.shown(|_| true) == 1;
            run.note(&format!("bot-{} is back", host.0));
            (0..run.world.len()).for_each(|other| run.world.cut(host, HostId(other), false));
        }
        let has_ended = run.pass_until(60, |run| run.shown(|_| true) == 0);
        let began: usize = run.alerts.values().map(|alert| alert.began).sum();
        if !is_one || !has_ended || began != 1 {
            broken.push(format!("seed {seed}\n{}", run.log.join("\n")));
        }
    }
    assert!(broken.is_empty(), "{}\n{} runs", broken.join("\n\n"), broken.len());
}
