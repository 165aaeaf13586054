//! The services that a bot can measure: those that it finds by itself, and those in its settings.

use std::net::SocketAddr;
use std::sync::Arc;

use canary_core::Target;

use super::cluster;
use super::host::{Gateway, HostConfig};
use super::probe::{Destination, Probe};
use crate::cluster::Part;

/// A service to measure.
#[derive(Clone, Debug)]
pub(super) enum Service {
    Gateway(Gateway),
    NameServer(SocketAddr),
    ApiServer(Target),
    Cluster(Part),
    Given(Arc<dyn Probe>),
}

impl Service {
    /// The text by which all bots know it.
    pub(super) fn text(&self) -> String {
        match self {
            Self::Gateway(gateway) => format!("gateway:{}", gateway.address),
            Self::NameServer(address) => format!("name-server:{}", address.ip()),
            Self::ApiServer(address) => format!("api-server:{address}"),
            Self::Cluster(part) => cluster::describe(part).0,
            Self::Given(probe) => probe.identity(),
        }
    }

    /// The check, if every address of its name must pass it.
    pub(super) fn of_every_address(&self) -> Option<&dyn Probe> {
        let Self::Given(probe) = self else { return None };
        matches!(probe.destination(), Destination::Port(_)).then_some(&**probe)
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
