//! The findings about attempts that go wrong now and then: they lose packets, fail, or are slow.

use canary_core::limits::SLOW_MIN;

use super::{Scene, observer_key};
use crate::detail::one_way::losing_side;
use crate::evidence::block::{Block, Direction};
use crate::evidence::counts::{AttemptCounts, TargetAndStep};
use crate::evidence::matrix::NodeState;
use crate::incident::finding::{Finding, key};
use crate::incident::summary::{FailureSummary, Rates};
use crate::incident::{Confidence, Culprit, Kind};
use crate::model::{Layer, MODEL, STEPS, evidence};
use crate::search::cause::Cause;
use crate::search::lateness::Lateness;
use crate::search::rates::RatedCause;

impl Scene<'_> {
    /// The finding of a cause that is not over.
    pub(crate) fn rated(
        &self,
        found: &RatedCause,
        summary: FailureSummary,
        counts: &AttemptCounts<'_>,
    ) -> Option<Finding> {
        let (host, is_confirmed) =
            match (Lateness::classify(&found.block, &found.fit, counts), found.cause.node()) {
                (Lateness::None, _) => return self.of_network(found, summary, counts),
                (Lateness::OneHost(host), _) => (host, true),
                (Lateness::Common, Some(host)) => (host, false),
                // Many busy hosts are no incident, but they do not show that an open one is over.
                (Lateness::Common, None) => {
                    return Some(Finding {
                        is_due: false,
                        ..self.of_network(found, summary, counts)?
                    });
                }
            };
        let (name, block) =
            (self.evidence.matrix.node(host)?.name(), Cause::Node(host).block(self.evidence));
        let blamed = (Kind::ObserverUnreliable, Culprit::Node(name.clone()), &block);
        let mut finding = self.counted(found, blamed, &summary, counts);
        finding.key = observer_key(name);
        finding.is_due &= match is_confirmed {
            true => found.value + MODEL.lead >= MODEL.opens,
            false => found.value >= 2.0 * MODEL.opens && found.lead >= MODEL.lead,
        };
        Some(finding)
    }

    /// The finding with the counts of a cause. It is due if the cause goes on, and users notice it.
    fn counted(
        &self,
        found: &RatedCause,
        (kind, culprit, block): (Kind, Culprit, &Block),
        summary: &FailureSummary,
        counts: &AttemptCounts<'_>,
    ) -> Finding {
        let Rates { bad, failed, failing, lasted, slow, usual, .. } = summary.rates;
        let RatedCause { cause, fit, .. } = found;
        let is_slow = self.evidence.layer == Layer::Slow;
        let sources = block
            .directions()
            .flat_map(|Direction { from, to }| from.ones().map(move |source| (source, to)));
        let all: usize =
            sources.map(|(source, to)| to.intersection_count(&counts.measured[source])).sum();
        let pairs = (summary.pairs.min(all), all.saturating_sub(summary.pairs));
        let mut finding = self.finding(cause, (kind, culprit, block), summary, pairs);
        let what = match self.evidence.layer {
            Layer::Slow => "were slow",
            Layer::Large => "lost large packets after earlier ones had arrived",
            Layer::Failing | Layer::Lossy => "lost a packet or failed",
        };
        let when = if fit.has_returned() { ", without the calm times in between" } else { "" };
        finding.evidence.push(format!(
            "{} of {:.0} probes {what}{when}",
            fit.bad,
            fit.all.max(fit.bad)
        ));
        let exceeds = |share: f64, healthy: f64| {
            share > healthy
                && evidence(share * fit.all, fit.all, share.min(0.99), healthy) >= MODEL.lead
        };
        // A loss in one direction hits fewer packets of an attempt.
        let is_one_way = !is_slow && losing_side(block, summary.since, self.evidence).is_some();
        let exposed =
            if is_one_way { MODEL.packets_one_way / MODEL.packets_both_ways } else { 1.0 };
        let matters = match self.evidence.layer {
            Layer::Large => true,
            Layer::Slow => slow.saturating_sub(usual).mul_f64(bad) >= SLOW_MIN,
            _ => exceeds(bad, MODEL.healthy_max * exposed) || exceeds(failed, MODEL.healthy_min),
        };
        // An outage that was just too short for an incident does not show that failures come back.
        let lasts = MODEL.lasts + self.evidence.together() * u32::from(2.0 * failed > bad);
        // Pairs that have not worked since they began to fail are the subject of another layer.
        let goes_on = lasted >= lasts && fit.goes_on() && (is_slow || 2.0 * failing < bad);
        // Recoveries are published at once, and counts later. So they show the end of an outage first.
        let is_repaired =
            failed > MODEL.fails_by_chance_max && failing == 0.0 && !fit.has_returned();
        let goes_on = goes_on && !is_repaired;
        finding.is_due = matters && goes_on;
        finding
    }

    /// Whether too few attempts went wrong to show that paths inside zones without a label work.
    fn may_hide_groups(&self, found: &RatedCause) -> bool {
        let nodes = self.evidence.all.count_ones(..) as f64;
        let groups = MODEL.unnamed_groups;
        let nats = found.fit.bad * (groups / (groups - 1.0)).ln() - nodes * groups.ln();
        self.groups.is_empty() && nats < MODEL.opens + MODEL.lead_sure
    }

    /// The finding that blames the network. Its confidence is the lead of the cause.
    fn of_network(
        &self,
        found: &RatedCause,
        mut summary: FailureSummary,
        counts: &AttemptCounts<'_>,
    ) -> Option<Finding> {
        let (cause, lasted) = (&found.cause, summary.rates.lasted);
        let (_, both_ways, _) = self.classify(cause, &summary)?;
        let seen = one_way(found, counts).unwrap_or_else(|| cause.clone());
        let (kind, culprit, block) = self.classify(&seen, &summary)?;
        let is_slow = self.evidence.layer == Layer::Slow;
        if !summary.rates.fails_often {
            summary.kinds.clear();
        }
        let mut finding = self.counted(found, (kind, culprit, &block), &summary, counts);
        finding.key = key(self.evidence.layer, &both_ways);
        // Only their own rows show whether hosts are starved, and to which group without a label
        // they belong.
        let has_no_label = match cause {
            Cause::Block(block) => !self.groups.has_name(block.smaller_side()),
            _ => cause.is_between_unnamed_groups(),
        };
        let is_known = !is_slow && !has_no_label || is_reported(found, counts);
        // Groups that are free to take any shape also fit the errors of the model.
        let misfit =
            if cause.is_between_unnamed_groups() { MODEL.misfit_max * found.value } else { 0.0 };
        let is_decided =
            found.lead >= MODEL.lead + misfit && is_known || lasted >= MODEL.undecided_max;
        // The attempts of one source come in batches, so a wider fault hits some sources harder.
        let opens = if found.is_within_another { 2.0 * MODEL.opens } else { MODEL.opens };
        finding.is_due &= found.value >= opens && is_decided;
        let rival = found.rival.as_ref().and_then(|rival| self.classify(rival, &summary));
        let rival = rival.map_or_else(|| "chance".to_owned(), |(_, culprit, _)| fault_of(&culprit));
        if found.lead < MODEL.lead {
            finding.doubt(Confidence::Low, &format!("{rival} explains it almost as well"));
            finding.sentence.insert(&format!("it may be {rival} instead"));
        } else if found.lead < MODEL.lead_sure + MODEL.misfit_max * found.value {
            finding.doubt(Confidence::Medium, &format!("{rival} is possible, but less likely"));
        }
        if found.value < MODEL.opens + MODEL.lead_sure {
            finding.doubt(Confidence::Medium, "only few measurements show it");
        }
        if !is_known {
            finding.doubt(Confidence::Medium, "the results of these nodes are missing");
        }
        if found.is_within_another {
            finding.doubt(Confidence::Medium, "it may be a part of a wider fault");
        }
        if *cause == Cause::EVERYWHERE && self.may_hide_groups(found) {
            finding.doubt(
                Confidence::Medium,
                "without labels, a fault between zones looks the same at first",
            );
        }
        Some(finding)
    }
}

/// A rival in words.
fn fault_of(culprit: &Culprit) -> String {
    let Culprit::Groups { from, .. } = culprit else { return format!("a fault of {culprit}") };
    match from.label.as_deref().and_then(|label| label.strip_suffix("=*")) {
        _ if !culprit.is_shared() => format!("a fault of {culprit}"),
        Some("group") => "a fault between some groups of nodes".to_owned(),
        Some(key) => format!("a fault between all {key}s"),
        None => "a fault of all paths".to_owned(),
    }
}

/// The cause in one direction, if the attempts that go wrong are all made by one of its sides. A
/// firewall or a resolver can do this, a link cannot.
fn one_way(
    RatedCause { cause, block, fit, .. }: &RatedCause,
    counts: &AttemptCounts<'_>,
) -> Option<Cause> {
    let sums = block.directions().map(|Direction { from, to }| {
        let (mut bad, mut all) = (0.0, [0.0; STEPS]);
        for source in from.ones() {
            let is_of = |TargetAndStep { target, step }: &&TargetAndStep| {
                to.contains(*target as usize) && fit.has(*step)
            };
            bad += counts.bad[source].iter().filter(is_of).count() as f64;
            counts.add_attempts(&mut all, source, to, &counts.measured[source]);
        }
        (bad, fit.sum(&all), from, to)
    });
    let [there, back] = <[_; 2]>::try_from(sums.collect::<Vec<_>>()).ok()?;
    let ((bad, all, from, to), other) =
        if there.0 > back.0 { (there, back) } else { (back, there) };
    let rate = (bad / all.max(1.0)).clamp(MODEL.healthy_max, 0.9);
    let is_spared = other.0 <= other.1 * MODEL.healthy_max
        && evidence(other.0, other.1, rate, MODEL.healthy_min) < -MODEL.opens;
    match cause {
        Cause::Path { .. } if is_spared => {
            Some(Cause::Path { from: from.minimum()?, to: to.minimum()?, both: false })
        }
        Cause::Block(_) if is_spared => {
            Some(Cause::Block(Block::one_way(from.clone(), to.clone())))
        }
        _ => None,
    }
}

/// Whether the hosts on the smaller side of a cause have published what they saw of it.
fn is_reported(found: &RatedCause, counts: &AttemptCounts<'_>) -> bool {
    let time = counts.time(&found.fit.steps());
    let later = [time.start + MODEL.step * 2..counts.evidence.matrix.now()];
    let nodes =
        found.block.smaller_side().ones().filter_map(|node| counts.evidence.matrix.node(node));
    let mut present = nodes.filter(|node| node.status.is_present() && node.can_gossip);
    present.all(|NodeState { row_data, .. }| match row_data.counts_attempts {
        true => row_data.attempts.late_share(&later).is_some(),
        false => row_data.framed_at >= later[0].start,
    })
}
