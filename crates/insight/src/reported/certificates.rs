//! Certificates that expire soon, or have expired.

use std::time::Duration;

use canary_core::{Failure, Snapshot, Wall};

use crate::evidence::matrix::{Failing, Index, Matrix, Node};
use crate::incident::finding::Finding;
use crate::incident::{Culprit, Kind, Severity, Subkind};
use crate::limits::{EXPIRY_CRITICAL, EXPIRY_WARNING, HOLD, SOON_HOLD};
use crate::text::{Sentence, clock};

/// Certificates that expire within two weeks, or have expired without a failure so far.
pub(crate) fn expiring(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let expiring = matrix.nodes().filter(|(index, node)| {
        node.is_heard && !(has_expired(node, snapshot) && is_refused(*index, matrix))
    });
    let finding = |(_, node): (Index, &Node)| {
        let at = end(node)?;
        let left =
            Duration::from_millis(at.unix_millis().saturating_sub(snapshot.now.wall.unix_millis()));
        if left > EXPIRY_WARNING {
            return None;
        }
        let name = node.name();
        let (is, since, hold) = match left.is_zero() {
            true => ("out of date", at, HOLD),
            false => ("about to expire", at.back(EXPIRY_WARNING), SOON_HOLD),
        };
        let mut finding = Finding::reported(
            Kind::CertificateExpiring,
            Culprit::Node(name.clone()),
            Some(since),
            Sentence::new(format!("the certificate of {name} has been {is}"), "renew it"),
            vec![format!("its validity ends at {}", dated(at))],
            hold,
        );
        if left.is_zero() {
            finding.key = expired_key(node);
        }
        if left <= EXPIRY_CRITICAL {
            finding.severity = Severity::Critical;
        }
        Some(finding)
    };
    expiring.filter_map(finding).collect()
}

/// Nodes that others do not reach because their certificate has expired.
pub(crate) fn expired(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let expired = matrix.nodes().filter(|(index, node)| {
        node.expected && has_expired(node, snapshot) && is_refused(*index, matrix)
    });
    let finding = |(_, node): (Index, &Node)| {
        let (name, at) = (node.name(), end(node)?);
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
        Some(finding)
    };
    expired.filter_map(finding).collect()
}

/// An expired certificate is another incident than the warning before: it began later.
fn expired_key(node: &Node) -> String {
    format!("certificate_expired {}", node.name())
}

/// When the certificate of a node expires.
fn end(node: &Node) -> Option<Wall> {
    Some(Wall::from_unix_millis(node.row_data.expires?.saturating_mul(1000)))
}

fn has_expired(node: &Node, snapshot: &Snapshot) -> bool {
    end(node).is_some_and(|end| end <= snapshot.now.wall)
}

/// Whether a node does not work because its certificate is refused. Others report that the TLS
/// handshake with it fails. The node itself may only see that most of its connections fail, because
/// in TLS 1.3 the refusal of a client certificate arrives after the handshake.
fn is_refused(target: Index, matrix: &Matrix) -> bool {
    let fails = |(source, node): (Index, &Node)| {
        let failing = &node.row_data.failing;
        if source == target {
            failing.len() * 2 > node.row_data.known.count_ones(..)
        } else {
            let is_refused =
                |pair: &Failing| pair.target as usize == target && pair.kind == Failure::Tls;
            failing.iter().any(is_refused)
        }
    };
    matrix.nodes().filter(|(_, node)| node.is_witness).any(fails)
}

/// The time with its date, even if it is today.
fn dated(at: Wall) -> String {
    clock(at, Wall::from_unix_millis(0))
}
