//! Draws which hosts of a case may reach which: hubs, hosts behind NAT, or tiers.

use canary_core::reach::{Rule, RuleKind, Rules};
use fastrand::Rng;

/// The design of a network. A firewall enforces it, and the rules of the bots state it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// All hosts reach each other, and the bots have no rules.
    Flat,
    /// The first so many hosts are hubs. All others have pairs only with them.
    Hubs(usize),
    /// The same, where the others only dial out.
    Nat(usize),
    /// So many tiers of equal size. Each dials its own hosts, and those of the tier before it.
    Tiers(usize),
}

impl Shape {
    pub(super) fn draw(hosts: usize, rng: &mut Rng) -> Self {
        let hubs = rng.usize(2..=3).min(hosts - 1);
        let tiers = rng.usize(2..=3).min(hosts);
        [Self::Hubs(hubs), Self::Nat(hubs), Self::Tiers(tiers)][rng.usize(..3)]
    }

    /// The value of the label `role` of one of so many hosts. Hubs have the role 0.
    pub(super) fn role(self, host: usize, hosts: usize) -> Option<usize> {
        match self {
            Self::Flat => None,
            Self::Hubs(hubs) | Self::Nat(hubs) => Some(usize::from(host >= hubs)),
            Self::Tiers(tiers) => Some(host * tiers / hosts),
        }
    }

    /// Whether one of so many hosts must reach another.
    pub(super) fn requires(self, source: usize, target: usize, hosts: usize) -> bool {
        let (Some(from), Some(to)) = (self.role(source, hosts), self.role(target, hosts)) else {
            return true;
        };
        match self {
            Self::Hubs(_) => from == 0 || to == 0,
            Self::Nat(_) => to == 0,
            Self::Flat | Self::Tiers(_) => from == to || from == to + 1,
        }
    }

    pub(super) fn rules(self) -> Rules {
        let texts = match self {
            Self::Flat => &[][..],
            Self::Hubs(_) => &["role=0<->*"],
            Self::Nat(_) => &["*->role=0"],
            Self::Tiers(tiers) => &["same:role", "role=1->role=0", "role=2->role=1"][..tiers],
        };
        let rules = texts.iter().map(|text| Rule::parse(RuleKind::Reach, text));
        Rules::new(rules.map(|rule| rule.expect("the rules are valid"))).expect("the rules are few")
    }
}
