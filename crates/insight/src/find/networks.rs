//! The source of the incidents of additional networks, such as one for storage.
//!
//! Each additional network is a mesh of its own, with the same diagnosis as the main network. Its
//! incidents are findings of the main network, so one tracker lists and numbers all of them. A bot
//! knows such an incident in one of three ways:
//!
//! | origin | file |
//! |---|---|
//! | It has measured it, and the main network does not explain it | `measured.rs`, `main_network.rs` |
//! | It is one of several bots that are alone in that network | `shared.rs` |
//! | A bot that it cannot see in that network has published it | `taken.rs` |

mod main_network;
mod measured;
mod shared;
mod taken;

use std::time::Duration;

use canary_core::{NodeName, Snapshot};

pub(crate) use self::main_network::MainNetwork;
use crate::find::published::PublishedIncident;
use crate::find::roll::contact::Contact;
use crate::types::assessment::Assessment;
use crate::types::finding::Finding;
use crate::types::incident::{Course, Pairs};

/// How long the main network may take to show the same outage.
pub(crate) const OUTAGE_WAIT: Duration = Duration::from_secs(6);

/// An additional network in which this host takes part.
#[derive(Debug)]
pub(crate) struct MeasuredNetwork<'a> {
    pub(crate) name: &'a str,
    pub(crate) snapshot: &'a Snapshot,
    /// The result of its own diagnosis.
    pub(crate) assessment: Assessment,
    pub(crate) contact: Contact,
}

impl MeasuredNetwork<'_> {
    /// Whether this bot gets the results of a node in this network.
    pub(crate) fn sees(&self, node: &NodeName) -> bool {
        self.snapshot.member(node).is_some_and(|member| member.status.is_present())
    }
}

/// A finding, and the bot that has found its incident.
struct Candidate<'a> {
    finding: Finding,
    by: &'a NodeName,
    /// Whether that bot reaches no peer in the network.
    is_alone: bool,
}

/// The findings about all additional networks.
pub(crate) fn findings(
    additional: &[MeasuredNetwork<'_>],
    published: &[PublishedIncident<'_>],
    main: MainNetwork<'_>,
) -> Vec<Finding> {
    let mut candidates = Vec::new();
    for network in additional {
        let island = shared::island(network, main);
        let mut own = measured::findings(network, island.is_some(), main);
        own.extend(island.and_then(|island| shared::finding(network, &island, main)));
        let by = &main.snapshot.me.name;
        let is_alone = network.contact.is_alone();
        candidates.extend(own.into_iter().map(|finding| Candidate { finding, by, is_alone }));
    }
    candidates.extend(taken::candidates(published, additional, main));
    choose(candidates)
}

/// Keeps the best view of each fault: that of a bot with peers, and then that of this bot.
fn choose(mut candidates: Vec<Candidate<'_>>) -> Vec<Finding> {
    candidates.sort_by_key(|one| (one.is_over(), one.is_alone, !one.finding.has_no_hold()));
    let mut chosen: Vec<Candidate<'_>> = Vec::new();
    for candidate in candidates {
        if !chosen.iter().any(|better| better.replaces(&candidate)) {
            chosen.push(candidate);
        }
    }
    chosen.into_iter().map(|candidate| candidate.finding).collect()
}

impl Candidate<'_> {
    fn is_over(&self) -> bool {
        self.finding.network_incident().is_some_and(|of| of.state.seems_over || !of.state.is_open())
    }

    fn is_outage(&self) -> bool {
        self.finding.course() == Course::Outage && self.finding.kind.is_plain()
    }

    /// Whether both are one incident, or this one says why the bot of the other is alone.
    fn replaces(&self, other: &Self) -> bool {
        let sees_more = !self.is_alone && other.is_alone;
        self.finding.key == other.finding.key
            || sees_more
                && self.finding.network() == other.finding.network()
                && self.is_outage()
                && other.is_outage()
                && is_on_smaller_side(other.by, &self.finding.pairs)
    }
}

fn is_on_smaller_side(node: &NodeName, Pairs { sources, targets, .. }: &Pairs) -> bool {
    sources.len() <= targets.len() && sources.contains(node)
        || targets.len() <= sources.len() && targets.contains(node)
}
