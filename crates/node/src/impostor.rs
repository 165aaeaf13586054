//! Compares the node that a peer claims to be with its certificate.

use canary_core::Record;
use canary_net::tls::PeerNames;

/// A peer that claims to be another node than its certificate names.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "the certificate names {names}, which matches neither the node {node} nor the host in its \
     address"
)]
pub(crate) struct Impostor {
    pub(crate) node: String,
    pub(crate) names: String,
}

impl Impostor {
    /// Checks that the certificate of `speaker` contains the name of its node or the host of its
    /// target.
    pub(crate) fn unless(names: &PeerNames, speaker: &Record) -> Result<(), Self> {
        if names.cover(speaker.name.as_str()) || names.cover(speaker.target.host()) {
            return Ok(());
        }
        Err(Self {
            node: speaker.name.as_str().to_owned(),
            names: names.iter().take(8).collect::<Vec<_>>().join(", "),
        })
    }
}
