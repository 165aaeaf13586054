//! Simulates the matrix of a mesh second by second, as one bot sees it.

#![allow(dead_code, unreachable_pub, clippy::unwrap_used, missing_docs)]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Attempt, Attempts, Cell, Delay, Failure, FailureDetail, Flaw, Frame, HostChecks, Incarnation,
    Instance, Labels, LatencyCode, Lost, MemberView, MeshName, NodeName, Now, Pair, PortShare,
    Record, RefusedHost, Release, Roster, Row, Secured, Slower, Snapshot, State, Status, Target,
    Time, Timing, Trace, Wall,
};
use canary_insight::{Assessment, Insight};

/// A mesh of hosts in which some pairs fail.
pub struct Lab {
    pub nodes: usize,
    pub seconds: u64,
    /// Pairs that fail, with the kind of failure.
    pub failing: BTreeSet<(usize, usize, Failure)>,
    /// Pairs that are ten times slower than the others.
    pub slow: BTreeSet<(usize, usize)>,
    /// Slow pairs whose source knows how much longer each way takes.
    pub delays: BTreeMap<(usize, usize), Delay>,
    /// Pairs that lose packets. The kernel retransmits some packets in every second probe, and one
    /// of fifteen probes fails.
    pub lossy: BTreeSet<(usize, usize)>,
    /// Hosts that lose only what they send. All other lossy pairs lose packets in both directions.
    pub losing: BTreeSet<usize>,
    /// Pairs for which a random half of the probes fail.
    pub half: BTreeSet<(usize, usize)>,
    /// How many seconds the wall clock of each host is ahead.
    pub ahead: Vec<u64>,
    /// Notes on the failures of pairs.
    pub notes: BTreeMap<(usize, usize), FailureDetail>,
    /// The traces that the source of a pair publishes.
    pub traces: BTreeMap<(usize, usize), Vec<Trace>>,
    /// Pairs in which the same source ports have failed for ten seconds.
    pub failing_ports: BTreeMap<(usize, usize), PortShare>,
    pub status: Vec<Status>,
    /// The second in which a host got its current status. `None` means long ago.
    pub changed: Vec<Option<u64>>,
    pub secured: Option<Secured>,
    /// Replaces `secured` for each host. If this is empty, all hosts use `secured`.
    pub secured_of: Vec<Option<Secured>>,
    /// When the certificate expires that each host presents to the others, if a proxy does that.
    pub presented: Vec<u64>,
    /// Hosts on which name resolution fails, and for how long.
    pub unresolved: BTreeMap<usize, Duration>,
    /// The release of each host. `None` if the host does not report one.
    pub releases: Vec<Option<Release>>,
    /// The hosts that each host refuses.
    pub refused: Vec<Vec<RefusedHost>>,
    /// The checks of services outside the mesh on each host.
    pub checks: Vec<HostChecks>,
    /// The entry that each host publishes, and the nodes that host 0 has removed.
    pub entries: BTreeMap<usize, canary_core::RowEntry>,
    pub ends: Vec<canary_core::End>,
    /// Whether every pair has its own latency, from 0.2 to 80 ms, with 5% noise. The values never
    /// repeat.
    pub ragged: bool,
    /// The baseline latency of all pairs.
    pub baseline: Duration,
    labels: Vec<Labels>,
    rows: Vec<Option<Arc<Row>>>,
    /// The evidence that a pair is slow, in tenths of a nat.
    suspicions: BTreeMap<(usize, usize), u8>,
    /// The version of each host's row when it was last lost.
    lost_rows: Vec<Option<u64>>,
    roster: Arc<Roster>,
    /// Each host publishes its row once in this many seconds. The hosts take turns.
    pub published_every: u64,
    /// Each pair is measured once in this many seconds.
    pub measured_every: u64,
    /// Hosts whose latest rows have not arrived.
    pub late: BTreeSet<usize>,
    /// Hosts whose pairs fail and recover so often that the received row is never complete.
    pub hasty: BTreeSet<usize>,
    /// Hosts with an old (Go) bot, which measures each pair once in 30 s.
    pub originals: BTreeSet<usize>,
    /// Hosts that have had no time to measure for a minute.
    pub busy: BTreeSet<usize>,
    /// Hosts that wake up late every second time. Only rows that count their attempts show this.
    pub loaded: BTreeSet<usize>,
    /// Pairs that their sources have not measured yet.
    pub unmeasured: BTreeSet<(usize, usize)>,
    /// If it is set, rows count their attempts: `(source, target, millisecond)` for each that failed.
    pub counted: Option<Vec<(usize, usize, u64)>>,
}

pub fn name(index: usize) -> NodeName {
    format!("host-{index:04}").parse().unwrap()
}

/// Returns a pseudorandom number from 0 to 1 (SplitMix64).
fn share(of: u64) -> f64 {
    let mut mixed = of.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    (mixed >> 11) as f64 / (1_u64 << 53) as f64
}

fn ragged(source: usize, target: usize, seconds: u64) -> u64 {
    let pair = (source * 10_007 + target) as u64;
    let base = 200.0 * 400.0_f64.powf(share(pair));
    (base * (0.95 + 0.1 * share(pair ^ seconds << 40))) as u64
}

impl Lab {
    pub fn new(nodes: usize, zones: usize) -> Self {
        let zone = |index: usize| {
            (zones > 0).then(|| ("zone".to_owned(), (index * zones / nodes).to_string()))
        };
        Self {
            nodes,
            seconds: 0,
            failing: BTreeSet::new(),
            slow: BTreeSet::new(),
            delays: BTreeMap::new(),
            lossy: BTreeSet::new(),
            losing: BTreeSet::new(),
            half: BTreeSet::new(),
            ahead: vec![0; nodes],
            notes: BTreeMap::new(),
            traces: BTreeMap::new(),
            failing_ports: BTreeMap::new(),
            status: vec![Status::Alive; nodes],
            changed: vec![None; nodes],
            secured: None,
            secured_of: Vec::new(),
            presented: Vec::new(),
            unresolved: BTreeMap::new(),
            releases: vec![None; nodes],
            refused: vec![Vec::new(); nodes],
            checks: vec![HostChecks::default(); nodes],
            entries: BTreeMap::new(),
            ends: Vec::new(),
            ragged: false,
            baseline: Duration::from_millis(2),
            labels: (0..nodes).map(|index| Labels::new(zone(index)).unwrap()).collect(),
            rows: vec![None; nodes],
            suspicions: BTreeMap::new(),
            lost_rows: vec![None; nodes],
            roster: Roster::new((0..nodes).map(name)),
            published_every: 1,
            measured_every: 1,
            late: BTreeSet::new(),
            hasty: BTreeSet::new(),
            originals: BTreeSet::new(),
            busy: BTreeSet::new(),
            loaded: BTreeSet::new(),
            unmeasured: BTreeSet::new(),
            counted: None,
        }
    }

    /// Gives each host a zone label.
    pub fn label(&mut self, zone: impl Fn(usize) -> String) {
        let labels = |host| Labels::new([("zone".to_owned(), zone(host))]).unwrap();
        self.labels = (0..self.nodes).map(labels).collect();
    }

    /// Adds a label to a host.
    pub fn add_label(&mut self, host: usize, key: &str, value: &str) {
        let all = self.labels[host].iter().chain([(key, value)]);
        let all = all.map(|(key, value)| (key.to_owned(), value.to_owned()));
        self.labels[host] = Labels::new(all).unwrap();
    }

    pub fn now(&self) -> Now {
        let time = Time::ZERO + Duration::from_secs(400 * 24 * 3600 + self.seconds);
        Now { time, wall: Wall::from_unix_millis(1_700_000_000_000 + self.seconds * 1000) }
    }

    fn record(&self, index: usize) -> Arc<Record> {
        Arc::new(Record::new(
            MeshName::default(),
            name(index),
            Target::new(&format!("host-{index}"), 8081).unwrap(),
            self.labels[index].clone(),
            Incarnation(1),
            Instance(index as u64 + 1),
        ))
    }

    fn publish(&mut self, source: usize) {
        let cell = |target: usize| {
            let failure = Failure::ALL
                .into_iter()
                .find(|kind| self.failing.contains(&(source, target, *kind)));
            let is_lossy = self.lossy.contains(&(source, target));
            let chance_at = |second: u64| share(((source * 10_007 + target) as u64) << 32 | second);
            let chance = chance_at(self.seconds);
            let failure = failure.or((is_lossy && chance < 1.0 / 15.0).then_some(Failure::Timeout));
            let is_lost = self.half.contains(&(source, target)) && chance < 0.5;
            let failure = failure.or(is_lost.then_some(Failure::Timeout));
            // The probes since the previous row.
            let since = self.seconds.saturating_sub(self.published_every);
            let again = |second: &u64| is_lossy && chance_at(*second) > 0.5;
            let is_attempt = |second: &u64| second.is_multiple_of(self.measured_every);
            let attempts = (since + 1..=self.seconds).filter(is_attempt);
            let retransmissions = attempts.filter(again).count() as u8;
            // Latencies differ between pairs, and vary a little over time.
            let noise = (source * 7 + target * 13 + self.seconds as usize) % 5;
            let base = self.baseline.as_micros() as u64 + 100 * noise as u64;
            let base = if self.ragged { ragged(source, target, self.seconds) } else { base };
            let micros = if self.slow.contains(&(source, target)) { base * 10 } else { base };
            let state = match failure {
                _ if source == target || self.unmeasured.contains(&(source, target)) => {
                    State::Unknown
                }
                Some(kind) => State::Failed(kind),
                None => State::Ok {
                    total: LatencyCode::encode(Duration::from_micros(micros)),
                    request: None,
                    jitter: None,
                },
            };
            let age_ticks = match source {
                source if self.busy.contains(&source) => 480,
                source if self.originals.contains(&source) => 240,
                _ => 2,
            };
            Cell { state, age_ticks, loss: 0, retransmissions }
        };
        let cells: Vec<_> = (0..self.nodes).map(cell).collect();
        let wall = self.now().wall.unix_millis() + self.ahead[source] * 1000;
        let wall = Wall::from_unix_millis(wall);
        let slower = self.slower(source);
        let notes = (0..self.nodes)
            .filter_map(|target| Some((target as u32, *self.notes.get(&(source, target))?)));
        let own = (source, 0)..(source + 1, 0);
        let traces = self.traces.range(own.clone()).flat_map(|((_, target), traces)| {
            traces.iter().map(|trace| (*target as u32, Duration::ZERO, trace))
        });
        let ports = self.failing_ports.range(own);
        let ports =
            ports.map(|((_, target), share)| (*target as u32, Duration::from_secs(10), *share));
        let (traces, ports): (Vec<_>, Vec<_>) = (traces.collect(), ports.collect());
        let lost = cells.iter().zip(0..).filter(|(cell, _)| cell.retransmissions > 0);
        let lost = lost.map(|(cell, target)| (target, self.lost(source, target as usize, cell)));
        let frame = Frame::new(self.seconds, self.roster.id(), wall, &cells);
        let frame = self.attempts(source).iter().fold(frame, Frame::with_attempts);
        let frame = self
            .entries
            .get(&source)
            .cloned()
            .into_iter()
            .fold(frame, Frame::with_entry)
            .with_ends(if source == 0 { &self.ends } else { &[] })
            .with_lost(lost)
            .with_secured(self.secured_of.get(source).copied().unwrap_or(self.secured))
            .with_notes(notes)
            .with_unresolved(self.unresolved.get(&source).copied())
            .with_release(self.releases[source].clone())
            .with_refused(&self.refused[source], self.now().time)
            .with_checks(&self.checks[source], self.now().time)
            .with_slower(Some(&slower))
            .with_routes(&traces, &ports)
            .with_peer_certificates(
                (0..)
                    .zip(self.presented.clone())
                    .filter(|(host, _)| *host as usize != source)
                    .collect(),
            );
        let row = Row::new(
            Arc::new(frame),
            Some(Arc::clone(&self.roster)),
            Duration::ZERO,
            self.now().time,
        );
        self.rows[source] = Some(Arc::new(row));
    }

    fn attempts(&self, source: usize) -> Option<Attempts> {
        let span = Duration::from_secs(self.published_every);
        let own = self.counted.as_ref()?.iter().filter(|(of, ..)| *of == source);
        let flaws = own.filter_map(|(_, target, at)| {
            let age = Duration::from_millis((self.seconds * 1000).checked_sub(*at)?);
            (age < span).then_some((*target as u32, age, Flaw::Failed(Failure::Timeout)))
        });
        let count = (self.nodes as u64 - 1) * self.published_every / self.measured_every;
        let late = if self.loaded.contains(&source) { count / 2 } else { 0 };
        Some(Attempts {
            span,
            count: count as u32,
            wake_ups: (count as u32, late as u32),
            flaws: flaws.collect(),
        })
    }

    /// Returns the directions in which the packets were lost that a source retransmitted.
    fn lost(&self, source: usize, target: usize, cell: &Cell) -> Lost {
        let count = u64::from(cell.retransmissions);
        let chance = share(((target * 10_007 + source) as u64) << 32 | self.seconds);
        let is_source = self.losing.contains(&source);
        if is_source || !self.losing.contains(&target) && chance < 0.5 {
            Lost { to_target: count, to_source: 0 }
        } else {
            Lost { to_target: 0, to_source: count }
        }
    }

    /// Returns the pairs that may be slow. Each probe adds or removes evidence.
    fn slower(&mut self, source: usize) -> Vec<Slower> {
        let attempts = (self.published_every / self.measured_every).clamp(1, 16);
        for target in 0..self.nodes {
            let pair = (source, target);
            let before = self.suspicions.get(&pair).copied().unwrap_or_default();
            let now = (0..attempts).fold(before, |cusum, _| {
                if self.slow.contains(&pair) {
                    cusum.saturating_add(15).min(240)
                } else {
                    cusum.saturating_sub(11.max(cusum / 4))
                }
            });
            if now > 0 {
                self.suspicions.insert(pair, now);
            } else {
                self.suspicions.remove(&pair);
            }
        }
        let baseline = LatencyCode::encode(self.baseline);
        let pairs = self.suspicions.range((source, 0)..=(source, self.nodes));
        pairs
            .map(|((_, target), cusum)| Slower {
                place: *target as u32,
                suspicion: *cusum,
                baseline,
                delay: self.delays.get(&(source, *target)).copied(),
            })
            .collect()
    }

    /// Returns the time until which the row is known to be complete. For hasty hosts, the source
    /// may have newer results.
    fn row_holds_at(&self, index: usize) -> Time {
        let now = self.now().time;
        let lacks = if self.hasty.contains(&index) { 30 } else { 0 };
        let back = |row: &Arc<Row>| now.back(row.age(now) + Duration::from_secs(lacks));
        self.rows[index].as_ref().map_or(Time::ZERO, back)
    }

    /// Returns the results of host 0 for another host, as in its row.
    fn pair(&self, target: usize) -> Arc<Pair> {
        let row = self.rows[0].as_ref().unwrap();
        let view = row.view_of(&name(target)).unwrap();
        let attempt = match view.cell.state {
            State::Unknown => return Arc::default(),
            State::Failed(kind) => Attempt::Failed(kind),
            State::Ok { total, .. } => Attempt::Ok(Timing::new(total.decode(), Duration::ZERO)),
        };
        let time = self.now().time.back(row.age(self.now().time) + view.cell.age());
        Arc::new(Pair::measured([(attempt, Now { time, wall: view.wall })]))
    }

    /// Advances the time by one second, and returns the snapshot of host 0.
    pub fn second(&mut self) -> Snapshot {
        self.seconds += 1;
        for source in 0..self.nodes {
            let is_turn = self.rows[source].is_none()
                || (source as u64 + self.seconds).is_multiple_of(self.published_every);
            if self.status[source].is_present() && is_turn && !self.late.contains(&source) {
                self.publish(source);
            }
            if !self.status[source].is_present() {
                self.lost_rows[source] = self.rows[source].as_ref().map(|row| row.version());
            }
        }
        let now = self.now();
        let own_wall = Wall::from_unix_millis(now.wall.unix_millis() + self.ahead[0] * 1000);
        let view = |index: usize| {
            let mut member = MemberView::alive(self.record(index), now.time);
            member.status = self.status[index];
            member.since = now.time.back(Duration::from_secs(
                self.changed[index].map_or(3600, |second| self.seconds - second),
            ));
            member.expected = self.status[index] != Status::Left;
            member.pair = self.pair(index);
            member.takes_part = !self.originals.contains(&index);
            member.results_valid_for = self
                .originals
                .contains(&index)
                .then(|| Duration::from_secs(24 * (self.nodes as u64 - 1)));
            member.row_holds_at = self.row_holds_at(index);
            member.row_holds = !self.late.contains(&index) && !self.hasty.contains(&index);
            member.row_is_of_before = self.rows[index]
                .as_ref()
                .is_some_and(|row| self.lost_rows[index] == Some(row.version()));
            member.version = self.rows[index].as_ref().map_or(0, |row| row.version());
            member.row = self.rows[index].clone();
            member
        };
        let mut snapshot = Snapshot::settled(
            self.record(0),
            (1..self.nodes).map(view).collect(),
            Now { wall: own_wall, ..now },
        );
        snapshot.own_row = self.rows[0].clone();
        snapshot.pair_interval = Duration::from_secs(self.measured_every);
        snapshot.planned_interval = Duration::from_secs(self.measured_every);
        snapshot.publish_interval = Duration::from_secs(self.published_every);
        snapshot
    }

    /// Makes a host unreachable and silent.
    pub fn lose(&mut self, host: usize, kind: Failure) {
        self.failing.extend(
            (0..self.nodes).filter(|source| *source != host).map(|source| (source, host, kind)),
        );
        self.status[host] = Status::Dead;
        self.changed[host].get_or_insert(self.seconds + 1);
    }
}

/// Returns the report after this many seconds.
pub fn watch(lab: &mut Lab, insight: &mut Insight, seconds: usize) -> Assessment {
    let mut report = insight.assess(&lab.second());
    for _ in 1..seconds {
        report = insight.assess(&lab.second());
    }
    report
}
