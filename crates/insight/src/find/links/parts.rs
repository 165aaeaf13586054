//! The parts of a network that may lose packets, each with the flows that pass it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use fixedbitset::FixedBitSet;

use super::flows::{Flows, Site};
use super::routers::Routers;
use crate::types::facts::links::Part;

/// A part, as far as the traces show it.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub(super) kind: CandidateKind<'a>,
    /// The flows that pass it in any direction.
    pub(super) passing: Passing,
    /// For a link, the flows of each direction. It may lose packets in only one.
    pub(super) directions: Vec<Passing>,
}

#[derive(Clone, Debug)]
pub(super) enum CandidateKind<'a> {
    /// A link or a router.
    Part(Part),
    /// The link from a router that does not answer, or that traces do not show.
    AfterSilence,
    /// All between the hosts of a site and their first router.
    Access(Site<'a>),
}

/// The flows that are seen to pass a part.
#[derive(Clone, Debug, Default)]
pub(super) struct Passing {
    pub(super) flows: FixedBitSet,
    /// A bit for each index of a hop at which they pass it. Other flows may pass it unseen if such a
    /// hop does not answer.
    pub(super) hops: u64,
    /// How many of them show the routers beside it.
    pub(super) between_answers: usize,
}

impl Passing {
    fn add(&mut self, flow: usize, hops: u64, is_between_answers: bool) {
        self.flows.grow_and_insert(flow);
        self.hops |= hops;
        self.between_answers += usize::from(is_between_answers);
    }

    fn union(directions: &[Self]) -> Self {
        let mut all = Self::default();
        for one in directions {
            all.flows.union_with(&one.flows);
            all.hops |= one.hops;
            all.between_answers += one.between_answers;
        }
        all
    }
}

/// One direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    /// `None` if that router does not answer.
    from: Option<IpAddr>,
    to: IpAddr,
    /// The address at its end, if that stands for this link alone.
    interface: Option<IpAddr>,
}

/// The flows of a step, and the addresses at its ends in one of their traces.
#[derive(Default)]
struct StepFlows {
    passing: Passing,
    ends: Option<[IpAddr; 2]>,
}

/// All parts that the flows pass.
pub(super) fn candidates<'a>(flows: &Flows<'a>, routers: &Routers) -> Vec<Candidate<'a>> {
    let mut all = Vec::new();
    for (router, passing) in router_flows(flows, routers) {
        let kind = CandidateKind::Part(Part::Router(routers.addresses(router)));
        all.push(Candidate { kind, passing, directions: Vec::new() });
    }
    let steps = step_flows(flows, routers);
    for (step, there) in &steps {
        let back = opposite(*step, &steps, routers);
        if back.is_none_or(|back| *step < back) {
            all.push(link(there, back.map(|back| &steps[&back])));
        }
    }
    for passing in hidden_links(flows, routers) {
        let directions = vec![passing.clone()];
        all.push(Candidate { kind: CandidateKind::AfterSilence, passing, directions });
    }
    let mut sites: BTreeMap<Site<'a>, Passing> = BTreeMap::new();
    for bundle in &flows.bundles {
        for site in bundle.sites {
            let passing = sites.entry(site).or_default();
            bundle.flows.clone().for_each(|flow| passing.add(flow, 0, true));
        }
    }
    for (site, passing) in sites {
        all.push(Candidate { kind: CandidateKind::Access(site), passing, directions: Vec::new() });
    }
    all
}

fn link<'a>(there: &StepFlows, back: Option<&StepFlows>) -> Candidate<'a> {
    let kind = match (there.ends, back.and_then(|back| back.ends)) {
        (Some([_, far]), Some([_, near])) => {
            CandidateKind::Part(Part::Link([near.min(far), near.max(far)]))
        }
        (Some(ends), None) => CandidateKind::Part(Part::Link(ends)),
        (None, _) => CandidateKind::AfterSilence,
    };
    let both = [there].into_iter().chain(back);
    let directions: Vec<_> = both.map(|step| step.passing.clone()).collect();
    Candidate { kind, passing: Passing::union(&directions), directions }
}

/// The flows of each link from a hidden router. Its address follows several routers, as one for all links
/// does. But a router has only one of those.
fn hidden_links(flows: &Flows<'_>, routers: &Routers) -> Vec<Passing> {
    let mut by_router: BTreeMap<IpAddr, BTreeMap<IpAddr, Passing>> = BTreeMap::new();
    for (position, flow) in flows.all.iter().enumerate() {
        for (index, hops) in flow.count.hops.windows(2).enumerate() {
            if let [Some(_), Some(address)] = *hops
                && routers.before(address).is_none()
            {
                let entries = by_router.entry(routers.of(address)).or_default();
                entries.entry(address).or_default().add(position, 0b11 << index, false);
            }
        }
    }
    let several = by_router.into_values().filter(|entries| entries.len() > 1);
    several.flat_map(BTreeMap::into_values).collect()
}

fn router_flows(flows: &Flows<'_>, routers: &Routers) -> BTreeMap<IpAddr, Passing> {
    let mut all: BTreeMap<IpAddr, Passing> = BTreeMap::new();
    for (position, flow) in flows.all.iter().enumerate() {
        let hops = &flow.count.hops;
        for (index, hop) in hops.iter().enumerate() {
            let Some(address) = hop else { continue };
            let around = &hops[index.saturating_sub(1)..hops.len().min(index + 2)];
            let passing = all.entry(routers.of(*address)).or_default();
            passing.add(position, 1 << index, !around.contains(&None));
        }
    }
    all
}

fn step_flows(flows: &Flows<'_>, routers: &Routers) -> BTreeMap<Step, StepFlows> {
    let mut all: BTreeMap<Step, StepFlows> = BTreeMap::new();
    for (position, flow) in flows.all.iter().enumerate() {
        for (index, hops) in flow.count.hops.windows(2).enumerate() {
            let [previous, Some(address)] = *hops else { continue };
            let previous = routers.before(address).or(previous);
            let is_interface = routers.before(address).is_some() || previous.is_none();
            let step = Step {
                from: previous.map(|previous| routers.of(previous)),
                to: routers.of(address),
                interface: is_interface.then_some(address),
            };
            let of_step = all.entry(step).or_default();
            of_step.passing.add(position, 0b11 << index, previous.is_some());
            of_step.ends = of_step.ends.or(previous.map(|previous| [previous, address]));
        }
    }
    all
}

/// The other direction of the same link. Without subnets, it is only known if no link is parallel.
fn opposite(step: Step, steps: &BTreeMap<Step, StepFlows>, routers: &Routers) -> Option<Step> {
    let from = step.from.filter(|from| *from != step.to)?;
    let back: Vec<_> =
        steps.keys().filter(|of| of.from == Some(step.to) && of.to == from).collect();
    if let Some(mate) = step.interface.and_then(|address| routers.mate(address)) {
        return back.into_iter().copied().find(|of| of.interface == Some(mate));
    }
    let parallel = steps.keys().filter(|of| of.from == step.from && of.to == step.to).count();
    (parallel == 1 && back.len() == 1).then(|| *back[0])
}
