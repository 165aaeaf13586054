//! The kinds of service that a bot can measure.

use std::net::SocketAddr;

use canary_core::Target;

use super::cluster;
use super::host::{Gateway, HostConfig};
use super::setting::Check;
use crate::cluster::Part;

/// A service to measure.
#[derive(Clone, Debug)]
pub(super) enum Service {
    Gateway(Gateway),
    NameServer(SocketAddr),
    ApiServer(Target),
    Cluster(Part),
    Given(Check),
}

impl Service {
    /// The text by which all bots know it.
    pub(super) fn text(&self) -> String {
        match self {
            Self::Gateway(gateway) => format!("gateway:{}", gateway.address),
            Self::NameServer(address) => format!("name-server:{}", address.ip()),
            Self::ApiServer(address) => format!("api-server:{address}"),
            Self::Cluster(part) => cluster::describe(part).0,
            Self::Given(check) => check.to_string(),
        }
    }

    /// The port that each of its addresses must serve.
    pub(super) fn port(&self) -> Option<u16> {
        match self {
            Self::Given(Check::Tcp(target)) => Some(target.port()),
            Self::Given(Check::Http(url)) => Some(url.port()),
            _ => None,
        }
    }

    /// Whether the host has lost this service, and has nothing in its place.
    pub(super) fn is_lost(&self, host: &HostConfig) -> bool {
        match self {
            Self::Gateway(gateway) => !host.has_route(gateway.is_for_v6),
            Self::NameServer(server) => {
                !host.resolver.has_servers && !host.resolver.servers.contains(server)
            }
            Self::ApiServer(_) | Self::Cluster(_) | Self::Given(_) => false,
        }
    }
}
