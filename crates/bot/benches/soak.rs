//! Runs a mesh of real bots for a long time, in rounds of faults, restarts and new names. It fails
//! if a bot grows beyond its limits, or if an alert is false or lost. `cargo xtask soak` runs it.

#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr, missing_docs)]

#[path = "soak/alerts.rs"]
mod alerts;
#[path = "soak/mesh.rs"]
mod mesh;
#[path = "../tests/support/mod.rs"]
mod support;
#[path = "soak/usage.rs"]
mod usage;

use std::process::Command;
use std::time::{Duration, Instant};

use alerts::{Expected, Message};
use mesh::{Fault, Mesh, Restart};
use support::secs;
use usage::Usage;

/// The first round fills caches and pools. Growth counts from its end.
const ROUNDS_MIN: u32 = 2;
/// How long an alert, or its end, may take. It takes under a minute on an idle machine.
const ALERT_MAX: Duration = secs(180);
/// The pause after an alert, and after each step. It outlasts the turn of the next bot, which might send again.
const PAUSE: Duration = secs(20);
/// How many new names a round has of each kind.
const NEW_NAMES: usize = 4;

const FAULTS: [Fault; 6] = [
    Fault::Crash(4),
    Fault::Service,
    Fault::Link(3),
    Fault::Path(1, 5),
    Fault::Freeze(2),
    Fault::Zone,
];

fn main() {
    // A plain `cargo bench` must not take over the machine for an hour.
    let Ok(time) = std::env::var("CANARY_SOAK_TIME") else {
        return println!("the soak only runs through `cargo xtask soak`");
    };
    let time = humantime::parse_duration(&time).expect("a time such as 30m or 12h");
    let program = std::env::var_os("CANARY_SOAK_PROGRAM");
    let program = program.unwrap_or_else(|| env!("CARGO_BIN_EXE_canary-bot").into());
    // The bots inherit the priority. If other work delayed them, they would rightly report that. A
    // nice value does not count against the work of other sessions or control groups.
    let real_time = ["--all-tasks", "--rr", "--pid", "1", &std::process::id().to_string()];
    let status = Command::new("chrt").args(real_time).status();
    assert!(status.is_ok_and(|status| status.success()), "the soak needs root and chrt");
    let mesh = Mesh::start(program.into());
    let mut soak = Soak { mesh, begun: Instant::now(), failures: Vec::new() };
    soak.calm_down("the start");
    assert!(soak.failures.is_empty(), "the mesh did not form");
    soak.mesh.check_clients();

    let mut first = None;
    let mut round = 0;
    while round < ROUNDS_MIN || soak.begun.elapsed() < time {
        round += 1;
        soak.restarts();
        for fault in FAULTS {
            soak.fault(fault);
        }
        let now = Usage::of(&soak.mesh);
        let first = first.get_or_insert_with(|| now.clone());
        soak.say(&format!("round {round} has ended\n{now}"));
        for excess in now.excesses(first, round) {
            soak.fail(excess);
        }
    }
    soak.calm_down("the end");
    assert!(soak.failures.is_empty(), "the soak failed:\n{}", soak.failures.join("\n"));
    soak.say(&format!("passed: {round} rounds"));
}

struct Soak {
    mesh: Mesh,
    begun: Instant,
    /// A failure does not end the run, so that one run reports all of them.
    failures: Vec<String>,
}

impl Soak {
    /// Restarts bots in the ways that need no alert.
    fn restarts(&mut self) {
        let new_names = [(6, Restart::StopAndRename), (7, Restart::KillAndRename)];
        let same_names = [(4, Restart::Stop), (5, Restart::Kill)];
        for (host, restart) in same_names.into_iter().chain(new_names.repeat(NEW_NAMES)) {
            self.mesh.restart(host, restart);
            self.wait_for_green(&format!("{restart:?}({host})"));
        }
        self.calm_down("restarts");
    }

    /// Keeps a fault until after its alert, then repairs it and waits for the end of the alert.
    fn fault(&mut self, fault: Fault) {
        let expected = Expected::of(fault);
        let is_open = |mesh: &Mesh| expected.is_open(&Message::all(&mesh.receiver));
        self.mesh.set(fault, true);
        let opened = self.mesh.wait(ALERT_MAX, is_open);
        self.mesh.wait(PAUSE, |_| false);
        let early = Message::all(&self.mesh.receiver);
        self.mesh.set(fault, false);
        let ended = self.mesh.wait(ALERT_MAX, |mesh| !is_open(mesh));

        match (opened, ended) {
            (None, _) => self.fail(format!("lost alert: none for {fault:?}")),
            (_, None) => self.fail(format!("lost alert: no end for {fault:?}")),
            (Some(opened), Some(ended)) => {
                self.say(&format!("{fault:?}: alert after {opened:.0?}, end after {ended:.0?}"));
            }
        }
        for message in early.iter().filter(|message| expected.is_ended_by(message)) {
            self.fail(format!("false alert before the repair of {fault:?}: {message}"));
        }
        self.wait_for_green(&format!("{fault:?}"));
        self.mesh.wait(PAUSE, |_| false);
        let messages = Message::take(&self.mesh.receiver);
        if expected.has_surplus(&messages) {
            let lines: Vec<_> = messages.iter().map(|message| format!("\n  {message}")).collect();
            self.fail(format!("false alert among those of {fault:?}:{}", lines.concat()));
        }
    }

    /// Ends a step that needs no alert.
    fn calm_down(&mut self, step: &str) {
        self.wait_for_green(step);
        self.mesh.wait(PAUSE, |_| false);
        for message in Message::take(&self.mesh.receiver) {
            self.fail(format!("false alert after {step}: {message}"));
        }
    }

    fn wait_for_green(&mut self, step: &str) {
        if self.mesh.wait(ALERT_MAX, |mesh| mesh.complaint().is_none()).is_none() {
            let complaint = self.mesh.complaint().unwrap_or_default();
            self.fail(format!("not green after {step}: {complaint}"));
        }
    }

    fn fail(&mut self, failure: String) {
        self.say(&format!("FAILED {failure}"));
        self.failures.push(failure);
    }

    fn say(&self, text: &str) {
        let seconds = self.begun.elapsed().as_secs();
        println!("{:3}:{:02} {text}", seconds / 60, seconds % 60);
    }
}
