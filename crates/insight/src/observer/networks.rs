//! The additional networks of a bot. Each has a diagnosis of its own, whose incidents are findings of
//! the main one (`find/networks.rs`).

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{Now, Snapshot, Wall};

use crate::conclude::declared::{self, State};
pub use crate::conclude::silences::networks::{only_in, silences_in};
use crate::find::networks::{MainNetwork, MeasuredNetwork};
use crate::find::roll::Participant;
use crate::find::roll::contact::Contact;
use crate::insight::{Insight, Surroundings};
use crate::types::assessment::{NetworkState, NetworkView};
use crate::types::incident::{Id, IncidentState};
use crate::types::output::{Latest, Output};
use crate::wording;

/// One additional network, as the settings of a bot have it.
#[derive(Clone, Debug)]
pub struct NetworkSetting {
    /// Its name.
    pub name: String,
    /// Its prefix, as people write it.
    pub prefix: String,
    /// Whether the main network stands for it.
    pub is_main: bool,
}

/// The additional networks of one bot.
#[derive(Debug)]
pub(super) struct Networks {
    settings: Vec<NetworkSetting>,
    insights: BTreeMap<String, Insight>,
    published: Latest<Vec<Participant>>,
}

impl Networks {
    pub(super) fn new(settings: Vec<NetworkSetting>) -> Self {
        let insights = settings.iter().map(|one| (one.name.clone(), Insight::new())).collect();
        Self { settings, insights, published: Latest::default() }
    }

    pub(super) fn resume(&mut self, name: &str, open: BTreeMap<Id, Wall>, now: Now) {
        if let Some(insight) = self.insights.get_mut(name) {
            let open = open.into_iter().map(|(id, since)| (id.translate(name), since));
            insight.resume(open.collect(), now);
        }
    }

    pub(super) fn insights(&self) -> impl Iterator<Item = (&String, &Insight)> {
        self.insights.iter()
    }

    /// The names of those for which the main network does not stand.
    pub(super) fn names(&self) -> Vec<&str> {
        self.settings.iter().filter(|one| !one.is_main).map(|one| one.name.as_str()).collect()
    }

    /// Finds the problems of each network that has a snapshot.
    pub(super) fn assess<'a>(
        &mut self,
        snapshots: &'a BTreeMap<String, Arc<Snapshot>>,
        main: MainNetwork<'_>,
        around: Surroundings<'_>,
    ) -> Vec<MeasuredNetwork<'a>> {
        let mut measured = Vec::new();
        for (name, snapshot) in snapshots {
            let Some(insight) = self.insights.get_mut(name) else { continue };
            let silences = &silences_in(name, around.silences);
            let assessment = insight.assess_additional(
                name,
                snapshot,
                main,
                Surroundings { silences, ..around },
            );
            let contact = Contact::of(snapshot);
            measured.push(MeasuredNetwork { name, snapshot, assessment, contact });
        }
        measured
    }

    /// The entry with this bot in each network, if it has changed. It has found the `own` incidents itself.
    pub(super) fn publish(
        &mut self,
        measured: &[MeasuredNetwork<'_>],
        own: &[&IncidentState],
    ) -> Option<Output> {
        let mut participants = Vec::new();
        for MeasuredNetwork { name, snapshot, contact, .. } in measured {
            let has_incident = own.iter().any(|one| one.network.as_deref() == Some(name));
            participants.push(Participant::new(name, snapshot, *contact, has_incident));
        }
        let is_urgent = Participant::is_news(&participants, self.published.value());
        if !self.published.replace(participants) {
            return None;
        }
        Output::entry(Participant::pack(self.published.value()), is_urgent)
    }

    /// Each network in brief.
    pub(super) fn states(
        &self,
        measured: &[MeasuredNetwork<'_>],
        main: &Snapshot,
    ) -> Vec<NetworkState> {
        let mut states = Vec::new();
        for NetworkSetting { name, prefix, is_main } in self.settings.iter().cloned() {
            let own = measured.iter().find(|own| own.name == name);
            let mut summary = match own {
                Some(own) => own.assessment.verdict.clone(),
                None if is_main => format!("The {name} network is the main one."),
                None => {
                    format!(
                        "This host has no address in {prefix}, so it isn't on the {name} network."
                    )
                }
            };
            let snapshot = own.map(|own| own.snapshot).or(is_main.then_some(main));
            let address = snapshot.map(|snapshot| snapshot.me.target.host().to_owned());
            let mut is_green = own.is_none_or(|own| own.assessment.is_green);
            let state =
                if is_main { State::Measured } else { declared::of_network(&name, &prefix, main) };
            if is_green && let State::NotTested(gap) = &state {
                is_green = false;
                summary = wording::declared::of_network(&name, gap);
            }
            let hidden = own.map(|own| own.assessment.reach.hidden.clone()).unwrap_or_default();
            states.push(NetworkState { name, prefix, address, is_green, summary, state, hidden });
        }
        states
    }

    /// The view of each network, by its name.
    pub(super) fn views(
        &self,
        measured: Vec<MeasuredNetwork<'_>>,
        states: &[NetworkState],
    ) -> BTreeMap<String, NetworkView> {
        let mut views = BTreeMap::new();
        for MeasuredNetwork { name, mut assessment, .. } in measured {
            assessment.networks = states.to_vec();
            let pulse = self.insights[name].pulse();
            views.insert(name.to_owned(), NetworkView { assessment: Arc::new(assessment), pulse });
        }
        views
    }
}
