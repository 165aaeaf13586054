//! Tests that logging never affects the measurements. If stderr is closed, full or not read, only
//! log lines are lost. Also tests the log messages for operators.

use std::fs::File;
use std::io::Write;
use std::process::Stdio;

use crate::support::pki::Directory;
use crate::support::{
    Plan, TOKEN, assert_contains, beside_others, bot_command, counted, eventually, keep_measuring,
    mesh, plans, plans_with, secs, settle, suspects, wait,
};

/// Starts two bots with the given stderr. A third bot joins and dies. The two bots must continue to
/// measure, reload a changed token, and stop cleanly.
fn endure(what: &str, stderr: impl Fn() -> Stdio, after_start: impl FnOnce()) {
    let directory = Directory::new();
    let file = directory.write("token", &format!("{TOKEN}\n"));
    let plans = plans_with(3, &["--token-file", &file, "--log-level", "debug"]);
    let mut bots: Vec<_> = plans[..2].iter().map(|plan| plan.start_with(stderr())).collect();
    settle(&bots);
    after_start();
    let mut third = plans[2].start();
    let all = [&bots[0], &bots[1], &third];
    eventually!(
        secs(20),
        || all.iter().all(|bot| bot.measured_pairs().len() == 6),
        "{what}: the third is not measured"
    );
    third.kill();
    eventually!(secs(20), || bots.iter().all(|bot| bot.lists_count(1)), "{what}");
    keep_measuring(&bots, 3.0, secs(20));
    // If the reader has stalled, lines wait in the queue. If it is gone, lines are lost.
    let lost = counted(&bots[0], "canary_log_lines_lost_total{reason=\"unread\"}");
    assert!(lost > 0.0 || what == "a stalled pipe", "{what}: no lost line is counted");
    for token in ["another", "and-one-more"] {
        directory.write("token", token);
        let taken = || bots.iter().all(|bot| bot.status_for(token) == 200);
        eventually!(secs(15), taken, "{what}: the token {token} is not in force");
    }
    for bot in &mut bots {
        bot.signal("TERM");
        let ended = bot.ended(secs(5));
        assert_eq!(ended.and_then(|status| status.code()), Some(0), "{what}");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_log_on_a_full_disk_stops_nothing() {
    let _turn = beside_others();
    endure("a full disk", || File::options().write(true).open("/dev/full").unwrap().into(), || {});
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_log_whose_reader_is_gone_stops_nothing() {
    let _turn = beside_others();
    let (reader, writer) = std::io::pipe().unwrap();
    endure("a closed pipe", || writer.try_clone().unwrap().into(), move || drop(reader));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_log_that_is_not_read_stops_nothing() {
    let _turn = beside_others();
    let (reader, mut writer) = std::io::pipe().unwrap();
    // Fills the pipe except for a few hundred bytes.
    writer.write_all(&[b'.'; 65_000]).unwrap();
    endure("a stalled pipe", || writer.try_clone().unwrap().into(), || {});
    drop(reader);
}

#[test]
fn a_death_is_one_warning_with_the_address_and_a_return_one_line() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let mut gone = bots.pop().unwrap();
    gone.kill();
    for bot in &bots {
        bot.wait_for_log(secs(20), "a node is dead");
        let log = bot.logged();
        let lines: Vec<_> = log.lines().filter(|line| line.contains("a node is dead")).collect();
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert_contains(lines[0], &["WARN", &gone.plan.target(), "refused", "silent_for"]);
    }
    let back = gone.plan.start();
    bots.iter().for_each(|bot| bot.wait_for_log(secs(20), "a node restarted"));
    drop(back);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_log_says_how_open_a_bot_is_and_that_it_is_alone() {
    let _turn = beside_others();
    let plan = Plan { seeds: Vec::new(), ..plans(1).remove(0) };
    let bot = plan.start();
    bot.wait_for_log(secs(10), "started");
    for words in [
        "tls=none",
        "mesh_token=\"no\"",
        &format!("address={}", plan.target()),
        "the mesh port is open",
        "no join target is set",
    ] {
        bot.wait_for_log(secs(5), words);
    }
    bot.wait_for_log(secs(30), "this bot is alone");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_log_of_the_refusing_side_has_the_reason() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("mesh", "of-the-mesh\n");
    let other = directory.write("other", "of-another\n");
    let mut plans = plans(3);
    plans[0].add(&["--mesh-token-file", &token, "--mesh-name", "prod"]);
    plans[1].add(&["--mesh-token-file", &other]);
    plans[2].add(&["--mesh-token", "of-the-mesh", "--mesh-name", "test"]);
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    bots[0].wait_for_log(secs(20), "refused a peer: its mesh token is missing or wrong");
    bots[0].wait_for_log(secs(20), "a node from a different mesh is trying to join");
    bots[2].wait_for_log(secs(30), "it belongs to the mesh");
    assert!(bots.iter().all(|bot| bot.lists_count(0)));
    let repeated = bots[0].logged().matches("its mesh token is missing").count();
    assert!(repeated <= 2, "{repeated} lines of one kind");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_generated_token_that_cannot_be_printed_ends_the_start_with_an_error() {
    let full = || Stdio::from(File::options().write(true).open("/dev/full").unwrap());
    let (unread, mut stalled) = std::io::pipe().unwrap();
    stalled.write_all(&[b'.'; 65_536]).unwrap();
    for (what, stdout) in [("full", full()), ("stalled", stalled.into())] {
        let mut bot = bot_command();
        bot.args("--name owl --listen-address 127.0.0.1 --listen-port 0 --api-port 0".split(' '));
        let mut child =
            bot.stdin(Stdio::null()).stdout(stdout).stderr(Stdio::piped()).spawn().unwrap();
        let mut ended = None;
        wait(secs(10), || {
            ended = child.try_wait().unwrap();
            ended.is_some()
        });
        let _ = child.kill();
        let output = child.wait_with_output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            ended.and_then(|status| status.code()) == Some(1)
                && said.contains("cannot write the generated token to stdout"),
            "{what}: {ended:?} {said}"
        );
    }
    drop(unread);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_level_is_raised_and_restored_while_the_bot_runs() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let soon = secs(10);
    let (mut first, mut second) = (bots.pop().unwrap(), bots.pop().unwrap());
    let bot = bots.pop().unwrap();
    // At level debug, each step of the failure detection of a crashed node has its own line.
    bot.signal("USR1");
    bot.wait_for_log(soon, "raised=true");
    first.kill();
    eventually!(soon, || suspects(&bot.logged()), "{}", bot.logged());
    bot.signal("USR1");
    bot.wait_for_log(soon, "raised=false");
    second.kill();
    let dead = format!("a node is dead node={}", second.name());
    bot.wait_for_log(soon, &dead);
    let log = bot.logged();
    let after = log.split_once("raised=false").unwrap().1;
    assert!(!after.contains("DEBUG") && !suspects(after), "{after}");
}
