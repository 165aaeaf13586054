//! Measures services outside the mesh: those that the operator named, and those that this host itself
//! relies on. The core decides when.
//!
//! Other bots cannot add a check: a measurement is only carried out if the service is in the settings
//! of this bot, in the signed mesh file, or in the configuration of its host. [`address_policy`]
//! limits the addresses.

pub(crate) mod address_policy;
mod blocking;
mod certificates;
pub(crate) mod closed;
mod cluster;
mod connection;
mod dns;
pub(crate) mod fuzz;
mod gateway;
mod grpc;
mod handshake;
mod host;
mod http;
mod link;
mod measure;
mod mysql;
mod notes;
mod ntp;
mod options;
mod pacer;
mod ping;
mod plan;
pub(crate) mod probe;
mod problem;
mod record;
mod route;
mod service;
pub(crate) mod setting;
mod spares;
mod starttls;
mod tcp;
mod tls;
pub(crate) mod trial;
mod url;
mod warnings;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::{CheckKind, CheckReport, PlannedCheck, ServiceCheck};
use canary_net::Live;
use canary_net::tls::Set;
use tokio::sync::{mpsc, watch};

use crate::channels::Command;
use crate::cluster::Platform;
use certificates::Certificates;
use host::HostConfig;
use measure::Measurer;
use notes::Notes;
use plan::Plan;
use probe::{Attempt, Details, Outcome};
use problem::{MeasureError, fails};
use service::Service;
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
/// A service can't keep a check away for longer, or it could hide its own outage.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(5 * 60);

/// Keeps the plan up to date, runs the checks that the core asks for, and reports on them.
#[derive(Debug)]
pub(crate) struct Checker {
    settings: watch::Sender<Vec<CheckSetting>>,
    /// The services of this host that worked in the previous run of the bot.
    worked: Vec<ServiceCheck>,
    plan: Mutex<Arc<Plan>>,
    measurer: Measurer,
    memories: Mutex<BTreeMap<ServiceCheck, Memory>>,
    notes: Notes,
    warnings: Warnings,
    /// When the latest route was traced.
    traced_at: Mutex<Option<Instant>>,
}

/// What a check remembers of its earlier attempts.
#[derive(Debug, Default)]
struct Memory {
    spares: Spares,
    certificates: Certificates,
    /// The service has asked not to be contacted before this.
    paused_until: Option<Instant>,
}

impl Checker {
    pub(crate) fn new(settings: Vec<CheckSetting>, trust: Live<Set>) -> Self {
        Self {
            settings: watch::Sender::new(settings),
            worked: Vec::new(),
            plan: Mutex::default(),
            measurer: Measurer::new(trust),
            memories: Mutex::default(),
            notes: Notes::default(),
            warnings: Warnings::default(),
            traced_at: Mutex::default(),
        }
    }

    pub(crate) fn expecting(self, worked: Vec<ServiceCheck>) -> Self {
        Self { worked, ..self }
    }

    /// Replaces the configured checks. Those that stay keep their state.
    pub(crate) fn configure(&self, settings: Vec<CheckSetting>) {
        self.settings.send_replace(settings);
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
        let mut settings = self.settings.subscribe();
        // Most bots without checks never get any, and needn't read their host's routes.
        let _ = settings.wait_for(|checks| !checks.is_empty()).await;
        loop {
            settings.mark_unchanged();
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
                Ok(()) = settings.changed() => {}
            }
        }
    }

    fn current_plan(&self) -> Arc<Plan> {
        Arc::clone(&canary_net::lock(&self.plan))
    }

    /// Replaces the plan, and returns its checks for the core.
    fn replan(&self, host: HostConfig, platform: Platform) -> Vec<PlannedCheck> {
        let plan = Plan::new(&self.settings.borrow(), host, platform, &self.current_plan());
        let mut checks = plan.checks.clone();
        for planned in &mut checks {
            planned.is_implied &= !self.worked.contains(&planned.check);
        }
        self.warnings.retain(&plan);
        self.notes.retain(&plan);
        self.measurer.retain(&plan);
        canary_net::lock(&self.memories).retain(|check, _| plan.services.contains_key(check));
        *canary_net::lock(&self.plan) = Arc::new(plan);
        checks
    }

    /// Measures one service. `None` if this host cannot do that, or if it has no such check.
    pub(crate) async fn measure(&self, check: &ServiceCheck) -> Option<CheckReport> {
        let plan = self.current_plan();
        let service = plan.services.get(check)?;
        if self.with_memory(check, |memory| memory.paused_until > Some(Instant::now())) {
            return None;
        }
        let mut attempt = self.measurer.attempt(check, &plan);
        let outcome = self.measurer.measure(service, &plan, &mut attempt).await;
        let pause = attempt.details.retry_after.map(|pause| pause.min(RETRY_AFTER_MAX));
        self.with_memory(check, |memory| memory.paused_until = pause.map(|of| Instant::now() + of));
        self.note_certificate(check, &attempt.details, &attempt.details.measurement.found);
        if outcome.as_ref().is_ok_and(|report| report.outcome.is_ok()) {
            attempt.details.measurement.phases.failed = None;
            self.test_spare(service, &mut attempt).await;
        }
        let mut details = attempt.details;
        if details.certificate.is_some() {
            details.certificate = self.with_memory(check, |memory| memory.certificates.first());
        }
        self.notes.update(check, public_reason(check, &outcome), &details);
        let report = outcome.map_or_else(|error| self.report_error(check, &error), Some)?;
        let expires = details.certificate.map(|first| first.at);
        Some(CheckReport { measurement: details.measurement, expires, ..report })
    }

    fn with_memory<T>(&self, check: &ServiceCheck, work: impl FnOnce(&mut Memory) -> T) -> T {
        work(canary_net::lock(&self.memories).entry(check.clone()).or_default())
    }

    fn note_certificate(&self, check: &ServiceCheck, details: &Details, found: &[IpAddr]) {
        let Some(expiry) = details.certificate else { return };
        let (address, now) = (details.measurement.address, canary_net::clock::wall());
        self.with_memory(check, |memory| memory.certificates.see(expiry, address, found, now));
    }

    /// Now and then, repeats a successful attempt at another address of the name.
    async fn test_spare(&self, service: &Service, attempt: &mut Attempt<'_>) {
        let check = attempt.check;
        let Some(probe) = service.of_every_address() else { return };
        let chosen = self.with_memory(check, |of| of.spares.choose(&attempt.details.measurement));
        let Some(address) = chosen else { return };
        let tested = spares::test(probe, address, attempt).await;
        let measurement = &mut attempt.details.measurement;
        self.note_certificate(check, &tested.details, &measurement.found);
        let counts = self.with_memory(check, |memory| {
            memory.spares.record(&tested, measurement);
            memory.spares.has_family(address)
        });
        if let Some(failure) = tested.failure.filter(|_| counts) {
            let why =
                format!("{address}: {}", tested.reason.as_deref().unwrap_or(failure.as_str()));
            self.warnings.warn(check, "a check is failing at one of its addresses", &why);
        }
    }

    /// Logs an error that needs an explanation. `None` if the error isn't the service's fault.
    fn report_error(&self, check: &ServiceCheck, error: &MeasureError) -> Option<CheckReport> {
        match error {
            MeasureError::Explained(_, why) => self.warnings.warn(check, "a check is failing", why),
            MeasureError::Tls { reason, cause, .. } => {
                self.warnings.warn(check, "a check is failing", &format!("{reason} ({cause})"));
            }
            MeasureError::PingForbidden => warnings::ping_forbidden(),
            MeasureError::Misconfigured(why) => {
                self.warnings.warn(check, "a check can't run; fix its --check setting", why);
            }
            MeasureError::Failed(_) | MeasureError::NotTried | MeasureError::RateLimited => {}
        }
        error.failure().map(fails)
    }
}

/// Why a check has failed or has no result, for the other bots.
fn public_reason<'a>(check: &ServiceCheck, outcome: &'a Outcome) -> Option<&'a str> {
    match (outcome.as_ref().err()?, check.kind()) {
        (MeasureError::NotTried, CheckKind::Closed) => Some("name not resolved, or no route"),
        (MeasureError::RateLimited, CheckKind::Http) => {
            Some("rate-limited with status 429, so it may need a longer interval")
        }
        (error, _) => error.public_reason(),
    }
}

/// Runs on a blocking thread, because a router may have a million routes.
async fn read_host() -> HostConfig {
    tokio::task::spawn_blocking(HostConfig::read).await.unwrap_or_default()
}

#[cfg(test)]
mod tests;
