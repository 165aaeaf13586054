//! Decides when this bot measures services outside the mesh, and when it leaves them to others.
//!
//! Three bots of each zone and site measure each check that they have in common, and the others
//! take turns (`turn.rs`). If the service fails for any bot, all bots measure it. Then the results
//! show where the fault is. Each bot itself measures the gateway and the name servers of its host.
//!
//! Devices and firewalls limit the rate of pings. So a fault adds few, and a loss halves them. A loss
//! speeds up all other checks, until a refusal follows (`throttle.rs`).

mod own_check;
mod turn;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use self::own_check::{OUTAGE_INTERVAL_MAX, OwnCheck, RepeatAfterCut};
use crate::check_labels::CheckLabels;
use crate::context::output::Output;
use crate::context::{Context, PartnerRows};
use crate::identity::NodeName;
use crate::limits::{
    CHECK_FAILURES_MIN, CHECK_INTERVAL, CHECK_PAUSE_PER_BOT, CHECK_REPEAT, NEIGHBOUR_KEPT_MAX,
    PING_INTERVAL, PING_PAUSE_PER_BOT, PING_PAUSE_PER_DEVICE, SERVICE_CHECKERS, SERVICE_CHECKS_MAX,
};
use crate::pair::FailuresInARow;
use crate::row::Row;
use crate::row::cell::Failure;
use crate::row::check_kind::CheckKind;
use crate::row::check_path::{self, CheckReport, Measurement, StoredBaselines};
use crate::row::entries::RowEntry;
use crate::row::ping_loss::{self, PingLoss};
use crate::row::service_check::{CheckId, HostChecks, ServiceCheck, entries};
use crate::row::site::Site;
use crate::util::hash::stable_hash;
use crate::util::time::Time;

/// The label that names the zone of a node.
const ZONE: &str = "zone";
/// The usual wait of a page. The first failure after it does not also wait for a regular frame.
const OUTAGE_LASTING_FROM: Duration = Duration::from_secs(30);
/// A slow check is tried this long after another fault began, so that a success is clearly later.
const RECHECK_AFTER: Duration = Duration::from_secs(5);
/// A cut makes its nodes dead and its checks fail within this time of each other.
const SAME_CUT_WITHIN: Duration = Duration::from_secs(15);
/// Any service can take one request from this many bots at the same moment.
const FIRST_ATTEMPTS_AT_ONCE: usize = 50;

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
    /// Those of the previous run and of replaced checks, until a check takes them over.
    stored: StoredBaselines,
    /// When a node last died, and when that last happened soon after another death.
    died_at: Option<Time>,
    cut_at: Option<Time>,
}

/// The checks whose results other bots need soon.
#[derive(Debug, Default)]
struct UrgentResults {
    failing: BTreeSet<CheckId>,
    /// Those of them whose outage has lasted long enough for a page.
    lasting: BTreeSet<CheckId>,
    /// Checks that work for this bot while an incident may depend on that.
    working: BTreeSet<CheckId>,
    /// The successes that can prove a recovery, with their times.
    recovering: BTreeSet<(CheckId, Time)>,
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
    /// The same for those that have a lower weight. It's only complete if `ahead` is below its limit.
    behind: usize,
    /// Bots of the same zone that have it and can measure it.
    in_zone: usize,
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
    pub(crate) fn plan(&mut self, checks: Vec<PlannedCheck>, cx: &Context) {
        let mut before = std::mem::take(&mut self.checks);
        for planned in checks.into_iter().take(SERVICE_CHECKS_MAX) {
            if self.checks.iter().any(|own| own.planned.check == planned.check) {
                continue;
            }
            let own = match before.iter().position(|own| own.planned.check == planned.check) {
                Some(index) => OwnCheck { planned, ..before.swap_remove(index) },
                None => {
                    let due = cx.now.time + first_delay(&planned, cx);
                    OwnCheck { due, ..OwnCheck::new(planned, cx.now.time) }
                }
            };
            self.checks.push(own);
        }
        if self.stored.0.len() > SERVICE_CHECKS_MAX {
            self.stored.0.clear();
        }
        self.stored.0.extend(before.iter().map(|own| (own.id, own.path.baselines())));
    }

    pub(crate) fn resume(&mut self, stored: StoredBaselines) {
        self.stored.0.extend(stored.0);
    }

    /// Lets each check continue with its stored baselines, or with those of an earlier form. The
    /// times of another host or protocol say nothing about it.
    pub(crate) fn take_over_baselines(&mut self, known: &CheckLabels) {
        if self.stored.0.is_empty() {
            return;
        }
        for own in &mut self.checks {
            let check = &own.planned.check;
            let mut forms = known.earlier_forms(check);
            forms.retain(|form| form.kind() == check.kind() && form.host() == check.host());
            // The latest form has the last word.
            for id in forms.into_iter().rev().map(ServiceCheck::id).chain([own.id]) {
                if let Some(baselines) = self.stored.0.remove(&id) {
                    own.path.resume(baselines);
                }
            }
        }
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
        self.recheck_after_faults();
        for own in &mut self.checks {
            own.path.expire(publish_interval, now);
            own.expire(now);
            if own.is_due(now) {
                own.ordered_at = Some(now);
                own.attempted_at = now;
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
        if let Some(turn) = &mut own.turn {
            let evidence = report.as_ref().filter(|report| is_evidence(check, report, cx));
            let has_failed = evidence.is_some_and(|report| report.outcome.is_err());
            let Some(since) = turn.end(has_failed, ordered_at, now) else { return };
            own.failing = Some(FailuresInARow { since, count: CHECK_FAILURES_MIN - 1 });
        }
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

    /// Notes the death of a node. Several in a row may be a partition, which can hide any service.
    pub(crate) fn note_death(&mut self, now: Time) {
        if self.died_at.replace(now).is_some_and(|before| now.since(before) < SAME_CUT_WITHIN) {
            self.cut_at = Some(now);
        }
    }

    /// Brings a check with a long interval forward when a partition begins, or when another check of its
    /// server begins to fail. The result shows whether that fault broke it, or a later failure is new.
    fn recheck_after_faults(&mut self) {
        for position in 0..self.checks.len() {
            let own = &self.checks[position];
            if own.interval.is_none_or(|interval| interval <= OUTAGE_INTERVAL_MAX) {
                continue;
            }
            let siblings = self.checks.iter().filter(|other| own.shares_server_with(other));
            let failing_since = siblings.filter_map(|other| other.failing_somewhere_since).max();
            if let Some(since) = failing_since.max(self.cut_at) {
                self.checks[position].recheck_at(since + RECHECK_AFTER);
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
                others.in_zone += usize::from(competes);
                if !competes || others.ahead >= SERVICE_CHECKERS {
                    continue;
                }
                let is_ahead = weight(&record.name, theirs.id) > own_weights[index];
                let count = if is_ahead { &mut others.ahead } else { &mut others.behind };
                if *count < SERVICE_CHECKERS {
                    let check = &self.checks[index].planned.check;
                    let site = own_row.map_or(Site::Common, |row| Site::of(&me, row, check));
                    *count += usize::from(Site::of(record, row, check) == site);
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
        for ((own, others), weight) in self.checks.iter_mut().zip(others).zip(own_weights) {
            own.ping_pause = of_bot.max(PING_PAUSE_PER_BOT * (others.measuring + 1));
            own.follow(others, cx.now.time, &mut cx.rng);
            own.plan_turns(others, weight, cx.now.time);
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
            } else if own.is_mine && own.may_prove_recovery() {
                urgent.recovering.insert((own.id, own.result.at));
            }
        }
        let is_urgent = urgent.failing != self.published.failing
            || !urgent.lasting.is_subset(&self.published.lasting)
            || !urgent.working.is_subset(&self.published.working)
            || !urgent.recovering.is_subset(&self.published.recovering);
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

/// The wait for the first attempt of a new check. The mesh file gives it to all bots at once, and a
/// large mesh could overwhelm the service.
fn first_delay(planned: &PlannedCheck, cx: &Context) -> Duration {
    let bots = cx.members.present_known().saturating_sub(FIRST_ATTEMPTS_AT_ONCE);
    if planned.is_implied {
        return Duration::ZERO;
    }
    // The bots that go on measuring it have the highest weights, and come first.
    let rank = 1.0 - weight(&cx.record().name, planned.check.id()) as f64 / u64::MAX as f64;
    (CHECK_PAUSE_PER_BOT * bots as u32).mul_f64(rank)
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
