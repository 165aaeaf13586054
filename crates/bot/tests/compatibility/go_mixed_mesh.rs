//! Tests meshes of new bots and old (Go) bots. Doubles simulate the old bots by their wire
//! protocol.

use std::io::{BufRead as _, BufReader};
use std::time::Instant;

use crate::support::mixed::{PATIENCE, becomes_whole, whole};
use crate::support::old_bot::OldBot;
use crate::support::{
    Bot, Plan, alone, assert_contains, base64, beside_others, bot_command, eventually,
    free_port_at, free_ports, get, get_with, mesh_of, own_address, plans, plans_at, plans_with,
    secs, settle, tls_client, tls_server, tls_stream, trust, unix_now, wait, wait_patiently,
};

#[test]
fn new_bots_join_old_ones() {
    let _turn = beside_others();
    let address = own_address();
    let first = OldBot::start_on("old-0", address, &[]);
    let second = OldBot::start_on("old-1", address, &[first.target.to_string()]);
    let seeds = vec![first.target.to_string()];
    let plans: Vec<_> = plans_at(address, 2)
        .into_iter()
        .map(|plan| Plan { seeds: seeds.clone(), ..plan })
        .collect();
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    becomes_whole(&bots, &[first, second]);
}

#[test]
fn old_bots_join_new_ones() {
    let _turn = beside_others();
    let plans = plans(2);
    let bots = mesh_of(&plans);
    let targets = [plans[0].target()];
    let old_bots =
        ["old-0", "old-1"].map(|name| OldBot::start_on(name, plans[0].address, &targets));
    becomes_whole(&bots, &old_bots);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn both_start_at_once() {
    let _turn = beside_others();
    let plans = plans(3);
    let ports = free_ports(plans[0].address, 3);
    let old: Vec<_> = ports.iter().map(|port| format!("{}:{port}", plans[0].address)).collect();
    // The targets of every bot include one bot of the other kind.
    let bots: Vec<_> = plans
        .iter()
        .map(|plan| Plan { seeds: vec![old[0].clone(), plans[0].target()], ..plan.clone() }.start())
        .collect();
    let old_bots: Vec<_> = old
        .iter()
        .enumerate()
        .map(|(number, target)| {
            OldBot::start(&format!("old-{number}"), target.parse().unwrap(), &[plans[1].target()])
        })
        .collect();
    becomes_whole(&bots, &old_bots);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_new_bot_takes_the_place_of_a_dead_old_one() {
    let _turn = beside_others();
    let plans = plans(2);
    let bots = mesh_of(&plans);
    let mut old_bot = OldBot::start_on("swan", plans[0].address, &[plans[0].target()]);
    eventually!(secs(30), || bots.iter().all(|bot| bot.lists("swan")));
    old_bot.assert_well();
    old_bot.stop();
    let lost = wait(secs(15), || bots.iter().all(|bot| !bot.lists("swan")));
    eprintln!("lost after {lost:.1?}");
    assert!(lost.is_some(), "an old bot that is gone is listed on");
    let heir = successor(&old_bot, &plans[0]);
    let bots: Vec<_> = bots.into_iter().chain([heir]).collect();
    settle(&bots);
}

/// Starts a new bot with the name and the address of an old one.
fn successor(old: &OldBot, seed: &Plan) -> Bot {
    let (name, mesh_port) = (old.name.clone(), old.target.port());
    Plan { name, mesh_port, seeds: vec![seed.target()], ..seed.on_free_ports() }.start()
}

/// Returns the longest time in seconds since the last success of any pair of this bot.
fn longest_gap(bot: &Bot) -> f64 {
    let now = unix_now().as_secs_f64();
    let successes = bot.series("canary_probe_last_success_timestamp_seconds{");
    successes.iter().map(|(_, at)| now - at).fold(0.0, f64::max)
}

/// A mesh has three current and three old bots. The old ones are replaced one after the other, and
/// the first new bot must have current results for every pair during this time.
#[test]
#[ignore = "full tier: waits for a minute or more"]
fn the_old_are_replaced_one_by_one_and_every_pair_stays_measured() {
    let _turn = beside_others();
    let plans = plans(3);
    let bots = mesh_of(&plans);
    let targets = [plans[0].target(), plans[1].target()];
    let mut old_bots: Vec<_> = (0..3)
        .map(|number| OldBot::start_on(&format!("old-{number}"), plans[0].address, &targets))
        .collect();
    becomes_whole(&bots, &old_bots);
    let mut bots = bots;
    while let Some(mut leaving) = old_bots.pop() {
        leaving.assert_well();
        leaving.stop();
        bots.push(successor(&leaving, &plans[0]));
        // New bots measure every pair every three seconds, independent of the kind of the
        // target.
        let (begun, mut worst) = (Instant::now(), 0.0_f64);
        let watched = wait(secs(60), || {
            worst = bots.iter().map(longest_gap).fold(worst, f64::max);
            let settled =
                bots.iter().all(|bot| bot.lists_count(5)) && bots[0].measured_pairs().len() == 30;
            settled && begun.elapsed() > secs(12)
        });
        assert!(watched.is_some(), "{:?}: {:?}", bots[0].nodes(), bots[0].measured_pairs());
        eprintln!(
            "replaced {}: no pair of a new bot went unmeasured for more than {worst:.1} s",
            leaving.name
        );
        assert!(worst < 6.0, "a pair was not measured for {worst:.1} s");
        old_bots.iter().for_each(OldBot::assert_well);
    }
    eventually!(PATIENCE, || whole(&bots, &[]));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn hostile_messages_in_the_old_protocol_have_no_impact() {
    use crate::support::old_bot::{call_now, node, sample};
    use crate::support::puppet::Message;
    let _turn = beside_others();
    let plans = plans(2);
    let bots = mesh_of(&plans);
    let old_bot = OldBot::start_on("old", plans[0].address, &[plans[0].target()]);
    eventually!(secs(30), || bots.iter().all(|bot| bot.lists_count(2)));
    let target = plans[0].mesh();
    let now = unix_now().as_secs() as i64;
    let long = "x".repeat(1 << 20);
    for (name, at) in [
        ("", ""),
        ("", "a:1"),
        ("a", ""),
        ("a", "unix:/x"),
        ("a", "a\u{7f}:1"),
        ("a\n", "a:1"),
        (long.as_str(), "a:1"),
        ("a", long.as_str()),
        ("bot-00", "elsewhere:1"),
    ] {
        let node = node(name, at);
        for method in ["JoinMesh", "Ping"] {
            let _ = call_now(target, method, &node.0);
        }
        let discovery = Message::default().message(1, &node).message(2, &node);
        let _ = call_now(target, "NodeDiscovery", &discovery.0);
    }
    // An old bot that claims the address of a new bot must not take over its probes.
    for _ in 0..20 {
        let _ = call_now(target, "JoinMesh", &node("pretender", &plans[1].target()).0);
    }
    let push = |samples: &[Message]| {
        let all = samples.iter().fold(Message::default(), |all, sample| all.message(1, sample));
        let _ = call_now(target, "PushSamples", &all.0);
    };
    push(&[
        sample("", "", 2, "", 0),
        sample("old", "", 2, "1", now),
        sample("old", "bot-00", 2, "", now),
        sample("old", "bot-00", 2, "-1", now),
        sample("old", "bot-00", 2, "1e9", now),
        sample("old", "bot-00", 99, "1", now),
        // A sample with a future timestamp would hide all later ones.
        sample("old", "bot-00", 2, "7777777", now + 3600),
        sample("old", "bot-00", 2, "7777777", i64::MAX),
        sample("old", "bot-00", 2, "7777777", -1),
        // Only the new bot itself can publish its row.
        sample("bot-01", "bot-00", 2, "7777777", now + 30),
        // Samples of an unknown node are dropped.
        sample("nobody", "bot-00", 2, "7777777", now),
    ]);
    // A latency above the timeout means a failed probe.
    push(&[
        sample("old", "bot-01", 2, "248000000000", now + 20),
        sample("old", "bot-01", 3, "248000000000", now + 20),
    ]);
    // Sends 5 MB, and bytes that are not a valid message.
    let _ = call_now(target, "PushSamples", &vec![10; 5 << 20]);
    let _ = call_now(target, "PushSamples", &[0xff; 100]);
    let nan = || bots.iter().all(|bot| bot.has_sample("old", "bot-01", false));
    eventually!(secs(20), nan, "{:?}", bots[0].samples());
    for bot in &bots {
        let samples = bot.samples();
        assert!(
            samples.iter().all(|sample| sample.nanos != Some(7_777_777)
                && sample.nanos.is_none_or(|nanos| nanos < 3_000_000_000)),
            "{samples:?}"
        );
        assert!(
            samples.iter().all(|sample| sample.from != "nobody" && sample.to != "nobody"),
            "{samples:?}"
        );
        assert_eq!(bot.nodes().unwrap().len(), 2, "{:?}", bot.nodes());
    }
    old_bot.assert_well();
    let metrics = get(bots[0].api(), "/metrics").unwrap().body;
    assert!(
        metrics.contains("canary_probes_total{target=\"bot-01\",result=\"identity\"} 0\n"),
        "{metrics}"
    );
    assert!(!metrics.contains("pretender"), "{metrics}");
    // Later samples of the old bot are accepted again.
    let counts = || bots.iter().all(|bot| bot.has_sample("old", "bot-00", true));
    eventually!(secs(40), counts, "{:?}", bots[0].samples());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_mesh_token_keeps_old_bots_outside_and_the_log_reports_them() {
    let _turn = beside_others();
    let plans = plans_with(2, &["--mesh-token", "of-the-mesh"]);
    let bots = mesh_of(&plans);
    assert!(!bots[0].logged().contains("refused an old (Go) bot"), "{}", bots[0].logged());
    let old_bot = OldBot::start_on("old", plans[0].address, &[plans[0].target()]);
    let refused = || bots[0].refusals("mesh_token") > 0.0;
    eventually!(secs(20), refused);
    assert_contains(
        &bots[0].logged(),
        &["refused an old (Go) bot: it cannot present a mesh token"],
    );
    assert!(old_bot.nodes().is_empty() && bots.iter().all(|bot| bot.nodes().unwrap().len() == 1));
    old_bot.assert_well();
}

/// Runs the commands of the guide with free ports.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_commands_of_the_guide_run() {
    let _turn = beside_others();
    let guide = include_str!("../../../../docs/guides/migrate.md").replace("\\\n", " ");
    let commands: Vec<_> = guide.lines().filter(|line| line.starts_with("canary-bot ")).collect();
    assert_eq!(commands.len(), 2);
    let ports = free_ports("127.0.0.1".parse().unwrap(), 4);
    let mut bots: Vec<_> = commands
        .iter()
        .map(|command| {
            let given = (0..4).fold((*command).to_owned(), |line, index| {
                line.replace(&format!("808{index}"), &format!("@{index}@"))
            });
            let given = (0..4).fold(given, |line, index| {
                line.replace(&format!("@{index}@"), &ports[index].to_string())
            });
            let mut bot = bot_command();
            bot.args(given.split_whitespace().skip(1))
                .stdout(std::process::Stdio::piped())
                .stderr(std::process::Stdio::null());
            bot.spawn().unwrap()
        })
        .collect();
    let tokens: Vec<_> = bots
        .iter_mut()
        .map(|bot| {
            let mut line = String::new();
            BufReader::new(bot.stdout.take().unwrap()).read_line(&mut line).unwrap();
            line.trim().strip_prefix("token: ").unwrap().to_owned()
        })
        .collect();
    let serves = |port: u16, token: &str| {
        let header = format!("Authorization: Bearer {token}\r\n");
        let answer = get_with(([127, 0, 0, 1], port).into(), "/api/v1/samples", &header);
        answer.is_ok_and(|answer| {
            ["eagle", "duck"]
                .iter()
                .all(|from| answer.body.contains(&format!(r#""from":"{from}""#)))
        })
    };
    let whole =
        wait_patiently(secs(20), || serves(ports[1], &tokens[0]) && serves(ports[3], &tokens[1]));
    for bot in &mut bots {
        let _ = bot.kill();
        let _ = bot.wait();
    }
    assert!(whole.is_some());
}

/// An old (Go) bot does not recover from a partition or a restart: it never contacts a node again
/// that it has dropped, and it has no nodes after a restart. The new bots repair both.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn old_bots_that_lost_other_nodes_get_them_back() {
    let _turn = beside_others();
    let address = own_address();
    let mut old_bots =
        vec![OldBot::start_on("old-0", address, &[]), OldBot::start_on("old-1", address, &[])];
    // The new bots have the old ones as targets, but not the other way round.
    let seeds: Vec<_> = old_bots.iter().map(|old_bot| old_bot.target.to_string()).collect();
    let plans: Vec<_> = plans_at(address, 2)
        .into_iter()
        .map(|plan| Plan { seeds: [seeds.clone(), plan.seeds.clone()].concat(), ..plan })
        .collect();
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    becomes_whole(&bots, &old_bots);
    old_bots[0].state().nodes.remove("old-1");
    let again = wait(secs(45), || old_bots[0].nodes().contains("old-1"));
    assert!(again.is_some(), "an old bot did not get a dropped node back");
    assert!(bots.iter().all(|bot| bot.lists("old-1")), "new bots dropped it, too");
    let target = old_bots[1].target;
    old_bots[1].stop();
    eventually!(secs(15), || bots.iter().all(|bot| bot.omits("old-1")));
    old_bots[1] = OldBot::start("old-1", target, &[]);
    becomes_whole(&bots, &old_bots);
}

/// The first two command lines from the documentation of the old (Go) bot, with names that resolve
/// here and separate API ports.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_old_command_lines_with_certificates_run() {
    use crate::support::pki::{Authority, Directory, GOOD};
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let ca = directory.write("ca.pem", &authority.pem());
    let mut plans = plans_at("127.0.0.1".parse().unwrap(), 2);
    let targets: Vec<_> =
        plans.iter().map(|plan| format!("localhost:{}", plan.mesh_port)).collect();
    for (index, plan) in plans.iter_mut().enumerate() {
        let own = authority.issue(&plan.name, &["localhost", "127.0.0.1"], GOOD);
        let certificate = directory.write(&format!("{}.pem", plan.name), &own.0);
        // The certificate is a path, and the key is base64.
        let key = base64(&own.1);
        plan.seeds = vec![targets[1 - index].clone()];
        plan.add(&["--ca-cert-path", &ca, "--server-cert-path", &certificate]);
        plan.add(&["--server-key", &key, "--join-address", &targets[index]]);
        trust(plan.api(), &authority.pem());
    }
    let bots = mesh_of(&plans);
    // Old (Go) bots present no client certificate, so the bot refuses them. Its log names the
    // setting that admits them.
    let mut stream = tls_stream(plans[0].mesh(), tls_client(&authority.pem(), None)).unwrap();
    let _ = std::io::Read::read(&mut stream, &mut [0]);
    bots[0].wait_for_log(secs(10), "--client-auth optional");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_mesh_protocol_can_be_chosen() {
    let _turn = beside_others();
    let pinned = |protocol: &str| {
        let plan =
            Plan { seeds: Vec::new(), ..plans_with(1, &["--mesh-protocol", protocol]).remove(0) };
        let bot = plan.start();
        eventually!(secs(10), || bot.nodes().is_some());
        (OldBot::start_on("old", plan.address, &[plan.target()]), bot)
    };
    let ((outside, ours), (inside, theirs)) = (pinned("v2"), pinned("v1"));
    becomes_whole(std::slice::from_ref(&theirs), std::slice::from_ref(&inside));
    assert!(outside.nodes().is_empty() && ours.lists_count(0));
    outside.assert_well();
}

/// The only exception that users of old (Go) bots need: these bots present no certificate as
/// clients.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn in_mutual_mode_old_bots_are_admitted_while_client_certificates_are_optional() {
    use crate::support::old_bot::Tls;
    use crate::support::pki::{Authority, Directory, GOOD, Kind, mutual};
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = mutual(&directory, &authority, 2);
    plans.iter_mut().for_each(|plan| plan.add(&["--client-auth", "optional"]));
    let address = plans[0].address;
    let bots = mesh_of(&plans);
    let own = authority.issue("old-0", &[&address.to_string()], Kind { client: false, ..GOOD });
    let mut client = (*tls_client(&authority.pem(), None)).clone();
    client.alpn_protocols = vec![b"h2".to_vec()];
    let tls = Tls { server: tls_server(&own), client: client.into() };
    let target = free_port_at(address);
    let old_bot = OldBot::start_with("old-0", target, &[plans[0].target()], Some(tls));
    becomes_whole(&bots, std::slice::from_ref(&old_bot));
}

/// Two bots may have different targets for the same old bot. It must still be one node.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn an_old_bot_that_is_known_by_two_targets_is_one_node() {
    let _turn = beside_others();
    let mut plans = plans_at("127.0.0.1".parse().unwrap(), 2);
    let old_bot = OldBot::start_on("old-0", plans[0].address, &[]);
    let port = old_bot.target.port();
    plans[0].seeds = vec![format!("127.0.0.1:{port}"), plans[1].target()];
    plans[1].seeds = vec![format!("localhost:{port}"), plans[0].target()];
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    becomes_whole(&bots, std::slice::from_ref(&old_bot));
    let begun = Instant::now();
    let flapped =
        wait(secs(20), || bots.iter().any(|bot| bot.nodes().is_none_or(|nodes| nodes.len() != 2)));
    assert!(
        flapped.is_none(),
        "after {:?}: {:?}",
        begun.elapsed(),
        bots.iter().map(Bot::nodes).collect::<Vec<_>>()
    );
    assert!(whole(&bots, std::slice::from_ref(&old_bot)));
}

mod exclusive {
    use super::*;

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn samples_of_250_hosts_reach_an_old_bot_in_pages_that_it_takes() {
        use crate::support::puppet::{Message, Puppet, heard};
        let _turn = alone();
        let plan = Plan { seeds: Vec::new(), ..plans(1).remove(0) };
        let bot = plan.start();
        let mesh = plan.mesh();
        eventually!(secs(10), || bot.nodes().is_some());
        let puppets: Vec<_> = (1..250)
            .map(|number| Puppet::start(&format!("host-{number:04}"), plan.address, 1))
            .collect();
        let hub = &puppets[0];
        eventually!(secs(30), || hub.join(mesh) == Some(1));
        let records = puppets[1..].iter().fold(Message::default(), |gossip, puppet| {
            gossip.message(5, &heard(&puppet.node(), 1, 0))
        });
        hub.gossip(mesh, &records).unwrap();
        eventually!(secs(60), || bot.lists_count(249));
        let mut names: Vec<_> =
            puppets.iter().map(|puppet| puppet.name.clone()).chain([plan.name.clone()]).collect();
        names.sort();
        let now = unix_now().as_millis() as u64;
        for some in puppets.chunks(20) {
            hub.gossip(mesh, &crate::support::puppet::rows_of(some, &names, 1, now)).unwrap();
        }
        hub.gossip(
            mesh,
            &Message::default().bytes(7, &crate::support::puppet::packed_roster(&names)),
        )
        .unwrap();
        eventually!(secs(30), || bot.measured() > 249 * 248, "{} pairs", bot.measured());
        // Two of the 250 hosts serve each old bot. The name of this one is chosen so that one of them
        // is the only real bot.
        let old_bot = OldBot::start_on("old-0", plan.address, &[plan.target()]);
        let arrived = wait(secs(90), || old_bot.state().samples.len() >= 2 * 249 * 248);
        old_bot.assert_well();
        let count = old_bot.state().samples.len();
        let longest = old_bot.state().longest;
        eprintln!("{count} samples after {arrived:.1?}, in messages of at most {longest} bytes");
        assert!(arrived.is_some(), "{count} samples");
        assert!(longest <= 512 * 1024 + 64, "{longest} bytes");
        assert!(old_bot.nodes().len() >= 200, "{} nodes", old_bot.nodes().len());
    }
}
