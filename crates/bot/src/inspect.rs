//! Shared parts of the commands that inspect a host: addresses, the paths between nodes, clocks,
//! and advice for failures.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use canary_config::own_address::is_here;
use canary_config::{Join, Settings};
use canary_core::{Failure, FailureDetail, Target};
use canary_queries::json::Nodes;

/// The longest time to wait for the answer of a target, and for the addresses of a name.
pub(super) const TARGET_TIMEOUT: Duration = Duration::from_secs(5);
/// The most failing pairs that are listed. The others are only counted.
pub(super) const LINES_MAX: usize = 8;

/// The process that uses the mesh port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Runs {
    Nothing,
    /// The bot with these settings.
    Here,
    /// The bot with these settings, but it does not answer.
    Hangs,
    Another,
}

/// One direction of a pair.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Way {
    Unknown,
    Ok,
    Failed(String),
}

/// The failure of a path on which small packets arrive and large ones do not.
pub(crate) const LARGE_LOST: &str = "large packets are lost";

pub(crate) fn own_target(settings: &Settings) -> Target {
    match &settings.join {
        Join::Target(target) => target.clone(),
        Join::Host(host) => Target::new(host, settings.listen.port().max(1))
            .expect("the host others dial was parsed as that of a target"),
    }
}

/// Whether a target leads to the bot with these settings, also by another name of this host.
pub(crate) async fn is_own_target(target: &Target, settings: &Settings) -> bool {
    let own = own_target(settings);
    if *target == own {
        return true;
    }
    let addresses = resolved(target.host(), target.port()).await.unwrap_or_default();
    target.port() == own.port() && addresses.iter().any(|address| is_here(address.ip()))
}

/// The address to which this host connects to reach its own port that listens on `address`.
pub(crate) fn local(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(v4) if v4.is_unspecified() => IpAddr::from([127, 0, 0, 1]),
        IpAddr::V6(v6) if v6.is_unspecified() => IpAddr::from([0, 0, 0, 0, 0, 0, 0, 1]),
        other => other,
    }
}

/// The addresses of a name, or the error as the rest of a sentence.
pub(crate) async fn resolved(host: &str, port: u16) -> Result<Vec<SocketAddr>, String> {
    let bare = host.trim_matches(['[', ']']).to_owned();
    let found = tokio::time::timeout(TARGET_TIMEOUT, tokio::net::lookup_host((bare, port))).await;
    let found: Vec<_> = match found {
        Ok(Ok(found)) => found.collect(),
        Ok(Err(error)) => return Err(format!("cannot be resolved: {error}")),
        Err(_) => return Err(format!("was not resolved within {} s", TARGET_TIMEOUT.as_secs())),
    };
    if found.is_empty() { Err("has no address".to_owned()) } else { Ok(found) }
}

pub(crate) fn joined(addresses: &[SocketAddr]) -> String {
    let mut list: Vec<_> =
        addresses.iter().take(LINES_MAX).map(|address| address.ip().to_string()).collect();
    if addresses.len() > LINES_MAX {
        list.push(format!("{} more", addresses.len() - LINES_MAX));
    }
    list.join(", ")
}

/// By how many milliseconds the clocks of other nodes are ahead, from a response of a bot's API.
pub(crate) fn offsets(Nodes { nodes, .. }: Nodes) -> Vec<i64> {
    let offsets =
        nodes.iter().filter(|node| !node.is_self).filter_map(|node| node.clock_offset_seconds);
    offsets.map(|seconds| (seconds * 1000.0) as i64).collect()
}

/// Advice for a failure, based on its kind and its note.
pub(crate) fn remedy(kind: Failure, detail: Option<FailureDetail>) -> &'static str {
    match kind {
        _ if detail == Some(FailureDetail::Accepted) => {
            "check the bot on that host: it is hung or starved of CPU"
        }
        _ if detail == Some(FailureDetail::Gateway) => "start the bot behind that proxy",
        Failure::Dns => "fix the name, or this host's DNS resolver (/etc/resolv.conf)",
        Failure::Refused => {
            "nothing is listening there, or a firewall rejects the connection; start that bot, or \
             fix the port or the firewall"
        }
        Failure::Unreachable => {
            "there is no route, or a firewall rejects the connection; check this host's routes and \
             the firewalls on the path"
        }
        Failure::Timeout => {
            "the host is down, or a firewall is dropping packets; make sure its mesh port is open \
             to this host"
        }
        Failure::Tls => {
            "both sides need compatible TLS modes and certificates (or, with --tls shared, mesh \
             tokens); compare the `started` lines in their logs"
        }
        Failure::Reset => {
            "something is resetting the connection; check for a proxy or firewall on the path, and \
             check that bot's limits"
        }
        Failure::Protocol => {
            "use its mesh port, not its API port, and pass certificates if it uses TLS \
             (--ca-cert-path); an old (Go) bot also causes this error"
        }
        Failure::Auth => {
            "pass that mesh's token with --mesh-token-file; if this is an API port, use the mesh \
             port instead (8081 by default)"
        }
        Failure::Identity => "a different node responds at that address; fix the target",
        _ => "this host is out of file descriptors, ports or memory",
    }
}
