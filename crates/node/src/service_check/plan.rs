//! Works out which services to measure, from the settings and the host's configuration.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::limits::SERVICE_CHECKS_MAX;
use canary_core::{PlannedCheck, ServiceCheck};

use super::cluster;
use super::host::HostConfig;
use super::record::Record;
use super::service::Service;
use super::setting::CheckSetting;
use crate::cluster::Platform;

/// The services to measure, and the environment in which they were found.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) services: BTreeMap<ServiceCheck, Service>,
    /// The same checks in order of priority: those from the settings come first.
    pub(super) checks: Vec<PlannedCheck>,
    pub(super) host: HostConfig,
    pub(super) platform: Platform,
}

impl Plan {
    pub(super) fn new(
        settings: &[CheckSetting],
        host: HostConfig,
        platform: Platform,
        previous: &Self,
    ) -> Self {
        let mut plan = Self::default();
        for setting in settings {
            if let Some(probe) = setting.probe() {
                plan.add(setting.check().as_str(), Service::Given(Arc::clone(probe)), false);
            }
        }
        if settings.iter().any(CheckSetting::is_host) {
            plan.add_host_services(&host, previous);
            plan.add_cluster_services(&host, &platform);
        }
        Self { host, platform, ..plan }
    }

    fn add_host_services(&mut self, host: &HostConfig, previous: &Self) {
        let mut services: Vec<_> =
            host.resolver.servers.iter().copied().map(Service::NameServer).collect();
        services.extend(host.api_server.clone().map(Service::ApiServer));
        services.extend(host.gateways().into_iter().map(Service::Gateway));
        // Losing a service without a replacement is a fault, so its check stays and fails.
        services.extend(previous.services.values().filter(|old| old.is_lost(host)).cloned());
        for service in services {
            self.add(&service.text(), service, true);
        }
    }

    fn add_cluster_services(&mut self, host: &HostConfig, platform: &Platform) {
        if host.api_server.is_some()
            && let Some(name) = cluster::known_name(&host.resolver)
        {
            let service = Service::Given(Arc::new(Record::address_of(name)));
            self.add(&service.text(), service, false);
        }
        for part in &platform.parts {
            let (text, is_implied) = cluster::describe(part);
            self.add(&text, Service::Cluster(part.clone()), is_implied);
        }
    }

    fn add(&mut self, text: &str, service: Service, is_implied: bool) {
        // The settings parser has already validated the text.
        let Ok(check) = text.parse::<ServiceCheck>() else { return };
        if self.services.len() < SERVICE_CHECKS_MAX && !self.services.contains_key(&check) {
            self.services.insert(check.clone(), service);
            self.checks.push(PlannedCheck { check, is_implied });
        }
    }
}
