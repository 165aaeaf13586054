//! Judges the messages that one receiver got, as the person on call would. It knows the truth and
//! the messages, and nothing of the inner state of a bot.

use std::collections::BTreeMap;

use canary_alerts::MessageKind;
use canary_insight::Severity;

use super::alert::{Alert, blamed_paths, second};
use super::company::Company;
use super::record::{Fault, Moment, Record};
use super::step::Damage;
use super::storm::batch_deadline;
use super::violation::{Kind, Violation};
use super::wiring::Paths;
use crate::bots::Behaviour;

// All times are in seconds.

/// An impact that has lasted so long needs an open alert.
const TOLD_WITHIN: usize = 100;
/// An impact that has lasted so long needs an alert, even if that comes only after the repair.
const WORTH_TELLING: usize = 60;
/// An alert must end within this time after the repair. After loss or flaps it may also wait for as
/// long as the fault has lasted, and for [`QUIET_MARGIN`].
const ENDED_WITHIN: usize = 120;
const QUIET_MARGIN: usize = 30;
/// Bots cannot know for so long that a fault is over: a probe must time out, the next one must
/// succeed, and its result must spread.
const REPAIR_KNOWN_WITHIN: usize = 20;
/// A message that leaves within this time after a repair was decided before it.
const UNDER_WAY: usize = 5;
/// Two bots that can talk for so long know what the other one has sent.
const SPREAD_WITHIN: usize = 10;
/// If one alert takes the place of another one, their messages may be so far apart.
const HANDOVER: usize = 15;

/// The result for one receiver.
#[derive(Debug, Default)]
pub(super) struct Judgement {
    pub(super) violations: Vec<Violation>,
    /// For each fault that needed a page or got one, the number of its pages.
    pub(super) pages: BTreeMap<usize, usize>,
}

struct Judge<'a> {
    company: &'a Company,
    record: &'a Record,
    receiver: usize,
    alerts: &'a [Alert<'a>],
    /// Those at the pagers that the receiver has led to since.
    moved: &'a [Alert<'a>],
    judgement: Judgement,
}

pub(super) fn judge(
    company: &Company,
    record: &Record,
    receiver: usize,
    alerts: &[Alert<'_>],
    moved: &[Alert<'_>],
) -> Judgement {
    let judgement = Judgement::default();
    let mut judge = Judge { company, record, receiver, alerts, moved, judgement };
    // The other rules are about whole faults, of which a team only hears a part.
    if company.team_of(receiver).is_some() {
        alerts.iter().for_each(|alert| judge.check_ends(alert));
        return judge.judgement;
    }
    for (index, alert) in alerts.iter().enumerate() {
        judge.check_ends(alert);
        judge.check_openings(alert);
        let Some(fault) = alert.fault else { continue };
        *judge.judgement.pages.entry(fault).or_default() += 1;
        let earlier: Vec<_> = alerts[..index].iter().filter(|of| of.fault == alert.fault).collect();
        if earlier.is_empty() {
            judge.check_first_page(alert, fault);
        } else {
            judge.check_additional_page(alert, fault, &earlier);
        }
        let named = judge.named_faults(alert, fault);
        judge.check_early_end(alert, &named);
        judge.check_late_end(alert, fault, &named);
    }
    (0..record.faults.len()).for_each(|fault| judge.check_told(fault));
    judge.judgement
}

impl Judge<'_> {
    fn report(&mut self, kind: Kind, at: usize, alert: &Alert<'_>) {
        let text = alert.title(self.company);
        let violation = Violation { kind, at, receiver: self.receiver, fault: alert.fault, text };
        self.judgement.violations.push(violation);
    }

    /// Each side of a cut may open an alert, and may end it.
    fn check_ends(&mut self, alert: &Alert<'_>) {
        let is_forgotten = self.record.has_memory_loss(alert.opened(), alert.closed());
        let Some(end) = alert.ends.first() else {
            if !is_forgotten {
                self.report(Kind::NoEnd, alert.opened(), alert);
            }
            return;
        };
        if let Some(extra) = alert.ends.get(alert.openings.len()) {
            self.report(Kind::ExtraEnd, second(extra.arrived), alert);
        }
        let severity = alert.openings.iter().map(|opening| opening.alert.severity).max();
        for opening in &alert.openings {
            let mut ends = alert.ends.iter().map(|end| &end.alert);
            if !ends.any(|end| end.labels == opening.alert.labels && Some(end.severity) == severity)
            {
                self.report(Kind::OtherLabels, alert.closed(), alert);
                break;
            }
        }
        let has_subject = !blamed_paths(&end.alert, self.company).is_empty();
        if !has_subject && !alert.paths.is_empty() {
            self.report(Kind::EndWithoutSubject, alert.closed(), alert);
        }
    }

    fn check_openings(&mut self, alert: &Alert<'_>) {
        let Some(number) = alert.fault else {
            if !alert.openings.is_empty() {
                self.report(Kind::PageWithoutFault, alert.opened(), alert);
            }
            return;
        };
        let fault = &self.record.faults[number];
        if alert.sent() < fault.silenced_until || fault.repaired < fault.silenced_until {
            self.report_unless_forgotten(Kind::PageInSilence, alert.opened(), alert);
        }
        for (index, opening) in alert.openings.iter().enumerate() {
            let sent = second(opening.sent);
            if opening.alert.severity == Severity::Warning
                && fault.warnings_silenced.contains(&sent)
            {
                self.report_unless_forgotten(Kind::PageInSilence, sent, alert);
            }
            if opening.alert.severity == Severity::Critical && !self.seems_to_last(number, sent) {
                self.report(Kind::CriticalWhenOver, sent, alert);
            }
            let is_repeated = alert.openings[..index].iter().any(|earlier| {
                earlier.alert.severity == opening.alert.severity
                    && opening.alert.kind == MessageKind::Opened
                    && self.could_talk(
                        earlier.sender.0,
                        opening.sender.0,
                        second(earlier.sent),
                        sent,
                    )
            });
            if is_repeated {
                self.report_unless_forgotten(Kind::Repeated, sent, alert);
            }
        }
    }

    fn report_unless_forgotten(&mut self, kind: Kind, at: usize, alert: &Alert<'_>) {
        if !alert.fault.is_some_and(|fault| self.is_forgotten(fault, at)) {
            self.report(kind, at, alert);
        }
    }

    /// Whether bots have lost their memory since a fault, or its silence, began.
    fn is_forgotten(&self, fault: usize, at: usize) -> bool {
        self.record.has_memory_loss(self.record.faults[fault].began, at)
    }

    /// Whether a fault has an impact, or has done so too recently for the bots to know better.
    fn seems_to_last(&self, fault: usize, at: usize) -> bool {
        let recent = at.saturating_sub(REPAIR_KNOWN_WITHIN)..=at;
        let mut impacts = recent.filter_map(|second| self.record.moment(second).impact_of(fault));
        impacts.any(|impact| impact.damage != Damage::Pause)
    }

    /// Whether one bot could learn by the second `until` what another one did in the second `from`.
    fn could_talk(&self, one: usize, other: usize, from: usize, until: usize) -> bool {
        let mut together = 0;
        for second in from..=until {
            let are_together = self.record.moment(second).are_together(one, other);
            together = if are_together { together + 1 } else { 0 };
            if together >= SPREAD_WITHIN {
                return true;
            }
        }
        together > until.saturating_sub(from)
    }

    /// The first page must name all paths of the fault that its sender can see, and no healthy ones.
    /// A bot that is alone must leave it to a larger side.
    fn check_first_page(&mut self, alert: &Alert<'_>, number: usize) {
        let fault = &self.record.faults[number];
        if fault.resized.is_some_and(|resized| resized < alert.sent()) {
            return;
        }
        let moment = self.record.moment(alert.sent().min(fault.repaired - 1));
        let Some(impact) = moment.impact_of(number) else { return };
        let viewer = match moment.best_sender(self.receiver) {
            Some(best) if moment.side_size(alert.sender()) == 1 && moment.side_size(best) > 1 => {
                best
            }
            _ => alert.sender(),
        };
        let blamed = blamed_paths(&alert.openings[0].alert, self.company);
        let is_wrong = blamed.symmetric_difference(&impact.paths).any(|path| {
            fault.counts(*path)
                && moment.shows(*path, viewer)
                && !moment.is_impacted_by_other(*path, number)
        });
        if is_wrong {
            self.report_unless_forgotten(Kind::WrongHosts, alert.opened(), alert);
        }
    }

    fn check_additional_page(&mut self, alert: &Alert<'_>, number: usize, earlier: &[&Alert<'_>]) {
        let fault = &self.record.faults[number];
        let known: Vec<_> = earlier.iter().filter(|other| self.knows_of(alert, other)).collect();
        let is_after_resize = fault.resized.is_some_and(|resized| resized < alert.sent());
        let kind = if alert.sent() > fault.repaired + UNDER_WAY {
            Kind::PageAfterRepair
        } else if known.iter().any(|other| is_duplicate(alert, other, is_after_resize)) {
            Kind::Duplicate
        } else if is_after_resize {
            // The hosts that the fault has gained, or has kept, may get an alert of their own.
            return;
        } else if !known.is_empty() {
            Kind::PagedAgain
        } else if earlier.len() > 1 || fault.has_flapped {
            Kind::AdditionalId
        } else {
            return;
        };
        self.report_unless_forgotten(kind, alert.opened(), alert);
    }

    /// Whether the sender of an alert could know of an earlier one.
    fn knows_of(&self, alert: &Alert<'_>, earlier: &Alert<'_>) -> bool {
        earlier.openings.iter().any(|opening| {
            self.could_talk(opening.sender.0, alert.sender(), second(opening.sent), alert.sent())
        })
    }

    /// The fault of an alert, and all others that its openings name.
    fn named_faults(&self, alert: &Alert<'_>, own: usize) -> Vec<usize> {
        let mut named = vec![own];
        for number in (0..self.record.faults.len()).filter(|number| *number != own) {
            let mut seconds = alert.openings.iter().map(|opening| second(opening.sent));
            if seconds.any(|at| !self.tellable(number, at).is_disjoint(&alert.paths)) {
                named.push(number);
            }
        }
        named
    }

    /// An alert may end before the repair of one of its faults only if another one covers that.
    fn check_early_end(&mut self, alert: &Alert<'_>, faults: &[usize]) {
        let Some(end) = alert.ends.first() else { return };
        let moment = self.record.moment(second(end.sent));
        let at = alert.closed();
        let own =
            faults.iter().filter(|of| !alert.is_about_time_before(self.record.faults[**of].began));
        let mut lasting = own.filter_map(|number| moment.impact_of(*number));
        let are_covered = lasting.all(|impact| {
            let moved = self.moved.iter().filter(|other| !other.paths.is_disjoint(&impact.paths));
            // The same alert at the new pager doesn't take its place.
            let moved = moved.filter(|other| other.id() != alert.id());
            let mut others = self.covering(&impact.paths).chain(moved);
            others.any(|other| other.opened() <= at + HANDOVER && at < other.closed())
        });
        if !are_covered {
            self.report_unless_forgotten(Kind::EarlyEnd, at, alert);
        }
    }

    fn covering<'a>(&'a self, paths: &'a Paths) -> impl Iterator<Item = &'a Alert<'a>> {
        self.alerts.iter().filter(|alert| !alert.paths.is_disjoint(paths))
    }

    /// Only the time counts in which the repair can be seen, and the end can be delivered. The
    /// other faults that the alert has `named` must be over, too.
    fn check_late_end(&mut self, alert: &Alert<'_>, number: usize, named: &[usize]) {
        let Some(end) = alert.ends.first() else { return };
        let fault = &self.record.faults[number];
        let mut limit = ENDED_WITHIN;
        if fault.was_lossy || fault.has_flapped {
            limit += fault.repaired - fault.began + QUIET_MARGIN;
        }
        let mut overdue = 0;
        for at in fault.repaired.max(alert.opened())..second(end.sent) {
            let moment = self.record.moment(at);
            let can_end = moment.senders[self.receiver].iter().any(|host| {
                moment.are_together(*host, alert.sender()) && shows_repair(moment, fault, *host)
            });
            let is_over = named.iter().all(|other| moment.impact_of(*other).is_none());
            overdue = if can_end && is_over { overdue + 1 } else { 0 };
            if overdue > limit {
                return self.report_unless_forgotten(Kind::Stuck, at, alert);
            }
        }
    }

    /// The paths that only this fault harms. Empty if no bot that reaches the receiver can see them.
    fn tellable(&self, number: usize, at: usize) -> Paths {
        let fault = &self.record.faults[number];
        let moment = self.record.moment(at);
        let Some(impact) = moment.impact_of(number) else { return Paths::new() };
        let takes_warnings =
            self.company.receivers[self.receiver].behaviour != Behaviour::CriticalOnly;
        let is_silenced = fault.warnings_silenced.contains(&at);
        if (!takes_warnings || is_silenced) && impact.damage.loss() < 1.0 {
            return Paths::new();
        }
        let mut own = impact.paths.clone();
        own.retain(|path| fault.counts(*path) && !moment.is_impacted_by_other(*path, number));
        let senders = &moment.senders[self.receiver];
        let is_seen = own.iter().any(|path| senders.iter().any(|host| moment.shows(*path, *host)));
        if !is_seen || at < fault.silenced_until || self.is_forgotten(number, at) {
            own.clear();
        }
        own
    }

    fn check_told(&mut self, number: usize) {
        let fault = &self.record.faults[number];
        let mut lasted = 0;
        for at in fault.began..fault.repaired {
            let paths = self.tellable(number, at);
            let behaviour = self.company.receivers[self.receiver].behaviour;
            if paths.is_empty() || batch_deadline(self.alerts, behaviour, at).is_some() {
                lasted = 0;
            } else if self.seems_to_last(number, at) {
                lasted += 1;
            }
            if lasted < WORTH_TELLING {
                continue;
            }
            self.judgement.pages.entry(number).or_default();
            let is_covered = self
                .covering(&paths)
                .any(|alert| at < alert.closed() && (alert.opened() <= at || lasted < TOLD_WITHIN));
            if !is_covered {
                return self.report_untold(number, at);
            }
        }
    }

    fn report_untold(&mut self, number: usize, at: usize) {
        let fault = Some(number);
        let mut found = self.judgement.violations.iter();
        if found.any(|found| found.kind == Kind::EarlyEnd && found.fault == fault) {
            return;
        }
        let text = self.record.faults[number].part.describe(self.company);
        let violation = Violation { kind: Kind::Untold, at, receiver: self.receiver, fault, text };
        self.judgement.violations.push(violation);
    }
}

/// Whether two alerts about one fault are open together. After the fault has grown or shrunk, they
/// may be about different hosts, or one may be taking the place of the other.
fn is_duplicate(alert: &Alert<'_>, earlier: &Alert<'_>, is_after_resize: bool) -> bool {
    if !is_after_resize {
        return alert.opened() < earlier.closed();
    }
    let shared = alert.paths.intersection(&earlier.paths).count();
    let is_same_impact = 2 * shared > alert.paths.len().min(earlier.paths.len());
    is_same_impact && alert.opened() + HANDOVER < earlier.closed()
}

/// Whether the side of a host can see that a path of a repaired fault works again.
fn shows_repair(moment: &Moment, fault: &Fault, host: usize) -> bool {
    let mut paths = fault.paths.iter().filter(|path| fault.counts(**path));
    paths.any(|path| {
        moment.shows(*path, host)
            && moment.impacts.iter().all(|impact| !impact.paths.contains(path))
    })
}
