//! Finds few rules that match exactly some pairs. They are a suggestion for people, or the pattern
//! of a fault in words.
//!
//! The smallest set is too expensive to find. So the search takes the rule that adds most pairs,
//! again and again, and then drops the rules that later ones made needless.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use canary_core::limits::RULES_MAX;
use canary_core::reach::{Rule, RuleKind, Side};
use canary_core::{Labels, NodeName};
use fixedbitset::FixedBitSet;

use crate::model::limits::ALL_GROUPS_MAX;

/// A node, as far as rules can name it.
#[derive(Clone, Copy, Debug)]
pub struct LabelledNode<'a> {
    /// Its name.
    pub name: &'a NodeName,
    /// Its labels.
    pub labels: &'a Labels,
}

/// Rules for some pairs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cover {
    /// The rules, the one with most pairs first.
    pub rules: Vec<Rule>,
    /// How many of the pairs they leave out, because there would be too many rules.
    pub left_out: usize,
}

/// Few reach rules that require exactly the pairs that work. `works` gets the positions of a source
/// and a target in `nodes`.
pub fn suggest(nodes: &[LabelledNode<'_>], works: impl Fn(usize, usize) -> bool) -> Cover {
    let mut pairs = vec![FixedBitSet::with_capacity(nodes.len()); nodes.len()];
    for (source, targets) in pairs.iter_mut().enumerate() {
        targets
            .extend((0..nodes.len()).filter(|target| *target != source && works(source, *target)));
    }
    cover(nodes, &pairs, &pairs, RULES_MAX)
}

/// At most `rules_max` rules that match the `wanted` pairs, and none but the `allowed` ones. Both
/// have the targets of each source, by their positions in `nodes`.
pub(crate) fn cover(
    nodes: &[LabelledNode<'_>],
    wanted: &[FixedBitSet],
    allowed: &[FixedBitSet],
    rules_max: usize,
) -> Cover {
    let sides = sides(nodes, allowed);
    let candidates = candidates(&sides);
    let mut left = wanted.to_vec();
    // Gains only shrink. So a candidate is the best one if it still leads after a new count.
    let gains = candidates.iter().map(|candidate| candidate.gain(&left));
    let mut queue: BinaryHeap<_> = gains.zip((0..).map(Reverse)).collect();
    let mut chosen: Vec<Candidate<'_>> = Vec::new();
    while let Some((before, position)) = queue.pop().filter(|_| chosen.len() < rules_max) {
        let candidate = &candidates[position.0];
        let gain = candidate.gain(&left);
        if gain > 0 && gain == before {
            candidate.remove_from(&mut left);
            chosen.push(candidate.clone());
        } else if gain > 0 {
            queue.push((gain, position));
        }
    }
    drop_needless(&mut chosen, wanted);
    add_paths(&mut chosen, &mut left, &sides, rules_max);
    Cover {
        rules: chosen.iter().map(Candidate::rule).collect(),
        left_out: left.iter().map(|targets| targets.count_ones(..)).sum(),
    }
}

/// A side that a rule can have.
#[derive(Debug)]
struct NamedSet {
    side: Side,
    nodes: FixedBitSet,
    /// The targets that are allowed for all of its nodes.
    allowed: FixedBitSet,
}

impl NamedSet {
    fn may_lead_to(&self, other: &Self) -> bool {
        other.nodes.is_subset(&self.allowed)
    }

    fn is_node(&self) -> bool {
        matches!(self.side, Side::Node(_))
    }

    fn key(&self) -> Option<&str> {
        if let Side::Label(key, _) = &self.side { Some(key) } else { None }
    }
}

/// How many of these pairs lead from one set of nodes to another.
fn count(pairs: &[FixedBitSet], [from, to]: [&FixedBitSet; 2]) -> usize {
    from.ones().map(|source| pairs[source].intersection_count(to)).sum()
}

/// All nodes, the groups of each label, and each node, in this order. Of equally good rules the
/// earlier one wins, so rules name single nodes only where they must.
fn sides(nodes: &[LabelledNode<'_>], allowed: &[FixedBitSet]) -> Vec<NamedSet> {
    let mut by_key: BTreeMap<&str, BTreeMap<&str, Vec<usize>>> = BTreeMap::new();
    for (position, node) in nodes.iter().enumerate() {
        for (key, value) in node.labels.iter() {
            by_key.entry(key).or_default().entry(value).or_default().push(position);
        }
    }
    let mut members = vec![(Side::All, (0..nodes.len()).collect::<Vec<_>>())];
    for (key, values) in by_key {
        let makes_groups = values.values().any(|group| group.len() > 1);
        if makes_groups && members.len() + values.len() <= ALL_GROUPS_MAX {
            for (value, group) in values {
                members.push((Side::Label(key.to_owned(), value.to_owned()), group));
            }
        }
    }
    let mut singles: Vec<_> =
        nodes.iter().map(|node| Side::Node(node.name.clone())).zip(0..).collect();
    singles.sort_unstable();
    members.extend(singles.into_iter().map(|(side, position)| (side, vec![position])));
    members.retain(|(side, _)| can_be_written(side));
    let mut sides = Vec::new();
    for (side, group) in members {
        let mut set = NamedSet {
            side,
            nodes: FixedBitSet::with_capacity(nodes.len()),
            allowed: (0..nodes.len()).collect(),
        };
        for node in group {
            // A node has no pair with itself.
            let has_itself = set.allowed.contains(node);
            set.allowed.intersect_with(&allowed[node]);
            set.allowed.set(node, has_itself);
            set.nodes.insert(node);
        }
        sides.push(set);
    }
    sides
}

/// Names and labels may have characters that mean something else in a rule.
fn can_be_written(side: &Side) -> bool {
    let rule = Rule::between(RuleKind::Reach, side.clone(), side.clone(), false);
    Rule::parse(RuleKind::Reach, &rule.to_string()) == Ok(rule)
}

/// A rule that matches only allowed pairs.
#[derive(Clone, Debug)]
enum Candidate<'a> {
    OneWay(&'a NamedSet, &'a NamedSet),
    BothWays(&'a NamedSet, &'a NamedSet),
    /// The groups of one label.
    Same(&'a [NamedSet]),
}

/// All rules that match only allowed pairs, apart from those between two single nodes.
fn candidates(sides: &[NamedSet]) -> Vec<Candidate<'_>> {
    let mut candidates = Vec::new();
    for groups in sides.chunk_by(|one, other| one.key().is_some() && one.key() == other.key()) {
        if groups.len() > 1 && groups.iter().all(|group| group.may_lead_to(group)) {
            candidates.push(Candidate::Same(groups));
        }
    }
    for (position, one) in sides.iter().enumerate() {
        for other in sides[..=position].iter().take_while(|other| !other.is_node()) {
            let (there, back) = (one.may_lead_to(other), other.may_lead_to(one));
            candidates.extend(there.then_some(Candidate::OneWay(one, other)));
            candidates.extend(back.then_some(Candidate::OneWay(other, one)));
            let is_mutual = there && back && one.side != other.side;
            candidates.extend(is_mutual.then_some(Candidate::BothWays(one, other)));
        }
    }
    candidates
}

impl Candidate<'_> {
    /// Its sources and targets. A pair may be in several of them.
    fn directions(&self) -> Vec<[&FixedBitSet; 2]> {
        match self {
            Self::OneWay(from, to) => vec![[&from.nodes, &to.nodes]],
            Self::BothWays(one, other) => {
                vec![[&one.nodes, &other.nodes], [&other.nodes, &one.nodes]]
            }
            Self::Same(groups) => groups.iter().map(|group| [&group.nodes; 2]).collect(),
        }
    }

    /// How many of these pairs it matches.
    fn gain(&self, pairs: &[FixedBitSet]) -> usize {
        let counted: usize = self.directions().into_iter().map(|way| count(pairs, way)).sum();
        let Self::BothWays(one, other) = self else { return counted };
        counted - count(pairs, [&(&one.nodes & &other.nodes); 2])
    }

    fn remove_from(&self, pairs: &mut [FixedBitSet]) {
        for [from, to] in self.directions() {
            from.ones().for_each(|source| pairs[source].difference_with(to));
        }
    }

    fn rule(&self) -> Rule {
        let kind = RuleKind::Reach;
        match self {
            Self::OneWay(from, to) => {
                Rule::between(kind, from.side.clone(), to.side.clone(), from.side == to.side)
            }
            Self::BothWays(one, other) => {
                Rule::between(kind, one.side.clone(), other.side.clone(), true)
            }
            Self::Same(groups) => Rule::same(kind, groups[0].key().unwrap_or_default()),
        }
    }
}

/// Drops the rules whose pairs the other rules match as well.
fn drop_needless(chosen: &mut Vec<Candidate<'_>>, wanted: &[FixedBitSet]) {
    for position in (0..chosen.len()).rev() {
        let mut left = wanted.to_vec();
        let others = chosen[..position].iter().chain(&chosen[position + 1..]);
        others.for_each(|other| other.remove_from(&mut left));
        if chosen[position].gain(&left) == 0 {
            chosen.remove(position);
        }
    }
}

/// Adds a rule for each pair that is `left`, while there is room.
fn add_paths<'a>(
    chosen: &mut Vec<Candidate<'a>>,
    left: &mut [FixedBitSet],
    sides: &'a [NamedSet],
    rules_max: usize,
) {
    let singles = sides.iter().filter(|set| set.is_node());
    let singles: Vec<_> = singles.filter_map(|set| Some((set.nodes.minimum()?, set))).collect();
    for &(source, from) in &singles {
        for &(target, to) in &singles {
            if chosen.len() >= rules_max {
                return;
            }
            let path = match (left[source].contains(target), left[target].contains(source)) {
                (true, true) => Candidate::BothWays(from, to),
                (true, false) => Candidate::OneWay(from, to),
                (false, _) => continue,
            };
            path.remove_from(left);
            chosen.push(path);
        }
    }
}
