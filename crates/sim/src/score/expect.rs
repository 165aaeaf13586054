//! A fault, and the incidents that the bots should report for it.

use canary_core::Config;
use canary_insight::Kind;

use super::{Blame, Mesh};
use crate::world::HostId;

/// The incidents that a test run expects.
#[derive(Debug, Default)]
pub struct Expect {
    /// The culprits, and the kinds of incidents that are right for each.
    pub blames: Vec<(Blame, &'static [Kind])>,
    /// Other incidents that are allowed: they are true, but not the main problem.
    pub also: Vec<(Blame, &'static [Kind])>,
    /// Words that every observer must show before the repair: one of each list.
    pub says: Vec<Vec<String>>,
    /// Words that no observer may show.
    pub never: Vec<String>,
    /// Hosts that are cut off. They cannot know what else is broken.
    pub cut_off: Vec<HostId>,
    /// The hosts that the fault affects.
    pub(super) chosen: Vec<HostId>,
    /// The two groups between which the fault occurs.
    pub(super) groups: (Vec<HostId>, Vec<HostId>),
}

impl Expect {
    /// Bots that should be among the observers.
    pub(super) fn watched(&self) -> Vec<HostId> {
        let (inside, outside) = &self.groups;
        self.chosen.iter().chain(inside.first()).chain(outside.first()).copied().collect()
    }

    /// Whether a host can know the culprit.
    pub(super) fn can_name(&self, observer: HostId, blame: &Blame) -> bool {
        !self.cut_off.contains(&observer) || *blame == Blame::Node(observer)
    }

    pub(super) fn first(&self) -> HostId {
        self.chosen[0]
    }

    pub(super) fn path(&self) -> (HostId, HostId) {
        (self.chosen[self.chosen.len() - 2], self.chosen[self.chosen.len() - 1])
    }

    pub(super) fn blame_node(&mut self, id: HostId, kinds: &'static [Kind]) {
        self.blames.push((Blame::Node(id), kinds));
    }

    pub(super) fn blame_first(&mut self, kinds: &'static [Kind]) {
        self.blame_node(self.first(), kinds);
    }

    pub(super) fn blame_path(&mut self, kinds: &'static [Kind]) {
        let (a, b) = self.path();
        self.blames.push((Blame::Path(a, b), kinds));
    }

    pub(super) fn blame_groups(&mut self, kinds: &'static [Kind]) {
        let (a, b) = self.groups.clone();
        self.blames.push((Blame::Groups(a, b), kinds));
    }
}

pub(super) type Act = fn(&mut Mesh, &mut Expect);

/// A fault that a test run can cause.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// Its name in tables.
    pub name: &'static str,
    /// Fewest nodes.
    pub nodes_min: usize,
    /// Most nodes.
    pub nodes_max: usize,
    /// How many causes it has.
    pub causes: usize,
    /// Whether the bots must first learn the baseline latency and loss.
    pub needs_warmth: bool,
    /// The number of turns after which each pair shows the fault.
    pub turns: u32,
    /// Whether attempts fail only now and then, so that it takes longer to see the repair.
    pub is_intermittent: bool,
    /// Whether a test run takes hours. Then it only runs on request.
    pub is_long: bool,
    /// Whether the bots have the pulse, as they do by default.
    pub has_pulse: bool,
    /// The configuration of the bots.
    pub config: fn() -> Config,
    /// Chooses the hosts that the fault affects.
    pub choose: Act,
    /// Causes the fault.
    pub act: Act,
    /// Repairs the fault.
    pub repair: Act,
}

impl Fault {
    /// Whether it makes sense in a mesh of this size.
    pub fn fits(&self, nodes: usize) -> bool {
        (self.nodes_min..=self.nodes_max).contains(&nodes)
    }
}

pub(super) const fn fault(name: &'static str, choose: Act, act: Act, repair: Act) -> Fault {
    Fault {
        name,
        nodes_min: 5,
        nodes_max: usize::MAX,
        causes: 1,
        needs_warmth: false,
        turns: 1,
        is_intermittent: false,
        is_long: false,
        has_pulse: true,
        config: Config::default,
        choose,
        act,
        repair,
    }
}

pub(super) const fn warm(fault: Fault) -> Fault {
    Fault { needs_warmth: true, ..fault }
}

pub(super) const fn intermittent(fault: Fault) -> Fault {
    Fault { is_intermittent: true, ..warm(fault) }
}

pub(super) const fn at_length(fault: Fault) -> Fault {
    Fault { is_long: true, ..fault }
}

/// States what the probes alone must find, as with `--pulse off`.
pub(super) const fn without_pulse(fault: Fault) -> Fault {
    Fault { has_pulse: false, ..fault }
}

/// Uses a mesh of 60 to 200 nodes in which data spreads as slowly as in one of many hundreds:
/// gossip may send little more than the rows need.
pub(super) const fn scarce(fault: Fault) -> Fault {
    let config = || Config { probe_rate_max: 10.0, gossip_rate_max: 8_000, ..Config::default() };
    Fault { nodes_min: 60, nodes_max: 200, config, ..fault }
}

pub(super) const fn double(fault: Fault) -> Fault {
    Fault { causes: 2, nodes_min: 8, ..fault }
}

pub(super) const fn healthy(fault: Fault) -> Fault {
    Fault { causes: 0, ..fault }
}

pub(super) const fn from(nodes_min: usize, fault: Fault) -> Fault {
    Fault { nodes_min, ..fault }
}

/// Whether a kind is among the `expected` ones, or says more exactly why one of them occurs.
pub(super) fn allows(expected: &[Kind], kind: Kind) -> bool {
    expected.contains(&Kind::plain(kind.symptom()).unwrap_or(kind))
}
