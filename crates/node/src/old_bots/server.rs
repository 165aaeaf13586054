//! The `mesh.v1` service, which old bots call. It answers from the latest snapshot, and leaves all
//! further actions to the bridge.

use std::sync::Arc;
use std::time::Duration;

use buffa::Message as _;
use bytes::Bytes;
use canary_core::{Client, NodeName, Record, Request, Response, Target};
use canary_net::tls::PeerNames;
use canary_net::{Accepted, Full, IpNet, Peer, Quota};
use canary_old_bots::{DiscoveredBy, OldBotEvent, is_old_bot};
use canary_rpc::{AnswerFuture, Call, Calls, ConnectError, ErrorCode, Method, RequestContext};
use tokio::sync::Semaphore;

use super::events::{Permit, QueuedEvent};
use super::network::{Network, node};
use super::samples;
use crate::clock;
use crate::transport::old_bots::{MESSAGE_BYTES_MAX, OldBotCalls, PUSH_PATH, SHORT_BYTES_MAX};
use crate::transport::{address_of, malformed, mesh_v1 as pb};

/// Time limit for the answer of the node that holds a joiner's name. The Go program gives up its
/// own call after three seconds.
const JOIN_TIME: Duration = Duration::from_millis(1500);
/// Most holders of names that are checked at once.
const INCUMBENTS_ASKED_MAX: usize = 16;
/// Most pushes that are under way or waiting, in total and per address. Each may have four
/// megabytes. The senders of additional ones have to repeat them later.
const PUSHES_MAX: (usize, usize) = (8, 2);

/// Answers the calls of old bots.
#[derive(Debug)]
pub(crate) struct OldBotService {
    network: Network,
    pushes: Arc<Quota>,
    incumbents: Semaphore,
}

impl OldBotService {
    pub(crate) fn new(network: Network, proxies: Arc<[IpNet]>) -> Arc<Self> {
        let pushes = Quota::new(PUSHES_MAX.0, PUSHES_MAX.1, proxies);
        Arc::new(Self { network, pushes, incumbents: Semaphore::new(INCUMBENTS_ASKED_MAX) })
    }

    fn send_event(&self, event: QueuedEvent) -> Result<(), ConnectError> {
        self.network.events.try_send(event).map_err(|_| busy())
    }

    fn report_node(
        &self,
        ctx: &RequestContext,
        (name, target): (NodeName, Target),
        discovered_by: DiscoveredBy,
    ) -> Result<(), ConnectError> {
        // A peer with a certificate may only speak as the node that the certificate names, as in
        // `mesh.v2`.
        let is_named = |names: &PeerNames| names.cover(name.as_str()) || names.cover(target.host());
        if !ctx.extensions().get().is_none_or(is_named) {
            let why = "the certificate names neither the node nor the host in its address";
            return Err(ConnectError::new(ErrorCode::PermissionDenied, why));
        }
        let event = OldBotEvent::Node { name, target, discovered_by, reporter: reporter(ctx) };
        self.send_event((event, None))
    }

    /// Whether this new bot still answers at its target.
    async fn lives(&self, incumbent: &Record) -> Result<bool, ConnectError> {
        let _turn = self.incumbents.try_acquire().map_err(|_| busy())?;
        let asking = self.network.links.ask_v2(&incumbent.target, Request::Identify);
        let answer = tokio::time::timeout(JOIN_TIME, asking).await;
        Ok(matches!(answer, Ok(Ok(Response::Identify(record))) if record.name == incumbent.name))
    }
}

fn busy() -> ConnectError {
    ConnectError::new(ErrorCode::ResourceExhausted, "too busy; try again later")
}

/// The source of a report, as precisely as sources can be distinguished: the network of its
/// address.
fn reporter(ctx: &RequestContext) -> Arc<str> {
    let client = ctx.extensions().get::<Peer>().map(|peer| Client::of(peer.0.ip()).to_string());
    client.unwrap_or_default().into()
}

fn read(node: &pb::Node) -> Result<(NodeName, Target), ConnectError> {
    Ok((node.name.parse().map_err(malformed)?, node.target.parse().map_err(malformed)?))
}

/// The Go program's methods.
const METHODS: &[Method] = &[
    method("JoinMesh", SHORT_BYTES_MAX),
    method("Ping", SHORT_BYTES_MAX),
    method("NodeDiscovery", SHORT_BYTES_MAX),
    method("PushSamples", MESSAGE_BYTES_MAX),
    method("Rtt", SHORT_BYTES_MAX),
];

const fn method(name: &'static str, bytes_max: usize) -> Method {
    Method { name, bytes_max, memory_max: 8 * bytes_max }
}

impl OldBotCalls for OldBotService {
    fn methods(&self) -> &'static [Method] {
        METHODS
    }

    fn reserve(&self, request: &mut Accepted) -> Result<(), Full> {
        if request.uri().path() == PUSH_PATH {
            let permit = self.pushes.take(address_of(request))?;
            request.extensions_mut().insert(Arc::new(permit));
        }
        Ok(())
    }
}

impl Calls for OldBotService {
    fn answer(self: Arc<Self>, call: Call) -> AnswerFuture {
        Box::pin(async move {
            match call.method {
                "JoinMesh" => return self.join_mesh(&call).await,
                "Ping" => {
                    self.report_node(&call.context, read(&call.request()?)?, DiscoveredBy::Ping)?;
                }
                "NodeDiscovery" => {
                    let request: pb::NodeDiscoveryRequest = call.request()?;
                    // `i_am_node` is ignored: it has the Go program's listen address, which may be
                    // unreachable.
                    if let Some(node) = request.new_node.into_option() {
                        self.report_node(&call.context, read(&node)?, DiscoveredBy::Report)?;
                    }
                }
                "PushSamples" => self.push_samples(&call)?,
                // `Rtt` does nothing: the caller measures how long the call takes.
                _ => call.check()?,
            }
            // All these methods return an empty message.
            Ok(Bytes::new())
        })
    }
}

impl OldBotService {
    async fn join_mesh(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let (name, target) = read(&call.request()?)?;
        let snapshot = self.network.snapshot();
        if snapshot.name_conflict().is_some() {
            // A bot that yields its name does not use it.
            return Err(busy());
        }
        let my_name = snapshot.me.name.as_str().to_owned();
        let incumbent = snapshot
            .member(&name)
            .filter(|held| held.status.is_present() && held.record.target != target);
        // A known old bot may join from another address, for example behind a Service. It would
        // exit if the answer reported its name as taken.
        let is_held = match incumbent.filter(|held| !is_old_bot(&held.record)) {
            Some(held) => self.lives(&held.record).await?,
            None => name == snapshot.me.name,
        };
        let mut answer =
            pb::JoinMeshResponse { my_name, name_unique: !is_held, ..Default::default() };
        if !is_held {
            // The bridge does not call the joiner before the joiner has this answer.
            self.report_node(&call.context, (name.clone(), target), DiscoveredBy::Join)?;
            let others = snapshot
                .present()
                .filter(|member| member.record.name != name)
                .map(|member| node(&member.record));
            answer.nodes = std::iter::once(node(&snapshot.me)).chain(others).collect();
        }
        Ok(answer.encode_to_bytes())
    }

    fn push_samples(&self, call: &Call) -> Result<(), ConnectError> {
        let snapshot = self.network.snapshot();
        let now = clock::now().wall;
        // There are two kinds of samples per pair, so more samples than this cannot be new.
        let most = 2 * (snapshot.members.len() + 1).pow(2);
        let (mut read, mut refused, mut good) = (Vec::new(), None, false);
        let request: pb::SamplesView<'_> = call.view()?;
        for sample in &request.samples {
            match samples::read(sample, self.network.probe_timeout, now) {
                Ok(sample) => {
                    good = true;
                    let sample = sample.filter(|_| read.len() < most);
                    read.extend(sample.and_then(|sample| sample.of(&snapshot)));
                }
                Err(why) => refused = Some(why),
            }
        }
        // Keep the valid samples. Old bots forward the samples that they received, so one invalid
        // sample must not block all others.
        match refused.filter(|_| !good) {
            Some(why) => Err(ConnectError::new(ErrorCode::InvalidArgument, why)),
            None => {
                let permit = call.context.extensions().get::<Arc<Permit>>().cloned();
                self.send_event((OldBotEvent::Samples(read), permit))
            }
        }
    }
}
