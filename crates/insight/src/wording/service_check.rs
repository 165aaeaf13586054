//! The sentences about services outside the mesh.

mod impaired;

use canary_core::{CheckKind, Failure, NodeName, ServiceCheck};

use super::reported::certificate_expires;
use super::sentence::{Clause, Draft};
use crate::format::{count, inflect, list};
use crate::model::limits::CHECKS_LISTED;
use crate::types::facts::service_check::{
    CheckFailure, CheckLocation, CheckProblem, CheckRemark, ClusterPart, FailingChecks,
    RecentResults, RequestError,
};
use crate::types::incident::Culprit;

pub(super) fn describe(problem: &CheckProblem, culprit: &Culprit) -> Draft {
    match problem {
        CheckProblem::Failing(checks) => failing(checks),
        CheckProblem::Impaired(checks) => impaired::describe(checks),
        CheckProblem::Unmeasured { checks, reason } => {
            let has = inflect(checks.len(), "has", "have");
            let mut draft = Draft::new(
                format!("no host has been able to measure {culprit}"),
                "it is not known whether it works; look at the check",
            );
            draft.detail = reason.clone().unwrap_or_default();
            draft.with_evidence(format!("{culprit} {has} no result on any host"))
        }
        CheckProblem::CertificateExpires(at) => certificate_expires(culprit, *at),
    }
}

pub(super) fn add_remark(remark: &CheckRemark, draft: &mut Draft) {
    match remark {
        CheckRemark::AlsoFails { check, hosts: Some(hosts) } => {
            draft.evidence.push(format!("{check} fails for {}, too", count(*hosts, "host")));
        }
        CheckRemark::AlsoFails { check, hosts: None } => {
            draft.evidence.push(format!("{check} fails, too"));
        }
        CheckRemark::AlsoSuffers(check) => {
            draft.evidence.push(format!("the path to {check} suffers, too"));
        }
        CheckRemark::LookUpsFail => {
            draft.evidence.push("look-ups of host names fail, too".to_owned());
        }
        CheckRemark::GatewaySilent { gateway, hosts } => {
            let hosts = count(*hosts, "host");
            let text = format!("the gateway {} of {hosts} does not answer", gateway.host());
            draft.insert(Clause::Found(text));
        }
        CheckRemark::Suspect(part) => draft.advise(cluster_advice(*part)),
    }
}

fn failing(checks: &FailingChecks) -> Draft {
    let first = &checks.all[0];
    let have = inflect(checks.all.len(), "has", "have");
    let is_open = checks.all.len() == 1 && first.check.kind() == CheckKind::Closed;
    let happened = if is_open { "been open" } else { "failed" };
    let at_times = match checks.scope {
        CheckLocation::Host | CheckLocation::Label(_) | CheckLocation::Way
            if checks.at_times.is_some() =>
        {
            " at times"
        }
        _ => "",
    };
    let head =
        format!("{} {have} {happened}{at_times} for {}", subject(&checks.all), hosts(checks));
    let mut draft = Draft::new(head, advice(checks));
    draft.detail = detail(first);
    for one in checks.all.iter().take(CHECKS_LISTED) {
        let CheckFailure { check, failing, measured, .. } = one;
        draft
            .evidence
            .push(format!("{check} fails for {failing} of {measured} hosts: {}", detail(one)));
    }
    if checks.all.len() > CHECKS_LISTED {
        let more = count(checks.all.len() - CHECKS_LISTED, "more check");
        draft.evidence.push(format!("`canary-bot checks` lists {more}"));
    }
    if let Some(RecentResults { failed, all }) = checks.at_times {
        let check = &first.check;
        draft.evidence.push(format!("{failed} of {all:.0} recent results of {check} are failures"));
    }
    draft
}

/// The services that fail.
fn subject(all: &[CheckFailure]) -> String {
    let first = &all[0].check;
    if all.len() == 1 {
        service(first)
    } else if all.iter().all(|one| one.check.kind() == CheckKind::NameServer) {
        let names: Vec<_> = all.iter().map(|one| one.check.service()).collect();
        format!("the name servers {}", names.join(", "))
    } else if all.iter().all(|one| one.check.host() == first.host()) {
        format!("{} of {}", count(all.len(), "check"), first.host())
    } else if are_devices(all) {
        let titles = all.iter().map(|one| one.check.title());
        format!("{} ({})", count(all.len(), "check"), list(titles))
    } else {
        count(all.len(), "check")
    }
}

/// Whether the checks are of several hosts, among which is one that is measured by ping.
fn are_devices(all: &[CheckFailure]) -> bool {
    all.iter().any(|one| one.check.kind() == CheckKind::Ping)
        && all.iter().any(|one| one.check.host() != all[0].check.host())
}

fn service(check: &ServiceCheck) -> String {
    let service = check.service();
    if let Some(name) = check.name() {
        return format!("{name} ({service})");
    }
    match (check.kind(), check.node()) {
        (CheckKind::Ping, _) => format!("the ping to {service}"),
        (CheckKind::Gateway, _) => format!("the gateway {service}"),
        (CheckKind::NameServer, _) => format!("the name server {service}"),
        (CheckKind::ApiServer, _) => format!("the API server {service}"),
        (CheckKind::Dns, _) => format!("the look-up of {service}"),
        (CheckKind::Service, _) => format!("the Service {service}"),
        (CheckKind::NodePort, _) => format!("the NodePort {service}"),
        (CheckKind::KubeProxy, _) => "kube-proxy".to_owned(),
        (CheckKind::DnsPod, Some(node)) => format!("the DNS pod {} on {node}", check.host()),
        _ => service.to_owned(),
    }
}

/// The hosts for which they fail.
fn hosts(checks: &FailingChecks) -> String {
    let hosts = &checks.hosts;
    let number = count(hosts.len(), "host");
    let measured = checks.all[0].measured;
    match &checks.scope {
        CheckLocation::Service => format!("all {number}"),
        CheckLocation::AtTimes => "one host after the other".to_owned(),
        CheckLocation::Host if measured == 1 => {
            format!("{}, the only host that measures it,", hosts[0])
        }
        CheckLocation::Host => format!("{} only", hosts[0]),
        CheckLocation::Label(label) => format!("{number} of {label} only"),
        CheckLocation::Way if checks.all.len() == 1 => {
            format!("{} of {measured} hosts ({})", hosts.len(), list(hosts))
        }
        CheckLocation::Way => format!("{number} ({})", list(hosts)),
    }
}

/// How a check fails.
fn detail(one: &CheckFailure) -> String {
    let reason = one.reason.clone().filter(|_| one.error.status.is_none());
    let detail = reason.unwrap_or_else(|| error_text(&one.check, one.error));
    match one.new_address {
        Some(address) => format!("{detail}, at its new address {address}"),
        None => detail,
    }
}

fn error_text(check: &ServiceCheck, error: RequestError) -> String {
    if let Some(status) = error.status {
        return format!("status {status}");
    }
    let detail = match (check.kind(), error.failure) {
        (_, Failure::Timeout) if error.is_accepted => "timeout after it accepted the connection",
        (CheckKind::Closed, Failure::Other) => "it is open, and should be closed",
        (CheckKind::NameServer, Failure::Dns) => "it answers that it failed",
        (_, Failure::Dns) => "name not resolved",
        (_, Failure::Refused) => "connection refused",
        (_, Failure::Tls) => "TLS handshake failed",
        (_, failure) => failure.as_str(),
    };
    detail.to_owned()
}

fn advice(checks: &FailingChecks) -> String {
    let first = &checks.all[0];
    let advice = match checks.scope {
        _ if checks.is_of_site => return site_advice(&checks.hosts),
        CheckLocation::Host if first.measured != 1 => {
            return format!("look at {}", checks.hosts[0]);
        }
        CheckLocation::Service if are_devices(&checks.all) => {
            "they failed together; look at the gateway or the switch in front of them"
        }
        CheckLocation::Host | CheckLocation::Service => service_advice(first),
        CheckLocation::AtTimes => {
            "it works in between; look at the service, and at a load balancer in front of it"
        }
        CheckLocation::Label(_) | CheckLocation::Way => "look at the path from there",
    };
    advice.to_owned()
}

/// The advice if a private address fails for all hosts of their sites.
fn site_advice(hosts: &[NodeName]) -> String {
    format!(
        "other sites may have another device at this address; look at the one at the site of {}, and at the way to it",
        list(hosts)
    )
}

/// The advice if the service itself is the cause.
fn service_advice(one: &CheckFailure) -> &'static str {
    match (one.check.kind(), one.error.failure) {
        (CheckKind::Closed, _) => "look at the firewall in front of it",
        (CheckKind::NameServer, Failure::Dns) => "look at the servers that it asks",
        _ if one.check.is_of_one_host() && one.measured == 1 => "look at it on that host",
        _ if one.check.is_of_one_host() => {
            "each host has its own; look at what they have in common"
        }
        (CheckKind::Dns, Failure::Dns) => "the name servers work and do not know the name",
        (_, Failure::Dns) => "look at its name",
        (_, Failure::Tls) => "look at its certificate",
        (CheckKind::Ping, Failure::Other) => "it is up; look at the links to it",
        _ if one.reason.is_some() => "look at its settings for TLS",
        (_, Failure::Protocol) => "it answers with an error",
        _ if one.measured == 1 => "it is down, or the network of this host is",
        _ => "it is down",
    }
}

fn cluster_advice(part: ClusterPart) -> String {
    const PODS: &str = "`kubectl -n kube-system get pods -o wide`";
    match part {
        ClusterPart::KubeProxy => {
            format!("kube-proxy does not work, so Services lead to old pods or to none; {PODS}")
        }
        ClusterPart::DnsPod => format!("look at this pod of CoreDNS, and at its node; {PODS}"),
        ClusterPart::Services => {
            format!("pods reach each other, but not through a Service: look at kube-proxy; {PODS}")
        }
        ClusterPart::NodePorts => "other nodes do not reach this port there: look at the \
                                   firewalls of the nodes, and at kube-proxy"
            .to_owned(),
        ClusterPart::ApiServer => {
            "it is down, or has lost etcd; `kubectl get --raw '/readyz?verbose'`".to_owned()
        }
        ClusterPart::Dns => format!("look at CoreDNS and its configuration; {PODS}"),
        ClusterPart::WayToServices => format!(
            "look at kube-proxy and masquerading there, at the conntrack table and at the MTU; {PODS}"
        ),
    }
}
