//! Simulates a mesh of bots with one receiver, second by second.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::time::Duration;

use MessageKind::{Ended, Opened, Repeated};
use canary_core::{
    Failure, Frame, Incarnation, Instance, Labels, MemberView, MeshName, NodeName, Now, Record,
    Roster, Row, RowEntry, Snapshot, Status, Target, Time, Topic, Wall,
};
use canary_insight::cluster::{self, pod_network_id};
use canary_insight::silences::{SilenceMarker, Silences};
use canary_insight::{
    Assessment, Confidence, Coverage, Culprit, Id, IncidentState, IncidentText, Kind, Pairs,
    Severity, Sight,
};

use crate::holds::turn::Outcome;
use crate::ledger::alert::Alert;
use crate::ledger::peers::Peers;
use crate::ledger::sent_alerts;
use crate::notification::{MessageKind, Notification};
use crate::published::Published;
use crate::scheduler::AlertScheduler;
use crate::types::filter::{AlertFilter, ReceiverKind};
use crate::types::limits::TURN_LENGTH;
use crate::types::slot::Slot;

mod groups;
mod restarts;
mod rows;
mod silences;

const FAULT: Id = Id(7);

struct Bot {
    sender: AlertScheduler,
    silences: Silences,
    marker: SilenceMarker,
    /// Which side of a partition the bot is on. `None` if it's dead.
    side: Option<u8>,
    reaches_receiver: bool,
    sees: bool,
    has_seen: bool,
    row: Option<Arc<Row>>,
    /// The second at which the bot last restarted, or 0.
    restarted_at: u64,
    /// How far ahead the bot's wall clock is.
    ahead_seconds: i64,
}

struct Play {
    id: Id,
    severity: Severity,
    seconds: u64,
    bots: Vec<Bot>,
    /// The second, sender and kind of each notification.
    got: Vec<(u64, usize, MessageKind)>,
    /// What every bot publishes if they run in a DaemonSet.
    cluster: Option<cluster::Entry>,
}

fn name(bot: usize) -> NodeName {
    format!("bot-{bot}").parse().unwrap()
}

/// A scheduler that opens and resolves each alert with its incident.
fn scheduler(receiver: u64, forgets: bool) -> AlertScheduler {
    AlertScheduler::new(receiver, AlertFilter::AT_ONCE, forgets)
}

fn incident(is_open: bool, severity: Severity) -> Arc<IncidentState> {
    Arc::new(IncidentState {
        kind: Kind::NodeUnreachable,
        culprit: Culprit::Node("swan".parse().unwrap()),
        closed: (!is_open).then(Wall::default),
        severity,
        confidence: Confidence::High,
        ..IncidentState::unknown(FAULT, Wall::default())
    })
}

/// An assessment that has just seen a sign of each open incident.
fn report(now: Now, open: &[Arc<IncidentState>], closed: &[Arc<IncidentState>]) -> Assessment {
    let seen = |incident: &Arc<IncidentState>| {
        Arc::new(IncidentState { last_sign: now.wall, ..IncidentState::clone(incident) })
    };
    Assessment {
        now,
        verdict: String::new(),
        quoted: None,
        silence: None,
        is_green: false,
        open: open.iter().map(seen).collect(),
        closed: closed.to_vec(),
        waiting: Vec::new(),
        dependent_checks: Vec::new(),
        events: Vec::new(),
        sight: Sight::default(),
        coverage: Coverage::default(),
        reach: Arc::default(),
        network: None,
        networks: Vec::new(),
    }
}

fn record(bot: usize) -> Arc<Record> {
    Arc::new(Record::new(
        MeshName::default(),
        name(bot),
        Target::new("localhost", 8081).unwrap(),
        Labels::new([("zone".to_owned(), ["a", "b"][bot % 2].to_owned())]).unwrap(),
        Incarnation(1),
        Instance(bot as u64 + 1),
    ))
}

impl Play {
    fn new(bots: usize, forgets: bool) -> Self {
        let bot = || Bot {
            sender: scheduler(1, forgets),
            silences: Silences::default(),
            marker: SilenceMarker::default(),
            side: Some(0),
            reaches_receiver: true,
            sees: false,
            has_seen: false,
            row: None,
            restarted_at: 0,
            ahead_seconds: 0,
        };
        let mut play = Self {
            id: FAULT,
            severity: Severity::Critical,
            seconds: 100,
            bots: (0..bots).map(|_| bot()).collect(),
            got: Vec::new(),
            cluster: None,
        };
        play.pass(20);
        play
    }

    fn now(&self) -> Now {
        let time = Time::ZERO + Duration::from_secs(self.seconds);
        Now { time, wall: Wall::from_unix_millis(self.seconds * 1000) }
    }

    /// The time according to one bot's clocks.
    fn now_of(&self, bot: usize) -> Now {
        let seconds = self.seconds.saturating_add_signed(self.bots[bot].ahead_seconds);
        Now { wall: Wall::from_unix_millis(seconds * 1000), ..self.now() }
    }

    fn present_run(&self, bot: usize) -> Arc<Record> {
        let restarted_at = self.bots[bot].restarted_at;
        let mut new = Record::clone(&record(bot));
        new.instance = Instance(bot as u64 + 1 + 100 * restarted_at);
        new.incarnation = Incarnation(1 + 1000 * restarted_at);
        Arc::new(new)
    }

    fn snapshot(&self, me: usize) -> Snapshot {
        let now = self.now_of(me);
        let view = |(bot, other): (usize, &Bot)| {
            let mut member = MemberView::alive(self.present_run(bot), now.time);
            member.status =
                if other.side == self.bots[me].side { Status::Alive } else { Status::Dead };
            member.interval = Duration::from_secs(1);
            member.row = other.row.clone();
            member.version = 1;
            member
        };
        let others = self.bots.iter().enumerate().filter(|(bot, _)| *bot != me);
        let mut snapshot = Snapshot::settled(self.present_run(me), others.map(view).collect(), now);
        snapshot.pair_interval = Duration::from_secs(1);
        snapshot.planned_interval = Duration::from_secs(1);
        snapshot.publish_interval = Duration::from_secs(1);
        snapshot
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.seconds += 1;
            for me in 0..self.bots.len() {
                let now = self.now_of(me);
                if self.bots[me].side.is_none() {
                    continue;
                }
                let snapshot = self.snapshot(me);
                let Self { bots, got, severity, id, .. } = self;
                let incident = |is_open| {
                    Arc::new(IncidentState {
                        id: *id,
                        ..IncidentState::clone(&incident(is_open, *severity))
                    })
                };
                let bot = &mut bots[me];
                bot.has_seen |= bot.sees;
                let is_closed = bot.has_seen && !bot.sees;
                let open = bot.sees.then(|| incident(true));
                let closed = is_closed.then(|| incident(false));
                let mut report = report(now, open.as_slice(), closed.as_slice());
                bot.silences.exchange(&snapshot);
                bot.marker.mark(&mut report, &bot.silences.all(), &snapshot);
                for notification in bot.sender.due(&snapshot, &report) {
                    if bot.reaches_receiver {
                        bot.sender.sent(&notification, now.time);
                        got.push((self.seconds, me, notification.kind));
                    } else {
                        bot.sender.record(&notification, Outcome::PausedUntil(now.time), now.time);
                    }
                }
                let sent = sent_alerts(bot.sender.slot.group, bot.sender.legacy_list());
                let ledger = Published::of([&bot.sender]).pack(now.time).unwrap();
                let entry = RowEntry::new(Topic::Silences, bot.silences.entry(&snapshot)).unwrap();
                let frame = Frame::new(1, Roster::new([]).id(), now.wall, &[]).with_entry(entry);
                let mut frame = frame.with_entry(ledger);
                if let Some(cluster) = &self.cluster {
                    frame =
                        frame.with_entry(RowEntry::new(Topic::Cluster, cluster.pack()).unwrap());
                }
                let frame = Arc::new(frame.with_sent_alerts(Some(&sent), now.time));
                bot.row = Some(Arc::new(Row::new(frame, None, Duration::ZERO, now.time)));
            }
        }
    }

    /// Advances a minute and returns the first bot's notifications, which are all accepted.
    fn next(
        &mut self,
        open: &[Arc<IncidentState>],
        closed: &[Arc<IncidentState>],
    ) -> Vec<Notification> {
        self.seconds += 60;
        let (now, snapshot) = (self.now(), self.snapshot(0));
        let sender = &mut self.bots[0].sender;
        let notifications = sender.due(&snapshot, &report(now, open, closed));
        notifications.iter().for_each(|notification| sender.sent(notification, now.time));
        notifications
    }

    /// Restarts a bot with the alerts from its file. It forgets all incidents and silences.
    fn restart(&mut self, bot: usize, stored: Vec<Alert>) {
        let now = self.now_of(bot);
        let bot = &mut self.bots[bot];
        bot.sender = scheduler(1, false);
        bot.sender.restore(stored, now);
        (bot.row, bot.sees, bot.has_seen, bot.silences) = Default::default();
        bot.restarted_at = self.seconds;
    }

    fn file(&self, bot: usize) -> Vec<Alert> {
        self.bots[bot].sender.ledger.alerts().cloned().collect()
    }

    /// Makes all live bots see the incident, or see that it's over.
    fn show(&mut self, sees: bool) {
        self.bots.iter_mut().for_each(|bot| bot.sees = sees);
    }

    /// The bots in the order in which they send the alert.
    fn order(&self) -> Vec<usize> {
        let mut order: Vec<_> = (0..self.bots.len()).collect();
        let slot = Slot::new(0, &[1]);
        order.sort_by_key(|bot| Peers::read(&self.snapshot(*bot), &[], slot, self.now()).rank(&[]));
        order
    }

    /// The notifications since the last call, without their times.
    fn take(&mut self) -> Vec<(usize, MessageKind)> {
        self.got.drain(..).map(|(_, bot, kind)| (bot, kind)).collect()
    }
}

#[test]
fn one_bot_notifies_once_when_an_incident_opens_and_once_when_it_resolves() {
    let mut play = Play::new(5, false);
    let first = play.order()[0];
    play.show(true);
    play.pass(600);
    assert_eq!(play.take(), [(first, Opened)]);
    // The bots don't all close the incident at the same moment.
    play.bots[first].sees = false;
    play.pass(60);
    assert_eq!(play.take(), []);
    play.show(false);
    play.pass(600);
    assert_eq!(play.take(), [(first, Ended)]);
    // The incident comes back.
    play.show(true);
    play.pass(60);
    assert_eq!(play.take(), [(first, Opened)]);
}

#[test]
fn the_next_bot_takes_over_if_the_first_one_is_dead_or_does_not_reach_the_receiver() {
    let mut play = Play::new(5, false);
    let order = play.order();
    play.bots[order[0]].side = None;
    play.show(true);
    play.pass(2);
    assert_eq!(play.take(), [(order[1], Opened)]);
    // The sender dies. Its notification has arrived, so no other bot repeats it.
    play.bots[order[1]].side = None;
    play.pass(120);
    assert_eq!(play.take(), []);
    play.bots[order[2]].reaches_receiver = false;
    play.show(false);
    play.pass(120);
    assert_eq!(play.take(), [(order[3], Ended)]);
}

#[test]
fn a_bot_whose_turn_comes_after_a_short_incident_sends_no_resolution_without_an_opening() {
    let mut play = Play::new(5, false);
    let order = play.order();
    play.bots[order[0]].reaches_receiver = false;
    play.pass(20);
    play.show(true);
    play.pass(12);
    play.show(false);
    play.pass(60);
    assert_eq!(play.take(), []);
    play.bots[order[0]].reaches_receiver = true;
    play.pass(60);
    assert_eq!(play.take(), [(order[0], Opened), (order[0], Ended)]);
}

#[test]
fn an_open_alert_does_not_resolve_while_the_first_two_bots_do_not_reach_the_receiver() {
    let mut play = Play::new(6, true);
    let order = play.order();
    for bot in &order[..2] {
        play.bots[*bot].reaches_receiver = false;
    }
    play.show(true);
    play.pass(60);
    assert_eq!(play.take(), [(order[2], Opened)]);
    play.bots[order[2]].side = None;
    play.pass(240);
    assert!(play.take().iter().any(|(_, kind)| *kind == Repeated));
}

#[test]
fn a_restarted_bot_repeats_no_notification() {
    let mut play = Play::new(5, false);
    let first = play.order()[0];
    play.show(true);
    play.pass(60);
    play.take();
    play.bots[first].sender = scheduler(1, false);
    (play.bots[first].row, play.bots[first].sees) = (None, false);
    play.pass(5);
    play.bots[first].sees = true;
    play.pass(60);
    assert_eq!(play.take(), []);
}

#[test]
fn a_restart_of_the_only_bot_that_sees_an_incident_repeats_no_notification() {
    let mut play = Play::new(5, false);
    let last = play.order()[4];
    play.bots[last].sees = true;
    play.pass(600);
    assert_eq!(play.take(), [(last, Opened)]);
    let bot = &mut play.bots[last];
    bot.sender = scheduler(1, false);
    (bot.row, bot.sees, bot.has_seen, bot.side) = (None, false, false, None);
    play.pass(30);
    play.bots[last].side = Some(0);
    play.pass(15);
    play.bots[last].sees = true;
    play.pass(600);
    assert_eq!(play.take(), []);
    play.bots[last].sees = false;
    play.pass(100);
    assert_eq!(play.take(), [(play.order()[0], Ended)]);
}

#[test]
fn the_alert_of_a_replaced_incident_resolves_with_the_later_fault_that_hides_it() {
    let fault = |id: u64, sources: &[&str], target: &str, is_open: bool| {
        let names = |names: &[&str]| names.iter().map(|name| name.parse().unwrap()).collect();
        let (sources, targets) = (names(sources), names(&[target]));
        let pairs = Pairs { sources, targets, both_ways: true, ..Pairs::default() };
        let of_swan = IncidentState::clone(&incident(is_open, Severity::Critical));
        Arc::new(IncidentState { id: Id(id), pairs, is_replaced: id == 2 && !is_open, ..of_swan })
    };
    let owl = fault(1, &["duck", "goose", "swan"], "owl", true);
    let path = |is_open| fault(2, &["duck"], "swan", is_open);
    let swan = |is_open| {
        let earlier = IncidentState::clone(&fault(3, &["duck", "goose", "owl"], "swan", is_open));
        let since = Wall::from_unix_millis(earlier.opened.unix_millis() + 60_000);
        Arc::new(IncidentState { since, opened: since, ..earlier })
    };
    let mut play = Play::new(1, false);
    let mut next = |open: &[_], closed: &[_]| -> Vec<_> {
        let notifications = play.next(open, closed).into_iter();
        notifications.map(|notification| (notification.incident.id.0, notification.kind)).collect()
    };
    assert_eq!(next(&[owl.clone(), path(true)], &[]), [(1, Opened), (2, Opened)]);
    assert_eq!(next(&[owl.clone(), swan(true)], &[path(false)]), [(3, Opened)]);
    // The owl is still down, which doesn't affect the other alerts.
    assert_eq!(next(&[owl], &[swan(false), path(false)]), [(3, Ended), (2, Ended)]);
}

#[test]
fn a_better_culprit_of_the_same_fault_needs_no_second_alert() {
    let fault = |id: u64, sources: &[&str], is_open: bool, is_replaced: bool| {
        let names = |names: &[&str]| names.iter().map(|name| name.parse().unwrap()).collect();
        let (sources, targets) = (names(sources), names(&["swan"]));
        let pairs = Pairs { sources, targets, both_ways: true, ..Pairs::default() };
        let of_swan = IncidentState::clone(&incident(is_open, Severity::Critical));
        Arc::new(IncidentState {
            id: Id(id),
            pairs,
            is_replaced,
            text: IncidentText { summary: format!("culprit {id}"), ..IncidentText::default() },
            ..of_swan
        })
    };
    let first = |is_open| fault(1, &["duck"], is_open, !is_open);
    let better = |is_open| fault(2, &["duck", "owl"], is_open, false);
    let mut play = Play::new(1, false);
    let mut next = |open: &[_], closed: &[_]| -> Vec<_> {
        let said = |Notification { incident, kind, .. }| {
            let IncidentState { id, text, .. } = &*incident;
            (id.0, kind, text.summary.clone())
        };
        play.next(open, closed).into_iter().map(said).collect()
    };
    assert_eq!(next(&[first(true)], &[]), [(1, Opened, "culprit 1".to_owned())]);
    assert_eq!(next(&[better(true)], &[first(false)]), []);
    // The resolution repeats the opening, so that people can match the two.
    assert_eq!(next(&[], &[better(false), first(false)]), [(1, Ended, "culprit 1".to_owned())]);
    assert_eq!(next(&[], &[better(false), first(false)]), []);
    // The node only asks to join after it has lost the others.
    let (since, kind) = (Wall::from_unix_millis(5000), Kind::NodeRefused);
    let refused =
        IncidentState { since, opened: since, kind, ..IncidentState::clone(&better(true)) };
    assert_eq!(next(&[first(true)], &[]).len(), 1);
    assert_eq!(next(&[Arc::new(refused)], &[first(false)]), []);
}

#[test]
fn a_resolution_does_not_take_the_view_of_a_bot_that_was_cut_off() {
    let culprit = Culprit::Node(name(0));
    let unreachable =
        IncidentState { culprit, ..IncidentState::clone(&incident(true, Severity::Critical)) };
    let cut_off = IncidentState { kind: Kind::HostCutOff, ..unreachable.clone() };
    let closed = IncidentState { closed: Some(Wall::default()), ..cut_off.clone() };
    let mut play = Play::new(1, false);
    assert_eq!(play.next(&[Arc::new(unreachable)], &[]).len(), 1);
    assert_eq!(play.next(&[Arc::new(cut_off)], &[]).len(), 0);
    let [end]: [_; 1] = play.next(&[], &[Arc::new(closed)]).try_into().unwrap();
    assert_eq!((end.kind, end.incident.kind), (Ended, Kind::NodeUnreachable));
}

#[test]
fn an_alert_keeps_the_highest_severity_of_its_incident() {
    use Severity::{Critical, Warning};
    let mut play = Play::new(1, true);
    let mut next = |is_open: bool, severity| {
        let fault = [incident(is_open, severity)];
        let (open, closed) = if is_open { (&fault[..], &[][..]) } else { (&[][..], &fault[..]) };
        let [notification]: [_; 1] = play.next(open, closed).try_into().unwrap();
        (notification.kind, notification.severity, notification.severity_before)
    };
    assert_eq!(next(true, Warning), (Opened, Warning, None));
    assert_eq!(next(true, Critical), (Repeated, Critical, Some(Warning)));
    assert_eq!(next(true, Warning), (Repeated, Critical, None));
    assert_eq!(next(false, Warning), (Ended, Critical, None));
    assert_eq!(next(true, Warning), (Opened, Warning, None));
}

#[test]
fn each_side_of_a_partition_reports_it_and_only_one_resolves_it() {
    let mut play = Play::new(6, false);
    for (bot, side) in [0, 0, 0, 1, 1, 1].into_iter().enumerate() {
        play.bots[bot].side = Some(side);
    }
    play.show(true);
    play.pass(300);
    let opened = play.take();
    assert!(
        matches!(opened[..], [(one, Opened), (other, Opened)] if (one < 3) != (other < 3)),
        "{opened:?}"
    );
    play.bots.iter_mut().for_each(|bot| bot.side = Some(0));
    play.pass(10);
    play.show(false);
    play.pass(300);
    let ended = play.take();
    assert!(matches!(ended[..], [(_, Ended)]), "{ended:?}");
}

#[test]
fn an_incident_that_cut_off_the_receiver_is_reported_once_it_is_reached_again() {
    for forgets in [false, true] {
        let mut play = Play::new(5, forgets);
        play.bots.iter_mut().for_each(|bot| bot.reaches_receiver = false);
        play.show(true);
        play.pass(200);
        play.show(false);
        play.pass(20);
        assert_eq!(play.take(), []);
        play.bots.iter_mut().for_each(|bot| bot.reaches_receiver = true);
        play.pass(200);
        let first = play.order()[0];
        assert_eq!(play.take(), [(first, Opened), (first, Ended)], "{forgets}");
        // The same thing happens again.
        play.bots.iter_mut().for_each(|bot| bot.reaches_receiver = false);
        play.show(true);
        play.pass(60);
        play.show(false);
        play.bots.iter_mut().for_each(|bot| bot.reaches_receiver = true);
        play.pass(200);
        assert!(matches!(play.take()[..], [(_, Opened), (_, Ended)]), "{forgets}");
    }
}

#[test]
fn an_open_alert_is_repeated_for_a_receiver_that_forgets_it() {
    let mut play = Play::new(5, true);
    let order = play.order();
    play.show(true);
    play.pass(130);
    let opened_at = play.got[0].0;
    let repeats = |play: &mut Play, bot| {
        let all = std::mem::take(&mut play.got);
        all.iter().filter(|(_, by, kind)| (*by, *kind) == (bot, Repeated)).count()
    };
    assert_eq!(play.got[0], (opened_at, order[0], Opened));
    assert_eq!(repeats(&mut play, order[0]), 2);
    play.bots[order[0]].side = None;
    play.pass(180);
    assert_eq!(repeats(&mut play, order[1]), 3);
}

#[test]
fn bots_with_another_receiver_do_not_count() {
    let mut play = Play::new(3, false);
    let order = play.order();
    play.bots[order[0]].sender = scheduler(2, false);
    play.pass(20);
    play.show(true);
    play.pass(3);
    let mut got = play.take();
    got.sort_unstable_by_key(|(bot, _)| *bot);
    let mut expected = [(order[0], Opened), (order[1], Opened)];
    expected.sort_unstable_by_key(|(bot, _)| *bot);
    assert_eq!(got, expected);
}

#[test]
fn an_alert_that_becomes_critical_is_sent_once_more_by_the_bot_that_opened_it() {
    let mut play = Play::new(5, false);
    let order = play.order();
    play.severity = Severity::Warning;
    play.show(true);
    play.pass(60);
    play.severity = Severity::Critical;
    play.pass(60);
    assert_eq!(play.take(), [(order[0], Opened), (order[0], Opened)]);
    play.severity = Severity::Warning;
    play.show(false);
    play.pass(400);
    play.take();
    // Another bot opens the next alert, because the first one can't reach the receiver.
    play.bots[order[0]].reaches_receiver = false;
    play.severity = Severity::Critical;
    play.show(true);
    play.pass(60);
    play.bots[order[0]].reaches_receiver = true;
    play.pass(60);
    assert_eq!(play.take(), [(order[1], Opened)]);
}

#[test]
fn the_bots_keep_their_turns_after_a_pause_that_ends_for_all_at_once() {
    let mut play = Play::new(4, false);
    let (order, now) = (play.order(), play.now());
    play.bots.iter_mut().for_each(|bot| bot.reaches_receiver = false);
    play.show(true);
    play.pass(60);
    let notification = Notification::new(incident(true, play.severity), Opened);
    for bot in &mut play.bots {
        let until = now.time + Duration::from_secs(120);
        bot.sender.record(&notification, Outcome::PausedUntil(until), until);
        bot.reaches_receiver = true;
    }
    play.bots[order[0]].reaches_receiver = false;
    play.pass(59 + TURN_LENGTH.as_secs());
    assert_eq!(play.take(), []);
    play.pass(120);
    assert_eq!(play.take(), [(order[1], Opened)]);
}

#[test]
fn a_bot_that_is_not_admitted_leaves_the_alert_about_itself_to_the_others_at_first() {
    for (failure, minutes) in [(Failure::Timeout, 0), (Failure::Auth, 5), (Failure::Tls, 5)] {
        let mut play = Play::new(1, false);
        let culprit = Culprit::Node(name(0));
        let own = [Arc::new(IncidentState {
            culprit,
            ..IncidentState::clone(&incident(true, play.severity))
        })];
        let sent = (0..10).position(|_| {
            play.seconds += 60;
            let (now, mut snapshot) = (play.now(), play.snapshot(0));
            let (target, failure) = (record(1).target.clone(), Some(failure));
            snapshot.join_failures.push(canary_core::JoinFailure {
                target,
                failure,
                since: now.time,
            });
            !play.bots[0].sender.due(&snapshot, &report(now, &own, &[])).is_empty()
        });
        assert_eq!(sent, Some(minutes), "{failure:?}");
    }
}

#[test]
fn the_same_bot_sends_an_incident_to_all_receivers() {
    let notifications = |receiver: usize| {
        let mut play = Play::new(5, true);
        for bot in &mut play.bots {
            let slot = Slot::new(receiver, &Vec::from_iter(0..16));
            bot.sender =
                AlertScheduler::with_slot(slot, AlertFilter::AT_ONCE, ReceiverKind::Alertmanager);
        }
        for sees in [false, true, false] {
            play.show(sees);
            play.pass(40);
        }
        play.got
    };
    assert_eq!(notifications(0).len(), 2);
    (1..16).for_each(|receiver| assert_eq!(notifications(receiver), notifications(0)));
}

#[test]
fn a_failure_of_all_pods_causes_one_notification_and_one_more_for_each_long_turn() {
    let mut play = Play::new(4, false);
    play.id = pod_network_id();
    play.bots.iter_mut().zip(0..).for_each(|(bot, side)| bot.side = Some(side));
    play.show(true);
    for bot in [0, 1] {
        play.pass(290);
        assert_eq!(play.take(), [(bot, Opened)]);
    }
    play.bots.iter_mut().for_each(|bot| bot.side = Some(0));
    play.show(false);
    play.pass(600);
    assert!(matches!(play.take()[..], [(_, Ended)]));
}
