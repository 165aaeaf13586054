//! Logs warnings about checks, without flooding the log.

use std::collections::BTreeMap;
use std::sync::Mutex;

use canary_core::ServiceCheck;
use canary_net::LogThrottle;

use super::plan::Plan;
use super::problem::PING_FORBIDDEN;
use super::setting::MYSQL_WARNING;

#[derive(Debug, Default)]
pub(super) struct Warnings(Mutex<BTreeMap<ServiceCheck, Logged>>);

#[derive(Debug, Default)]
struct Logged {
    throttle: LogThrottle,
    has_seen_mysql: bool,
}

impl Warnings {
    /// Logs at most one warning a minute for each check.
    pub(super) fn warn(&self, check: &ServiceCheck, what: &str, why: &str) {
        if canary_net::lock(&self.0).entry(check.clone()).or_default().throttle.allows().is_some() {
            tracing::warn!(%check, why, "{what}");
        }
    }

    /// Warns the first time that a check turns out to connect to MySQL.
    pub(super) fn mysql(&self, check: &ServiceCheck) {
        let mut all = canary_net::lock(&self.0);
        let logged = all.entry(check.clone()).or_default();
        if !std::mem::replace(&mut logged.has_seen_mysql, true) {
            drop(all);
            self.warn(check, "a check may get this host locked out", MYSQL_WARNING);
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
