//! Checks that only fail because their packets cross a fault of the network. They are evidence of
//! that fault, and get no finding.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{
    CheckKind, CheckState, Failure, NodeName, Now, ServiceCheck, Snapshot, Status, Time, Wall,
};

use super::failing::FailingCheck;
use super::{CheckInputs, CheckResults, remark};
use crate::model::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX};
use crate::model::{Layer, MODEL};
use crate::types::assessment::DependentCheck;
use crate::types::clock::{apart, wall};
use crate::types::facts::service_check::{CheckLocation, CheckRemark};
use crate::types::facts::{Hold, Statement};
use crate::types::finding::{Finding, SourceOutput};
use crate::types::incident::{Culprit, Cut, Kind, Pairs, PathSymptom, Spread};

/// The hosts whose network a fault breaks. All services must fail for them, too.
pub(super) fn cut_off_hosts(fault: &Finding) -> Option<BTreeSet<NodeName>> {
    use Cut::{Node, OneWay, Outbound, Partition, ThisHost};
    let is_hard = matches!(fault.layer(), None | Some(Layer::Failing));
    let is_cut = matches!(
        fault.kind.symptom(),
        PathSymptom::Failing(Node | ThisHost | Outbound | Partition | OneWay)
    ) || fault.kind == Kind::NoNewConnections;
    let hosts = match &fault.culprit {
        _ if !is_hard || !is_cut => return None,
        Culprit::Path { .. } | Culprit::Target(_) => return None,
        // The service is on the larger side.
        Culprit::Groups { from, to, .. } if from.nodes.len() <= to.nodes.len() => &from.nodes,
        Culprit::Groups { to, .. } => &to.nodes,
        culprit => culprit.nodes(),
    };
    Some(hosts.iter().cloned().collect())
}

/// When each dead node of an outage was lost.
pub fn loss_times(pairs: &Pairs, snapshot: &Snapshot, now: Now) -> Vec<Wall> {
    let lost = snapshot.nodes().filter(|node| node.status == Status::Dead);
    let own = lost.filter(|node| pairs.have_node(&node.record.name));
    own.map(|node| wall(node.evidence_at, now)).collect()
}

/// The latest of the `times` at which an outage has grown since its `start`, and before a check
/// `began` to fail.
pub fn grown_at(times: &[Wall], start: Wall, began: Wall) -> Wall {
    times.iter().copied().filter(|time| time.since(began) <= CHECK_ATTEMPT).fold(start, Wall::max)
}

/// When each check last worked for each host that has it.
#[derive(Debug, Default)]
pub struct Successes(BTreeMap<ServiceCheck, BTreeMap<NodeName, Time>>);

impl Successes {
    /// Records the successes among the current results.
    pub fn read(&mut self, checks: &CheckResults) {
        let mut before = std::mem::take(&mut self.0);
        for (check, by) in checks {
            let mut known = before.remove(check).unwrap_or_default();
            let mut hosts = BTreeMap::new();
            for (host, result) in &by.results {
                // A gateway without a round trip may only be remembered.
                let has_answered = match result.state {
                    CheckState::Ok(None) => check.kind() != CheckKind::Gateway,
                    state => !state.is_failed(),
                };
                let earlier = known.remove(&host.name);
                let latest = if has_answered { Some(result.at) } else { earlier };
                hosts.extend(latest.map(|at| (host.name.clone(), at)));
            }
            self.0.insert(check.clone(), hosts);
        }
    }

    /// When a check last worked for any of these hosts.
    pub fn latest<'a>(
        &self,
        check: &ServiceCheck,
        hosts: impl Iterator<Item = &'a NodeName>,
    ) -> Option<Time> {
        let known = self.0.get(check)?;
        hosts.filter_map(|host| known.get(host)).max().copied()
    }

    /// Whether a check began to fail with a fault. An outage explains none that has worked since it
    /// began, and none that failed long before.
    fn began_with(&self, check: &FailingCheck<'_>, fault: &Finding, snapshot: &Snapshot) -> bool {
        let now = snapshot.now;
        let is_hard = matches!(fault.layer(), None | Some(Layer::Failing));
        let Some(since) = fault.since.filter(|_| is_hard) else { return true };
        let worked = self.latest(check.check, check.names());
        let beginnings = check.hosts.iter().map(|host| wall(host.result.since, now));
        let latest = beginnings.clone().max().unwrap_or(since);
        let grown_at = grown_at(&loss_times(&fault.pairs, snapshot, now), since, latest);
        let has_worked = worked.is_some_and(|at| wall(at, now).since(grown_at) > CHECK_ATTEMPT);
        let earliest = since.back(CHECKS_MISSING_MAX);
        let early = beginnings.filter(|began| *began < earliest).count();
        // Under a loss, a few hosts fail early while the check still works for the others.
        let has_worked_until = worked.is_some_and(|at| wall(at, now) >= earliest);
        let is_older = if has_worked_until { early * 2 >= check.hosts.len() } else { early > 0 };
        !has_worked && (!is_older || check.is_impaired())
    }
}

/// The checks that faults of the network explain.
#[derive(Debug, Default)]
pub(super) struct Crossing {
    /// Their failures must not count after the repair.
    pub(super) explained: Vec<DependentCheck>,
    /// The hosts whose checks cross a fault that does not cut these hosts off.
    pub(super) hosts: BTreeSet<NodeName>,
}

/// Removes the checks that a fault explains, and adds them to the evidence of that fault.
pub(super) fn remove_explained(
    failing: &mut Vec<FailingCheck<'_>>,
    successes: &Successes,
    CheckInputs { faults, snapshot, .. }: CheckInputs<'_>,
    output: &mut SourceOutput,
) -> Crossing {
    let mut crossing = Crossing::default();
    let cut_off: Vec<_> = faults.iter().map(cut_off_hosts).collect();
    for one in std::mem::take(failing) {
        if one.kind() == CheckKind::Gateway {
            name_gateway(&one, faults, output);
        }
        let mut causes =
            (0..faults.len()).filter(|at| successes.began_with(&one, &faults[*at], snapshot));
        let cut = causes.clone().find(|at| {
            cut_off[*at].as_ref().is_some_and(|hosts| one.names().all(|host| hosts.contains(host)))
        });
        if let Some(position) = cut {
            crossing.explained.push(one.depending_on(&faults[position].key));
            continue;
        }
        let Some(position) = causes.find(|at| crosses(&one, &faults[*at], snapshot.now)) else {
            failing.push(one);
            continue;
        };
        // Further results may show more failures than a mild loss explains.
        if !is_mild_loss(&faults[position]) {
            crossing.explained.push(one.depending_on(&faults[position].key));
        }
        let hosts = Some(one.hosts.len());
        remark(output, position, CheckRemark::AlsoFails { check: one.check.clone(), hosts });
        crossing.hosts.extend(one.names().cloned());
    }
    crossing
}

/// Adds a gateway to the cut of the hosts for which it fails. It is the first hop, so it places the
/// cut, while other checks only follow from it.
fn name_gateway(gateway: &FailingCheck<'_>, faults: &[Finding], output: &mut SourceOutput) {
    for (position, fault) in faults.iter().enumerate() {
        let is_cut = matches!(fault.kind, Kind::Partition | Kind::HostCutOff);
        if is_cut && is_on_one_side(gateway, fault) {
            let hosts = gateway.hosts.len();
            remark(
                output,
                position,
                CheckRemark::GatewaySilent { gateway: gateway.check.clone(), hosts },
            );
        }
    }
}

/// Whether a fault explains a check: it can cause that failure, and for these hosts.
fn crosses(check: &FailingCheck<'_>, fault: &Finding, now: Now) -> bool {
    can_cause_failure(check, fault, now) && fits_hosts(check, fault, now)
}

fn can_cause_failure(check: &FailingCheck<'_>, fault: &Finding, now: Now) -> bool {
    // A fault that drops packets makes no service refuse connections.
    if fault.failure() == Some(Failure::Timeout) && check.failure == Failure::Refused {
        return false;
    }
    match fault.layer() {
        Some(Layer::Failing) => true,
        Some(Layer::Lossy) if fault.kind.is_plain() => {
            follows_from_loss(check, fault) && may_open(fault, now)
        }
        Some(Layer::Lossy) => {
            may_open(fault, now) || now.time.since(check.since) < MODEL.undecided_max
        }
        Some(Layer::Large) => {
            check.failure == Failure::Timeout && check.kind().profile().has_large_packets
        }
        Some(Layer::Slow) | None => false,
    }
}

/// Whether a loss under which few connections fail is heavy enough for the failures of a check.
fn follows_from_loss(check: &FailingCheck<'_>, loss: &Finding) -> bool {
    let Statement::Pairs(pairs) = &loss.statement else { return false };
    if check.is_impaired() {
        return pairs.summary.rates.bad_share >= MODEL.fails_often;
    }
    check.is_silent() && !(is_mild_loss(loss) && check.column.search.fit.exceeds(MODEL.fails_often))
}

/// Whether a loss is an incident, or about to become one. Any other must not hide a failing check.
fn may_open(loss: &Finding, now: Now) -> bool {
    let is_new = loss.since.is_some_and(|since| now.wall.since(since) < MODEL.undecided_max);
    loss.has_no_hold() || is_new && !loss.holds.contains(&Hold::TooMild)
}

fn fits_hosts(check: &FailingCheck<'_>, fault: &Finding, now: Now) -> bool {
    let has_two_nodes = fault.pairs.sources.len() + fault.pairs.targets.len() == 2;
    match &fault.culprit {
        Culprit::Node(_) if fault.kind.is_down() && has_two_nodes => {
            is_own_outage(check, fault, now)
        }
        Culprit::Node(node) => {
            (fault.kind.symptom() == PathSymptom::Lossy(Spread::Node)
                || fault.layer() == Some(Layer::Large))
                && check.is_within(std::slice::from_ref(node))
        }
        // The only path of a mesh stands for the links of both hosts.
        Culprit::Path { .. } => check.measured + check.missing == 2 && check.hosts.len() == 1,
        // A fault that all paths share makes a check fail here and there.
        culprit if culprit.is_shared() => check.scope != CheckLocation::Service,
        // With rules, hosts that have no pair across the fault are on neither side.
        Culprit::Groups { .. } => {
            is_on_one_side(check, fault)
                || check.fails_for_any(&fault.pairs.sources)
                    != check.fails_for_any(&fault.pairs.targets)
        }
        Culprit::Nodes(_) | Culprit::Target(_) => false,
    }
}

/// The last witness of a lost node may be cut off or refused itself. Then its checks fail in the
/// same way, and from about the same time.
fn is_own_outage(check: &FailingCheck<'_>, fault: &Finding, now: Now) -> bool {
    let began = wall(check.hosts[0].result.since, now);
    let is_alike = if fault.kind == Kind::BotDown {
        fault.failure() == Some(check.failure) && now.wall.since(began) < MODEL.undecided_max
    } else {
        check.is_silent()
    };
    is_alike && fault.since.is_some_and(|since| apart(since, began) < CHECKS_MISSING_MAX)
}

fn is_on_one_side(check: &FailingCheck<'_>, fault: &Finding) -> bool {
    check.is_within(&fault.pairs.sources) || check.is_within(&fault.pairs.targets)
}

/// Whether a fault is a loss between many hosts under which few connections fail.
fn is_mild_loss(fault: &Finding) -> bool {
    fault.kind == Kind::GroupLossy
}
