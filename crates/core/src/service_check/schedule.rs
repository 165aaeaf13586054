//! Decides when this bot measures services outside the mesh, and when it leaves them to others.
//!
//! Three bots of each zone and site measure each check that they have in common. If the service
//! fails for any bot, all bots measure it. Then the results show where the fault is. Each bot itself
//! measures the gateway and the name servers of its host.
//!
//! Devices and firewalls limit the rate of pings. So a fault adds few, and a loss halves them. A loss
//! speeds up all other checks, until a refusal follows (`throttle.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;

use super::path::Path;
use super::throttle::Throttle;
use crate::context::output::Output;
use crate::context::{Context, PartnerRows};
use crate::identity::NodeName;
use crate::limits::{
    CHECK_FAILURES_MIN, CHECK_INTERVAL, CHECK_INTERVAL_LOSSY, CHECK_INTERVAL_UNSEEN,
    CHECK_PAUSE_PER_BOT, CHECK_REPEAT, CHECK_RESULT_MAX, NEIGHBOUR_KEPT_MAX, PING_INTERVAL,
    PING_INTERVAL_MAX, PING_PAUSE_PER_BOT, PING_PAUSE_PER_DEVICE, SERVICE_CHECKERS,
    SERVICE_CHECKS_MAX,
};
use crate::pair::FailuresInARow;
use crate::row::Row;
use crate::row::cell::Failure;
use crate::row::check_path::{self, CheckReport, Measurement, StoredBaselines};
use crate::row::entries::RowEntry;
use crate::row::ping_loss::{self, PingLoss};
use crate::row::service_check::{
    CheckId, CheckKind, CheckResult, CheckState, HostChecks, ServiceCheck, entries,
};
use crate::row::site::Site;
use crate::util::hash::stable_hash;
use crate::util::time::Time;

/// The label that names the zone of a node.
const ZONE: &str = "zone";
/// A service is measured more often if it has lost so many packets lately, in this share of its
/// round trips. A working line loses fewer.
const LOSSY_FROM: u32 = 2;
const LOSSY_RATIO: f64 = 0.03;
/// The status with which nginx answers a client that exceeds its rate.
const UNAVAILABLE: u16 = 503;
/// With any interval, an outage is measured this often. A page needs a failure after its wait.
const OUTAGE_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// The usual wait of a page. The first failure after it does not also wait for a regular frame.
const OUTAGE_LASTING_FROM: Duration = Duration::from_secs(30);
/// A cut makes its nodes dead and its checks fail within this time of each other.
const SAME_CUT_WITHIN: Duration = Duration::from_secs(15);
/// Polls are a second apart. One that comes this much too early must not miss a measurement.
const POLL_ERROR: Duration = Duration::from_millis(250);

/// A check that this bot has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedCheck {
    /// The check.
    pub check: ServiceCheck,
    /// Whether no person asked for exactly this check. Then it is left out until the service works
    /// for the first time, because it may not be reachable by design.
    pub is_implied: bool,
}

/// The checks of this bot.
#[derive(Debug, Default)]
pub(crate) struct ServiceChecks {
    checks: Vec<OwnCheck>,
    /// Whether the own row may have checks.
    is_listed: bool,
    /// The urgent results in the latest publication.
    published: UrgentResults,
    /// Those of the previous run, until their checks are planned.
    stored: StoredBaselines,
}

/// The checks whose results other bots need soon.
#[derive(Debug, Default)]
struct UrgentResults {
    failing: BTreeSet<CheckId>,
    /// Those of them whose outage has lasted long enough for a page.
    lasting: BTreeSet<CheckId>,
    /// Checks that work for this bot while an incident may depend on that.
    working: BTreeSet<CheckId>,
}

/// A check of this bot, with its schedule and its latest result.
#[derive(Debug)]
struct OwnCheck {
    planned: PlannedCheck,
    id: CheckId,
    /// When the latest measurement was ordered, if its result is still missing.
    ordered_at: Option<Time>,
    /// When the next measurement is due.
    due: Time,
    repeat: RepeatAfterCut,
    /// The interval that the check sets.
    interval: Option<Duration>,
    /// Whether the next measurement comes early because of a loss.
    is_hurried: bool,
    throttle: Throttle,
    /// Whether this bot is one of those that measure it.
    is_mine: bool,
    /// How many bots have this check.
    bots: usize,
    /// The shortest pause between two pings that the rates of the device and of this bot allow.
    ping_pause: Duration,
    /// The recent loss of all bots that have any.
    loss: PingLoss,
    path: Path,
    /// Since when it has failed for any bot. `None` while it works for all.
    failing_somewhere_since: Option<Time>,
    /// The latest failures. `None` while the latest measurement succeeded.
    failing: Option<FailuresInARow>,
    /// Since when no failure was measured. It continues while other bots measure.
    working_since: Option<Time>,
    has_worked: bool,
    has_failed: bool,
    has_had_result: bool,
    result: CheckResult,
    /// When the result becomes too old.
    result_expires_at: Time,
}

/// The one measurement that a failure may get out of turn, and beyond the throttle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RepeatAfterCut {
    Unused,
    DueAt(Time),
    Used,
}

/// The state of one check in the rows of the other bots.
#[derive(Clone, Copy, Debug, Default)]
struct OtherBots {
    /// Bots that have it.
    bots: usize,
    /// Those of them that measure it.
    measuring: u32,
    /// The recent loss of those that have lost a packet.
    loss: PingLoss,
    /// How many these are.
    lossy: u32,
    /// Bots of the same zone and site that have a higher weight for it than this bot, up to
    /// [`SERVICE_CHECKERS`].
    ahead: usize,
    /// Whether it fails for any of them.
    fails: bool,
}

/// The results to publish now.
#[derive(Debug)]
pub(crate) struct ChecksToPublish {
    pub(crate) checks: HostChecks,
    /// The paths and their losses.
    pub(crate) entries: Vec<RowEntry>,
    /// Whether other bots need it soon.
    pub(crate) is_urgent: bool,
}

impl ServiceChecks {
    /// Replaces the checks of this bot. It keeps the results of those that it still has.
    pub(crate) fn plan(&mut self, checks: Vec<PlannedCheck>, now: Time) {
        let mut before = std::mem::take(&mut self.checks);
        for planned in checks.into_iter().take(SERVICE_CHECKS_MAX) {
            if self.checks.iter().any(|own| own.planned.check == planned.check) {
                continue;
            }
            let own = match before.iter().position(|own| own.planned.check == planned.check) {
                Some(index) => OwnCheck { planned, ..before.swap_remove(index) },
                None => OwnCheck::new(planned, now),
            };
            self.checks.push(own);
        }
    }

    pub(crate) fn resume(&mut self, stored: StoredBaselines) {
        self.stored = stored;
    }

    /// Orders the measurements that are due. Returns the state to publish, or `None` if this bot
    /// has no checks and its row has none.
    pub(crate) fn poll(
        &mut self,
        rows: &PartnerRows,
        own_row: Option<&Row>,
        publish_interval: Duration,
        cx: &mut Context,
    ) -> Option<ChecksToPublish> {
        // After the last check was removed, the row is published once without any.
        if self.checks.is_empty() && !self.is_listed {
            return None;
        }
        self.is_listed = !self.checks.is_empty();
        let now = cx.now.time;
        self.share(rows, own_row, cx);
        for own in &mut self.checks {
            if let Some(baselines) = self.stored.0.remove(&own.id) {
                own.path.resume(baselines);
            }
            own.path.expire(publish_interval, now);
            own.expire(now);
            if own.is_due(now) {
                own.ordered_at = Some(now);
                if own.repeat != RepeatAfterCut::Unused {
                    own.repeat = RepeatAfterCut::Used;
                }
                cx.outbox.push(Output::Check(own.planned.check.clone()));
            }
        }
        Some(self.publication(publish_interval, now))
    }

    /// Handles the result of a measurement. `report` is `None` if this host could not carry it out.
    pub(crate) fn measured(
        &mut self,
        check: &ServiceCheck,
        report: Option<CheckReport>,
        cx: &mut Context,
    ) {
        let now = cx.now.time;
        let own = self.checks.iter_mut().find(|own| own.planned.check == *check);
        let Some(own) = own else { return };
        let Some(ordered_at) = own.ordered_at.take() else { return };
        // A gateway that has fallen silent gives no report until the kernel gives up on it.
        let awaits_kernel = report.is_none()
            && check.kind() == CheckKind::Gateway
            && own.working_since.is_some()
            && now.since(own.result.at) < NEIGHBOUR_KEPT_MAX;
        let mut pause_from = now;
        if own.meets_limit(report.as_ref(), ordered_at) {
            own.back_off(report.and_then(|report| report.outcome.err()), ordered_at, now);
        } else if let Some(mut report) = report.filter(|report| is_evidence(check, report, cx)) {
            if cx.local_health.is_starved(now) {
                // The answer may have waited on this host.
                report.measurement =
                    Measurement { lost: report.measurement.lost, ..Measurement::default() };
            }
            pause_from = own.pause_from(&report, ordered_at, now);
            own.record(&report, ordered_at, now);
        }
        own.throttle.count(ordered_at);
        own.is_hurried = own.needs_hurry(now);
        if own.is_hurried {
            own.throttle.hurry(now);
        }
        // A given interval may just keep a limit, so it is never shortened.
        let random = cx.rng.f64();
        let factor = if own.interval.is_some() { 1.02 + 0.03 * random } else { 0.9 + 0.2 * random };
        let pause = if awaits_kernel { CHECK_REPEAT } else { own.pause() };
        own.due = pause_from + pause.mul_f64(factor);
    }

    /// A node is back that was lost at this time. The checks that began to fail then may work again, and
    /// do not wait for their turn. Otherwise two short outages of a link could look like one long one.
    pub(crate) fn repeat_after_cut(&mut self, lost_at: Time, cx: &mut Context) {
        let with_cut = lost_at.back(SAME_CUT_WITHIN)..lost_at + SAME_CUT_WITHIN;
        for own in self.checks.iter_mut().filter(|own| own.interval.is_none()) {
            let is_of_cut = own.failing.is_some_and(|failing| with_cut.contains(&failing.since));
            if is_of_cut && own.repeat == RepeatAfterCut::Unused {
                let turn = cx.now.time + own.pause_of_all().mul_f64(cx.rng.f64());
                own.repeat = RepeatAfterCut::DueAt(turn);
            }
        }
    }

    /// Reads in the rows of other bots which of them have the same checks, and which checks fail.
    fn share(&mut self, rows: &PartnerRows, own_row: Option<&Row>, cx: &mut Context) {
        let me = Arc::clone(cx.record());
        let zone = me.labels.value(ZONE);
        // Nodes that only dial this bot count as alive for a long time, but their results do not arrive.
        let is_alone = cx.local_health.isolated_for(cx.now.time) >= CHECK_INTERVAL;
        let mut others = vec![OtherBots::default(); self.checks.len()];
        let own_weights: Vec<_> = self.checks.iter().map(|own| weight(&me.name, own.id)).collect();
        let indexes: BTreeMap<_, _> = self.checks.iter().map(|own| own.id).zip(0_usize..).collect();
        for (record, row) in rows {
            let is_same_zone = record.labels.value(ZONE) == zone;
            let Some((packed, _)) = row.packed_checks() else { continue };
            for theirs in entries(packed) {
                let Some(&index) = indexes.get(&theirs.id) else { continue };
                let others = &mut others[index];
                others.bots += 1;
                others.measuring += u32::from(theirs.is_measured());
                others.fails |= theirs.fails();
                // A bot that cannot measure it, for example without IPv6, leaves it to others.
                let competes = is_same_zone && !is_alone && !theirs.is_unmeasured();
                if competes
                    && others.ahead < SERVICE_CHECKERS
                    && weight(&record.name, theirs.id) > own_weights[index]
                {
                    let check = &self.checks[index].planned.check;
                    let site = own_row.map_or(Site::Common, |row| Site::of(&me, row, check));
                    others.ahead += usize::from(Site::of(record, row, check) == site);
                }
            }
            for (id, loss) in ping_loss::losses(row) {
                if let Some(&index) = indexes.get(&id) {
                    others[index].loss = [others[index].loss, loss].into_iter().sum();
                    others[index].lossy += 1;
                }
            }
        }
        let devices = self.checks.iter().filter(|own| own.is_ping() && own.measures()).count();
        let of_bot = PING_INTERVAL.max(PING_PAUSE_PER_DEVICE * devices as u32);
        for (own, others) in self.checks.iter_mut().zip(others) {
            own.ping_pause = of_bot.max(PING_PAUSE_PER_BOT * (others.measuring + 1));
            own.follow(others, cx.now.time, &mut cx.rng);
        }
    }

    fn publication(&mut self, publish_interval: Duration, now: Time) -> ChecksToPublish {
        let mut checks = HostChecks::default();
        let mut urgent = UrgentResults::default();
        for own in self.checks.iter().filter(|own| !own.is_left_out()) {
            if own.result.is_measured() || own.measures() {
                checks.results.push(own.result.clone());
            } else {
                checks.others.push(own.id);
            }
            if own.result.state.is_failed() {
                urgent.failing.insert(own.id);
                if own.is_mine && own.result.at.since(own.result.since) >= OUTAGE_LASTING_FROM {
                    urgent.lasting.insert(own.id);
                }
            } else if own.result.is_measured() && own.is_success_urgent() {
                urgent.working.insert(own.id);
            }
        }
        let is_urgent = urgent.failing != self.published.failing
            || !urgent.lasting.is_subset(&self.published.lasting)
            || !urgent.working.is_subset(&self.published.working);
        self.published = urgent;
        ChecksToPublish { checks, entries: self.entries(publish_interval, now), is_urgent }
    }

    fn entries(&self, publish_interval: Duration, now: Time) -> Vec<RowEntry> {
        let listed = self.checks.iter().filter(|own| !own.is_left_out());
        let paths: Vec<_> =
            listed.clone().map(|own| (own.id, own.path.published(publish_interval, now))).collect();
        let losses = listed.map(|own| (&own.planned.check, own.path.loss(now)));
        check_path::entries(&paths, now).into_iter().chain(ping_loss::entry(losses)).collect()
    }
}

/// Whether a report is about the service, and not about a problem of this host.
fn is_evidence(check: &ServiceCheck, report: &CheckReport, cx: &Context) -> bool {
    match report.outcome {
        // On a host that is cut off, every port seems to be closed.
        Ok(_) => !(cx.local_health.is_isolated() && check.kind() == CheckKind::Closed),
        // The answer may have waited on this host.
        Err(Failure::Timeout) => !cx.local_health.is_starved(cx.now.time),
        Err(failure) => failure != Failure::Local,
    }
}

/// The weight of a bot for a check in rendezvous hashing.
fn weight(name: &NodeName, id: CheckId) -> u64 {
    stable_hash(name.as_str().bytes().chain([0xff]).chain(id.to_bytes()))
}

impl OwnCheck {
    fn new(planned: PlannedCheck, now: Time) -> Self {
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
            due: now,
            repeat: RepeatAfterCut::Unused,
            is_mine: true,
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

    fn is_ping(&self) -> bool {
        self.result.check.kind() == CheckKind::Ping
    }

    /// Adapts to what the other bots publish.
    fn follow(&mut self, others: OtherBots, now: Time, rng: &mut Rng) {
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

    /// The shortest pause if all bots measure it.
    fn pause_of_all(&self) -> Duration {
        let per_bot = if self.is_ping() { PING_PAUSE_PER_BOT } else { CHECK_PAUSE_PER_BOT };
        per_bot.saturating_mul(u32::try_from(self.bots).unwrap_or(u32::MAX))
    }

    /// Whether this bot measures it now. Each bot does so once after its start, so that it knows
    /// whether the service can be reached from here at all.
    fn measures(&self) -> bool {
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
    fn is_due(&self, now: Time) -> bool {
        let is_under_way = self.ordered_at.is_some_and(|at| now.since(at) < CHECK_RESULT_MAX);
        let is_allowed = !self.throttle.is_limited(now) || self.throttle.has_room(now);
        let is_repeat = matches!(self.repeat, RepeatAfterCut::DueAt(at) if now >= at);
        self.measures() && !is_under_way && (is_repeat || now >= self.due && is_allowed)
    }

    /// Whether other bots need to learn soon that it works for this bot.
    fn is_success_urgent(&self) -> bool {
        // An earlier success shows nothing about the present failure.
        let is_news = self.failing_somewhere_since.is_some_and(|since| self.result.at >= since);
        // If the bot of a node is not reached, the incident waits for the first results.
        let is_awaited =
            self.planned.check.kind() == CheckKind::Node && self.bots <= SERVICE_CHECKERS;
        is_news || is_awaited
    }

    /// Whether it is not published, because it never worked and no person asked for it.
    fn is_left_out(&self) -> bool {
        self.planned.is_implied && !self.has_worked
    }

    /// The pause between two measurements.
    fn pause(&self) -> Duration {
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
        if self.is_ping() {
            // The pings may have caused the loss. If it goes on at a slower rate, they did not.
            let is_lossy = self.loss.lost > 0 && !fails_somewhere;
            return (self.ping_pause * if is_lossy { 2 } else { 1 }).min(PING_INTERVAL_MAX);
        }
        let usual = CHECK_INTERVAL.max(self.pause_min());
        if self.is_hurried {
            CHECK_INTERVAL_LOSSY.max(self.pause_of_all()).min(usual)
        } else {
            usual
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
    fn pause_from(&self, report: &CheckReport, ordered_at: Time, now: Time) -> Time {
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
    fn needs_hurry(&self, now: Time) -> bool {
        let is_lossy = self.loss.lost >= LOSSY_FROM && self.loss.ratio() > LOSSY_RATIO;
        let has_own_rate =
            self.interval.is_some() || self.is_ping() || self.throttle.is_limited(now);
        let fails = self.failing.is_some() || self.failing_somewhere_since.is_some();
        is_lossy && !has_own_rate && !fails && check_path::limits(&self.planned.check).is_some()
    }

    /// Whether the faster rate may have caused this result. Status 429 gives no report.
    fn meets_limit(&self, report: Option<&CheckReport>, ordered_at: Time) -> bool {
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
    fn back_off(&mut self, failure: Option<Failure>, ordered_at: Time, now: Time) {
        self.throttle.limit(now);
        self.failing = failure.map(|_| FailuresInARow { since: ordered_at, count: 1 });
        if failure == Some(Failure::Timeout) {
            // The firewall has counted each repeated packet. Until the next one, nothing is known.
            self.throttle.fill(now);
            self.result_expires_at = now;
        }
    }

    fn record(&mut self, report: &CheckReport, ordered_at: Time, now: Time) {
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
    fn expire(&mut self, now: Time) {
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
