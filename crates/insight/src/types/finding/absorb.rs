//! Which finding absorbs which. One cause is one incident, so a finding that only follows from
//! another one is removed. [`absorbs`] is the table.
//!
//! A finding absorbs others even while it is held. If an absorbed finding has an open incident, the
//! tracker asks its source why the finding is gone (`Insight::track`), and closes the incident.
//!
//! Two sources leave out a symptom before it becomes a finding, because they join several symptoms
//! to one finding: a check that crosses a fault of the network (`service_check/crossing.rs`), and a
//! node without a bot that is part of an outage (`cluster/missing_bots.rs`). The source of
//! additional networks leaves out the incidents that the main one explains (`networks/main_network.rs`).

use std::collections::BTreeSet;

use canary_core::{NodeName, Wall};

use super::Finding;
use crate::model::Layer;
use crate::model::limits::CHECKS_MISSING_MAX;
use crate::types::clock::apart;
use crate::types::facts::reported::Reported;
use crate::types::facts::service_check::CheckRemark;
use crate::types::facts::{Remark, Statement};
use crate::types::incident::{Culprit, Kind, Pairs};

/// The result of one source.
#[derive(Debug, Default)]
pub(crate) struct SourceOutput {
    pub(crate) findings: Vec<Finding>,
    pub(crate) knowledge: Vec<Knowledge>,
    remarks: Vec<RemarkOn>,
}

#[derive(Debug)]
struct RemarkOn {
    position: usize,
    remark: Remark,
}

impl SourceOutput {
    /// Adds a remark to the finding at this position among those of earlier sources.
    pub(crate) fn remark(&mut self, position: usize, remark: Remark) {
        self.remarks.push(RemarkOn { position, remark });
    }
}

impl From<Vec<Finding>> for SourceOutput {
    fn from(findings: Vec<Finding>) -> Self {
        Self { findings, ..Self::default() }
    }
}

/// A fact that absorbs findings, and is no finding itself. It counts only when its source is added.
#[derive(Debug)]
pub(crate) enum Knowledge {
    /// A cut that began at this time lasts, or has just ended.
    RecentCut { since: Wall },
    /// Connections fail on something that all paths share, or have just done so.
    RecentSharedFault,
    /// The checks show that these hosts have no working name server.
    NoNameServer { hosts: BTreeSet<NodeName> },
    /// This bot is one of those hosts, and cannot resolve these join targets.
    UnresolvedTargets { targets: Vec<String> },
    /// The checks of cluster DNS measure the look-ups of these hosts.
    ClusterDnsChecks { hosts: BTreeSet<NodeName> },
    /// These addresses belong to pods, and Kubernetes says which nodes lack a bot.
    Census { addresses: Vec<String> },
}

/// The sorts of findings that the table tells apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sort {
    /// Pairs of the matrix fail each time.
    Outage,
    /// Pairs of the matrix lose packets, or are slow.
    Impairment,
    LateResults,
    Alone,
    JoinTarget,
    DnsListing,
    UnresolvedNames,
    RefusedCertificate,
    RefusedHost,
    RepeatedBreaks,
    Other,
}

impl Finding {
    fn sort(&self) -> Sort {
        match &self.statement {
            Statement::Pairs(pairs) if pairs.layer == Layer::Failing => Sort::Outage,
            Statement::Pairs(_) => Sort::Impairment,
            Statement::Reported(Reported::LateResults) => Sort::LateResults,
            Statement::Reported(Reported::Alone { .. }) => Sort::Alone,
            Statement::Reported(Reported::JoinTarget { .. }) => Sort::JoinTarget,
            Statement::Reported(Reported::DnsListing { .. }) => Sort::DnsListing,
            Statement::Reported(Reported::UnresolvedNames { .. }) => Sort::UnresolvedNames,
            Statement::Reported(Reported::CertificateRefused(_)) => Sort::RefusedCertificate,
            Statement::Reported(Reported::RefusedHost(_)) => Sort::RefusedHost,
            Statement::RepeatedBreaks(_) => Sort::RepeatedBreaks,
            _ => Sort::Other,
        }
    }

    /// The known reason why a node cannot connect explains the pairs of the outages that it absorbs.
    fn take_over(&mut self, pairs: Pairs) {
        let is_known_reason = matches!(self.sort(), Sort::RefusedCertificate | Sort::RefusedHost);
        if is_known_reason && self.pairs.explained < pairs.explained {
            self.pairs = pairs;
        }
    }
}

/// Something that can absorb a finding.
#[derive(Clone, Copy, Debug)]
enum Absorber<'a> {
    ByFinding(Sort, &'a Finding),
    ByKnowledge(&'a Knowledge),
}

/// The table: whether the left side absorbs the finding on the right.
fn absorbs(absorber: Absorber<'_>, symptom: &Finding) -> bool {
    use Absorber::{ByFinding, ByKnowledge};
    use Sort::*;
    match (absorber, symptom.sort()) {
        // A bot that reaches no other node has one incident, and not one for each target.
        (ByFinding(Alone, _), JoinTarget | DnsListing) => true,
        // The connections of a node fail because of its certificate or its settings.
        (ByFinding(RefusedCertificate, reason), RefusedHost)
        | (ByFinding(RefusedCertificate | RefusedHost, reason), Alone | Outage) => {
            reason.culprit.nodes().iter().any(|node| symptom.culprit.has_end(node))
        }
        // The search has found the same problem again.
        (ByFinding(LateResults | Alone | Outage | Impairment, first), Outage | Impairment) => {
            first.key == symptom.key
        }
        // To the probes, repeated breaks look like a steady loss, and pauses like a broken link.
        (ByFinding(RepeatedBreaks, breaks), Outage | Impairment) => {
            breaks.culprit == symptom.culprit
                && breaks.kind.symptom() == symptom.kind.symptom()
                && (symptom.kind.is_plain() || matches!(breaks.kind, Kind::MachinePaused(_)))
        }
        // Look-ups cross the fault. A bot repeats them only some time after its repair.
        (ByKnowledge(Knowledge::RecentSharedFault), UnresolvedNames) => true,
        (ByKnowledge(Knowledge::RecentCut { since }), UnresolvedNames) => {
            symptom.since.is_some_and(|began| apart(began, *since) < CHECKS_MISSING_MAX)
        }
        (ByFinding(Impairment, loss), UnresolvedNames) => loses_lookups(loss, symptom),
        // The checks name the cause, and notice a repair sooner.
        (ByKnowledge(Knowledge::NoNameServer { hosts }), UnresolvedNames) => {
            symptom.culprit.nodes().iter().any(|node| hosts.contains(node))
        }
        (ByKnowledge(Knowledge::ClusterDnsChecks { hosts }), UnresolvedNames) => {
            symptom.culprit.nodes().iter().all(|node| hosts.contains(node))
        }
        (ByKnowledge(Knowledge::UnresolvedTargets { targets }), _) => blames_any(symptom, targets),
        // The census names the node of a pod that does not answer.
        (ByKnowledge(Knowledge::Census { addresses }), _) => blames_any(symptom, addresses),
        _ => false,
    }
}

/// Whether packet loss is blamed on the side of all hosts whose DNS lookups have since started to
/// fail.
fn loses_lookups(loss: &Finding, lookups: &Finding) -> bool {
    let sides = match &loss.culprit {
        Culprit::Groups { from, to, .. } => {
            let smallest = from.nodes.len().min(to.nodes.len());
            Vec::from_iter(
                [&from.nodes[..], &to.nodes].into_iter().filter(|of| of.len() == smallest),
            )
        }
        culprit => vec![culprit.nodes()],
    };
    let hosts = lookups.culprit.nodes();
    loss.layer() == Some(Layer::Lossy)
        && loss.has_no_hold()
        && lookups.since >= loss.since.map(|since| since.back(CHECKS_MISSING_MAX))
        && sides.iter().any(|side| hosts.iter().all(|host| side.contains(host)))
}

fn blames_any(finding: &Finding, addresses: &[String]) -> bool {
    matches!(&finding.culprit, Culprit::Target(address) if addresses.contains(address))
}

impl Knowledge {
    pub(crate) fn absorbs_any(&self, findings: &[Finding]) -> bool {
        findings.iter().any(|finding| absorbs(Absorber::ByKnowledge(self), finding))
    }
}

/// The findings of one observation, in the order of their sources. Only the table removes any.
#[derive(Debug, Default)]
pub(crate) struct Findings(Vec<Finding>);

impl Findings {
    /// Adds the result of a source, and removes all findings that are absorbed now.
    pub(crate) fn add(&mut self, output: impl Into<SourceOutput>) {
        let SourceOutput { findings, knowledge, remarks } = output.into();
        for RemarkOn { position, remark } in remarks {
            self.0[position].remarks.push(remark);
        }
        let mut earlier = self.0.len();
        self.0.extend(findings);
        let mut position = 0;
        while position < self.0.len() {
            let is_earlier = position < earlier;
            // Earlier findings were compared with each other already.
            let absorber = self.find_absorber(position, if is_earlier { earlier } else { 0 });
            let symptom = &self.0[position..=position];
            if absorber.is_none() && !knowledge.iter().any(|known| known.absorbs_any(symptom)) {
                position += 1;
                continue;
            }
            if let Some(absorber) = absorber {
                let pairs = std::mem::take(&mut self.0[position].pairs);
                self.0[absorber].take_over(pairs);
                if self.0[position].sort() == Sort::UnresolvedNames {
                    self.0[absorber].remarks.push(Remark::Check(CheckRemark::LookUpsFail));
                }
            }
            self.0.remove(position);
            earlier -= usize::from(is_earlier);
        }
    }

    /// Adds findings of earlier observations or of other networks. They absorb nothing.
    pub(crate) fn carry_over(&mut self, findings: Vec<Finding>) {
        self.0.extend(findings);
    }

    /// The position of the first finding from `start` on that absorbs the one at `position`.
    fn find_absorber(&self, position: usize, start: usize) -> Option<usize> {
        let symptom = &self.0[position];
        (start..self.0.len()).find(|&candidate| {
            let sort = self.0[candidate].sort();
            // Of two findings of one sort, only the earlier one can absorb the other.
            (candidate < position || sort != symptom.sort())
                && absorbs(Absorber::ByFinding(sort, &self.0[candidate]), symptom)
        })
    }

    pub(crate) fn all(&self) -> &[Finding] {
        &self.0
    }

    /// For the steps that add holds and remarks.
    pub(crate) fn all_mut(&mut self) -> &mut [Finding] {
        &mut self.0
    }

    pub(crate) fn into_vec(self) -> Vec<Finding> {
        self.0
    }
}
