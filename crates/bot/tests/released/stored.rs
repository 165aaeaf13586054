//! This version opens the data directories and settings that earlier releases wrote, and serves
//! what they stored. `stored/README.md` explains how to add a fixture.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use canary_alerts::Monitor;
use canary_core::ServiceCheck;
use serde_json::Value;

use super::assert_serves;
use crate::support::pki::Directory;
use crate::support::{Bot, Plan, TOKEN, bot_command, own_address, unix_now};

/// The folders in `stored`, each with the formats that its release introduced.
const FIXTURES: [(&str, &str); 8] = [
    ("ca1d42b", "history version 1"),
    ("df1bd405-init", "brief interruptions, silences and the files of `init`"),
    ("df1bd405-join", "the files of `join`"),
    ("92cbf698", "reachability rules, additional networks and open alerts"),
    ("79a596d5", "the history of services, and ledger format 1"),
    ("309c8fcd", "the journal of notifications, and check baselines"),
    ("0dc43224", "silences that only cover warnings"),
    ("a36fde1c", "the mesh file, the summaries of a day, reminders and tests of receivers"),
];

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/stored").join(name)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), &target).unwrap();
            fs::set_permissions(&target, fs::Permissions::from_mode(0o600)).unwrap();
        }
    }
}

/// Changes a file, if the fixture has it.
fn edit(path: &str, change: impl Fn(&str) -> String) {
    if let Ok(text) = fs::read_to_string(path) {
        fs::write(path, change(&text)).unwrap();
    }
}

/// Starts a bot on a copy of a fixture, with an address of its own.
fn open(name: &str, directory: &Directory) -> Bot {
    copy(&fixture(name), &directory.0);
    // The first line says when the file was written. All other times in it are relative to that.
    edit(&directory.path("data/silences"), |text| {
        format!("{}\n{}", unix_now().as_millis(), text.split_once('\n').unwrap().1)
    });
    edit(&directory.path("etc/config.auto.toml"), |text| {
        text.replace("/etc/canary-bot", &directory.path("etc"))
    });
    // This check would contact the DNS servers and gateways of the machine that runs the test.
    edit(&directory.path("etc/config.toml"), |text| text.replace("\ncheck = [\"host\"]", ""));

    let plan = Plan::at(name, own_address()).on_free_ports();
    let mut command = bot_command();
    command.args(["run", "--data-dir", &directory.path("data")]).stderr(Stdio::piped());
    command.args(plan.flags().into_iter().filter(|flag| !flag.starts_with("--name=")));
    if directory.0.join("etc").exists() {
        command.args(["--config", &directory.path("etc/config.toml")]);
    } else {
        command.args(["--name=duck", "--mesh-name=birds", "--token", TOKEN]);
    }
    plan.start_bare(command)
}

/// The API doesn't show these files, so this asks their readers.
fn assert_unlisted_files_are_read(name: &str) {
    let read = |file| fs::read_to_string(fixture(name).join("data").join(file)).ok();
    let mut monitor = Monitor::new(&[]);
    for file in ["check-baselines", "usual-loss"] {
        let Some(text) = read(file) else { continue };
        assert!(monitor.files().iter().any(|known| known == file), "{file} is ignored");
        assert!(monitor.restore(file, &text, canary_net::clock::now()), "{file} is rejected");
    }
    for line in read("services").unwrap_or_default().lines() {
        assert_eq!(line.parse::<ServiceCheck>().unwrap().to_string(), line);
    }
}

#[test]
fn what_each_release_stored_comes_back_whole() {
    let folders =
        fs::read_dir(fixture("")).unwrap().filter(|of| of.as_ref().unwrap().path().is_dir());
    assert_eq!(folders.count(), FIXTURES.len(), "a fixture is missing from the table");
    for (name, formats) in FIXTURES {
        println!("{name}: {formats}");
        let directory = Directory::new();
        let mut bot = open(name, &directory);
        let answers = fs::read(fixture(name).join("answers.json")).unwrap();
        let answers: Value = serde_json::from_slice(&answers).unwrap();
        for (path, expected) in answers.as_object().unwrap() {
            assert_serves(&bot, path, expected);
        }
        let log = bot.log();
        assert!(!log.contains("corrupt") && !log.contains("cannot read"), "{log}");
        assert_unlisted_files_are_read(name);
    }
}
