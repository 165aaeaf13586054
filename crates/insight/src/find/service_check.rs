//! The source of problems of services outside the mesh, such as name servers.
//!
//! The hosts for which a check fails show where the fault is: at the service, on the way from a
//! group of hosts, or on one host (`search.rs`, `failing.rs`). A check gets no finding if a fault of
//! the network explains it (`crossing.rs`), or a failing service that it needs (`needs.rs`). The
//! remaining checks are joined by their cause (`finding.rs`).
//!
//! The same search judges the paths to services that work (`paths.rs`, `impaired.rs`).

mod cluster;
mod column;
mod crossing;
mod evidence;
mod failing;
mod finding;
mod gateways;
mod impaired;
mod lasting;
mod location;
mod needs;
mod paths;
mod repairs;
mod search;
mod together;

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckedBy, Failure, NodeName, ServiceCheck, Snapshot, Time};

use self::cluster::ClusterChecks;
pub use self::cluster::{POD_CHANGE_MAX, join_node_ports};
use self::column::CheckColumn;
use self::crossing::Crossing;
pub use self::crossing::{Successes, grown_at, loss_times};
use self::failing::FailingCheck;
use self::impaired::ImpairedPaths;
use self::lasting::{LastingProblems, works};
pub use self::lasting::{culprit_of, leave_out_unable_hosts, reason};
pub(crate) use self::location::is_called;
pub use self::location::node_of;
use self::needs::LackingHosts;
pub use self::needs::SpareServers;
use self::repairs::Repairs;
use crate::model::limits::CHECKS_READ;
use crate::track::Tracker;
use crate::types::assessment::DependentCheck;
use crate::types::facts::service_check::{CheckProblem, CheckRemark, FailingChecks};
use crate::types::facts::{Doubt, Hold, Remark, Statement};
use crate::types::finding::{Finding, Key, Knowledge, SourceOutput};

/// All checks, with their results.
type CheckResults = BTreeMap<ServiceCheck, CheckedBy>;

/// Finds the problems of services.
#[derive(Debug, Default)]
pub(crate) struct ServiceFaults {
    repairs: Repairs,
    /// The recent results of each check that has failures.
    columns: BTreeMap<ServiceCheck, CheckColumn>,
    successes: Successes,
    cluster: ClusterChecks,
    lasting: LastingProblems,
    impaired: ImpairedPaths,
    groups: together::Groups,
    /// As of the latest reading.
    dependent_checks: Vec<DependentCheck>,
    /// When all results were read last.
    read_at: Option<Time>,
}

/// The inputs of one observation.
#[derive(Clone, Copy)]
struct CheckInputs<'a> {
    checks: &'a CheckResults,
    /// The findings of earlier sources.
    faults: &'a [Finding],
    snapshot: &'a Snapshot,
}

impl ServiceFaults {
    /// The findings about services. `faults` are the findings of earlier sources.
    pub(crate) fn findings(
        &mut self,
        faults: &[Finding],
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> SourceOutput {
        let now = snapshot.now.time;
        let mut output = SourceOutput::default();
        let cut_off: Vec<_> = faults.iter().filter_map(crossing::cut_off_hosts).collect();
        self.repairs.read(faults, &cut_off, now);
        self.repairs.explain_look_ups(faults, now, &mut output);
        if self.needs_reading(tracker, snapshot) {
            let mut checks = snapshot.checks();
            self.cluster.prepare(&mut checks, faults, snapshot, &mut output);
            gateways::discard_remembered(&mut checks);
            leave_out_unable_hosts(&mut checks, snapshot);
            self.read(&checks, snapshot);
            self.lasting.read(&checks, tracker, snapshot);
            let unseen = tracker.previous().filter(|finding| has_lost_results(finding, &checks));
            output.findings.extend(unseen.cloned());
            let inputs = CheckInputs { checks: &checks, faults, snapshot };
            self.add_failing(inputs, tracker, &mut output);
            let failing: Vec<_> = output.findings.iter().filter_map(due).collect();
            self.impaired.read(inputs, &failing, tracker);
        }
        self.impaired.add_findings(faults, &mut output);
        output.knowledge.extend(self.cluster.knowledge(snapshot));
        output.findings.extend(self.lasting.expiring().cloned());
        // A bot whose own network was broken lately gets no results.
        if !self.repairs.was_cut_off(&snapshot.me.name) {
            let failing = due_checks(&output.findings);
            output.findings.extend(self.lasting.unmeasured(&failing, snapshot));
        }
        output
    }

    pub(crate) fn dependent_checks(&self) -> &[DependentCheck] {
        &self.dependent_checks
    }

    fn needs_reading(&self, tracker: &Tracker, snapshot: &Snapshot) -> bool {
        self.read_at.is_none_or(|at| snapshot.now.time.since(at) >= CHECKS_READ)
            || !self.columns.is_empty()
            || self.impaired.is_due(snapshot.now.time)
            || tracker.previous().any(|finding| due(finding).is_some())
            || snapshot.has_failed_check()
    }

    fn read(&mut self, checks: &CheckResults, snapshot: &Snapshot) {
        self.read_at = Some(snapshot.now.time);
        self.successes.read(checks);
        let mut before = std::mem::take(&mut self.columns);
        let flaky = before.iter().filter(|(_, column)| column.is_flaky());
        let flaky_servers: BTreeSet<_> = flaky.map(|(check, _)| check.host().to_owned()).collect();
        for (check, by) in checks {
            let column = before.remove(check).unwrap_or_else(|| CheckColumn::new(check));
            if let Some(column) = column.read(by, flaky_servers.contains(check.host()), snapshot) {
                self.columns.insert(check.clone(), column);
            }
        }
    }

    /// Adds a finding for each cause of failing checks that no other fault explains.
    fn add_failing(
        &mut self,
        inputs: CheckInputs<'_>,
        tracker: &Tracker,
        output: &mut SourceOutput,
    ) {
        let CheckInputs { checks, snapshot, .. } = inputs;
        let mut failing = Vec::new();
        for (check, column) in &self.columns {
            failing.extend(FailingCheck::new(check, &checks[check], column, snapshot));
        }
        let Crossing { explained, hosts } =
            crossing::remove_explained(&mut failing, &self.successes, inputs, output);
        self.repairs.add_cut_off(hosts.iter(), snapshot.now.time);

        let lacking = LackingHosts::new(&failing, checks);
        output.knowledge.extend(knowledge_of_names(&lacking.names, snapshot));
        let mut causes: BTreeMap<Key, Vec<&FailingCheck<'_>>> = BTreeMap::new();
        let were_due = due_checks(tracker.previous());
        let without_results = due_checks(&output.findings);
        self.groups.update(
            &failing,
            |check| were_due.contains(check),
            |key| tracker.is_resumed(key),
        );
        let servers = finding::Servers::new(&failing, checks, snapshot);
        let mut dependent = Vec::new();
        for one in &failing {
            // A check that was known to fail while its gateway worked keeps its incident.
            let follows_gateway = !were_due.contains(one.check) && one.lacks_gateway(&lacking);
            let is_sporadic = failing::is_sporadic(&checks[one.check]);
            let follows_loss = !were_due.contains(one.check)
                && one.may_be_loss(&checks[one.check])
                && one
                    .names()
                    .any(|host| self.impaired.explains_timeouts(one.check, host, is_sporadic));
            let is_error = !were_due.contains(one.check)
                && is_sporadic
                && self.impaired.explains_failures(one.check);
            if follows_gateway || one.follows_from_other(&lacking, &failing) {
                dependent.push(one);
            } else if follows_loss {
                self.impaired.add_failures(one);
            } else if !is_error && !without_results.contains(one.check) {
                let leader = self.groups.leader(one.check);
                causes.entry(finding::key(one, leader, &servers)).or_default().push(one);
            }
        }
        self.dependent_checks = explained;
        self.dependent_checks.extend(needs::causes_of(&dependent, &causes));
        causes.retain(|key, _| output.findings.iter().all(|repeated| repeated.key != *key));

        for (key, together) in causes {
            // An open incident ignores holds, so that of a gateway would go on with the checks behind it.
            let known = tracker.findings().find(|known| known.key == key);
            let is_left_over = tracker.is_open(&key)
                && together.iter().all(|one| {
                    !known.is_some_and(|known| names(known, one.check))
                        && !self.repairs.fails_after_repair(one, checks, snapshot)
                });
            if is_left_over {
                continue;
            }
            output.findings.push(self.finding(key, &together, inputs));
        }
        let mut explained: BTreeSet<_> = dependent.iter().map(|one| one.check.clone()).collect();
        explained.extend(self.dependent_checks.iter().map(|one| one.check.clone()));
        for check in explained {
            self.columns.entry(check).and_modify(|column| column.clear(snapshot.now.time));
        }
    }

    /// The finding about checks that fail `together`.
    fn finding(
        &self,
        key: Key,
        together: &[&FailingCheck<'_>],
        inputs: CheckInputs<'_>,
    ) -> Finding {
        let CheckInputs { checks, snapshot, .. } = inputs;
        let mut finding = finding::from_checks(key, together, checks, snapshot);
        if !together.iter().any(|one| self.repairs.fails_after_repair(one, checks, snapshot)) {
            finding.hold(Hold::MayBeRepaired);
        }
        if finding.since.is_some_and(|since| self.repairs.has_fault_about(since)) {
            finding.doubt(Doubt::NetworkFaultNearby);
        }
        self.cluster.refine(&mut finding, together, snapshot.now.time);
        finding
    }
}

/// The facts of a finding about failing checks that nothing holds.
fn due(finding: &Finding) -> Option<&FailingChecks> {
    match &finding.statement {
        Statement::Check(CheckProblem::Failing(failing)) if finding.has_no_hold() => Some(failing),
        _ => None,
    }
}

fn names(finding: &Finding, check: &ServiceCheck) -> bool {
    let Statement::Check(CheckProblem::Failing(failing)) = &finding.statement else { return false };
    failing.all.iter().any(|failure| failure.check == *check)
}

/// The failing checks of all findings that nothing holds.
pub(crate) fn due_checks<'a>(
    findings: impl IntoIterator<Item = &'a Finding>,
) -> BTreeSet<ServiceCheck> {
    let failures = findings.into_iter().filter_map(due).flat_map(|failing| &failing.all);
    failures.map(|failure| failure.check.clone()).collect()
}

/// Whether results of the checks of a finding are gone, and none works. That is no repair, and says
/// nothing new about the cause. So the finding stays as it is.
fn has_lost_results(finding: &Finding, checks: &CheckResults) -> bool {
    let Some(failing) = due(finding) else { return false };
    let own: Vec<_> = failing.all.iter().filter_map(|one| checks.get(&one.check)).collect();
    own.iter().map(|by| by.results.len()).sum::<usize>() < failing.results
        && own.iter().any(|by| !by.others.is_empty())
        && !own.iter().any(|by| works(by))
}

/// The knowledge that these hosts cannot resolve names, as their checks show.
fn knowledge_of_names(hosts: &BTreeSet<&NodeName>, snapshot: &Snapshot) -> Vec<Knowledge> {
    let mut knowledge =
        vec![Knowledge::NoNameServer { hosts: hosts.iter().copied().cloned().collect() }];
    if hosts.contains(&snapshot.me.name) {
        let joins = snapshot.join_failures.iter().filter(|join| join.failure == Some(Failure::Dns));
        let targets = joins.map(|join| join.target.to_string()).collect();
        knowledge.push(Knowledge::UnresolvedTargets { targets });
    }
    knowledge
}

/// Adds a fact about checks to the finding at this position among those of earlier sources.
fn remark(output: &mut SourceOutput, position: usize, remark: CheckRemark) {
    output.remark(position, Remark::Check(remark));
}
