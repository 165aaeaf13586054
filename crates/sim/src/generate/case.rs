//! Draws a case: a mesh, and the faults that are planted in it.

use std::fmt;
use std::time::Duration;

use canary_core::Failure;
use fastrand::Rng;

use super::lines::{Lines, Restart};
use super::shape::Shape;
use crate::world::{Effect, Link, PARALLEL_LINKS};

/// How long a fault lasts, unless it happens once.
const LASTING: Duration = Duration::from_secs(360);

/// A mesh and its faults. Everything follows from the seed.
#[derive(Clone, Debug)]
pub struct Case {
    pub(super) seed: u64,
    /// The zone and the rack of each host. The last entry is for the services that hosts check.
    pub(super) sites: Vec<(usize, usize)>,
    pub(super) labelled: Labelled,
    pub(super) shape: Shape,
    /// The number of core routers. `None` if the hosts are connected directly.
    pub(super) cores: Option<u8>,
    /// The link between all hosts.
    pub(super) link: Link,
    /// They add to this link.
    pub(super) lines: Lines,
    pub(super) restart: Option<Restart>,
    pub(super) probe_interval: Duration,
    pub(super) has_checks: bool,
    /// The flag of `canary-sim` whose fault has replaced those of the seed.
    pub(super) fault_flag: Option<&'static str>,
    /// Without any, hosts restart, join and leave.
    pub(super) faults: Vec<Planted>,
}

/// The labels that hosts have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Labelled {
    Nothing,
    Zones,
    ZonesAndRacks,
}

/// Where a fault is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    Host(usize),
    FromHost(usize),
    ToHost(usize),
    Path(usize, usize),
    /// The uplink of a rack.
    Rack(usize),
    /// The uplink of a zone.
    Uplink(usize),
    /// One of the parallel links of such an uplink.
    ParallelLink(usize),
    /// The first of several core routers.
    CoreRouter,
    Core,
    Everywhere,
    Service,
}

/// When a fault is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pattern {
    Steady,
    /// For so many seconds at the beginning of each period of so many.
    Periodic(u64, u64),
    Once,
}

/// One fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Planted {
    pub(super) location: Location,
    /// `None` for a host without CPU time.
    pub(super) effect: Option<Effect>,
    pub(super) pattern: Pattern,
    /// Counted from the end of the warm-up.
    pub(super) begins: Duration,
    pub(super) ends: Duration,
}

/// A number whose logarithm is evenly distributed.
fn spread(rng: &mut Rng, low: f64, high: f64) -> f64 {
    low * (high / low).powf(rng.f64())
}

fn millis(millis: f64) -> Duration {
    Duration::from_micros((millis * 1000.0) as u64)
}

impl Case {
    /// Draws a case. Nine of ten have at most 20 hosts, and one of ten has no fault.
    pub fn draw(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed ^ 0x6361_7365);
        let hosts =
            if rng.u8(..10) > 0 { rng.usize(2..=20) } else { spread(rng, 21.0, 201.0) as usize };
        let zones = rng.usize(2..=4).min(hosts);
        let racks = zones * rng.usize(2..=3);
        let site = |host: usize| (host * zones / hosts, host * racks / hosts);
        let is_wan = rng.u8(..3) == 0;
        let wan = |rng: &mut Rng| {
            let delay = millis(spread(rng, 5.0, 50.0));
            let jitter = delay.mul_f64(spread(rng, 0.02, 0.4));
            Link { delay, jitter, loss: 0.01 * rng.f64().powi(2), ..Link::default() }
        };
        let mut case = Self {
            seed,
            sites: (0..hosts).chain([0]).map(site).collect(),
            labelled: [Labelled::Nothing, Labelled::Zones, Labelled::ZonesAndRacks][rng.usize(..3)],
            cores: (rng.u8(..4) > 0).then(|| rng.u8(2..=4)),
            link: if is_wan { wan(rng) } else { Link::default() },
            shape: Shape::Flat,
            lines: Lines::default(),
            restart: None,
            probe_interval: Duration::from_secs(spread(rng, 3.0, 21.0) as u64),
            has_checks: rng.u8(..3) == 0,
            fault_flag: None,
            faults: Vec::new(),
        };
        let faults = [0, 1, 1, 1, 1, 1, 1, 2, 2, 3][rng.usize(..10)];
        case.faults = (0..faults).map(|_| case.draw_fault(rng)).collect();
        case.has_checks |= case.faults.iter().any(|fault| fault.location == Location::Service);
        case
    }

    /// The same hosts and faults behind uplinks like real ones. In three of ten cases with a fault, a
    /// bot restarts during it.
    #[must_use]
    pub fn realistic(self) -> Self {
        let rng = &mut Rng::with_seed(self.seed ^ 0x7265_616c);
        let lines = Lines::draw(self.sites.iter().map(|(zone, _)| *zone).collect(), rng);
        let mut restart = None;
        if let Some(fault) = self.faults.first()
            && rng.u8(..10) < 3
        {
            let at = Duration::from_secs(rng.u64(fault.begins.as_secs()..fault.ends.as_secs()));
            restart = Some(Restart { at, is_orderly: rng.bool() });
        }
        Self { link: Link::default(), lines, restart, ..self }
    }

    /// The same hosts and faults with hubs, NAT or tiers, and with rules that state them.
    #[must_use]
    pub fn shaped(self) -> Self {
        let rng = &mut Rng::with_seed(self.seed ^ 0x7368_6170);
        Self { shape: Shape::draw(self.hosts(), rng), ..self }
    }

    /// The same hosts with one fault of their paths to the services: a loss or a delay.
    #[must_use]
    pub fn with_impaired_services(self) -> Self {
        let rng = &mut Rng::with_seed(self.seed ^ 0x7365_7276);
        let effect = if rng.bool() {
            Effect::Drop(spread(rng, 0.02, 0.6))
        } else {
            Effect::Delay(millis(spread(rng, 10.0, 150.0)))
        };
        let faults = vec![Planted::steady(Location::Service, effect, rng)];
        Self { has_checks: true, fault_flag: Some("--services"), faults, ..self }
    }

    /// The same hosts with one loss near the limits of impact, on the uplink of a zone or at a host.
    #[must_use]
    pub fn with_mild_loss(self) -> Self {
        let rng = &mut Rng::with_seed(self.seed ^ 0x6d69_6c64);
        let host = rng.usize(..self.hosts());
        let location = if rng.u8(..4) == 0 {
            Location::Host(host)
        } else {
            Location::Uplink(self.sites[host].0)
        };
        let effect = Effect::Drop(spread(rng, 0.003, 0.03));
        let faults = vec![Planted::steady(location, effect, rng)];
        Self { fault_flag: Some("--mild-loss"), faults, ..self }
    }

    /// Whether the rules require a pair. Every host checks the services.
    pub(super) fn requires(&self, from: usize, to: usize) -> bool {
        from.max(to) == self.hosts() || self.shape.requires(from, to, self.hosts())
    }

    /// The same mesh without its faults.
    #[must_use]
    pub fn healthy(self) -> Self {
        Self { faults: Vec::new(), restart: None, ..self }
    }

    /// A healthy mesh of this size on a LAN, with the same zones and racks.
    #[must_use]
    pub fn resized(self, hosts: usize) -> Self {
        let sites =
            (0..hosts).chain([0]).map(|host| self.sites[host * self.hosts() / hosts]).collect();
        Self { sites, link: Link::default(), lines: Lines::default(), ..self.healthy() }
    }

    /// The number of hosts at the start.
    pub fn hosts(&self) -> usize {
        self.sites.len() - 1
    }

    fn draw_fault(&self, rng: &mut Rng) -> Planted {
        // The effect is drawn first, so that each is equally frequent wherever it is possible.
        let effect = match rng.u8(..12) {
            0..=2 => Some(Effect::Drop(spread(rng, 0.02, 0.6))),
            3 | 4 => Some(Effect::Drop(1.0)),
            5 => Some(Effect::Block(Failure::Timeout)),
            6 => Some(Effect::Block(Failure::Refused)),
            7 | 8 => Some(Effect::Delay(millis(spread(rng, 10.0, 150.0)))),
            9 => Some(Effect::Spikes(millis(spread(rng, 50.0, 400.0)))),
            10 => Some(Effect::SizeLimit(rng.u16(1_200..1_480))),
            _ => None,
        };
        let location = loop {
            let host = rng.usize(..self.hosts());
            let other = (host + rng.usize(1..self.hosts())) % self.hosts();
            let (zone, rack) = self.sites[host];
            let fails = matches!(effect, Some(Effect::Drop(_) | Effect::Block(_)));
            break match rng.u8(..11) {
                _ if effect.is_none() => Location::Host(host),
                0 => Location::Host(host),
                1 => Location::FromHost(host),
                2 => Location::ToHost(host),
                3 => Location::Path(host, other),
                4 => Location::Rack(rack),
                5 => Location::Uplink(zone),
                6 if self.cores.is_some() => Location::ParallelLink(zone),
                7 if self.cores.is_some() => Location::CoreRouter,
                8 => Location::Core,
                9 => Location::Everywhere,
                10 if fails => Location::Service,
                _ => continue,
            };
        };
        let begins = Duration::from_secs(rng.u64(..20));
        let (pattern, lasts) = match rng.u8(..5) {
            0 => (Pattern::Periodic(rng.u64(5..=20), rng.u64(30..=60)), LASTING),
            1 => (Pattern::Once, Duration::from_secs(rng.u64(40..=120))),
            _ => (Pattern::Steady, LASTING),
        };
        Planted { location, effect, pattern, begins, ends: begins + lasts }
    }

    /// Whether a fault affects the packets from one site to another.
    pub(super) fn covers(&self, location: Location, from: usize, to: usize) -> bool {
        let ((zone, rack), (other_zone, other_rack)) = (self.sites[from], self.sites[to]);
        from != to
            && match location {
                Location::Host(host) => from == host || to == host,
                Location::FromHost(host) => from == host,
                Location::ToHost(host) => to == host,
                Location::Path(a, b) => (from, to) == (a, b) || (to, from) == (a, b),
                Location::Rack(of) => (rack == of) != (other_rack == of),
                Location::Uplink(of) | Location::ParallelLink(of) => {
                    (zone == of) != (other_zone == of)
                }
                Location::CoreRouter | Location::Core => zone != other_zone,
                Location::Everywhere => true,
                Location::Service => from.max(to) == self.hosts(),
            }
    }

    /// The share of the connections that pass a location.
    pub(super) fn share(&self, location: Location) -> f64 {
        match location {
            Location::ParallelLink(_) => 1.0 / f64::from(PARALLEL_LINKS),
            Location::CoreRouter => 1.0 / f64::from(self.cores.unwrap_or(1)),
            _ => 1.0,
        }
    }
}

impl Planted {
    fn steady(location: Location, effect: Effect, rng: &mut Rng) -> Self {
        let begins = Duration::from_secs(rng.u64(..20));
        Self {
            location,
            effect: Some(effect),
            pattern: Pattern::Steady,
            begins,
            ends: begins + LASTING,
        }
    }

    /// Whether it is active at this time after the warm-up.
    pub(super) fn is_active(&self, at: Duration) -> bool {
        let is_on = match self.pattern {
            Pattern::Periodic(on, period) => at.saturating_sub(self.begins).as_secs() % period < on,
            Pattern::Steady | Pattern::Once => true,
        };
        (self.begins..self.ends).contains(&at) && is_on
    }

    /// The share of its time in which it is active.
    pub(super) fn duty(&self) -> f64 {
        match self.pattern {
            Pattern::Periodic(on, period) => on as f64 / period as f64,
            Pattern::Steady | Pattern::Once => 1.0,
        }
    }
}

impl fmt::Display for Planted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let effect =
            self.effect.map_or_else(|| "NoCpu".to_owned(), |effect| format!("{effect:.2?}"));
        write!(
            f,
            "{:?} {effect} {:?} from {:?} to {:?}",
            self.location, self.pattern, self.begins, self.ends
        )
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { labelled, cores, link, probe_interval, .. } = self;
        let (zones, mut racks): (Vec<_>, Vec<_>) =
            self.sites[..self.hosts()].iter().copied().unzip();
        racks.dedup();
        write!(
            f,
            "{} hosts in {} zones and {} racks, labels {labelled:?}, cores {cores:?}, \
             link {:.1?} + {:.1?} with {:.2}% loss, every {probe_interval:?}",
            self.hosts(),
            zones[zones.len() - 1] + 1,
            racks.len(),
            link.delay,
            link.jitter,
            link.loss * 100.0
        )?;
        if self.shape != Shape::Flat {
            write!(f, ", {:?}", self.shape)?;
        }
        write!(f, "{}", self.lines)?;
        if let Some(restart) = self.restart {
            write!(f, "; a restart at {:?}", restart.at)?;
        }
        self.faults.iter().try_for_each(|fault| write!(f, "; {fault}"))
    }
}
