//! Decides which incidents a receiver gets, how severe they are for it, and when their alerts end.
//!
//! An incident shows a fault as soon as it is certain. People get a message only about one that
//! lasts or repeats, and they get it once.

use std::ops::Range;
use std::time::Duration;

use canary_core::Wall;
use canary_insight::harm::{Activity, Harm, REPEATS_MIN};
use canary_insight::limits::{CLOSE_AFTER_MAX, RECOVERY_TIME, REPAIR_KNOWN_WITHIN};
use canary_insight::{Course, IncidentState, Severity};

use super::limits::RECOVERY_TIME_MAX;

/// How a receiver treats several messages with one id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiverKind {
    /// It shows each, as a chat does.
    Chat,
    /// It wakes a person once, as a pager does.
    Pager,
    /// It merges them, and ends an alert that is not repeated, as Alertmanager does.
    Alertmanager,
}

/// The incidents that one receiver wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlertFilter {
    /// Less severe incidents get no alert, until they become so severe.
    pub severity_min: Severity,
    /// A fault gets an alert only if it still lasts so long after it began, or repeats. With zero,
    /// each alert opens and ends with its incident.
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

    /// The severity that an alert about an incident has now. `None` if it is too early for one.
    pub(crate) fn severity(&self, incident: &IncidentState) -> Option<Severity> {
        self.has_lasted(incident).then_some(incident.severity).max(self.flapping_severity(incident))
    }

    /// Whether it gets an incident that could not be sent while it lasted. That is only a warning,
    /// unless the receiver wants all at once.
    pub(crate) fn wants_late_reports(&self) -> bool {
        self.severity_min == Severity::Warning || self.is_at_once()
    }

    /// Whether the fault, or its latest outage, has lasted for the wait.
    pub(crate) fn has_lasted(&self, incident: &IncidentState) -> bool {
        self.time_left(incident).is_zero()
    }

    /// How much longer it must last for that.
    pub(crate) fn time_left(&self, incident: &IncidentState) -> Duration {
        let began = match (incident.course, incident.outages.last()) {
            (Course::Setup, _) => return Duration::ZERO,
            (Course::Outage, Some(latest)) => latest.start,
            (Course::Outage | Course::Impairment, _) => incident.since,
        };
        self.wait.saturating_sub(incident.last_sign.since(began))
    }

    pub(crate) fn flapping_severity(&self, incident: &IncidentState) -> Option<Severity> {
        let is_critical = Harm::of_outages(self.flapping(incident)?).is_critical();
        Some(if is_critical { incident.severity } else { Severity::Warning })
    }

    /// The outages of an incident that were too short for an alert, if they repeat.
    pub(crate) fn flapping(&self, incident: &IncidentState) -> Option<Activity> {
        let all = incident.outages.iter();
        let short: Vec<_> =
            all.filter(|outage| length(outage) < self.wait + REPAIR_KNOWN_WITHIN).collect();
        let span = short.last()?.end.since(short.first()?.start);
        // Older outages are forgotten, so a long wait would never be over.
        let has_lasted = span >= self.wait.min(RECOVERY_TIME_MAX);
        let is_flapping = !self.is_at_once() && short.len() >= REPEATS_MIN && has_lasted;
        let active = short.iter().copied().map(length).sum();
        is_flapping.then_some(Activity { active, span, episodes: short.len() as u32 })
    }

    /// Whether each incident has an alert of its own, which ends with it.
    pub(crate) fn is_at_once(&self) -> bool {
        self.wait.is_zero()
    }

    /// How long the pairs of an incident must be healthy before its alert ends. A fault that comes
    /// in waves may return, so its alert waits for as long as it has lasted.
    pub(crate) fn quiet_time(&self, incident: &IncidentState) -> Duration {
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
