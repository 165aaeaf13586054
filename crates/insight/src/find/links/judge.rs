//! Tests which part explains the losses of the flows.
//!
//! If a part is the cause, each flow that passes it is lossy. Any other flow is lossy only if its
//! answers pass the part. No trace shows their route, but the flows in the other direction show how
//! many do. This gives each part a likelihood.
//!
//! A part is named if its likelihood is 1,000 times that of any other, times the number of parts. If
//! the model holds, the likelihood ratio of a healthy part to the lossy one is a martingale. So by
//! Ville's inequality, at most 1 search in 1,000 ever names a healthy part, however often it looks at
//! the counts. The losses and shares are estimates, so `canary-sim --fabrics` measures the real rate.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use canary_core::{NodeName, SearchCounts};

use super::flows::{Bundle, Flow, Flows};
use super::parts::{Candidate, CandidateKind, Passing, candidates};
use super::routers::Routers;
use crate::types::facts::links::{LossyPart, Part, Unplaced};

/// The share of searches that may name a healthy part.
const ERROR_RATE: f64 = 0.001;
/// The share of flows that contradict the true cause, for example after a change of their route.
const OUTLIERS: f64 = 0.02;
/// Each pair needs more than so many traced flows, on average.
const TRACED_MIN: usize = 3;
/// With more addresses, each has too few flows, and comparing all pairs of them would take seconds.
const ADDRESSES_MAX: usize = 512;
/// If so many flows have changed their route, the ports do not decide it.
const CHANGED_MAX: usize = 3;
/// The shares of lossy flows that are tried for losses without a part.
const ANY_SHARES: [f64; 6] = [OUTLIERS, 0.1, 0.25, 0.5, 0.75, 1.0 - OUTLIERS];
/// So many nats of a free fit to one bundle are chance.
const FREE_FIT: f64 = 3.0;
/// So many nats for a second part keep the first one from being named. That is less than a name
/// needs, because waiting costs nothing.
const TWIN_EVIDENCE: f64 = 6.0;
/// The own share of a bundle counts like so many flows back, because routes are mostly symmetric.
const OWN_WEIGHT: f64 = 3.0;
/// A part lies beside a silent router if fewer than one in so many of its flows show its neighbours.
const ANSWERED_ONE_IN: usize = 4;
/// If a greater share of lossy flows than of clean ones has gaps, by this much, the part may be in them.
const GAPS_MAX: f64 = 0.25;
/// The most parts that a search without a result lists.
const LISTED_MAX: usize = 3;

/// The packets that a part loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ways {
    /// Those of one direction.
    One,
    /// Those of both. The answers of a flow choose their route independently.
    Both,
    /// Those of both. The answers of a flow take its route.
    Symmetric,
}

/// How well a part explains the losses.
struct Fit<'a> {
    candidate: &'a Candidate<'a>,
    /// The log-likelihood of each bundle.
    bundles: Vec<f64>,
    total: f64,
    /// For each flow, how often its attempts are expected to pass the part, there and back.
    passes: Vec<f64>,
    /// For each flow, the probability that the part makes it lossy.
    chances: Vec<f64>,
}

/// The part that loses packets, by the counts of each bot of a search.
///
/// # Errors
///
/// If the flows show none.
pub fn locate(counts: &BTreeMap<NodeName, SearchCounts>) -> Result<LossyPart, Unplaced> {
    check_traces(counts)?;
    let flows = Flows::new(counts);
    if flows.all.is_empty() {
        return Err(if flows.has_routers { Unplaced::NoWayBack } else { Unplaced::NoRouters });
    }
    let routers = Routers::new(&flows);
    let candidates = candidates(&flows, &routers);
    let lead = (candidates.len() as f64 / ERROR_RATE).ln();
    let mut fits: Vec<_> = candidates.iter().map(|one| Fit::best(one, &flows)).collect();
    fits.sort_by(|one, other| other.total.total_cmp(&one.total));
    let threshold = fits[0].total - lead;
    fits.retain(|fit| fit.total > threshold);

    if fit_without_part(&flows, &flows.bundles) > threshold {
        let why = if flows.are_divided() { Unplaced::NoSinglePart } else { Unplaced::NoDifference };
        return Err(silence_or(why, &flows));
    }
    if fits[0].unexplained(&flows) > lead || fits[0].has_twin(&candidates, &flows) {
        return Err(silence_or(Unplaced::NoSinglePart, &flows));
    }
    if gap_share(&flows, |flow| flow.lossy) > gap_share(&flows, |flow| 1.0 - flow.lossy) + GAPS_MAX
    {
        return Err(Unplaced::SilentRouters);
    }
    let part = common_part(&fits, &flows, &routers)?;
    let passing = fits[0].candidate.passing.flows.count_ones(..);
    let routes = flows.routes(&fits[0].candidate.passing.flows);
    Ok(LossyPart { part, loss: fits[0].loss(&flows), passing, flows: flows.all.len(), routes })
}

/// The routers can only be told apart once each pair has several routes, and keeps them.
fn check_traces(counts: &BTreeMap<NodeName, SearchCounts>) -> Result<(), Unplaced> {
    let pairs: Vec<_> = counts.values().flat_map(|counts| &counts.pairs).collect();
    let flows: Vec<_> = pairs.iter().flat_map(|pair| &pair.flows).collect();
    let begun = pairs.iter().filter(|pair| !pair.flows.is_empty()).count();
    if flows.iter().filter(|flow| flow.has_changed).count() >= CHANGED_MAX {
        return Err(Unplaced::ChangingRoutes);
    }
    let addresses: BTreeSet<_> = flows.iter().flat_map(|flow| &flow.hops).collect();
    if flows.len() <= begun * TRACED_MIN || addresses.len() > ADDRESSES_MAX {
        return Err(Unplaced::TooFewFlows);
    }
    Ok(())
}

/// The share of the flows whose routes have a gap, each with a weight.
fn gap_share(flows: &Flows<'_>, weight: fn(&Flow<'_>) -> f64) -> f64 {
    let with_gap = flows.all.iter().filter(|flow| flow.count.hops.contains(&None));
    with_gap.map(weight).sum::<f64>() / flows.all.iter().map(weight).sum::<f64>().max(1.0)
}

/// Silent routers are the reason for a missing result if most lossy flows pass one.
fn silence_or(otherwise: Unplaced, flows: &Flows<'_>) -> Unplaced {
    let silent = flows.all.iter().filter(|flow| flow.count.hops.contains(&None));
    let lost_there: u32 = silent.map(|flow| u32::from(flow.count.lost)).sum();
    let lost: u32 = flows.all.iter().map(|flow| u32::from(flow.count.lost)).sum();
    if lost_there * 2 > lost { Unplaced::SilentRouters } else { otherwise }
}

/// The log-likelihood of some bundles if their losses do not depend on the route.
fn fit_without_part(flows: &Flows<'_>, bundles: &[Bundle<'_>]) -> f64 {
    let fits = ANY_SHARES.map(|share| {
        let all = bundles.iter().map(|bundle| &flows.all[bundle.flows.clone()]);
        all.map(|of| ln_product(of.iter().map(|flow| likelihood(flow, share)))).sum()
    });
    fits.into_iter().fold(f64::NEG_INFINITY, f64::max)
}

/// The likelihood of the counts of a flow that is lossy with this probability.
fn likelihood(flow: &Flow<'_>, probability: f64) -> f64 {
    let probability = probability.clamp(OUTLIERS, 1.0 - OUTLIERS);
    probability * flow.lossy + (1.0 - probability) * (1.0 - flow.lossy)
}

fn ln_product(factors: impl Iterator<Item = f64>) -> f64 {
    factors.product::<f64>().max(f64::MIN_POSITIVE).ln()
}

impl<'a> Fit<'a> {
    /// The fit with the directions that explain the losses best.
    fn best(candidate: &'a Candidate<'a>, flows: &Flows<'_>) -> Self {
        let mut best = Self::new(candidate, &candidate.passing, Ways::Both, flows);
        let directions = candidate.directions.iter().map(|passing| (passing, Ways::One));
        for (passing, ways) in directions.chain([(&candidate.passing, Ways::Symmetric)]) {
            let fit = Self::new(candidate, passing, ways, flows);
            if fit.total > best.total {
                best = fit;
            }
        }
        best
    }

    fn new(candidate: &'a Candidate<'a>, passing: &Passing, ways: Ways, flows: &Flows<'_>) -> Self {
        let mut passes = Vec::with_capacity(flows.all.len());
        let mut chances = Vec::with_capacity(flows.all.len());
        let mut bundles = Vec::with_capacity(flows.bundles.len());
        let shares: Vec<_> = flows.bundles.iter().map(|bundle| share(passing, bundle)).collect();
        let mut seen = flows.bundles.iter().zip(&shares).filter(|(_, share)| **share > 0.0);
        // The traces of the other direction show the part under addresses that are not known.
        let is_half_seen = ways != Ways::One && seen.all(|(bundle, _)| shares[bundle.back] == 0.0);
        for (bundle, own) in flows.bundles.iter().zip(&shares) {
            let back = shares[bundle.back];
            let weight = flows.bundles[bundle.back].flows.len() as f64;
            let answers = match ways {
                Ways::One => back,
                _ if is_half_seen => own.max(back),
                _ => (back * weight + own * OWN_WEIGHT) / (weight + OWN_WEIGHT),
            };
            for position in bundle.flows.clone() {
                let flow = &flows.all[position];
                let there = match () {
                    () if passing.flows.contains(position) => 1.0,
                    () if is_half_seen && back > 0.0 => back,
                    // The silent hop may also be a router that never answers.
                    () if *own > 0.0 && is_silent_at(flow, passing.hops) => own * own,
                    () => 0.0,
                };
                if ways == Ways::Symmetric {
                    chances.push(there);
                    passes.push(2.0 * there);
                } else {
                    chances.push(there + answers - there * answers);
                    passes.push(there + answers);
                }
            }
            let own_flows = bundle.flows.clone();
            bundles.push(ln_product(own_flows.map(|at| likelihood(&flows.all[at], chances[at]))));
        }
        Self { candidate, total: bundles.iter().sum(), bundles, passes, chances }
    }

    /// The evidence that all of some other flows are lossy, and not only as many as this part explains.
    fn additional(&self, other: impl Iterator<Item = usize>, flows: &Flows<'_>) -> f64 {
        let ratios = other.map(|position| {
            let flow = &flows.all[position];
            likelihood(flow, 1.0) / likelihood(flow, self.chances[position])
        });
        ratios.map(f64::ln).sum()
    }

    /// Whether the flows of another part are all lossy, too. It may be a second fault. Or routers may
    /// choose the way back by the way there, and then a healthy part looks just like the lossy one.
    fn has_twin(&self, candidates: &[Candidate<'_>], flows: &Flows<'_>) -> bool {
        let silent = (0..flows.all.len()).filter(|at| flows.all[*at].count.hops.contains(&None));
        let mut others =
            candidates.iter().flat_map(|one| one.directions.iter().chain([&one.passing]));
        self.additional(silent, flows) > TWIN_EVIDENCE
            || others.any(|other| self.additional(other.flows.ones(), flows) > TWIN_EVIDENCE)
    }

    /// The evidence that some bundles lose more or less than this part explains.
    fn unexplained(&self, flows: &Flows<'_>) -> f64 {
        let mut evidence = 0.0;
        for (bundle, fit) in flows.bundles.iter().zip(&self.bundles) {
            let free = fit_without_part(flows, std::slice::from_ref(bundle));
            evidence += (free - fit - FREE_FIT).max(0.0);
        }
        evidence
    }

    /// The share of packets that the part loses. Losses in a row add up as logarithms.
    fn loss(&self, flows: &Flows<'_>) -> f64 {
        let mut losses = 0.0;
        let mut passes = 0.0;
        for (flow, times) in flows.all.iter().zip(&self.passes).filter(|(_, times)| **times > 0.0) {
            let sent = f64::from(flow.count.sent);
            let answered = (sent - f64::from(flow.count.lost) + 0.5) / (sent + 0.5);
            losses += sent * ((1.0 - flows.baseline_loss) / answered).ln();
            passes += sent * times;
        }
        1.0 - (-losses / passes.max(1.0)).exp()
    }
}

/// The share of the flows of a bundle that pass a part.
fn share(passing: &Passing, bundle: &Bundle<'_>) -> f64 {
    let count = bundle.flows.clone().filter(|flow| passing.flows.contains(*flow)).count();
    count as f64 / bundle.flows.len() as f64
}

/// Whether a flow has no answer from any of the hops with these bits.
fn is_silent_at(flow: &Flow<'_>, hops: u64) -> bool {
    flow.count.hops.iter().enumerate().any(|(index, hop)| hop.is_none() && hops >> index & 1 == 1)
}

/// The part that includes all candidates which the counts have not ruled out.
fn common_part(fits: &[Fit<'_>], flows: &Flows<'_>, routers: &Routers) -> Result<Part, Unplaced> {
    let mut parts = Vec::new();
    let mut sites = Vec::new();
    for Candidate { kind, passing, .. } in fits.iter().map(|fit| fit.candidate) {
        let is_seen = passing.between_answers * ANSWERED_ONE_IN >= passing.flows.count_ones(..);
        match kind {
            CandidateKind::Part(part) if is_seen => parts.push(part.clone()),
            CandidateKind::Part(_) | CandidateKind::AfterSilence => {
                return Err(Unplaced::SilentRouters);
            }
            CandidateKind::Access(site) => sites.push(*site),
        }
    }
    match (&parts[..], &sites[..]) {
        ([part], []) => return Ok(part.clone()),
        (_, [_, _, ..]) => return Err(Unplaced::NoDifference),
        (_, [site]) if parts.is_empty() || flows.hosts_of(site) == 1 => {
            return Err(Unplaced::OwnNetwork);
        }
        _ => {}
    }
    let Some(route) = shared_route(fits, flows) else {
        parts.truncate(LISTED_MAX);
        return Err(Unplaced::Undecided(parts));
    };
    if let [Part::Router(addresses)] = &parts[..] {
        return Ok(Part::Gateway(addresses.clone()));
    }
    Ok(Part::Stretch { routers: stretch(route, &parts, routers), has_hosts: !sites.is_empty() })
}

/// A flow that passes all candidates. `None` if more attempts may tell them apart, because other
/// flows pass only some of them.
fn shared_route<'a>(fits: &[Fit<'_>], flows: &'a Flows<'a>) -> Option<&'a Flow<'a>> {
    let mut shared = Vec::new();
    let mut unclear = 0;
    for (position, flow) in flows.all.iter().enumerate() {
        let passed = fits.iter().filter(|fit| fit.candidate.passing.flows.contains(position));
        let has_gap = flow.count.hops.contains(&None);
        match passed.count() {
            0 => {}
            count if count == fits.len() => shared.push(flow),
            _ if has_gap => unclear += 1,
            _ => return None,
        }
    }
    // Lost answers cause only a few gaps.
    if unclear * ANSWERED_ONE_IN > shared.len() {
        return None;
    }
    shared.into_iter().min_by_key(|flow| flow.count.hops.contains(&None))
}

/// The routers of a flow from the first to the last one that touches any of the parts.
fn stretch(flow: &Flow<'_>, parts: &[Part], routers: &Routers) -> Vec<IpAddr> {
    let touched: Vec<_> =
        parts.iter().flat_map(Part::addresses).map(|at| routers.of(*at)).collect();
    let hops = flow.count.hops.iter().flatten().copied();
    hops.filter(|address| touched.contains(&routers.of(*address))).collect()
}
