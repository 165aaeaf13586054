//! Tests with real processes which nodes the mesh expects. Restarts must not remove a host that is
//! down from this list, and the tests cover what does remove it.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::lab::{Lab, NameServer, ResolverFile};
use crate::support::pki::Directory;
use crate::support::{
    Bot, Plan, TOKEN, all_know_all, beside_others, bot_command, eventually, get_json, mesh,
    mesh_of, patience, plans, plans_with, secs, settle, stdout, wait,
};

/// The maximum time from a start or a change until every bot reports it.
const REPORTED_WITHIN: Duration = secs(40);

/// The ids of the open incidents whose culprit is this node.
fn blamed(bot: &Bot, node: &str) -> Vec<String> {
    let incidents = bot.incidents().into_iter();
    let blaming = incidents.filter(|incident| incident["culprit"]["node"] == node);
    blaming.filter_map(|incident| incident["id"].as_str().map(str::to_owned)).collect()
}

/// Whether all bots report a healthy mesh with this number of nodes.
fn all_is_well(bots: &[Bot], nodes: usize) -> bool {
    bots.iter().map(Bot::verdict).all(|verdict| {
        verdict["severity"].is_null()
            && verdict["nodes"]["known"] == nodes
            && verdict["healthy"] == true
    })
}

/// Returns the text of the latest event of this kind about a node.
fn event(bot: &Bot, kind: &str, node: &str) -> Option<String> {
    let answer = get_json(bot.api(), "/api/v2/events")?;
    let events = answer["events"].as_array()?;
    let event = events.iter().rev().find(|event| event["kind"] == kind && event["node"] == node)?;
    Some(event["text"].as_str().unwrap_or_default().to_owned())
}

#[test]
fn a_host_that_is_down_stays_an_incident_while_all_other_bots_are_restarted() {
    let _turn = beside_others();
    let mut bots = mesh(5);
    let mut down = bots.pop().unwrap();
    down.kill();
    let name = down.name().to_owned();
    let is_reported = |bots: &[Bot]| bots.iter().all(|bot| !blamed(bot, &name).is_empty());
    eventually!(REPORTED_WITHIN, || is_reported(&bots), "{}", bots[0].verdict());
    let id = blamed(&bots[0], &name);
    for index in 0..bots.len() {
        let plan = bots[index].plan.clone();
        bots[index].signal("TERM");
        assert!(bots[index].ended(patience(REPORTED_WITHIN)).is_some());
        bots[index] = plan.start();
        // After its first response, the bot must never report that everything is fine.
        let said = wait(patience(REPORTED_WITHIN), || {
            let said = bots[index].sentence();
            assert!(!said.starts_with("All "), "after its restart {} says: {said}", plan.name);
            is_reported(&bots)
        });
        assert!(said.is_some(), "{}: {}", plan.name, bots[index].verdict());
        assert_eq!(blamed(&bots[index], &name), id, "it is the same incident");
    }
    bots.push(down.plan.start());
    settle(&bots);
    eventually!(REPORTED_WITHIN, || all_is_well(&bots, 5), "{}", bots[0].verdict());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn two_hosts_that_are_down_are_no_partition_for_a_newcomer() {
    let _turn = beside_others();
    let mut plans = plans(7);
    let newcomer = plans.pop().unwrap();
    let mut bots = mesh_of(&plans);
    let mut killed = bots.split_off(4);
    killed.iter_mut().for_each(Bot::kill);
    let down: Vec<_> = killed.iter().map(|bot| bot.name().to_owned()).collect();
    bots.push(newcomer.start());
    let is_reported = |bot: &Bot| {
        let said = bot.sentence();
        assert!(!said.contains("cut"), "{} says: {said}", bot.name());
        said.starts_with("2 nodes are down") && down.iter().all(|name| said.contains(name))
    };
    let said =
        wait(patience(REPORTED_WITHIN), || bots.iter().filter(|bot| is_reported(bot)).count() == 5);
    assert!(said.is_some(), "{}", bots[4].verdict());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn restarted_bots_learn_of_a_dead_host_from_a_single_bot() {
    let _turn = beside_others();
    let mut bots = mesh(4);
    let mut down = bots.pop().unwrap();
    down.kill();
    let is_reported = |bots: &[Bot]| bots.iter().all(|bot| !blamed(bot, down.name()).is_empty());
    eventually!(REPORTED_WITHIN, || is_reported(&bots), "{}", bots[0].verdict());
    let plans: Vec<_> = bots.drain(1..).map(|bot| bot.plan.clone()).collect();
    bots.extend(plans.iter().map(Plan::start));
    eventually!(REPORTED_WITHIN, || is_reported(&bots), "{}", bots[1].verdict());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_host_that_stays_down_after_a_power_failure_is_reported() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = plans(3);
    let target = plans[2].target();
    for plan in &mut plans {
        plan.more = vec!["--data-dir".to_owned(), directory.path(&plan.name)];
        // This host stays down, so the others find each other only by what they stored.
        plan.seeds = vec![target.clone()];
    }
    let mut bots = mesh_of(&plans);
    let stored = |plan: &Plan| -> u64 {
        let files = std::fs::read_dir(directory.path(&plan.name)).into_iter().flatten().flatten();
        // The members are in the history, and not in the small files beside it.
        let history =
            files.filter(|file| file.path().extension().is_some_and(|of| of == "canary-history"));
        history.map(|file| file.metadata().map_or(0, |data| data.len())).sum()
    };
    let before: Vec<_> = plans.iter().map(stored).collect();
    let is_stored = || plans.iter().zip(&before).all(|(plan, before)| stored(plan) > *before);
    eventually!(secs(100), is_stored, "it writes once a minute");
    bots.iter_mut().for_each(Bot::kill);
    let down = plans.pop().unwrap();
    let mut bots: Vec<_> = plans.iter().map(Plan::start).collect();
    let is_reported = |bots: &[Bot]| {
        bots.iter().all(|bot| {
            let verdict = bot.verdict();
            let said = verdict["verdict"].as_str().unwrap_or_default();
            assert!(!said.starts_with("All "), "{} says: {said}", bot.name());
            !blamed(bot, &down.name).is_empty() && verdict["nodes"]["known"] == 3
        })
    };
    eventually!(REPORTED_WITHIN, || is_reported(&bots), "{}", bots[0].verdict());
    assert!(plans.iter().all(|plan| bots.iter().all(|bot| blamed(bot, &plan.name).is_empty())));
    bots.push(down.start());
    settle(&bots);
    eventually!(REPORTED_WITHIN, || all_is_well(&bots, 3), "{}", bots[0].verdict());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_survivors_are_not_blamed_when_most_hosts_die() {
    let _turn = beside_others();
    let mut bots = mesh(8);
    let mut killed = bots.split_off(3);
    killed.iter_mut().for_each(Bot::kill);
    let blames_survivor =
        |bot: &Bot| bots.iter().any(|survivor| !blamed(bot, survivor.name()).is_empty());
    let blame = wait(secs(45), || bots.iter().any(blames_survivor));
    assert!(blame.is_none(), "{}", bots[0].verdict());
    assert!(killed.iter().all(|dead| !blamed(&bots[0], dead.name()).is_empty()));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_container_that_is_created_again_under_another_name_replaces_the_former_one() {
    let _turn = beside_others();
    let mut bots = mesh(4);
    let mut former = bots.pop().unwrap();
    former.kill();
    let plan = Plan { name: "beef2222".to_owned(), ..former.plan.clone() };
    bots.push(plan.start());
    eventually!(REPORTED_WITHIN, || all_is_well(&bots, 4), "{}", bots[0].verdict());
    let is_logged = |bot: &Bot| {
        event(bot, "node_removed", former.name())
            .is_some_and(|why| why.contains("replaced by beef2222"))
    };
    eventually!(REPORTED_WITHIN, || bots[..3].iter().all(is_logged));
}

/// Runs `canary-bot doctor` on the host of a bot that does not run.
fn doctor(plan: &Plan, target: &str) -> String {
    let plan = Plan { seeds: vec![target.to_owned()], ..plan.clone() };
    stdout(&bot_command().args(["doctor", "--token", TOKEN]).args(plan.flags()).output().unwrap())
}

/// The state of a node, as this bot reports it. `None` if the bot does not know the node.
fn state(bot: &Bot, node: &str) -> Option<String> {
    let nodes = get_json(bot.api(), "/api/v2/nodes").unwrap();
    let mut nodes = nodes["nodes"].as_array().unwrap().iter();
    Some(nodes.find(|found| found["name"] == node)?["state"].as_str().unwrap().to_owned())
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_doctor_changes_nothing_that_the_mesh_knows_of_its_host() {
    let _turn = beside_others();
    let mut bots = mesh(4);
    let (mut down, mut stopped) = (bots.pop().unwrap(), bots.pop().unwrap());
    stopped.signal("TERM");
    assert!(stopped.ended(patience(REPORTED_WITHIN)).is_some());
    down.kill();
    let is_reported = || bots.iter().all(|bot| !blamed(bot, down.name()).is_empty());
    eventually!(REPORTED_WITHIN, is_reported, "{}", bots[0].verdict());
    let incidents = || bots.iter().map(|bot| blamed(bot, down.name())).collect::<Vec<_>>();
    let before = incidents();
    let newcomer = Plan { name: "newcomer".to_owned(), ..stopped.plan.clone() };
    let hosts = [(&down.plan, Some("dead")), (&stopped.plan, Some("left")), (&newcomer, None)];
    for (plan, expected) in hosts {
        let said = doctor(plan, &bots[0].plan.target());
        assert!(said.contains("inbound paths  1 of 1 working"), "{said}");
        for bot in &bots {
            assert_eq!(state(bot, &plan.name).as_deref(), expected, "{} {said}", plan.name);
        }
        assert_eq!(incidents(), before, "{said}");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_crash_is_reported_although_the_doctor_runs_at_once() {
    let _turn = beside_others();
    let mut bots = mesh(2);
    let mut down = bots.pop().unwrap();
    down.kill();
    let said = doctor(&down.plan, &bots[0].plan.target());
    assert!(said.contains("inbound paths  1 of 1 working"), "{said}");
    let is_gone = || state(&bots[0], down.name()).is_some_and(|is| is == "dead" || is == "left");
    eventually!(REPORTED_WITHIN, is_gone, "{said}");
    assert_eq!(state(&bots[0], down.name()).as_deref(), Some("dead"), "{said}");
    let is_reported = || !blamed(&bots[0], down.name()).is_empty();
    eventually!(REPORTED_WITHIN, is_reported, "{}", bots[0].verdict());
}

#[test]
fn an_operator_removes_a_dead_host_and_every_bot_reports_who_did_it() {
    let _turn = beside_others();
    let directory = Directory::new();
    let file = directory.write("operators", "a-token-of-an-operator\n");
    let api = directory.write("api", TOKEN);
    let mut bots = mesh_of(&plans_with(4, &["--operator-token-file", &file]));
    let forget = |bot: &Bot, node: &str, token: &str| {
        let mut command = bot_command();
        let server = format!("http://{}", bot.api());
        command.args(["forget", node, "--by", "ops", "--server", &server, "--token-file", token]);
        let output = command.output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(said).unwrap())
    };
    let (code, said) = forget(&bots[0], bots[3].name(), &file);
    assert!(code == Some(1) && said.contains("the node is still alive"), "{code:?} {said}");
    let mut down = bots.pop().unwrap();
    down.kill();
    let name = down.name().to_owned();
    let is_reported = || bots.iter().all(|bot| !blamed(bot, &name).is_empty());
    eventually!(REPORTED_WITHIN, is_reported, "{}", bots[0].verdict());
    let (code, said) = forget(&bots[0], &name, &api);
    assert!(code == Some(1) && said.contains("is read-only"), "{code:?} {said}");
    let (code, said) = forget(&bots[0], &name, &file);
    assert_eq!(code, Some(0), "{said}");
    eventually!(REPORTED_WITHIN, || all_is_well(&bots, 3), "{}", bots[1].verdict());
    let is_logged = |bot: &Bot| {
        event(bot, "node_removed", &name).is_some_and(|why| why.starts_with("removed by ops"))
    };
    eventually!(REPORTED_WITHIN, || bots.iter().all(is_logged));
    bots.push(down.plan.start());
    eventually!(REPORTED_WITHIN, || all_know_all(&bots), "it runs again, and is back");
}

#[test]
#[ignore = "full tier: waits for minutes"]
fn a_name_that_decides_who_belongs_to_the_mesh_is_followed() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    let listed = Arc::new(Mutex::new(vec![1, 2, 3, 4]));
    let list = Arc::clone(&listed);
    let _server = NameServer::start(&lab, move |_| list.lock().unwrap().clone());
    let _files: Vec<_> = lab.hosts.iter().map(|host| ResolverFile::write(&lab, host, "")).collect();
    let flags = ["--target", "dns:peers.example:8081", "--remove-unlisted"].map(str::to_owned);
    let mut bots: Vec<_> = (1..=3).map(|number| lab.start_with(number, &flags)).collect();
    // No bot runs on the fourth host.
    let words = format!("peers.example lists {}:8081, but no bot", lab.address(4));
    let says =
        |bot: &Bot| bot.verdict()["verdict"].as_str().is_some_and(|said| said.contains(&words));
    let followed = secs(150);
    eventually!(followed, || bots.iter().all(says), "{}", bots[0].verdict());
    bots.push(lab.start_with(4, &flags));
    eventually!(followed, || all_is_well(&bots, 4), "{}", bots[0].verdict());
    // A cloud removes the machine without a shutdown.
    let mut gone = bots.pop().unwrap();
    gone.kill();
    listed.lock().unwrap().pop();
    eventually!(followed, || all_is_well(&bots, 3), "{}", bots[0].verdict());
    let is_logged = |bot: &Bot| event(bot, "node_removed", gone.name()).is_some();
    eventually!(followed, || bots.iter().all(is_logged));
}
