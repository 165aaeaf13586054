//! The bridge to old bots, which only speak `mesh.v1`. The transport has only the paths and the
//! limits of that protocol.
//!
//! The crate `canary_old_bots` decides what a host does for old bots, and in which order it calls
//! them. In this module, the [`network`] sends these calls, the [`bridge`] passes on the time and
//! the messages of old bots, and the [`server`] answers the calls of old bots. So the rules of the
//! mesh apply to old bots without special cases.

pub(crate) mod bridge;
mod events;
pub(crate) mod fuzz;
mod network;
mod samples;
mod server;

pub(crate) use bridge::Bridge;
pub(crate) use canary_old_bots::{is_old_bot, may_reach_old_bot, outside_gossip};
pub(crate) use network::{Host, Network};

use std::str::FromStr;

use canary_core::{Failure, Packets, ProbeReport, Record};

use crate::prober::{Probed, Prober};

/// Probes `peer` in its protocol. The answer of an old bot has no name, so `host` decides whether
/// another node answered.
pub(crate) async fn probe(
    prober: &Prober,
    host: Option<&Host>,
    peer: &Record,
    packets: Packets,
) -> Probed {
    let host = host.filter(|_| is_old_bot(peer));
    let mut probed = prober.probe(peer, host.is_some(), packets).await;
    let is_answered = matches!(probed.report, ProbeReport::Answered { .. });
    if is_answered && host.is_some_and(|host| host.is_another(peer)) {
        probed.report = ProbeReport::Failed(Failure::Identity);
    }
    probed
}

/// The protocols that a bot uses with its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// `mesh.v2`, and the Go program's with peers that support no other.
    #[default]
    Auto,
    /// Only the Go program's. Every peer is treated as an old bot.
    V1,
    /// Only `mesh.v2`. Old bots cannot join.
    V2,
}

impl FromStr for Protocol {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "auto" => Ok(Self::Auto),
            "v1" => Ok(Self::V1),
            "v2" => Ok(Self::V2),
            _ => Err("choose auto, v1 or v2"),
        }
    }
}
