//! The sites of hosts. The same private address may belong to another device in each site.

use std::net::IpAddr;

use super::service_check::ServiceCheck;
use super::{Row, addresses};
use crate::identity::{NodeName, Record};

/// Hosts for which the address of a check is the same device, as far as that is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Site {
    /// The address is public, or the host is in the network of the mesh.
    Common,
    /// The hosts behind the NAT with this address.
    Nat(IpAddr),
    /// The address is in a local network of this host, and no other one is known to share that.
    Host(NodeName),
}

impl Site {
    /// The site of a host for one check.
    pub fn of(host: &Record, row: &Row, check: &ServiceCheck) -> Self {
        let nat = addresses::of_nat(row);
        let has_zone = host.labels.value("zone").is_some();
        if nat.is_none() && has_zone {
            return Self::Common;
        }
        let address = check.host().parse().ok().or_else(|| row.check_note(check)?.address);
        let Some(address) = address.filter(|address| is_private(*address)) else {
            return Self::Common;
        };
        // A branch that reaches the mesh through a tunnel has no NAT. A carrier's NAT has many.
        let all = addresses::of_host(row);
        let in_mesh = match host.target.host().parse() {
            Ok(own) => is_near(own, address),
            // A host name may stand for any address of the host.
            Err(_) => all.iter().all(|own| is_near(*own, address)),
        };
        if !has_zone && !in_mesh && all.iter().any(|own| is_near(*own, address)) {
            return Self::Host(host.name.clone());
        }
        nat.map_or(Self::Common, Self::Nat)
    }
}

/// Whether other sites may have the same address: a private one, or one of a carrier's NAT.
pub(crate) fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            address.is_private() || matches!(address.octets(), [100, 64..128, ..])
        }
        IpAddr::V6(address) => address.is_unique_local(),
    }
}

/// Whether two addresses are in one subnet of the usual size. Rows have no prefix lengths.
fn is_near(one: IpAddr, other: IpAddr) -> bool {
    match (one, other) {
        (IpAddr::V4(one), IpAddr::V4(other)) => one.octets()[..3] == other.octets()[..3],
        (IpAddr::V6(one), IpAddr::V6(other)) => one.segments()[..4] == other.segments()[..4],
        _ => false,
    }
}
