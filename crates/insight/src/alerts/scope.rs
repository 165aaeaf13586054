//! The harm that an alert is about: the pairs between two sides, and checks.
//!
//! A scope has no direction and no culprit, so all explanations of one fault have about the same.

use canary_core::{CheckedBy, NodeName, Reader, ServiceCheck, Snapshot, put_varint, stable_hash};

use crate::types::incident::{Culprit, IncidentState, Pairs, Subkind, packed};

/// The most names of one set. A larger one is compared by a sample of this size.
const SAMPLE_MAX: usize = 48;
/// Two scopes are the same harm if each has this share of the other.
const MOST: f64 = 0.66;
/// A part of a scope is small below this share.
const SMALL: f64 = 0.25;

/// A set of names, as the lowest of their hashes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sample {
    /// Sorted.
    hashes: Vec<u32>,
    /// Whether the set has further names, with higher hashes.
    is_cut: bool,
}

impl Sample {
    pub(super) fn of_nodes<'a>(nodes: impl IntoIterator<Item = &'a NodeName>) -> Self {
        Self::new(nodes.into_iter().map(|node| hash(node.as_str())).collect(), false)
    }

    fn of_checks(checks: &[ServiceCheck]) -> Self {
        Self::new(checks.iter().map(|check| hash(check.without_name())).collect(), false)
    }

    fn new(mut hashes: Vec<u32>, is_cut: bool) -> Self {
        hashes.sort_unstable();
        hashes.dedup();
        let is_cut = is_cut || hashes.len() > SAMPLE_MAX;
        hashes.truncate(SAMPLE_MAX);
        Self { hashes, is_cut }
    }

    fn is_empty(&self) -> bool {
        self.hashes.is_empty()
    }

    fn has(&self, hash: &u32) -> bool {
        self.hashes.binary_search(hash).is_ok()
    }

    /// The highest hash about which the sample knows.
    fn limit(&self) -> u32 {
        self.hashes.last().copied().filter(|_| self.is_cut).unwrap_or(u32::MAX)
    }

    /// The share of its names that `other` has. It is 0 if that is not known.
    fn share_in(&self, other: &Self) -> f64 {
        let known = &self.hashes[..self.hashes.partition_point(|hash| *hash <= other.limit())];
        known.iter().filter(|hash| other.has(hash)).count() as f64 / known.len().max(1) as f64
    }

    fn add(&mut self, other: &Self) {
        let limit = self.limit().min(other.limit());
        let both = self.hashes.iter().chain(&other.hashes).filter(|hash| **hash <= limit);
        *self = Self::new(both.copied().collect(), self.is_cut || other.is_cut);
    }

    fn pack(&self, out: &mut Vec<u8>) {
        put_varint(out, (self.hashes.len() as u64) << 1 | u64::from(self.is_cut));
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

/// The pairs and checks that suffer. A problem of the set-up, such as a wrong clock, has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Scope {
    /// `None` for the main network.
    pub(super) network: Option<String>,
    /// The blamed side of the pairs, or else the smaller one.
    near: Sample,
    /// The other side. Both are equal if the fault lies on all paths.
    far: Sample,
    checks: Sample,
    /// The hosts for which these checks fail. Empty if they fail for all.
    hosts: Sample,
}

impl Scope {
    pub(super) fn of(incident: &IncidentState) -> Self {
        let IncidentState { culprit, pairs, checks, network, .. } = incident;
        let empty = Self { network: network.clone(), ..Self::default() };
        match incident.subkind {
            // These pairs differ from a design, and nothing has broken.
            Some(Subkind::ForbiddenConnection | Subkind::NeverWorked) => empty,
            Some(Subkind::CheckFailed) => {
                let hosts = Sample::of_nodes(culprit.nodes());
                Self { checks: Sample::of_checks(checks), hosts, ..empty }
            }
            _ => Self::of_pairs(culprit, pairs, network.clone()),
        }
    }

    pub(super) fn of_pairs(culprit: &Culprit, pairs: &Pairs, network: Option<String>) -> Self {
        let near = near_side(culprit, pairs);
        let all = pairs.sources.iter().chain(&pairs.targets);
        let mut far = Sample::of_nodes(all.filter(|node| near.binary_search(node).is_err()));
        let near = Sample::of_nodes(near);
        if far.is_empty() {
            far.clone_from(&near);
        }
        Self { network, near, far, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.has_pairs() && self.checks.is_empty()
    }

    pub(super) fn has_pairs(&self) -> bool {
        !self.near.is_empty()
    }

    /// Whether its pairs lie between two sides, and not among all nodes.
    pub(super) fn has_sides(&self) -> bool {
        !self.has_pairs() || self.near != self.far
    }

    /// The share of its pairs that `other` has. Without pairs, the share of its checks.
    pub(super) fn share_in(&self, other: &Self) -> f64 {
        if self.network != other.network {
            return 0.0;
        }
        if self.has_pairs() {
            let straight = self.near.share_in(&other.near) * self.far.share_in(&other.far);
            return (straight + self.crossed_share_in(other)).min(1.0);
        }
        let of_hosts = if other.hosts.is_empty() { 1.0 } else { self.hosts.share_in(&other.hosts) };
        self.checks.share_in(&other.checks) * of_hosts
    }

    fn crossed_share_in(&self, other: &Self) -> f64 {
        self.near.share_in(&other.far) * self.far.share_in(&other.near)
    }

    pub(super) fn is_within(&self, other: &Self) -> bool {
        self.share_in(other) >= 1.0
    }

    pub(super) fn is_mostly_within(&self, other: &Self) -> bool {
        self.share_in(other) >= MOST
    }

    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.is_mostly_within(other) && other.is_mostly_within(self)
    }

    /// Whether it has few of the pairs of `whole`, or only those of one of its hosts.
    pub(super) fn is_small_part_of(&self, whole: &Self) -> bool {
        if !whole.has_pairs() {
            return !whole.is_empty() && whole.checks.share_in(&self.checks) < SMALL;
        }
        let is_one_host = self.near.hashes.len() == 1;
        let is_one_of_several = is_one_host && whole.near != self.near && whole.far != self.near;
        is_one_of_several || whole.share_in(self) < SMALL
    }

    /// Whether each of its pairs has an end among these nodes.
    pub(super) fn is_lost_with(&self, nodes: &[&NodeName]) -> bool {
        let mut hashes: Vec<_> = nodes.iter().map(|node| hash(node.as_str())).collect();
        hashes.sort_unstable();
        let nodes = Sample { hashes, is_cut: false };
        self.near.share_in(&nodes).max(self.far.share_in(&nodes)) >= 1.0
    }

    /// Whether it has only checks, and one of them fails for most of its hosts.
    pub(super) fn has_failing_check(&self, snapshot: &Snapshot) -> bool {
        if self.has_pairs() || self.is_empty() {
            return false;
        }
        snapshot.checks().into_iter().any(|(check, CheckedBy { mut results, .. })| {
            results.retain(|(host, _)| {
                self.hosts.is_empty() || self.hosts.has(&hash(host.name.as_str()))
            });
            let failed = results.iter().filter(|(_, result)| result.state.is_failed()).count();
            self.checks.has(&hash(check.without_name())) && failed * 2 > results.len()
        })
    }

    /// Grows until it has all of `other`.
    pub(super) fn add(&mut self, other: &Self) {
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
        if !other.has_pairs() || other.is_within(self) {
            return;
        }
        let is_crossed = other.crossed_share_in(self).max(self.crossed_share_in(other)) >= MOST;
        self.near.add(if is_crossed { &other.far } else { &other.near });
        self.far.add(if is_crossed { &other.near } else { &other.far });
        self.far.hashes.retain(|hash| !self.near.has(hash));
        if self.far.is_empty() {
            self.far.clone_from(&self.near);
        }
    }

    pub(super) fn pack(&self, out: &mut Vec<u8>) {
        packed::put_text(out, self.network.as_deref().unwrap_or_default());
        for sample in [&self.near, &self.far, &self.checks, &self.hosts] {
            sample.pack(out);
        }
    }

    pub(super) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            network: packed::read_optional_text(reader)?,
            near: Sample::read(reader)?,
            far: Sample::read(reader)?,
            checks: Sample::read(reader)?,
            hosts: Sample::read(reader)?,
        })
    }
}

/// The blamed nodes of some pairs, or else their smaller side. They are sorted.
pub(super) fn near_side<'a>(culprit: &'a Culprit, pairs: &'a Pairs) -> &'a [NodeName] {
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
        Scope::of_pairs(&Culprit::unknown(), &Pairs { sources, targets, ..Pairs::default() }, None)
    }

    #[test]
    fn scopes_compare_alike_in_small_and_in_large_meshes() {
        for hosts in [10, 100, 5000] {
            let zone = hosts * 2 / 5;
            let cut = between(0..zone, zone..hosts);
            let mut packed = Vec::new();
            cut.pack(&mut packed);
            assert!(packed.len() < 400, "{hosts}: {} bytes", packed.len());
            assert_eq!(Scope::read(&mut Reader(&packed)).as_ref(), Some(&cut));
            // The other scope, whether it is the same harm, and whether it is a small part.
            for (other, is_same, is_small) in [
                (between(zone..hosts, 0..zone), true, false),
                (between(1..zone, zone..hosts), true, false),
                (between(0..zone / 2, zone..hosts), false, false),
                (between(0..1, 1..hosts), false, true),
            ] {
                let found = (other.is_same(&cut), other.is_small_part_of(&cut));
                assert_eq!(found, (is_same, is_small), "{hosts}: {other:?}");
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
