//! The diagnosis of all networks of one bot.
//!
//! A search can take seconds. So the observer shares no state with the monitor of `canary-alerts`,
//! which goes on sending alerts and answering questions in that time.

mod losses;
pub mod networks;
mod publisher;

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{Now, SearchOrder, Snapshot, Wall};

pub use self::losses::BASELINE_LOSS_FILE;
use self::losses::LossList;
use self::networks::{NetworkSetting, Networks};
use self::publisher::{Listing, Publisher};
use crate::conclude::silences::Silence;
use crate::find::networks::MainNetwork;
use crate::find::published;
use crate::find::pulse::baseline_loss::BaselineLoss;
use crate::find::unassigned::Assignments;
use crate::insight::{Insight, Surroundings};
use crate::types::assessment::NetworkView;
use crate::types::incident::Id;
use crate::types::output::Output;

/// The result of one observation.
#[derive(Clone, Debug)]
pub struct Observation {
    /// The main network. Its assessment also has the incidents of the others.
    pub main: NetworkView,
    /// Each additional network in which this host takes part, by its name.
    pub additional: BTreeMap<String, NetworkView>,
}

/// The input of an observation that comes from the monitor.
#[derive(Debug)]
pub struct ObserverInput {
    /// The silences of the main network.
    pub silences: Vec<Silence>,
    /// The checks that only other nodes run.
    pub assignments: Arc<Assignments>,
    /// State from the previous run that the observer hasn't got yet.
    pub restored: Vec<Restored>,
}

/// State of the previous run of the bot.
#[derive(Debug)]
pub struct Restored(RestoredState);

#[derive(Debug)]
enum RestoredState {
    BaselineLoss(BaselineLoss),
    Incidents { network: Option<String>, open: BTreeMap<Id, Wall>, at: Now },
}

impl Restored {
    /// Reads the text of [`BASELINE_LOSS_FILE`]. `None` if it's damaged.
    pub fn baseline_loss(text: &str) -> Option<Self> {
        LossList::read(text).map(|baseline| Self(RestoredState::BaselineLoss(baseline)))
    }

    /// See [`Insight::resume`]. `network` is `None` for the main one.
    pub fn incidents(network: Option<&str>, open: BTreeMap<Id, Wall>, at: Now) -> Self {
        Self(RestoredState::Incidents { network: network.map(str::to_owned), open, at })
    }
}

/// An observation that the monitor has not taken yet.
#[derive(Debug)]
pub struct ObserverOutput {
    /// What it found.
    pub observation: Observation,
    /// What the bot has to publish or store as a result.
    pub outputs: Vec<Output>,
}

/// Finds the problems of all networks.
#[derive(Debug)]
pub struct Observer {
    insight: Insight,
    networks: Networks,
    publisher: Publisher,
    losses: LossList,
    /// The latest order for each network. `None` stands for the main one.
    searches: BTreeMap<Option<String>, Option<SearchOrder>>,
}

impl Observer {
    /// Creates an instance that has seen no snapshot.
    pub fn new(networks: Vec<NetworkSetting>) -> Self {
        Self {
            insight: Insight::new(),
            networks: Networks::new(networks),
            publisher: Publisher::default(),
            losses: LossList::default(),
            searches: BTreeMap::new(),
        }
    }

    /// `additional` has the snapshot of each additional network in which this host takes part.
    pub fn observe(
        &mut self,
        ObserverInput { silences, assignments, restored }: ObserverInput,
        main: &Snapshot,
        additional: &BTreeMap<String, Arc<Snapshot>>,
    ) -> ObserverOutput {
        for state in restored {
            self.restore(state);
        }
        let published = published::read(main, self.insight.corrected(main.now));
        let around = Surroundings {
            silences: &silences,
            assignments: Some(&assignments),
            published: &published,
            ..Surroundings::default()
        };
        let before = MainNetwork { snapshot: main, tracker: self.insight.tracker(), present: &[] };
        let measured = self.networks.assess(additional, before, around);
        let around =
            Surroundings { names: &self.networks.names(), additional: &measured, ..around };
        let mut assessment = self.insight.assess_main(main, around);
        assessment.networks = self.networks.states(&measured, main);

        let mut own: Vec<_> = assessment.open.iter().map(|incident| &**incident).collect();
        own.retain(|one| self.insight.tracker().taken_over().all(|taken| taken.id != one.id));
        let mut outputs = Vec::from_iter(self.networks.publish(&measured, &own));
        outputs.extend(self.publisher.update(Listing {
            own: &own,
            others: &published,
            additional: &measured,
            snapshot: main,
            now: assessment.now,
        }));
        let additional = self.networks.views(measured, &assessment.networks);
        self.losses.write(self.insight.baseline_loss(), main.now.time, &mut outputs);
        self.order_searches(&mut outputs);
        let main = NetworkView { assessment: Arc::new(assessment), pulse: self.insight.pulse() };
        ObserverOutput { observation: Observation { main, additional }, outputs }
    }

    fn restore(&mut self, Restored(state): Restored) {
        match state {
            RestoredState::BaselineLoss(baseline) => *self.insight.baseline_loss() = baseline,
            RestoredState::Incidents { network: None, open, at } => self.insight.resume(open, at),
            RestoredState::Incidents { network: Some(name), open, at } => {
                self.networks.resume(&name, open, at);
            }
        }
    }

    /// Passes on the orders that have changed.
    fn order_searches(&mut self, outputs: &mut Vec<Output>) {
        let additional =
            self.networks.insights().map(|(name, insight)| (Some(name.clone()), insight));
        for (network, insight) in additional.chain([(None, &self.insight)]) {
            let order = insight.search_order().cloned();
            if self.searches.insert(network.clone(), order.clone()).flatten() != order {
                outputs.push(Output::Search { network, order });
            }
        }
    }
}
