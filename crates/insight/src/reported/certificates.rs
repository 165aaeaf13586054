//! Certificates that expire soon, or have expired.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Failure, Snapshot, Wall};

use crate::evidence::matrix::{FailingPair, Index, Matrix, NodeState, PresentedCertificate};
use crate::expiry;
use crate::incident::finding::Finding;
use crate::incident::{Culprit, Kind, Severity, Subkind};
use crate::limits::{HOLD, SOON_HOLD};
use crate::text::{Sentence, clock, expires};

/// Certificates that expire soon, or have expired without a failure so far.
pub(crate) fn expiring(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let expiring = ends(matrix).into_iter().filter(|(index, node, at)| {
        node.is_heard && !(*at <= snapshot.now.wall && is_refused(*index, matrix))
    });
    let finding = |(_, node, at): (Index, &NodeState, Wall)| {
        let left =
            Duration::from_millis(at.unix_millis().saturating_sub(snapshot.now.wall.unix_millis()));
        let name = node.name();
        let row = snapshot.member(name).map_or(&snapshot.own_row, |member| &member.row);
        let lifetime = row.as_ref().and_then(|row| row.certificate_lifetime());
        if left > expiry::warning(lifetime) {
            return None;
        }
        let (sentence, since, hold) = match left.is_zero() {
            true => (
                Sentence::new(
                    format!("the certificate of {name} has been out of date"),
                    "renew it",
                ),
                at,
                HOLD,
            ),
            false => (expires(name, at), at.back(expiry::warning(lifetime)), SOON_HOLD),
        };
        let mut finding = Finding::reported(
            Kind::CertificateExpiring,
            Culprit::Node(name.clone()),
            Some(since),
            sentence,
            vec![format!("its validity ends at {}", dated(at))],
            hold,
        );
        if left.is_zero() {
            finding.key = expired_key(node);
        }
        if left <= expiry::critical(lifetime) {
            finding.severity = Severity::Critical;
        }
        Some(finding)
    };
    expiring.filter_map(finding).collect()
}

/// Nodes that others do not reach because their certificate has expired.
pub(crate) fn expired(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let expired = ends(matrix).into_iter().filter(|(index, node, at)| {
        node.expected && *at <= snapshot.now.wall && is_refused(*index, matrix)
    });
    let finding = |(_, node, at): (Index, &NodeState, Wall)| {
        let name = node.name();
        let sentence = Sentence::new(
            format!("the certificate of {name} has expired, and others have refused it"),
            "renew it; with the Debian package, restart the bot then",
        );
        let mut finding = Finding::reported(
            // The same kind as for any other reason why no new connection works, so that the same
            // alert fires.
            Kind::InboundBroken,
            Culprit::Node(name.clone()),
            Some(at),
            sentence,
            vec![format!("it was valid until {}", dated(at))],
            HOLD,
        );
        finding.subkind = Some(Subkind::CertificateExpired);
        finding.key = expired_key(node);
        finding
    };
    expired.map(finding).collect()
}

/// An expired certificate is another incident than the warning before: it began later.
fn expired_key(node: &NodeState) -> String {
    format!("certificate_expired {}", node.name())
}

/// The nodes whose certificate is known, and when each expires. A node behind a proxy has none of
/// its own, so the peers to which the proxy presented one report it.
fn ends(matrix: &Matrix) -> Vec<(Index, &NodeState, Wall)> {
    let mut presented = BTreeMap::new();
    let reports = matrix.nodes().filter(|(_, node)| node.is_heard);
    for PresentedCertificate { name, expires } in
        reports.flat_map(|(_, node)| node.row_data.presented.iter().flatten())
    {
        // After a renewal, the peers see the new certificate one after the other.
        let latest = presented.entry(name).or_insert(*expires);
        *latest = (*expires).max(*latest);
    }
    let of_proxies: BTreeSet<_> = presented.values().collect();
    let end = |(index, node): (Index, &'_ NodeState)| {
        // A released bot without a certificate publishes the earliest one of its peers as its own.
        let own = node.row_data.expires.filter(|_| node.row_data.presented.is_none());
        let expires = match own {
            Some(own) if node.row_data.counts_attempts => own,
            _ => {
                presented.get(node.name()).copied().or(own.filter(|at| !of_proxies.contains(at)))?
            }
        };
        Some((index, matrix.node(index)?, Wall::from_unix_millis(expires.saturating_mul(1000))))
    };
    matrix.nodes().filter_map(end).collect()
}

/// Whether a node does not work because its certificate is refused. Others report that the TLS
/// handshake with it fails. The node itself may only see that most of its connections fail, because
/// in TLS 1.3 the refusal of a client certificate arrives after the handshake.
fn is_refused(target: Index, matrix: &Matrix) -> bool {
    let fails = |(source, node): (Index, &NodeState)| {
        let failing = &node.row_data.failing;
        if source == target {
            failing.len() * 2 > node.row_data.known.count_ones(..)
        } else {
            let is_refused =
                |pair: &FailingPair| pair.target as usize == target && pair.kind == Failure::Tls;
            failing.iter().any(is_refused)
        }
    };
    matrix.nodes().filter(|(_, node)| node.is_witness).any(fails)
}

/// The time with its date, even if it is today.
fn dated(at: Wall) -> String {
    clock(at, Wall::from_unix_millis(0))
}
