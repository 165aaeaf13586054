//! The result of one observation.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Now, ServiceCheck, Time, Wall};

use crate::types::facts::Hold;
use crate::types::facts::coverage::{Coverage, Sight};
use crate::types::facts::declared::State;
use crate::types::facts::pulse::View;
use crate::types::facts::reach::ReachState;
use crate::types::incident::{Culprit, Id, IncidentEvent, IncidentState, Kind, Pairs};

/// A costly search pauses the diagnosis for less than this.
const AGE_MAX: Duration = Duration::from_secs(180);

/// The problems that one observation found.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// When the snapshot was made.
    pub now: Now,
    /// The state of the mesh in one sentence.
    pub verdict: String,
    /// The incident with whose summary the verdict begins.
    pub quoted: Option<Id>,
    /// The silence that the verdict names, if all open incidents are planned.
    pub silence: Option<String>,
    /// Whether all nodes reach each other: every pair was measured in its latest turns and works,
    /// every target has admitted this bot, and there is no other problem.
    pub is_green: bool,
    /// Open incidents, the most severe first.
    pub open: Vec<Arc<IncidentState>>,
    /// Closed incidents, newest first.
    pub closed: Vec<Arc<IncidentState>>,
    /// Findings that are no incidents yet, the oldest first.
    pub waiting: Vec<WaitingFinding>,
    /// The failing checks that have no incident of their own, because another fault explains them.
    pub dependent_checks: Vec<DependentCheck>,
    /// Changes of incidents, oldest first.
    pub events: Vec<IncidentEvent>,
    /// How much of the mesh this bot sees.
    pub sight: Sight,
    /// How many pairs are measured, and why others are not.
    pub coverage: Coverage,
    /// The rules of this bot, and how far they are known to hold.
    pub reach: Arc<ReachState>,
    /// The additional network that it is about. `None` for the main network.
    pub network: Option<String>,
    /// All additional networks of this bot.
    pub networks: Vec<NetworkState>,
}

/// A check that only fails because of another fault, such as a DNS outage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DependentCheck {
    /// The check.
    pub check: ServiceCheck,
    /// The id that the incident of the other fault has, or will have.
    pub cause: Id,
}

/// All that one observation says about one network.
#[derive(Clone, Debug)]
pub struct NetworkView {
    /// Its incidents and its verdict.
    pub assessment: Arc<Assessment>,
    /// The breaks and facts of its pulse.
    pub pulse: Arc<View>,
}

/// One additional network in brief.
#[derive(Clone, Debug)]
pub struct NetworkState {
    /// Its name.
    pub name: String,
    /// Its prefix.
    pub prefix: String,
    /// The address of this host in it. `None` if it takes no part.
    pub address: Option<String>,
    /// Whether this bot knows of no problem in it.
    pub is_green: bool,
    /// Its state in one sentence.
    pub summary: String,
    /// How far the whole mesh measures it.
    pub state: State,
    /// The nodes to which only dead ones lead in it, sorted.
    pub hidden: Vec<NodeName>,
}

impl Assessment {
    /// Whether the next one is so late that the diagnosis probably hangs.
    pub fn is_outdated(&self, now: Time) -> bool {
        now.since(self.now.time) > AGE_MAX
    }

    /// The open incidents, and then the closed ones.
    pub fn incidents(&self) -> impl Iterator<Item = &Arc<IncidentState>> {
        self.open.iter().chain(&self.closed)
    }
}

/// A possible problem that is no incident yet. It may disappear without becoming one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingFinding {
    /// The id that its incident would have, if it opened now.
    pub id: Id,
    /// The kind of problem.
    pub kind: Kind,
    /// The node, path or address that it would blame.
    pub culprit: Culprit,
    /// The pairs that it would explain.
    pub pairs: Pairs,
    /// The checks of which it has found some requests to fail.
    pub checks_with_errors: Vec<ServiceCheck>,
    /// The additional network of these pairs, if it is listed among the findings of the main one.
    pub network: Option<String>,
    /// When this bot found it.
    pub found_at: Wall,
    /// Until when it is known to have lasted.
    pub last_sign: Wall,
    /// Why it waits. There is at least one reason.
    pub holds: Vec<Hold>,
}

impl WaitingFinding {
    /// Stands for an incident of an additional network.
    pub fn of(incident: &IncidentState) -> Self {
        Self {
            id: incident.id,
            kind: incident.kind,
            culprit: incident.culprit.clone(),
            pairs: incident.pairs.clone(),
            checks_with_errors: Vec::new(),
            network: None,
            found_at: incident.opened,
            last_sign: incident.last_sign,
            holds: vec![Hold::TooNew],
        }
    }

    /// The name of its kind, as in metrics and APIs.
    pub fn kind_name(&self) -> &'static str {
        self.kind.listed_name()
    }
}
