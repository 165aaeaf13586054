//! Asks for each host and check that is down whether a page named it in time, and counts the pages
//! that name nothing new.
//!
//! An alert that is open proves nothing: it may be about another victim, or about an earlier outage
//! of this one.
//!
//! The victims are those of the largest side that reaches the receiver. All hosts of a smaller side
//! are down for it, so a further fault among them needs no page of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_insight::{Culprit, IncidentState, Kind as IncidentKind, Severity};

use super::alert::{Alert, blamed_paths, second};
use super::company::{Company, Service, Team};
use super::record::{Moment, Record};
use super::step::Damage;
use super::storm::batch_deadline;
use super::violation::{Kind, Violation};
use super::wiring::{Path, Paths};
use crate::bots::{Behaviour, Message};

// All times are in seconds.

/// The default `wait` of a receiver. It is not read from the product, so a longer one shows.
const WAIT: usize = 30;
/// A victim that is down for so long needs a page. Before that, bots may not know that it lasts.
const NEEDS_PAGE: usize = WAIT + 20;
/// The page must arrive within this time after the victim went down.
const NAMED_WITHIN: usize = WAIT + 30;
/// A victim that has worked for 30 s has recovered, and its next outage needs a new page. Bots get as
/// long again to learn of the repair.
const RECOVERED_AFTER: usize = 60;
/// The same for five minutes, if it has failed [`FLAPS_MIN`] times in [`FLAPS_WITHIN`].
const FLAPS_RECOVERED_AFTER: usize = 330;
const FLAPS_MIN: usize = 3;
const FLAPS_WITHIN: usize = 600;
/// The sides of a cut send their common id within this time. Together their messages are one page.
const COPIES_WITHIN: usize = 10;
/// Bots learn of a repair within this time.
const REPAIR_KNOWN: usize = 5;
/// Bots learn of an outage within this time: a pause between two attempts, and two timeouts.
const OUTAGE_KNOWN: usize = 25;
/// A check has recovered if it works 30 s after its last failed attempt, which may have ended 11 s
/// before the repair. So a shorter pause between two outages is no recovery.
const RECOVERY_MIN: usize = 19;

/// Something that can be down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Victim {
    Host(usize),
    /// A host on the storage network.
    Port(usize),
    Check(Service),
}

impl Victim {
    fn all(company: &Company) -> Vec<Self> {
        let mut victims: Vec<_> = company.hosts().map(Self::Host).collect();
        victims.extend(company.storage_hosts().map(Self::Port));
        victims.extend(company.device_services().into_iter().map(Self::Check));
        victims
    }

    fn describe(self, company: &Company) -> String {
        match self {
            Self::Host(host) => format!("host {}", company.name(host)),
            Self::Port(host) => format!("storage port {}", company.name(host)),
            Self::Check(service) => format!("check {}", service.check()),
        }
    }

    /// Whether the subject of an end is this victim, among others.
    fn is_named_by(self, end: &IncidentState, company: &Company) -> bool {
        let (host, is_of_storage) = match self {
            Self::Check(service) => {
                let Culprit::Target(names) = &end.culprit else { return false };
                return end.checks.iter().any(|check| service.has_check(check))
                    || names.contains(service.check().as_str())
                    || service.has_name_in(names);
            }
            Self::Host(host) => (host, false),
            Self::Port(host) => (host, true),
        };
        let names = match &end.culprit {
            Culprit::Node(name) => std::slice::from_ref(name),
            Culprit::Nodes(group) => &group.nodes,
            _ => &[],
        };
        matches!(end.kind, IncidentKind::BotDown | IncidentKind::NodeUnreachable)
            && end.network.is_some() == is_of_storage
            && names.iter().any(|name| company.host(name) == Some(host))
    }

    /// The paths by which the side of a bot measures it, without those of paused or starved bots.
    /// There are none if it is hidden behind another fault.
    fn paths(self, viewer: usize, moment: &Moment, company: &Company) -> Paths {
        let mut paths = Paths::new();
        for &host in moment.free_bots.iter().filter(|host| moment.are_together(**host, viewer)) {
            paths.extend(match self {
                Self::Host(own) if company.are_paired(own, host) => {
                    Some(Path::Main(own.min(host), own.max(host)))
                }
                Self::Port(own)
                    if company.are_paired(own, host)
                        && company.storage_hosts().contains(&host)
                        && moment.are_together(own, viewer) =>
                {
                    Some(Path::Storage(own.min(host), own.max(host)))
                }
                Self::Check(service) => Some(Path::Check(host, service)),
                _ => None,
            });
        }
        paths
    }
}

/// A victim that is down, as one bot and its side see it.
#[derive(Clone, Debug)]
struct Outage {
    victim: Victim,
    /// Since when it is down, while it is not silenced and the receiver works.
    since: usize,
    viewer: usize,
    paths: Paths,
    /// The latest of the faults that break these paths.
    fault: usize,
}

/// The result for one receiver.
#[derive(Debug, Default)]
pub(super) struct Naming {
    /// For each outage that needed a page, the seconds until the first one. `None` if none came.
    pub(super) delays: Vec<Option<usize>>,
    /// For each of them, whether that was in time.
    pub(super) in_time: Vec<bool>,
    pub(super) violations: Vec<Violation>,
    pub(super) pages: usize,
    /// The seconds in which a page was the first about a victim.
    pub(super) first_pages: BTreeSet<usize>,
    /// The pages that were the first neither about a victim nor about a fault.
    pub(super) pages_too_many: usize,
}

/// A message that notified a person.
struct Page<'a> {
    message: &'a Message,
    alert: &'a Alert<'a>,
    blamed: Paths,
}

impl<'a> Page<'a> {
    fn new(message: &'a Message, alert: &'a Alert<'a>, company: &Company) -> Self {
        Self { message, alert, blamed: blamed_paths(&message.alert, company) }
    }

    fn arrived(&self) -> usize {
        second(self.message.arrived)
    }
}

struct Judge<'a> {
    company: &'a Company,
    record: &'a Record,
    receiver: usize,
    alerts: &'a [Alert<'a>],
    /// In the order of their arrival.
    pages: Vec<Page<'a>>,
}

pub(super) fn judge(
    company: &Company,
    record: &Record,
    receiver: usize,
    alerts: &[Alert<'_>],
) -> Naming {
    let mut pages = Vec::new();
    for alert in alerts {
        for message in alert.openings.iter().filter(|message| message.is_page) {
            pages.push(Page::new(message, alert, company));
        }
    }
    pages.sort_by_key(Page::arrived);
    let judge = Judge { company, record, receiver, alerts, pages };
    let mut naming = Naming { pages: judge.pages.len(), ..Naming::default() };
    let mut needed = judge.first_pages_of_faults();
    for outage in judge.lasting_outages() {
        let page = judge.first_page(&outage).or_else(|| judge.joined_page(&outage));
        if page.is_none() && judge.is_settled_in_storm(&outage) {
            continue;
        }
        needed.extend(page);
        naming.first_pages.extend(page.map(|page| judge.pages[page].arrived()));
        let delay = page.map(|page| judge.pages[page].arrived().saturating_sub(outage.since));
        naming.delays.push(delay);
        naming.in_time.push(delay.is_some_and(|delay| delay <= judge.named_within(&outage)));
        naming.violations.extend(judge.violation(&outage, delay));
    }
    for alert in alerts {
        naming.violations.extend(judge.resolved_while_down(alert));
    }
    naming.pages_too_many = naming.pages - needed.len();
    naming
}

impl Judge<'_> {
    /// Each outage that has lasted for [`NEEDS_PAGE`]. Bots that have lost their memory since it
    /// began cannot know of a dead host.
    fn lasting_outages(&self) -> Vec<Outage> {
        let mut lasting = Vec::new();
        let mut present = BTreeMap::<Victim, Outage>::new();
        for (at, moment) in self.record.moments.iter().enumerate() {
            if at == 0 || !Arc::ptr_eq(moment, &self.record.moments[at - 1]) {
                let before = std::mem::take(&mut present);
                for mut outage in self.outages(at) {
                    outage.since = before.get(&outage.victim).map_or(at, |known| known.since);
                    present.insert(outage.victim, outage);
                }
            }
            let due = present.values().filter(|outage| at + 1 == outage.since + NEEDS_PAGE);
            lasting.extend(due.cloned());
        }
        lasting.retain(|outage| {
            let began = self.record.faults[outage.fault].began;
            !self.record.has_memory_loss(began + 1, outage.since + NAMED_WITHIN)
        });
        lasting
    }

    /// The victims that are down in one second, for the largest side that reaches the receiver.
    fn outages(&self, at: usize) -> Vec<Outage> {
        let moment = self.record.moment(at);
        let witnesses = moment.witnesses[self.receiver].iter().copied();
        let Some(viewer) = witnesses.rev().max_by_key(|host| moment.side_size(*host)) else {
            return Vec::new();
        };
        let team = self.company.team_of(self.receiver);
        let victims =
            Victim::all(self.company).into_iter().filter(|victim| match (team, *victim) {
                (None, _) => true,
                (Some(team), Victim::Host(host) | Victim::Port(host)) => {
                    team.has_host(host, self.company)
                }
                (Some(team), Victim::Check(service)) => team.has_service(service),
            });
        victims.filter_map(|victim| self.outage(victim, viewer, at)).collect()
    }

    /// `None` if the victim works, is hidden or is silenced.
    fn outage(&self, victim: Victim, viewer: usize, at: usize) -> Option<Outage> {
        let moment = self.record.moment(at);
        let paths = victim.paths(viewer, moment, self.company);
        let mut broken = Paths::new();
        let mut latest = None;
        for impact in moment.impacts.iter().filter(|impact| !impact.paths.is_disjoint(&paths)) {
            let fault = &self.record.faults[impact.fault];
            // A check that fails because of a cut is a consequence of that cut. A team that hears
            // about no hosts needs a page about the check itself.
            let is_consequence = matches!(victim, Victim::Check(_))
                && !fault.part.is_service()
                && self.company.team_of(self.receiver) != Some(Team::Database);
            if at < fault.silenced_until || is_consequence {
                return None;
            }
            if impact.damage.loss() == 1.0 {
                broken.extend(impact.paths.intersection(&paths));
                latest = latest.max(Some(impact.fault));
            }
        }
        let fault = latest.filter(|_| broken == paths)?;
        Some(Outage { victim, since: at, viewer, paths, fault })
    }

    /// The seconds within which a page must name an outage.
    fn named_within(&self, outage: &Outage) -> usize {
        let behaviour = self.company.receivers[self.receiver].behaviour;
        let due = outage.since + WAIT..=outage.since + NAMED_WITHIN;
        let deadline = due.filter_map(|at| batch_deadline(self.alerts, behaviour, at)).min();
        deadline.map_or(NAMED_WITHIN, |deadline| NAMED_WITHIN.max(deadline - outage.since))
    }

    fn over_at(&self, outage: &Outage) -> usize {
        let mut seconds = outage.since..self.record.moments.len();
        seconds
            .find(|at| !self.are_impacted(&outage.paths, *at))
            .unwrap_or(self.record.moments.len())
    }

    /// Whether an outage ended while its page waited for a batch, and a later message has its name. If
    /// nothing else is down, that is a late report, which a receiver of only critical alerts may not get.
    fn is_settled_in_storm(&self, outage: &Outage) -> bool {
        let named_within = self.named_within(outage);
        if named_within == NAMED_WITHIN || self.over_at(outage) > outage.since + named_within {
            return false;
        }
        let name = match outage.victim {
            Victim::Host(host) | Victim::Port(host) => self.company.name(host),
            Victim::Check(service) => service.check().to_string(),
        };
        let mut later = self.pages.iter().filter(|page| page.arrived() > outage.since);
        self.company.receivers[self.receiver].behaviour == Behaviour::CriticalOnly
            || later.any(|page| {
                let summary = &page.message.alert.incident.text.summary;
                summary.contains(&name)
                    || matches!(outage.victim, Victim::Check(of) if of.has_name_in(summary))
            })
    }

    /// The position of the page whose alert a check may join. The same fault must have broken it.
    fn joined_page(&self, outage: &Outage) -> Option<usize> {
        let began = self.record.faults[outage.fault].began;
        self.pages.iter().position(|page| {
            matches!(outage.victim, Victim::Check(_))
                && began == outage.since
                && page.alert.fault == Some(outage.fault)
                && page.alert.closed() >= self.over_at(outage)
                && self.wakes(page)
        })
    }

    /// The mistake, if the end of an alert names a victim that its sender should know to be down.
    fn resolved_while_down(&self, alert: &Alert<'_>) -> Option<Violation> {
        let end = alert.ends.first().filter(|end| end.alert.severity == Severity::Critical)?;
        let at = second(end.sent);
        if self.record.has_memory_loss(alert.opened(), at) {
            return None;
        }
        let mut named = Victim::all(self.company);
        named.retain(|victim| victim.is_named_by(&end.alert.incident, self.company));
        let outage = named.into_iter().find_map(|victim| {
            let outage = self.outage(victim, end.sender.0, at)?;
            let is_known =
                self.outage(victim, end.sender.0, at.saturating_sub(OUTAGE_KNOWN)).is_some();
            let failures = self.failures(&outage);
            let is_relapse = matches!(victim, Victim::Check(_))
                && matches!(&failures[..], [.., one, next] if next.start < one.end + RECOVERY_MIN);
            let has_lasted = failures.last().is_some_and(|latest| latest.len() > OUTAGE_KNOWN);
            (is_known && has_lasted || is_relapse).then_some(outage)
        })?;
        let text = format!("{}, in {}", outage.victim.describe(self.company), end.describe());
        let fault = Some(outage.fault);
        Some(Violation { kind: Kind::ResolvedWhileDown, at, receiver: self.receiver, fault, text })
    }

    /// The position of the first page about an outage. One from before it counts only if the victim
    /// has not recovered since, and its alert is still open.
    fn first_page(&self, outage: &Outage) -> Option<usize> {
        let failing_since = self.failing_since(outage);
        let over_at = self.over_at(outage);
        self.pages.iter().position(|page| {
            (failing_since..over_at + NAMED_WITHIN).contains(&page.arrived())
                && page.alert.closed() >= outage.since + NEEDS_PAGE
                && self.wakes(page)
                && (self.names(page, outage) || self.has_copy_that_names(page, outage))
        })
    }

    fn has_copy_that_names(&self, page: &Page<'_>, outage: &Outage) -> bool {
        let times = page.arrived()..=page.arrived() + COPIES_WITHIN;
        let mut copies =
            page.alert.openings.iter().map(|copy| Page::new(copy, page.alert, self.company));
        copies.any(|copy| times.contains(&copy.arrived()) && self.names(&copy, outage))
    }

    /// A receiver that ignores open ids pages for warnings, too.
    fn wakes(&self, page: &Page<'_>) -> bool {
        page.message.alert.severity == Severity::Critical
            || self.company.receivers[self.receiver].behaviour == Behaviour::IgnoresOpen
    }

    /// Either side of a cut may name the other one, or itself. But a smaller side blames all other
    /// hosts for its own fault, which names none of them. A check needs only one of its paths.
    fn names(&self, page: &Page<'_>, outage: &Outage) -> bool {
        if let Victim::Check(service) = outage.victim {
            let mut paths = self.company.hosts().map(|host| Path::Check(host, service));
            return paths.any(|path| page.blamed.contains(&path));
        }
        // A message has the sides of the time before it was sent. Some hosts may be back by now.
        let written = second(page.message.sent).max(outage.since).saturating_sub(REPAIR_KNOWN);
        let mut times = vec![outage.since, written.min(outage.since)];
        // Further hosts may have died while it waited for a batch.
        if self.named_within(outage) > NAMED_WITHIN {
            times.push(written);
        }
        times.into_iter().any(|at| self.names_host(page, outage, at))
    }

    /// Whether a page blames all paths by which the sides of one second measure a host.
    fn names_host(&self, page: &Page<'_>, outage: &Outage, at: usize) -> bool {
        let moment = self.record.moment(at);
        let mut viewers = vec![outage.viewer, page.message.sender.0];
        viewers.retain(|viewer| moment.side_size(*viewer) >= moment.side_size(outage.viewer));
        viewers.into_iter().any(|viewer| {
            let paths = outage.victim.paths(viewer, moment, self.company);
            self.are_impacted(&paths, outage.since)
                && self.are_impacted(&paths, at)
                && paths.is_subset(&page.blamed)
        })
    }

    /// Whether there are paths, and each of them loses packets.
    fn are_impacted(&self, paths: &Paths, at: usize) -> bool {
        let impacts = &self.record.moment(at).impacts;
        let lossy = impacts.iter().filter(|impact| impact.damage.loss() > 0.0);
        !paths.is_empty()
            && paths.iter().all(|path| lossy.clone().any(|impact| impact.paths.contains(path)))
    }

    /// The times in which the paths of an outage were harmed, up to its begin. The last one is its own.
    fn failures(&self, outage: &Outage) -> Vec<Range<usize>> {
        let mut failures: Vec<Range<usize>> = Vec::new();
        for at in (0..=outage.since).filter(|at| self.are_impacted(&outage.paths, *at)) {
            match failures.last_mut() {
                Some(latest) if latest.end == at => latest.end += 1,
                _ => failures.push(at..at + 1),
            }
        }
        failures
    }

    /// The begin of the first failure after the victim of an outage had last recovered.
    fn failing_since(&self, outage: &Outage) -> usize {
        let failures = self.failures(outage);
        for position in (1..failures.len()).rev() {
            let earlier = &failures[..position];
            let repaired = earlier[position - 1].end;
            let recent = earlier.iter().filter(|failure| failure.end + FLAPS_WITHIN >= repaired);
            let flaps = recent.count() >= FLAPS_MIN;
            let pause_min = if flaps { FLAPS_RECOVERED_AFTER } else { RECOVERED_AFTER };
            if failures[position].start >= repaired + pause_min {
                return failures[position].start;
            }
        }
        failures.first().map_or(outage.since, |first| first.start)
    }

    /// Whether a message named an outage in time, under an id that bots had left open when they lost
    /// their memory.
    fn is_ignored_after_memory_loss(&self, outage: &Outage) -> bool {
        self.alerts.iter().any(|alert| {
            alert.openings.iter().any(|message| {
                let page = Page::new(message, alert, self.company);
                (outage.since..=outage.since + NAMED_WITHIN).contains(&page.arrived())
                    && self.record.has_memory_loss(alert.opened(), page.arrived())
                    && self.names(&page, outage)
            })
        })
    }

    fn violation(&self, outage: &Outage, delay: Option<usize>) -> Option<Violation> {
        let name = outage.victim.describe(self.company);
        let named_within = self.named_within(outage);
        let (kind, text) = match delay {
            Some(delay) if delay <= named_within => return None,
            _ if self.is_ignored_after_memory_loss(outage) => (Kind::IdLeftOpen, name),
            Some(delay) => (Kind::NamedLate, format!("{name}, after {delay} s")),
            None => (Kind::Unnamed, name),
        };
        let at = outage.since + named_within;
        Some(Violation { kind, at, receiver: self.receiver, fault: Some(outage.fault), text })
    }

    /// The positions of the first page about each fault, and of the first critical one. A fault that
    /// is silenced needs none, and a starved bot no critical one.
    fn first_pages_of_faults(&self) -> BTreeSet<usize> {
        let mut first = BTreeSet::new();
        let mut highest = BTreeMap::new();
        for (position, page) in self.pages.iter().enumerate() {
            let Some(number) = page.alert.fault else { continue };
            let severity = page.message.alert.severity;
            let sent = second(page.message.sent);
            let impact = self.record.moment(sent).impact_of(number);
            let is_starved = impact.is_some_and(|impact| impact.damage == Damage::Starved);
            let is_news = highest.get(&number) < Some(&severity);
            if sent < self.record.faults[number].silenced_until
                || (is_starved && severity == Severity::Critical)
                || !is_news
            {
                continue;
            }
            highest.insert(number, severity);
            first.insert(position);
        }
        first
    }
}
