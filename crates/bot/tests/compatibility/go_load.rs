//! Tests the load that new bots put on old (Go) bots, and the report about an old bot that is
//! stuck.

use std::time::Instant;

use crate::support::mixed::all_names;
use crate::support::old_bot::{OldBot, call_now, node};
use crate::support::puppet::Message;
use crate::support::{
    Bot, Plan, alone, beside_others, eventually, get_json, mesh_of, own_address, plans_at, secs,
    throughout, wait,
};

const STUCK: &str = "responds, but is stuck";

/// Announces a node to a bot in the protocol of old (Go) bots.
fn announce(bot: &Plan, old_bot: &OldBot) {
    let news = Message::default()
        .message(1, &node(&old_bot.name, &old_bot.target.to_string()))
        .message(2, &node("other", "other:8081"));
    call_now(bot.mesh(), "NodeDiscovery", &news.0).unwrap();
}

fn know(bots: &[Bot], old_bots: &[OldBot]) -> bool {
    let names = all_names(bots, old_bots);
    bots.iter().all(|bot| {
        let others = names.iter().filter(|name| *name != bot.name()).cloned().collect();
        bot.nodes() == Some(others)
    })
}

/// Returns the culprits and summaries of open incidents of this kind.
fn stuck_at(bot: &Bot) -> Vec<(String, String)> {
    let incidents = bot.incidents().into_iter();
    let of_kind = incidents.filter(|incident| incident["kind"] == "original_stuck");
    of_kind
        .map(|incident| {
            (
                incident["culprit"]["node"].to_string(),
                incident["summary"].as_str().unwrap().to_owned(),
            )
        })
        .collect()
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_reports_that_its_only_target_is_stuck() {
    let _turn = beside_others();
    let address = own_address();
    let old_bot = OldBot::stuck_on("old", address);
    let plan = Plan { seeds: vec![old_bot.target.to_string()], ..plans_at(address, 1).remove(0) };
    let bot = plan.start();
    let said = wait(secs(20), || {
        bot.logged().contains("no join target can admit this bot right now")
            && bot.logged().contains(STUCK)
    });
    assert!(said.is_some(), "{}", bot.logged());
    assert!(!bot.logged().contains("check the join targets"), "{}", bot.logged());
    let verdict = || bot.sentence();
    eventually!(secs(20), || verdict().contains("but has been stuck"), "{}", verdict());
    assert_eq!(old_bot.state().held, 1);
}

mod exclusive {
    use super::*;

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn stuck_old_bots_are_members_reported_as_stuck_and_rarely_called() {
        let _turn = alone();
        let address = own_address();
        let old_bots: Vec<_> =
            ["old-1", "old-2"].iter().map(|name| OldBot::stuck_on(name, address)).collect();
        let plans = plans_at(address, 30);
        let bots = mesh_of(&plans);
        let begun = Instant::now();
        old_bots.iter().zip(&plans[3..]).for_each(|(old_bot, plan)| announce(plan, old_bot));
        let known = wait(secs(10), || know(&bots, &old_bots));
        assert!(
            known.is_some(),
            "{:?}",
            bots.iter().map(|bot| bot.nodes().map(|nodes| nodes.len())).collect::<Vec<_>>()
        );
        eprintln!("all know all after {:.1} s", begun.elapsed().as_secs_f64());
        // Every bot reports the incident, not only the one that contacted the stuck node.
        let arrived = wait(secs(30), || bots.iter().all(|bot| stuck_at(bot).len() == 2));
        assert!(arrived.is_some(), "{:?}", bots.iter().map(stuck_at).collect::<Vec<_>>());
        let (_, sentence) = &stuck_at(&bots[7])[0];
        assert!(
            sentence.contains("but has been stuck") && sentence.contains("Restart it"),
            "{sentence}"
        );
        let node = get_json(bots[8].api(), "/api/v2/nodes/old-1").unwrap();
        assert_eq!(
            (&node["stuck"], &node["state"], &node["reached"]["state"]),
            (&true.into(), &"alive".into(), &"ok".into()),
            "{node}"
        );
        let held: Vec<_> = old_bots.iter().map(|old_bot| old_bot.state().held).collect();
        // On a busy machine, a third bot may call before it learns that two calls are already waiting.
        assert!(held.iter().all(|held| *held <= 3), "{held:?}");
        let lines: usize = bots.iter().map(|bot| bot.logged().matches(STUCK).count()).sum();
        assert_eq!(lines, 2, "one line for each in the whole mesh");
        // After a restart, the old bots measure again and the incidents end.
        let restarted = old_bots.into_iter().map(|mut old_bot| {
            old_bot.stop();
            OldBot::start(&old_bot.name, old_bot.target, &[plans[11].target()])
        });
        let old_bots: Vec<_> = restarted.collect();
        let well = wait(secs(60), || bots.iter().all(|bot| stuck_at(bot).is_empty()));
        assert!(well.is_some(), "{:?}", bots.iter().map(stuck_at).collect::<Vec<_>>());
        old_bots.iter().for_each(OldBot::assert_well);
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn an_old_bot_among_many_new_ones_is_probed_five_times_a_second_and_rarely_called() {
        let _turn = alone();
        let address = own_address();
        let plans = plans_at(address, 29);
        let bots = mesh_of(&plans);
        let old_bot = OldBot::start_on("old", address, &[plans[0].target()]);
        let known = wait(secs(30), || know(&bots, std::slice::from_ref(&old_bot)));
        assert!(known.is_some(), "{:?}", bots.iter().map(Bot::nodes).collect::<Vec<_>>());
        let measured =
            |bot: &Bot| bot.measured_pairs().contains(&(bot.name().to_owned(), "old".to_owned()));
        eventually!(secs(30), || bots.iter().all(measured), "not all new bots measured it");
        let count = || {
            let state = old_bot.state();
            (state.probes, state.joins)
        };
        let (before, begun) = (count(), Instant::now());
        throughout(secs(60), || old_bot.assert_well());
        let (after, seconds) = (count(), begun.elapsed().as_secs_f64());
        let (probes, joins) =
            ((after.0 - before.0) as f64 / seconds, (after.1 - before.1) as f64 / seconds);
        eprintln!("{probes:.2} probes and {joins:.3} calls of JoinMesh a second");
        assert!(
            (2.5..=5.0).contains(&probes) && joins <= 0.1,
            "{probes:.2} probes and {joins:.3} calls of JoinMesh a second"
        );
    }
}
