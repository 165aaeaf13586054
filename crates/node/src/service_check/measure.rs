//! Runs one attempt, in the way that suits its service.

use canary_core::{Failure, ServiceCheck};
use canary_net::Live;
use canary_net::tls::Set;

use super::blocking::Blocking;
use super::cluster::{self, Cluster};
use super::dns;
use super::gateway::Gateways;
use super::pacer::Pacer;
use super::plan::Plan;
use super::probe::{Attempt, Details, Outcome, Tools};
use super::problem::MeasureError;
use super::service::Service;
use super::tcp::Port;
use crate::connect::resolve::Resolver;

#[derive(Debug)]
pub(super) struct Measurer {
    pub(super) tools: Tools,
    /// The certificate authorities to trust.
    trust: Live<Set>,
    cluster: Cluster,
    gateways: Gateways,
}

impl Measurer {
    pub(super) fn new(trust: Live<Set>) -> Self {
        let tools = Tools {
            // A separate resolver keeps checks out of what this bot reports about its own lookups.
            resolver: Resolver::for_checks(),
            pacer: Pacer::default(),
            blocking: Blocking::default(),
        };
        Self { tools, trust, cluster: Cluster::default(), gateways: Gateways::default() }
    }

    /// Forgets the checks that are no longer planned.
    pub(super) fn retain(&self, plan: &Plan) {
        self.gateways.retain(plan);
    }

    pub(super) fn attempt<'a>(&'a self, check: &'a ServiceCheck, plan: &'a Plan) -> Attempt<'a> {
        Attempt {
            check,
            tools: &self.tools,
            trust: self.trust.get(),
            name_servers: &plan.host.resolver,
            only: None,
            details: Details::default(),
        }
    }

    pub(super) async fn measure(
        &self,
        service: &Service,
        plan: &Plan,
        attempt: &mut Attempt<'_>,
    ) -> Outcome {
        if service.is_lost(&plan.host) {
            return Err(MeasureError::Failed(Failure::Unreachable));
        }
        let measurement = &mut attempt.details.measurement;
        match service {
            Service::Given(probe) => probe.measure(attempt).await,
            Service::Gateway(gateway) => {
                self.gateways
                    .measure(attempt.check, *gateway, &self.tools.blocking, measurement)
                    .await
            }
            Service::NameServer(server) => {
                dns::serves(*server, &plan.host.resolver, measurement).await
            }
            Service::Cluster(part) => Box::pin(self.cluster.measure(part, attempt)).await,
            Service::ApiServer(address) => match &plan.platform.account {
                Some((trust, token)) => {
                    attempt.trust = trust.get();
                    Box::pin(cluster::readiness(address, token)?.request(attempt)).await
                }
                None => Box::pin(Port::new(address.clone()).connect(attempt)).await,
            },
        }
    }
}
