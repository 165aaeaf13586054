//! Runs a check once, for a person who wants to try it.

use std::net::IpAddr;

use canary_core::check_path::Phases;
use canary_core::{Failure, ServiceCheck, Wall};
use canary_net::Live;
use canary_net::tls::Set;

use super::host::HostConfig;
use super::measure::Measurer;
use super::plan::Plan;
use super::probe::{Details, Outcome};
use super::problem::MeasureError;
use super::setting::CheckSetting;
use crate::cluster::Platform;

/// Large services have many addresses.
const ADDRESSES_MAX: usize = 8;

/// The result of a check at one address.
#[derive(Debug)]
pub struct Trial {
    /// The check. `host` stands for several.
    pub check: ServiceCheck,
    /// Whether this is one of the name's other addresses.
    pub is_spare: bool,
    /// Whether it has a result at all.
    pub is_measured: bool,
    /// `None` if it works, or has no result.
    pub failure: Option<Failure>,
    /// Why it fails or has no result, if the kind of failure doesn't say it all.
    pub reason: Option<String>,
    /// The status of the last HTTP response.
    pub status: Option<u16>,
    /// The address that responded, or else the first one that was tried.
    pub address: Option<IpAddr>,
    /// How long each phase took.
    pub phases: Phases,
    /// When its first certificate expires.
    pub expires: Option<Wall>,
    /// Other facts, such as where it was redirected.
    pub remarks: Vec<String>,
}

impl Trial {
    /// Runs a check from this host, and again at each of its other addresses.
    pub async fn run(setting: &CheckSetting, trust: Set) -> Vec<Self> {
        let settings = std::slice::from_ref(setting);
        let plan = Plan::new(settings, HostConfig::read(), Platform::default(), &Plan::default());
        let measurer = Measurer::new(Live::new(trust));
        let mut trials = Vec::new();
        for (check, service) in &plan.services {
            let mut attempt = measurer.attempt(check, &plan);
            let outcome = measurer.measure(service, &plan, &mut attempt).await;
            let mut others = attempt.details.measurement.found.clone();
            others.retain(|other| Some(*other) != attempt.details.measurement.address);
            trials.push(Self::new(check, outcome, std::mem::take(&mut attempt.details), false));
            let Some(probe) = service.of_every_address() else { continue };
            for other in others.into_iter().take(ADDRESSES_MAX - 1) {
                let mut spare = attempt.fork(Some(other));
                let outcome = probe.measure(&mut spare).await;
                spare.details.measurement.address = Some(other);
                trials.push(Self::new(check, outcome, spare.details, true));
            }
        }
        trials
    }

    fn new(check: &ServiceCheck, outcome: Outcome, details: Details, is_spare: bool) -> Self {
        let (failure, reason) = match &outcome {
            Ok(report) => (report.outcome.err(), None),
            Err(MeasureError::Misconfigured(why)) => (None, Some(why.clone())),
            Err(error) => (error.failure(), error.public_reason().map(str::to_owned)),
        };
        let mut phases = details.measurement.phases;
        phases.failed = phases.failed.filter(|_| failure.is_some());
        Self {
            check: check.clone(),
            is_spare,
            is_measured: outcome.is_ok() || failure.is_some(),
            failure,
            reason,
            status: outcome.ok().and_then(|report| report.status),
            address: details.measurement.address,
            phases,
            expires: details.certificate.map(|first| first.at),
            remarks: details.remarks,
        }
    }
}
