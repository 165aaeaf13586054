//! The history of real bots: after a partition, after a crash, and with a disk that fails.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use crate::support::kernel;
use crate::support::lab::{Lab, inside};
use crate::support::pki::Directory;
use crate::support::{
    Bot, Plan, beside_others, eventually, get, get_json, mesh, mesh_of, patience, plans, secs,
    settle, wait,
};
use canary_history::{Minute, Record, Row, Sample, packed};
use serde_json::Value;

/// Records are written once a minute.
const WRITTEN: Duration = secs(100);
/// Within this time, every pair is measured and its result is recorded.
const MARGIN: Duration = secs(6);

fn time_of(text: &str) -> SystemTime {
    humantime::parse_rfc3339(text).unwrap()
}

fn history(bot: &Bot, source: &str, target: &str) -> Value {
    let path = format!("/api/v2/history?source={source}&target={target}&from=-15m");
    get_json(bot.api(), &path).unwrap_or_default()
}

/// The states of a pair, one for each recorded minute.
fn states(history: &Value) -> Vec<(String, String)> {
    let points = history["points"].as_array().into_iter().flatten();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    points.map(|point| (text(&point["at"]), text(&point["state"]))).collect()
}

fn files(directory: &Path) -> usize {
    let files = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    names.filter(|name| name.ends_with(".canary-history")).count()
}

/// Sets a mark by the command.
fn mark(bot: &Bot, text: &str) {
    let (is_marked, output) = bot.ask(&["mark", text]);
    assert!(is_marked, "{output}");
}

/// Whether a bot has a mark once in its history.
fn has_mark(bot: &Bot, text: &str) -> bool {
    let events = get_json(bot.api(), "/api/v2/events?from=-10m").unwrap_or_default();
    let events = events["events"].as_array().cloned().unwrap_or_default();
    events.iter().filter(|event| event["text"] == text).count() == 1
}

#[test]
fn after_all_bots_crash_each_gets_the_marks_that_only_their_own_bots_had_stored() {
    let _turn = beside_others();
    let (directory, mut plans) = (Directory::new(), plans(6));
    for plan in &mut plans {
        plan.more = vec!["--data-dir".to_owned(), directory.path(&plan.name)];
    }
    let mut bots = mesh_of(&plans);
    bots.iter().for_each(|bot| mark(bot, bot.name()));
    bots.iter_mut().for_each(Bot::kill);
    let bots = mesh_of(&plans);
    let has_all = |bot: &Bot| plans.iter().all(|plan| has_mark(bot, &plan.name));
    eventually!(secs(40), || bots.iter().all(has_all));
}

#[test]
fn a_bot_that_did_not_run_gets_the_marks_of_that_time() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let away = bots.pop().unwrap().plan.clone();
    mark(&bots[0], "deploy 119");
    let is_everywhere = |bots: &[Bot]| bots.iter().all(|bot| has_mark(bot, "deploy 119"));
    eventually!(secs(20), || is_everywhere(&bots));
    bots.push(away.start());
    eventually!(secs(40), || is_everywhere(&bots));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_that_started_while_it_was_cut_off_gets_the_marks_later() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let cut_off = bots.remove(1);
    let plans: Vec<_> = bots.drain(..).map(|bot| bot.plan.clone()).collect();
    mark(&cut_off, "deploy 121");
    cut_off.signal("STOP");
    let neighbour = plans[0].start();
    let answers = || get_json(neighbour.api(), "/api/v2/verdict").is_some();
    eventually!(secs(20), answers);
    mark(&neighbour, "deploy 122");
    let bot = plans[1].start();
    let has = |text: &str| wait(patience(secs(60)), || has_mark(&bot, text));
    assert!(has("deploy 122").is_some());
    cut_off.signal("CONT");
    assert!(has("deploy 121").is_some());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_rolling_restart_without_files_keeps_the_history() {
    let _turn = beside_others();
    let (directory, mut plans) = (Directory::new(), plans(2));
    let (source, target) = (plans[0].name.parse().unwrap(), plans[1].name.parse().unwrap());
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let minute = Minute::of(canary_core::Wall::from_unix_millis(now)).plus(-12);
    let samples = vec![(target, Sample { attempts: 20, ..Sample::default() })];
    let stored = packed(&[Record::Row(Row { source, minute, samples })], usize::MAX);
    let file = format!("{:014}.canary-history", minute.start().unix_millis());
    std::fs::write(directory.path(&file), stored).unwrap();
    plans[0].more = vec!["--data-dir".to_owned(), directory.path("")];
    let mut bots = mesh_of(&plans);
    plans[0].more.clear();
    for next in [1, 0] {
        bots[next].signal("TERM");
        bots[next].ended(patience(secs(10))).unwrap();
        bots[next] = plans[next].start();
        eventually!(secs(20), || bots[next].logged().contains("fetched missing history records"));
    }
    let found = states(&history(&bots[0], &plans[0].name, &plans[1].name));
    assert_eq!(time_of(&found[0].0), SystemTime::UNIX_EPOCH + secs(u64::from(minute.0) * 60));
}

fn text_of(at: SystemTime) -> String {
    humantime::format_rfc3339_millis(at).to_string()
}

/// `CANARY_TEST_CUT=5m` makes the partition longer.
#[test]
#[ignore = "full tier: waits for minutes"]
fn after_a_partition_both_sides_of_every_second_are_in_the_record() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    let length = std::env::var("CANARY_TEST_CUT").unwrap_or_else(|_| "2m".to_owned());
    let length = humantime::parse_duration(&length).unwrap();
    let bots = lab.mesh();
    lab.cut(4, true);
    let cut = SystemTime::now();
    mark(&bots[0], "deploy 120");
    eventually!(length * 2, || SystemTime::now() > cut + length);
    lab.cut(4, false);
    // A probe that began just before the repair may be answered.
    let seconds = 2 * MARGIN.as_secs()..(length - MARGIN).as_secs();
    let mut wrong: Vec<_> = seconds.map(|second| cut + secs(second)).collect();
    // On a busy machine a bot may stand still, and then has no record of some seconds.
    let wrong_max = wrong.len() / 10;
    let matrix = |bot: &Bot, at: SystemTime| {
        get_json(bot.api(), &format!("/api/v2/matrix?at={}", text_of(at))).unwrap_or_default()
    };
    let is_right = |bot: &Bot, at: SystemTime| {
        let matrix = matrix(bot, at);
        let mut pairs = (0..4).flat_map(|source| (0..4).map(move |target| (source, target)));
        pairs.all(|(source, target): (usize, usize)| {
            let state = matrix["rows"][source]["states"][target].as_str().unwrap_or("unknown");
            let is_cut = (source == 3) != (target == 3);
            let is_right = match is_cut {
                true => ["timeout", "unreachable"].contains(&state),
                false => ["ok", "self"].contains(&state),
            };
            is_right && matrix["nodes"][source]["state"] == "alive"
        })
    };
    let seen = wait(patience(secs(60)), || {
        wrong.retain(|at| !is_right(&bots[0], *at) || !is_right(&bots[3], *at));
        wrong.is_empty()
    });
    assert!(wrong.len() <= wrong_max, "{:#}", matrix(&bots[0], wrong[0]));
    // A missing record is tolerated, but never one that calls a cut path healthy.
    for (at, bot) in wrong.iter().flat_map(|at| [(at, &bots[0]), (at, &bots[3])]) {
        let matrix = matrix(bot, *at);
        for (source, target) in [(0, 3), (1, 3), (2, 3), (3, 0), (3, 1), (3, 2)] {
            assert_ne!(matrix["rows"][source]["states"][target], "ok", "{matrix:#}");
        }
    }
    println!("after {seen:?}, {} seconds have no record", wrong.len());
    let path = format!("/api/v2/history?source=host-4&target=host-2&from={}", text_of(cut));
    let there = get_json(bots[0].api(), &path).unwrap();
    assert_eq!(there["cause"], "network", "{there:#}");
    assert_eq!(there["others"]["reached_by_source"], 0, "{there:#}");
    let events = get_json(bots[0].api(), "/api/v2/events?from=-1h&topics=pair").unwrap();
    assert!(events.to_string().contains("path_failed"), "{events:#}");
    let is_marked = || bots.iter().all(|bot| has_mark(bot, "deploy 120"));
    eventually!(secs(40), is_marked);
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_partition_can_be_exported_while_it_lasts() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(5) else { return };
    let bots = lab.mesh();
    // host-3 still reaches both sides, so every node stays alive and is asked for its records.
    for host in &lab.hosts[..2] {
        for other in [4, 5] {
            assert!(inside(host, &format!("iptables -A INPUT -s {} -j DROP", lab.address(other))));
        }
    }
    let open = || get_json(bots[0].api(), "/api/v2/incidents").unwrap()["incidents"][0].clone();
    eventually!(secs(60), || open()["pairs"]["explained"] == 8, "{}", open());
    let id = open()["id"].as_str().unwrap().to_owned();
    // The command gives up after 10 s.
    let export = || bots[0].ask(&["export", &id]).1;
    eventually!(secs(30), || export().contains("<h3>Failed probes</h3>"), "{}", export());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_new_bot_finds_the_past_of_a_node_that_is_gone() {
    let _turn = beside_others();
    let plans = plans(3);
    let mut bots = mesh_of(&plans[..2]);
    let (stays, gone) = (&plans[0].name, &plans[1].name);
    let recorded = |bot: &Bot| states(&history(bot, gone, stays));
    // The other bot copies a minute if it had the row when that minute began.
    let copied = SystemTime::now() + MARGIN;
    let whole = || {
        let mut minutes = recorded(&bots[0]).into_iter().map(|(at, _)| at);
        minutes.find(|at| time_of(at) >= copied).filter(|_| minutes.next().is_some())
    };
    eventually!(WRITTEN * 2, || whole().is_some());
    let at = whole().unwrap();
    bots[1].signal("TERM");
    bots[1].ended(patience(secs(10))).unwrap();
    let new = plans[2].start();
    let has_pair = || recorded(&new).iter().any(|(minute, _)| *minute == at);
    eventually!(secs(30), has_pair);
    let matrix = get_json(new.api(), &format!("/api/v2/matrix?at={at}")).unwrap();
    let row = matrix["rows"].as_array().unwrap().iter().find(|row| row["source"] == *gone);
    assert!(row.unwrap()["states"].as_array().unwrap().contains(&"ok".into()), "{matrix:#}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_killed_bot_loses_at_most_a_minute_and_every_bot_gets_the_marks() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = plans(3);
    let folder = |plan: &Plan| directory.path(&plan.name);
    for plan in &mut plans {
        plan.more = vec!["--data-dir".to_owned(), directory.path(&plan.name)];
    }
    let mut bots = mesh_of(&plans);
    mark(&bots[0], "deploy 118");
    let has_mark = |bot: &Bot| has_mark(bot, "deploy 118");
    eventually!(secs(20), || bots.iter().all(has_mark));

    let (two, one) = (plans[2].name.clone(), plans[1].name.clone());
    let minutes = |bot: &Bot| states(&history(bot, &two, &one)).len();
    // The second minute is in the file when the third one begins.
    eventually!(WRITTEN * 2, || minutes(&bots[2]) >= 3);
    // The others have copies, and would help.
    bots.drain(..2);
    let before = states(&history(&bots[0], &two, &one));
    bots[0].signal("KILL");
    bots[0].ended(secs(10)).unwrap();
    assert!(files(Path::new(&folder(&plans[2]))) > 0);
    let bot = plans[2].start();
    eventually!(secs(30), || !states(&history(&bot, &two, &one)).is_empty());
    let after = states(&history(&bot, &two, &one));
    let lost = before.iter().filter(|minute| !after.contains(minute)).count();
    assert!(lost <= 1, "{before:?} {after:?}");
    assert!(has_mark(&bot));
}

#[test]
#[ignore = "full tier: waits for minutes"]
fn a_disk_that_fails_stops_the_storing_and_not_the_bot() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::MOUNTS]) {
        return;
    }
    let directory = Directory::new();
    let disk = directory.path("disk");
    std::fs::create_dir(&disk).unwrap();
    let mount = |arguments: &str| {
        let mut command = Command::new("mount");
        command.args(arguments.split(' ')).arg(&disk).status().is_ok_and(|done| done.success())
    };
    assert!(mount("-t tmpfs -o size=256k tmpfs"));
    let _mounted = Mounted(disk.clone());
    let mut plans = plans(2);
    let folder = format!("{disk}/history");
    plans[0].more = vec!["--data-dir".to_owned(), folder.clone()];
    let bots = mesh_of(&plans);
    let problem = || bots[0].verdict()["history_problem"].as_str().map(str::to_owned);
    eventually!(WRITTEN, || files(Path::new(&folder)) > 0);
    assert_eq!(problem(), None);

    let filler = format!("{disk}/filler");
    // A file can still grow within its last block, so the bot has to begin a new one.
    for file in std::fs::read_dir(&folder).unwrap() {
        std::fs::remove_file(file.unwrap().path()).unwrap();
    }
    let _ = std::fs::write(&filler, vec![1; 1 << 20]);
    let is_full = || problem().is_some_and(|problem| problem.contains("space"));
    eventually!(WRITTEN, is_full, "{:?}", problem());
    // The bot's other files can fail and recover before the history's next minute is due.
    eventually!(WRITTEN, || bots[0].logged().contains("cannot write history to disk"));
    std::fs::remove_file(&filler).unwrap();
    eventually!(WRITTEN, || problem().is_none(), "{:?}", problem());

    assert!(mount("-o remount,ro"));
    let is_read_only =
        || problem().is_some_and(|problem| problem.to_lowercase().contains("read-only"));
    eventually!(WRITTEN, is_read_only, "{:?}", problem());
    assert!(mount("-o remount,rw"));
    eventually!(WRITTEN, || problem().is_none(), "{:?}", problem());

    std::fs::remove_dir_all(&folder).unwrap();
    eventually!(WRITTEN, || files(Path::new(&folder)) > 0);
    assert_eq!(problem(), None);
    // It measured and answered the whole time.
    let [one, other] = [&plans[0].name, &plans[1].name];
    let states = states(&history(&bots[0], one, other));
    assert!(states.last().is_some_and(|(_, state)| state == "ok"), "{states:?}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_oldest_files_are_removed_at_the_size_that_is_set() {
    let _turn = beside_others();
    let directory = Directory::new();
    let file = |hour: u64| format!("{:014}.canary-history", hour * 3_600_000);
    for hour in 1..=3 {
        directory.write(&file(hour), &"x".repeat(600_000));
    }
    let mut plans = plans(2);
    plans[0].more =
        ["--data-dir", &directory.path(""), "--history-size", "1MB"].map(String::from).into();
    let mut bots = mesh_of(&plans);
    // A bot writes its records when it stops, and after each minute.
    bots[0].signal("TERM");
    bots[0].ended(patience(secs(10))).unwrap();
    let is_kept = [1, 2, 3].map(|hour| Path::new(&directory.path(&file(hour))).exists());
    assert_eq!(is_kept, [false, false, true]);
}

#[test]
fn a_bot_that_stops_waits_for_a_slow_disk_and_finds_its_mesh_again() {
    let _turn = beside_others();
    // The history thread can't open this lock file until the test does, as if the disk stalled.
    let directory = Directory::new();
    let lock = directory.path("lock");
    assert!(Command::new("mkfifo").arg(&lock).status().unwrap().success());
    let mut plans = plans(3);
    plans[2].seeds = vec![plans[0].target()];
    plans[2].add(&["--data-dir", &directory.path("")]);
    let mut bots = mesh_of(&plans);
    let knows_members =
        || get(bots[2].api(), "/readyz").is_ok_and(|answer| answer.body.contains("history"));
    eventually!(secs(30), knows_members);

    bots[2].signal("TERM");
    assert_eq!(bots[2].ended(secs(3)), None, "it didn't wait for its disk");
    let _released = std::fs::File::options().read(true).write(true).open(&lock).unwrap();
    assert!(bots[2].ended(patience(secs(10))).unwrap().success());
    std::fs::remove_file(&lock).unwrap();

    // Its only join target is gone, and the other node doesn't know its new address.
    bots[0].kill();
    let moved = plans[2].on_free_ports().start();
    eventually!(secs(60), || moved.has_sample(moved.name(), bots[1].name(), true));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_directory_that_cannot_be_used_is_reported_at_the_start() {
    let _turn = beside_others();
    let mut plans = plans(2);
    plans[0].more = vec!["--data-dir".to_owned(), "/dev/null/history".to_owned()];
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    let begun = Instant::now();
    settle(&bots);
    let is_reported = || {
        bots[0].verdict()["history_problem"].is_string()
            && bots[0].logged().contains("cannot write history to disk")
    };
    eventually!(secs(10), is_reported);
    // The first records are written after a minute.
    assert!(begun.elapsed() < secs(60));
}

/// Removes a mount on drop.
struct Mounted(String);

impl Drop for Mounted {
    fn drop(&mut self) {
        let _ = Command::new("umount").args(["-l", &self.0]).status();
    }
}
