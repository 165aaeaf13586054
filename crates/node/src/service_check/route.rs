//! Traces the route to a service, at the request of a person. Only the services of this bot can be
//! traced, so no peer can direct packets at another address.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use canary_core::limits::TRACE_INTERVAL;
use canary_core::{DatedTrace, NoTrace, NodeName, Route, TraceEnd, check_path};

use super::address_policy::{Purpose, allow};
use super::gateway::DISCARD_PORT;
use super::probe::Destination;
use super::problem::{addresses, allowed};
use super::service::Service;
use super::{Checker, LOOK_UP_TIMEOUT, host, ping};
use crate::prober::Prober;

/// How long a router may take to answer.
const PATIENCE: Duration = Duration::from_millis(400);

impl Checker {
    /// The route to the service that has this [`check_path::target_name`].
    pub(crate) async fn route(&self, name: NodeName, prober: &Prober) -> Result<Route, NoTrace> {
        let plan = self.current_plan();
        let mut services = plan.services.iter();
        let (_, service) = services
            .find(|(check, _)| check_path::target_name(check) == name)
            .ok_or(NoTrace::UnknownTarget)?;
        self.take_turn()?;
        let address = self.address(service, &plan.host.resolver.servers).await;
        let address =
            address.ok_or_else(|| NoTrace::Failed("its address is not known".to_owned()))?;
        let trace = prober.trace_service(address, PATIENCE).await;
        let mut trace = trace.map_err(|error| NoTrace::Failed(error.to_string()))?;
        // The trace uses TCP, which only the check of a connection needs.
        let is_refused = trace.end == TraceEnd::Refused;
        let has_arrived = match service {
            Service::Given(probe) => match probe.destination() {
                Destination::Device(_) => is_refused || ping::answers(address).await.is_some(),
                Destination::NameServer => is_refused,
                Destination::Port(_) | Destination::Nowhere => false,
            },
            Service::Gateway(_) => is_refused || ping::answers(address).await.is_some(),
            Service::NameServer(_) => is_refused,
            Service::ApiServer(_) | Service::Cluster(_) => false,
        };
        if has_arrived {
            trace.end = TraceEnd::Reached;
        }
        Ok(Route { now: DatedTrace { target: name, age: Duration::ZERO, trace }, before: None })
    }

    fn take_turn(&self) -> Result<(), NoTrace> {
        let mut traced_at = canary_net::lock(&self.traced_at);
        if traced_at.is_some_and(|at| at.elapsed() < TRACE_INTERVAL) {
            return Err(NoTrace::Busy);
        }
        *traced_at = Some(Instant::now());
        Ok(())
    }

    /// The first address that measurements of a service may use.
    async fn address(&self, service: &Service, name_servers: &[SocketAddr]) -> Option<SocketAddr> {
        let target = match service {
            Service::Gateway(gateway) => {
                let address = host::on_link(gateway.address, DISCARD_PORT, gateway.interface);
                return allow(address, Purpose::Gateway).is_ok().then_some(address);
            }
            Service::NameServer(server) => return name_server(*server),
            Service::ApiServer(target) => target.clone(),
            Service::Cluster(_) => return None,
            Service::Given(probe) => match probe.destination() {
                Destination::Port(target) | Destination::Device(target) => target,
                Destination::NameServer => return name_server(*name_servers.first()?),
                Destination::Nowhere => return None,
            },
        };
        let found =
            addresses(&self.measurer.tools.resolver, &target, LOOK_UP_TIMEOUT).await.ok()?;
        allowed(&found, target.host()).ok()?.first().copied()
    }
}

fn name_server(server: SocketAddr) -> Option<SocketAddr> {
    allow(server, Purpose::Dns { servers: &[server.ip()] }).is_ok().then_some(server)
}
