//! Publishes what doesn't fit in a check's result: addresses, certificate lifetime, and why it failed.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use canary_core::{CheckNote, Failure, RowEntry, ServiceCheck};
use tokio::sync::mpsc;

use super::Details;
use super::plan::Plan;
use super::problem::{MeasureError, PING_FORBIDDEN};
use super::service::Service;
use super::setting::Check;
use crate::channels::Command;

#[derive(Debug, Default)]
pub(super) struct Notes {
    by_check: Mutex<BTreeMap<ServiceCheck, Vec<CheckNote>>>,
    driver: OnceLock<mpsc::Sender<Command>>,
}

impl Notes {
    pub(super) fn publish_to(&self, driver: mpsc::Sender<Command>) {
        self.driver.get_or_init(|| driver);
    }

    /// Replaces the notes of one check, and publishes all notes if that changed anything.
    pub(super) fn update(&self, check: &ServiceCheck, reason: Option<&str>, details: &Details) {
        let mut notes = canary_net::lock(&self.by_check);
        let before = notes.remove(check).unwrap_or_default();
        let found = &details.measurement.found;
        let mut own = match found.is_empty() && !before.is_empty() {
            true => before.clone(),
            false => canary_core::addresses::notes(found.clone()),
        };
        // The row keeps the certificate's expiry until a failure is confirmed.
        own[0].lifetime = details.lifetime.or(before.first().and_then(|note| note.lifetime));
        own[0].reason = reason.map(str::to_owned);
        let is_new = own != before;
        notes.insert(check.clone(), own);
        let all = notes.iter().flat_map(|(check, own)| own.iter().map(move |note| (check, note)));
        if is_new
            && let Some((driver, entry)) = self.driver.get().zip(RowEntry::of_checks(all))
            && driver.try_send(Command::Publish { entry, is_urgent: false }).is_err()
        {
            // The driver is busy. With the old notes back, the next measurement tries again.
            notes.insert(check.clone(), before);
        }
    }

    /// Forgets the checks that are no longer planned.
    pub(super) fn retain(&self, plan: &Plan) {
        canary_net::lock(&self.by_check).retain(|check, _| plan.services.contains_key(check));
    }
}

/// The reason for an error, if it is safe to publish. Other error texts may contain secrets.
pub(super) fn public_reason<'a>(error: &'a MeasureError, service: &Service) -> Option<&'a str> {
    match (error, service) {
        (MeasureError::Explained(Failure::Tls | Failure::Protocol | Failure::Dns, why), _) => {
            why.split(" (").next()
        }
        (MeasureError::Explained(_, why), Service::Given(Check::Ping(_))) => Some(why.as_str()),
        (MeasureError::PingForbidden, _) => Some(PING_FORBIDDEN),
        (MeasureError::Misconfigured(_), _) => {
            Some("its address is not allowed, or its file cannot be read")
        }
        (MeasureError::NotTried, Service::Given(Check::Http(_))) => {
            Some("status 429, or the host has no free socket")
        }
        (MeasureError::NotTried, Service::Given(Check::Closed(_))) => {
            Some("name not resolved, or no route")
        }
        _ => None,
    }
}
