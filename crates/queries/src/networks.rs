//! Asks about a pair on the additional networks that both of its nodes share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::{NodeName, Snapshot};
use canary_history::{Answer, NetworkAnswer};
use canary_insight::roll::networks_in;

use crate::nodes::{node, row_of};
use crate::reading::Reading;
use crate::stored::episodes::Episode;

/// An additional network that may matter to a pair.
pub struct AdditionalNetwork {
    pub(crate) name: String,
    /// `None` if this bot takes no part in it.
    pub(crate) reading: Option<Reading>,
    /// Whether both nodes are known to take part. Otherwise only a record shows that they did.
    pub(crate) is_shared: bool,
}

/// The incidents `elsewhere` show in which networks a node took part.
pub(crate) fn additional(
    reading: &Reading,
    pair: [&NodeName; 2],
    elsewhere: &[Episode],
) -> Vec<AdditionalNetwork> {
    let snapshot = reading.source.snapshot();
    let [one, other] = pair.map(|name| {
        let own =
            elsewhere.iter().filter(|of| of.incident.blamed_nodes().contains(&name.to_string()));
        let mut networks = networks_of(name, &snapshot);
        networks.extend(own.filter_map(|episode| episode.incident.network.clone()));
        networks
    });
    let shared = &one & &other;
    let mut all: BTreeMap<_, _> = shared.iter().map(|name| (name.clone(), None)).collect();
    for (name, source) in reading.source.network_histories() {
        if let Some(source) = source {
            all.insert(name, Some(Reading::new(source, Arc::clone(&reading.permit))));
        }
    }
    let all = all.into_iter();
    all.map(|(name, reading)| AdditionalNetwork {
        is_shared: shared.contains(&name),
        name,
        reading,
    })
    .collect()
}

fn networks_of(name: &NodeName, snapshot: &Snapshot) -> BTreeSet<String> {
    let row = node(snapshot, name).and_then(|node| row_of(node, snapshot));
    row.into_iter().flat_map(networks_in).collect()
}

/// The answer of a bot that has no record of the pair on a network.
pub(crate) fn unrecorded(
    network: String,
    pair: [&NodeName; 2],
    snapshot: &Snapshot,
) -> NetworkAnswer {
    let ([source, target], me) = (pair, &snapshot.me.name);
    let other = bot_in(&network, &pair, snapshot).map_or("a bot there", NodeName::as_str);
    let sentence = format!(
        "Unknown: {source} and {target} share a network that {me} has no data for. Ask {other} instead."
    );
    NetworkAnswer { network, cause: Answer::Unknown, sentence }
}

/// Another running bot that takes part in a network, if possible a `preferred` one.
pub fn bot_in<'a>(
    network: &str,
    preferred: &[&NodeName],
    snapshot: &'a Snapshot,
) -> Option<&'a NodeName> {
    let names = snapshot.present().map(|member| &member.record.name);
    let there = names.filter(|name| networks_of(name, snapshot).contains(network));
    there.min_by_key(|name| !preferred.contains(name))
}
