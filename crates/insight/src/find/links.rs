//! Finds the link or router that loses the packets of an incident between groups.
//!
//! A few bots measure fixed flows to each other, and publish the route and the losses of each. Every
//! bot then compares them:
//!
//! | file | does |
//! |---|---|
//! | `turns.rs` | chooses the incident |
//! | `hosts.rs` | chooses the bots |
//! | `flows.rs` | groups the flows by their ends, and says which ones lose packets |
//! | `routers.rs` | finds the addresses that belong to one router |
//! | `parts.rs` | lists the links and routers, each with its flows |
//! | `judge.rs` | tests which part explains the losses |

mod flows;
mod hosts;
mod judge;
mod parts;
mod routers;
mod turns;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use canary_core::limits::SEARCH_HOSTS;
use canary_core::{NodeName, Record, SearchCounts, SearchOrder, Snapshot, Time, Topic};

pub use self::hosts::choose_hosts;
pub use self::judge::locate;
use self::turns::Turns;
use crate::track::Tracker;
use crate::types::facts::links::LossSearch;
pub use crate::types::facts::links::{LossyPart, Part, RouteLoss, Unplaced};
use crate::types::facts::{Remark, Statement};
use crate::types::finding::Finding;
use crate::types::incident::{Id, Kind, Pairs, PathSymptom, Spread};

/// How often the counts are compared. Bots publish them about every 10 s.
const JUDGED_EVERY: Duration = Duration::from_secs(5);

/// All routers without an IPv4 address answer from this one (RFC 7600).
const UNNUMBERED: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);

/// The searches of the open incidents.
#[derive(Debug, Default)]
pub(crate) struct Links {
    results: BTreeMap<Id, Result<LossyPart, Unplaced>>,
    order: Option<SearchOrder>,
    turns: Turns,
    next_at: Time,
}

impl Links {
    /// The flows that this bot has to measure.
    pub(crate) fn order(&self) -> Option<&SearchOrder> {
        self.order.as_ref()
    }

    /// Adds the result of its search to each finding with an open incident about lost packets.
    pub(crate) fn refine(
        &mut self,
        findings: &mut [Finding],
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) {
        if snapshot.now.time >= self.next_at {
            self.next_at = snapshot.now.time + JUDGED_EVERY;
            self.search(tracker, snapshot);
        }
        for finding in findings {
            let id = finding.key.id();
            let search = match self.results.get(&id) {
                Some(Ok(part)) => LossSearch::Found(part.clone()),
                Some(Err(why)) => LossSearch::Unplaced(why.clone()),
                None if finding.kind.symptom() == PathSymptom::Lossy(Spread::Node)
                    && is_loss(finding) =>
                {
                    LossSearch::Unplaced(Unplaced::OwnNetwork)
                }
                None => continue,
            };
            // A source may repeat its previous finding.
            finding.remarks.retain(|remark| !matches!(remark, Remark::LossSearch(_)));
            finding.remarks.push(Remark::LossSearch(search));
        }
    }

    /// There is one search at a time.
    fn search(&mut self, tracker: &Tracker, snapshot: &Snapshot) {
        let mut open = tracker.open();
        open.retain(|incident| incident.kind.symptom() == PathSymptom::Lossy(Spread::Group));
        self.results.retain(|id, _| open.iter().any(|one| one.id == *id));
        open.retain(|one| {
            self.results.contains_key(&one.id)
                || tracker.findings().any(|of| of.key.id() == one.id && is_loss(of))
        });
        open.sort_by_key(|incident| (incident.since, incident.id));
        let ids: Vec<_> = open.iter().map(|incident| incident.id).collect();
        let turn = self.turns.choose(&ids, snapshot.now.time);
        for id in ids {
            let result = self.results.entry(id).or_insert(Err(Unplaced::Waiting));
            if matches!(result, Err(Unplaced::TooFewFlows))
                && self.turns.is_due(id, snapshot.now.time)
            {
                *result = Err(Unplaced::Waiting);
            }
        }
        self.order = None;
        let Some(chosen) = open.iter().find(|incident| Some(incident.id) == turn) else { return };
        self.order = order(chosen.id, &chosen.pairs, snapshot);
        let result = locate(&published_counts(chosen.id, snapshot));
        let is_news = match (self.results.get(&chosen.id), &result) {
            (Some(Ok(known)), Ok(found)) => known.part != found.part || still_loses(known, found),
            // The result outlasts the repair, after which no flow loses packets.
            (Some(Ok(_)), Err(_)) => false,
            // The other bots may have begun the next search already.
            (Some(Err(known)), Err(Unplaced::TooFewFlows)) => *known == Unplaced::Waiting,
            (None | Some(Err(_)), _) => true,
        };
        if is_news {
            self.results.insert(chosen.id, result);
        }
    }
}

/// Whether a part has lost the attempts since the `known` counts at half their rate or more. The attempts
/// after its repair must not water the evidence down.
fn still_loses(known: &LossyPart, found: &LossyPart) -> bool {
    let [[sent_before, lost_before], [sent, lost]] = [known, found].map(|part| {
        let passing = part.routes.iter().filter(|route| route.passes);
        let sent: u64 = passing.clone().map(|route| u64::from(route.sent)).sum();
        [sent, passing.map(|route| u64::from(route.lost)).sum()]
    });
    sent > sent_before
        && 2 * lost.saturating_sub(lost_before) * sent_before >= lost_before * (sent - sent_before)
}

/// Whether a finding is about packets that a link may lose. If only the connections of one direction
/// suffer, a firewall or a NAT is at its limit, and more attempts would add to that.
fn is_loss(finding: &Finding) -> bool {
    match &finding.statement {
        Statement::Pairs(facts) => {
            (finding.kind.is_plain() || matches!(finding.kind, Kind::SomeConnectionsFail(_)))
                && facts.impacted.is_none()
                && facts.summary.rates.same_ports.is_none()
        }
        _ => matches!(finding.kind, Kind::BeatsLost(_)),
    }
}

/// `None` if this bot takes no part.
fn order(id: Id, pairs: &Pairs, snapshot: &Snapshot) -> Option<SearchOrder> {
    let records: Vec<_> = entries(snapshot).map(|(record, _)| record).collect();
    let mut targets = choose_hosts(id.0, &records, pairs);
    // Flows within one side would only show healthy links.
    let mut sides = [&pairs.sources, &pairs.targets].into_iter();
    if !sides.all(|side| targets.iter().any(|name| side.binary_search(name).is_ok())) {
        return None;
    }
    let me = targets.iter().position(|name| *name == snapshot.me.name)?;
    targets.remove(me);
    Some(SearchOrder { search: id.0, targets })
}

/// The bots that can measure flows, each with its packed counts.
fn entries(snapshot: &Snapshot) -> impl Iterator<Item = (&Record, &[u8])> {
    let current = snapshot.present().filter(|member| !member.row_is_of_before);
    let others = current.map(|member| (&member.record, &member.row));
    others.chain([(&snapshot.me, &snapshot.own_row)]).filter_map(|(record, row)| {
        let (packed, _) = row.as_ref()?.entry(Topic::Flows, snapshot.now.time)?;
        Some((&**record, packed))
    })
}

/// The counts of the bots that take part in a search.
fn published_counts(id: Id, snapshot: &Snapshot) -> BTreeMap<NodeName, SearchCounts> {
    let mut all = BTreeMap::new();
    for (Record { name, .. }, packed) in entries(snapshot) {
        let counts = SearchCounts::unpack(packed);
        // While bots see other members, they choose other hosts.
        if let Some(mut counts) =
            counts.filter(|of| of.search == id.0 && all.len() < 2 * SEARCH_HOSTS)
        {
            let flows = counts.pairs.iter_mut().flat_map(|pair| &mut pair.flows);
            for hop in flows.flat_map(|flow| &mut flow.hops) {
                hop.take_if(|address| *address == UNNUMBERED);
            }
            all.insert(name.clone(), counts);
        }
    }
    all
}
