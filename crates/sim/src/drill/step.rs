//! The things that happen in a drill.

use std::ops::Range;

use super::company::{Company, Service, site_name};
use crate::bots::Condition;

/// A part that can break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// A whole host. Its bot ends without a goodbye, and starts again after the repair.
    Host(usize),
    /// All hosts of a site, in the same way.
    Site(usize),
    /// The process of a bot. It stands still, or is starved, and its host works.
    Process(usize),
    /// All paths between hosts. Devices and receivers can still be reached.
    Fabric,
    /// The cable of a host to the main network.
    Cable(usize),
    /// The access switch of a site.
    Switch(usize),
    /// The uplink of a site.
    Uplink(usize),
    /// The port of a host to the storage network.
    StoragePort(usize),
    Device(Service),
    /// The database server, with all its ports.
    Server,
}

/// How badly a part is broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Damage {
    Total,
    /// It loses so many per cent of the packets in each direction.
    Loss(u8),
    /// Only the first so many ports of a switch are dead.
    Ports(usize),
    /// It works for the moment, and will fail again.
    Pause,
    /// A process gets a twentieth of the CPU time.
    Starved,
}

/// One step of a drill. Only waits and restarts take time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// A fault begins, or changes.
    Break(Part, Damage),
    Repair(Part),
    /// So many seconds pass.
    Wait(usize),
    /// Time passes until all alerts have ended, and the bots have been green for so many seconds.
    Settle(usize),
    /// The running bots restart one by one, as under systemd.
    RollingRestart,
    RestartTogether,
    /// An operator silences a part for so many seconds.
    Silence(Part, usize),
    /// An operator silences the warning about a broken part for so many seconds.
    SilenceWarning(Part, usize),
    /// The receiver with this number changes its condition.
    Receiver(usize, Condition),
    /// An operator applies a new mesh file on any host.
    Edit(Edit),
}

/// One change to the mesh file. A receiver's number is that of its first pager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Edit {
    CheckName(Service),
    /// The check gets another port or address of the same service.
    CheckTarget(Service),
    Receiver {
        number: usize,
        change: Change,
        /// The pager that it leads to from now on, if that's another one.
        moves_to: Option<usize>,
    },
}

/// What's new about a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Secret,
    Server,
    /// The URL keeps its host.
    NameAndPath,
}

impl Part {
    /// The hosts that the part connects to all others.
    pub(super) fn hosts(self, company: &Company) -> Range<usize> {
        match self {
            Self::Host(host)
            | Self::Cable(host)
            | Self::StoragePort(host)
            | Self::Process(host) => host..host + 1,
            Self::Switch(site) => company.switch_hosts(site),
            Self::Uplink(site) | Self::Site(site) => company.hosts_in(site),
            Self::Fabric => company.hosts(),
            Self::Device(_) | Self::Server => 0..0,
        }
    }

    /// Whether only checks show its fault.
    pub(super) fn is_service(self) -> bool {
        matches!(self, Self::Device(_) | Self::Server)
    }

    /// The hosts that lose their power with the part.
    pub(super) fn powered_hosts(self, company: &Company) -> Range<usize> {
        if matches!(self, Self::Host(_) | Self::Site(_)) { self.hosts(company) } else { 0..0 }
    }

    pub(super) fn describe(self, company: &Company) -> String {
        match self {
            Self::Host(host) => format!("host {}", company.name(host)),
            Self::Site(site) => format!("site {}", site_name(site)),
            Self::Process(host) => format!("process {}", company.name(host)),
            Self::Fabric => "all paths between hosts".to_owned(),
            Self::Cable(host) => format!("cable {}", company.name(host)),
            Self::Switch(_) => {
                let names: Vec<_> = self.hosts(company).map(|host| company.name(host)).collect();
                format!("switch of {}", names.join(","))
            }
            Self::Uplink(site) => format!("uplink {}", site_name(site)),
            Self::StoragePort(host) => format!("storage port {}", company.name(host)),
            Self::Device(service) => format!("device {}", service.check()),
            Self::Server => "database server".to_owned(),
        }
    }
}

impl Damage {
    /// The share of the packets that are lost.
    pub(super) fn loss(self) -> f64 {
        match self {
            Self::Total | Self::Ports(_) => 1.0,
            Self::Loss(percent) => f64::from(percent) / 100.0,
            Self::Pause | Self::Starved => 0.0,
        }
    }
}

impl Step {
    /// `None` for a step that only lets time pass.
    pub(super) fn describe(self, company: &Company) -> Option<String> {
        Some(match self {
            Self::Break(part, damage) => format!("break {}: {damage:?}", part.describe(company)),
            Self::Repair(part) => format!("repair {}", part.describe(company)),
            Self::Wait(_) | Self::Settle(_) => return None,
            Self::RollingRestart => "restart the bots one by one".to_owned(),
            Self::RestartTogether => "restart all bots together".to_owned(),
            Self::Silence(part, seconds) => {
                format!("silence {} for {seconds} s", part.describe(company))
            }
            Self::SilenceWarning(part, seconds) => {
                format!("silence the warning about {} for {seconds} s", part.describe(company))
            }
            Self::Receiver(number, condition) => format!("receiver {number}: {condition:?}"),
            Self::Edit(edit) => format!("edit {edit:?}"),
        })
    }
}

/// A part that fails in these seconds, and works between them.
pub(super) fn flaps(part: Part, cuts: impl IntoIterator<Item = Range<usize>>) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut now = 0;
    for cut in cuts {
        if now > 0 {
            steps.push(Step::Break(part, Damage::Pause));
        }
        steps.push(Step::Wait(cut.start - now));
        steps.push(Step::Break(part, Damage::Total));
        steps.push(Step::Wait(cut.len()));
        now = cut.end;
    }
    steps.push(Step::Repair(part));
    steps
}

/// Four cuts of so many seconds, with pauses of so many between them.
pub(super) fn even_cuts(cut: usize, pause: usize) -> impl Iterator<Item = Range<usize>> {
    (0..4).map(move |number| number * (cut + pause)).map(move |start| start..start + cut)
}
