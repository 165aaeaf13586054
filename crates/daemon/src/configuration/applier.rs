//! Gives each part of a running bot its share of the configuration.

use std::sync::Arc;

use canary_config::entries::Entries;
use canary_config::local::Local;
use canary_config::merge::Merged;
use canary_core::Record;
use canary_delivery::alerts::{Destinations, receivers_digest};
use canary_insight::Assignments;
use canary_mesh_file::Revision;
use canary_net::Live;
use canary_node::{CheckSetting, Reader};

use crate::outbound::Outbound;

/// The parts of a bot that take entries.
pub(super) struct Applier {
    pub(super) main: Reader,
    pub(super) additional: Vec<Reader>,
    pub(super) outbound: Outbound,
    pub(super) destinations: Live<Destinations>,
}

/// What is left to know once the entries are in force.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    /// See [`Merged::local_checks`].
    pub(crate) local_checks: u32,
    pub(crate) has_named_checks: bool,
    /// A digest of all receivers.
    pub(crate) receivers: u32,
    pub(super) assignments: Arc<Assignments>,
    pub(super) overridden: Vec<String>,
    pub(super) problems: Vec<String>,
}

impl Applier {
    /// Each part keeps the state of the entries that stay. This may read the system's CAs.
    pub(super) async fn apply(
        &self,
        local: &Local,
        revision: Option<&Revision>,
        me: &Record,
    ) -> Applied {
        let mesh = revision.map(|revision| Entries::of(revision.document(), Some(me)));
        let own = local.entries(&self.outbound.credentials);
        let mut merged = Merged::new(own, mesh.unwrap_or_default(), Some(me));
        for window in &mut merged.windows {
            window.applied_at = revision.map(|of| of.header().signed_at).unwrap_or_default();
        }
        if revision.is_some_and(Revision::has_later_settings) {
            let problem =
                "skipping settings in the mesh file that need a later release; upgrade this bot";
            merged.problems.push(problem.to_owned());
        }
        let destinations = self.outbound.destinations(&mut merged);
        let applied = Applied {
            local_checks: merged.local_checks,
            has_named_checks: merged.checks.iter().any(|check| !check.is_host()),
            receivers: receivers_digest(destinations.receivers.as_ref()),
            assignments: Arc::new(assignments(&merged.other_checks)),
            overridden: merged.overridden,
            problems: merged.problems,
        };
        for reader in [&self.main].into_iter().chain(&self.additional) {
            reader.set_rules(merged.rules.clone()).await;
        }
        self.main.set_check_labels(merged.check_labels).await;
        self.main.set_checks(merged.checks);
        self.destinations.swap(destinations);
        applied
    }
}

/// `host` stands for checks that a node discovers, which go when that node does.
fn assignments(checks: &[CheckSetting]) -> Assignments {
    let mut all = Assignments::new();
    for setting in checks.iter().filter(|setting| !setting.is_host()) {
        all.entry(setting.from().to_vec()).or_default().push(setting.check().clone());
    }
    all
}
