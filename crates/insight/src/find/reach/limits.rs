//! Pairs that exceed the limits which a rule states.
//!
//! A round trip is judged for each pair, from the latest probe in each frame. A low loss needs far
//! more probes than one pair has. So it is judged for all pairs of the rule together, and for those
//! of the node that loses most.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::reach::Rule;
use canary_core::{Snapshot, State, Time, Version};
use fixedbitset::FixedBitSet;

use super::{RulePairs, pairs_of};
use crate::model::limits::{EXCESS_LASTS_MIN, LASTS_MIN};
use crate::model::{Layer, MODEL, nats};
use crate::read::attempts::FlawedAttempt;
use crate::read::empty;
use crate::read::matrix::{Index, Matrix};
use crate::track::Tracker;
use crate::types::clock::wall;
use crate::types::facts::Statement;
use crate::types::facts::reach::{Exceeded, Excess, ReachProblem};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Pairs};

/// A slow probe adds 1 to the score of its pair, and any other takes off this. So more than two
/// thirds of the probes must be slow.
const FAST_WEIGHT: u8 = 2;
/// From this score on, a pair exceeds its limit. It does so until the score is 0 again.
const SCORE_MAX: u8 = 6;
/// Lost packets are counted in periods of this length.
const PERIOD: Duration = Duration::from_secs(30);
/// A loss lasts if so many periods exceed the limit. It goes on while the latest so many do.
const PERIODS_MIN: usize = 4;

/// The pairs that are slower than their limits.
#[derive(Debug, Default)]
pub(super) struct Excesses {
    slow: BTreeMap<RulePair, SlowPair>,
    /// The version of the latest frame that was read of each source.
    read: BTreeMap<Index, Version>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RulePair {
    rule: usize,
    source: Index,
    target: Index,
}

#[derive(Clone, Copy, Debug)]
struct SlowPair {
    since: Time,
    /// When its latest slow probe was read.
    latest: Time,
    /// The round trip of that probe.
    rtt: Duration,
    score: u8,
    has_lasted: bool,
}

/// The probes of some pairs in one period.
#[derive(Clone, Copy, Debug, Default)]
struct Probes {
    all: f64,
    /// Those that lost a packet or failed.
    bad: f64,
}

impl Excesses {
    /// Reads the round trips in the new frames of all sources that have a limit.
    pub(super) fn read(&mut self, matrix: &Matrix, snapshot: &Snapshot) {
        let mut read = BTreeMap::new();
        let mut slow = BTreeMap::new();
        for (position, rule) in matrix.required().rules().all().iter().enumerate() {
            let Some(limit) = rule.limits().rtt else { continue };
            for pairs in pairs_of(position, matrix) {
                let RulePairs { source, node, .. } = pairs;
                let row = match snapshot.member(node.name()) {
                    Some(member) => member.row.as_deref(),
                    None => snapshot.own_row.as_deref(),
                };
                let earlier = self.of_source(position, source);
                slow.extend(earlier.filter(|(pair, _)| pairs.targets.contains(pair.target)));
                let Some(row) = row else { continue };
                read.insert(source, row.frame().version());
                if self.read.get(&source) == Some(&row.frame().version()) {
                    continue;
                }
                for view in row.cells() {
                    let target = matrix.index(view.target).filter(|at| pairs.targets.contains(*at));
                    if let (Some(target), State::Ok { total, request, .. }) =
                        (target, view.cell.state)
                    {
                        let rtt = node.row_data.round_trip(total, request);
                        let pair = RulePair { rule: position, source, target };
                        add_probe(&mut slow, pair, (rtt > limit).then_some(rtt), matrix.now());
                    }
                }
            }
        }
        *self = Self { slow, read };
    }

    fn of_source(&self, rule: usize, source: Index) -> impl Iterator<Item = (RulePair, SlowPair)> {
        let pairs =
            RulePair { rule, source, target: 0 }..RulePair { rule, source, target: Index::MAX };
        self.slow.range(pairs).map(|(pair, slow)| (*pair, *slow))
    }

    /// The targets to which the latest probes of a source were slower than a rule allows.
    pub(super) fn targets(&self, rule: usize, source: Index, matrix: &Matrix) -> FixedBitSet {
        let mut targets = empty(matrix);
        targets.extend(self.of_source(rule, source).map(|(pair, _)| pair.target));
        targets
    }

    /// At most one finding for each limit of each rule.
    pub(super) fn findings(
        &self,
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (position, rule) in matrix.required().rules().all().iter().enumerate() {
            let is_loss_open = tracker.is_open(&Key::rule_loss(rule.id()));
            let found =
                [self.rtt_excess(position, matrix), loss(position, rule, is_loss_open, matrix)];
            findings
                .extend(found.into_iter().flatten().map(|of| of.finding(rule, matrix, snapshot)));
        }
        findings
    }

    fn rtt_excess(&self, rule: usize, matrix: &Matrix) -> Option<FoundExcess> {
        let of_rule = self.slow.iter().filter(|(pair, _)| pair.rule == rule);
        if !of_rule.clone().any(|(_, slow)| slow.has_lasted) {
            return None;
        }
        // The first message also names the pairs that are only one or two frames behind.
        let slow = of_rule.filter(|(_, slow)| slow.has_lasted || slow.score >= SCORE_MAX / 2);
        let mut rtts: Vec<_> = slow.clone().map(|(_, slow)| slow.rtt).collect();
        rtts.sort_unstable();
        Some(FoundExcess {
            exceeded: Exceeded::Rtt(rtts[rtts.len() / 2]),
            since: slow.clone().map(|(_, slow)| slow.since).min()?,
            latest: slow.clone().map(|(_, slow)| slow.latest).max()?,
            pairs: slow.map(|(pair, _)| [pair.source, pair.target]).collect(),
            all: count_pairs(rule, matrix),
        })
    }
}

/// Adds one probe to the score of its pair. `slow` is its round trip, if that exceeds the limit.
fn add_probe(
    pairs: &mut BTreeMap<RulePair, SlowPair>,
    pair: RulePair,
    slow: Option<Duration>,
    now: Time,
) {
    if let Some(rtt) = slow {
        let first = SlowPair { since: now, latest: now, rtt, score: 0, has_lasted: false };
        let known = pairs.entry(pair).or_insert(first);
        known.latest = now;
        known.rtt = rtt;
        known.score = SCORE_MAX.min(known.score + 1);
        known.has_lasted |= known.score == SCORE_MAX && now.since(known.since) >= EXCESS_LASTS_MIN;
    } else if let Some(known) = pairs.get_mut(&pair) {
        known.score = known.score.saturating_sub(FAST_WEIGHT);
        if known.score == 0 {
            pairs.remove(&pair);
        }
    }
}

fn count_pairs(rule: usize, matrix: &Matrix) -> usize {
    pairs_of(rule, matrix).iter().map(|pairs| pairs.targets.count_ones(..)).sum()
}

/// The lasting loss beyond the limit of a rule: of all its pairs, or else of those of one node.
fn loss(position: usize, rule: &Rule, is_open: bool, matrix: &Matrix) -> Option<FoundExcess> {
    let limit = rule.limits().loss()?;
    let mut sources = pairs_of(position, matrix);
    for RulePairs { node, targets, .. } in &mut sources {
        // Pairs that fail each time are an outage.
        targets.intersect_with(&node.row_data.known);
        node.row_data.failing.iter().for_each(|pair| targets.remove(pair.target as usize));
    }
    let all = count_pairs(position, matrix);
    if let Some(found) = lasting_loss(&sources, limit, is_open, matrix) {
        return Some(FoundExcess { all, ..found });
    }
    let mut lost = vec![0; matrix.len()];
    for pairs in &sources {
        for attempt in bad_attempts(pairs) {
            lost[pairs.source] += 1;
            lost[attempt.target as usize] += 1;
        }
    }
    let worst = (0..lost.len()).max_by_key(|node| lost[*node])?;
    for RulePairs { targets, .. } in sources.iter_mut().filter(|pairs| pairs.source != worst) {
        let has_worst = targets.contains(worst);
        targets.clear();
        targets.set(worst, has_worst);
    }
    Some(FoundExcess { all, ..lasting_loss(&sources, limit, is_open, matrix)? })
}

fn bad_attempts<'a>(pairs: &'a RulePairs<'_>) -> impl Iterator<Item = &'a FlawedAttempt> {
    pairs.node.row_data.attempts.flawed.iter().filter(|attempt| {
        attempt.layer() == Layer::Lossy && pairs.targets.contains(attempt.target as usize)
    })
}

fn periods_ago(at: Time, matrix: &Matrix) -> usize {
    matrix.now().since(at).div_duration_f64(PERIOD) as usize
}

/// Tests whether some pairs lose more than a share of their packets.
fn lasting_loss(
    sources: &[RulePairs<'_>],
    limit: f64,
    is_open: bool,
    matrix: &Matrix,
) -> Option<FoundExcess> {
    let mut periods: BTreeMap<usize, Probes> = BTreeMap::new();
    let (mut pairs, mut times) = (BTreeSet::new(), BTreeSet::new());
    for source in sources {
        let targets = source.targets.count_ones(..) as f64;
        for frame in &source.node.row_data.attempts.spans {
            periods.entry(periods_ago(frame.to, matrix)).or_default().all +=
                frame.per_pair * targets;
        }
        for attempt in bad_attempts(source) {
            periods.entry(periods_ago(attempt.at, matrix)).or_default().bad += 1.0;
            pairs.insert([source.source, attempt.target as usize]);
            times.insert(attempt.at);
        }
    }
    let packets = f64::from(2 * sources.first()?.node.row_data.round_trips());
    let share_max = 1.0 - (1.0 - limit).powf(packets);
    let whole = Probes::sum(periods.values());
    let recent = Probes::sum(periods.range(..PERIODS_MIN).map(|(_, probes)| probes));
    let exceeding = periods.values().filter(|probes| probes.share() > share_max).count();
    let begins = exceeding >= PERIODS_MIN
        && whole.nats_beyond(share_max) >= MODEL.lead_sure
        && recent.nats_beyond(share_max) >= MODEL.explains;
    let goes_on = is_open && recent.share() > share_max;
    (begins || goes_on).then_some(FoundExcess {
        exceeded: Exceeded::Loss(1.0 - (1.0 - recent.share()).powf(packets.recip())),
        since: *times.first()?,
        latest: *times.last()?,
        pairs: pairs.into_iter().collect(),
        all: 0,
    })
}

impl Probes {
    fn sum<'a>(periods: impl Iterator<Item = &'a Self>) -> Self {
        periods
            .fold(Self::default(), |sum, of| Self { all: sum.all + of.all, bad: sum.bad + of.bad })
    }

    fn share(self) -> f64 {
        (self.bad / self.all.max(1.0)).min(0.99)
    }

    /// The evidence that more than a share of the probes go wrong.
    fn nats_beyond(self, share_max: f64) -> f64 {
        if self.share() > share_max {
            nats(self.bad, self.all, self.share(), share_max)
        } else {
            0.0
        }
    }
}

/// Some pairs of a rule that exceed one of its limits.
struct FoundExcess {
    exceeded: Exceeded,
    since: Time,
    /// The time of the latest bad probe.
    latest: Time,
    /// The source and the target of each.
    pairs: Vec<[Index; 2]>,
    /// The number of all pairs of the rule.
    all: usize,
}

impl FoundExcess {
    fn finding(self, rule: &Rule, matrix: &Matrix, snapshot: &Snapshot) -> Finding {
        let mut listed: Vec<_> =
            self.pairs.iter().filter_map(|pair| matrix.named_pair(*pair)).collect();
        listed.sort_unstable();
        let (key, kind) = match self.exceeded {
            Exceeded::Rtt(_) => (Key::rule_rtt(rule.id()), Kind::RttLimitExceeded),
            Exceeded::Loss(_) => (Key::rule_loss(rule.id()), Kind::LossLimitExceeded),
        };
        let (culprit, pairs) = (Culprit::from_pairs(&listed), Pairs::around(&listed));
        let excess = Excess { rule: rule.clone(), exceeded: self.exceeded, listed, all: self.all };
        Finding {
            key,
            since: Some(wall(self.since, snapshot.now)),
            last_sign: Some(wall(self.latest, snapshot.now)),
            lasts_min: LASTS_MIN,
            pairs,
            ..Finding::new(kind, culprit, Statement::Reach(ReachProblem::Excess(excess)))
        }
    }
}
