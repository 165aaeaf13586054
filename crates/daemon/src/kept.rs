//! Follows facts about a bot that change rarely: the services of its host that have worked, which
//! its next run expects, and its addresses and the lifetime of its certificate, which other bots need.

use std::path::Path;
use std::time::Duration;

use canary_core::{CheckKind, RowEntry, ServiceCheck};
use canary_net::tls::{Facts, Set};
use canary_net::{Alarm, Live};
use canary_node::Reader;

use crate::published::Published;
use crate::small_files::SmallFiles;

const FILE: &str = "services";
/// Shorter than the time after which an expiring certificate becomes an incident.
const INTERVAL: Duration = Duration::from_secs(3);
/// The addresses are read once in so many intervals.
const ADDRESS_ROUNDS: u32 = 10;

/// The services that worked in the previous run.
pub(crate) fn worked(directory: Option<&Path>) -> Vec<ServiceCheck> {
    stored_services(&SmallFiles::new(directory))
}

fn stored_services(files: &SmallFiles) -> Vec<ServiceCheck> {
    files.read(FILE).lines().filter_map(|line| line.parse().ok()).collect()
}

/// Never returns.
pub(crate) async fn follow(reader: Reader, tls: Live<Set>, files: SmallFiles) {
    let mut stored = stored_services(&files);
    let mut addresses = Published::default();
    let mut certificate = Published::default();
    let mut alarm = Alarm::default();
    for round in (0..ADDRESS_ROUNDS).cycle() {
        if round == 0 {
            addresses.update(&reader, own_addresses(), false);
        }
        let lifetime = tls.get().own.as_ref().map(Facts::lifetime);
        certificate.update(&reader, lifetime.and_then(RowEntry::of_certificate), false);
        // A row lists a service of its host only after that has worked.
        let checks = reader.snapshot().own_row.as_ref().and_then(|row| row.checks());
        let listed = checks.unwrap_or_default().results.into_iter().map(|result| result.check);
        let kinds = [CheckKind::Gateway, CheckKind::NameServer, CheckKind::ApiServer];
        let listed: Vec<_> = listed.filter(|check| kinds.contains(&check.kind())).collect();
        if listed.iter().any(|check| !stored.contains(check)) {
            let text: String = listed.iter().map(|check| format!("{check}\n")).collect();
            files.write(FILE, text);
            stored = listed;
        }
        alarm.tick(INTERVAL).await;
    }
}

/// The kernel answers at once.
fn own_addresses() -> Option<RowEntry> {
    let own = canary_node::own_addresses().unwrap_or_default();
    let addresses: Vec<_> = own.iter().map(|own| own.network.addr()).collect();
    canary_core::addresses::entry(&addresses)
}
