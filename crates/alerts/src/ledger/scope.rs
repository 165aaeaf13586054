//! The impact that an alert is about: the paths between two sides, and any checks.
//!
//! A scope has no direction or culprit, so all explanations of a fault have about the same scope.

use std::collections::BTreeMap;

use canary_core::{NodeName, Reader, ServiceCheck, put_varint, stable_hash};
use canary_insight::{Culprit, IncidentState, Kind, Pairs, packed};

use crate::down::Down;
use crate::types::component::Component;

/// The most names kept for one set. Larger sets are compared by a sample of this size.
const SAMPLE_MAX: usize = 48;

/// A set of names, represented by their lowest hashes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sample {
    /// Sorted.
    hashes: Vec<u32>,
    /// Whether the set has more names, with higher hashes.
    is_truncated: bool,
}

impl Sample {
    pub(crate) fn of_nodes<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> Self {
        Self::new(nodes.into_iter().map(|node| hash(node.as_str())).collect(), false)
    }

    /// Keeps every hash, however many there are.
    fn whole(mut hashes: Vec<u32>) -> Self {
        hashes.sort_unstable();
        Self { hashes, is_truncated: false }
    }

    fn of_checks(checks: &[ServiceCheck]) -> Self {
        Self::new(checks.iter().map(|check| hash(check.without_name())).collect(), false)
    }

    fn new(mut hashes: Vec<u32>, is_truncated: bool) -> Self {
        hashes.sort_unstable();
        hashes.dedup();
        let is_truncated = is_truncated || hashes.len() > SAMPLE_MAX;
        hashes.truncate(SAMPLE_MAX);
        Self { hashes, is_truncated }
    }

    fn is_empty(&self) -> bool {
        self.hashes.is_empty()
    }

    fn has(&self, hash: &u32) -> bool {
        self.hashes.binary_search(hash).is_ok()
    }

    /// The highest hash that the sample can answer for.
    fn limit(&self) -> u32 {
        self.hashes.last().copied().filter(|_| self.is_truncated).unwrap_or(u32::MAX)
    }

    /// The hashes that are low enough for `other` to know whether it has them.
    fn known_to(&self, other: &Self) -> &[u32] {
        &self.hashes[..self.hashes.partition_point(|hash| *hash <= other.limit())]
    }

    /// Returns false if the samples can't tell.
    fn is_within(&self, other: &Self) -> bool {
        let known = self.known_to(other);
        !known.is_empty() && known.iter().all(|hash| other.has(hash))
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.hashes.iter().any(|hash| other.has(hash))
    }

    fn add(&mut self, other: &Self) {
        let limit = self.limit().min(other.limit());
        let both = self.hashes.iter().chain(&other.hashes).filter(|hash| **hash <= limit);
        *self = Self::new(both.copied().collect(), self.is_truncated || other.is_truncated);
    }

    fn pack(&self, out: &mut Vec<u8>) {
        put_varint(out, (self.hashes.len() as u64) << 1 | u64::from(self.is_truncated));
        out.extend(self.hashes.iter().flat_map(|hash| hash.to_le_bytes()));
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let head = reader.varint().ok()?;
        let mut hashes = Vec::new();
        for _ in 0..head >> 1 {
            hashes.push(u32::from_le_bytes(reader.take(4).ok()?.try_into().ok()?));
        }
        Some(Self::new(hashes, head & 1 == 1))
    }
}

fn hash(name: &str) -> u32 {
    stable_hash(name.bytes()) as u32
}

/// The hosts that are failing now, by network name. The main network's name is empty.
#[derive(Debug)]
pub(crate) struct LostHosts(BTreeMap<String, Sample>);

impl LostHosts {
    pub(crate) fn new(down: &Down) -> Self {
        let mut networks: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
        for failure in down.failures.values().filter(|failure| failure.goes_on()) {
            if let Component::Host { name, network } = &failure.component {
                let hosts = networks.entry(network.as_deref().unwrap_or_default()).or_default();
                hosts.push(hash(name.as_str()));
            }
        }
        Self(
            networks.into_iter().map(|(name, all)| (name.to_owned(), Sample::whole(all))).collect(),
        )
    }

    fn of(&self, network: Option<&str>) -> Option<&Sample> {
        self.0.get(network.unwrap_or_default())
    }

    /// The endpoints of an incident's paths.
    pub(crate) fn ends(&self, incident: &IncidentState) -> Ends {
        let Some(lost) = self.of(incident.network.as_deref()) else { return Ends::default() };
        let nodes = incident.pairs.sources.iter().chain(&incident.pairs.targets);
        let (own, living) = nodes.map(|node| hash(node.as_str())).partition(|of| lost.has(of));
        Ends { lost: Sample::whole(own), living: Sample::whole(living) }
    }
}

/// The endpoints of some paths.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ends {
    lost: Sample,
    living: Sample,
}

/// The affected paths and checks. A setup problem, such as a wrong clock, has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Scope {
    /// `None` for the main network.
    pub(crate) network: Option<String>,
    /// The blamed side of the paths, or else the smaller side.
    near: Sample,
    /// The other side. Both sides are equal if the fault affects all paths.
    far: Sample,
    checks: Sample,
    /// The hosts on which these checks fail. Empty if they fail on all hosts.
    hosts: Sample,
}

impl Scope {
    pub(crate) fn of(incident: &IncidentState) -> Self {
        let IncidentState { culprit, pairs, checks, network, .. } = incident;
        let empty = Self { network: network.clone(), ..Self::default() };
        match incident.kind {
            // These paths don't match the intended design, but nothing has broken.
            Kind::ForbiddenConnection | Kind::NeverWorked => empty,
            Kind::CheckFailed => {
                let hosts = Sample::of_nodes(culprit.nodes());
                Self { checks: Sample::of_checks(checks), hosts, ..empty }
            }
            _ => Self::of_paths(culprit, pairs, network.clone()),
        }
    }

    pub(crate) fn of_paths(culprit: &Culprit, pairs: &Pairs, network: Option<String>) -> Self {
        let near = near_side(culprit, pairs);
        let all = pairs.sources.iter().chain(&pairs.targets);
        let mut far = Sample::of_nodes(all.filter(|node| near.binary_search(node).is_err()));
        let near = Sample::of_nodes(near);
        if far.is_empty() {
            far.clone_from(&near);
        }
        Self { network, near, far, ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.has_paths() && self.checks.is_empty()
    }

    pub(crate) fn has_paths(&self) -> bool {
        !self.near.is_empty()
    }

    /// Whether the paths, if any, run between two sides rather than among all nodes.
    pub(crate) fn has_sides(&self) -> bool {
        !self.has_paths() || self.near != self.far
    }

    /// Whether `other` has all of this scope's paths. If there are no paths, compares the checks.
    pub(crate) fn is_within(&self, other: &Self) -> bool {
        if self.network != other.network {
            return false;
        }
        if self.has_paths() {
            let is_straight = self.near.is_within(&other.near) && self.far.is_within(&other.far);
            return is_straight || self.is_crossed_within(other);
        }
        self.checks.is_within(&other.checks)
            && (other.hosts.is_empty() || self.hosts.is_within(&other.hosts))
    }

    fn is_crossed_within(&self, other: &Self) -> bool {
        self.near.is_within(&other.far) && self.far.is_within(&other.near)
    }

    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.is_within(other) && other.is_within(self)
    }

    pub(crate) fn is_nested_with(&self, other: &Self) -> bool {
        self.is_within(other) || other.is_within(self)
    }

    /// Whether both scopes may explain one fault: one contains the other, or they blame a common host.
    pub(crate) fn resembles(&self, other: &Self) -> bool {
        self.is_nested_with(other)
            || self.network == other.network && self.near.overlaps(&other.near)
    }

    /// Whether the scope is known to include this check, or this host on a side that `me` isn't on.
    pub(crate) fn has_component(&self, component: &Component, me: &NodeName) -> bool {
        match component {
            Component::Host { name, network } => {
                let mut sides = [&self.near, &self.far].into_iter();
                let [host, me] = [name, me].map(|name| hash(name.as_str()));
                *network == self.network && sides.any(|side| side.has(&host) && !side.has(&me))
            }
            Component::Check { check, .. } => self.has_check(check),
            Component::Paths(_) => false,
        }
    }

    /// Whether the scope is known to include this path on the main network, in either direction.
    pub(crate) fn has_main_path(&self, one: &NodeName, other: &NodeName) -> bool {
        let [one, other] = [one, other].map(|name| hash(name.as_str()));
        let is_straight = self.near.has(&one) && self.far.has(&other);
        let is_crossed = self.near.has(&other) && self.far.has(&one);
        self.network.is_none() && (is_straight || is_crossed)
    }

    pub(crate) fn has_check(&self, check: &ServiceCheck) -> bool {
        self.checks.has(&hash(check.without_name()))
    }

    /// Splits the scope into its paths and its checks.
    pub(crate) fn split(&self) -> [Self; 2] {
        let Self { network, near, far, checks, hosts } = self.clone();
        [Self { network, near, far, ..Self::default() }, Self { checks, hosts, ..Self::default() }]
    }

    /// Whether every path has an endpoint that's lost on `network`.
    pub(crate) fn is_lost(&self, lost: &LostHosts, network: Option<&str>) -> bool {
        lost.of(network).is_some_and(|lost| self.near.is_within(lost) || self.far.is_within(lost))
    }

    /// Whether one side is lost and includes a lost endpoint of an outage, while the other side
    /// includes all of the outage's live endpoints.
    pub(crate) fn lies_between(&self, ends: &Ends, lost: &LostHosts) -> bool {
        let Some(lost) = lost.of(self.network.as_deref()) else { return false };
        let sides = [(&self.near, &self.far), (&self.far, &self.near)];
        sides.into_iter().any(|(side, other)| {
            side.is_within(lost) && side.overlaps(&ends.lost) && ends.living.is_within(other)
        })
    }

    /// Grows the scope to include all of `other`.
    pub(crate) fn add(&mut self, other: &Self) {
        if self.is_empty() {
            self.clone_from(other);
        }
        if !other.checks.is_empty() {
            let is_for_all =
                other.hosts.is_empty() || !self.checks.is_empty() && self.hosts.is_empty();
            self.hosts.add(&other.hosts);
            self.checks.add(&other.checks);
            if is_for_all {
                self.hosts = Sample::default();
            }
        }
        if !other.has_paths() || other.is_within(self) {
            return;
        }
        let is_crossed = other.is_crossed_within(self) || self.is_crossed_within(other);
        self.near.add(if is_crossed { &other.far } else { &other.near });
        self.far.add(if is_crossed { &other.near } else { &other.far });
        self.far.hashes.retain(|hash| !self.near.has(hash));
        if self.far.is_empty() {
            self.far.clone_from(&self.near);
        }
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        packed::put_text(out, self.network.as_deref().unwrap_or_default());
        for sample in [&self.near, &self.far, &self.checks, &self.hosts] {
            sample.pack(out);
        }
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            network: packed::read_optional_text(reader)?,
            near: Sample::read(reader)?,
            far: Sample::read(reader)?,
            checks: Sample::read(reader)?,
            hosts: Sample::read(reader)?,
        })
    }
}

/// The blamed side of some paths, or else the smaller side, sorted.
pub(crate) fn near_side<'a>(culprit: &'a Culprit, pairs: &'a Pairs) -> &'a [NodeName] {
    let Pairs { sources, targets, .. } = pairs;
    if culprit.nodes() == sources || culprit.nodes() == targets {
        return culprit.nodes();
    }
    if (sources.len(), sources) < (targets.len(), targets) { sources } else { targets }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::ops::Range;

    use super::*;

    fn between(one: Range<usize>, other: Range<usize>) -> Scope {
        let [sources, targets] = [one, other].map(|hosts| {
            Vec::from_iter(hosts.map(|host| format!("host-{host:04}").parse().unwrap()))
        });
        Scope::of_paths(&Culprit::unknown(), &Pairs { sources, targets, ..Pairs::default() }, None)
    }

    #[test]
    fn scopes_compare_alike_in_small_and_in_large_meshes() {
        for hosts in [10, 100, 5000] {
            let zone = hosts * 2 / 5;
            let partition = between(0..zone, zone..hosts);
            let mut packed = Vec::new();
            partition.pack(&mut packed);
            assert!(packed.len() < 400, "{hosts}: {} bytes", packed.len());
            assert_eq!(Scope::read(&mut Reader(&packed)).as_ref(), Some(&partition));
            // The other scope, whether it lies within the partition, and whether it resembles it.
            for (other, is_within, resembles) in [
                (between(zone..hosts, 0..zone), true, true),
                (between(0..zone / 2, zone..hosts), true, true),
                (between(0..zone / 2, zone / 2..hosts), false, true),
                (between(zone..zone + 2, zone + 2..hosts), false, false),
            ] {
                let found = (other.is_within(&partition), other.resembles(&partition));
                assert_eq!(found, (is_within, resembles), "{hosts}: {other:?}");
            }
        }
    }

    #[test]
    fn a_scope_grows_by_hosts_and_not_by_the_view_from_the_other_side() {
        let mut scope = between(0..1, 2..6);
        scope.add(&between(1..2, 2..6));
        assert_eq!(scope, between(0..2, 2..6));
        scope.add(&between(2..3, 0..2));
        assert_eq!(scope, between(0..2, 2..6));
    }
}
