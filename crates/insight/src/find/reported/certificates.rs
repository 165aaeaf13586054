//! Certificates of nodes that expire soon, or have expired.

use std::collections::BTreeMap;

use canary_core::{Failure, NodeName, Snapshot, Wall};

use crate::model::expiry;
use crate::model::limits::{LASTS_MIN, SETUP_LASTS_MIN};
use crate::read::matrix::{Index, Matrix, NodeState};
use crate::types::facts::reported::Reported;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Severity};

/// The certificate of a node.
struct NodeCertificate<'a> {
    index: Index,
    node: &'a NodeState,
    expires: Wall,
}

/// Certificates that expire soon, or have expired without a failure so far.
pub(super) fn expiring(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let mut findings = Vec::new();
    for certificate in certificates(matrix) {
        if certificate.node.is_heard && !certificate.is_refused(matrix, snapshot.now.wall) {
            findings.extend(certificate.warning(snapshot));
        }
    }
    findings
}

/// Nodes that others do not reach because their certificate has expired.
pub(super) fn refused(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let mut findings = Vec::new();
    for certificate in certificates(matrix) {
        if !certificate.node.expected || !certificate.is_refused(matrix, snapshot.now.wall) {
            continue;
        }
        let name = certificate.node.name();
        let problem = Reported::CertificateRefused(certificate.expires);
        findings.push(Finding {
            key: Key::expired_certificate(name),
            since: Some(certificate.expires),
            lasts_min: LASTS_MIN,
            // The same kind as for any other reason why no new connection works, so that the same
            // alert fires.
            ..Finding::reported(Kind::CertificateExpired, Culprit::Node(name.clone()), problem)
        });
    }
    findings
}

impl NodeCertificate<'_> {
    fn warning(&self, snapshot: &Snapshot) -> Option<Finding> {
        let name = self.node.name();
        let row = snapshot.member(name).map_or(&snapshot.own_row, |member| &member.row);
        let lifetime = row.as_ref().and_then(|row| row.certificate_lifetime());
        let left = self.expires.since(snapshot.now.wall);
        if left > expiry::warning(lifetime) {
            return None;
        }
        let culprit = Culprit::Node(name.clone());
        let mut finding = if left.is_zero() {
            let problem = Reported::CertificateOutOfDate(self.expires);
            Finding {
                key: Key::expired_certificate(name),
                since: Some(self.expires),
                lasts_min: LASTS_MIN,
                ..Finding::reported(Kind::CertificateExpiring, culprit, problem)
            }
        } else {
            let problem = Reported::CertificateExpires(self.expires);
            Finding {
                lasts_min: SETUP_LASTS_MIN,
                ..Finding::reported(Kind::CertificateExpiring, culprit, problem)
            }
        };
        if left <= expiry::critical(lifetime) {
            finding.severity = Severity::Critical;
        }
        Some(finding)
    }

    /// Whether it has expired, and connections fail because of that.
    fn is_refused(&self, matrix: &Matrix, now: Wall) -> bool {
        let mut witnesses = matrix.nodes().filter(|(_, source)| source.is_witness);
        self.expires <= now && witnesses.any(|(index, source)| self.fails_for(index, source))
    }

    /// Other nodes report that the TLS handshake fails. The owner may only see that most of its
    /// connections fail: in TLS 1.3, the refusal of a client certificate follows the handshake.
    fn fails_for(&self, index: Index, source: &NodeState) -> bool {
        let failing = &source.row_data.failing;
        if index == self.index {
            return failing.len() * 2 > source.row_data.known.count_ones(..);
        }
        failing.iter().any(|pair| pair.target as usize == self.index && pair.kind == Failure::Tls)
    }
}

/// The certificates that are known. A node behind a proxy has none of its own, so the peers to
/// which the proxy presented one report it.
fn certificates(matrix: &Matrix) -> Vec<NodeCertificate<'_>> {
    let presented = presented_by_proxies(matrix);
    let mut certificates = Vec::new();
    for (index, node) in matrix.nodes() {
        let row = &node.row_data;
        let own = if row.presented.is_none() { row.expires } else { None };
        let of_proxy = presented.get(node.name()).copied();
        let Some(expires_seconds) = own.or(of_proxy) else { continue };
        let expires = Wall::from_unix_millis(expires_seconds.saturating_mul(1000));
        certificates.push(NodeCertificate { index, node, expires });
    }
    certificates
}

/// For each node behind a proxy, when its certificate expires, in Unix seconds.
fn presented_by_proxies(matrix: &Matrix) -> BTreeMap<&NodeName, u64> {
    let mut presented = BTreeMap::new();
    for (_, peer) in matrix.nodes().filter(|(_, peer)| peer.is_heard) {
        for certificate in peer.row_data.presented.iter().flatten() {
            // After a renewal, the peers see the new certificate one after the other.
            let latest = presented.entry(&certificate.name).or_insert(certificate.expires);
            *latest = certificate.expires.max(*latest);
        }
    }
    presented
}
