//! Draws one service with the habits of real ones, and one thing that happens to it. Whole bots must
//! send exactly the message that it deserves.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use canary_alerts::MessageKind;
use canary_core::{Config, Failure, Labels, ServiceCheck};
use canary_insight::Severity;
use fastrand::Rng;

use crate::bots::{Bots, Message};
use crate::trial::{Detail, Form, Outcome, Score, Trial};
use crate::world::server::Server;
use crate::world::{Effect, HostId, Impairment, Link, World};

const NEAR: Option<Duration> = Some(Duration::ZERO);
const FAR: Duration = Duration::from_millis(40);
/// The seconds of a healthy mesh, and those in which a message must come.
const HEALTHY: u64 = 420;
const PATIENCE: u64 = 1800;
/// The seconds for which a fault goes on after its message.
const LASTING: u64 = 300;

/// How a service has always been.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Habit {
    /// It has one address.
    Plain,
    /// It has three, in a changing order.
    Balanced,
    /// One of its two addresses is far away.
    TwoSites,
    /// So many per cent of its connections take a longer route.
    TwoRoutes(u8),
    /// Its first address is one of IPv6, which has never worked.
    NoIpv6,
    /// It fails one request in two hundred.
    RareErrors,
    /// A firewall limits the connections, in this way.
    Limited(Failure),
}

/// A change of the service, or of the path to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// Nothing.
    None,
    /// Packets are lost for some seconds.
    ShortLoss,
    /// A tenth of the packets is lost in each direction.
    Loss,
    /// So many per cent of its requests fail in this way.
    Errors(u8, Failure),
    /// Its name gets a further address, which does not answer.
    DeadAddress,
    /// Its name moves to an address that is so many milliseconds away.
    Move(u64),
    /// The look-up of its name takes 3 s.
    SlowLookUp,
    /// Its server takes 4 s.
    SlowServer,
    /// All its requests fail in this way.
    Outage(Failure),
}

/// One case.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// It decides the timing.
    pub seed: u64,
    /// The size of the mesh.
    pub hosts: usize,
    /// The seconds of the option `every`.
    pub interval: Option<u64>,
    /// See [`Habit`].
    pub habit: Habit,
    /// See [`Event`].
    pub event: Event,
}

/// The scores of such cases.
pub fn scores() -> Vec<Score> {
    vec![
        Score::new("right", Form::Share, "faults with one correct alert and its resolution")
            .at_least(95.0),
        Score::new("false", Form::Count, "alerts about healthy services").at_most(0.0),
        Score::new("seconds", Form::Seconds, "time to the alert, at the default interval"),
        Score::new("errors", Form::Seconds, "the same, if only some requests fail"),
    ]
}

fn address(number: u8) -> IpAddr {
    [198, 51, 100, number].into()
}

impl Habit {
    fn server(self) -> Server {
        let mut server = Server {
            addresses: vec![(address(1), NEAR)],
            rotates: matches!(self, Self::Balanced | Self::TwoSites),
            look_up: Duration::from_millis(1),
            ..Server::default()
        };
        match self {
            Self::Plain => {}
            Self::Balanced => server.addresses.extend([(address(2), NEAR), (address(3), NEAR)]),
            Self::TwoSites => server.addresses.push((address(2), Some(FAR))),
            Self::TwoRoutes(percent) => server.detour = Some((f64::from(percent) / 100.0, FAR)),
            Self::NoIpv6 => server
                .addresses
                .insert(0, (Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into(), None)),
            Self::RareErrors => server.errors = Some((0.005, Failure::Protocol)),
            Self::Limited(how) => server.limit = Some(how),
        }
        server
    }
}

impl Event {
    /// Words that its alert must have. `None` if it deserves no alert.
    fn words(self) -> Option<&'static str> {
        Some(match self {
            Self::None | Self::ShortLoss | Self::Move(0) => return None,
            Self::Loss => "of packets",
            Self::Errors(..) => " failing ",
            Self::DeadAddress => "The address 198.51.100.9 of",
            Self::Move(_) => "new address 198.51.100.9",
            Self::SlowLookUp => "DNS lookups of",
            Self::SlowServer => "Responses from",
            Self::Outage(Failure::Timeout) => "have been timing out from",
            Self::Outage(_) => "have been failing from",
        })
    }

    fn severity(self) -> Severity {
        if matches!(self, Self::Outage(_)) { Severity::Critical } else { Severity::Warning }
    }
}

impl Target {
    /// The case of a seed.
    pub fn draw(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let silence_or_refusal = if rng.bool() { Failure::Timeout } else { Failure::Refused };
        let habits = [
            Habit::Plain,
            Habit::Balanced,
            Habit::TwoSites,
            Habit::TwoRoutes(rng.u8(20..=70)),
            Habit::NoIpv6,
            Habit::RareErrors,
            Habit::Limited(silence_or_refusal),
        ];
        let events = [
            Event::None,
            Event::ShortLoss,
            Event::Loss,
            Event::Errors(rng.u8(10..=25), Failure::Protocol),
            // With more timeouts, it is soon down for several hosts by chance, and must page.
            Event::Errors(rng.u8(10..=15), silence_or_refusal),
            Event::DeadAddress,
            Event::Move(if rng.bool() { 0 } else { 300 }),
            Event::SlowLookUp,
            Event::SlowServer,
            Event::Outage(silence_or_refusal),
        ];
        Self {
            seed,
            hosts: [1, 3, 3, 5][rng.usize(..4)],
            interval: (rng.u8(..6) == 0).then_some(30),
            habit: habits[rng.usize(..habits.len())],
            event: events[rng.usize(..events.len())],
        }
    }

    /// Plays a fault until its alert has ended, and returns what was wrong with the messages. The bots
    /// restart during some faults.
    fn follow_fault(
        &self,
        words: &str,
        mesh: &mut Mesh,
        outcome: &mut Outcome,
    ) -> Result<(), String> {
        let begun = mesh.world.elapsed();
        let first = mesh.next_message(PATIENCE).ok_or("no alert")?;
        if self.interval.is_none() {
            let key = if matches!(self.event, Event::Errors(..)) { "errors" } else { "seconds" };
            outcome.tally.add_time(key, first.arrived - begun);
        }
        let summary = &first.alert.incident.text.summary;
        if !summary.contains(words) || first.alert.severity != self.event.severity() {
            return Err(format!("a wrong alert: {}: {summary}", first.alert.severity.as_str()));
        }
        if matches!(self.event, Event::SlowServer | Event::DeadAddress | Event::Loss) {
            mesh.restart();
        }
        if let Some(additional) = mesh.next_message(LASTING) {
            return Err(format!("while it lasts: {}", additional.describe()));
        }
        mesh.repair(self.habit);
        let end = mesh.next_message(PATIENCE).filter(|end| end.alert.kind == MessageKind::Ended);
        end.map(drop).ok_or_else(|| "no end".to_owned())
    }
}

impl Trial for Target {
    fn replay(&self) -> String {
        format!("--generate 1 --seed {} --targets", self.seed)
    }

    fn play(&self, _: Detail) -> Outcome {
        let mut outcome = Outcome { title: format!("{self:?}"), ..Outcome::default() };
        let mut mesh = Mesh::new(self);
        let mut needless = mesh.next_message(HEALTHY);
        if needless.is_none() {
            outcome.script.push(format!("{} s {:?}", mesh.world.elapsed().as_secs(), self.event));
            mesh.begin(self.event);
            if let Some(words) = self.event.words() {
                let result = self.follow_fault(words, &mut mesh, &mut outcome);
                outcome.tally.add("right", result.is_ok());
                outcome.misses.extend(result.err());
            } else {
                needless = mesh.next_message(PATIENCE);
            }
        }
        outcome.tally.add("false", needless.is_some());
        outcome.misses.extend(needless.map(|message| format!("no fault: {}", message.describe())));
        for message in &mesh.bots.pagers[0].messages {
            let summary = &message.alert.incident.text.summary;
            outcome.script.push(format!(
                "{} s {}: {summary}",
                message.arrived.as_secs(),
                message.describe()
            ));
        }
        outcome
    }
}

/// Bots that check one service, and send to a chat.
struct Mesh {
    world: World,
    bots: Bots,
    check: ServiceCheck,
    /// The number of the messages that were read.
    read: usize,
}

impl Mesh {
    fn new(target: &Target) -> Self {
        let every = target.interval.map(|seconds| format!("every={seconds}s&")).unwrap_or_default();
        let check: ServiceCheck =
            format!("http://shop.example/#{every}name=shop").parse().expect("the check is valid");
        let mut world = World::new(target.seed, Config::default(), Link::default());
        *world.server(&check) = target.habit.server();
        let mut bots = Bots::with_chat();
        for number in 1..=target.hosts {
            let host = world.add_stopped(&format!("h{number}"), Labels::default());
            world.set_checks(host, vec![check.clone()]);
            bots.give_directory(host);
            bots.start(&mut world, host, &seeds(host));
        }
        Self { world, bots, check, read: 0 }
    }

    fn pass(&mut self, seconds: u64) {
        (0..seconds).for_each(|_| self.bots.run_second(&mut self.world));
    }

    /// Waits for at most so many seconds, or as much longer as the interval of the check is.
    fn next_message(&mut self, seconds: u64) -> Option<Message> {
        for _ in 0..seconds * u64::from(canary_core::check_path::stretch(&self.check)) {
            if let Some(message) = self.bots.pagers[0].messages.get(self.read) {
                self.read += 1;
                return Some(message.clone());
            }
            self.pass(1);
        }
        None
    }

    fn begin(&mut self, event: Event) {
        let server = self.world.server(&self.check);
        match event {
            Event::None => {}
            Event::ShortLoss => {
                self.lose(0.3);
                self.pass(12);
                self.world.impair(Vec::new());
            }
            Event::Loss => self.lose(0.1),
            Event::Errors(percent, how) => server.errors = Some((f64::from(percent) / 100.0, how)),
            Event::DeadAddress => server.addresses.insert(0, (address(9), None)),
            Event::Move(millis) => {
                server.addresses = vec![(address(9), Some(Duration::from_millis(millis)))];
            }
            Event::SlowLookUp => server.look_up = Duration::from_secs(3),
            Event::SlowServer => self.world.slow_service(&self.check, Some(Duration::from_secs(4))),
            Event::Outage(how) => server.errors = Some((1.0, how)),
        }
    }

    fn lose(&mut self, share: f64) {
        let service = self.world.len();
        let packets =
            (0..=service).map(|from| (0..=service).map(|to| from.max(to) == service).collect());
        self.world.impair(vec![Impairment {
            packets: packets.collect(),
            effect: Effect::Drop(share),
            share: 1.0,
        }]);
    }

    fn restart(&mut self) {
        for host in self.world.ids() {
            self.bots.stop(&mut self.world, host);
            self.pass(2);
            self.bots.start(&mut self.world, host, &seeds(host));
            self.pass(6);
        }
    }

    fn repair(&mut self, habit: Habit) {
        *self.world.server(&self.check) = habit.server();
        self.world.slow_service(&self.check, None);
        self.world.impair(Vec::new());
    }
}

fn seeds(host: HostId) -> Vec<HostId> {
    (0..host.0).map(HostId).collect()
}
