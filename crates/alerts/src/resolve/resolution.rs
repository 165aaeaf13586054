//! Words the Resolved of an alert. It repeats the headline of the opening, unless that names something
//! that isn't this alert's, or that is still down. Then it lists what has recovered.

use std::collections::BTreeSet;
use std::sync::Arc;

use canary_core::{CheckKind, NodeName, ServiceCheck, Wall};
use canary_insight::limits::RECOVERY_TIME;
use canary_insight::service_check::culprit_of;
use canary_insight::{Course, Culprit, IncidentState, Kind, Severity, Subkind, blame};

use crate::ledger::alert::{Alert, Subject};
use crate::notification::wording::{add_still_down, describe_earlier_outage};
use crate::notification::{DueAlert, MessageKind, undiagnosed};
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::component::{Victim, VictimId};

/// The hosts and checks of an alert.
struct OwnVictims<'a> {
    /// Those of its notification that are no longer down.
    recovered: Vec<&'a Victim>,
    /// The same for the checks that joined it later.
    stragglers: Vec<&'a Victim>,
    /// Whether any has left the alert while still down, or is down in another zone.
    has_rest: bool,
}

/// The end of an alert whose fault lasted `until` this time. `opening` has its first incidents.
pub(crate) fn message(
    alert: &Alert,
    opening: &[Arc<IncidentState>],
    until: Wall,
    round: &Round<'_>,
) -> DueAlert {
    let mut end = DueAlert::of_alert(alert, opening.to_vec(), MessageKind::Ended);
    let own = OwnVictims::of(alert, round);
    match &alert.subject {
        _ if own.recovered.is_empty() && own.has_rest => {
            end.members.clear();
            end.past_headline = Some(describe_earlier_outage(Arc::make_mut(&mut end.incident)));
        }
        Some(subject) if own.recovered.is_empty() || own.fit(subject, alert, round) => {
            end.past_headline = Some(subject.headline.clone());
            Arc::make_mut(&mut end.incident).culprit = subject.culprit.clone();
        }
        _ if own.recovered.is_empty() => {}
        _ => {
            let began = round.now.time.back(round.now.wall.since(alert.since));
            let members = undiagnosed::describe(own.recovered.iter().map(|of| (*of, began)), round);
            let listing = DueAlert::of_alert(alert, members, MessageKind::Ended);
            end.past_headline = Some(listing.headline_in_past());
            end.incident = listing.incident;
            end.members = listing.members;
        }
    }
    let checks = own.checks();
    if end.incident.subkind == Some(Subkind::CheckFailed) && !checks.is_empty() {
        Arc::make_mut(&mut end.incident).checks = checks.into_iter().cloned().collect();
    }
    end.close(until, &lasting_impairments(alert, round));
    // A bot that was cut off has listed all other nodes, although they may have been healthy.
    if end.incident.kind != Kind::HostCutOff {
        end.note_recovered(&[own.recovered, own.stragglers].concat());
    }
    if own.has_rest {
        add_still_down(Arc::make_mut(&mut end.incident));
    }
    end
}

impl<'a> OwnVictims<'a> {
    fn of(alert: &Alert, round: &Round<'a>) -> Self {
        let mut own = Self { recovered: Vec::new(), stragglers: Vec::new(), has_rest: false };
        for id in alert.cover.victims.keys() {
            let Some(victim) = round.down.victim(*id).filter(|victim| victim.is_down()) else {
                continue;
            };
            if round.down.goes_on(*id) || is_dead_spare(victim, round) {
                own.has_rest = true;
            } else if alert.cover.lists(id.as_straggler()) {
                own.stragglers.push(victim);
            } else {
                own.recovered.push(victim);
            }
        }
        let checks = own.checks();
        own.has_rest |= round.down.failures.values().any(|failure| {
            let is_own =
                matches!(&failure.victim, Victim::Check { check, .. } if checks.contains(check));
            is_own && failure.victim.is_down() && failure.goes_on()
        });
        own
    }

    fn checks(&self) -> BTreeSet<&'a ServiceCheck> {
        let checks = self.recovered.iter().filter_map(|victim| match victim {
            Victim::Check { check, .. } => Some(check),
            _ => None,
        });
        checks.collect()
    }

    /// Whether the opening blamed only these victims, and all that it blamed has recovered.
    fn fit(&self, subject: &Subject, alert: &Alert, round: &Round<'_>) -> bool {
        let sides = match &subject.culprit {
            Culprit::Target(_) => return subject.culprit == culprit_of(self.checks()),
            _ if subject.subkind == Some(Subkind::CheckFailed) => return true,
            _ if subject.kind == Kind::HostCutOff && !self.has_rest => return true,
            Culprit::Groups { from, to, .. } => vec![&from.nodes[..], &to.nodes[..]],
            culprit => vec![blame::nodes(culprit)],
        };
        let mut is_own = false;
        for side in sides {
            let ids = Vec::from_iter(side.iter().map(|name| host_id(name, alert)));
            if ids.iter().any(|id| round.down.goes_on(*id)) {
                return false;
            }
            is_own |= ids.iter().all(|id| alert.cover.lists(*id));
        }
        is_own && !self.has_rest
    }
}

/// Whether it is a DNS server that only stopped being critical because another one is back.
fn is_dead_spare(victim: &Victim, round: &Round<'_>) -> bool {
    let Victim::Check { check, zone, .. } = victim else { return false };
    let id = VictimId::of_check(check, zone, Severity::Warning);
    let Some(warning) = round.down.failures.get(&id) else { return false };
    let answers = warning.worked_at.is_some_and(|at| round.now.time.since(at) < RECOVERY_TIME);
    check.kind() == CheckKind::NameServer && warning.goes_on() && !answers
}

fn host_id(name: &NodeName, alert: &Alert) -> VictimId {
    VictimId::of_host(name, alert.scope.network.as_deref())
}

/// The losses and delays that outlast an alert. Without them, its end would be a false all-clear.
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
