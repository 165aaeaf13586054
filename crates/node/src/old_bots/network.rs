//! Sends the calls of `mesh.v1`, and connects a host to the rest of this bot.

use std::sync::Arc;
use std::time::Duration;

use buffa::Message as _;
use bytes::Bytes;
use canary_core::limits::HEARD_PER_INTRODUCER_MAX;
use canary_core::{
    CallError, Failure, NodeName, PendingJoin, Record, Request, Response, Snapshot, Target, Time,
};
use canary_old_bots::{Admission, CALL_TIMEOUT, OldBotEvent, Sample, Unanswered};
use canary_rpc::client::{EMPTY_MESSAGE, framed};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::{info, warn};

use super::events::QueuedEvent;
use super::samples::pages;
use crate::channels::Command;
use crate::clock;
use crate::transport::{IncomingRequest, Link, Links, mesh_v1 as pb};

/// A host on real sockets.
pub(crate) type Host = canary_old_bots::Host<Network>;

/// The parts of this bot that a host uses.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    pub(crate) links: Arc<Links>,
    pub(crate) snapshot: watch::Receiver<Arc<Snapshot>>,
    pub(crate) events: mpsc::Sender<QueuedEvent>,
    pub(crate) driver: mpsc::Sender<IncomingRequest>,
    pub(crate) commands: mpsc::Sender<Command>,
    /// Upper limit of a reported latency.
    pub(crate) probe_timeout: Duration,
}

impl Network {
    pub(super) fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshot.borrow())
    }

    fn me(&self) -> pb::Node {
        node(&self.snapshot.borrow().me)
    }

    /// Calls a method of an old bot on a warm connection. Most methods return an empty message.
    async fn call(&self, target: &Target, method: &str, message: Bytes) -> Result<(), CallError> {
        let link = self.links.member_link(target).await?;
        self.links.call(&link, target, &path(method), message).await.map(drop)
    }
}

fn path(method: &str) -> String {
    format!("/mesh.v1.MeshService/{method}")
}

impl canary_old_bots::Network for Network {
    type Connection = Link;

    fn now(&self) -> Time {
        clock::now().time
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        self.snapshot()
    }

    fn send_event(&self, event: OldBotEvent) -> bool {
        self.events.try_send((event, None)).is_ok()
    }

    fn publish(&self, pending: Vec<PendingJoin>) -> bool {
        self.commands.try_send(Command::Pending(pending)).is_ok()
    }

    fn found_stuck(&self, target: &Target, old_bot: Option<&NodeName>, is_stuck: bool) {
        let node = old_bot.map_or("unknown", NodeName::as_str);
        if is_stuck {
            let what = "an old (Go) bot responds, but is stuck: it isn't measuring anything or \
                admitting nodes; restart it";
            warn!(%target, node, "{what}");
        } else {
            info!(%target, node, "an old (Go) bot is admitting nodes again");
        }
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(canary_net::spawn(task));
    }

    async fn sleep(&self, pause: Duration) {
        tokio::time::sleep(pause).await;
    }

    async fn ask_core(&self, request: Request) -> Option<Response> {
        let (reply, answer) = oneshot::channel();
        // Do not wait if the queue is full. The same applies to requests of peers.
        self.driver.try_send(IncomingRequest { request, names: None, reply }).ok()?;
        answer.await.ok()?.ok()
    }

    async fn ask_v2(&self, target: &Target, request: Request) -> Result<Response, Unanswered> {
        self.links.ask_v2(target, request).await
    }

    async fn connect(&self, target: &Target) -> Result<Link, CallError> {
        self.links.member_link(target).await
    }

    async fn settles(&self, target: &Target, pause: Duration) -> bool {
        let connected = tokio::time::timeout(CALL_TIMEOUT, self.links.member_link(target)).await;
        if !matches!(connected, Ok(Ok(_))) {
            return false;
        }
        let Some(since) = self.links.warm_since(target) else { return false };
        tokio::time::sleep(pause.saturating_sub(since.elapsed())).await;
        self.links.warm_since(target) == Some(since)
    }

    async fn join(&self, link: Link, target: &Target) -> Result<Admission, CallError> {
        let answer = self.links.call(&link, target, &path("JoinMesh"), framed(&self.me())).await?;
        let answer = pb::JoinMeshResponse::decode_from_slice(&answer).map_err(|why| {
            let detail = format!("{target} sent a malformed response: {why}");
            CallError { failure: Failure::Protocol, detail }
        })?;
        let nodes = valid_nodes(answer.nodes).collect();
        Ok(Admission { is_unique: answer.name_unique, name: answer.my_name, nodes })
    }

    async fn ping(&self, target: &Target) -> Result<(), CallError> {
        self.call(target, "Ping", framed(&self.me())).await
    }

    async fn rtt(&self, target: &Target) -> Result<(), CallError> {
        self.call(target, "Rtt", Bytes::from_static(&EMPTY_MESSAGE)).await
    }

    async fn discover(&self, target: &Target, member: &Record) -> Result<(), CallError> {
        let news = pb::NodeDiscoveryRequest {
            new_node: Some(node(member)).into(),
            i_am_node: Some(self.me()).into(),
        };
        self.call(target, "NodeDiscovery", framed(&news)).await
    }

    async fn push(&self, target: &Target, samples: &[Sample]) -> Result<(), CallError> {
        for page in pages(samples) {
            let pushing = self.call(target, "PushSamples", framed(&page));
            tokio::time::timeout(CALL_TIMEOUT, pushing).await.unwrap_or_else(|_| {
                let detail = format!("{target} did not accept samples within {CALL_TIMEOUT:?}");
                Err(CallError { failure: Failure::Timeout, detail })
            })?;
        }
        Ok(())
    }
}

/// The nodes that an old bot reports, without invalid ones.
pub(super) fn valid_nodes(nodes: Vec<pb::Node>) -> impl Iterator<Item = (NodeName, Target)> {
    nodes
        .into_iter()
        .take(HEARD_PER_INTRODUCER_MAX)
        .filter_map(|node| Some((node.name.parse().ok()?, node.target.parse().ok()?)))
}

pub(super) fn node(record: &Record) -> pb::Node {
    pb::Node { name: record.name.as_str().to_owned(), target: record.target.to_string() }
}
