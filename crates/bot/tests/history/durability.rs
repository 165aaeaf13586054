//! A mark or a silence that was acknowledged survives a crash of every bot.

use crate::support::pki::Directory;
use crate::support::tools::said;
use crate::support::{Bot, Plan, bot_command, eventually, get_json, mesh_of, plans_with, secs};

struct Mesh {
    directory: Directory,
    plans: Vec<Plan>,
    bots: Vec<Bot>,
}

#[derive(Clone, Copy)]
enum Disk {
    Working,
    Broken,
    Absent,
}

impl Mesh {
    fn start(disks: &[Disk]) -> Self {
        let directory = Directory::new();
        let operators = directory.write("operators", "a-token-of-an-operator\n");
        let mut plans = plans_with(disks.len(), &["--operator-token-file", &operators]);
        for (plan, disk) in plans.iter_mut().zip(disks) {
            match disk {
                Disk::Working => plan.add(&["--data-dir", &directory.path(&plan.name)]),
                Disk::Broken => plan.add(&["--data-dir", "/dev/null/data"]),
                Disk::Absent => {}
            }
        }
        Self { bots: mesh_of(&plans), directory, plans }
    }

    /// Runs a command against the first bot.
    fn run(&self, words: &[&str]) -> (bool, String) {
        let (server, token) = (self.bots[0].api().to_string(), self.directory.path("operators"));
        said(bot_command().args(words).args(["--server", &server, "--token-file", &token]))
    }

    fn succeed(&self, words: &[&str]) -> String {
        let (is_done, text) = self.run(words);
        assert!(is_done && !text.contains("warning"), "{text}");
        text
    }

    /// Kills all bots, and starts one of them again.
    fn crash(&mut self, restarted: usize) {
        self.bots.iter_mut().for_each(Bot::kill);
        self.bots = vec![self.plans[restarted].start()];
        eventually!(secs(30), || self.run(&["silence", "list"]).0);
    }

    fn has_mark(&self, text: &str) -> bool {
        let events = get_json(self.bots[0].api(), "/api/v2/events?from=-10m").unwrap_or_default();
        events["events"].as_array().into_iter().flatten().any(|event| event["text"] == text)
    }
}

#[test]
fn a_lone_bot_keeps_what_it_acknowledged_just_before_it_was_killed() {
    let mut mesh = Mesh::start(&[Disk::Working]);
    mesh.succeed(&["mark", "new kernel"]);
    mesh.crash(0);
    assert!(mesh.has_mark("new kernel"));

    let set = mesh.succeed(&["silence", "--all", "--for=1h", "new uplink"]);
    mesh.crash(0);
    assert!(mesh.succeed(&["silence", "list"]).contains("new uplink"));

    mesh.succeed(&["silence", "end", set.split_whitespace().last().unwrap()]);
    mesh.crash(0);
    assert!(!mesh.succeed(&["silence", "list"]).contains("new uplink"));
}

#[test]
fn a_peer_stores_what_a_bot_with_a_broken_disk_acknowledges() {
    let mut mesh = Mesh::start(&[Disk::Broken, Disk::Absent, Disk::Working]);
    mesh.succeed(&["silence", "--all", "--for=1h", "new uplink"]);
    mesh.succeed(&["mark", "new kernel"]);
    mesh.crash(2);
    assert!(mesh.has_mark("new kernel"));
    assert!(mesh.succeed(&["silence", "list"]).contains("new uplink"));
}

#[test]
fn if_no_disk_works_the_command_fails_but_the_silence_applies() {
    let mesh = Mesh::start(&[Disk::Broken, Disk::Broken]);
    for words in [&["mark", "new kernel"][..], &["silence", "--all", "--for=1h", "new uplink"]] {
        let (is_done, text) = mesh.run(words);
        assert!(!is_done && text.contains("is set, but no bot could store that"), "{text}");
    }
    assert!(mesh.succeed(&["silence", "list"]).contains("new uplink"));
    assert!(mesh.run(&["status"]).1.contains("not being saved to disk"));
    assert_eq!(mesh.bots[0].series("canary_history_disk_ok")[0].1, 0.0);
}

#[test]
fn a_mesh_without_data_directories_accepts_a_silence_with_a_warning() {
    let mesh = Mesh::start(&[Disk::Absent, Disk::Absent]);
    let (is_done, text) = mesh.run(&["silence", "--all", "--for=1h", "new uplink"]);
    assert!(is_done && text.contains("is set, but only in memory"), "{text}");
}
