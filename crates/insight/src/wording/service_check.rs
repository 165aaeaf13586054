//! The sentences about service checks.

mod impaired;

use canary_core::{CheckKind, CheckResult, CheckTarget, Failure, NodeName, ServiceCheck};

use super::reported::certificate_expires;
use super::sentence::{Clause, Draft};
use crate::format::{capitalized, count, inflect, list, list_up_to, no_ping_reply};
use crate::model::limits::{CHECKS_LISTED, NAMES_LISTED};
use crate::types::facts::service_check::{
    CheckFailure, CheckLocation, CheckProblem, CheckRemark, ClusterPart, FailingChecks,
    RecentResults, RequestError,
};
use crate::types::incident::{Culprit, FailingService, ServiceSymptom};

pub(super) fn describe(problem: &CheckProblem, culprit: &Culprit) -> Draft {
    match problem {
        CheckProblem::Failing(checks) => failing(checks),
        CheckProblem::Impaired(checks) => impaired::describe(checks),
        CheckProblem::Unmeasured { checks, reason } => {
            let has = inflect(checks.len(), "has", "have");
            let mut draft = Draft::new(
                format!("No node has been able to check {culprit}"),
                "The service may be up or down. Review the check's settings",
            );
            draft.detail = reason.clone().unwrap_or_default();
            draft.service = Some(FailingService::new(checks, ServiceSymptom::Unmeasured));
            draft.with_evidence(format!("{culprit} {has} no result on any node"))
        }
        CheckProblem::Unassigned { checks, from, last } => {
            let mut draft = Draft::new(
                format!("No node has been checking {culprit}"),
                format!(
                    "The service may be up or down. Start a bot that matches {} and gets the mesh \
                     file, or change the check's `from`",
                    list(from)
                ),
            );
            draft.service = Some(FailingService::new(checks, ServiceSymptom::Unmeasured));
            draft.evidence.push(format!("no live node with the mesh file matches {}", list(from)));
            draft.evidence.extend(last.iter().map(|node| format!("{node} has left the mesh")));
            draft
        }
        CheckProblem::CertificateExpires(at) => certificate_expires(culprit, *at),
    }
}

pub(super) fn add_remark(remark: &CheckRemark, draft: &mut Draft) {
    match remark {
        CheckRemark::AlsoFails { check, hosts: Some(hosts) } => {
            draft.evidence.push(format!("{check} is also failing from {}", count(*hosts, "node")));
        }
        CheckRemark::AlsoFails { check, hosts: None } => {
            draft.evidence.push(format!("{check} is also failing"));
        }
        CheckRemark::AlsoSuffers(check) => {
            draft.evidence.push(format!("the path to {check} is also affected"));
        }
        CheckRemark::LookUpsFail => {
            draft.evidence.push("DNS lookups are also failing".to_owned());
        }
        CheckRemark::GatewaySilent { gateway, hosts } => {
            let nodes = count(*hosts, "node");
            let text = format!("the gateway {}, used by {nodes}, isn't responding", gateway.host());
            draft.insert(Clause::Found(text));
        }
        CheckRemark::Suspect(part) => draft.advise(cluster_advice(*part)),
    }
}

impl FailingService {
    /// Names the services of some checks, which must not be empty.
    pub fn new(checks: &[ServiceCheck], symptom: ServiceSymptom) -> Self {
        let are_dns_servers = checks.iter().all(|check| check.kind() == CheckKind::NameServer);
        let name = if are_dns_servers && checks.len() > 1 {
            format!("the DNS servers {}", list(checks.iter().map(ServiceCheck::service)))
        } else {
            list(checks.iter().map(|check| check.name().map_or(unnamed(check), str::to_owned)))
        };
        Self { name, count: checks.len(), symptom }
    }
}

/// The check whose error and advice stand for all. A service that's down matters more than a port
/// that's open.
fn main_failure(checks: &FailingChecks) -> &CheckFailure {
    let mut all = checks.all.iter();
    all.find(|one| one.check.kind() != CheckKind::Closed).unwrap_or(&checks.all[0])
}

fn failing(checks: &FailingChecks) -> Draft {
    let first = main_failure(checks);
    let symptom = symptom(checks);
    let (happening, error) = match symptom {
        ServiceSymptom::Open => ("getting through", String::new()),
        ServiceSymptom::Intermittent if checks.scope != CheckLocation::AtTimes => {
            ("failing intermittently", detail(first))
        }
        ServiceSymptom::Intermittent => ("failing", detail(first)),
        _ if checks.all.iter().all(is_plain_timeout) => ("timing out", String::new()),
        _ => ("failing", details(first, &checks.all)),
    };
    let head = format!("{} have been {happening} from {}", subject(&checks.all), hosts(checks));
    let mut draft = Draft::new(head, advice(checks));
    draft.detail = error;
    let all = Vec::from_iter(checks.all.iter().map(|one| one.check.clone()));
    draft.service = Some(FailingService::new(&all, symptom));
    for one in checks.all.iter().take(CHECKS_LISTED) {
        let CheckFailure { check, failing, measured, .. } = one;
        let nodes = format!("{failing} of {}", count(*measured, "node"));
        draft.evidence.push(format!("{check} is failing from {nodes}: {}", detail(one)));
    }
    if checks.all.len() > CHECKS_LISTED {
        let more = count(checks.all.len() - CHECKS_LISTED, "more check");
        draft.evidence.push(format!("`canary-bot checks` lists {more}"));
    }
    if let Some(RecentResults { failed, all }) = checks.at_times {
        let check = &checks.all[0].check;
        draft
            .evidence
            .push(format!("{failed} of {all:.0} recent results for {check} are failures"));
    }
    draft
}

fn symptom(checks: &FailingChecks) -> ServiceSymptom {
    let all = &checks.all;
    let is_everywhere = match checks.scope {
        CheckLocation::Service => true,
        CheckLocation::Host => all[0].measured == 1,
        CheckLocation::Label(_) | CheckLocation::Way | CheckLocation::AtTimes => false,
    };
    // If it fails from all nodes right now, that matters more than its earlier successes.
    let is_intermittent = checks.scope == CheckLocation::AtTimes
        || checks.at_times.is_some() && checks.scope != CheckLocation::Service;
    if all.iter().all(|one| one.check.kind() == CheckKind::Closed) {
        ServiceSymptom::Open
    } else if is_intermittent {
        ServiceSymptom::Intermittent
    } else if !all.iter().all(is_unresponsive) {
        ServiceSymptom::Failing
    } else if is_everywhere {
        ServiceSymptom::Down
    } else {
        ServiceSymptom::Unreachable
    }
}

/// Whether "timeout" is all there is to say about a failure.
fn is_plain_timeout(one: &CheckFailure) -> bool {
    let has_detail = one.error.is_accepted || one.reason.is_some() || one.new_address.is_some();
    one.error.failure == Failure::Timeout && !has_detail && one.check.kind() != CheckKind::Ping
}

fn is_unresponsive(one: &CheckFailure) -> bool {
    use Failure::{Refused, Reset, Timeout, Unreachable};
    one.check.kind().target() != CheckTarget::Name
        && matches!(one.error.failure, Timeout | Refused | Unreachable | Reset)
}

/// The attempts that fail, such as `Connections to db (10.0.0.5:5432)`. Always a plural.
fn subject(all: &[CheckFailure]) -> String {
    let first = &all[0].check;
    if all.len() == 1 {
        let kind = first.kind();
        let is_lookup = kind.target() == CheckTarget::Name;
        let service = if is_lookup { first.service().to_owned() } else { service(first) };
        capitalized(format!("{} {service}", kind.profile().attempts))
    } else if all.iter().all(|one| one.check.kind() == CheckKind::NameServer) {
        let servers = list_up_to(all.len(), all.iter().map(|one| one.check.service()));
        format!("Queries to the DNS servers {servers}")
    } else if all.iter().all(|one| one.check.host() == first.host()) {
        let titles = list(all.iter().map(|one| one.check.title()));
        format!("{} of {} ({titles})", count(all.len(), "check"), first.host())
    } else {
        format!("Checks of {}", list(all.iter().map(|one| service(&one.check))))
    }
}

/// Whether the checks are of several hosts, among which is one that is measured by ping.
fn are_devices(all: &[CheckFailure]) -> bool {
    all.iter().any(|one| one.check.kind() == CheckKind::Ping)
        && all.iter().any(|one| one.check.host() != all[0].check.host())
}

/// A service with its address.
fn service(check: &ServiceCheck) -> String {
    match check.name() {
        Some(name) => format!("{name} ({})", check.service()),
        None if check.kind().target() == CheckTarget::Name => check.service().to_owned(),
        None => unnamed(check),
    }
}

/// What to call a service that the operator hasn't named.
fn unnamed(check: &ServiceCheck) -> String {
    let service = check.service();
    match (check.kind(), check.node()) {
        (CheckKind::Gateway, _) => format!("the gateway {service}"),
        (CheckKind::NameServer, _) => format!("the DNS server {service}"),
        (CheckKind::ApiServer, _) => format!("the API server {service}"),
        (CheckKind::Dns | CheckKind::DnsAtServer, _) => format!("the DNS lookup of {service}"),
        (CheckKind::Service, _) => format!("the Service {service}"),
        (CheckKind::NodePort, _) => format!("the NodePort {service}"),
        (CheckKind::KubeProxy, _) => "kube-proxy".to_owned(),
        (CheckKind::DnsPod, Some(node)) => format!("the DNS pod {} on {node}", check.host()),
        _ => service.to_owned(),
    }
}

/// The nodes from which they fail.
fn hosts(checks: &FailingChecks) -> String {
    let hosts = &checks.hosts;
    let number = count(hosts.len(), "node");
    let measured = checks.all[0].measured;
    match &checks.scope {
        CheckLocation::Service if hosts.len() <= 2 => list(hosts),
        CheckLocation::Service => format!("all {number}"),
        CheckLocation::AtTimes => "different nodes at different times".to_owned(),
        CheckLocation::Host if measured == 1 => {
            format!("{}, the only node that checks it,", hosts[0])
        }
        CheckLocation::Host => format!("{}, but no other node,", hosts[0]),
        CheckLocation::Label(label) => {
            format!("{} ({number}), but nowhere else,", crate::format::label(label))
        }
        CheckLocation::Way if checks.all.len() == 1 => {
            format!("{} of {measured} nodes ({})", hosts.len(), list(hosts))
        }
        CheckLocation::Way => format!("{number} ({})", list(hosts)),
    }
}

/// How several checks fail. A reason that one of them gives says nothing about the others.
fn details(main: &CheckFailure, all: &[CheckFailure]) -> String {
    let has_reason = all.iter().any(|one| one.reason.is_some());
    if !has_reason || all.iter().all(|one| detail(one) == detail(main)) {
        return detail(main);
    }
    let listed = all.iter().take(NAMES_LISTED);
    Vec::from_iter(listed.map(|one| format!("{}: {}", one.check.title(), detail(one)))).join("; ")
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

/// How a check fails on one node, in a few words.
pub fn failure_text(result: &CheckResult, failure: Failure, reason: Option<String>) -> String {
    let error = RequestError { failure, status: result.status, is_accepted: false };
    reason.filter(|_| error.status.is_none()).unwrap_or_else(|| error_text(&result.check, error))
}

fn error_text(check: &ServiceCheck, error: RequestError) -> String {
    if let Some(status) = error.status {
        return format!("HTTP {status}");
    }
    let detail = match (check.kind(), error.failure) {
        (CheckKind::Ping, Failure::Timeout) => return no_ping_reply(),
        (_, Failure::Timeout) if error.is_accepted => "connected, but no response",
        (CheckKind::NameServer, Failure::Dns) => "the server reports a failure",
        (_, Failure::Protocol) => "unexpected response",
        (_, failure) => super::pairs::failure(failure),
    };
    detail.to_owned()
}

fn advice(checks: &FailingChecks) -> String {
    let first = main_failure(checks);
    let advice = match checks.scope {
        _ if checks.is_of_site => return site_advice(&checks.hosts),
        _ if symptom(checks) == ServiceSymptom::Open => service_advice(first),
        CheckLocation::Host if first.measured != 1 && first.check.kind() == CheckKind::Gateway => {
            return format!("Check the link and the routes on {}", checks.hosts[0]);
        }
        CheckLocation::Host if first.measured != 1 => {
            return format!("Check the firewall, routes and DNS on {}", checks.hosts[0]);
        }
        CheckLocation::Service if are_devices(&checks.all) => {
            "They failed together, so check the gateway or switch in front of them"
        }
        CheckLocation::Service if checks.all.len() > 1 && is_plain_timeout(first) => {
            "Check that these services and their hosts are up"
        }
        CheckLocation::Host | CheckLocation::Service => service_advice(first),
        CheckLocation::AtTimes => {
            "The service responds between failures. Check its logs, and any load balancer in front of it"
        }
        CheckLocation::Label(_) | CheckLocation::Way => {
            "Check the firewalls and routes between those nodes and the service"
        }
    };
    advice.to_owned()
}

/// The advice if a private address fails for all hosts of their sites.
fn site_advice(hosts: &[NodeName]) -> String {
    format!(
        "Other sites may have their own device at this address. Check the one at the site of {}, \
         and the path to it",
        list(hosts)
    )
}

/// The advice if the service itself is the cause.
fn service_advice(one: &CheckFailure) -> &'static str {
    match (one.check.kind(), one.error.failure) {
        (CheckKind::Closed, _) => "The port should be closed. Check the firewall in front of it",
        (CheckKind::NameServer, Failure::Dns) => "Check its upstream DNS servers",
        _ if one.check.is_of_one_host() && one.measured == 1 => "Check the service on that host",
        _ if one.check.is_of_one_host() => {
            "This is a local address, so check the service on each host, and what they share"
        }
        (CheckKind::Dns, Failure::Dns) => {
            "The DNS servers are working, but can't resolve this name. Check its record"
        }
        (_, Failure::Dns) => "Check its DNS record",
        (_, Failure::Tls) => "Check its certificate",
        (_, Failure::TooLarge) => "The device is up, so check the links to it",
        (_, Failure::Protocol) if one.is_in_handshake => "Check its TLS settings",
        (kind, Failure::Protocol) => kind.profile().advice,
        (_, Failure::Unreachable) if one.reason.is_some() => "Check the proxy",
        _ if one.measured == 1 => "Either it's down, or that node has lost its network",
        (CheckKind::Ping | CheckKind::Gateway, _) => "Check that the device is up",
        (_, Failure::Refused) => {
            "Check that the service is running, and that no firewall rejects it"
        }
        _ => "Check that the service and its host are up",
    }
}

fn cluster_advice(part: ClusterPart) -> String {
    const PODS: &str = "Run `kubectl -n kube-system get pods -o wide`";
    match part {
        ClusterPart::KubeProxy => {
            format!("kube-proxy isn't working, so Services point to old pods or to none. {PODS}")
        }
        ClusterPart::DnsPod => format!("Check this CoreDNS pod and its node. {PODS}"),
        ClusterPart::Services => format!(
            "Pods can reach each other directly, but not through a Service. Check kube-proxy. {PODS}"
        ),
        ClusterPart::NodePorts => {
            "Other nodes can't reach this port. Check kube-proxy and the nodes' firewalls"
                .to_owned()
        }
        ClusterPart::ApiServer => {
            "It's down, or has lost etcd. Run `kubectl get --raw '/readyz?verbose'`".to_owned()
        }
        ClusterPart::Dns => format!("Check CoreDNS and its configuration. {PODS}"),
        ClusterPart::WayToServices => format!(
            "Check kube-proxy, masquerading, the conntrack table and the MTU on those nodes. {PODS}"
        ),
    }
}
