//! One check of this bot: its latest result, and the pause until its next measurement.

use std::ops::Range;
use std::time::Duration;

use fastrand::Rng;

use super::turn::{self, Turn};
use super::{OtherBots, PlannedCheck};
use crate::limits::{
    CHECK_FAILURES_MIN, CHECK_INTERVAL, CHECK_INTERVAL_LOSSY, CHECK_INTERVAL_UNSEEN,
    CHECK_LOSS_WINDOW, CHECK_PAUSE_PER_BOT, CHECK_REPEAT, CHECK_RESULT_MAX, PING_INTERVAL,
    PING_INTERVAL_MAX, PING_PAUSE_PER_BOT, SERVICE_CHECKERS,
};
use crate::pair::FailuresInARow;
use crate::row::cell::Failure;
use crate::row::check_kind::CheckKind;
use crate::row::check_path::{self, CheckReport, Measurement};
use crate::row::ping_loss::PingLoss;
use crate::row::service_check::{CheckId, CheckResult, CheckState};
use crate::service_check::path::Path;
use crate::service_check::throttle::Throttle;
use crate::util::time::Time;

/// A service is measured more often if it has lost so many packets lately, in this share of its
/// round trips. A working line loses fewer.
const LOSSY_FROM: u32 = 2;
const LOSSY_RATIO: f64 = 0.03;
/// The status with which nginx answers a client that exceeds its rate.
const UNAVAILABLE: u16 = 503;
/// With any interval, an outage is measured this often. A page needs a failure after its wait.
pub(super) const OUTAGE_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// An alert resolves after a success 30 s after the last failure. Successes this long after the
/// first one can be that proof, so they don't wait for a regular frame either.
const RECOVERY_PROVEN: Range<Duration> = Duration::from_secs(20)..Duration::from_secs(45);
/// Polls are a second apart. One that comes this much too early must not miss a measurement.
const POLL_ERROR: Duration = Duration::from_millis(250);

/// A check of this bot, with its schedule and its latest result.
#[derive(Debug)]
pub(super) struct OwnCheck {
    pub(super) planned: PlannedCheck,
    pub(super) id: CheckId,
    /// When the latest measurement was ordered, if its result is still missing.
    pub(super) ordered_at: Option<Time>,
    /// When the latest measurement was ordered.
    pub(super) attempted_at: Time,
    /// When the next measurement is due.
    pub(super) due: Time,
    pub(super) repeat: RepeatAfterCut,
    /// The interval that the check sets.
    pub(super) interval: Option<Duration>,
    /// Whether the next measurement comes early because of a loss.
    pub(super) is_hurried: bool,
    pub(super) throttle: Throttle,
    /// Whether this bot is one of those that measure it.
    pub(super) is_mine: bool,
    /// Whether it then leaves room for the turns of other bots.
    pub(super) leaves_room: bool,
    /// It doesn't until then, so that an alert resolves on time and a relapse shows as soon as ever.
    pub(super) calm_from: Time,
    /// `None` unless this bot takes turns now.
    pub(super) turn: Option<Turn>,
    /// How many bots have this check.
    pub(super) bots: usize,
    /// The shortest pause between two pings that the rates of the device and of this bot allow.
    pub(super) ping_pause: Duration,
    /// The recent loss of all bots that have any.
    pub(super) loss: PingLoss,
    pub(super) path: Path,
    /// Since when it has failed for any bot. `None` while it works for all.
    pub(super) failing_somewhere_since: Option<Time>,
    /// The latest failures. `None` while the latest measurement succeeded.
    pub(super) failing: Option<FailuresInARow>,
    /// Since when no failure was measured. It continues while other bots measure.
    pub(super) working_since: Option<Time>,
    pub(super) has_worked: bool,
    pub(super) has_failed: bool,
    pub(super) has_had_result: bool,
    pub(super) result: CheckResult,
    /// When the result becomes too old.
    pub(super) result_expires_at: Time,
}

/// The one measurement that a failure may get out of turn, and beyond the throttle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RepeatAfterCut {
    Unused,
    DueAt(Time),
    Used,
}

impl OwnCheck {
    pub(super) fn new(planned: PlannedCheck, now: Time) -> Self {
        let result = CheckResult {
            check: planned.check.clone(),
            state: CheckState::Unmeasured,
            since: now,
            at: now,
            status: None,
            expires: None,
            has_recovered: false,
        };
        Self {
            id: planned.check.id(),
            interval: check_path::interval(&planned.check),
            path: Path::new(&planned.check),
            planned,
            is_hurried: false,
            throttle: Throttle::default(),
            ordered_at: None,
            attempted_at: now,
            due: now,
            repeat: RepeatAfterCut::Unused,
            is_mine: true,
            leaves_room: false,
            calm_from: now,
            turn: None,
            bots: 1,
            ping_pause: PING_INTERVAL,
            loss: PingLoss::default(),
            failing_somewhere_since: None,
            failing: None,
            working_since: None,
            has_worked: false,
            has_failed: false,
            has_had_result: false,
            result,
            result_expires_at: now,
        }
    }

    /// Whether a few bots measure it for all. The API server is the same for all hosts, and would
    /// log each connection.
    fn is_shared(&self) -> bool {
        let check = &self.planned.check;
        let is_of_host = match check.kind() {
            CheckKind::Gateway | CheckKind::NameServer => true,
            CheckKind::ApiServer | CheckKind::Node => false,
            _ => self.planned.is_implied,
        };
        !is_of_host && !check.is_of_one_host() && !self.is_of_cluster()
    }

    /// Whether it goes through a Kubernetes Service, for which each node has rules of its own.
    fn is_of_cluster(&self) -> bool {
        self.planned.check.is_of_cluster() && !self.planned.is_implied
    }

    pub(super) fn is_ping(&self) -> bool {
        self.result.check.kind() == CheckKind::Ping
    }

    /// Adapts to what the other bots publish.
    pub(super) fn follow(&mut self, others: OtherBots, now: Time, rng: &mut Rng) {
        self.bots = others.bots + 1;
        // Bots without a loss publish no counts. They measure about as often as this one.
        let clean_bots = others.measuring.saturating_sub(others.lossy);
        let own = self.path.loss(now);
        let clean = PingLoss { lost: 0, sent: own.sent.saturating_mul(clean_bots) };
        self.loss = [others.loss, clean, own].into_iter().sum();
        self.is_mine = !self.is_shared() || others.ahead < SERVICE_CHECKERS;
        // Bots of another cluster may report the API server at the same address.
        let is_same_service = self.planned.check.kind() != CheckKind::ApiServer;
        if others.bots > 0 && is_same_service && self.is_left_out() {
            // Bots publish such a check only after it has worked. So a failure that is older than
            // this bot is published, too.
            self.has_worked = true;
            self.due = self.due.min(now);
        }
        let fails = others.fails || (!self.is_left_out() && self.result.state.is_failed());
        if fails && self.failing_somewhere_since.is_none() {
            // The results of all bots are needed soon. All at once would be too much for a service
            // that is overloaded.
            let spread =
                if self.interval.is_some() { self.pause_min() } else { self.pause_of_all() };
            let turn = now + spread.mul_f64(rng.f64());
            self.due = if self.measures() { self.due.min(turn) } else { turn };
            self.failing_somewhere_since = Some(now);
        } else if !fails && self.failing_somewhere_since.is_some() {
            self.failing_somewhere_since = None;
            // The pause was longer while it failed.
            let pause = self.interval.unwrap_or(CHECK_INTERVAL.mul_f64(rng.f64()));
            self.due = self.due.min(now + pause);
        }
    }

    /// `weight` is that of this bot for this check.
    pub(super) fn plan_turns(&mut self, others: OtherBots, weight: u64, now: Time) {
        if self.failing_somewhere_since.is_some() {
            self.calm_from = now + CHECK_LOSS_WINDOW;
        }
        // A given interval may be all that the service allows from three addresses.
        let rotates = self.is_shared() && self.interval.is_none();
        let has_spare_bots = rotates && others.ahead + others.behind >= SERVICE_CHECKERS;
        self.leaves_room = has_spare_bots && self.is_mine && now >= self.calm_from;
        if !rotates || self.measures() {
            self.turn = None;
            return;
        }
        let spare_bots = (others.in_zone + 1).saturating_sub(SERVICE_CHECKERS).max(1);
        let pause = if self.is_ping() { self.ping_pause } else { CHECK_INTERVAL };
        let round = pause * turn::PAUSES_PER_TURN * spare_bots as u32;
        match &mut self.turn {
            Some(turn) => turn.resize(round, now),
            None => self.turn = Some(Turn::new(round, weight as u16, now)),
        }
    }

    /// The shortest pause if all bots measure it.
    pub(super) fn pause_of_all(&self) -> Duration {
        let per_bot = if self.is_ping() { PING_PAUSE_PER_BOT } else { CHECK_PAUSE_PER_BOT };
        per_bot.saturating_mul(u32::try_from(self.bots).unwrap_or(u32::MAX))
    }

    /// Whether this bot measures it now. Each bot does so once after its start, so that it knows
    /// whether the service can be reached from here at all.
    pub(super) fn measures(&self) -> bool {
        if self.interval.is_some() {
            // The service may allow no more than this rate from three bots.
            return self.is_mine;
        }
        self.is_mine
            || self.is_ping() && self.failing.is_some()
            // One ping of each host shows who has lost a device. More could exceed its limit.
            || self.failing_somewhere_since.is_some_and(|since| !self.is_ping() || self.result.at < since)
            || !self.has_had_result
            || self.is_left_out()
    }

    /// Whether to order a measurement now. One whose result is missing for too long is repeated.
    pub(super) fn is_due(&self, now: Time) -> bool {
        let is_under_way = self.ordered_at.is_some_and(|at| now.since(at) < CHECK_RESULT_MAX);
        let is_allowed = !self.throttle.is_limited(now) || self.throttle.has_room(now);
        let is_repeat = matches!(self.repeat, RepeatAfterCut::DueAt(at) if now >= at);
        let is_regular = self.measures() && (is_repeat || now >= self.due && is_allowed);
        let is_turn = self.turn.as_ref().is_some_and(|turn| turn.is_due(now));
        !is_under_way && (is_regular || is_turn)
    }

    /// Whether other bots need to learn soon that it works for this bot.
    pub(super) fn is_success_urgent(&self) -> bool {
        // An earlier success shows nothing about the present failure.
        let is_news = self.failing_somewhere_since.is_some_and(|since| self.result.at >= since);
        // If the bot of a node is not reached, the incident waits for the first results.
        let is_awaited =
            self.planned.check.kind() == CheckKind::Node && self.bots <= SERVICE_CHECKERS;
        is_news || is_awaited
    }

    /// Makes sure of one attempt at this time or later. It is never more frequent than in an outage.
    pub(super) fn recheck_at(&mut self, time: Time) {
        if self.attempted_at < time {
            self.due = self.due.min(time.max(self.attempted_at + OUTAGE_INTERVAL_MAX));
        }
    }

    pub(super) fn may_prove_recovery(&self) -> bool {
        let CheckResult { has_recovered, since, at, .. } = self.result;
        has_recovered && RECOVERY_PROVEN.contains(&at.since(since))
    }

    /// Whether another check connects to the same name or address.
    pub(super) fn shares_server_with(&self, other: &Self) -> bool {
        let address = self.path.address();
        self.id != other.id
            && (self.planned.check.host() == other.planned.check.host()
                || address.is_some() && address == other.path.address())
    }

    /// Whether it is not published, because it never worked and no person asked for it.
    pub(super) fn is_left_out(&self) -> bool {
        self.planned.is_implied && !self.has_worked
    }

    /// The pause between two measurements.
    pub(super) fn pause(&self) -> Duration {
        if self.failing.is_some_and(|failing| failing.count < CHECK_FAILURES_MIN) {
            return CHECK_REPEAT;
        }
        if self.is_left_out() {
            return CHECK_INTERVAL_UNSEEN;
        }
        let fails_somewhere = self.failing_somewhere_since.is_some();
        if let Some(interval) = self.interval {
            let pause =
                if self.failing.is_some() { interval.min(OUTAGE_INTERVAL_MAX) } else { interval };
            return pause.max(self.pause_min());
        }
        let stretch = if self.leaves_room { turn::STRETCH } else { 1.0 };
        if self.is_ping() {
            // The pings may have caused the loss. If it goes on at a slower rate, they did not.
            let is_lossy = self.loss.lost > 0 && !fails_somewhere;
            let pause = self.ping_pause * if is_lossy { 2 } else { 1 };
            return pause.mul_f64(stretch).min(PING_INTERVAL_MAX);
        }
        let baseline = CHECK_INTERVAL.mul_f64(stretch).max(self.pause_min());
        if self.is_hurried {
            CHECK_INTERVAL_LOSSY.max(self.pause_of_all()).min(baseline)
        } else {
            baseline
        }
    }

    /// The pause that protects the target from all bots together.
    fn pause_min(&self) -> Duration {
        let is_shared_fault = self.failing_somewhere_since.is_some() && self.interval.is_none();
        if self.is_ping() {
            self.ping_pause.min(PING_INTERVAL_MAX)
        } else if self.is_of_cluster() || is_shared_fault && !self.planned.check.is_of_one_host() {
            self.pause_of_all()
        } else {
            Duration::ZERO
        }
    }

    /// When the next pause begins. A good repeat does not shift the schedule, and neither does the wait
    /// for late answers. A given interval includes the measurement.
    pub(super) fn pause_from(&self, report: &CheckReport, ordered_at: Time, now: Time) -> Time {
        let Measurement { phases, lost, given_up, .. } = &report.measurement;
        let repeated = self.failing.filter(|failing| failing.count < CHECK_FAILURES_MIN);
        if self.interval.is_some() {
            let start = repeated.map_or(ordered_at, |failing| failing.since);
            return if report.outcome.is_ok() { start } else { now }.back(POLL_ERROR);
        }
        let Some(took) = phases.total() else { return now };
        if repeated.is_some() {
            return ordered_at.back(CHECK_REPEAT);
        }
        let has_waited = !self.is_ping() && (*lost > 0 || !given_up.is_empty());
        if has_waited { now.min(ordered_at + took) } else { now }
    }

    /// Whether more measurements should show soon if a loss is more than chance.
    pub(super) fn needs_hurry(&self, now: Time) -> bool {
        let is_lossy = self.loss.lost >= LOSSY_FROM && self.loss.ratio() > LOSSY_RATIO;
        let has_own_rate =
            self.interval.is_some() || self.is_ping() || self.throttle.is_limited(now);
        let fails = self.failing.is_some() || self.failing_somewhere_since.is_some();
        is_lossy && !has_own_rate && !fails && check_path::limits(&self.planned.check).is_some()
    }

    /// Whether the faster rate may have caused this result. Status 429 gives no report.
    pub(super) fn meets_limit(&self, report: Option<&CheckReport>, ordered_at: Time) -> bool {
        if self.failing.is_some() || !self.throttle.is_exceeded(ordered_at) {
            return false;
        }
        let Some(CheckReport { outcome, status, measurement, .. }) = report else { return true };
        match outcome {
            Err(Failure::Refused | Failure::Reset) => true,
            Err(Failure::Protocol) => status.is_none_or(|status| status == UNAVAILABLE),
            // Some firewalls drop instead. Later on, the loss is the more probable cause.
            Err(Failure::Timeout | Failure::Unreachable) => {
                self.throttle.has_just_sped_up(ordered_at)
                    && !measurement.phases.has_failed_after_connection()
            }
            _ => false,
        }
    }

    /// The refusal only counts if the next measurement fails, too. Then it is the begin of that outage.
    pub(super) fn back_off(&mut self, failure: Option<Failure>, ordered_at: Time, now: Time) {
        self.throttle.limit(now);
        self.failing = failure.map(|_| FailuresInARow { since: ordered_at, count: 1 });
        if failure == Some(Failure::Timeout) {
            // The firewall has counted each repeated packet. Until the next one, nothing is known.
            self.throttle.fill(now);
            self.result_expires_at = now;
        }
    }

    pub(super) fn record(&mut self, report: &CheckReport, ordered_at: Time, now: Time) {
        if check_path::has_path(&self.planned.check) {
            self.path.add(ordered_at, report);
        }
        match report.outcome {
            Ok(took) => {
                self.failing = None;
                self.repeat = RepeatAfterCut::Unused;
                self.has_worked = true;
                self.result.state = CheckState::Ok(took);
                self.result.since = *self.working_since.get_or_insert(ordered_at);
            }
            Err(failure) => {
                let failing =
                    self.failing.get_or_insert(FailuresInARow { since: ordered_at, count: 0 });
                failing.count += 1;
                // A single failure may be one lost packet.
                if failing.count < CHECK_FAILURES_MIN {
                    return;
                }
                self.working_since = None;
                self.has_failed = true;
                self.result.state = CheckState::Failed(failure);
                self.result.since = failing.since;
            }
        }
        self.has_had_result = true;
        self.result_expires_at =
            now + check_path::result_max(&self.planned.check).max(self.pause() * 3);
        self.result.at = now;
        self.result.status = report.status;
        self.result.expires = report.expires;
        self.result.has_recovered = self.has_failed && report.outcome.is_ok();
    }

    /// Drops an old result, because it shows nothing about the present.
    pub(super) fn expire(&mut self, now: Time) {
        let is_handed_over = self.interval.is_some() && !self.is_mine;
        self.failing.take_if(|_| is_handed_over);
        let result = &mut self.result;
        if result.is_measured() && (now >= self.result_expires_at || is_handed_over) {
            result.state = CheckState::Unmeasured;
            result.since = result.at;
            result.status = None;
            result.expires = None;
            result.has_recovered = false;
        }
    }
}
