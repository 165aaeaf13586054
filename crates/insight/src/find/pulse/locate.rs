//! Finds the location that best explains what went wrong on some held connections.
//!
//! Each direct connection has good and bad results, its [`Trials`]. A candidate location assumes
//! that its connections share one rate of bad results, and that all others go wrong only by chance.
//! Its *value* is the evidence for this in nats, minus its price. The highest value wins.

mod candidates;
mod trials;

use std::cell::OnceCell;

pub(super) use self::candidates::node_price;
use self::candidates::{CandidateLocation, LocationShape};
use self::trials::TrialSum;
pub(super) use self::trials::{RATE_MAX, Trials};
use super::graph::ConnectionGraph;
use crate::model::MODEL;
use crate::types::facts::pulse::{Direction, Location};

/// A single bad result is always left to chance.
const BAD_RESULTS_MIN: f64 = 2.0;

/// The results that are explained. The more there are, the finer is the location that they show.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    /// One stall. It affects both directions.
    Stall,
    /// One result of each connection: a cut, or its bursts. It may affect only one direction.
    Connections,
    /// Single beats. They also show the line between two groups.
    Beats,
}

impl Subject {
    fn shows(self, candidate: &CandidateLocation<'_>) -> bool {
        let is_line = matches!(candidate.shape, LocationShape::Line { .. });
        match self {
            Self::Stall => !is_line && candidate.direction == Direction::Both,
            Self::Connections => !is_line,
            Self::Beats => true,
        }
    }
}

/// The best explanation.
#[derive(Debug)]
pub(super) struct LocatedCause {
    pub(super) location: Location,
    /// The labels of its two sides, if it is a line between groups.
    pub(super) labels: Option<[String; 2]>,
    pub(super) direction: Direction,
    /// Its connections that have a result, as sorted indexes of the direct ones.
    pub(super) edges: Vec<usize>,
    /// The share of their results that are bad.
    pub(super) rate: f64,
    /// Its evidence beyond its price, in nats.
    pub(super) value: f64,
    /// Its lead over the best other location that explains most of the same results.
    pub(super) lead: f64,
    /// The share of the results of all other connections that are bad.
    pub(super) rate_elsewhere: f64,
    /// Whether about as many of its connections are affected as its rate predicts.
    pub(super) is_even: bool,
}

/// Locates faults in one graph.
pub(super) struct Locator<'a> {
    pub(super) graph: &'a ConnectionGraph<'a>,
    /// They are listed only if something went wrong.
    named: OnceCell<Vec<CandidateLocation<'a>>>,
}

struct RatedLocation<'a> {
    candidate: &'a CandidateLocation<'a>,
    value: f64,
}

impl<'a> Locator<'a> {
    pub(super) fn new(graph: &'a ConnectionGraph<'a>) -> Self {
        Self { graph, named: OnceCell::new() }
    }

    /// Explains the results of the direct connections, which have the same order as these. `None`
    /// if chance explains them.
    pub(super) fn best(&self, trials: &[Trials], subject: Subject) -> Option<LocatedCause> {
        let total = TrialSum::new(trials.iter());
        if total.bad < BAD_RESULTS_MIN {
            return None;
        }
        let named = self.named.get_or_init(|| candidates::named(self.graph));
        let unnamed = candidates::unnamed_group(self.graph, trials);
        let ranking = rank(named.iter().chain(&unnamed), trials, subject);
        let best = ranking.first().filter(|best| best.value >= MODEL.explains)?;

        let mut edges = best.candidate.edges.clone();
        edges.retain(|edge| trials[*edge].all > 0.0);
        let inside = TrialSum::new(select(trials, &edges));
        let elsewhere = total.without(inside);
        let rival = ranking.iter().find(|other| {
            other.candidate.shape != best.candidate.shape
                && other.candidate.edges != best.candidate.edges
                && shared_bad(other.candidate, &edges, trials) * 2.0 > inside.bad
        });
        Some(LocatedCause {
            location: best.candidate.shape.to_location(self.graph),
            labels: best.candidate.shape.labels(),
            direction: best.candidate.direction,
            rate: inside.rate(),
            value: best.value,
            lead: best.value - rival.map_or(0.0, |rival| rival.value),
            rate_elsewhere: elsewhere.limited_rate(),
            is_even: is_even(&edges, trials, inside.rate()),
            edges,
        })
    }
}

/// The candidates that have more bad results than chance explains, the best first.
fn rank<'a>(
    candidates: impl Iterator<Item = &'a CandidateLocation<'a>>,
    trials: &[Trials],
    subject: Subject,
) -> Vec<RatedLocation<'a>> {
    let by_chance: Vec<_> = trials.iter().map(Trials::likelihood_by_chance).collect();
    let mut ranking = Vec::new();
    for candidate in candidates {
        if !subject.shows(candidate) {
            continue;
        }
        let sum = TrialSum::new(select(trials, &candidate.edges));
        let bad_by_chance: f64 = select(trials, &candidate.edges).map(Trials::bad_by_chance).sum();
        if sum.bad > bad_by_chance {
            let with_cause = sum.likelihood(sum.rate().min(RATE_MAX));
            let without_cause: f64 = candidate.edges.iter().map(|edge| by_chance[*edge]).sum();
            let value = with_cause - without_cause - candidate.price;
            ranking.push(RatedLocation { candidate, value });
        }
    }
    ranking.sort_by(|one, other| other.value.total_cmp(&one.value));
    ranking
}

fn select<'a>(trials: &'a [Trials], edges: &'a [usize]) -> impl Iterator<Item = &'a Trials> {
    edges.iter().map(|edge| &trials[*edge])
}

/// How many bad results of these sorted edges a candidate includes.
fn shared_bad(candidate: &CandidateLocation<'_>, edges: &[usize], trials: &[Trials]) -> f64 {
    let shared = candidate.edges.iter().filter(|edge| edges.binary_search(edge).is_ok());
    shared.map(|edge| trials[*edge].bad).sum()
}

/// Whether about as many of these edges have a bad result as the rate predicts.
fn is_even(edges: &[usize], trials: &[Trials], rate: f64) -> bool {
    let predicted: f64 = select(trials, edges).map(|one| 1.0 - (1.0 - rate).powf(one.all)).sum();
    let affected: f64 = select(trials, edges).map(|one| one.bad.min(1.0)).sum();
    affected >= MODEL.most * predicted
}
