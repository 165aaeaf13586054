//! Decides which incidents a receiver gets, at what severity, and when their alerts resolve.
//!
//! An incident opens as soon as a fault is certain. People are only notified of a fault that lasts
//! or repeats, and only once.

use std::ops::Range;
use std::time::Duration;

use canary_core::Wall;
use canary_insight::impact::{Activity, Impact, REPEATS_MIN};
use canary_insight::limits::{CLOSE_AFTER_MAX, RECOVERY_TIME, REPAIR_KNOWN_WITHIN};
use canary_insight::{Course, IncidentState, Severity};

use super::limits::RECOVERY_TIME_MAX;

/// How a receiver treats several notifications with the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiverKind {
    /// Shows every notification, as a chat does.
    Chat,
    /// Wakes someone up once, as a pager does.
    Pager,
    /// Merges the notifications, and resolves an alert that isn't repeated, as Alertmanager does.
    Alertmanager,
}

/// Which incidents one receiver wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlertFilter {
    /// Less severe incidents get no alert until they reach this severity.
    pub severity_min: Severity,
    /// A fault only gets an alert if it lasts this long, or repeats. With zero, each alert opens
    /// and resolves with its incident.
    pub wait: Duration,
}

impl Default for AlertFilter {
    /// Most networks find another route within half a minute.
    fn default() -> Self {
        Self { wait: Duration::from_secs(30), ..Self::AT_ONCE }
    }
}

impl AlertFilter {
    /// All incidents, without a wait.
    pub const AT_ONCE: Self = Self { severity_min: Severity::Warning, wait: Duration::ZERO };

    /// The current severity of an alert about the incident. `None` if it's too early for an alert.
    pub(crate) fn severity(&self, incident: &IncidentState) -> Option<Severity> {
        self.has_lasted(incident).then_some(incident.severity).max(self.flapping_severity(incident))
    }

    /// Whether the receiver gets incidents that couldn't be reported while they lasted, even if
    /// another receiver was paged. Such a report is only a warning, unless `wait` is zero.
    pub(crate) fn wants_late_reports(&self) -> bool {
        self.severity_min == Severity::Warning || self.is_at_once()
    }

    /// Whether the fault, or its latest outage, has lasted for `wait`.
    pub(crate) fn has_lasted(&self, incident: &IncidentState) -> bool {
        self.time_left(incident).is_zero()
    }

    /// How much longer the fault must last to reach `wait`.
    pub(crate) fn time_left(&self, incident: &IncidentState) -> Duration {
        let began = match (incident.course, incident.outages.last()) {
            (Course::Setup, _) => return Duration::ZERO,
            (Course::Outage, Some(latest)) => latest.start,
            (Course::Outage | Course::Impairment, _) => incident.since,
        };
        self.wait.saturating_sub(incident.last_sign.since(began))
    }

    pub(crate) fn flapping_severity(&self, incident: &IncidentState) -> Option<Severity> {
        let is_critical = Impact::of_outages(self.flapping(incident)?).is_critical();
        Some(if is_critical { incident.severity } else { Severity::Warning })
    }

    /// An incident's outages that were too short for an alert, if they repeat.
    pub(crate) fn flapping(&self, incident: &IncidentState) -> Option<Activity> {
        let all = incident.outages.iter();
        let short: Vec<_> =
            all.filter(|outage| length(outage) < self.wait + REPAIR_KNOWN_WITHIN).collect();
        let span = short.last()?.end.since(short.first()?.start);
        // Older outages are forgotten, so without a cap a long `wait` would never be reached.
        let has_lasted = span >= self.wait.min(RECOVERY_TIME_MAX);
        let is_flapping = !self.is_at_once() && short.len() >= REPEATS_MIN && has_lasted;
        let active = short.iter().copied().map(length).sum();
        is_flapping.then_some(Activity { active, span, episodes: short.len() as u32 })
    }

    /// Whether each incident has its own alert, which resolves with it.
    pub(crate) fn is_at_once(&self) -> bool {
        self.wait.is_zero()
    }

    /// How long an incident's paths must be healthy before its alert resolves. A fault that comes
    /// in waves may return, so its alert waits for as long as the fault has lasted.
    pub(crate) fn recovery_time(&self, incident: &IncidentState) -> Duration {
        let IncidentState { course, outages, last_sign, .. } = incident;
        if self.is_at_once() || *course == Course::Setup {
            return Duration::ZERO;
        }
        let mut waves = outages.chunk_by(|one, next| next.start.since(one.end) < CLOSE_AFTER_MAX);
        let lasted = if let Some(flapping) =
            self.flapping(incident).filter(|_| !self.has_lasted(incident))
        {
            flapping.span
        } else if let Some(close) = waves.next_back().filter(|close| close.len() >= REPEATS_MIN) {
            last_sign.since(close[0].start)
        } else if *course == Course::Impairment && incident.severity == Severity::Warning {
            last_sign.since(incident.since)
        } else {
            Duration::ZERO
        };
        lasted.clamp(RECOVERY_TIME, RECOVERY_TIME_MAX)
    }
}

fn length(outage: &Range<Wall>) -> Duration {
    outage.end.since(outage.start)
}
