//! Simulates a small mesh for 40 days, in rounds of a restart, a new name and a fault. It
//! fails if the mesh grows beyond its limits, if an alert is false or lost, or if the history is
//! wrong. `cargo xtask soak simulated [DAYS [SEED]]` runs it.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "soak/heap.rs"]
mod heap;
#[path = "soak/history.rs"]
mod history;
#[path = "soak/mesh.rs"]
mod mesh;
#[path = "soak/usage.rs"]
mod usage;

use std::collections::BTreeSet;
use std::ops::Range;
use std::process::ExitCode;
use std::time::Duration;

use canary_alerts::{MessageKind, Notification};
use canary_core::{Config, NodeName, Wall};
use canary_history::{Answer, History, Question, Wanted, answer, minutes};
use canary_insight::{Culprit, Group, Id};
use canary_sim::HostId;
use fastrand::Rng;
use mesh::{Fault, Mesh, RENAMED, RESTARTING, ZONES};
use usage::Usage;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);
const ROUNDS_PER_DAY: u32 = 8;
/// How often the bots look at their snapshots during restarts and faults. Real ones do so every
/// second, which would take most of the time of this run.
const STEP: Duration = Duration::from_secs(2);
/// A host is lost for good at the start of each period of so many days.
const PERIOD_DAYS: u64 = 10;
/// Growth counts from the end of these days. By then the history and the lists of events are full,
/// and the retention of a node has ended.
const FIRST_DAYS: u64 = 20;
/// How long an alert may take.
const ALERT_MAX: Duration = Duration::from_secs(120);
/// How long its end may take. That of a warning has a quiet time of up to five minutes.
const END_MAX: Duration = Duration::from_secs(7 * 60);

fn main() -> ExitCode {
    let arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let mut numbers = arguments.map(|text| text.parse().expect("give numbers: days, seed"));
    let (days, seed) = (numbers.next().unwrap_or(40), numbers.next().unwrap_or(1));
    let mut soak = Soak {
        mesh: Mesh::start(seed),
        rng: Rng::with_seed(seed),
        lost: None,
        round_ends: Duration::ZERO,
        failures: 0,
    };
    soak.pass(MINUTE);

    println!("day{}", Usage::heading());
    let mut first_days = Usage::default();
    for day in 0..days {
        let mut today = Usage::default();
        if day % PERIOD_DAYS == 0 {
            soak.lose_host();
        }
        for _ in 0..ROUNDS_PER_DAY {
            soak.round();
            today.add(&soak.mesh);
            if day < FIRST_DAYS {
                first_days.add(&soak.mesh);
            }
        }
        println!("{:3}{today}", day + 1);
        today.excesses(&first_days).iter().for_each(|excess| soak.fail(excess));
    }
    let (faults, names) = (days * u64::from(ROUNDS_PER_DAY), soak.mesh.new_names);
    println!("{faults} faults and {names} new names with seed {seed}: {} failures", soak.failures);
    if soak.failures == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// A node that never comes back. Its alert is open until its retention ends.
struct Lost {
    name: NodeName,
    alert: Option<Id>,
    retained_until: Duration,
}

struct Soak {
    mesh: Mesh,
    rng: Rng,
    lost: Option<Lost>,
    round_ends: Duration,
    /// A failure does not end the run, so that one run reports all of them.
    failures: usize,
}

impl Soak {
    fn round(&mut self) {
        self.round_ends += HOUR * 24 / ROUNDS_PER_DAY;
        self.restarts();
        let fault = self.draw_fault();
        self.fault(fault);

        while self.mesh.world.elapsed() < self.round_ends {
            self.mesh.calm_minute();
            // The end of an alert needs a closer look.
            let now = self.mesh.world.elapsed();
            if let Some(lost) = self.lost.take_if(|lost| lost.retained_until < now + MINUTE * 2) {
                self.end_retention(&lost);
            }
        }
        // The last minute is not stored yet.
        let stored = self.mesh.world.wall().back(MINUTE * 2);
        self.ask_history(stored.back(HOUR)..stored);
        self.expect_calm("a calm time");
    }

    /// Restarts bots in the ways that need no alert.
    fn restarts(&mut self) {
        self.end_process(RESTARTING);
        self.mesh.restart(RESTARTING);
        self.pass(MINUTE / 2);
        // A node without a goodbye is only replaced by one at its address.
        let has_left = self.end_process(RENAMED);
        self.mesh.rename(has_left && self.rng.bool());
        self.pass(MINUTE);
        self.expect_calm("restarts");
    }

    /// Stops or kills a bot. Returns whether it sent a goodbye.
    fn end_process(&mut self, host: HostId) -> bool {
        let leaves = self.rng.bool();
        if leaves {
            self.mesh.world.leave(host);
            self.pass(STEP);
        }
        if self.mesh.world.runs_freely(host) {
            self.mesh.world.crash(host);
        }
        leaves
    }

    fn draw_fault(&mut self) -> Fault {
        let host = self.rng.usize(..ZONES.len());
        let other = (host + self.rng.usize(1..ZONES.len())) % ZONES.len();
        let faults = [
            Fault::Crash(RESTARTING),
            Fault::Freeze(HostId(host)),
            Fault::Link(HostId(host)),
            Fault::Path(HostId(host), HostId(other)),
            Fault::Zones,
            Fault::Service,
        ];
        self.rng.choice(faults).unwrap()
    }

    /// Keeps a fault until some time after its alert. It needs one alert, and one end after the repair.
    fn fault(&mut self, fault: Fault) {
        self.mesh.set(fault, true);
        if !self.wait_for_message(ALERT_MAX) {
            self.fail(&format!("lost alert: none for {fault:?}"));
        }
        let longer = STEP * self.rng.u32(..45);
        self.pass(longer);
        let mut opened = std::mem::take(&mut self.mesh.messages);
        self.mesh.set(fault, false);
        self.wait_for_message(END_MAX);
        self.pass(MINUTE);
        let mut ended = std::mem::take(&mut self.mesh.messages);

        if fault == Fault::Zones {
            // The repair may come between the alerts of the two sides.
            opened.extend(ended.extract_if(.., |message| message.kind == MessageKind::Opened));
        }
        let alerts = take_right(&mut opened, fault, |message| {
            message.kind == MessageKind::Opened && self.mesh.is_about(message, fault)
        });
        // A resolution belongs to the alert with its id, and may describe the fault in other words.
        let ends = take_right(&mut ended, fault, |message| {
            message.kind == MessageKind::Ended && alerts.contains(&message.incident.id)
        });
        if ends.is_empty() || ends != alerts {
            self.fail(&format!("lost alert: no end for {fault:?}"));
        }
        self.mesh.messages = [opened, ended].concat();
        if fault == Fault::Zones && alerts.len() < 2 {
            self.take_alerts_about_hosts();
        }
        self.expect_calm(&format!("{fault:?}"));
    }

    /// With probes this far apart, one host of a zone that is cut off may get an incident before the
    /// other's failures show. Alerts then name the hosts instead of the zone, together or one by one.
    /// They are true, and only printed.
    fn take_alerts_about_hosts(&mut self) {
        let mut nodes = [RESTARTING, RENAMED].map(|host| self.mesh.world.name(host).clone());
        nodes.sort();
        let both = Culprit::Nodes(Group { label: None, is_rest: false, nodes: nodes.to_vec() });
        if self.take_instead_of_zone(&both) {
            return;
        }
        for node in nodes {
            self.take_instead_of_zone(&Culprit::Node(node));
        }
    }

    /// Returns whether there was such an alert. It needs a resolution.
    fn take_instead_of_zone(&mut self, culprit: &Culprit) -> bool {
        let Some(alert) = self.take_alert_about(culprit) else { return false };
        println!("note: an alert names {culprit} instead of the zone that was cut off");
        if !self.take_end_of(alert) {
            self.fail(&format!("lost alert: no end for {culprit}"));
        }
        true
    }

    /// A host dies, and another one with a new name and a new address takes its place.
    fn lose_host(&mut self) {
        // The retention then ends in the calm part of a round.
        (0..30).for_each(|_| self.mesh.calm_minute());
        let name = self.mesh.world.name(RENAMED).clone();
        let retained_until = self.mesh.world.elapsed() + Config::default().retain_nodes;
        self.mesh.world.crash(RENAMED);
        self.pass(ALERT_MAX);
        let alert = self.take_alert_about(&Culprit::Node(name.clone()));
        if alert.is_none() {
            self.fail(&format!("lost alert: none for {name}"));
        }
        self.lost = Some(Lost { name, alert, retained_until });
        self.mesh.rename(true);
        self.pass(MINUTE);
    }

    fn end_retention(&mut self, lost: &Lost) {
        self.wait_for_message(END_MAX);
        if !lost.alert.is_some_and(|alert| self.take_end_of(alert)) {
            self.fail(&format!("lost alert: no end for {}", lost.name));
        }
        self.pass(MINUTE);
    }

    fn take_alert_about(&mut self, culprit: &Culprit) -> Option<Id> {
        let mut alerts = self.mesh.messages.extract_if(.., |message| {
            message.kind == MessageKind::Opened && message.incident.culprit == *culprit
        });
        Some(alerts.next()?.incident.id)
    }

    fn take_end_of(&mut self, alert: Id) -> bool {
        let mut ends = self.mesh.messages.extract_if(.., |message| {
            message.kind == MessageKind::Ended && message.incident.id == alert
        });
        ends.next().is_some()
    }

    /// Fails if a message is left, or if a bot has another incident than that of the lost host.
    fn expect_calm(&mut self, step: &str) {
        for Notification { incident, kind, .. } in std::mem::take(&mut self.mesh.messages) {
            let (id, summary) = (incident.id, &incident.text.summary);
            self.fail(&format!("false alert with {step}: {kind:?} {id}: {summary}"));
        }
        let lost = Vec::from_iter(self.lost.as_ref().map(|lost| Culprit::Node(lost.name.clone())));
        let wrong = self.mesh.assessments().find(|assessment| {
            let culprits = assessment.open.iter().map(|incident| &incident.culprit);
            !culprits.eq(&lost) || assessment.is_green != lost.is_empty()
        });
        if let Some(verdict) = wrong.map(|assessment| assessment.verdict.clone()) {
            self.fail(&format!("wrong verdict after {step}: {verdict}"));
        }
    }

    /// The files of a bot must have both directions of a pair, and no fault in a calm period.
    fn ask_history(&mut self, period: Range<Wall>) {
        let [source, target] = [0, 1].map(|host| self.mesh.world.name(HostId(host)).clone());
        let mut records = Vec::new();
        let wanted = Wanted::all(minutes(&period));
        let unread = self.mesh.archives[0].store.read(&wanted, &mut |record| records.push(record));
        let there = History::of(&records, &source, &target);
        let back = History::of(&records, &target, &source);
        let finding = answer(&Question::new(&source, &target, period), &there, &back, &[]);
        if finding.cause != Answer::NotNetwork || !unread.is_empty() {
            self.fail(&format!("wrong history: {} {unread:?}", finding.sentence));
        }
    }

    fn wait_for_message(&mut self, limit: Duration) -> bool {
        (0..limit.as_secs() / STEP.as_secs()).any(|_| {
            self.mesh.step(STEP);
            !self.mesh.messages.is_empty()
        })
    }

    fn pass(&mut self, duration: Duration) {
        (0..duration.as_secs() / STEP.as_secs()).for_each(|_| self.mesh.step(STEP));
    }

    fn fail(&mut self, failure: &str) {
        let hours = self.mesh.world.elapsed().as_secs_f64() / HOUR.as_secs_f64();
        println!("FAILED after {hours:.2} hours: {failure}");
        self.failures += 1;
    }
}

/// Removes as many right messages as a fault calls for, and returns the ids of their alerts.
fn take_right(
    messages: &mut Vec<Notification>,
    fault: Fault,
    is_right: impl Fn(&Notification) -> bool,
) -> BTreeSet<Id> {
    // Each side of a partition sends the alert. A warning that becomes critical is sent again.
    let senders = if fault == Fault::Zones { 2 } else { 1 };
    let mut sent = BTreeSet::new();
    let taken = messages.extract_if(.., |message| {
        is_right(message) && (0..senders).any(|copy| sent.insert((message.severity, copy)))
    });
    taken.map(|message| message.incident.id).collect()
}
