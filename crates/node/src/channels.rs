//! Messages between the parts of a bot.

use std::sync::Arc;

use canary_core::{
    Core, MemberList, NodeName, NotRemoved, PendingJoin, PlannedCheck, Record, Response, RowEntry,
    SentAlerts,
};
use tokio::sync::oneshot;

use crate::discovery::Discovery;
use crate::impostor::Impostor;

/// A message to the driver.
#[derive(Debug)]
pub(crate) enum Command {
    /// Discovery has a new result.
    Discovered(Discovery),
    /// Old bots at these addresses do not admit this bot.
    Pending(Vec<PendingJoin>),
    /// The members that this bot stored before it was restarted.
    Stored(MemberList),
    /// The same, if it had another name then.
    StoredBeforeRename(MemberList),
    /// The nodes of an additional network, as the main mesh lists them.
    Roll(Vec<Arc<Record>>),
    /// An operator removes a dead node.
    Remove { name: NodeName, by: String, reply: oneshot::Sender<Result<(), NotRemoved>> },
    /// A user asks for the route from one node to another.
    FindRoute {
        source: NodeName,
        target: NodeName,
        reply: oneshot::Sender<Result<Response, Impostor>>,
    },
    /// The receiver of alerts has these.
    SentAlerts(Option<SentAlerts>),
    /// New reachability rules.
    Rules(canary_core::reach::Rules),
    /// New labels of the checks.
    CheckLabels(canary_core::CheckLabels),
    /// Which checks are forms of each other.
    CheckEdits(Arc<canary_core::CheckEdits>),
    /// Data for the own row.
    Publish { entry: RowEntry, is_urgent: bool },
    /// Begin, change or end the search for a lossy link.
    Search(Option<canary_core::SearchOrder>),
    /// The services outside the mesh that this bot measures.
    PlannedChecks(Vec<PlannedCheck>),
    /// Their baselines from the previous run.
    Baselines(canary_core::check_path::StoredBaselines),
    /// Leave the mesh.
    Leave,
}

/// This bot's record, and the one that it identifies with. While another node holds its name, the
/// second one is the record of that node.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) me: Arc<Record>,
    pub(crate) introduction: Arc<Record>,
}

impl Identity {
    pub(crate) fn of(core: &Core) -> Self {
        Self { me: Arc::clone(core.record()), introduction: core.introduction() }
    }

    pub(crate) fn differs(&self, other: &Self) -> bool {
        !Arc::ptr_eq(&self.me, &other.me) || !Arc::ptr_eq(&self.introduction, &other.introduction)
    }
}

/// Why a bot ended.
#[derive(Clone, Debug)]
pub enum End {
    /// It left the mesh.
    Left,
    /// When it started, a living node already had its name.
    NameTaken(Arc<Record>),
    /// It ended because of an internal error.
    Failed,
}
