//! Computes which packets the broken parts lose. The world and the judge both follow from this.

use std::collections::BTreeSet;
use std::ops::Range;

use super::company::{Attachment, Company, Service};
use super::step::{Damage, Part};

/// Something that bots measure. The smaller host of a pair comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Path {
    Main(usize, usize),
    Storage(usize, usize),
    Check(usize, Service),
}

pub(super) type Paths = BTreeSet<Path>;

impl Path {
    /// All paths that the bots of a company measure.
    pub(super) fn all(company: &Company) -> Paths {
        let mut paths = Paths::new();
        for host in company.hosts() {
            for other in (0..host).filter(|other| company.are_paired(*other, host)) {
                paths.insert(Self::Main(other, host));
                if company.storage_hosts().contains(&host) {
                    paths.insert(Self::Storage(other, host));
                }
            }
            let services = company.services_of(host).into_iter();
            paths.extend(services.map(|service| Self::Check(host, service)));
        }
        paths
    }

    pub(super) fn is_check(self) -> bool {
        matches!(self, Self::Check(..))
    }
}

/// A part with its present damage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Broken {
    /// The number of its fault.
    pub(super) fault: usize,
    pub(super) part: Part,
    pub(super) damage: Damage,
}

impl Broken {
    fn hosts(self, company: &Company) -> Range<usize> {
        let hosts = self.part.hosts(company);
        match self.damage {
            Damage::Ports(count) => hosts.start..hosts.start + count,
            _ => hosts,
        }
    }

    /// Whether the packets of a path pass the part.
    pub(super) fn carries(self, path: Path, company: &Company) -> bool {
        let hosts = self.hosts(company);
        match (path, self.part) {
            (Path::Main(one, other), Part::Uplink(_)) => {
                hosts.contains(&one) != hosts.contains(&other)
            }
            (Path::Main(..), Part::StoragePort(_) | Part::Device(_) | Part::Server) => false,
            (Path::Main(one, other), _)
            | (
                Path::Storage(one, other),
                Part::Host(_) | Part::Site(_) | Part::Process(_) | Part::StoragePort(_),
            ) => hosts.contains(&one) || hosts.contains(&other),
            (Path::Storage(..), _) => false,
            (Path::Check(_, service), Part::Device(device)) => service == device,
            (Path::Check(_, service), Part::Server) => {
                matches!(service, Service::Database | Service::Exporter)
            }
            (Path::Check(host, Service::Gateway(site)), _) => self.leads_to(host, site, company),
            (Path::Check(host, _), _) => {
                company.devices.is_some_and(|site| self.leads_to(host, site, company))
            }
        }
    }

    /// Whether the packets from a host to the LAN of a site pass the part.
    fn leads_to(self, host: usize, site: usize, company: &Company) -> bool {
        let is_behind = self.hosts(company).contains(&host);
        match self.part {
            Part::Host(_) | Part::Site(_) | Part::Cable(_) | Part::Switch(_) => is_behind,
            Part::Uplink(own) => is_behind != (own == site),
            Part::Process(_)
            | Part::Fabric
            | Part::StoragePort(_)
            | Part::Device(_)
            | Part::Server => false,
        }
    }
}

/// The network of a company at one time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wiring<'a> {
    pub(super) company: &'a Company,
    pub(super) broken: &'a [Broken],
}

impl Wiring<'_> {
    /// The share of the packets of a path that are lost in each direction.
    pub(super) fn loss(self, path: Path) -> f64 {
        worst(self.broken.iter().filter(|broken| broken.carries(path, self.company)))
    }

    /// The same between a host and a receiver.
    pub(super) fn loss_to(self, receiver: Attachment, host: usize) -> f64 {
        let Attachment::Site(site) = receiver else { return 0.0 };
        worst(self.broken.iter().filter(|broken| broken.leads_to(host, site, self.company)))
    }

    /// For each host, the first host with which it can exchange results, directly or through others.
    pub(super) fn sides(self) -> Vec<usize> {
        let mut sides: Vec<_> = self.company.hosts().collect();
        for path in Path::all(self.company) {
            if let Path::Main(one, other) = path
                && self.loss(path) < 1.0
            {
                let kept = sides[one].min(sides[other]);
                let joined = sides[one].max(sides[other]);
                sides.iter_mut().filter(|side| **side == joined).for_each(|side| *side = kept);
            }
        }
        sides
    }
}

fn worst<'a>(broken: impl Iterator<Item = &'a Broken>) -> f64 {
    broken.map(|broken| broken.damage.loss()).fold(0.0, f64::max)
}
