//! Calls old bots, sends them what they are missing, and acts for them in `mesh.v2` towards the
//! core. All calls are made one after the other. A [`Network`] sends them, so the simulator runs
//! the same code.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{
    Answer, CallError, Exchange, Failure, JoinAnswer, MemberView, NoTrace, NodeName, PendingJoin,
    Record, Request, Response, Snapshot, Status, Target, Time,
};
use tokio::sync::{Notify, Semaphore};

use crate::answers;
use crate::hosting::{DiscoveredBy, Done, Identified, Informed, OldBotEvent, Order};
use crate::joins::{JOIN_TIMEOUT, JOIN_WAIT_MAX, JoinAttempts, Joined, MayCall, Responder};
use crate::old_bot::{is_old_bot, old_bot_at, rank, record, record_for};
use crate::samples::{Sample, news_of};

/// Most old bots that are asked for their name at once. Each may answer with half a megabyte.
const ASKED_AT_ONCE: usize = 16;
/// How old a connection to an old bot must be before this bot asks the old bot to admit it. An old
/// bot that has just started may wait for the answer to its own request to join, and deadlocks if
/// it is called during that time.
const SETTLED: Duration = Duration::from_secs(10);
/// After this time, bots whose calls to one old bot overlapped have the rows of each other. It is
/// shorter than the time until the incident opens.
const GIVEN_WAY: Duration = Duration::from_secs(5);
/// Time limit for checking one candidate, and for one call to an old bot.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Most samples in one page that is pushed to an old bot. An old bot stores some thousands per
/// second, and gives up after three seconds.
pub const PAGE_SAMPLES_MAX: usize = 10_000;

/// The environment of a host: calls to peers and to its own core, and the time.
pub trait Network: Clone + Send + Sync + 'static {
    /// A connection to an old bot.
    type Connection: Send;

    /// The current time.
    fn now(&self) -> Time;

    /// The latest snapshot of the own core.
    fn snapshot(&self) -> Arc<Snapshot>;

    /// Sends information to the bot's [`Hosting`](crate::Hosting). Returns whether there was
    /// capacity for it.
    fn send_event(&self, event: OldBotEvent) -> bool;

    /// Publishes the addresses at which this bot waits for old bots. Returns whether there was
    /// capacity for it.
    fn publish(&self, pending: Vec<PendingJoin>) -> bool;

    /// Reports that an old bot got stuck or has recovered, if no other bot has reported it.
    /// `old_bot` is its name, if that is known.
    fn found_stuck(&self, target: &Target, old_bot: Option<&NodeName>, is_stuck: bool);

    /// Runs a task in the background.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static);

    /// Waits for `pause`.
    fn sleep(&self, pause: Duration) -> impl Future<Output = ()> + Send;

    /// Sends a request to the own core as if it came from a peer. `None` if the core is overloaded.
    fn ask_core(&self, request: Request) -> impl Future<Output = Option<Response>> + Send;

    /// Sends a request to a peer in `mesh.v2`.
    fn ask_v2(
        &self,
        target: &Target,
        request: Request,
    ) -> impl Future<Output = Result<Response, Unanswered>> + Send;

    /// Returns a connection to an old bot, which may already exist.
    fn connect(
        &self,
        target: &Target,
    ) -> impl Future<Output = Result<Self::Connection, CallError>> + Send;

    /// Waits until the current connection to an old bot is `pause` old. Returns whether it lasted
    /// that long.
    fn settles(&self, target: &Target, pause: Duration) -> impl Future<Output = bool> + Send;

    /// Calls `JoinMesh` of an old bot. It may never answer.
    fn join(
        &self,
        connection: Self::Connection,
        target: &Target,
    ) -> impl Future<Output = Result<Admission, CallError>> + Send;

    /// Calls `Ping` of an old bot.
    fn ping(&self, target: &Target) -> impl Future<Output = Result<(), CallError>> + Send;

    /// Calls `Rtt` of an old bot.
    fn rtt(&self, target: &Target) -> impl Future<Output = Result<(), CallError>> + Send;

    /// Calls `NodeDiscovery` of an old bot, to report a member that it may not know.
    fn discover(
        &self,
        target: &Target,
        member: &Record,
    ) -> impl Future<Output = Result<(), CallError>> + Send;

    /// Calls `PushSamples` of an old bot or of a new bot, as many times as necessary. Each
    /// call takes at most [`CALL_TIMEOUT`].
    fn push(
        &self,
        target: &Target,
        samples: &[Sample],
    ) -> impl Future<Output = Result<(), CallError>> + Send;
}

/// Why a peer gave no answer in `mesh.v2`.
#[derive(Debug)]
pub struct Unanswered {
    /// Whether the peer answered that it does not support `mesh.v2`.
    pub unimplemented: bool,
    /// The error of the call.
    pub call: CallError,
}

impl From<CallError> for Unanswered {
    fn from(call: CallError) -> Self {
        Self { unimplemented: false, call }
    }
}

/// The answer of an old bot to `JoinMesh`.
#[derive(Clone, Debug)]
pub struct Admission {
    /// Whether the old bot knows no other node with this bot's name.
    pub is_unique: bool,
    /// The name that the old bot reports as its own. Empty if it reports none.
    pub name: String,
    /// The nodes that the old bot knows.
    pub nodes: Vec<(NodeName, Target)>,
}

/// The node that answers at an address.
enum IdentifiedNode {
    /// A new bot.
    NewBot(Arc<Record>),
    /// An old bot with this name. `None` if it knows another node with this bot's name, and does not
    /// report its own.
    OldBot(Option<NodeName>),
    /// A new bot that is too busy to identify itself.
    Busy,
}

/// A new bot, as old bots and its own core see it. Clones share all state.
#[derive(Clone, Debug)]
pub struct Host<N> {
    network: N,
    joins: Arc<JoinAttempts>,
    /// Notifies the waiting tasks when a call of `JoinMesh` has ended.
    ended: Arc<Notify>,
    asking: Arc<Semaphore>,
    /// Whether to call peers in `mesh.v2` first.
    tries_v2_first: bool,
}

/// For the driver.
impl<N: Network> Host<N> {
    /// Creates a host that stores the results of its calls in `joins`.
    pub fn new(network: N, joins: Arc<JoinAttempts>, tries_v2_first: bool) -> Self {
        let asking = Arc::new(Semaphore::new(ASKED_AT_ONCE));
        Self { network, joins, ended: Arc::default(), asking, tries_v2_first }
    }

    /// Carries out an order, and returns its result. Orders that are [in turn](Order::is_in_turn)
    /// are carried out one after the other, in the order in which they come.
    pub async fn carry_out(&self, order: Order) -> Option<Done> {
        match order {
            Order::Identify { name, target } => {
                let result =
                    self.within(CALL_TIMEOUT, self.identify_candidate(&name, &target)).await;
                Some(Done::Identified(name, result.unwrap_or(Identified::Failed)))
            }
            Order::AskAgain(target) => {
                // `JoinAttempts` stores the old bot's answer, even if it takes longer than this.
                let _ = self.within(CALL_TIMEOUT, self.find(&target, None)).await;
                None
            }
            Order::Gossip(exchange) => {
                self.network.ask_core(Request::Exchange(exchange)).await;
                None
            }
            Order::Renew(next) => {
                self.network.ask_core(Request::Join(next)).await;
                None
            }
            Order::Push { old_bot, discover, mut informed } => {
                // This also passes on the nodes that the old bot reports in its answer.
                let answers = if discover {
                    let joined = self.admitted(&old_bot.target, JOIN_TIMEOUT).await;
                    matches!(joined, Ok(Joined::As(_) | Joined::Unnamed))
                } else {
                    !self.joins.waits(&self.network.snapshot(), &old_bot.target, self.network.now())
                };
                if answers && discover {
                    informed.record_admission();
                }
                if answers {
                    self.inform(&old_bot, &mut informed).await;
                }
                Some(Done::Pushed(old_bot, informed))
            }
            Order::Forward { host, samples } => {
                // Samples that do not arrive come through other bots, or from the old bot itself.
                let _ = self.network.push(&host, &samples).await;
                Some(Done::Forwarded(host))
            }
            Order::Pending(pending) => {
                (!self.network.publish(pending)).then_some(Done::Unpublished)
            }
        }
    }

    /// Makes a call of the core that [may reach an old bot](crate::may_reach_old_bot). `peer` is
    /// the expected peer, with its latest known heartbeat.
    ///
    /// # Errors
    ///
    /// If there is no answer that the core can use.
    pub async fn call_peer(
        &self,
        peer: Option<(Arc<Record>, u64)>,
        target: &Target,
        request: Request,
    ) -> Result<Response, CallError> {
        let old_bot = peer.filter(|(peer, _)| is_old_bot(peer));
        match (request, old_bot) {
            (request @ Request::Join(_), _) => self.join(target, request).await,
            (Request::Identify, old_bot) => {
                self.identify(old_bot.map(|(old_bot, _)| old_bot), target).await
            }
            (Request::Exchange(exchange), Some((old_bot, heartbeat))) => {
                self.exchange(&old_bot, heartbeat, &exchange).await
            }
            // An old bot cannot probe other nodes for this bot.
            (Request::IndirectProbe(_), Some(_)) => Ok(Response::IndirectProbe(Answer::Unknown)),
            (Request::Route { .. }, Some(_)) => Ok(Response::Route(Err(NoTrace::Unsupported))),
            (request, None) => {
                self.network.ask_v2(target, request).await.map_err(|error| error.call)
            }
        }
    }

    /// Whether another node than this old bot is now known to be at its address.
    pub fn is_another(&self, old_bot: &Record) -> bool {
        match self.at(old_bot) {
            Some(Responder::NewBot(_)) => true,
            Some(Responder::OldBot(name)) => name != old_bot.name,
            None => false,
        }
    }
}

/// Finds out which node answers at an address, and whether it admits this bot.
impl<N: Network> Host<N> {
    /// Finds out which node answers at an address. It tries `mesh.v2` first, because a new
    /// bot may have replaced an old bot. A stuck old bot does not report its name, so
    /// `expected` is the name that other nodes report.
    async fn find(
        &self,
        target: &Target,
        expected: Option<&NodeName>,
    ) -> Result<IdentifiedNode, CallError> {
        if self.tries_v2_first {
            match self.network.ask_v2(target, Request::Identify).await {
                Ok(Response::Identify(record)) => {
                    self.joins.found_new_bot(target, Arc::clone(&record), self.network.now());
                    return Ok(IdentifiedNode::NewBot(record));
                }
                Ok(Response::Busy) => return Ok(IdentifiedNode::Busy),
                Ok(_) => return Err(failed(target, "its response does not match the request")),
                Err(error) if error.unimplemented => {}
                Err(error) => {
                    self.joins.missed(target, error.call.failure);
                    return Err(error.call);
                }
            }
        }
        if let Some(name) = self.joins.old_bot_just_now(target, self.network.now()) {
            return Ok(IdentifiedNode::OldBot(Some(name)));
        }
        match (self.admitted(target, JOIN_WAIT_MAX).await?, expected) {
            (Joined::As(name), _) => Ok(IdentifiedNode::OldBot(Some(name))),
            (Joined::Unnamed, _) => Ok(IdentifiedNode::OldBot(None)),
            (Joined::Stuck | Joined::Later, Some(name)) => {
                self.is_there(target).await?;
                // A stuck old bot accepts any name, so keep the first one.
                let snapshot = self.network.snapshot();
                let known =
                    old_bot_at(&snapshot, target).map(|old_bot| old_bot.record.name.clone());
                Ok(IdentifiedNode::OldBot(Some(known.unwrap_or_else(|| name.clone()))))
            }
            (Joined::Stuck | Joined::Later, None) => {
                Err(failed(target, "it did not identify itself"))
            }
        }
    }

    /// Asks an old bot to admit this bot, if it may be asked now. Waits for the result for at most
    /// `timeout`.
    async fn admitted(&self, target: &Target, timeout: Duration) -> Result<Joined, CallError> {
        let (snapshot, now) = (self.network.snapshot(), self.network.now());
        match self.joins.may_call(target, self.joins.elsewhere(&snapshot, target, now), now) {
            // Run the call in the background, because the caller may have less time than the old
            // bot. The result is stored.
            MayCall::Ask => self.network.spawn({
                let (host, target) = (self.clone(), target.clone());
                async move { host.ask_to_admit(&target).await }
            }),
            MayCall::UnderWay => {}
            MayCall::Stuck => return Ok(Joined::Stuck),
            MayCall::Elsewhere => return Ok(Joined::Later),
        }
        let outcome = async {
            loop {
                let ended = self.ended.notified();
                tokio::pin!(ended);
                ended.as_mut().enable();
                if let Some(outcome) = self.joins.outcome(target) {
                    return outcome;
                }
                ended.await;
            }
        };
        self.within(timeout, outcome).await.unwrap_or(Ok(Joined::Later))
    }

    /// Asks an old bot to admit this bot, and stores the result.
    async fn ask_to_admit(&self, target: &Target) {
        let outcome = self.admission(target).await;
        let is_stuck = outcome == Ok(Joined::Stuck);
        let has_changed = self.joins.ended(target, outcome, self.network.now());
        self.ended.notify_waiters();
        if !has_changed {
            return;
        }
        // One log line in the whole mesh is enough. Several bots may have called at once, so it
        // comes from the one to which the others give way.
        if is_stuck {
            self.network.sleep(GIVEN_WAY).await;
        }
        let (snapshot, now) = (self.network.snapshot(), self.network.now());
        if self.joins.is_pending(target, now) == is_stuck
            && self.joins.elsewhere(&snapshot, target, now).is_none()
        {
            let old_bot = old_bot_at(&snapshot, target).map(|old_bot| &old_bot.record.name);
            self.network.found_stuck(target, old_bot, is_stuck);
        }
    }

    /// Asks an old bot to admit this bot. The answer contains its name and the nodes that it knows.
    async fn admission(&self, target: &Target) -> Result<Joined, CallError> {
        let _turn =
            self.asking.acquire().await.map_err(|_| failed(target, "this bot is shutting down"))?;
        let connection = self.in_time(target, self.network.connect(target)).await?;
        let joining = self.network.join(connection, target);
        let Some(answer) = self.within(JOIN_TIMEOUT, joining).await else {
            self.is_there(target).await?;
            let snapshot = self.network.snapshot();
            return match old_bot_at(&snapshot, target)
                .is_some_and(|old_bot| snapshot.measures(old_bot))
            {
                // The old bot measures, so its loops run. It was only slow this time.
                true => Err(late(target, JOIN_TIMEOUT)),
                false => Ok(Joined::Stuck),
            };
        };
        let Admission { is_unique, name, nodes } = answer?;
        let reporter: Arc<str> = target.host().into();
        for (name, target) in nodes {
            // Nodes for which there is no capacity are reported again.
            let (discovered_by, reporter) = (DiscoveredBy::Report, Arc::clone(&reporter));
            self.network.send_event(OldBotEvent::Node { name, target, discovered_by, reporter });
        }
        match name.parse() {
            Ok(name) => Ok(Joined::As(name)),
            Err(_) if name.is_empty() && !is_unique => Ok(Joined::Unnamed),
            Err(_) => Err(failed(target, "its name is not valid")),
        }
    }

    /// Checks that an old bot answers at `target`. It answers these calls even if its
    /// loops are stuck.
    async fn is_there(&self, target: &Target) -> Result<(), CallError> {
        let asked = async {
            self.network.ping(target).await?;
            self.network.rtt(target).await
        };
        self.in_time(target, asked).await
    }

    /// The last known node at the address of an old bot. If no bot suspects the old bot, the last
    /// result is still valid, because two new bots call the old bot all the time. Otherwise,
    /// this checks the address in the background: a node that is slow to answer this check may
    /// answer everything else.
    fn at(&self, old_bot: &Record) -> Option<Responder> {
        let (snapshot, target) = (self.network.snapshot(), &old_bot.target);
        let is_unsound =
            |member: &MemberView| member.status != Status::Alive || member.record.target != *target;
        let claimed = || {
            snapshot
                .membership()
                .any(|member| member.record.target == *target && member.record.name != old_bot.name)
        };
        let is_suspect = snapshot.member(&old_bot.name).is_some_and(is_unsound) || claimed();
        let now = self.network.now();
        // A bot that yields its name does not use it.
        if snapshot.name_conflict().is_some() {
            return self.joins.at(target, now);
        }
        let (host, at) = (self.clone(), target.clone());
        if is_suspect && self.joins.is_identification_due(target, now) {
            self.network.spawn(async move {
                if host.network.settles(&at, SETTLED).await {
                    let _ = host.within(CALL_TIMEOUT, host.find(&at, None)).await;
                }
            });
        } else if !is_suspect
            && self.tries_v2_first
            && self.joins.is_rare_identification_due(target, now)
        {
            self.network.spawn(async move {
                let asked = host.network.ask_v2(&at, Request::Identify);
                if let Some(Ok(Response::Identify(record))) = host.within(CALL_TIMEOUT, asked).await
                {
                    host.joins.found_new_bot(&at, record, host.network.now());
                }
            });
        }
        self.joins.at(target, now)
    }
}

/// Requests of the core.
impl<N: Network> Host<N> {
    async fn join(&self, target: &Target, request: Request) -> Result<Response, CallError> {
        if self.tries_v2_first {
            match self.network.ask_v2(target, request).await {
                Err(error) if error.unimplemented => {}
                Err(error) => {
                    self.joins.missed(target, error.call.failure);
                    return Err(error.call);
                }
                Ok(answer) => {
                    self.joins.forget(target);
                    return Ok(answer);
                }
            }
        }
        let answer = |answer| Ok(Response::Join(answer));
        let (snapshot, now) = (self.network.snapshot(), self.network.now());
        // Other bots know the old bot, or it reported its name a moment ago. So it only has to
        // answer.
        let said = match self.joins.at(target, now) {
            Some(Responder::OldBot(name)) => {
                snapshot.member(&name).filter(|member| is_old_bot(&member.record))
            }
            _ => None,
        };
        let known = said.or_else(|| old_bot_at(&snapshot, target));
        if let Some(old_bot) = known.filter(|old_bot| old_bot.status == Status::Alive) {
            self.is_there(target).await?;
            return answer(JoinAnswer::Admitted(Arc::clone(&old_bot.record)));
        }
        // If another new bot waits at this address, continue, so that the answer can contain
        // the reason.
        if self.joins.elsewhere(&snapshot, target, now).is_none()
            && !self.joins.is_turn(target, rank(&snapshot, target), now)
        {
            if !self.tries_v2_first {
                // There was no call yet, so check at least that a node accepts connections at this
                // address.
                self.in_time(target, self.network.connect(target)).await?;
            }
            return answer(answers::IN_TURN);
        }
        let name = match self.admitted(target, JOIN_WAIT_MAX).await? {
            Joined::As(name) => name,
            Joined::Stuck => return answer(answers::STUCK),
            Joined::Later => match self.joins.outcome(target) {
                Some(Err(error)) => return Err(error),
                _ => return answer(answers::IN_TURN),
            },
            Joined::Unnamed => {
                let holds = "the old (Go) bot there knows this bot's name under a different \
                    address; it will forget that entry a while after that address stops responding";
                return answer(JoinAnswer::Unreachable(holds.to_owned()));
            }
        };
        answer(answers::admitted(&self.network.snapshot(), &name, target))
    }

    async fn identify(
        &self,
        old_bot: Option<Arc<Record>>,
        target: &Target,
    ) -> Result<Response, CallError> {
        let expected = old_bot.as_ref().map(|old_bot| &old_bot.name);
        let name = match self.find(target, expected).await? {
            IdentifiedNode::NewBot(record) => return Ok(Response::Identify(record)),
            IdentifiedNode::Busy => return Ok(Response::Busy),
            IdentifiedNode::OldBot(name) => {
                name.ok_or_else(|| failed(target, "it did not report its name"))?
            }
        };
        let record = answers::identified(&self.network.snapshot(), &name, target, old_bot);
        Ok(Response::Identify(record))
    }

    /// Checks whether an old bot answers, and then answers in its place, with its next heartbeat.
    async fn exchange(
        &self,
        old_bot: &Arc<Record>,
        heartbeat: u64,
        asked: &Exchange,
    ) -> Result<Response, CallError> {
        let target = &old_bot.target;
        match self.at(old_bot) {
            Some(Responder::NewBot(record)) => return Ok(Response::NotMe(record)),
            Some(Responder::OldBot(name)) if name != old_bot.name => {
                return Err(CallError {
                    failure: Failure::Identity,
                    detail: format!("{target}: this address now belongs to {name}"),
                });
            }
            Some(Responder::OldBot(_)) | None => {}
        }
        self.network.ping(target).await?;
        if answers::is_heartbeat_invalid(heartbeat) {
            self.network.send_event(OldBotEvent::FalseState(Arc::clone(old_bot)));
        }
        let exchange = answers::sign_of_life(old_bot, heartbeat, asked.from);
        Ok(Response::Exchange(Box::new(exchange)))
    }
}

/// Actions for old bots.
impl<N: Network> Host<N> {
    /// Finds out which protocol a reported node speaks, and lets the core admit it.
    async fn identify_candidate(&self, name: &NodeName, target: &Target) -> Identified {
        let answer = match self.find(target, Some(name)).await {
            // A new bot. Gossip would bring it anyway, unless it belongs to a separate part of
            // the mesh. In that case, this connects both parts.
            Ok(IdentifiedNode::NewBot(record)) => {
                self.network.ask_core(Request::Join(record)).await
            }
            Ok(IdentifiedNode::OldBot(Some(other))) if other != *name => {
                return Identified::Another(other);
            }
            Ok(IdentifiedNode::OldBot(_)) => self.admit(name, target).await,
            Ok(IdentifiedNode::Busy) | Err(_) => None,
        };
        match answer {
            // If a living node has this name, further checks are not necessary.
            Some(Response::Join(
                JoinAnswer::Admitted(_) | JoinAnswer::Yourself | JoinAnswer::NameTaken(_),
            )) => Identified::Settled,
            _ => Identified::Failed,
        }
    }

    /// Lets the core admit an old bot. The core connects back to it, as to every joining node.
    async fn admit(&self, name: &NodeName, target: &Target) -> Option<Response> {
        let joiner = record_for(name, target, self.network.snapshot().member(name));
        match self.network.ask_core(Request::Join(Arc::new(joiner))).await {
            // In the meantime, a node reported that the old bot left, or that it has a larger
            // incarnation.
            Some(Response::Join(JoinAnswer::Outdated(held))) => {
                let next = Arc::new(record(name, target, held.next()));
                self.network.ask_core(Request::Join(next)).await
            }
            answer => answer,
        }
    }

    /// Sends members and samples to an old bot, and records its progress.
    async fn inform(&self, old_bot: &Record, informed: &mut Informed) {
        let (snapshot, target) = (self.network.snapshot(), &old_bot.target);
        for member in informed.members_to_report(old_bot, &snapshot) {
            let result = self.in_time(target, self.network.discover(target, member)).await;
            if result.is_err() {
                informed.answers = false;
                return;
            }
            informed.reported.insert(member.name.clone());
        }
        informed.forget_unreported(&snapshot.me);
        let (rows, mut ahead, mut waiting) =
            (snapshot.members.len(), informed.progress.clone(), Vec::new());
        for row in 0..=rows {
            waiting.extend(news_of(row, &old_bot.name, &snapshot, &mut ahead));
            if waiting.len() < PAGE_SAMPLES_MAX && row < rows {
                continue;
            }
            if self.network.push(target, &std::mem::take(&mut waiting)).await.is_err() {
                return;
            }
            informed.progress.clone_from(&ahead);
        }
    }

    /// Waits for a result for at most `limit`. `None` if there is none by then.
    async fn within<T>(&self, limit: Duration, asked: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            answer = asked => Some(answer),
            () = self.network.sleep(limit) => None,
        }
    }

    /// Waits for the answer of an old bot for at most [`CALL_TIMEOUT`].
    async fn in_time<T>(
        &self,
        target: &Target,
        asked: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        self.within(CALL_TIMEOUT, asked).await.unwrap_or_else(|| Err(late(target, CALL_TIMEOUT)))
    }
}

fn late(target: &Target, limit: Duration) -> CallError {
    CallError {
        failure: Failure::Timeout,
        detail: format!("{target} did not respond within {limit:?}"),
    }
}

fn failed(target: &Target, why: &str) -> CallError {
    CallError { failure: Failure::Protocol, detail: format!("{target}: {why}") }
}
