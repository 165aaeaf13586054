//! Assesses the further networks of a bot, and adds their incidents to its assessment.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{Now, Snapshot, Wall};

use super::networks::{Assessed, Main, Merger, Network};
use crate::conclude::silences::Silence;
use crate::find::roll::{self, Part};
use crate::types::assessment::{Assessment, NetworkState, NetworkView};
use crate::types::incident::Id;
use crate::types::output::{Latest, Output};

/// One further network, as the settings of a bot have it.
#[derive(Clone, Debug)]
pub struct NetworkSetting {
    /// Its name.
    pub name: String,
    /// Its prefix, as people write it.
    pub prefix: String,
    /// Whether the main network stands for it.
    pub is_main: bool,
}

/// The further networks of one bot.
#[derive(Debug)]
pub(super) struct Networks {
    all: Vec<(NetworkSetting, Network)>,
    merger: Merger,
    published: Latest<Vec<Part>>,
}

impl Networks {
    pub(super) fn new(settings: Vec<NetworkSetting>) -> Self {
        let mut all = Vec::new();
        for setting in settings {
            let network = Network::new(&setting.name);
            all.push((setting, network));
        }
        Self { all, merger: Merger::default(), published: Latest::default() }
    }

    pub(super) fn resume(&mut self, name: &str, open: BTreeMap<Id, Wall>, now: Now) {
        if let Some((_, network)) = self.all.iter_mut().find(|(one, _)| one.name == name) {
            network.resume(open, now);
        }
    }

    /// Makes the `report` of the main network that of all networks. Returns the view of each network
    /// that has a snapshot.
    pub(super) fn observe(
        &mut self,
        snapshot: &Snapshot,
        snapshots: &BTreeMap<String, Arc<Snapshot>>,
        report: &mut Assessment,
        silences: &[Silence],
        outputs: &mut Vec<Output>,
    ) -> BTreeMap<String, NetworkView> {
        let mut views = BTreeMap::new();
        if self.all.is_empty() {
            return views;
        }
        let mut further = Vec::new();
        let mut pulses = Vec::new();
        for (one, network) in &mut self.all {
            let Some(own) = snapshots.get(&one.name).cloned() else { continue };
            let report = network.assess(&own, Main { snapshot, report }, silences);
            further.push(Assessed { name: one.name.clone(), snapshot: own, report });
            pulses.push(network.pulse());
        }
        self.merger.merge(report, snapshot, &mut further);
        for (one, _) in &self.all {
            let assessed = further.iter().find(|assessed| assessed.name == one.name);
            if !one.is_main {
                let own = assessed.map(|assessed| &*assessed.snapshot);
                roll::follow_others(&one.name, snapshot, own, report);
            }
            report.networks.push(state(one, assessed, snapshot));
        }
        let parts = further.iter().map(|of| Part::new(&of.name, &of.snapshot, report)).collect();
        if self.published.replace(parts) {
            outputs.extend(Output::entry(Part::pack(self.published.value()), true));
        }
        for (mut assessed, pulse) in further.into_iter().zip(pulses) {
            assessed.report.networks.clone_from(&report.networks);
            views.insert(
                assessed.name,
                NetworkView { assessment: Arc::new(assessed.report), pulse },
            );
        }
        views
    }
}

fn state(setting: &NetworkSetting, assessed: Option<&Assessed>, main: &Snapshot) -> NetworkState {
    let NetworkSetting { name, prefix, is_main } = setting.clone();
    let (own, summary) = match assessed {
        Some(assessed) => (Some(&*assessed.snapshot), assessed.report.verdict.clone()),
        None if is_main => (Some(main), format!("The network {name} is the main one.")),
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
