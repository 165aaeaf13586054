//! The hosts of a drill, their network, and the settings of their bots.

use std::fmt;
use std::ops::Range;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Labels, NodeName, ServiceCheck};

use crate::bots::Behaviour;

/// The name of the additional network.
pub(super) const STORAGE: &str = "storage";

/// What a receiver selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Team {
    /// Only the database, by its label.
    Database,
    /// Everything but the database.
    ExceptDatabase,
    /// Only one host, and the database.
    Host(usize),
    /// Only the hosts of one site.
    Site(usize),
    /// Everything but those hosts.
    ExceptSite(usize),
}

/// One to twelve hosts in up to three sites. Hosts are numbered site by site, and are named `a1`,
/// `a2`, `b1` and so on.
#[derive(Clone, Debug)]
pub(super) struct Company {
    /// The number of hosts in each site.
    pub(super) sites: Vec<usize>,
    pub(super) design: Design,
    /// In a design with hubs, the first so many hosts are these.
    pub(super) hubs: usize,
    pub(super) labelling: Labelling,
    /// The round trip of the uplink of each site.
    pub(super) uplink_millis: u64,
    /// Whether the hosts of the first site have an additional network.
    pub(super) has_storage: bool,
    /// The site of the devices that all bots check.
    pub(super) devices: Option<usize>,
    /// Whether they also check a second port of the database server.
    pub(super) has_exporter: bool,
    pub(super) checks_gateways: bool,
    pub(super) has_data_directories: bool,
    pub(super) receivers: Vec<Receiver>,
    /// If it's set, the last receiver is this team's.
    pub(super) team: Option<Team>,
}

/// A receiver of alerts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Receiver {
    pub(super) attachment: Attachment,
    pub(super) behaviour: Behaviour,
}

impl Receiver {
    pub(super) fn chat(attachment: Attachment) -> Self {
        Self { attachment, behaviour: Behaviour::Chat }
    }
}

/// Which hosts may connect to which. A firewall enforces it, and the rules of the bots state it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Design {
    Flat,
    /// All hosts have pairs only with the hubs.
    Hubs,
    /// The same, and only the hubs accept connections.
    Nat,
    /// Each site dials its own hosts, and those of the site before it.
    Tiers,
}

/// The labels that say where a host is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Labelling {
    Nothing,
    /// Every third host has no zone.
    SomeZones,
    Zones,
    /// The hosts of an access switch are one rack.
    ZonesAndRacks,
}

/// How the hosts reach a receiver of alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attachment {
    /// It is in the LAN of this site.
    Site(usize),
    /// Each host has a port of its own to it.
    OutOfBand,
}

/// A target of checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    Printer,
    Database,
    /// Another port of the database server.
    Exporter,
    /// That of this site.
    Gateway(usize),
}

impl Service {
    pub(super) fn address(self) -> String {
        match self {
            Self::Printer => "10.9.0.20".to_owned(),
            Self::Database | Self::Exporter => "10.9.0.21".to_owned(),
            Self::Gateway(site) => format!("10.{site}.0.1"),
        }
    }

    pub(super) fn check(self) -> ServiceCheck {
        let address = self.address();
        let text = match self {
            Self::Printer => format!("ping:{address}"),
            Self::Database => format!("tcp:{address}:5432"),
            Self::Exporter => format!("tcp:{address}:9100"),
            Self::Gateway(_) => format!("gateway:{address}"),
        };
        text.parse().expect("the checks are valid")
    }

    /// Its named check, after so many changes of name and of target.
    pub(super) fn edited(self, names: u8, targets: u8) -> ServiceCheck {
        let target = match self {
            Self::Printer => format!("ping:10.9.{targets}.20"),
            Self::Database => format!("tcp:{}:{}", self.address(), 5432 + u16::from(targets)),
            Self::Exporter => format!("tcp:{}:{}", self.address(), 9100 + u16::from(targets)),
            Self::Gateway(_) => return self.check(),
        };
        let text = format!("{target}#name={}{names}", self.name_prefix());
        text.parse().expect("the checks are valid")
    }

    fn name_prefix(self) -> String {
        format!("{self:?}-").to_lowercase()
    }

    /// Whether a text has any of the names from [`Self::edited`].
    pub(super) fn has_name_in(self, text: &str) -> bool {
        text.contains(&self.name_prefix())
    }

    pub(super) fn has_check(self, check: &ServiceCheck) -> bool {
        *check == self.check() || self.has_name_in(check.as_str())
    }
}

pub(super) fn site_name(site: usize) -> char {
    char::from(b'a' + site as u8)
}

impl Company {
    /// A flat network with all labels, data directories, and a chat in the first site.
    pub(super) fn new(sites: &[usize]) -> Self {
        Self {
            sites: sites.to_vec(),
            design: Design::Flat,
            hubs: 2,
            labelling: Labelling::ZonesAndRacks,
            uplink_millis: 0,
            has_storage: false,
            devices: None,
            has_exporter: false,
            checks_gateways: false,
            has_data_directories: true,
            receivers: vec![Receiver::chat(Attachment::Site(0))],
            team: None,
        }
    }

    /// `None` if the receiver hears about everything.
    pub(super) fn team_of(&self, receiver: usize) -> Option<Team> {
        self.team.filter(|_| receiver + 1 == self.receivers.len())
    }

    pub(super) fn hosts(&self) -> Range<usize> {
        0..self.sites.iter().sum()
    }

    pub(super) fn hosts_in(&self, site: usize) -> Range<usize> {
        let first = self.sites[..site].iter().sum();
        first..first + self.sites[site]
    }

    pub(super) fn site_of(&self, host: usize) -> usize {
        let mut sites = 0..self.sites.len();
        sites.find(|site| self.hosts_in(*site).contains(&host)).expect("each host has a site")
    }

    pub(super) fn name(&self, host: usize) -> String {
        let site = self.site_of(host);
        format!("{}{}", site_name(site), host - self.hosts_in(site).start + 1)
    }

    pub(super) fn host(&self, name: &NodeName) -> Option<usize> {
        self.hosts().find(|host| self.name(*host) == name.as_str())
    }

    /// The hosts of the access switch of a site. The first host of all has another one.
    pub(super) fn switch_hosts(&self, site: usize) -> Range<usize> {
        let hosts = self.hosts_in(site);
        let first = hosts.start.max(1);
        let count = if self.sites[site] > 5 || site > 0 { 3 } else { 2 };
        first..hosts.end.min(first + count)
    }

    pub(super) fn storage_hosts(&self) -> Range<usize> {
        if self.has_storage { self.hosts_in(0) } else { 0..0 }
    }

    pub(super) fn has_hubs(&self) -> bool {
        matches!(self.design, Design::Hubs | Design::Nat)
    }

    /// The services that all bots check.
    pub(super) fn device_services(&self) -> Vec<Service> {
        let mut services = Vec::new();
        if self.devices.is_some() {
            services.extend([Service::Printer, Service::Database]);
            services.extend(self.has_exporter.then_some(Service::Exporter));
        }
        services
    }

    pub(super) fn services_of(&self, host: usize) -> Vec<Service> {
        let mut services = self.device_services();
        if self.checks_gateways {
            services.push(Service::Gateway(self.site_of(host)));
        }
        services
    }

    /// Whether at least one of two hosts must reach the other.
    pub(super) fn are_paired(&self, one: usize, other: usize) -> bool {
        match self.design {
            _ if one == other => false,
            Design::Flat => true,
            Design::Hubs | Design::Nat => one.min(other) < self.hubs,
            Design::Tiers => self.site_of(one).abs_diff(self.site_of(other)) <= 1,
        }
    }

    pub(super) fn join_targets(&self, host: usize) -> Vec<usize> {
        let mut targets = match self.design {
            Design::Flat if self.sites.len() > 1 => vec![0, self.sites[0]],
            Design::Tiers if self.site_of(host) == 2 => self.hosts_in(1).take(2).collect(),
            Design::Hubs | Design::Nat => (0..self.hubs).collect(),
            _ => self.hosts().take(2).collect(),
        };
        targets.retain(|target| *target != host);
        targets
    }

    pub(super) fn rules(&self) -> Rules {
        let texts = match self.design {
            Design::Flat => &[][..],
            Design::Hubs => &["role=hub<->*"],
            Design::Nat => &["*->role=hub"],
            Design::Tiers => &["same:tier", "tier=b->tier=a", "tier=c->tier=b"],
        };
        let rules = texts.iter().map(|text| Rule::parse(RuleKind::Reach, text));
        Rules::new(rules.map(|rule| rule.expect("the rules are valid"))).expect("the rules are few")
    }

    pub(super) fn labels(&self, host: usize) -> Labels {
        let site = self.site_of(host);
        let letter = site_name(site).to_string();
        let mut labels = Vec::new();
        if self.has_hubs() {
            labels.push(("role", if host < self.hubs { "hub" } else { "spoke" }.to_owned()));
        }
        if self.design == Design::Tiers {
            labels.push(("tier", letter.clone()));
        }
        if self.labelling == Labelling::ZonesAndRacks {
            let rack = if self.switch_hosts(site).contains(&host) { 2 } else { 1 };
            labels.push(("rack", format!("{letter}-{rack}")));
        }
        match self.labelling {
            Labelling::Nothing => {}
            Labelling::SomeZones if host % 3 == 2 => {}
            _ if self.design == Design::Tiers => labels.push(("zone", "dc".to_owned())),
            _ => labels.push(("zone", letter)),
        }
        let labels = labels.into_iter().map(|(key, value)| (key.to_owned(), value));
        Labels::new(labels).expect("the labels are valid")
    }
}

impl fmt::Display for Company {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sites {:?}, {:?}, labels {:?}", self.sites, self.design, self.labelling)?;
        write!(f, ", uplinks {} ms", self.uplink_millis)?;
        for Receiver { attachment, behaviour } in &self.receivers {
            write!(f, ", receiver {behaviour:?} at {attachment:?}")?;
        }
        if let Some(team) = self.team {
            write!(f, " for {team:?}")?;
        }
        if let Some(site) = self.devices {
            write!(f, ", devices in {}", site_name(site))?;
        }
        for (has, feature) in [
            (self.has_storage, "storage network"),
            (self.checks_gateways, "gateway checks"),
            (!self.has_data_directories, "no data directories"),
        ] {
            if has {
                write!(f, ", {feature}")?;
            }
        }
        Ok(())
    }
}
