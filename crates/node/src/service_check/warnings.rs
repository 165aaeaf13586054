//! Logs warnings about checks, without flooding the log.

use std::collections::BTreeMap;
use std::sync::Mutex;

use canary_core::ServiceCheck;
use canary_net::LogThrottle;

use super::plan::Plan;
use super::problem::PING_FORBIDDEN;

#[derive(Debug, Default)]
pub(super) struct Warnings(Mutex<BTreeMap<ServiceCheck, LogThrottle>>);

impl Warnings {
    /// Logs at most one warning a minute for each check.
    pub(super) fn warn(&self, check: &ServiceCheck, what: &str, why: &str) {
        if canary_net::lock(&self.0).entry(check.clone()).or_default().allows().is_some() {
            tracing::warn!(%check, why, "{what}");
        }
    }

    /// Forgets the checks that are no longer planned.
    pub(super) fn retain(&self, plan: &Plan) {
        canary_net::lock(&self.0).retain(|check, _| plan.services.contains_key(check));
    }
}

/// This affects every ping check, so they share one throttle.
pub(super) fn ping_forbidden() {
    static LINES: LogThrottle = LogThrottle::new();
    if LINES.allows().is_some() {
        tracing::warn!("ping checks can't run: {PING_FORBIDDEN}");
    }
}
