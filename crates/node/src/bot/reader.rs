//! Access to a running bot for other parts of the process.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use canary_core::check_path::StoredBaselines;
use canary_core::reach::Rules;
use canary_core::{
    CheckEdits, CheckLabels, Labels, MemberList, MemberView, NoTrace, NodeName, NotRemoved, Record,
    Response, Route, RowEntry, SearchOrder, SentAlerts, Snapshot,
};
use tokio::sync::{mpsc, oneshot, watch};

use crate::channels::Command;
use crate::clock;
use crate::discovery::Discovery;
use crate::driver::NodeStats;
use crate::history::{Historian, Mark, OperatorAction, Recall};
use crate::mesh_file::FileKeeper;
use crate::query::history::{RecallError, Recaller};
use crate::query::pair_details::{DescribeError, Described, Describer};
use crate::service_check::Checker;
use crate::service_check::setting::CheckSetting;

/// How long a user waits for a route. Each node on the way of the request has a shorter timeout.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(6);

/// Read access to a running bot. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Reader {
    pub(super) snapshot: watch::Receiver<Arc<Snapshot>>,
    pub(super) commands: mpsc::Sender<Command>,
    pub(super) stats: NodeStats,
    pub(super) describer: Describer,
    pub(super) recaller: Recaller,
    pub(super) checker: Arc<Checker>,
    pub(super) is_idle_test_due: Arc<AtomicBool>,
}

impl Reader {
    /// The latest snapshot.
    pub fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshot.borrow())
    }

    /// Time since the latest snapshot. If it is more than a few seconds, the bot is stuck.
    pub fn snapshot_age(&self) -> Duration {
        clock::now().time.since(self.snapshot.borrow().now.time)
    }

    /// Details of a pair that only its source node has. The bot requests them from that node over
    /// the mesh, or returns a result that is a moment old. For a pair whose source is this bot, use
    /// the snapshot.
    ///
    /// # Errors
    ///
    /// If the source is an old bot, if it did not answer, or if too many such requests
    /// are under way.
    pub async fn describe(
        &self,
        source: &MemberView,
        target: &NodeName,
    ) -> Result<Described, DescribeError> {
        let me = self.snapshot.borrow().me.instance;
        self.describer.describe(me, source, target).await
    }

    /// Whether the bot has ended. The latest snapshot stays available.
    pub fn is_over(&self) -> bool {
        self.snapshot.has_changed().is_err()
    }

    /// Sets the history that answers the requests of other bots. Only the first call has an effect.
    #[doc(hidden)]
    pub fn answer_from(&self, historian: Arc<dyn Historian>) {
        self.stats.service.answer_from(historian);
    }

    /// Requests recorded measurements from another bot. The answer is a segment of its history.
    ///
    /// # Errors
    ///
    /// If the bot has no history, or did not answer.
    #[doc(hidden)]
    pub async fn recall(
        &self,
        member: &MemberView,
        request: Recall,
    ) -> Result<Vec<u8>, RecallError> {
        let snapshot = self.snapshot();
        if snapshot.is_restricted {
            return Err(RecallError::Restricted(member.record.name.clone()));
        }
        self.recaller.recall(snapshot.me.instance, snapshot.now.time, member, request).await
    }

    /// Requests a summary from another bot. Both it and the `selection` are packed.
    ///
    /// # Errors
    ///
    /// If the bot has no summaries, or did not answer.
    #[doc(hidden)]
    pub async fn summarize(
        &self,
        member: &MemberView,
        selection: Vec<u8>,
    ) -> Result<Vec<u8>, RecallError> {
        let snapshot = self.snapshot();
        if snapshot.is_restricted {
            return Err(RecallError::Restricted(member.record.name.clone()));
        }
        let now = canary_net::clock::now();
        self.recaller.summarize(snapshot.me.instance, now, member, selection).await
    }

    /// Sends a mark to another bot.
    ///
    /// # Errors
    ///
    /// If the bot has no history, or did not answer.
    #[doc(hidden)]
    pub async fn mark(&self, member: &MemberView, mark: Mark) -> Result<(), RecallError> {
        let snapshot = self.snapshot();
        if snapshot.is_restricted {
            return Err(RecallError::Restricted(member.record.name.clone()));
        }
        self.recaller.mark(snapshot.me.instance, member, mark).await
    }

    /// Waits until another bot has an action on its disk. Returns false if it can't confirm that.
    #[doc(hidden)]
    pub async fn is_stored_by(&self, member: &MemberView, action: OperatorAction) -> bool {
        let snapshot = self.snapshot();
        !snapshot.is_restricted
            && self.recaller.store(snapshot.me.instance, member, action).await == Ok(true)
    }

    /// Finds the route from one node to another. The source traces it, which takes some seconds at
    /// most. If this bot does not reach the source, it asks through another node.
    ///
    /// # Errors
    ///
    /// If the source traces no routes, is busy, or did not answer.
    pub async fn route(&self, source: NodeName, target: NodeName) -> Result<Route, NoTrace> {
        let (reply, answer) = oneshot::channel();
        let command = Command::FindRoute { source, target, reply };
        self.commands.try_send(command).map_err(|_| NoTrace::Busy)?;
        match tokio::time::timeout(ROUTE_TIMEOUT, answer).await {
            Ok(Ok(Ok(Response::Route(route)))) => route.map(|route| *route),
            Ok(_) => Err(NoTrace::Failed("this bot is shutting down".to_owned())),
            Err(_) => Err(NoTrace::Failed("the request timed out".to_owned())),
        }
    }

    /// Removes a dead node from the mesh, on every bot: it is no longer reported as missing. `by`
    /// names the person or tool that removes it. If the node's bot runs again, the node returns.
    ///
    /// # Errors
    ///
    /// If there is no such node, or if it is alive.
    pub async fn remove(&self, name: NodeName, by: String) -> Result<(), NotRemoved> {
        let (reply, answer) = oneshot::channel();
        let command = Command::Remove { name, by, reply };
        self.commands.send(command).await.map_err(|_| NotRemoved::Busy)?;
        answer.await.unwrap_or(Err(NotRemoved::Busy))
    }

    /// Passes the members that this bot stored before it was restarted. A node that does not come
    /// back is then reported as missing, even if all bots were restarted at once. This call blocks
    /// its thread, which must not be one of the runtime.
    #[doc(hidden)]
    pub fn restore(&self, members: MemberList) {
        // If the driver has ended, nothing needs them.
        let _ = self.commands.blocking_send(Command::Stored(members));
    }

    /// Like [`Self::restore`], for members that this host stored under another name.
    #[doc(hidden)]
    pub fn restore_after_rename(&self, members: MemberList) {
        // If the driver has ended, nothing needs them.
        let _ = self.commands.blocking_send(Command::StoredBeforeRename(members));
    }

    /// Passes the baselines of the checks from the previous run. Returns false if the bot is too
    /// busy.
    #[doc(hidden)]
    pub fn resume_baselines(&self, stored: StoredBaselines) -> bool {
        self.commands.try_send(Command::Baselines(stored)).is_ok()
    }

    /// Replaces the edits of checks. Returns false if the bot is too busy.
    #[doc(hidden)]
    pub fn set_check_edits(&self, edits: Arc<CheckEdits>) -> bool {
        self.commands.try_send(Command::CheckEdits(edits)).is_ok()
    }

    /// Starts or changes this bot's part in the search for a lossy link. `None` ends it. Returns
    /// false if the bot is too busy.
    #[doc(hidden)]
    pub fn order_search(&self, order: Option<SearchOrder>) -> bool {
        self.commands.try_send(Command::Search(order)).is_ok()
    }

    /// Passes the nodes of an additional network to its bot, and the labels that the main bot has now.
    /// Call it every few seconds.
    #[doc(hidden)]
    pub fn call_roll(&self, nodes: Vec<Arc<Record>>, labels: &Labels) {
        // The next call makes up for a bot that is too busy.
        if *labels != self.snapshot.borrow().me.labels {
            let _ = self.commands.try_send(Command::Discovered(Discovery::Labels(labels.clone())));
        }
        let _ = self.commands.try_send(Command::Roll(nodes));
    }

    /// Publishes which alerts a receiver has, so that other bots do not send them as well. Returns
    /// false if the bot is too busy.
    #[doc(hidden)]
    pub fn publish_sent_alerts(&self, alerts: Option<SentAlerts>) -> bool {
        self.commands.try_send(Command::SentAlerts(alerts)).is_ok()
    }

    /// Replaces the entry of one topic in the bot's row. An urgent one reaches the other bots
    /// within seconds. Returns false if the bot is too busy.
    #[doc(hidden)]
    pub fn publish_entry(&self, entry: RowEntry, is_urgent: bool) -> bool {
        self.commands.try_send(Command::Publish { entry, is_urgent }).is_ok()
    }

    /// Replaces the service checks. Those that stay keep their state.
    #[doc(hidden)]
    pub fn set_checks(&self, checks: Vec<CheckSetting>) {
        self.checker.configure(checks);
    }

    /// Replaces the labels of the checks.
    #[doc(hidden)]
    pub async fn set_check_labels(&self, labels: CheckLabels) {
        // If the driver has ended, nothing needs them.
        let _ = self.commands.send(Command::CheckLabels(labels)).await;
    }

    /// Replaces the reachability rules.
    #[doc(hidden)]
    pub async fn set_rules(&self, rules: Rules) {
        // If the driver has ended, nothing needs them.
        let _ = self.commands.send(Command::Rules(rules)).await;
    }

    /// Sets who answers other bots about the mesh file. Only the first call has an effect.
    #[doc(hidden)]
    pub fn keep_file_with(&self, keeper: Arc<dyn FileKeeper>) {
        self.stats.service.keep_file_with(keeper);
    }

    /// Whether this bot's mesh port is fit for the secrets in the mesh file.
    #[doc(hidden)]
    pub fn can_carry_secrets(&self) -> bool {
        self.stats.service.can_carry_secrets()
    }

    /// Sends another bot a message about the mesh file, and returns its response.
    ///
    /// # Errors
    ///
    /// If the connection isn't fit for secrets, or if the bot didn't respond.
    #[doc(hidden)]
    pub async fn sync_file(
        &self,
        peer: &Arc<Record>,
        message: Vec<u8>,
    ) -> Result<Vec<u8>, RecallError> {
        let me = self.snapshot.borrow().me.instance;
        self.recaller.sync_file(me, peer, message).await
    }

    /// Lets the pulse look for the idle timeout of its path again.
    #[doc(hidden)]
    pub fn test_idle_timeout(&self) {
        self.is_idle_test_due.store(true, Ordering::Relaxed);
    }

    /// Counters of the transport.
    pub fn stats(&self) -> &NodeStats {
        &self.stats
    }
}
