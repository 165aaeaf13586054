//! The findings about services that work, but lose packets, are slow, or fail at times.
//!
//! An impairment gets no finding if a fault of the mesh explains it, or a worse one of the same
//! check. Those that began together have one cause, such as a link in front of many devices.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::check_path::{self, CheckPath};
use canary_core::{CheckId, CheckKind, Failure, NodeName, ServiceCheck, Snapshot, Time};

use super::failing::{FailingCheck, is_of_site};
use super::lasting::{culprit_of, row};
use super::paths::{Cause, Paths};
use super::{CheckInputs, CheckResults, remark};
use crate::model::limits::LASTS_MIN;
use crate::model::{Layer, MODEL};
use crate::track::Tracker;
use crate::types::clock::wall;
use crate::types::facts::service_check::{
    CheckLocation, CheckProblem, CheckRemark, FailingChecks, ImpairedChecks,
};
use crate::types::facts::{Doubt, Hold, Statement};
use crate::types::finding::{Finding, Key, SourceOutput};
use crate::types::incident::{Culprit, Impairment, Kind, Pairs, PathSymptom, Severity};

/// The paths behind one lossy link lose their first packets within this time of each other.
const TOGETHER: Duration = Duration::from_secs(120);

/// Finds the impairments of services.
#[derive(Debug, Default)]
pub(super) struct ImpairedPaths {
    /// The checks that have had a flaw lately.
    paths: BTreeMap<ServiceCheck, Paths>,
    read_at: Time,
    /// The results of the latest reading.
    findings: Vec<Finding>,
    /// The checks that each open incident has listed at any time.
    members: BTreeMap<Key, Members>,
    explained: Vec<Explained>,
    /// The servers to which a loss has made many connections fail since the latest reading.
    critical: BTreeSet<String>,
}

/// A check that suffers from a fault of the mesh.
#[derive(Debug)]
struct Explained {
    check: ServiceCheck,
    fault: Key,
}

#[derive(Debug)]
struct Members {
    impairment: Impairment,
    checks: BTreeSet<ServiceCheck>,
}

impl ImpairedPaths {
    /// Whether new attempts should be read now. While all is well, they can wait for the results.
    pub(super) fn is_due(&self, now: Time) -> bool {
        now.since(self.read_at) >= MODEL.step && self.paths.values().any(Paths::is_suspect)
    }

    /// Whether a loss on the path from a host to the server of a check explains its timeouts.
    pub(super) fn explains_timeouts(
        &self,
        check: &ServiceCheck,
        host: &NodeName,
        are_sporadic: bool,
    ) -> bool {
        let mut of_server = self.paths.values().filter(|paths| paths.check.host() == check.host());
        of_server.any(|paths| {
            paths.has_loss(host) && (are_sporadic || paths.has_heavy_loss(self.read_at))
        })
    }

    /// See [`Paths::explains_failures`].
    pub(super) fn explains_failures(&self, check: &ServiceCheck) -> bool {
        self.paths.get(check).is_some_and(|paths| paths.explains_failures(self.read_at))
    }

    /// Takes the failures of a check that follow from a loss.
    pub(super) fn add_failures(&mut self, failing: &FailingCheck<'_>) {
        if failing.hosts.len() > 1 && failing.column.comes_and_goes && failing.fails_often {
            self.critical.insert(failing.check.host().to_owned());
        }
    }

    /// Reads the new attempts. The checks that are `failing` have a finding for those hosts.
    pub(super) fn read(
        &mut self,
        inputs: CheckInputs<'_>,
        failing: &[&FailingChecks],
        tracker: &Tracker,
    ) {
        let CheckInputs { checks, snapshot, .. } = inputs;
        let now = snapshot.now.time;
        if now.since(self.read_at) < MODEL.step {
            return;
        }
        self.read_at = now;
        self.read_paths(inputs);
        self.note_members(tracker);
        self.explained.clear();
        let critical = std::mem::take(&mut self.critical);
        let mut findings = Vec::new();
        let mut worse = Vec::new();
        for impairment in Impairment::ALL {
            let mut causes = Vec::new();
            for (check, paths) in &mut self.paths {
                let Some(mut cause) = paths.cause(impairment, now) else { continue };
                let is_open = self
                    .members
                    .values()
                    .any(|of| of.impairment == impairment && of.checks.contains(check));
                // A suspicion about the mesh must not end an incident.
                let mut faults = inputs.faults.iter().filter(|of| !is_open || of.has_no_hold());
                let fault = faults.find(|of| explains(of, &cause, snapshot));
                self.explained.extend(
                    fault.map(|of| Explained { check: check.clone(), fault: of.key.clone() }),
                );
                if failing.iter().any(|failing| fails_too(failing, &cause, is_open, checks)) {
                    paths.note_failure(impairment, now);
                    continue;
                }
                if fault.is_some() || worse.iter().any(|worse| follows_from(worse, &cause)) {
                    paths.clear(impairment);
                    continue;
                }
                for host in inputs.faults.iter().filter_map(|fault| unfit_host(fault, &cause)) {
                    paths.forget_host(impairment, host);
                }
                let hosts = &cause.facts.hosts;
                cause.facts.is_of_site =
                    is_of_site(check, &checks[check], |host| hosts.contains(host), snapshot);
                causes.push(cause);
            }
            worse.extend(causes.iter().cloned());
            for (key, together) in self.group(impairment, causes) {
                let is_critical = impairment == Impairment::Loss
                    && together.iter().any(|cause| critical.contains(cause.facts.check.host()));
                let severity = if is_critical { Severity::Critical } else { Severity::Warning };
                let found = finding(key, impairment, together, tracker, snapshot);
                findings.extend(found.map(|found| Finding { severity, ..found }));
            }
        }
        self.findings = findings;
    }

    fn read_paths(&mut self, CheckInputs { checks, snapshot, .. }: CheckInputs<'_>) {
        let now = snapshot.now.time;
        let mut published: BTreeMap<&NodeName, BTreeMap<CheckId, CheckPath>> = BTreeMap::new();
        let mut before = std::mem::take(&mut self.paths);
        for (check, by) in checks {
            let known = before.remove(check);
            let is_known = known.is_some();
            let Some(mut paths) = known.or_else(|| Paths::new(check)) else { continue };
            let id = check.id();
            let mut latest = Vec::new();
            for (host, _) in &by.results {
                let Some(row) = row(host, snapshot) else { continue };
                let own =
                    published.entry(&host.name).or_insert_with(|| check_path::of_row(row, now));
                latest.extend(own.remove(&id).map(|path| (host, path)));
            }
            let has_flaw = latest.iter().any(|(host, path)| paths.finds_flaw(host, path));
            if !is_known && !has_flaw {
                continue;
            }
            for (host, path) in &latest {
                // If the host was unreachable, its path may have suffered for the same reason.
                let returned = snapshot.member(&host.name).map(|member| member.since);
                paths.add(host, path, returned.unwrap_or_default());
            }
            // A flaw that is still published must not be read a second time.
            if paths.update(now) || has_flaw {
                self.paths.insert(check.clone(), paths);
            }
        }
    }

    fn note_members(&mut self, tracker: &Tracker) {
        for finding in &self.findings {
            let Statement::Check(CheckProblem::Impaired(facts)) = &finding.statement else {
                continue;
            };
            let none = Members { impairment: facts.impairment, checks: BTreeSet::new() };
            let members = self.members.entry(finding.key.clone()).or_insert(none);
            members.checks.extend(facts.all.iter().map(|one| one.check.clone()));
        }
        self.members.retain(|key, _| tracker.is_open(key));
    }

    /// Joins causes that began together. A check belongs to its incident until that ends, because it
    /// may seem well for a minute by chance.
    fn group(&self, impairment: Impairment, mut causes: Vec<Cause>) -> BTreeMap<Key, Vec<Cause>> {
        let mut groups: BTreeMap<Key, Vec<Cause>> = BTreeMap::new();
        for (key, members) in self.members.iter().filter(|(_, of)| of.impairment == impairment) {
            let own = causes.extract_if(.., |cause| members.checks.contains(&cause.facts.check));
            groups.entry(key.clone()).or_default().extend(own);
        }
        // The first check by its text gives the key, so that all bots choose the same one.
        for cause in causes {
            let earlier = groups.iter().find(|(_, group)| {
                group.first().is_some_and(|first| have_one_cause(first, &cause))
            });
            let key = match earlier {
                Some((key, _)) => key.clone(),
                None => Key::impaired(impairment, &cause.facts.check),
            };
            groups.entry(key).or_default().push(cause);
        }
        groups
    }

    /// Adds the results of the latest reading.
    pub(super) fn add_findings(&self, faults: &[Finding], output: &mut SourceOutput) {
        output.findings.extend(self.findings.iter().cloned());
        for Explained { check, fault } in &self.explained {
            if let Some(position) = faults.iter().position(|known| known.key == *fault) {
                remark(output, position, CheckRemark::AlsoSuffers(check.clone()));
            }
        }
    }
}

/// Whether a check fails for one of the hosts that show an impairment. Unless that has an incident, a
/// service that it needs counts, too.
fn fails_too(failing: &FailingChecks, cause: &Cause, is_open: bool, checks: &CheckResults) -> bool {
    let mut all = failing.all.iter().map(|one| &one.check);
    all.any(|check| *check == cause.facts.check || !is_open && suffers_from(cause, check, checks))
        && cause.witnesses.iter().any(|host| failing.hosts.contains(&host.name))
}

/// Whether an impairment follows from a check that fails. A dead name server explains no look-up that
/// has been well since. A dead DNS pod gets only some of the questions.
fn suffers_from(cause: &Cause, failing: &ServiceCheck, checks: &CheckResults) -> bool {
    let results = checks.get(failing).into_iter().flat_map(|by| &by.results);
    let since = results.filter(|(_, of)| of.state.is_failed()).map(|(_, of)| of.since).min();
    needs(cause, failing) && (cause.worked_at <= since || failing.kind() == CheckKind::DnsPod)
}

/// Whether an impairment is one of look-ups, and another check measures those.
fn needs(Cause { impairment, facts: own, .. }: &Cause, other: &ServiceCheck) -> bool {
    let is_of_look_up = match impairment {
        Impairment::SlowLookUp => true,
        Impairment::Errors => {
            resolves(&own.check)
                || own.signs.error.is_some_and(|error| error.failure == Failure::Dns)
        }
        _ => false,
    };
    let measures_it = match other.kind() {
        CheckKind::Dns => other.host() == own.check.host(),
        CheckKind::NameServer => own.check.kind() != CheckKind::NameServer,
        kind => kind == CheckKind::DnsPod,
    };
    is_of_look_up && measures_it
}

fn resolves(check: &ServiceCheck) -> bool {
    matches!(check.kind(), CheckKind::Dns | CheckKind::NameServer)
}

/// Whether lost packets can have this effect.
fn may_be_loss(Cause { impairment, facts, .. }: &Cause) -> bool {
    match impairment {
        Impairment::Errors => facts.signs.error.is_none_or(|error| !error.failure.is_answer()),
        _ => !impairment.is_delay(),
    }
}

/// A full queue loses packets and delays them, and long round trips delay the answer. If a check cannot
/// time the network, another one shows it.
fn follows_from(worse: &Cause, later: &Cause) -> bool {
    let is_same = worse.facts.check == later.facts.check;
    let is_effect = match later.impairment {
        Impairment::Errors | Impairment::DeadAddress => {
            is_same && worse.impairment == Impairment::Loss && may_be_loss(later)
        }
        _ => is_same || worse.facts.delay.is_some() && !later.facts.has_round_trip,
    };
    // The warning about a name server may need a little longer than that about a look-up.
    let is_needed = worse.hold != Some(Hold::TooMild) && needs(later, &worse.facts.check);
    (is_effect && worse.hold.is_none() || is_needed) && shares_host(worse, later)
}

fn shares_host(one: &Cause, other: &Cause) -> bool {
    one.facts.hosts.iter().any(|host| other.facts.hosts.contains(host))
}

/// Paths may share a link. Servers share nothing, unless they have one address or resolve names.
fn have_one_cause(one: &Cause, other: &Cause) -> bool {
    let checks = [&one.facts.check, &other.facts.check];
    let is_one_server = checks[0].host() == checks[1].host() || checks.into_iter().all(resolves);
    let may_share_link = match one.impairment {
        Impairment::SlowAnswer => false,
        Impairment::Errors => may_be_loss(one) && may_be_loss(other),
        _ => true,
    };
    let apart = one.since.since(other.since).max(other.since.since(one.since));
    apart <= TOGETHER && (is_one_server || may_share_link && shares_host(one, other))
}

/// Whether a fault of the mesh has this effect on the paths that cross it.
fn is_alike(fault: &Finding, cause: &Cause) -> bool {
    let impairment = cause.impairment;
    // A firewall on the path may refuse connections, too.
    let is_refusal = impairment == Impairment::Errors
        && cause.facts.signs.error.is_some_and(|error| error.failure == Failure::Refused);
    match (fault.layer(), impairment) {
        _ if fault.holds.contains(&Hold::TooMild) => false,
        (_, Impairment::SlowAnswer) if cause.facts.has_round_trip => {
            fault.layer() == Some(Layer::Slow)
        }
        (Some(Layer::Failing | Layer::Lossy), _) if may_be_loss(cause) || is_refusal => true,
        (Some(Layer::Slow), _) if impairment.is_delay() => true,
        _ => fault.kind.symptom() == PathSymptom::Unreliable && impairment.is_delay(),
    }
}

/// The host whose attempts show its own fault, and nothing about the service.
fn unfit_host<'a>(fault: &'a Finding, cause: &Cause) -> Option<&'a NodeName> {
    let Culprit::Node(host) = &fault.culprit else { return None };
    (fault.has_no_hold() && is_alike(fault, cause)).then_some(host)
}

/// Whether a fault of the mesh lies on the paths of most attempts that went wrong.
fn explains(fault: &Finding, cause: &Cause, snapshot: &Snapshot) -> bool {
    let Pairs { sources, targets, .. } = &fault.pairs;
    match &fault.culprit {
        _ if !is_alike(fault, cause) => false,
        culprit if culprit.is_shared() => true,
        _ if cause.impairment == Impairment::Errors && interrupts(fault, cause, snapshot) => true,
        Culprit::Node(node) if serves(node, &cause.facts.check, snapshot) => true,
        // The only path of a mesh stands for the links of both hosts.
        Culprit::Path { .. } => snapshot.nodes().count() == 1,
        Culprit::Groups { .. } => {
            is_on_side(cause, sources, targets, snapshot)
                || is_on_side(cause, targets, sources, snapshot)
        }
        culprit => is_on_side(cause, culprit.nodes(), &[], snapshot),
    }
}

/// Whether most attempts that went wrong come from one `side` of a fault. With rules, further hosts
/// may lie behind that side, and have no pair with the `other` one.
fn is_on_side(cause: &Cause, side: &[NodeName], other: &[NodeName], snapshot: &Snapshot) -> bool {
    let rules = &snapshot.rules;
    let far = other.first().map(|name| snapshot.member(name).map_or(&snapshot.me, |of| &of.record));
    let mut on_side = 0;
    let mut behind = 0;
    for host in &cause.witnesses {
        if side.contains(&host.name) {
            on_side += 1;
        } else if let Some(far) = far.filter(|_| !other.contains(&host.name)) {
            behind += u32::from(!rules.requires(host, far) && !rules.requires(far, host));
        }
    }
    on_side > 0 && f64::from(on_side + behind) >= MODEL.most * cause.witnesses.len() as f64
}

/// Whether an outage of the mesh may have caused some errors. Both sides of a cut can lose a service,
/// and the sides of a short one are not known well.
fn interrupts(fault: &Finding, cause: &Cause, snapshot: &Snapshot) -> bool {
    let is_only_path = snapshot.nodes().count() == 1;
    if is_only_path && fault.layer() == Some(Layer::Lossy) {
        return true;
    }
    let may_be_cut = is_only_path || !matches!(fault.culprit, Culprit::Node(_));
    let earliest = wall(cause.since, snapshot.now).back(TOGETHER);
    may_be_cut && fault.since.is_some_and(|since| since >= earliest)
}

/// Whether a service has the address of a node.
fn serves(node: &NodeName, check: &ServiceCheck, snapshot: &Snapshot) -> bool {
    let record = snapshot.member(node).map_or(&snapshot.me, |member| &member.record);
    record.name == *node && record.target.host() == check.host()
}

/// The finding about causes that began `together`. `None` if they are too small to keep it open.
fn finding(
    key: Key,
    impairment: Impairment,
    mut together: Vec<Cause>,
    tracker: &Tracker,
    snapshot: &Snapshot,
) -> Option<Finding> {
    let now = snapshot.now;
    together.retain(|cause| !cause.has_faded);
    // The first check describes all. It must suffer for certain, and should show for which hosts.
    together.sort_by_key(|cause| (cause.hold.is_some(), cause.lead < MODEL.lead));
    let first = together.first()?;
    let is_open = tracker.is_open(&key) || tracker.is_resumed(&key);
    let since = together.iter().map(|cause| cause.since).min()?;
    let facts =
        ImpairedChecks { impairment, all: together.iter().map(|of| of.facts.clone()).collect() };
    let culprit = culprit_of(BTreeSet::from_iter(together.iter().map(|cause| &cause.facts.check)));
    let mut finding = Finding {
        key,
        since: Some(wall(since, now)),
        last_sign: together.iter().map(|cause| wall(cause.last_sign, now)).max(),
        lasts_min: LASTS_MIN,
        holds: Vec::from_iter(first.hold.filter(|_| !is_open)),
        ..Finding::new(Kind::CheckFailed, culprit, Statement::Check(CheckProblem::Impaired(facts)))
    };
    if first.lead < 0.0 && now.time.since(since) < MODEL.undecided_max {
        finding.hold(Hold::CulpritUnclear);
    }
    if first.nats < MODEL.opens + MODEL.lead_sure {
        finding.doubt(Doubt::FewMeasurements);
    }
    if first.lead < MODEL.lead && (first.facts.scope != CheckLocation::Service || first.lead < 0.0)
    {
        finding.doubt(Doubt::HostsUnclear);
    }
    Some(finding)
}
