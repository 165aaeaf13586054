//! Builds the worlds of a company, plays the steps of a drill, and records what happens.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::{Decision, RECEIVERS_MAX, Reason};
use canary_core::{Config, Failure, Target, Wall};
use canary_insight::silences::{Silence, entries};
use canary_insight::{Id, Severity};
use canary_queries::HistorySource;
use fastrand::Rng;

use super::company::{Company, STORAGE, Service};
use super::record::{Fault, ImpactedPaths, Listing, Moment, Record, Stop};
use super::rollout::Rollout;
use super::step::{Damage, Edit, Part, Step};
use super::wiring::{Broken, Path, Wiring};
use super::{Drill, team};
use crate::bots::{AdditionalNetwork, Bots, Condition, Pager};
use crate::trial::Detail;
use crate::world::{Clock, Effect, HostId, Impairment, Line, Link, Starvation, World};

// All times are in seconds.

/// The bots learn the baseline latencies in this time.
const WARM_UP: usize = 60;
/// A page may come long after the repair, so a drill goes on until it has been calm for so long.
const CALM_AT_END: usize = 100;
/// An alert that is still open after this time has no end.
const SETTLING_MAX: usize = 600;
/// The pause between two bots of a rolling restart.
const ROLLING_PAUSE: usize = 3;

struct Player<'a> {
    company: &'a Company,
    world: World,
    bots: Bots,
    /// `None` in a drill without edits.
    rollout: Option<Rollout>,
    broken: Vec<Broken>,
    /// The end of the latest silence of each part.
    silences: Vec<(Part, usize)>,
    /// The truth since the latest change.
    moment: Option<Arc<Moment>>,
    /// The incidents that are open on any bot.
    incidents: BTreeSet<Id>,
    /// The decisions that any bot has made, in words. `None` if no script is wanted.
    decisions: Option<BTreeSet<String>>,
    record: Record,
}

/// A played drill whose bots have recorded their histories.
pub(super) struct Recorded {
    pub(super) record: Record,
    /// The time of its first second.
    pub(super) began: Wall,
    /// One for each host.
    pub(super) bots: Vec<Arc<dyn HistorySource>>,
}

pub(super) fn play_with_history(drill: &Drill, detail: Detail) -> Recorded {
    let mut player = Player::new(drill, detail);
    let began = player.world.wall();
    player.bots.record_history();
    player.run(&drill.steps);
    Recorded { began, bots: player.bots.close_histories(), record: player.record }
}

pub(super) fn play(drill: &Drill, detail: Detail) -> Record {
    let mut player = Player::new(drill, detail);
    player.run(&drill.steps);
    for pager in player.bots.pagers {
        player.record.messages.push(pager.messages);
        player.record.confirmed.push(pager.confirmed);
    }
    player.record
}

/// A world with all hosts of a company, on which no bot runs yet.
fn empty_world(company: &Company, seed: u64, config: Config) -> World {
    let mut rng = Rng::with_seed(seed);
    let mut world = World::new(seed, config, Link::default());
    world.start_pulses(seed);
    world.set_rules(company.rules());
    for host in company.hosts() {
        let id = world.add_stopped(&company.name(host), company.labels(host));
        world.set_clock(id, Clock { ahead_micros: rng.u32(..), drift_ppm: rng.i32(-100..=100) });
    }
    world
}

fn main_world(company: &Company, seed: u64) -> World {
    let mut world = empty_world(company, seed, Config::default());
    world.set_firewall(Some(company.rules()).filter(|rules| !rules.is_empty()));
    let line = Line::LOCAL.longer_by(Duration::from_millis(company.uplink_millis));
    for site in 0..company.sites.len() {
        world.add_uplink(line, seed << 8 | site as u64);
    }
    for host in company.hosts() {
        world.set_uplink(HostId(host), company.site_of(host));
        let checks = company.services_of(host).into_iter().map(Service::check);
        world.set_checks(HostId(host), checks.collect());
    }
    for service in company.device_services().into_iter().filter(|_| company.team.is_some()) {
        world.label_check(&service.check(), &team::labels(service));
    }
    world
}

fn storage_network(company: &Company, seed: u64) -> AdditionalNetwork {
    let mesh_name = STORAGE.parse().expect("the name is valid");
    let mut world = empty_world(company, !seed, Config { mesh_name, ..Config::default() });
    for host in company.storage_hosts() {
        let target = Target::new(&format!("10.200.0.{}", host + 1), 8081);
        world.move_to(HostId(host), target.expect("the address is valid"));
    }
    let hosts = company.storage_hosts().map(HostId).collect();
    AdditionalNetwork { name: STORAGE.to_owned(), world, hosts }
}

/// The effect of a broken part on one network. `path` makes a path of that network from two hosts.
fn impairment(company: &Company, broken: Broken, path: fn(usize, usize) -> Path) -> Impairment {
    let devices = company.hosts().end;
    let mut packets = vec![vec![false; devices + 1]; devices + 1];
    for host in company.hosts() {
        for other in company.hosts() {
            packets[host][other] = broken.carries(path(host, other), company);
        }
        // A dead device fails by itself, because the world has one way to all of them.
        let is_on_the_way = !broken.part.is_service()
            && broken.carries(Path::Check(host, Service::Printer), company);
        packets[host][devices] = is_on_the_way;
        packets[devices][host] = is_on_the_way;
    }
    Impairment { packets: packets.into(), effect: Effect::Drop(broken.damage.loss()), share: 1.0 }
}

impl<'a> Player<'a> {
    fn new(drill: &'a Drill, detail: Detail) -> Self {
        let Drill { ref company, seed, is_undiagnosed, .. } = *drill;
        let receivers = company.receivers.iter().zip(0..);
        let pagers = receivers.map(|(of, number)| Pager::new(seed << 8 | number, of.behaviour));
        let mut bots = Bots::new(pagers.collect());
        if let Some((pager, team)) = bots.pagers.last_mut().zip(company.team) {
            pager.selection = team.selection(company);
        }
        bots.find_nothing = is_undiagnosed;
        bots.additional = company.has_storage.then(|| storage_network(company, seed));
        Self {
            company,
            world: main_world(company, seed),
            rollout: Rollout::new(company, &drill.steps, &bots, seed),
            bots,
            broken: Vec::new(),
            silences: Vec::new(),
            moment: None,
            incidents: BTreeSet::new(),
            decisions: (detail == Detail::Script).then(BTreeSet::new),
            record: Record::default(),
        }
    }

    fn run(&mut self, steps: &[Step]) {
        for host in self.company.hosts() {
            if self.company.has_data_directories {
                self.bots.give_directory(HostId(host));
            }
            self.start(host);
        }
        self.pass(WARM_UP);
        for step in steps {
            self.note_listings();
            self.take(*step);
        }
        self.settle(CALM_AT_END);
        self.note_listings();
    }

    fn now(&self) -> usize {
        self.record.moments.len()
    }

    fn wiring(&self) -> Wiring<'_> {
        Wiring { company: self.company, broken: &self.broken }
    }

    fn running(&self) -> Vec<usize> {
        self.world.running().map(|host| host.0).collect()
    }

    fn take(&mut self, step: Step) {
        if let Some(text) = step.describe(self.company) {
            self.record.steps.push((self.now(), text));
        }
        match step {
            Step::Break(part, damage) => self.damage(part, damage),
            Step::Repair(part) => self.repair(part),
            Step::Wait(seconds) => self.pass(seconds),
            Step::Settle(calm) => self.settle(calm),
            Step::RollingRestart => {
                for host in self.running() {
                    self.restart(&[host]);
                    self.pass(ROLLING_PAUSE);
                }
            }
            Step::RestartTogether => self.restart(&self.running()),
            Step::Silence(part, seconds) => self.silence(part, seconds),
            Step::SilenceWarning(part, seconds) => self.silence_warning(part, seconds),
            Step::Receiver(number, condition) => {
                self.bots.pagers[number].condition = condition;
                self.moment = None;
            }
            Step::Edit(edit) => self.edit(edit),
        }
    }

    fn edit(&mut self, edit: Edit) {
        let (now, hosts) = (self.now(), self.unpaused());
        let Some(rollout) = &mut self.rollout else { return };
        self.record.moves.extend(rollout.edit(edit, now));
        let first = rollout.apply(&hosts);
        self.rewire();
        first.into_iter().for_each(|host| self.install(host));
    }

    fn spread_edits(&mut self) {
        let Some(mut rollout) = self.rollout.take() else { return };
        let updated = rollout.spread(&self.unpaused(), &self.wiring().sides());
        self.rollout = Some(rollout);
        updated.into_iter().for_each(|host| self.install(host));
    }

    fn install(&mut self, host: usize) {
        if let Some(rollout) = &self.rollout {
            rollout.install(host, self.company, &mut self.world, &mut self.bots);
            self.moment = None;
        }
    }

    fn unpaused(&self) -> Vec<usize> {
        let mut hosts = self.running();
        hosts.retain(|host| !self.world.is_paused(HostId(*host)));
        hosts
    }

    fn pass(&mut self, seconds: usize) {
        for _ in 0..seconds {
            self.spread_edits();
            if self.silences.iter().any(|(_, until)| *until == self.now()) {
                self.moment = None;
            }
            let moment = self.moment.take().unwrap_or_else(|| Arc::new(self.truth()));
            self.record.moments.push(Arc::clone(&moment));
            self.moment = Some(moment);
            self.bots.run_second(&mut self.world);
            self.note_incidents();
            self.note_decisions();
        }
    }

    /// Adds each new incident to the script, for people. The judge does not read it.
    fn note_incidents(&mut self) {
        let before = std::mem::take(&mut self.incidents);
        for host in self.running() {
            for incident in self.bots.assessment(HostId(host)).iter().flat_map(|of| &of.open) {
                if self.incidents.insert(incident.id) && !before.contains(&incident.id) {
                    let name = self.company.name(host);
                    let severity = incident.severity.as_str();
                    let text = format!("  {name} finds ({severity}): {}", incident.text.summary);
                    self.record.steps.push((self.record.moments.len(), text));
                }
            }
        }
    }

    /// Adds each new reason for a message, or against one, to the script.
    fn note_decisions(&mut self) {
        let Some(before) = self.decisions.take() else { return };
        let mut decisions = BTreeSet::new();
        for host in self.running() {
            let Some(monitor) = self.bots.monitor(HostId(host)) else { continue };
            for receiver in 0..RECEIVERS_MAX {
                for Decision { component, reason } in monitor.decisions(receiver) {
                    let reason = match reason {
                        Reason::WaitingUntil(_, wait) => format!("Waiting({wait:?})"),
                        Reason::Failed(_) => "Failed".to_owned(),
                        Reason::CoveredBy(alert) => format!("CoveredBy({alert})"),
                        reason => format!("{reason:?}"),
                    };
                    let text = format!("for #{receiver} about {component}: {reason}");
                    if decisions.insert(text.clone()) && !before.contains(&text) {
                        let text = format!("    {} decides {text}", self.company.name(host));
                        self.record.steps.push((self.record.moments.len(), text));
                    }
                }
            }
        }
        self.decisions = Some(decisions);
    }

    fn note_listings(&mut self) {
        let at = self.now();
        let mut hosts = self.running();
        // A real bot serves its API only after its first observation.
        hosts.retain(|host| self.bots.assessment(HostId(*host)).is_some());
        for host in hosts {
            let Some(snapshot) = self.world.snapshot(HostId(host)) else { continue };
            let Some(monitor) = self.bots.monitor(HostId(host)) else { continue };
            let all = monitor.alert_overview(&snapshot).notifications;
            let mut strangers = Vec::from_iter(self.company.hosts().filter(|other| *other != host));
            strangers.retain(|other| snapshot.member(self.world.name(HostId(*other))).is_none());
            for (receiver, pager) in self.bots.pagers.iter().enumerate() {
                let mut messages = all.clone();
                messages.retain(|message| message.receiver == pager.receiver().id);
                let strangers = strangers.clone();
                self.record.listings.push(Listing { at, host, receiver, messages, strangers });
            }
        }
    }

    fn settle(&mut self, calm: usize) {
        let mut calm_for = 0;
        let limit = self.now() + SETTLING_MAX;
        while calm_for < calm && (calm_for > 0 || self.now() < limit) {
            self.pass(1);
            calm_for = if self.is_calm() { calm_for + 1 } else { 0 };
        }
    }

    fn is_calm(&self) -> bool {
        let mut assessments = self.world.running().filter_map(|host| self.bots.assessment(host));
        assessments.all(|assessment| assessment.open.is_empty())
            && !self.bots.pagers.iter().any(Pager::has_open_alert)
    }

    fn truth(&self) -> Moment {
        let mut impacts = Vec::new();
        for broken in &self.broken {
            let mut paths = Path::all(self.company);
            paths.retain(|path| broken.carries(*path, self.company));
            impacts.push(ImpactedPaths { fault: broken.fault, paths, damage: broken.damage });
        }
        let mut free_bots = self.running();
        free_bots.retain(|host| self.world.runs_freely(HostId(*host)));
        let mut senders = Vec::new();
        let mut witnesses = Vec::new();
        for pager in &self.bots.pagers {
            let mut hosts = self.unpaused();
            hosts.retain(|host| pager.accepts(HostId(*host)) && pager.is_known_to(HostId(*host)));
            senders.push(hosts);
            let mut hosts = free_bots.clone();
            hosts.retain(|host| {
                pager.condition == Condition::Working
                    && pager.loss(HostId(*host)) == 0.0
                    && pager.is_known_to(HostId(*host))
                    && !self.is_silenced(*host)
            });
            witnesses.push(hosts);
        }
        Moment { impacts, sides: self.wiring().sides(), senders, free_bots, witnesses }
    }

    fn is_silenced(&self, host: usize) -> bool {
        let mut active = self.silences.iter().filter(|(_, until)| self.now() < *until);
        active.any(|(part, _)| part.hosts(self.company).contains(&host))
    }

    fn damage(&mut self, part: Part, damage: Damage) {
        let now = self.now();
        let before = self.take_broken(part);
        let number = before.map_or(self.record.faults.len(), |before| before.fault);
        if before.is_none() {
            let silence = self.silences.iter().rfind(|(of, until)| *of == part && now < *until);
            self.record.faults.push(Fault::new(part, now, silence.map_or(0, |(_, until)| *until)));
        }
        let broken = Broken { fault: number, part, damage };
        let fault = &mut self.record.faults[number];
        let paths = Path::all(self.company).into_iter();
        fault.paths.extend(paths.filter(|path| broken.carries(*path, self.company)));
        fault.was_lossy |= matches!(damage, Damage::Loss(_) | Damage::Starved);
        fault.has_flapped |= damage == Damage::Pause;
        if before.is_some() && matches!(part, Part::Switch(_)) {
            fault.resized = Some(now);
        }
        for host in part.powered_hosts(self.company) {
            self.note_stop(&[host]);
            self.bots.kill(&mut self.world, HostId(host));
        }
        match (part, damage) {
            (Part::Process(host), Damage::Starved) => {
                self.world.starve(HostId(host), Some(Starvation::TWENTIETH));
            }
            (Part::Process(host), _) => self.world.pause(HostId(host)),
            _ => {}
        }
        self.broken.push(broken);
        self.rewire();
    }

    fn repair(&mut self, part: Part) {
        let broken = self.take_broken(part).expect("only a broken part is repaired");
        self.record.faults[broken.fault].repaired = self.now();
        self.rewire();
        for host in part.powered_hosts(self.company) {
            self.start(host);
        }
        if let Part::Process(host) = part {
            self.world.starve(HostId(host), None);
            self.world.resume(HostId(host));
        }
    }

    fn take_broken(&mut self, part: Part) -> Option<Broken> {
        let index = self.broken.iter().position(|broken| broken.part == part)?;
        Some(self.broken.remove(index))
    }

    /// Lets the worlds and the pagers lose the packets that the broken parts lose.
    fn rewire(&mut self) {
        let company = self.company;
        let wiring = Wiring { company, broken: &self.broken };
        self.world.impair(self.impairments(Path::Main));
        let of_storage = self.impairments(Path::Storage);
        if let Some(additional) = &mut self.bots.additional {
            additional.world.impair(of_storage);
        }
        for host in company.hosts() {
            for service in company.services_of(host) {
                let is_lost = wiring.loss(Path::Check(host, service)) == 1.0;
                let failure = is_lost.then_some(Failure::Timeout);
                let edited = self.rollout.iter().flat_map(|rollout| rollout.all_checks(service));
                for check in edited.chain([service.check()]) {
                    self.world.fail_service(HostId(host), &check, failure);
                }
            }
            for (pager, receiver) in self.bots.pagers.iter_mut().zip(&company.receivers) {
                pager.set_loss(HostId(host), wiring.loss_to(receiver.attachment, host));
            }
        }
        self.moment = None;
    }

    fn impairments(&self, path: fn(usize, usize) -> Path) -> Vec<Impairment> {
        // The kernel of a paused bot still answers.
        let parts = self.broken.iter().filter(|broken| !matches!(broken.part, Part::Process(_)));
        parts.map(|broken| impairment(self.company, *broken, path)).collect()
    }

    fn start(&mut self, host: usize) {
        let seeds: Vec<_> = self.company.join_targets(host).into_iter().map(HostId).collect();
        self.install(host);
        self.bots.start(&mut self.world, HostId(host), &seeds);
        self.moment = None;
    }

    fn restart(&mut self, hosts: &[usize]) {
        self.note_stop(hosts);
        for host in hosts {
            self.bots.stop(&mut self.world, HostId(*host));
        }
        while self.running().iter().any(|host| hosts.contains(host)) {
            self.pass(1);
        }
        for host in hosts {
            self.bots.kill(&mut self.world, HostId(*host));
            self.start(*host);
        }
    }

    /// Without files, only the other bots keep what a bot knows. In a cut it may reach none of them,
    /// or none of its join targets.
    fn note_stop(&mut self, hosts: &[usize]) {
        for &host in hosts {
            let stop = Stop { host, at: self.now(), heard_at: self.heard_at(host) };
            self.record.stops.push(stop);
        }
        let running = self.running();
        let sides = self.wiring().sides();
        let is_cut = running.iter().any(|host| sides[*host] != sides[running[0]]);
        if !self.company.has_data_directories && (is_cut || hosts.len() == running.len()) {
            self.record.memory_losses.push(self.now());
        }
    }

    fn heard_at(&self, host: usize) -> usize {
        let ages = self.running().into_iter().filter(|other| *other != host).filter_map(|other| {
            let snapshot = self.world.snapshot(HostId(other))?;
            let row = snapshot.member(self.world.name(HostId(host)))?.row.as_ref()?;
            Some(row.frame_age(snapshot.now.time).as_secs() as usize)
        });
        ages.min().map_or(0, |age| self.now().saturating_sub(age))
    }

    fn silence(&mut self, part: Part, seconds: usize) {
        self.add_silence(self.entries(part), seconds);
        self.silences.push((part, self.now() + seconds));
        self.moment = None;
    }

    fn silence_warning(&mut self, part: Part, seconds: usize) {
        let limit = vec![entries::up_to(Severity::Warning)];
        self.add_silence([limit, self.entries(part)].concat(), seconds);
        let broken = self.broken.iter().find(|broken| broken.part == part);
        let fault = broken.expect("only a broken part has a warning").fault;
        self.record.faults[fault].warnings_silenced = self.now()..self.now() + seconds;
    }

    /// The nodes and checks that an operator names to silence a part.
    fn entries(&self, part: Part) -> Vec<String> {
        let company = self.company;
        let mut covers: Vec<_> = part.hosts(company).map(|host| company.name(host)).collect();
        for device in company.device_services() {
            let is_behind = company.devices.is_some_and(|site| part == Part::Uplink(site));
            if is_behind || part == Part::Device(device) {
                let edited = self.rollout.as_ref().map(|of| of.check(self.running()[0], device));
                covers.push(edited.unwrap_or_else(|| device.check()).to_string());
            }
        }
        covers
    }

    fn add_silence(&mut self, covers: Vec<String>, seconds: usize) {
        let host = HostId(self.running()[0]);
        let from = self.world.snapshot(host).expect("the bot runs").now.time;
        let silence = Silence {
            id: self.now() as u32,
            covers,
            reason: "planned work".to_owned(),
            by: "an operator".to_owned(),
            from,
            until: from + Duration::from_secs(seconds as u64),
            ended: None,
            every: None,
        };
        self.bots.monitor(host).expect("the bot runs").add_silence(silence);
    }
}
