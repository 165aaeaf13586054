//! Meshes of new bots and old (Go) bots.

use std::collections::BTreeSet;
use std::time::Duration;

use super::old_bot::OldBot;
use super::{Bot, wait};

/// An old (Go) bot measures one random node every three seconds, and discovers the others at
/// random.
pub const PATIENCE: Duration = Duration::from_secs(120);

pub fn all_names(bots: &[Bot], old_bots: &[OldBot]) -> BTreeSet<String> {
    bots.iter()
        .map(|bot| bot.name().to_owned())
        .chain(old_bots.iter().map(|old_bot| old_bot.name.clone()))
        .collect()
}

/// Whether every bot lists all others and has a result for every pair.
pub fn whole(bots: &[Bot], old_bots: &[OldBot]) -> bool {
    let names = all_names(bots, old_bots);
    let pairs = names.len() * (names.len() - 1);
    let others =
        |name: &str| names.iter().filter(|other| *other != name).cloned().collect::<BTreeSet<_>>();
    bots.iter().all(|bot| {
        bot.nodes().is_some_and(|nodes| nodes == others(bot.name()))
            && bot.measured_pairs().len() == pairs
    }) && old_bots.iter().all(|old_bot| {
        old_bot.nodes() == others(&old_bot.name) && old_bot.measured_pairs().len() == pairs
    })
}

pub fn becomes_whole(bots: &[Bot], old_bots: &[OldBot]) {
    let taken = wait(PATIENCE, || whole(bots, old_bots));
    old_bots.iter().for_each(OldBot::assert_well);
    let of = |bot: &Bot| {
        format!("{}: {:?}, {} pairs", bot.name(), bot.nodes(), bot.measured_pairs().len())
    };
    let by = |old: &OldBot| {
        format!("{}: {:?}, {} pairs", old.name, old.nodes(), old.measured_pairs().len())
    };
    let states: Vec<_> = bots.iter().map(of).chain(old_bots.iter().map(by)).collect();
    assert!(taken.is_some(), "the mixed mesh did not become whole: {states:#?}");
    eprintln!("whole after {:.1} s", taken.unwrap().as_secs_f64());
}
