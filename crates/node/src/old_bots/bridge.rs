//! Passes the time and the messages of old bots to [`Hosting`], and carries out its orders.

use std::sync::Arc;

use canary_net::{Boxed, IpNet};
use canary_old_bots::{Done, Hosting, JoinAttempts};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::events::QueuedEvent;
use super::network::{Host, Network};
use super::server::OldBotService;
use crate::clock;
use crate::transport::old_bots::OldBotCalls;

/// Most messages that wait for the bridge. A push counts as one, and keeps its place until it is
/// processed.
pub(crate) const EVENTS_WAITING_MAX: usize = 4096;

/// The task that manages old bots.
#[derive(Debug)]
pub(crate) struct Bridge {
    network: Network,
    host: Host,
    events: mpsc::Receiver<QueuedEvent>,
    hosting: Hosting,
}

impl Bridge {
    /// `events` receives the messages that `network` sends. With `tries_v2_first`, this bot first
    /// calls peers in `mesh.v2`.
    pub(crate) fn new(
        network: Network,
        events: mpsc::Receiver<QueuedEvent>,
        tries_v2_first: bool,
    ) -> Self {
        let joins = Arc::<JoinAttempts>::default();
        let host = Host::new(network.clone(), Arc::clone(&joins), tries_v2_first);
        let hosting = Hosting::new(joins, network.probe_timeout, clock::now().time);
        Self { network, host, events, hosting }
    }

    /// The host, which calls old bots for the core.
    pub(crate) fn host(&self) -> Host {
        self.host.clone()
    }

    /// The service that old bots call.
    pub(crate) fn service(&self, proxies: Arc<[IpNet]>) -> Arc<dyn OldBotCalls> {
        OldBotService::new(self.network.clone(), proxies)
    }

    /// Runs until the bot ends.
    pub(crate) async fn run(mut self) {
        let mut tasks = JoinSet::new();
        // This task runs after every snapshot. Without old bots, it never wakes the process by
        // itself.
        let mut snapshots = self.network.snapshot.clone();
        loop {
            tokio::select! {
                Some((event, _permit)) = self.events.recv() => {
                    self.hosting.handle_event(event, &self.network.snapshot(), clock::now().time);
                }
                Some(done) = tasks.join_next() => if let Ok(Some(done)) = done {
                    self.done(done);
                },
                Ok(()) = snapshots.changed() => {
                    self.hosting.handle_timeout(&self.network.snapshot(), clock::now().time);
                }
            }
            while let Some(order) = self.hosting.poll_order() {
                let in_turn = order.is_in_turn();
                let host = self.host.clone();
                let carried_out = async move { host.carry_out(order).await };
                if in_turn {
                    if let Some(done) = carried_out.await {
                        self.done(done);
                    }
                } else {
                    let carried_out: Boxed<_> = Box::pin(carried_out);
                    tasks.spawn(carried_out);
                }
            }
        }
    }

    fn done(&mut self, done: Done) {
        self.hosting.handle_done(done, &self.network.snapshot(), clock::now().time);
    }
}
