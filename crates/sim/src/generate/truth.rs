//! The right answers of a case. They follow from its faults alone.
//!
//! A culprit is right if it stands for the same pairs as the fault. So a rack with one host is that
//! host, and the uplink of one of two zones is that of the other. Pairs that another fault breaks,
//! or of which the observer can learn nothing, do not count.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::NodeName;
use canary_core::limits::LARGE_EVERY;
use canary_insight::{Culprit, IncidentState, Kind, PathSymptom};

use super::case::{Case, Location, Pattern, Planted};
use crate::world::{Effect, SPIKES_SHARE};

/// A fault is too faint if its probes are expected to give less evidence than this, in nats, beyond
/// the price of naming one of all pairs.
const EVIDENCE_MIN: f64 = 15.0;
/// This loss is healthy, so a fault must be told from it even on a link without any.
const HEALTHY_LOSS: f64 = 0.01;
/// How often a probe is slow or fails by chance.
const BY_CHANCE: f64 = 0.02;
/// How often a bot measures a service that works, in seconds.
const CHECKED_EVERY: f64 = 10.0;

/// Pairs of sites, the smaller index first.
type Pairs = BTreeSet<(usize, usize)>;

/// The right answer of the observer about one fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expected {
    Named,
    /// The probes are too few to show it.
    Faint,
    /// Stronger faults break all of its pairs that the observer can learn of.
    Hidden,
}

/// The right answers for one observer.
#[derive(Debug)]
pub(super) struct Truth<'a> {
    case: &'a Case,
    /// The pairs of each fault, and those that do not count for it.
    pairs: Vec<(Pairs, Pairs)>,
    pub(super) expected: Vec<Expected>,
}

pub(super) fn name(host: usize) -> String {
    format!("bot-{host:03}")
}

pub(super) fn host(name: &NodeName) -> Option<usize> {
    name.as_str().strip_prefix("bot-")?.parse().ok()
}

/// The information of one trial with the probability `p` against the probability `q`, in nats.
fn divergence(p: f64, q: f64) -> f64 {
    let p = p.clamp(q, 0.999);
    p * (p / q).ln() + (1.0 - p) * ((1.0 - p) / (1.0 - q)).ln()
}

impl Case {
    fn pairs(&self, has: impl Fn(usize, usize) -> bool) -> Pairs {
        let sites = self.hosts() + usize::from(self.has_checks);
        let all = (0..sites).flat_map(|a| (a + 1..sites).map(move |b| (a, b)));
        let linked = all.filter(|(a, b)| self.requires(*a, *b) || self.requires(*b, *a));
        linked.filter(|(a, b)| has(*a, *b) || has(*b, *a)).collect()
    }

    /// Whether a fault affects probes between two sites. A firewall stops only the connections that
    /// the first one opens, all else affects the answers as well.
    fn hits(&self, fault: &Planted, from: usize, to: usize) -> bool {
        let is_firewall = matches!(fault.effect, Some(Effect::Block(_)));
        self.covers(fault.location, from, to) && (!is_firewall || self.requires(from, to))
    }

    /// Whether every connection that a fault covers fails while it is active.
    pub(super) fn is_total(&self, fault: &Planted) -> bool {
        matches!(fault.effect, Some(Effect::Drop(1.0) | Effect::Block(_)))
            && self.share(fault.location) == 1.0
    }

    /// Whether a fault makes another one invisible in the pairs that they share.
    fn masks(&self, strong: &Planted, weak: &Planted) -> bool {
        let share = |fault: &Planted| self.share(fault.location) * fault.duty();
        let loss = |fault: &Planted| match fault.effect {
            Some(Effect::Drop(loss)) => Some(loss * share(fault)),
            Some(Effect::Block(_)) => Some(share(fault)),
            _ => None,
        };
        let is_stronger = match (strong.effect, weak.effect) {
            _ if self.is_total(strong) && strong.duty() == 1.0 => true,
            (None, _) => true,
            (
                Some(Effect::Delay(_) | Effect::Spikes(_)),
                Some(Effect::Delay(_) | Effect::Spikes(_)),
            )
            | (Some(Effect::SizeLimit(_)), Some(Effect::SizeLimit(_))) => {
                2.0 * share(strong) >= share(weak)
            }
            (
                Some(Effect::Drop(0.3..)),
                Some(Effect::Delay(_) | Effect::Spikes(_) | Effect::SizeLimit(_)),
            ) => share(strong) == 1.0,
            _ => loss(strong).zip(loss(weak)).is_some_and(|(strong, weak)| 2.0 * strong >= weak),
        };
        is_stronger && (strong.pattern != Pattern::Once || weak.pattern == Pattern::Once)
    }

    /// The evidence that the probes of these pairs are expected to give, in nats.
    fn evidence(&self, fault: &Planted, pairs: &Pairs) -> f64 {
        let is_one_way = matches!(fault.location, Location::FromHost(_) | Location::ToHost(_));
        let ways = if is_one_way { 1 } else { 2 };
        let lost = |loss: f64, packets: i32| 1.0 - (1.0 - loss).powi(packets);
        let is_service = fault.location == Location::Service;
        let (shown, by_chance) = match fault.effect {
            Some(Effect::Drop(loss)) if is_service => (lost(loss, 2), lost(HEALTHY_LOSS, 2)),
            Some(Effect::Drop(loss)) => {
                let shown = 1.0 - (1.0 - lost(loss, 2 * ways)) * (1.0 - lost(self.link.loss, 4));
                (shown, lost(HEALTHY_LOSS, 4))
            }
            // A delay must exceed the jitter, and a fifth of the baseline.
            Some(Effect::Delay(delay) | Effect::Spikes(delay))
                if delay * ways as u32 <= (self.link.jitter * 2).max(self.link.delay * 2 / 5) =>
            {
                (0.0, BY_CHANCE)
            }
            Some(Effect::Spikes(_)) => (SPIKES_SHARE, BY_CHANCE),
            _ => (1.0, BY_CHANCE),
        };
        let interval = match fault.effect {
            _ if is_service => 2.0 * CHECKED_EVERY,
            Some(Effect::SizeLimit(_)) => {
                self.probe_interval.as_secs_f64() * f64::from(LARGE_EVERY)
            }
            _ => self.probe_interval.as_secs_f64(),
        };
        let both_ways =
            pairs.iter().filter(|(a, b)| self.requires(*a, *b) && self.requires(*b, *a));
        let directions = pairs.len() + both_ways.count();
        let probes = directions as f64 * (fault.ends - fault.begins).as_secs_f64() / interval;
        probes * divergence(shown * self.share(fault.location) * fault.duty(), by_chance)
    }

    /// The sets of hosts that can exchange results while all faults are active, the largest first.
    pub(super) fn sides(&self) -> Vec<Vec<usize>> {
        let is_cut = |a: usize, b: usize| {
            let total = || self.faults.iter().filter(|fault| self.is_total(fault));
            let fails = |from, to| {
                !self.requires(from, to)
                    || total().any(|fault| {
                        self.covers(fault.location, from, to)
                            || fault.effect == Some(Effect::Drop(1.0))
                                && self.covers(fault.location, to, from)
                    })
            };
            fails(a, b) && fails(b, a)
        };
        let mut left: Vec<_> = (0..self.hosts()).collect();
        let mut sides = Vec::new();
        while let Some(first) = left.pop() {
            let mut side = vec![first];
            for at in 0.. {
                let Some(&reached) = side.get(at) else { break };
                side.extend(left.extract_if(.., |other| !is_cut(reached, *other)));
            }
            sides.push(side);
        }
        sides.sort_by_key(|side| std::cmp::Reverse(side.len()));
        sides
    }
}

impl<'a> Truth<'a> {
    /// For an observer on the largest side.
    pub(super) fn of(case: &'a Case) -> Self {
        Self::seen_by(case, &case.sides()[0])
    }

    /// For an observer that gets the results of these hosts.
    pub(super) fn seen_by(case: &'a Case, heard: &[usize]) -> Self {
        let service = case.hosts();
        let of = |fault: &Planted| case.pairs(|a, b| case.hits(fault, a, b));
        let (mut pairs, mut expected) = (Vec::new(), Vec::new());
        for (number, fault) in case.faults.iter().enumerate() {
            let own = of(fault);
            // A fault of the network counts by the pairs of hosts, one of a service by its checks.
            let is_service = fault.location == Location::Service;
            let unseen = case.pairs(|a, b| {
                !heard.contains(&a) && !heard.contains(&b) || (a.max(b) == service) != is_service
            });
            let others = || case.faults.iter().enumerate().filter(|(other, _)| *other != number);
            // Of two faults that mask each other, the first one counts.
            let masking = others().filter(|(other, strong)| {
                case.masks(strong, fault)
                    && (*other < number
                        || !case.masks(fault, strong)
                        || !of(strong).is_subset(&own))
            });
            // A host behind a firewall is the right culprit, even if it also dials hosts that never
            // dial it.
            let spared = &case.pairs(|a, b| case.covers(fault.location, a, b)) - &own;
            let masked = masking.flat_map(|(_, strong)| of(strong));
            let masked: Pairs = masked.chain(unseen).chain(spared).collect();
            let shared: Pairs =
                others().flat_map(|(_, other)| of(other)).chain(masked.clone()).collect();
            let shown = &own - &masked;
            expected.push(match case.evidence(fault, &shown) - 2.0 * (service as f64).ln() {
                _ if shown.is_empty() => Expected::Hidden,
                EVIDENCE_MIN.. => Expected::Named,
                _ => Expected::Faint,
            });
            let ignored = [shared, masked].into_iter().find(|ignored| !own.is_subset(ignored));
            pairs.push((
                own,
                ignored.unwrap_or_else(|| case.pairs(|a, b| (a.max(b) == service) != is_service)),
            ));
        }
        Self { case, pairs, expected }
    }

    /// The pairs for which the culprit of an incident stands.
    fn blamed(&self, incident: &IncidentState) -> Pairs {
        let hosts = |names: &[NodeName]| names.iter().filter_map(host).collect::<Vec<_>>();
        let one = |name: &NodeName| hosts(std::slice::from_ref(name));
        let (all, service) = ((0..self.case.hosts()).collect::<Vec<_>>(), self.case.hosts());
        let others = if incident.kind == Kind::CheckFailed { vec![service] } else { all.clone() };
        let (from, to) = match &incident.culprit {
            Culprit::Node(node) => (one(node), others),
            Culprit::Nodes(group) => (hosts(&group.nodes), others),
            Culprit::Path { source, target, .. } => (one(source), one(target)),
            Culprit::Groups { from, to, .. } => (hosts(&from.nodes), hosts(&to.nodes)),
            Culprit::Target(_) => (all, vec![service]),
        };
        // Both sides of a shared cause are all nodes. It spares the pairs within each group.
        let is_inside = |a: usize, b: usize| {
            let [(zone, rack), (other_zone, other_rack)] = [a, b].map(|site| self.case.sites[site]);
            match &incident.culprit {
                Culprit::Groups { from, to, .. } if from == to => match from.label.as_deref() {
                    None => false,
                    Some("rack=*") => rack == other_rack,
                    Some("role=*") => {
                        let role = |host| self.case.shape.role(host, service);
                        role(a) == role(b)
                    }
                    Some(_) => zone == other_zone,
                },
                _ => false,
            }
        };
        self.case.pairs(|a, b| from.contains(&a) && to.contains(&b) && !is_inside(a, b))
    }

    /// The faults whose culprit an incident names.
    pub(super) fn named_by(&self, incident: &IncidentState) -> Vec<usize> {
        let blamed = self.blamed(incident);
        let is_named = |(number, (own, ignored)): &(usize, &(Pairs, Pairs))| {
            // A host without CPU time is no fault of the network, and the reverse.
            let is_starved = self.case.faults[*number].effect.is_none();
            is_starved == (incident.kind.symptom() == PathSymptom::Unreliable)
                && blamed.difference(ignored).eq(own.difference(ignored))
        };
        self.pairs.iter().enumerate().filter(is_named).map(|(number, _)| number).collect()
    }

    /// Whether an incident blames any pair of a fault.
    pub(super) fn is_about(&self, incident: &IncidentState, fault: usize) -> bool {
        let (own, _) = &self.pairs[fault];
        !self.blamed(incident).is_disjoint(own)
    }

    /// When the last fault ended that breaks any of the pairs that an incident blames. If none
    /// does, when the last of all faults ended.
    pub(super) fn repaired(&self, incident: &IncidentState) -> Option<Duration> {
        let blamed = self.blamed(incident);
        let all = self.case.faults.iter().zip(&self.pairs);
        all.map(|(fault, (own, _))| (!blamed.is_disjoint(own), fault.ends)).max().map(|(_, at)| at)
    }

    /// The fault that an incident is about, whether or not it names the right culprit.
    pub(super) fn subject_of(&self, incident: &IncidentState) -> Option<usize> {
        let (blamed, named) = (self.blamed(incident), self.named_by(incident));
        let is_slow = matches!(incident.kind.symptom(), PathSymptom::Slow(_));
        let is_large = matches!(incident.kind, Kind::LargePacketsLost(_));
        let rank = |number: &usize| {
            let effect = self.case.faults[*number].effect;
            let is_alike = is_slow == matches!(effect, Some(Effect::Delay(_) | Effect::Spikes(_)))
                && is_large == matches!(effect, Some(Effect::SizeLimit(_)));
            let shared = blamed.intersection(&self.pairs[*number].0).count();
            let is_visible = self.expected[*number] != Expected::Hidden;
            (named.contains(number), is_alike && shared > 0, shared, is_visible)
        };
        (0..self.pairs.len()).max_by_key(rank)
    }
}
