//! Everyday operations: late clocks, clones, new names, renewals and rolling restarts.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use crate::support::pki::{Authority, Directory, GOOD, Kind, flags, mutual};
use crate::support::tools::said;
use crate::support::{
    Bot, Plan, TOKEN, assert_exit, beside_others, bot_command, eventually, mesh_of, patience,
    plans, plans_with, secs, settle, throughout,
};

const LIMIT: Duration = secs(60);

fn stop(bot: &mut Bot) {
    bot.signal("TERM");
    assert_eq!(bot.ended(patience(LIMIT)).and_then(|status| status.code()), Some(0));
}

/// The plans of a mesh whose bots have data directories.
fn stored_plans(directory: &Directory, count: usize) -> Vec<Plan> {
    let mut plans = plans(count);
    for plan in &mut plans {
        let data = directory.path(&plan.name);
        plan.add(&["--data-dir", &data]);
    }
    plans
}

#[test]
fn a_bot_without_a_data_directory_keeps_its_state_in_its_home() {
    let home = Directory::new();
    let mut plan = plans(1).remove(0);
    plan.add(&["--operator-token-file", &home.write("operator", "the-token-of-the-operator")]);
    let start = || {
        let mut command = bot_command();
        command.env_remove("XDG_STATE_HOME").env("HOME", &home.0);
        let bot = plan.start_by(command);
        eventually!(LIMIT, || bot.ask(&["silence", "list"]).0);
        bot
    };
    let mut bot = start();
    let mut silence = bot_command();
    silence.args(["silence", "--all", "--for", "1h", "disk swap"]);
    silence.args(["--server", &bot.api().to_string(), "--token-file", &home.path("operator")]);
    assert_exit(&silence.output().unwrap(), 0, &[]);
    stop(&mut bot);
    let node = format!("{}_{}", plan.name, plan.mesh().port());
    assert!(home.0.join(".local/state/canary-bot").join(node).join("lock").exists());

    let bot = start();
    eventually!(LIMIT, || bot.ask(&["silence", "list"]).1.contains("disk swap"));
}

#[test]
fn a_bot_without_a_usable_home_runs_in_memory_and_says_so() {
    let plan = plans(1).remove(0);
    let mut homeless = bot_command();
    homeless.env_remove("XDG_STATE_HOME").env_remove("HOME");
    for (command, why) in [(homeless, "nor HOME is set"), (bot_command(), "is unusable")] {
        let mut bot = plan.start_by(command);
        bot.wait_for_log(LIMIT, why);
        bot.wait_for_log(LIMIT, "started");
        stop(&mut bot);
    }
}

/// The plan of a bot whose certificate becomes valid in so many seconds.
fn plan_with_early_clock(directory: &Directory, seconds: i64) -> Plan {
    let authority = Authority::new("the authority");
    let mut plan = plans(1).remove(0);
    let own = authority.issue_ahead("owl", &[&plan.address.to_string()], seconds);
    plan.more = flags(directory, "owl", &authority.pem(), &own);
    plan
}

#[test]
fn a_bot_waits_until_its_certificate_is_valid() {
    let directory = Directory::new();
    let bot = plan_with_early_clock(&directory, 8).start();
    bot.wait_for_log(LIMIT, "waiting to start");
    bot.wait_for_log(LIMIT, "started");
}

#[test]
fn a_waiting_bot_does_not_hold_up_the_boot_and_feeds_the_watchdog() {
    let directory = Directory::new();
    let path = directory.path("socket");
    let systemd = std::os::unix::net::UnixDatagram::bind(&path).unwrap();
    systemd.set_read_timeout(Some(LIMIT)).unwrap();
    let hear = || {
        let mut message = [0; 1024];
        let length = systemd.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..length]).into_owned()
    };
    let mut service = bot_command();
    service.env("NOTIFY_SOCKET", &path).env("WATCHDOG_USEC", "300000");
    let _bot = plan_with_early_clock(&directory, 3600).start_by(service);
    let first = hear();
    assert!(first.starts_with("READY=1\nSTATUS=waiting to start"), "{first}");
    for _ in 0..3 {
        assert_eq!(hear().trim(), "WATCHDOG=1");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_waiting_bot_stops_on_request_and_does_not_wait_beside_a_real_mistake() {
    let directory = Directory::new();
    let plan = plan_with_early_clock(&directory, 3600);
    let mut bot = plan.start();
    bot.wait_for_log(LIMIT, "waiting to start");
    stop(&mut bot);
    for words in [&["config", "check"][..], &["run", "--dry-run"], &["run", "--label", "no-value"]]
    {
        let output = bot_command().args(words).args(plan.flags()).args(&plan.more).output();
        assert_exit(&output.unwrap(), 2, &["is not valid before"]);
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_original_host_waits_for_its_name_and_a_clone_does_not() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = stored_plans(&directory, 5);
    let mut clone = plans.pop().unwrap();
    let mut bots = mesh_of(&plans);
    let mut original = bots.pop().unwrap();
    let held = Path::new(&directory.path(original.name())).join("name");
    eventually!(LIMIT, || held.exists());
    let copy = Path::new(&directory.path(&clone.name)).join("name");
    std::fs::create_dir(copy.parent().unwrap()).unwrap();
    std::fs::copy(held, copy).unwrap();
    clone.name = original.name().to_owned();
    assert_eq!(clone.start().ended(patience(LIMIT)).and_then(|status| status.code()), Some(4));

    stop(&mut original);
    bots.push(clone.start());
    settle(&bots);
    let original = original.plan.start();
    original.wait_for_log(LIMIT, "waiting for this host's name");
    stop(&mut bots.pop().unwrap());
    bots.push(original);
    let is_whole = || bots.iter().all(|bot| bot.lists_count(3));
    eventually!(LIMIT, is_whole, "{}", bots[3].logged());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_dead_host_stays_dead_when_all_others_get_new_names_and_addresses() {
    let _turn = beside_others();
    let directory = Directory::new();
    let plans = stored_plans(&directory, 4);
    let mut bots = mesh_of(&plans);
    let mut dead = bots.remove(2);
    dead.kill();
    eventually!(LIMIT, || bots.iter().all(|bot| !bot.incidents().is_empty()));
    bots.iter_mut().for_each(stop);
    for (bot, name) in bots.iter_mut().zip(["owl", "duck", "swan"]) {
        // The first two are the join targets, so only the last one can move.
        let plan = if name == "swan" { bot.plan.on_free_ports() } else { bot.plan.clone() };
        *bot = Plan { name: name.to_owned(), ..plan }.start();
    }
    let blames_only_the_dead = |bot: &Bot| {
        matches!(&bot.incidents()[..], [only] if only["culprit"]["node"] == dead.name())
            && bot.verdict()["nodes"]["known"] == 4
    };
    let are_right = || bots.iter().all(blames_only_the_dead);
    eventually!(LIMIT, are_right, "{}", bots[0].verdict());
    throughout(secs(10), || assert!(are_right(), "{}", bots[0].verdict()));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_rolling_restart_without_files_keeps_the_start_of_an_incident() {
    let _turn = beside_others();
    let server = std::net::TcpListener::bind((crate::support::own_address(), 0)).unwrap();
    let check = format!("tcp:{}#name=shop", server.local_addr().unwrap());
    let mut bots = mesh_of(&plans_with(3, &["--check", &check]));
    drop(server);
    let since = |bot: &Bot| {
        let incidents = bot.incidents();
        let critical = incidents.iter().find(|incident| incident["severity"] == "critical")?;
        humantime::parse_rfc3339(critical["since"].as_str()?).ok()
    };
    eventually!(LIMIT, || bots.iter().all(|bot| since(bot).is_some()));
    let latest = bots.iter().filter_map(since).max().unwrap();
    for bot in &mut bots {
        stop(bot);
        *bot = bot.plan.start();
        eventually!(LIMIT, || since(bot).is_some());
    }
    let starts = Vec::from_iter(bots.iter().filter_map(since));
    assert!(starts.iter().all(|start| *start <= latest), "{starts:?} after {latest:?}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn with_shared_tls_the_dashboard_takes_a_server_certificate_for_any_name() {
    let (directory, authority) = (Directory::new(), Authority::new("a public authority"));
    let own = authority.issue("canary", &["*.example.net"], Kind { client: false, ..GOOD });
    let plan = plans(1).remove(0);
    let variables = [
        ("MESH_TLS", "shared".to_owned()),
        ("MESH_MESH_TOKEN", "a-mesh-token-that-is-long-enough-for-shared-tls".to_owned()),
        ("MESH_TOKEN", TOKEN.to_owned()),
        ("MESH_SERVER_CERT_PATH", directory.write("fullchain.pem", &own.0)),
        ("MESH_SERVER_KEY_PATH", directory.write("privkey.pem", &own.1)),
        ("MESH_LISTEN_ADDRESS", plan.address.to_string()),
        ("MESH_LISTEN_PORT", plan.mesh().port().to_string()),
        ("MESH_API_PORT", plan.api().port().to_string()),
    ];
    let mut run = bot_command();
    run.envs(variables.clone()).stderr(std::process::Stdio::piped());
    let bot = plan.start_bare(run);
    bot.wait_for_log(LIMIT, "started");
    // A command on the host must still get through when a renewal has gone wrong.
    directory.write("fullchain.pem", "half a file");
    let status = || said(bot_command().arg("status").envs(variables.clone())).1;
    eventually!(LIMIT, || status().contains("wouldn't start"), "{}", status());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_renewal_that_would_stop_the_next_start_shows_in_status_until_it_is_corrected() {
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let plan = mutual(&directory, &authority, 1).remove(0);
    let bot = plan.start();
    bot.wait_for_log(LIMIT, "started");
    for client in [false, true] {
        let own =
            authority.issue(&plan.name, &[&plan.address.to_string()], Kind { client, ..GOOD });
        flags(&directory, &plan.name, &authority.pem(), &own);
        let problems = || bot.verdict()["setup_problems"].to_string();
        eventually!(LIMIT, || problems().contains("would_not_start") != client);
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn lines_have_a_priority_only_if_they_go_to_the_journal() {
    for is_journal in [true, false] {
        let directory = Directory::new();
        let path = directory.write("log", "");
        let file = std::fs::metadata(&path).unwrap();
        let plan = plans(1).remove(0);
        let mut run = bot_command();
        run.args(plan.flags()).args(["--token", TOKEN]);
        run.env(
            "JOURNAL_STREAM",
            format!("{}:{}", file.dev(), file.ino() + u64::from(!is_journal)),
        );
        run.stderr(std::fs::File::options().append(true).open(&path).unwrap());
        let _bot = plan.start_bare(run);
        let log = || std::fs::read_to_string(&path).unwrap();
        eventually!(LIMIT, || log().contains("the mesh port is open"));
        for (words, priority) in [(" started ", "<6>"), ("the mesh port is open", "<4>")] {
            let has_it =
                log().lines().any(|line| line.contains(words) && line.starts_with(priority));
            assert_eq!(has_it, is_journal, "{}", log());
        }
    }
}
