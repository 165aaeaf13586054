//! Chooses the bots of a search. All bots choose the same ones, without a message.

use std::collections::BTreeMap;

use canary_core::limits::SEARCH_HOSTS;
use canary_core::{NodeName, Record, stable_hash};

use crate::types::incident::Pairs;

/// The bots that measure flows to each other for an incident about some `pairs`.
///
/// Both sides and all other nodes take turns. The pairs that lose nothing are needed, too: only they
/// tell the link to a router from the router itself. Each side has as many different labels as
/// possible, so that its flows take different links.
pub fn choose_hosts(search: u64, bots: &[&Record], pairs: &Pairs) -> Vec<NodeName> {
    let mut bots = bots.to_vec();
    bots.sort_by_cached_key(|bot| {
        stable_hash(search.to_le_bytes().into_iter().chain(bot.name.as_str().bytes()))
    });
    let mut alike = BTreeMap::new();
    bots.sort_by_cached_key(|bot| next_turn(&mut alike, Vec::from_iter(bot.labels.iter())));
    let mut of_side = BTreeMap::new();
    bots.sort_by_cached_key(|bot| {
        let sides = [&pairs.sources, &pairs.targets];
        next_turn(&mut of_side, sides.map(|side| side.binary_search(&bot.name).is_ok()))
    });
    bots.iter().take(SEARCH_HOSTS).map(|bot| bot.name.clone()).collect()
}

/// How many bots with this key there are so far.
fn next_turn<Key: Ord>(turns: &mut BTreeMap<Key, usize>, key: Key) -> usize {
    let turn = turns.entry(key).or_default();
    *turn += 1;
    *turn
}
