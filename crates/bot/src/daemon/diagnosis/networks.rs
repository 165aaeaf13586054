//! Analyses the further networks of a bot, and adds their incidents to its report.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_core::Snapshot;
use canary_insight::networks::{Assessed, Main, Merger, Network};
use canary_insight::roll::{self, Part};
use canary_insight::silences::Silence;
use canary_insight::{Assessment, NetworkState};
use canary_node::Reader;

use super::reports::{Explained, Reports};
use crate::daemon::networks::Further;
use crate::daemon::silences::Maintenance;

/// The further networks of one bot.
pub(super) struct Networks {
    all: Vec<(Further, Option<Measured>)>,
    merger: Merger,
    published: Vec<Part>,
}

/// A network in which this host takes part.
struct Measured {
    reader: Reader,
    network: Network,
    reports: Reports,
}

impl Networks {
    /// Also returns the reports of each network.
    pub(super) fn new(
        further: Vec<Further>,
        snapshot: &Snapshot,
        report: &Assessment,
        maintenance: &Arc<Mutex<Maintenance>>,
    ) -> (Self, Vec<(Further, Option<Explained>)>) {
        let (mut all, mut readable) = (Vec::new(), Vec::new());
        for one in further {
            let start = |reader: Reader| {
                let mut network = Network::new(&one.network.name);
                let first = network.assess(&reader.snapshot(), Main { snapshot, report }, &[]);
                let (reports, explained) = Reports::new(first, maintenance);
                (Measured { reader, network, reports }, explained)
            };
            let (measured, explained) = one.reader.clone().map(start).unzip();
            all.push((one.clone(), measured));
            readable.push((one, explained));
        }
        (Self { all, merger: Merger::default(), published: Vec::new() }, readable)
    }

    /// Makes the `report` of the main network that of all networks.
    pub(super) fn follow(
        &mut self,
        reader: &Reader,
        snapshot: &Snapshot,
        report: &mut Assessment,
        silences: impl FnOnce() -> Vec<Silence>,
        pause: Duration,
    ) {
        if self.all.is_empty() {
            return;
        }
        let (silences, mut further) = (silences(), Vec::new());
        for (one, measured) in &mut self.all {
            let Some(Measured { reader, network, reports }) = measured else { continue };
            let own = reader.snapshot();
            if let Some(former) = reports.take_former() {
                network.resume(former, own.now);
            }
            let report = network.assess(&own, Main { snapshot, report }, &silences);
            further.push(Assessed { name: one.network.name.clone(), snapshot: own, report });
        }
        self.merger.merge(report, snapshot, &mut further);
        for (one, _) in &self.all {
            let assessed = further.iter().find(|assessed| assessed.name == one.network.name);
            if !one.is_main {
                let own = assessed.map(|assessed| &*assessed.snapshot);
                roll::follow_others(&one.network.name, snapshot, own, report);
            }
            report.networks.push(state(one, assessed, snapshot));
        }
        let parts: Vec<_> =
            further.iter().map(|of| Part::new(&of.name, &of.snapshot, report)).collect();
        let measured = self.all.iter().filter_map(|(_, measured)| measured.as_ref());
        for (Measured { network, reports, .. }, mut assessed) in measured.zip(further) {
            assessed.report.networks.clone_from(&report.networks);
            reports.publish(assessed.report, network.pulse(), pause);
        }
        if parts != self.published
            && Part::pack(&parts).is_some_and(|entry| reader.publish_entry(entry, true))
        {
            self.published = parts;
        }
    }
}

fn state(further: &Further, assessed: Option<&Assessed>, main: &Snapshot) -> NetworkState {
    let (name, prefix) = (further.network.name.clone(), further.network.prefix.to_string());
    let (own, summary) = match assessed {
        Some(assessed) => (Some(&*assessed.snapshot), assessed.report.verdict.clone()),
        None if further.is_main => (Some(main), format!("The network {name} is the main one.")),
        None => {
            (None, format!("This host has no address in {prefix}, and takes no part in {name}."))
        }
    };
    NetworkState {
        name,
        prefix,
        address: own.map(|own| own.me.target.host().to_owned()),
        is_green: assessed.is_none_or(|assessed| assessed.report.is_green),
        summary,
    }
}
