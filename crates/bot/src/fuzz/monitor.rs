//! Gives arbitrary rows and stored files to a [`Monitor`], and drives it as the daemon does.
//!
//! The input is a list of commands. Each has a code, an argument, the length of its data in two
//! little-endian bytes, and that data. `Driver::carry_out` lists them. The mesh is healthy at first,
//! so an input needs only the sections that it is about.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_alerts::{
    AlertFilter, Answer, Monitor, Notification, Receiver, ReceiverKind, Request, Undelivered,
};
use canary_core::{
    Attempt, Cell, Failure, Frame, Incarnation, Instance, Labels, LatencyCode, MemberView,
    MeshName, Now, Pair, Patch, Record, Roster, Row, RowEntry, Snapshot, State, Status, Time,
    Timing, Version, Wall, put_varint,
};
use canary_insight::setup::DeliveryFailure;
use canary_insight::silences::Silence;
use canary_insight::{NetworkSetting, Observation, Observer, Output};

/// The names and zones of the nodes, sorted by name. The first one is this bot.
const NODES: [(&str, &str); 5] =
    [("crow", "c"), ("duck", "a"), ("hawk", "a"), ("owl", "b"), ("swan", "b")];
const ADDITIONAL_NETWORK: &str = "storage";
/// A command with this bit in its argument is about the additional network.
const ADDITIONAL_BIT: u8 = 0x80;
/// The kinds of sections, as in `mesh.proto`. All kinds after the extension are entries of it.
const CELLS: u32 = 5;
const EXTENSION: u32 = 273;
const PAIR_INTERVAL: Duration = Duration::from_secs(1);
const PUBLISH_INTERVAL: Duration = Duration::from_secs(10);
const ROUND_TRIP: Duration = Duration::from_millis(1);
/// The most steps that an input can ask for, so that each input ends soon.
const STEPS_MAX: usize = 64;
/// The seconds of the steps that follow each input. Incidents and alerts can open in this time.
const LAST_STEPS: [u8; 6] = [1, 1, 4, 10, 10, 30];

/// All that the monitor has shown, sent and stored.
#[derive(Debug, Default)]
pub struct Effects {
    /// The result of each step.
    pub observations: Vec<Observation>,
    /// The silences after the last step.
    pub silences: Vec<Silence>,
    /// The messages to all receivers.
    pub messages: Vec<Notification>,
    /// The latest text that it has stored in each file.
    pub files: BTreeMap<String, String>,
}

/// Carries out the commands of an input.
pub fn play(mut bytes: &[u8]) -> Effects {
    let mut driver = Driver::new();
    while let Some((&[code, argument, low, high], rest)) = bytes.split_first_chunk() {
        let length = usize::from(u16::from_le_bytes([low, high]));
        let (data, rest) = rest.split_at(length.min(rest.len()));
        driver.carry_out(code, argument, data);
        bytes = rest;
    }
    for seconds in LAST_STEPS {
        driver.step(seconds);
    }
    Effects { silences: driver.monitor.silences(), ..driver.effects }
}

/// One bot, with its networks and its receivers.
struct Driver {
    monitor: Monitor,
    observer: Observer,
    now: Now,
    main: Network,
    /// `None` until a command is about it.
    additional: Option<Network>,
    /// The answer of the receivers to each request.
    answer: Answer,
    /// The files of the data directory.
    directory: BTreeMap<String, String>,
    effects: Effects,
}

/// One receiver of each sort.
fn receivers() -> [Receiver; 2] {
    [
        Receiver::new(1, ReceiverKind::Chat, AlertFilter::default()),
        Receiver::new(2, ReceiverKind::Alertmanager, AlertFilter::AT_ONCE),
    ]
}

fn new_observer() -> Observer {
    let name = ADDITIONAL_NETWORK.to_owned();
    let additional = NetworkSetting { name, prefix: "10.0.0.0/24".to_owned(), is_main: false };
    Observer::new(vec![additional])
}

impl Driver {
    fn new() -> Self {
        let time = Time::ZERO + Duration::from_secs(1 << 20);
        let now = Now { time, wall: Wall::from_unix_millis(1_800_000_000_000) };
        Self {
            monitor: Monitor::new(&receivers()),
            observer: new_observer(),
            now,
            main: Network::new(now),
            additional: None,
            answer: Ok(()),
            directory: BTreeMap::new(),
            effects: Effects::default(),
        }
    }

    fn carry_out(&mut self, code: u8, argument: u8, data: &[u8]) {
        let now = self.now;
        match code % 8 {
            0 => self.wait(argument, data),
            1 => self.restart_with_file(argument, data),
            // Most files are in Base64, which a fuzzer seldom keeps valid.
            2 => self.restart_with_file(argument, STANDARD.encode(data).as_bytes()),
            3 => self.answer = answer(argument, data),
            4 => self.peers(argument).for_each(|peer| peer.set_section(data)),
            5 => self.peers(argument).for_each(|peer| peer.patch = data.to_vec()),
            6 => self.peers(argument).for_each(|peer| peer.set_clock(data)),
            _ => self.peers(argument).for_each(|peer| peer.set_status(data, now.time)),
        }
    }

    /// The peers whose bits are set.
    fn peers(&mut self, bits: u8) -> impl Iterator<Item = &mut Peer> {
        let network = match bits & ADDITIONAL_BIT {
            0 => &mut self.main,
            _ => self.additional.get_or_insert_with(|| Network::new(self.now)),
        };
        let numbered = network.peers.iter_mut().zip(0..);
        numbered.filter(move |(_, bit)| bits >> bit & 1 == 1).map(|(peer, _)| peer)
    }

    /// Makes some steps. The data has the seconds of each.
    fn wait(&mut self, steps: u8, data: &[u8]) {
        let seconds = data.first().copied().unwrap_or(1);
        let steps_left = STEPS_MAX - self.effects.observations.len();
        for _ in 0..steps_left.min(steps.into()) {
            self.step(seconds);
        }
    }

    /// Replaces one file, and starts a new monitor with all files.
    fn restart_with_file(&mut self, position: u8, data: &[u8]) {
        self.monitor = Monitor::new(&receivers());
        self.observer = new_observer();
        self.main.own_entries.clear();
        let names = self.monitor.files();
        let name = names[usize::from(position) % names.len()].clone();
        self.directory.insert(name, String::from_utf8_lossy(data).into_owned());
        for (name, text) in &self.directory {
            self.monitor.restore(name, text, self.now);
        }
    }

    /// Lets time pass, gives the monitor new rows, and carries out all that it asks for.
    fn step(&mut self, seconds: u8) {
        self.now.time = self.now.time + Duration::from_secs(seconds.into());
        self.now.wall =
            Wall::from_unix_millis(self.now.wall.unix_millis() + 1000 * u64::from(seconds));
        let main = self.main.publish(self.now);
        let mut additional = BTreeMap::new();
        if let Some(network) = &mut self.additional {
            additional.insert(ADDITIONAL_NETWORK.to_owned(), Arc::new(network.publish(self.now)));
        }
        self.effects.observations.push(self.monitor.observe(
            &mut self.observer,
            &main,
            &additional,
        ));
        if self.monitor.is_watchdog_due(1, &main) {
            self.monitor.record_watchdog_call(self.answer.err().map(|of| of.failure), &main);
        }
        self.monitor.alert_overview(&main);
        for receiver in 0..receivers().len() {
            while let Some(request) = self.monitor.next_request(receiver, &main, &additional) {
                if let Request::Send(message) = request {
                    self.effects.messages.push(*message);
                }
                self.monitor.answer(receiver, self.answer, self.now.time);
            }
        }
        for output in self.monitor.take_outputs(self.now) {
            match output {
                Output::Entry { entry, .. } => self.main.own_entries.push(entry),
                Output::File { name, text } => {
                    self.directory.insert(name.clone(), text.clone());
                    self.effects.files.insert(name, text);
                }
                Output::SentAlerts(_)
                | Output::Search { .. }
                | Output::Baselines(_)
                | Output::CheckEdits(_) => {}
            }
        }
    }
}

/// The data has the seconds of the pause that the receiver asks for.
fn answer(code: u8, data: &[u8]) -> Answer {
    let pause = Duration::from_secs(data.first().copied().unwrap_or_default().into());
    let (failure, is_temporary) = match code % 4 {
        0 => return Ok(()),
        1 => (DeliveryFailure::NoConnection, true),
        2 => (DeliveryFailure::Refused(503), true),
        _ => (DeliveryFailure::Refused(400), false),
    };
    Err(Undelivered { failure, is_temporary, pause, deferred: None })
}

/// The nodes of one network.
struct Network {
    me: Arc<Record>,
    /// All entries that the monitor has given since its start. It reads some of them in its own row.
    own_entries: Vec<RowEntry>,
    peers: Vec<Peer>,
    roster: Arc<Roster>,
    /// The version of the latest frames.
    version: Version,
}

impl Network {
    fn new(now: Now) -> Self {
        let records: Vec<_> = (0..NODES.len()).map(record).collect();
        Self {
            me: Arc::clone(&records[0]),
            own_entries: Vec::new(),
            peers: records[1..].iter().map(|record| Peer::new(record, now)).collect(),
            roster: Roster::new(records.iter().map(|record| record.name.clone())),
            version: 0,
        }
    }

    /// Lets each node that is present publish a row, and returns the snapshot of this bot.
    fn publish(&mut self, now: Now) -> Snapshot {
        // A patch takes the version between two frames.
        self.version += 2;
        for position in 0..self.peers.len() {
            let frame = self.frame(position + 1, now);
            self.peers[position].publish(&frame, &self.roster, now);
        }
        // Of several entries with one topic, the first one counts.
        let latest_first = self.own_entries.iter().rev().cloned();
        let own_frame = Arc::new(latest_first.fold(self.frame(0, now), Frame::with_entry));
        let own_row = Row::new(own_frame, Some(Arc::clone(&self.roster)), Duration::ZERO, now.time);
        let mut snapshot = Snapshot::settled(
            Arc::clone(&self.me),
            self.peers.iter().map(|peer| peer.view(now)).collect(),
            now,
        );
        snapshot.own_row = Some(Arc::new(own_row));
        snapshot.pair_interval = PAIR_INTERVAL;
        snapshot.planned_interval = PAIR_INTERVAL;
        snapshot.publish_interval = PUBLISH_INTERVAL;
        snapshot
    }

    /// The frame of a source that reaches all nodes that are present.
    fn frame(&self, source: usize, now: Now) -> Frame {
        let total = LatencyCode::encode(2 * ROUND_TRIP);
        let works = State::Ok { total, request: None, jitter: None };
        let mut cells = [Cell { state: works, ..Cell::default() }; NODES.len()];
        for (cell, peer) in cells[1..].iter_mut().zip(&self.peers) {
            if !peer.status.is_present() {
                cell.state = State::Failed(Failure::Timeout);
            }
        }
        cells[source] = Cell::default();
        Frame::new(self.version, self.roster.id(), now.wall, &cells)
    }
}

fn record(position: usize) -> Arc<Record> {
    let (name, zone) = NODES[position];
    let number = position as u64 + 1;
    Arc::new(Record::new(
        MeshName::default(),
        name.parse().expect("the name is a plain word"),
        format!("10.0.0.{number}:8081").parse().expect("it is an address with a port"),
        Labels::new([("zone".to_owned(), zone.to_owned())]).expect("the label is plain"),
        Incarnation(1),
        Instance(number),
    ))
}

/// Another bot, whose row has the bytes of the input.
struct Peer {
    record: Arc<Record>,
    status: Status,
    since: Time,
    /// The sections and entries of its frames, by their kinds.
    sections: BTreeMap<u32, Vec<u8>>,
    /// The cells of a patch that follows each frame. Empty if none does.
    patch: Vec<u8>,
    /// It is added to its wall clock, which wraps around.
    ahead_millis: u64,
    row: Option<Arc<Row>>,
}

impl Peer {
    fn new(record: &Arc<Record>, now: Now) -> Self {
        Self {
            record: Arc::clone(record),
            status: Status::Alive,
            since: now.time.back(Duration::from_secs(3600)),
            sections: BTreeMap::new(),
            patch: Vec::new(),
            ahead_millis: 0,
            row: None,
        }
    }

    /// The data has the kind in two little-endian bytes, and then the section. An empty one is removed.
    fn set_section(&mut self, data: &[u8]) {
        let Some((kind, section)) = data.split_first_chunk() else { return };
        self.sections.insert(u16::from_le_bytes(*kind).into(), section.to_vec());
        self.sections.retain(|_, section| !section.is_empty());
    }

    fn set_clock(&mut self, data: &[u8]) {
        self.ahead_millis = data.first_chunk().copied().map_or(0, u64::from_le_bytes);
    }

    fn set_status(&mut self, data: &[u8], now: Time) {
        let all = [Status::Alive, Status::Suspect, Status::Dead, Status::Left];
        let code = data.first().copied().unwrap_or_default();
        self.status = all[usize::from(code) % all.len()];
        self.since = now;
    }

    /// Publishes the `healthy` frame with its own sections. As in the core, the former row stays if
    /// the new one is invalid.
    fn publish(&mut self, healthy: &Frame, roster: &Arc<Roster>, now: Now) {
        if !self.status.is_present() {
            return;
        }
        let version = healthy.version();
        let wall = Wall::from_unix_millis(now.wall.unix_millis().wrapping_add(self.ahead_millis));
        let sections = self.sections_on_wire(healthy);
        let sections = sections.iter().map(|(kind, section)| (*kind, section.as_slice()));
        let Ok(frame) = Frame::from_sections(version, roster.id(), wall, sections) else { return };
        let mut row = Row::new(Arc::new(frame), None, Duration::ZERO, now.time);
        if row.supply(roster).is_err() {
            return;
        }
        if !self.patch.is_empty()
            && let Ok(patch) = Patch::from_sections(version + 1, wall, [(CELLS, &*self.patch)])
        {
            row.extend(&Arc::new(patch), Duration::ZERO, now.time);
        }
        self.row = Some(Arc::new(row));
    }

    fn sections_on_wire(&self, healthy: &Frame) -> BTreeMap<u32, Vec<u8>> {
        let mut all = BTreeMap::new();
        all.extend(healthy.sections().map(|(kind, section)| (kind, section.into_owned())));
        for (kind, section) in &self.sections {
            if *kind <= EXTENSION {
                all.insert(*kind, section.clone());
                continue;
            }
            let extension = all.entry(EXTENSION).or_default();
            put_varint(extension, u64::from(*kind));
            put_varint(extension, section.len() as u64);
            extension.extend(section);
        }
        all
    }

    fn view(&self, now: Now) -> MemberView {
        let is_present = self.status.is_present();
        let attempt = if is_present {
            Attempt::Ok(Timing::new(ROUND_TRIP, Duration::ZERO))
        } else {
            Attempt::Failed(Failure::Timeout)
        };
        let evidence_at = if is_present { now.time } else { self.since };
        let mut member = MemberView::alive(Arc::clone(&self.record), now.time);
        member.status = self.status;
        member.since = self.since;
        member.evidence_at = evidence_at;
        member.expected = self.status != Status::Left;
        member.pair = Arc::new(Pair::measured([(attempt, now)]));
        member.interval = PAIR_INTERVAL;
        member.row = self.row.clone();
        member.row_holds_at = evidence_at;
        member.version = self.row.as_ref().map_or(0, |row| row.version());
        member
    }
}
