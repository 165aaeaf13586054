//! The holds and the doubts of a cause whose attempts go wrong now and then: they lose packets,
//! fail, or are slow.
//!
//! It is held unless it has a lasting impact, goes on, has enough evidence, and leads its
//! rivals. Hosts that wake up late are blamed before the network.

use super::{PairCounts, Scene};
use crate::find::diagnosis::classify::Classified;
use crate::find::diagnosis::effect::Effect;
use crate::find::search::lateness::Lateness;
use crate::find::search::rates::FittedCause;
use crate::model::{Layer, MODEL};
use crate::read::block::{Block, Direction};
use crate::read::counts::AttemptCounts;
use crate::read::matrix::Index;
use crate::types::cause::Cause;
use crate::types::clock::wall;
use crate::types::facts::pairs::{FailureSummary, FlawRates, PairsRemark};
use crate::types::facts::{Doubt, Hold, Remark};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind};

// The thresholds are in nats, as are the `value` of a cause and its `lead` over its rivals.

/// Late wake-ups of a host confirm its cause, and so do flaws that all have one direction. Then less
/// evidence is enough.
const OPENS_IF_CONFIRMED: f64 = MODEL.opens - MODEL.lead;
/// The evidence that a cause needs to stand out from a wider fault, or from other late hosts.
const OPENS_AMONG_OTHERS: f64 = 2.0 * MODEL.opens;
/// The evidence from which the confidence can be high.
const SURE: f64 = MODEL.opens + MODEL.lead_sure;

/// One cause, and all that is known about it.
struct FlawedCause<'a> {
    scene: Scene<'a>,
    found: &'a FittedCause,
    summary: FailureSummary,
    effect: Effect,
    counts: &'a AttemptCounts<'a>,
}

impl Scene<'_> {
    /// The finding of a cause that is not over. `None` if its incident `is_open`, and it has no impact
    /// any more.
    pub(crate) fn assess_intermittent(
        self,
        found: &FittedCause,
        mut summary: FailureSummary,
        is_open: bool,
        counts: &AttemptCounts<'_>,
    ) -> Option<Finding> {
        let mut effect = Effect::measure(found, &summary, counts, self.snapshot);
        let lateness = Lateness::classify(&found.block, &found.fit, counts);
        if matches!(lateness, Lateness::OneHost(_)) {
            effect.tolerance = effect.tolerance.of_starved_host();
        }
        if is_open && !self.is_layer(Layer::Large) && effect.impact.has_faded(effect.tolerance) {
            return None;
        }
        summary.impact = effect.impact;
        summary.tolerance = effect.tolerance;
        summary.impacted_source = effect.one_way.as_ref().and_then(|pairs| pairs.from.minimum());
        let cause = FlawedCause { scene: self, found, summary, effect, counts };
        match (lateness, found.cause.node()) {
            (Lateness::None, _) => cause.blame_network(),
            (Lateness::OneHost(host), _) => {
                let mut finding = cause.blame_host(host)?;
                if found.value < OPENS_IF_CONFIRMED {
                    finding.hold(Hold::MayBeChance);
                }
                Some(finding)
            }
            // Many hosts are late, so the one that is blamed must stand out.
            (Lateness::Common, Some(host)) => {
                let mut finding = cause.blame_host(host)?;
                if found.value < OPENS_AMONG_OTHERS || found.lead < MODEL.lead {
                    finding.hold(Hold::HostsBusy);
                }
                Some(finding)
            }
            // Many busy hosts are no incident, but they do not show that an open one is over.
            (Lateness::Common, None) => {
                let mut finding = cause.blame_network()?;
                finding.hold(Hold::HostsBusy);
                Some(finding)
            }
        }
    }
}

impl FlawedCause<'_> {
    /// The finding that blames a host without CPU time.
    fn blame_host(&self, host: Index) -> Option<Finding> {
        let name = self.scene.evidence.matrix.node(host)?.name();
        let mut finding = self.finding(&Classified {
            kind: Kind::ObserverUnreliable,
            culprit: Culprit::Node(name.clone()),
            block: Cause::Node(host).block(self.scene.evidence),
        })?;
        finding.key = Key::busy_host(name);
        Some(finding)
    }

    /// The finding that blames the network.
    fn blame_network(mut self) -> Option<Finding> {
        let found = self.found;
        let both_ways = self.scene.classify(&found.cause, &self.summary)?;
        let one_way = self.one_way_cause();
        let shown = self.scene.classify(one_way.as_ref().unwrap_or(&found.cause), &self.summary)?;
        if !self.summary.impact.fails_often() {
            self.summary.failures.clear();
        }
        let mut finding = self.finding(&shown)?;
        // The incident stays the same when its direction becomes clear.
        finding.key = Key::pairs(self.scene.evidence.layer, &both_ways.culprit);

        // The attempts of one source come in batches, so a wider fault hits some sources harder.
        let opens = match self.effect.one_way {
            _ if found.is_within_another => OPENS_AMONG_OTHERS,
            Some(_) => OPENS_IF_CONFIRMED,
            None => MODEL.opens,
        };
        if found.value < opens {
            finding.hold(Hold::MayBeChance);
        }
        let has_results = self.has_needed_results();
        if self.summary.rates.lasted < MODEL.undecided_max {
            if !self.leads_rivals() {
                finding.hold(Hold::CulpritUnclear);
            }
            if !has_results {
                finding.hold(Hold::ResultsMissing);
            }
        }
        self.doubt_rival(&mut finding);
        if found.value < SURE {
            finding.doubt(Doubt::FewMeasurements);
        }
        if !has_results {
            finding.doubt(Doubt::OwnResultsMissing);
        }
        if found.is_within_another {
            finding.doubt(Doubt::PartOfWiderFault);
        }
        if found.cause == Cause::EVERYWHERE && self.may_hide_groups() {
            finding.doubt(Doubt::HiddenZones);
        }
        Some(finding)
    }

    /// The finding with the counts. It is held unless users notice the cause, and it goes on.
    fn finding(&self, classified: &Classified) -> Option<Finding> {
        let FittedCause { cause, fit, .. } = self.found;
        let measured_pairs = self.measured_pairs(&classified.block);
        let bad_pairs = self.summary.pairs.min(measured_pairs);
        let counts = PairCounts { bad: bad_pairs, good: measured_pairs - bad_pairs };
        let mut finding = self.scene.finding(cause, classified, &self.summary, counts)?;
        finding.remarks.push(Remark::Pairs(PairsRemark::Counts {
            layer: self.scene.evidence.layer,
            bad: fit.bad,
            all: fit.all.max(fit.bad),
            comes_and_goes: fit.has_returned(),
        }));
        finding.last_sign = self.summary.rates.latest.map(|at| wall(at, self.scene.snapshot.now));
        // A connection that loses large packets hangs, however few there are.
        if !self.scene.is_layer(Layer::Large) {
            finding.holds.extend(Hold::for_impact(&self.effect.impact, self.effect.tolerance));
        }
        self.hold_unless_going_on(&mut finding);
        Some(finding)
    }

    fn measured_pairs(&self, block: &Block) -> usize {
        let mut pairs = 0;
        for Direction { from, to } in block.directions() {
            for source in from.ones() {
                pairs += to.intersection_count(&self.counts.measured[source]);
            }
        }
        pairs
    }

    fn hold_unless_going_on(&self, finding: &mut Finding) {
        let FlawRates { bad_share, failed_share, still_failing_share, lasted, .. } =
            self.summary.rates;
        let fit = &self.found.fit;
        // An outage that was just too short for an incident does not show that failures come back.
        let mut lasts_min = MODEL.lasts;
        if 2.0 * failed_share > bad_share {
            lasts_min += self.scene.evidence.together();
        }
        if lasted < lasts_min {
            finding.hold(Hold::TooNew);
        }
        // Pairs that have not worked since they began to fail are the subject of another layer.
        if !self.scene.is_layer(Layer::Slow) && 2.0 * still_failing_share >= bad_share {
            finding.hold(Hold::MayBeOutage);
        }
        // Recoveries are published at once, and counts later. So they show the end of an outage first.
        let is_repaired = failed_share > MODEL.fails_by_chance_max
            && still_failing_share == 0.0
            && !fit.has_returned();
        if is_repaired || !fit.goes_on() {
            finding.hold(Hold::MayBeOver);
        }
    }

    fn leads_rivals(&self) -> bool {
        let FittedCause { cause, value, lead, .. } = self.found;
        // Groups that are free to take any shape also fit the errors of the model.
        let misfit = if cause.is_between_unnamed_groups() { MODEL.misfit_max * value } else { 0.0 };
        *lead >= MODEL.lead + misfit
    }

    fn doubt_rival(&self, finding: &mut Finding) {
        let FittedCause { rival, value, lead, .. } = self.found;
        let rival = rival.as_ref().and_then(|rival| self.scene.classify(rival, &self.summary));
        let rival = rival.map(|rival| rival.culprit);
        if *lead < MODEL.lead {
            finding.doubt(Doubt::CloseRival(rival.clone()));
            finding.remarks.push(Remark::Pairs(PairsRemark::Rival(rival)));
        } else if *lead < MODEL.lead_sure + MODEL.misfit_max * value {
            finding.doubt(Doubt::PossibleRival(rival));
        }
    }

    /// Only their own rows show whether hosts are starved, and to which group without a label they
    /// belong. Other causes do not need them.
    fn has_needed_results(&self) -> bool {
        let is_named = match &self.found.cause {
            Cause::Block(block) => self.scene.groups.has_name(block.smaller_side()),
            cause => !cause.is_between_unnamed_groups(),
        };
        let needs_none = is_named && !self.scene.is_layer(Layer::Slow);
        needs_none || self.has_own_results()
    }

    /// Whether the hosts on the smaller side have published what they saw of the cause.
    fn has_own_results(&self) -> bool {
        let matrix = self.scene.evidence.matrix;
        let began = self.counts.time(&self.found.fit.steps()).start;
        let during = [began + MODEL.step * 2..matrix.now()];
        let nodes = self.found.block.smaller_side().ones().filter_map(|node| matrix.node(node));
        let mut present = nodes.filter(|node| node.status.is_present() && node.can_gossip);
        present.all(|node| {
            if node.row_data.counts_attempts {
                node.row_data.attempts.late_share(&during).is_some()
            } else {
                node.row_data.framed_at >= during[0].start
            }
        })
    }

    /// Whether too few attempts went wrong to show that paths inside zones without a label work.
    fn may_hide_groups(&self) -> bool {
        let nodes = self.scene.evidence.all.count_ones(..) as f64;
        let groups = MODEL.unnamed_groups;
        let for_everywhere =
            self.found.fit.bad * (groups / (groups - 1.0)).ln() - nodes * groups.ln();
        self.scene.groups.is_empty() && for_everywhere < SURE
    }

    /// The cause in one direction, if the attempts that go wrong are all made by one of its sides.
    fn one_way_cause(&self) -> Option<Cause> {
        let pairs = self.effect.one_way.as_ref()?;
        match self.found.cause {
            Cause::Path { .. } => Some(Cause::Path {
                from: pairs.from.minimum()?,
                to: pairs.to.minimum()?,
                both: false,
            }),
            Cause::Block(_) => Some(Cause::Block(pairs.clone())),
            _ => None,
        }
    }
}
