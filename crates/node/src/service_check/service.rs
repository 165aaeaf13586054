//! The kinds of service that a bot can measure.

use std::net::SocketAddr;

use canary_core::Target;

use super::cluster;
use super::host::{Gateway, HostConfig};
use super::ping::Ping;
use super::setting::{Check, CheckSetting, Checked, text_of};
use crate::cluster::Part;

/// A service to measure.
#[derive(Clone, Debug)]
pub(super) enum Service {
    Gateway(Gateway),
    NameServer(SocketAddr),
    ApiServer(Target),
    Cluster(Part),
    Given(Check),
    Device(Ping),
}

impl Service {
    pub(super) fn of(setting: &CheckSetting) -> Self {
        match &setting.checked {
            Checked::Service(check) => Self::Given(check.clone()),
            Checked::Device(ping) => Self::Device(ping.clone()),
        }
    }

    /// The text by which all bots know it, without options.
    pub(super) fn text(&self) -> String {
        match self {
            Self::Gateway(gateway) => format!("gateway:{}", gateway.address),
            Self::NameServer(address) => format!("name-server:{}", address.ip()),
            Self::ApiServer(address) => format!("api-server:{address}"),
            Self::Cluster(part) => cluster::describe(part).0,
            Self::Given(check) => text_of(check),
            Self::Device(ping) => format!("ping:{}", ping.target.host()),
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
            Self::ApiServer(_) | Self::Cluster(_) | Self::Given(_) | Self::Device(_) => false,
        }
    }
}
