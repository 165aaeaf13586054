//! The flows of a search, grouped by their ends, and how probably each one passes a lossy part.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use canary_core::{FlowCount, NodeName, SearchCounts};
use fixedbitset::FixedBitSet;

use crate::types::incident::RouteLoss;

/// The losses that all flows may have without any fault.
const BASELINE_LOSSES: [f64; 4] = [0.0003, 0.002, 0.007, 0.02];
/// The losses of a part that are tried: the first one, and then each 1.5 times the one before.
const LOSS_MIN: f64 = 0.007;
const LOSS_STEPS: i32 = 12;
/// A lossy flow loses at least so many times the baseline share.
const LOSS_FACTOR_MIN: f64 = 4.0;
/// With this probability, a flow is clearly lossy.
const CLEAR: f64 = 0.99;
/// The shares of lossy flows that are tried.
const LOSSY_SHARES: [f64; 3] = [0.1, 0.3, 0.7];

/// An incident keeps so many routes that pass its part, and as many others.
const ROUTES_MAX: usize = 12;

/// Hosts that reach each other through at most one router, such as a rack. The first one by name
/// stands for them.
pub(super) type Site<'a> = &'a NodeName;

/// One flow between two sites.
#[derive(Debug)]
pub(super) struct Flow<'a> {
    pub(super) source: &'a NodeName,
    pub(super) target: &'a NodeName,
    pub(super) count: &'a FlowCount,
    /// The probability that it passes a lossy part, there or back, by its counts alone.
    pub(super) lossy: f64,
}

/// The flows from one site to another. Routers choose among the same links for all of them.
#[derive(Debug)]
pub(super) struct Bundle<'a> {
    pub(super) sites: [Site<'a>; 2],
    /// Their positions among all flows.
    pub(super) flows: Range<usize>,
    /// The position of the bundle in the other direction.
    pub(super) back: usize,
}

/// The flows between sites that measure each other in both directions.
#[derive(Debug, Default)]
pub(super) struct Flows<'a> {
    pub(super) all: Vec<Flow<'a>>,
    pub(super) bundles: Vec<Bundle<'a>>,
    /// The share of attempts that flows lose without the fault.
    pub(super) baseline_loss: f64,
    /// Whether any flow leads from one site to another, with or without flows back.
    pub(super) has_routers: bool,
    sites: BTreeMap<&'a NodeName, Site<'a>>,
}

impl<'a> Flows<'a> {
    pub(super) fn new(counts: &'a BTreeMap<NodeName, SearchCounts>) -> Self {
        let mut all = Vec::new();
        for (source, SearchCounts { pairs, .. }) in counts {
            for pair in pairs {
                let target = &pair.target;
                all.extend(pair.flows.iter().map(|count| Flow {
                    source,
                    target,
                    count,
                    lossy: 0.5,
                }));
            }
        }
        let mut flows = Self { sites: sites(&all), ..Self::default() };
        let mut by_sites: BTreeMap<[Site<'a>; 2], Vec<Flow<'a>>> = BTreeMap::new();
        for flow in all {
            let sites = [flows.sites[flow.source], flows.sites[flow.target]];
            if sites[0] != sites[1] {
                by_sites.entry(sites).or_default().push(flow);
            }
        }
        flows.has_routers = !by_sites.is_empty();
        let mut mutual: Vec<_> = by_sites.keys().copied().collect();
        mutual.retain(|[from, to]| by_sites.contains_key(&[*to, *from]));
        for &[from, to] in &mutual {
            let start = flows.all.len();
            flows.all.extend(by_sites.remove(&[from, to]).unwrap_or_default());
            let back = mutual.binary_search(&[to, from]).unwrap_or_default();
            flows.bundles.push(Bundle { sites: [from, to], flows: start..flows.all.len(), back });
        }
        flows.classify();
        flows
    }

    /// The routes with the most attempts. Those of the `passing` flows come first.
    pub(super) fn routes(&self, passing: &FixedBitSet) -> Vec<RouteLoss> {
        let mut sums = BTreeMap::new();
        for (position, Flow { source, target, count, .. }) in self.all.iter().enumerate() {
            let passes = passing.contains(position);
            let key = (self.sites[source], self.sites[target], &count.hops, passes);
            let route = sums.entry(key).or_insert_with(|| RouteLoss {
                ends: [*source, *target].map(NodeName::clone),
                hops: count.hops.clone(),
                passes,
                sent: 0,
                lost: 0,
            });
            route.sent += u32::from(count.sent);
            route.lost += u32::from(count.lost);
        }
        let mut routes = Vec::from_iter(sums.into_values().filter(|route| route.sent > 0));
        routes.sort_by_key(|route| Reverse((route.passes, route.sent)));
        let groups = routes.chunk_by(|one, other| one.passes == other.passes);
        groups.flat_map(|group| group.iter().take(ROUTES_MAX)).cloned().collect()
    }

    /// How many hosts of a site take part.
    pub(super) fn hosts_of(&self, site: Site<'_>) -> usize {
        self.sites.values().filter(|of| **of == site).count()
    }

    /// Whether at least a tenth of the flows is clearly lossy, and as many are clearly not.
    pub(super) fn are_divided(&self) -> bool {
        let lossy = self.all.iter().filter(|flow| flow.lossy > CLEAR).count();
        let clean = self.all.iter().filter(|flow| flow.lossy < 1.0 - CLEAR).count();
        lossy.min(clean) * 10 >= self.all.len()
    }

    /// Finds the two losses that fit the counts best: that of clean flows, and that of lossy ones.
    /// It does not look at the routes, so it favours no part.
    fn classify(&mut self) {
        let mut best = f64::NEG_INFINITY;
        let cleans = BASELINE_LOSSES.map(|baseline| self.likelihoods(&[baseline]));
        for loss in (0..LOSS_STEPS).map(|step| LOSS_MIN * 1.5_f64.powi(step)) {
            // A flow may pass the part twice, and its directions may lose different shares.
            let lossy = self.likelihoods(&[1, 2, 4].map(|times| 1.0 - (1.0 - loss).powi(times)));
            for (baseline, clean) in BASELINE_LOSSES.into_iter().zip(&cleans) {
                let fit = mixture_fit(clean, &lossy);
                if loss >= baseline * LOSS_FACTOR_MIN && fit > best {
                    best = fit;
                    self.baseline_loss = baseline;
                    for (flow, (clean, lossy)) in self.all.iter_mut().zip(clean.iter().zip(&lossy))
                    {
                        flow.lossy = lossy / (clean + lossy);
                    }
                }
            }
        }
    }

    /// For each flow, the likelihood of its counts if it has any of these losses.
    fn likelihoods(&self, losses: &[f64]) -> Vec<f64> {
        let mut all = vec![f64::MIN_POSITIVE; self.all.len()];
        for loss in losses {
            let ln_lost = loss.ln();
            let ln_answered = (1.0 - loss).ln();
            for (sum, Flow { count, .. }) in all.iter_mut().zip(&self.all) {
                let answered = f64::from(count.sent.saturating_sub(count.lost));
                let ln_likelihood = f64::from(count.lost) * ln_lost + answered * ln_answered;
                *sum += ln_likelihood.exp() / losses.len() as f64;
            }
        }
        all
    }
}

/// The log-likelihood of all counts, with the share of lossy flows that fits them best.
fn mixture_fit(clean: &[f64], lossy: &[f64]) -> f64 {
    let fits = LOSSY_SHARES.map(|share| {
        let flows = clean.iter().zip(lossy);
        flows.map(|(clean, lossy)| (share * lossy + (1.0 - share) * clean).ln()).sum()
    });
    fits.into_iter().fold(f64::NEG_INFINITY, f64::max)
}

/// The site of each host. Addresses do not show it: the routers of several sites may have the same.
fn sites<'a>(flows: &[Flow<'a>]) -> BTreeMap<&'a NodeName, Site<'a>> {
    let mut sites = BTreeMap::new();
    for Flow { source, target, count, .. } in flows {
        let is_near = count.hops.is_empty() || matches!(count.hops[..], [Some(_)]);
        for (host, other) in [(*source, *target), (*target, *source)] {
            let site = sites.entry(host).or_insert(host);
            if is_near {
                *site = other.min(*site);
            }
        }
    }
    sites
}
