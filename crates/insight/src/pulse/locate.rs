//! Finds the location that best explains what went wrong on some held connections.

use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};

use super::sources::Mesh;
use super::view::Location;
use crate::model::MODEL;

/// The results of one connection.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Trials {
    pub(super) bad: f64,
    pub(super) all: f64,
    /// The share that goes wrong without a further cause.
    pub(super) chance: f64,
}

impl Trials {
    /// One result, or none.
    pub(super) fn one(is_bad: Option<bool>, chance: f64) -> Self {
        Self { bad: (is_bad == Some(true)).into(), all: is_bad.is_some().into(), chance }
    }
}

/// Which connections of a location are affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    Both,
    From,
    To,
}

/// The best explanation.
#[derive(Debug)]
pub(super) struct Located {
    pub(super) location: Location,
    pub(super) direction: Direction,
    /// Its connections that have a result, as indexes of the direct ones.
    pub(super) edges: Vec<usize>,
    /// The share of their results that are bad.
    pub(super) rate: f64,
    /// Its evidence beyond its price.
    pub(super) value: f64,
    /// Its lead over the best other location that explains most of the same results.
    pub(super) lead: f64,
    /// The share of the results of all other connections that are bad.
    pub(super) rate_elsewhere: f64,
    /// The evidence that these two shares differ.
    pub(super) contrast: f64,
    /// Whether about as many of its connections are affected as its rate predicts.
    pub(super) is_even: bool,
}

/// Of two with the same value, the earlier one is named.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shape<'a> {
    Node(usize),
    Label(&'a str, &'a str),
    Between(&'a str),
    Everywhere,
    Path([usize; 2]),
    Nodes(Vec<usize>),
}

struct Candidate<'a> {
    shape: Shape<'a>,
    direction: Direction,
    price: f64,
    edges: Vec<usize>,
}

/// All locations of a mesh. They are listed only if something went wrong.
pub(super) struct Locations<'a> {
    pub(super) mesh: &'a Mesh<'a>,
    candidates: OnceCell<Vec<Candidate<'a>>>,
}

impl<'a> Locations<'a> {
    pub(super) fn of(mesh: &'a Mesh<'a>) -> Self {
        Self { mesh, candidates: OnceCell::new() }
    }

    /// The price of naming a node.
    pub(super) fn name_price(&self) -> f64 {
        (self.mesh.nodes.len() as f64).ln()
    }

    /// Explains the results of the direct connections. `None` if chance does.
    pub(super) fn best(&self, trials: &[Trials], has_direction: bool) -> Option<Located> {
        if trials.iter().map(|of| of.bad).sum::<f64>() < 2.0 {
            return None;
        }
        let by_chance: Vec<_> =
            trials.iter().map(|of| likelihood(of.bad, of.all, of.chance)).collect();
        let sum = |edges: &[usize], part: fn(&Trials) -> f64| -> f64 {
            edges.iter().map(|edge| part(&trials[*edge])).sum()
        };
        let value = |Candidate { edges, price, .. }: &Candidate<'_>| {
            let (bad, all) = (sum(edges, |of| of.bad), sum(edges, |of| of.all));
            (bad > sum(edges, |of| of.all * of.chance)).then(|| {
                let without: f64 = edges.iter().map(|edge| by_chance[*edge]).sum();
                likelihood(bad, all, (bad / all).min(1.0 - MODEL.misfit_max)) - without - price
            })
        };
        let unnamed = self.unnamed_group(trials);
        let all = self.candidates.get_or_init(|| self.list()).iter().chain(&unnamed);
        let all = all.filter(|of| has_direction || of.direction == Direction::Both);
        let mut valued: Vec<_> = all.filter_map(|of| Some((value(of)?, of))).collect();
        valued.sort_by(|one, other| other.0.total_cmp(&one.0));
        let &(value, best) = valued.first().filter(|(value, _)| *value >= MODEL.explains)?;

        let edges: Vec<_> =
            best.edges.iter().copied().filter(|edge| trials[*edge].all > 0.0).collect();
        let bad = sum(&edges, |of| of.bad);
        let is_rival = |other: &Candidate<'_>| {
            let shared = other.edges.iter().filter(|edge| edges.binary_search(edge).is_ok());
            other.shape != best.shape
                && other.edges != best.edges
                && shared.map(|edge| trials[*edge].bad).sum::<f64>() * 2.0 > bad
        };
        let rival =
            valued.iter().find(|(_, other)| is_rival(other)).map_or(0.0, |(value, _)| *value);
        let rate = bad / sum(&edges, |of| of.all);
        let predicted: f64 =
            edges.iter().map(|edge| 1.0 - (1.0 - rate).powf(trials[*edge].all)).sum();
        let is_even = sum(&edges, |of| of.bad.min(1.0)) >= MODEL.most * predicted;
        let (location, direction) = (self.location(&best.shape), best.direction);
        let own = (bad, sum(&edges, |of| of.all));
        let both = trials.iter().fold((0.0, 0.0), |sum, of| (sum.0 + of.bad, sum.1 + of.all));
        let elsewhere = (both.0 - own.0, both.1 - own.1);
        let share = |(bad, all): (f64, f64)| {
            (bad / all.max(1.0)).clamp(MODEL.pulse_by_chance_min, 1.0 - MODEL.misfit_max)
        };
        let fitted = |of: (f64, f64)| likelihood(of.0, of.1, share(of));
        Some(Located {
            location,
            direction,
            edges,
            rate,
            value,
            lead: value - rival,
            rate_elsewhere: share(elsewhere),
            contrast: fitted(own) + fitted(elsewhere) - fitted(both),
            is_even,
        })
    }

    fn list(&self) -> Vec<Candidate<'a>> {
        let nodes = &self.mesh.nodes;
        let labels = |node: usize| &nodes[node].record.labels;
        let mut sizes: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
        for (key, value) in (0..nodes.len()).flat_map(|node| labels(node).iter()) {
            *sizes.entry(key).or_default().entry(value).or_default() += 1;
        }
        sizes.retain(|_, values| values.values().any(|size| *size > 1));
        let mut all: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (index, edge) in self.mesh.direct.iter().enumerate() {
            let mut add = |shape, direction| all.entry((shape, direction)).or_default().push(index);
            let [from, to] = edge.ends;
            add(Shape::Path([from.min(to), from.max(to)]), Direction::Both);
            // With two nodes, nothing tells a node from the path.
            if nodes.len() <= 2 {
                continue;
            }
            add(Shape::Everywhere, Direction::Both);
            for (node, other, direction) in [(from, to, Direction::From), (to, from, Direction::To)]
            {
                let mut shapes = vec![Shape::Node(node)];
                for (key, value) in labels(node)
                    .iter()
                    .filter(|(key, value)| labels(other).value(key) != Some(value))
                {
                    let Some(values) = sizes.get(key) else { continue };
                    if (2..nodes.len() - 1).contains(&values[value]) {
                        shapes.push(Shape::Label(key, value));
                    }
                    if values.len() > 2 && direction == Direction::From {
                        add(Shape::Between(key), Direction::Both);
                    }
                }
                for shape in shapes {
                    add(shape.clone(), direction);
                    add(shape, Direction::Both);
                }
            }
        }
        let candidate = |((shape, direction), edges): ((Shape<'a>, _), _)| {
            let price = match shape {
                Shape::Everywhere => 0.0,
                Shape::Between(_) => 1.0,
                Shape::Label(key, _) => 1.0 + (sizes[key].len() as f64).ln(),
                Shape::Node(_) => self.name_price(),
                Shape::Path(_) | Shape::Nodes(_) => 2.0 * self.name_price(),
            };
            Candidate {
                shape,
                direction,
                price: price + f64::from(direction != Direction::Both),
                edges,
            }
        };
        all.into_iter().map(candidate).collect()
    }

    /// Divides the nodes so that bad connections lead to the other side, and good ones do not.
    fn unnamed_group(&self, trials: &[Trials]) -> Option<Candidate<'a>> {
        let (count, direct) = (self.mesh.nodes.len(), &self.mesh.direct);
        let mut neighbours = vec![Vec::new(); count];
        for (edge, of) in direct.iter().zip(trials).filter(|(_, of)| of.all > 0.0) {
            let is_bad = of.bad > of.all * of.chance;
            neighbours[edge.ends[0]].push((edge.ends[1], is_bad));
            neighbours[edge.ends[1]].push((edge.ends[0], is_bad));
        }
        let mut sides = vec![None; count];
        let mut waiting =
            VecDeque::from([(neighbours.iter().position(|of| !of.is_empty())?, false)]);
        while let Some((node, side)) = waiting.pop_front() {
            sides[node].get_or_insert(side);
            // A good connection is the stronger evidence, so it decides first.
            for (next, is_bad) in std::mem::take(&mut neighbours[node]) {
                match is_bad {
                    true => waiting.push_back((next, !side)),
                    false => waiting.push_front((next, side)),
                }
            }
        }
        let side = |side| (0..count).filter(|node| sides[*node] == Some(side)).collect::<Vec<_>>();
        let nodes = std::cmp::min_by_key(side(false), side(true), Vec::len);
        let crosses = |edge: &usize| sides[direct[*edge].ends[0]] != sides[direct[*edge].ends[1]];
        (nodes.len() > 1).then(|| Candidate {
            price: (nodes.len() as f64 * self.name_price()).min(count as f64 * 2_f64.ln()),
            shape: Shape::Nodes(nodes),
            direction: Direction::Both,
            edges: (0..direct.len()).filter(crosses).collect(),
        })
    }

    fn location(&self, shape: &Shape<'_>) -> Location {
        let name = |node: usize| self.mesh.name(node).clone();
        match shape {
            Shape::Node(node) => Location::Node(name(*node)),
            Shape::Label(key, value) => {
                let nodes =
                    self.mesh.nodes.iter().filter(|of| of.record.labels.value(key) == Some(value));
                Location::Group(
                    Some(format!("{key}={value}")),
                    nodes.map(|of| of.record.name.clone()).collect(),
                )
            }
            Shape::Between(key) => Location::Between((*key).to_owned()),
            Shape::Everywhere => Location::Everywhere,
            Shape::Path(ends) => Location::Path(ends.map(name)),
            Shape::Nodes(nodes) => Location::Group(None, nodes.iter().copied().map(name).collect()),
        }
    }
}

/// The logarithm of the probability of these results.
fn likelihood(bad: f64, all: f64, rate: f64) -> f64 {
    if all > 0.0 { bad * rate.ln() + (all - bad) * (1.0 - rate).ln() } else { 0.0 }
}
