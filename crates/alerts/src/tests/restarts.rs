//! Tests alerts that outlast restarts in a simulated mesh.

use canary_insight::cluster::{Census, Missing, Phase, State};

use super::*;
use crate::ledger::cover::Listing;
use crate::types::component::ComponentId;

#[test]
fn an_alert_is_sent_once_and_resolves_whichever_bots_restart() {
    // The pause between restarts, whether the bots have files, and whether the fault continues.
    for (pause, has_files, lasts) in
        [(8, false, false), (8, false, true), (8, true, false), (0, true, false), (0, true, true)]
    {
        let mut play = Play::new(5, false);
        play.show(true);
        play.pass(400);
        let files: Vec<_> = (0..5).map(|bot| play.file(bot)).collect();
        for (bot, file) in files.into_iter().enumerate() {
            play.restart(bot, if has_files { file } else { Vec::new() });
            play.pass(pause);
        }
        play.pass(40);
        play.show(lasts);
        play.pass(35);
        let expected = if lasts { &[Opened][..] } else { &[Opened, Ended] };
        assert_eq!(play.kinds(), expected, "{pause} {has_files} {lasts}");
        play.pass(400);
        assert_eq!(play.kinds(), [], "{pause} {has_files} {lasts}");
    }
}

#[test]
fn an_alert_from_bots_that_were_cut_off_resolves_after_their_restart() {
    for cut_off in 1..=3 {
        let mut play = Play::new(5, false);
        play.bots[..cut_off].iter_mut().for_each(|bot| bot.sees = true);
        // Their rows don't get out, so the other bots know nothing about the alert.
        play.bots[cut_off..].iter_mut().for_each(|bot| bot.side = None);
        play.pass(60);
        let files: Vec<_> = (0..cut_off).map(|bot| play.file(bot)).collect();
        files.into_iter().enumerate().for_each(|(bot, file)| play.restart(bot, file));
        play.bots.iter_mut().for_each(|bot| bot.side = Some(0));
        play.pass(600);
        assert_eq!(play.kinds(), [Opened, Ended], "{cut_off}");
    }
}

#[test]
fn an_outdated_file_does_not_hide_a_fault_that_begins_after_the_restart() {
    let mut play = Play::new(1, false);
    play.show(true);
    play.pass(60);
    play.restart(0, play.file(0));
    play.pass(30);
    let since = play.now().wall;
    let new = [Arc::new(IncidentState {
        since,
        ..IncidentState::clone(&incident(true, Severity::Critical))
    })];
    let notifications = [play.next(&new, &[]), play.next(&new, &[])].concat();
    assert_eq!(
        Vec::from_iter(notifications.iter().map(|notification| notification.kind)),
        [Ended, Opened]
    );
}

#[test]
fn a_bot_that_was_off_when_an_alert_resolved_does_not_resolve_it_again() {
    let mut play = Play::new(3, false);
    play.show(true);
    play.pass(60);
    let file = play.file(0);
    play.bots[0].side = None;
    play.show(false);
    play.pass(60);
    play.seconds += 24 * 3600;
    play.pass(2);
    play.restart(0, file);
    play.bots[0].side = Some(0);
    play.pass(600);
    assert_eq!(play.kinds(), [Opened, Ended]);
}

/// A DaemonSet's entry, with a census that lists these nodes as having no bot.
fn census(lacking: &[&str]) -> cluster::Entry {
    let mut census = Census::default();
    for node in lacking {
        let (node, state) = (node.parse().unwrap(), (State::NotReady, ""));
        census.missing.push(Missing::new(node, Wall::default(), Phase::Waiting, state));
    }
    (census.expected, census.lacking) = (3 + lacking.len(), lacking.len());
    let mut entry = cluster::Entry::default();
    entry.census = Some(census);
    entry
}

#[test]
fn new_pods_keep_the_alert_about_a_dead_node_while_the_cluster_has_it() {
    for (lacking, stays_open) in [(&["swan"][..], true), (&["other"], false), (&[], false)] {
        let mut play = Play::new(3, false);
        play.show(true);
        play.pass(60);
        assert_eq!(play.kinds(), [Opened]);
        let mut file = play.file(0);
        let swan = ComponentId::of_host(&"swan".parse().unwrap(), None);
        file[0].cover.components.insert(swan, Listing::Covered);
        (0..3).for_each(|bot| play.restart(bot, file.clone()));

        // In a large cluster, the first census takes minutes.
        play.cluster = Some(cluster::Entry::default());
        play.pass(200);
        assert_eq!(play.kinds(), [], "{lacking:?}");

        play.cluster = Some(census(lacking));
        play.pass(200);
        assert_eq!(play.kinds().is_empty(), stays_open, "{lacking:?}");

        play.cluster = Some(census(&[]));
        play.pass(200);
        assert_eq!(play.kinds() == [Ended], stays_open, "{lacking:?}");
    }
}
