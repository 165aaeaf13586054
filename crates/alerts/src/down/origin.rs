//! Decides whether a check only fails because of a critical incident about something else.

use canary_core::limits::NEIGHBOUR_KEPT_MAX;
use canary_core::{CheckKind, Now, ServiceCheck, Time, Wall};
use canary_insight::clock::{advanced, wall};
use canary_insight::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX};
use canary_insight::service_check::{grown_at, loss_times};
use canary_insight::{Course, Severity};

use super::Inputs;

/// Why a check fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Own,
    /// The check has no incident of its own, and started failing along with a critical one.
    Consequence,
    /// Like `Consequence`, but this silence covers the incident.
    Silenced(String),
    /// This bot started during a critical incident, and has never seen the check work.
    Unknown,
}

/// How a check started failing.
#[derive(Clone, Copy)]
pub(crate) struct Onset {
    pub(crate) began: Time,
    /// When the check last succeeded from a host where it now fails.
    pub(crate) worked_at: Option<Time>,
    /// Whether this bot has ever seen the check work in this zone.
    pub(crate) has_worked: bool,
}

/// A critical incident that may break the path to a service.
struct Cause {
    since: Wall,
    /// The incident can't explain a failure that started before this.
    earliest: Wall,
    /// When the incident's outages started or spread.
    growths: Vec<Wall>,
    silence: Option<String>,
}

/// The open incidents that may explain a failing check.
pub(crate) struct Causes<'a> {
    causes: Vec<Cause>,
    /// The checks that have an incident of their own.
    diagnosed: Vec<&'a ServiceCheck>,
    now: Now,
}

impl<'a> Causes<'a> {
    pub(crate) fn new(Inputs { main, assessment, .. }: Inputs<'a>) -> Self {
        let now = advanced(assessment.now, main.now.time);
        let mut causes = Vec::new();
        for incident in &assessment.open {
            // A single dead host doesn't break the other hosts' paths to a service.
            let is_one_host = incident.kind.is_down() && incident.pairs.sources.len() > 1;
            let is_fault =
                incident.severity == Severity::Critical && incident.course != Course::Setup;
            if is_fault && !is_one_host {
                let mut growths = loss_times(&incident.pairs, main, now);
                // A host's last sign of life dates a partition. Other faults have less precise starts.
                let earliest = match growths.iter().min() {
                    Some(first) => incident.since.min(*first).back(CHECK_ATTEMPT),
                    None => incident.since.back(CHECKS_MISSING_MAX),
                };
                growths.extend(incident.outages.iter().map(|outage| outage.start));
                causes.push(Cause {
                    since: incident.since,
                    earliest,
                    growths,
                    silence: incident.silence.clone(),
                });
            }
        }
        let diagnosed = assessment.open.iter().flat_map(|incident| &incident.checks).collect();
        Self { causes, diagnosed, now }
    }

    /// A cause only explains failures that started along with it.
    pub(crate) fn origin(&self, check: &ServiceCheck, onset: Onset) -> Origin {
        if self.diagnosed.contains(&check) {
            return Origin::Own;
        }
        // A dead gateway appears to work for as long as the kernel caches its address.
        let mut shows_within = CHECKS_MISSING_MAX;
        if check.kind() == CheckKind::Gateway {
            shows_within += NEIGHBOUR_KEPT_MAX;
        }
        let began = wall(onset.began, self.now);
        let worked_at = onset.worked_at.map(|at| wall(at, self.now)).unwrap_or_default();
        let mut origin = Origin::Own;
        for cause in &self.causes {
            let grown_at = grown_at(&cause.growths, cause.since, began);
            let is_older = began < cause.earliest;
            let is_later = began.since(grown_at) > shows_within;
            let has_worked_since = worked_at.since(grown_at) > CHECK_ATTEMPT;
            if is_older || has_worked_since || is_later && onset.has_worked {
                continue;
            }
            match &cause.silence {
                Some(silence) => origin = Origin::Silenced(silence.clone()),
                None if !is_later => return Origin::Consequence,
                None if origin == Origin::Own => origin = Origin::Unknown,
                None => {}
            }
        }
        origin
    }
}
