//! Measures services outside the mesh: those that the operator named, and those that this host itself
//! relies on. The core decides when.
//!
//! Other bots cannot add a check: a measurement is only carried out if the service is in the settings
//! of this bot or in the configuration of its host. [`address_policy`] limits the addresses.

pub(crate) mod address_policy;
mod blocking;
pub(crate) mod closed;
mod cluster;
mod connection;
mod dns;
mod gateway;
mod host;
mod measure;
mod notes;
mod ping;
mod plan;
mod problem;
mod route;
mod service;
pub(crate) mod setting;
mod spares;
mod url;
mod warnings;

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::check_path::Measurement;
use canary_core::{CheckReport, PlannedCheck, ServiceCheck};
use canary_net::Live;
use canary_net::tls::Set;
use tokio::sync::{mpsc, watch};

use crate::channels::Command;
use crate::cluster::Platform;
use host::HostConfig;
use measure::Measurer;
use notes::Notes;
use plan::Plan;
use problem::{MeasureError, fails};
use setting::CheckSetting;
use spares::Spares;
use warnings::Warnings;

/// How long a connection to a port may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long its look-up may take. It ends first, so that a silent name server does not look like a
/// silent service.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(4);
/// How often the configuration of this host is read again. It changes with its network.
const HOST_INTERVAL: Duration = Duration::from_secs(30);
/// If something is missing in it, it is read again after this time. Another program may be writing it.
const HOST_REPEAT: Duration = Duration::from_secs(1);

/// Keeps the plan up to date, runs the checks that the core asks for, and reports on them.
#[derive(Debug)]
pub(crate) struct Checker {
    settings: Vec<CheckSetting>,
    /// The services of this host that worked in the previous run of the bot.
    worked: Vec<ServiceCheck>,
    plan: Mutex<Arc<Plan>>,
    measurer: Measurer,
    spares: Spares,
    notes: Notes,
    warnings: Warnings,
    /// When the latest route was traced.
    traced_at: Mutex<Option<Instant>>,
}

/// What a measurement found out besides its result.
#[derive(Debug, Default)]
struct Details {
    /// See [`canary_core::CheckNote`].
    lifetime: Option<Duration>,
    measurement: Measurement,
    /// Whether the port sent MySQL's greeting.
    is_mysql: bool,
}

impl Checker {
    pub(crate) fn new(settings: Vec<CheckSetting>, trust: Live<Set>) -> Self {
        Self {
            settings,
            worked: Vec::new(),
            plan: Mutex::default(),
            measurer: Measurer::new(trust),
            spares: Spares::default(),
            notes: Notes::default(),
            warnings: Warnings::default(),
            traced_at: Mutex::default(),
        }
    }

    pub(crate) fn expecting(self, worked: Vec<ServiceCheck>) -> Self {
        Self { worked, ..self }
    }

    /// Sends the checks to the driver whenever they change. Never returns.
    pub(crate) async fn follow_host(
        &self,
        mut platform: watch::Receiver<Platform>,
        commands: mpsc::Sender<Command>,
    ) {
        self.notes.publish_to(commands.clone());
        let mut sent = Vec::new();
        let mut alarm = canary_net::Alarm::default();
        loop {
            let mut host = read_host().await;
            if self.current_plan().services.values().any(|service| service.is_lost(&host)) {
                alarm.after(HOST_REPEAT).await;
                host = read_host().await;
            }
            let latest = platform.borrow_and_update().clone();
            let planned = self.replan(host, latest);
            if planned != sent {
                sent.clone_from(&planned);
                // If the driver has ended, nothing needs the checks.
                let _ = commands.send(Command::PlannedChecks(planned)).await;
            }
            tokio::select! {
                () = alarm.after(HOST_INTERVAL) => {}
                Ok(()) = platform.changed() => {}
            }
        }
    }

    fn current_plan(&self) -> Arc<Plan> {
        Arc::clone(&canary_net::lock(&self.plan))
    }

    /// Replaces the plan, and returns its checks for the core.
    fn replan(&self, host: HostConfig, platform: Platform) -> Vec<PlannedCheck> {
        let plan = Plan::new(&self.settings, host, platform, &self.current_plan());
        let mut checks = plan.checks.clone();
        for planned in &mut checks {
            planned.is_implied &= !self.worked.contains(&planned.check);
        }
        self.warnings.retain(&plan);
        self.notes.retain(&plan);
        self.measurer.retain(&plan);
        *canary_net::lock(&self.plan) = Arc::new(plan);
        checks
    }

    /// Measures one service. `None` if this host cannot do that, or if it has no such check.
    pub(crate) async fn measure(&self, check: &ServiceCheck) -> Option<CheckReport> {
        let plan = self.current_plan();
        let service = plan.services.get(check)?;
        let mut details = Details::default();
        let result = self.measurer.measure(check, service, &plan, &mut details).await;
        if details.is_mysql {
            self.warnings.mysql(check);
        }
        let reason = result.as_ref().err().and_then(|error| notes::public_reason(error, service));
        self.notes.update(check, reason, &details);
        let report = result.map_or_else(|error| self.report_error(check, error), Some)?;
        let mut measurement = details.measurement;
        if report.outcome.is_ok() {
            measurement.phases.failed = None;
            if let Some(port) = service.port() {
                self.spares.test(check, port, &mut measurement).await;
            }
        }
        Some(CheckReport { measurement, ..report })
    }

    /// Logs an error that needs an explanation. `None` if the error isn't the service's fault.
    fn report_error(&self, check: &ServiceCheck, error: MeasureError) -> Option<CheckReport> {
        match error {
            MeasureError::Failed(failure) => return Some(fails(failure)),
            MeasureError::Explained(failure, why) => {
                self.warnings.warn(check, "a check is failing", &why);
                return Some(fails(failure));
            }
            MeasureError::NotTried => {}
            MeasureError::PingForbidden => warnings::ping_forbidden(),
            MeasureError::Misconfigured(why) => {
                self.warnings.warn(check, "a check can't run; fix its --check setting", &why);
            }
        }
        None
    }
}

/// Runs on a blocking thread, because a router may have a million routes.
async fn read_host() -> HostConfig {
    tokio::task::spawn_blocking(HostConfig::read).await.unwrap_or_default()
}

#[cfg(test)]
mod tests;
