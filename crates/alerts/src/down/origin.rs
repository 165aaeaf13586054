//! Decides whether a check only fails because of a critical incident about something else.

use canary_core::limits::NEIGHBOUR_KEPT_MAX;
use canary_core::{CheckKind, Now, ServiceCheck, Time, Wall};
use canary_insight::clock::{advanced, wall};
use canary_insight::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX};
use canary_insight::service_check::{grown_at, loss_times};
use canary_insight::{Course, Severity, blame};

use super::Inputs;

/// Why a check fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Own,
    /// It has no incident of its own, and began to fail with a critical one.
    Consequence,
    /// The same with an incident under this silence.
    Silenced(String),
    /// This bot has started during such an incident, and has never seen the check work.
    Unknown,
}

/// How a check began to fail.
#[derive(Clone, Copy)]
pub(crate) struct Onset {
    pub(crate) began: Time,
    /// When it last answered a host for which it fails now.
    pub(crate) worked_at: Option<Time>,
    /// Whether this bot has ever seen it work in this zone.
    pub(crate) has_worked: bool,
}

/// A critical incident that may break the path to a service.
struct Cause {
    since: Wall,
    /// It explains no failure that began before this.
    earliest: Wall,
    /// When its outages began or grew.
    growths: Vec<Wall>,
    silence: Option<String>,
}

/// The open incidents.
pub(crate) struct Causes<'a> {
    causes: Vec<Cause>,
    /// The checks that have one.
    diagnosed: Vec<&'a ServiceCheck>,
    now: Now,
}

impl<'a> Causes<'a> {
    pub(crate) fn new(Inputs { main, assessment, .. }: Inputs<'a>) -> Self {
        let now = advanced(assessment.now, main.now.time);
        let mut causes = Vec::new();
        for incident in &assessment.open {
            // One dead host among others breaks no path to a service.
            let is_one_host =
                blame::is_node_down(incident.kind) && incident.pairs.sources.len() > 1;
            let is_fault =
                incident.severity == Severity::Critical && incident.course != Course::Setup;
            if is_fault && !is_one_host {
                let mut growths = loss_times(&incident.pairs, main, now);
                // The last sign of a host dates a cut. The begin of any other fault is less exact.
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

    /// A cause explains only what began with it.
    pub(crate) fn origin(&self, check: &ServiceCheck, onset: Onset) -> Origin {
        if self.diagnosed.contains(&check) {
            return Origin::Own;
        }
        // A dead gateway counts as working while the kernel remembers its address.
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
