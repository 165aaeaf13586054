//! Draws fabrics with a lossy link or router, and scores the part that the bots name.
//!
//! This is a test of the judge of links, and not of whole bots. It plays only the search, from the
//! opening of the incident on: the choice of the hosts, their traces and attempts, and the test.

mod network;

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{
    Flow, FlowTable, Incarnation, Instance, Labels, MeshName, NodeName, PairCounts, PortResult,
    Record, SearchCounts, Target,
};
use canary_insight::Pairs;
use canary_insight::links::{LossyPart, Part, Unplaced, choose_hosts, locate};
use fastrand::Rng;

use self::network::Connection;
pub use self::network::{Answers, Balancing, Fabric, Lossy, Switch};
use crate::trial::{Detail, Form, Outcome, Score, Trial};

/// The part must be named within so many seconds of the incident.
const WITHIN: u32 = 180;
/// Counts are published every so many seconds.
const PUBLISHED_EVERY: u32 = 10;
/// The seconds until the bots begin, and until their rows have arrived and are compared.
const DELAY: u32 = 10;

/// The results of one search.
#[derive(Clone, Debug)]
pub struct Search {
    /// Each part that was named, and after how many seconds.
    pub named: Vec<(u32, LossyPart)>,
    /// Why the last comparison named none.
    pub unplaced: Option<Unplaced>,
}

/// The scores of fabrics.
pub fn scores() -> Vec<Score> {
    vec![
        Score::new("right", Form::Share, "identifiable links and routers found in three minutes")
            .at_least(90.0),
        Score::new("narrowed", Form::Share, "other links and routers found or narrowed down"),
        Score::new("wrong", Form::Share, "searches that blame a healthy link or router")
            .at_most(1.0),
        Score::new("loss", Form::Share, "loss estimates within a third of the true rate"),
        Score::new("after", Form::Seconds, "time to find the link or router"),
    ]
}

impl Trial for Fabric {
    fn replay(&self) -> String {
        format!("--generate 1 --seed {} --fabrics", self.seed)
    }

    fn play(&self, _: Detail) -> Outcome {
        let search = search(self);
        let is_wrong = search.named.iter().any(|(_, found)| !self.has_fault_in(&found.part));
        let mut in_time = search.named.iter().filter(|(second, _)| *second <= WITHIN);
        let last = in_time.next_back().filter(|_| !is_wrong);
        let exact = last.filter(|(_, found)| !matches!(found.part, Part::Stretch { .. }));
        let mut outcome = Outcome { title: format!("{self:?}"), ..Outcome::default() };
        outcome.script.push(format!("{search:?}"));
        outcome.tally.add("wrong", is_wrong);
        if self.is_distinct() {
            outcome.tally.add("right", exact.is_some());
        } else {
            outcome.tally.add("narrowed", last.is_some());
        }
        if let Some((second, found)) = exact {
            outcome.tally.add("after", *second);
            outcome.tally.add("loss", (found.loss / self.loss - 1.0).abs() < 1.0 / 3.0);
        }
        if is_wrong {
            outcome.misses.push("a healthy part is named".to_owned());
        } else if self.is_distinct() && exact.is_none() {
            outcome.misses.push("no part is named in time".to_owned());
        }
        outcome
    }
}

/// Plays one search to its end.
pub fn search(fabric: &Fabric) -> Search {
    let rng = &mut Rng::with_seed(fabric.seed);
    let hosts = fabric.chosen_hosts();
    let mut bots: Vec<_> = hosts.iter().map(|host| Bot::new(*host, &hosts)).collect();
    let mut outcome = Search { named: Vec::new(), unplaced: None };
    for second in 1..=canary_core::limits::SEARCH_TIME.as_secs() as u32 {
        bots.iter_mut().for_each(|bot| bot.measure(fabric, rng));
        if second % PUBLISHED_EVERY != 0 {
            continue;
        }
        let result = locate(&bots.iter().map(|bot| (name(bot.host), bot.counts())).collect());
        outcome.unplaced = result.clone().err();
        if let Ok(found) = result
            && outcome.named.last().is_none_or(|(_, known)| known.part != found.part)
        {
            outcome.named.push((second + DELAY, found));
        }
    }
    outcome
}

/// One bot of the search.
struct Bot {
    host: usize,
    pairs: BTreeMap<usize, FlowTable>,
}

impl Bot {
    fn new(host: usize, hosts: &[usize]) -> Self {
        let others = hosts.iter().filter(|other| **other != host);
        Self {
            host,
            pairs: others.map(|other| (*other, FlowTable::new(hosts.len() - 1))).collect(),
        }
    }

    /// One second: an attempt for each traced flow, and one trace.
    fn measure(&mut self, fabric: &Fabric, rng: &mut Rng) {
        let from = self.host;
        for (to, flows) in &mut self.pairs {
            let mut results = Vec::new();
            for port in flows.ports() {
                let is_answered = fabric.connects(Connection { from, to: *to, port }, rng);
                results.push(PortResult { source_port: port, is_answered });
            }
            flows.count(&results);
        }
        let untraced = self.pairs.iter_mut().filter_map(|(to, of)| Some((of.untraced()?, *to, of)));
        if let Some((turn, to, flows)) = untraced.min_by_key(|(turn, ..)| *turn) {
            let number = turn.number;
            let new = Flow { source_port: rng.u16(1..), target: ([192, 0, 2, 1], 8081).into() };
            let flow = flows.begin_trace(number).unwrap_or(new);
            let connection = Connection { from, to, port: flow.source_port };
            flows.traced(number, Some(&fabric.trace(connection, flow, rng)));
        }
    }

    fn counts(&self) -> SearchCounts {
        let pairs = self.pairs.iter();
        let pairs =
            pairs.map(|(to, flows)| PairCounts { target: name(*to), flows: flows.counts() });
        SearchCounts { search: 0, pairs: pairs.collect() }
    }
}

fn name(host: usize) -> NodeName {
    format!("host-{host:03}").parse().expect("this is a name")
}

/// The truth about a fabric.
impl Fabric {
    /// The routers of the first lossy part.
    fn culprits(&self) -> Vec<Switch> {
        self.lossy.first().map(|lossy| routers_of(*lossy)).unwrap_or_default()
    }

    /// The hosts of the search. Its incident is between one rack and the others, or between all.
    fn chosen_hosts(&self) -> Vec<usize> {
        let all = 0..self.hosts();
        let mut pairs = Pairs { sources: all.clone().map(name).collect(), ..Pairs::default() };
        pairs.targets.clone_from(&pairs.sources);
        let leaf = self.culprits().into_iter().find(|router| matches!(router, Switch::Leaf(_)));
        if let Some(Switch::Leaf(leaf)) = leaf {
            pairs.sources = all.clone().filter(|of| self.leaf_of(*of) == leaf).map(name).collect();
            pairs.targets.retain(|name| !pairs.sources.contains(name));
        }
        let records: Vec<_> = all.clone().map(|host| self.record(host)).collect();
        let chosen = choose_hosts(self.seed, &Vec::from_iter(&records), &pairs);
        all.filter(|host| chosen.contains(&name(*host))).collect()
    }

    fn record(&self, host: usize) -> Record {
        let rack = self.has_labels.then(|| ("rack".to_owned(), self.leaf_of(host).to_string()));
        Record::new(
            MeshName::default(),
            name(host),
            Target::new("unused.invalid", 1).expect("this is a target"),
            Labels::new(rack).expect("this is a label"),
            Incarnation(1),
            Instance(1),
        )
    }

    /// Whether flows can tell the lossy part from all others. With two racks, a spine and its links
    /// carry the same flows. The part and some of its neighbours must answer, with an address that
    /// depends on the route of the flow.
    fn is_distinct(&self) -> bool {
        let answering_leaves =
            (0..self.leaves).filter(|of| !self.silent.contains(&Switch::Leaf(*of)));
        let answering_spines =
            (0..self.spines).filter(|of| !self.silent.contains(&Switch::Spine(*of)));
        answering_leaves.count() > 2
            && answering_spines.count() > 0
            && self.answers != Answers::Outbound
            && self.culprits().iter().all(|router| !self.silent.contains(router))
    }

    /// Whether a named part is one that loses packets, or a stretch that has one.
    pub fn has_fault_in(&self, part: &Part) -> bool {
        let named: BTreeSet<_> = part.addresses().iter().map(|at| self.owner(*at)).collect();
        self.lossy.iter().any(|lossy| {
            let routers: BTreeSet<_> = routers_of(*lossy).into_iter().map(Some).collect();
            match part {
                Part::Stretch { .. } => !routers.is_empty() && routers.is_subset(&named),
                Part::Link(_) => routers == named && routers.len() == 2,
                Part::Router(_) | Part::Gateway(_) => routers == named && routers.len() == 1,
            }
        })
    }
}

fn routers_of(lossy: Lossy) -> Vec<Switch> {
    match lossy {
        Lossy::Wire { from, to } => vec![from, to],
        Lossy::Router(router) => vec![router],
        Lossy::Cable(_) => Vec::new(),
    }
}
