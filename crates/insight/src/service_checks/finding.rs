//! Puts failing checks into words, and names their culprit.

use std::collections::BTreeSet;

use canary_core::{CheckKind, Failure, Snapshot};

use super::failing::{Failing, Scope};
use super::{Checks, cluster};
use crate::incident::finding::{Finding, wall};
use crate::incident::{Confidence, Culprit, Group, Kind, Severity, Subkind};
use crate::limits::{CHECKS_MISSING_MAX, HOLD};
use crate::model::MODEL;
use crate::search::fit::Fit;
use crate::text::{Sentence, count, list};

impl Failing<'_> {
    /// The service in words.
    fn subject(&self) -> String {
        let service = self.check.service();
        match self.kind() {
            CheckKind::Gateway => format!("the gateway {service}"),
            CheckKind::NameServer => format!("the name server {service}"),
            CheckKind::ApiServer => format!("the API server {service}"),
            CheckKind::Dns => format!("the look-up of {service}"),
            _ => cluster::subject(self.check).unwrap_or_else(|| service.to_owned()),
        }
    }

    /// How it fails.
    fn detail(&self) -> String {
        match (self.status, self.failure) {
            (Some(status), _) => format!("status {status}"),
            (None, _) if self.reason.is_some() => self.reason.clone().unwrap_or_default(),
            (None, Failure::Other) if self.kind() == CheckKind::Closed => {
                "it is open, and should be closed".to_owned()
            }
            (None, Failure::Dns) if self.kind() == CheckKind::NameServer => {
                "it answers that it failed".to_owned()
            }
            (None, Failure::Dns) => "name not resolved".to_owned(),
            (None, Failure::Refused) => "connection refused".to_owned(),
            (None, Failure::Tls) => "TLS handshake failed".to_owned(),
            (None, failure) => failure.as_str().to_owned(),
        }
    }

    /// The advice if the service itself is the cause.
    fn advice(&self) -> &'static str {
        match (self.kind(), self.failure) {
            (CheckKind::Closed, _) => "look at the firewall in front of it",
            (CheckKind::NameServer, Failure::Dns) => "look at the servers that it asks",
            _ if self.check.is_of_one_host() => {
                "each host has its own; look at what they have in common"
            }
            (CheckKind::Dns, Failure::Dns) => "the name servers work and do not know the name",
            (_, Failure::Dns) => "look at its name",
            (_, Failure::Tls) => "look at its certificate",
            _ if self.reason.is_some() => "look at its settings for TLS",
            (_, Failure::Protocol) => "it answers with an error",
            _ if self.measured == 1 => "it is down, or the network of this host is",
            _ => "it is down",
        }
    }
}

/// The finding about checks that have one cause.
pub(super) fn finding(
    key: String,
    all: &[&Failing<'_>],
    checks: &Checks,
    snapshot: &Snapshot,
) -> Finding {
    let now = snapshot.now;
    let first = all[0];
    let hosts: BTreeSet<_> =
        all.iter().flat_map(|one| &one.hosts).map(|host| (*host).clone()).collect();
    let hosts: Vec<_> = hosts.into_iter().collect();
    let since = all.iter().map(|one| one.since).min().unwrap_or(now.time);
    let names: Vec<_> = all.iter().map(|one| one.check.service()).collect();
    let (subject, have) = match all {
        [one] => (one.subject(), "has"),
        _ if all.iter().all(|one| one.kind() == CheckKind::NameServer) => {
            (format!("the name servers {}", names.join(", ")), "have")
        }
        _ if all.iter().all(|one| one.check.host() == first.check.host()) => {
            (format!("{} of {}", count(all.len(), "check"), first.check.host()), "have")
        }
        _ => (count(all.len(), "check"), "have"),
    };
    let (hosts_text, advice) = match &first.scope {
        Scope::Service => {
            (format!("all {}", count(hosts.len(), "host")), first.advice().to_owned())
        }
        Scope::AtTimes => (
            "one host after the other".to_owned(),
            "it works in between; look at the service, and at a load balancer in front of it"
                .to_owned(),
        ),
        Scope::Host if first.measured == 1 => {
            (format!("{}, the only host that measures it,", hosts[0]), first.advice().to_owned())
        }
        Scope::Host => (format!("{} only", hosts[0]), format!("look at {}", hosts[0])),
        Scope::Label(label) => (
            format!("{} of {label} only", count(hosts.len(), "host")),
            "look at the way from there".to_owned(),
        ),
        Scope::Way => (
            match all {
                [one] => format!("{} of {} hosts ({})", hosts.len(), one.measured, list(&hosts)),
                _ => format!("{} ({})", count(hosts.len(), "host"), list(&hosts)),
            },
            "look at the way from there".to_owned(),
        ),
    };
    let is_open = all.len() == 1 && first.kind() == CheckKind::Closed;
    let happened = if is_open { "been open" } else { "failed" };
    let at_times = match first.scope {
        Scope::Host | Scope::Label(_) | Scope::Way if first.column.comes_and_goes => " at times",
        _ => "",
    };
    let sentence =
        Sentence::new(format!("{subject} {have} {happened}{at_times} for {hosts_text}"), advice);
    let culprit = match &first.scope {
        Scope::Host if first.measured > 1 => Culprit::Node(hosts[0].clone()),
        Scope::Label(label) => Culprit::Nodes(Group {
            label: Some(label.clone()),
            is_rest: false,
            nodes: hosts.clone(),
        }),
        _ => {
            Culprit::Target(all.iter().map(|one| one.check.as_str()).collect::<Vec<_>>().join(", "))
        }
    };
    let evidence = all.iter().map(|one| {
        format!(
            "{} fails for {} of {} hosts: {}",
            one.check,
            one.hosts.len(),
            one.measured,
            one.detail()
        )
    });
    let mut finding = Finding::reported(
        // The closest kind that programs know.
        Kind::TargetUnanswered,
        culprit,
        Some(wall(since, now)),
        sentence.with_detail(first.detail()),
        evidence.collect(),
        HOLD,
    );
    finding.subkind = Some(Subkind::CheckFailed);
    finding.key = key;
    if hosts.len() > 1 {
        finding.severity = Severity::Critical;
    }
    let is_known = |one: &&Failing<'_>| one.missing == 0 && !one.may_follow(checks);
    // Until then, a fault of the service looks like one of the first hosts that measured it, or the
    // cause was not measured yet.
    finding.is_due = now.time.since(since) >= CHECKS_MISSING_MAX || all.iter().all(is_known);
    finding.is_due &= all.iter().any(|one| one.is_shown(now.time));
    // Checks that fail together are no independent evidence.
    if all.iter().all(|one| one.column.fit.nats < MODEL.opens + MODEL.lead_sure) {
        finding.doubt(Confidence::Medium, "only few measurements show it");
    }
    if all.iter().all(|one| one.hosts.len() < one.measured && one.column.lead < MODEL.lead) {
        finding.doubt(Confidence::Medium, "it is not clear yet for which hosts it fails");
    }
    if first.column.comes_and_goes {
        let (Fit { bad, all, .. }, check) = (&first.column.fit, first.check);
        finding.evidence.push(format!("{bad} of {all:.0} recent results of {check} are failures"));
    }
    finding
}
