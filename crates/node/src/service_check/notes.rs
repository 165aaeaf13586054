//! Publishes what doesn't fit in a check's result: addresses, certificate lifetime, and why it failed.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use canary_core::{CheckNote, RowEntry, ServiceCheck};
use tokio::sync::mpsc;

use super::plan::Plan;
use super::probe::Details;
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
        let lifetime = details.certificate.map(|first| first.lifetime);
        own[0].lifetime = lifetime.or(before.first().and_then(|note| note.lifetime));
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
