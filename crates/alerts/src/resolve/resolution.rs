//! Words an alert's resolution.
//!
//! If hosts or services are known to be back, the headline says so. Otherwise it repeats the opening
//! headline in the past tense, unless that names something that isn't this alert's or that's still
//! down. In that case, it lists what has recovered.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use canary_core::{CheckKind, NodeName, ServiceCheck, Wall, check_path};
use canary_insight::limits::RECOVERY_TIME;
use canary_insight::service_check::culprit_of;
use canary_insight::{Course, Culprit, IncidentState, Kind, Severity};

use crate::ledger::alert::{Alert, Summary};
use crate::notification::wording::{add_still_down, describe_earlier_outage, recovery_headline};
use crate::notification::{MessageKind, Notification};
use crate::round::impact::Impact;
use crate::round::{Round, is_current, undiagnosed};
use crate::types::component::{Component, ComponentId};

/// Why an alert resolves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// A bot has seen the fault end.
    Recovery,
    /// A host or check was removed, or no bot knows of the fault any more.
    Unconfirmed,
}

/// The hosts and checks of an alert.
struct OwnComponents<'a> {
    /// The ones from the alert's notification that are no longer down.
    recovered: Vec<&'a Component>,
    /// The checks that joined the alert later and are no longer down.
    stragglers: Vec<&'a Component>,
    /// Whether any component left the alert while still down, or is down in another zone.
    has_rest: bool,
}

/// The resolution of an alert whose fault lasted for this `period`. `opening` has its first
/// incidents.
pub(crate) fn compose(
    alert: &Alert,
    opening: &[Arc<IncidentState>],
    period: Range<Wall>,
    ending: Ending,
    round: &Round<'_>,
) -> Notification {
    let mut end = Notification::of_alert(alert, opening.to_vec(), MessageKind::Ended);
    let until = period.end;
    let own = OwnComponents::of(alert, round);
    match &alert.summary {
        _ if own.recovered.is_empty() && own.has_rest => {
            end.members.clear();
            let incident = Arc::make_mut(&mut end.incident);
            end.past_headline = Some(describe_earlier_outage(incident));
            // Programs would read that as its recovery.
            if was_down(incident) {
                incident.culprit = Culprit::unknown();
            }
        }
        Some(summary) if own.recovered.is_empty() || own.fit(summary, alert, round) => {
            end.past_headline = Some(summary.headline.clone());
            Arc::make_mut(&mut end.incident).culprit = summary.culprit.clone();
        }
        _ if own.recovered.is_empty() => {}
        _ => {
            let began = round.now.time.back(round.now.wall.since(alert.since));
            let members = undiagnosed::describe(own.recovered.iter().map(|of| (*of, began)), round);
            let listing = Notification::of_alert(alert, members, MessageKind::Ended);
            end.past_headline = Some(listing.headline_in_past());
            end.incident = listing.incident;
            end.members = listing.members;
        }
    }
    let checks = own.checks();
    if end.incident.kind == Kind::CheckFailed && !checks.is_empty() {
        Arc::make_mut(&mut end.incident).checks = checks.into_iter().cloned().collect();
    }
    let rest = lasting_impairments(alert, round);
    Arc::make_mut(&mut end.incident).since = period.start;
    end.close(until, &rest);
    let is_all_clear = ending == Ending::Recovery && !own.has_rest && rest.is_empty();
    // A bot doesn't track its own host, so it would leave that one out.
    let me = Component::Host {
        name: round.snapshot.me.name.clone(),
        network: alert.scope.network.clone(),
    };
    let mut recovered = own.recovered;
    if is_all_clear
        && alert.cover.lists(me.id())
        && !recovered.contains(&&me)
        && !is_bystander(me.id(), alert, round)
    {
        recovered.push(&me);
    }
    if is_all_clear
        && was_down(&end.incident)
        && !recovered.iter().any(|component| has_relapsed(component, until, round))
        && let Some(headline) = recovery_headline(&recovered)
    {
        end.headline = headline;
    }
    // A bot that was cut off listed all other nodes, even though they may have been healthy.
    if !end.incident.kind.is_cut_off() {
        end.note_recovered(&[recovered, own.stragglers].concat());
    }
    if own.has_rest {
        add_still_down(Arc::make_mut(&mut end.incident));
    }
    end
}

/// Whether an incident blames hosts or services themselves, and not the paths to them.
fn was_down(incident: &IncidentState) -> bool {
    match incident.kind {
        Kind::CheckFailed => matches!(incident.culprit, Culprit::Target(_)),
        kind => kind.is_down(),
    }
}

/// Whether a check has worked and failed again since its outage. Its errors may be too recent to
/// have an incident, but it isn't simply back up.
fn has_relapsed(component: &Component, until: Wall, round: &Round<'_>) -> bool {
    let Component::Check { check, .. } = component else { return false };
    let snapshot = round.snapshot;
    let rows = snapshot.present().map(|member| &member.row).chain([&snapshot.own_row]).flatten();
    let paths = rows.filter_map(|row| check_path::of_check(row, check, snapshot.now.time));
    paths.flat_map(|path| path.attempts).any(|attempt| {
        attempt.failure.is_some() && attempt.failed_before == 0 && round.wall(attempt.at) > until
    })
}

impl<'a> OwnComponents<'a> {
    fn of(alert: &Alert, round: &Round<'a>) -> Self {
        let mut own = Self { recovered: Vec::new(), stragglers: Vec::new(), has_rest: false };
        let removed = super::edits::removed(alert, round);
        for id in alert.cover.components.keys() {
            let Some(component) = round.down.component(*id).filter(|component| component.is_down())
            else {
                continue;
            };
            if matches!(component, Component::Check { check, .. } if removed.contains(check)) {
                continue;
            }
            if is_bystander(*id, alert, round) {
                continue;
            }
            if round.down.goes_on(*id) || is_dead_spare(component, round) {
                own.has_rest = true;
            } else if alert.cover.lists(id.as_straggler()) {
                own.stragglers.push(component);
            } else {
                own.recovered.push(component);
            }
        }
        let checks = own.checks();
        own.has_rest |= round.down.failures.values().any(|failure| {
            let is_own =
                matches!(&failure.component, Component::Check { check, .. } if checks.contains(check));
            is_own && failure.component.is_down() && failure.goes_on()
        });
        own
    }

    fn checks(&self) -> BTreeSet<&'a ServiceCheck> {
        let checks = self.recovered.iter().filter_map(|component| match component {
            Component::Check { check, .. } => Some(check),
            _ => None,
        });
        checks.collect()
    }

    /// Whether the opening blamed only these components, and everything that it blamed has recovered.
    fn fit(&self, summary: &Summary, alert: &Alert, round: &Round<'_>) -> bool {
        let sides = match &summary.culprit {
            Culprit::Target(_) => return summary.culprit == culprit_of(self.checks()),
            _ if summary.kind == Kind::CheckFailed => return true,
            _ if summary.kind.is_cut_off() && !self.has_rest => return true,
            Culprit::Groups { from, to, .. } => vec![&from.nodes[..], &to.nodes[..]],
            culprit => vec![culprit.nodes()],
        };
        let mut is_own = false;
        for side in sides {
            let ids = Vec::from_iter(side.iter().map(|name| host_id(name, alert)));
            if ids.iter().any(|id| round.down.goes_on(*id) && !is_bystander(*id, alert, round)) {
                return false;
            }
            is_own |= ids.iter().all(|id| alert.cover.lists(*id));
        }
        is_own && !self.has_rest
    }
}

/// Whether a host is only in a partition's alert because the smaller side has lost it too. Its own
/// later outage has nothing to do with that alert.
fn is_bystander(host: ComponentId, alert: &Alert, round: &Round<'_>) -> bool {
    let Some(Summary { culprit: Culprit::Groups { from, to, .. }, .. }) = &alert.summary else {
        return false;
    };
    let (smaller, larger) = if from.nodes.len() < to.nodes.len() { (from, to) } else { (to, from) };
    let failure = round.down.failures.get(&host).filter(|failure| failure.goes_on());
    smaller.nodes.len() < larger.nodes.len()
        && larger.nodes.iter().any(|name| host_id(name, alert) == host)
        && smaller.nodes.iter().all(|name| alert.cover.lists(host_id(name, alert)))
        && failure.is_none_or(|failure| round.wall(failure.began) > alert.until)
}

/// Whether this is a DNS server that only stopped being critical because another one is back.
fn is_dead_spare(component: &Component, round: &Round<'_>) -> bool {
    let Component::Check { check, zone, .. } = component else { return false };
    let id = ComponentId::of_check(check, zone, Severity::Warning);
    let Some(warning) = round.down.failures.get(&id) else { return false };
    let answers = warning.worked_at.is_some_and(|at| round.now.time.since(at) < RECOVERY_TIME);
    check.kind() == CheckKind::NameServer && warning.goes_on() && !answers
}

fn host_id(name: &NodeName, alert: &Alert) -> ComponentId {
    ComponentId::of_host(name, alert.scope.network.as_deref())
}

/// The packet loss and latency that outlast an alert. Omitting them would give a false all-clear.
fn lasting_impairments(alert: &Alert, round: &Round<'_>) -> Vec<Arc<IncidentState>> {
    let mut impacts = Impact::all(round);
    impacts.retain(|Impact { incident, scope, .. }| {
        is_current(incident)
            && incident.course == Course::Impairment
            && incident.since >= alert.since
            && scope.resembles(&alert.scope)
    });
    impacts.into_iter().map(|impact| impact.incident).collect()
}
