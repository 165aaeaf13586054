//! A receiver of alerts, and the requests that are on their way to it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_alerts::{
    AlertFilter, Answer, Notification, Receiver, ReceiverKind, Request, Selection, Undelivered,
};
use canary_core::Wall;
use canary_insight::Severity;
use canary_insight::setup::DeliveryFailure;
use fastrand::Rng;

use super::inbox::{Behaviour, Inbox, Message};
use crate::world::{HostId, World};

/// How long a real bot tries to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const UNAUTHORIZED: u16 = 401;
const SERVICE_UNAVAILABLE: u16 = 503;

/// How a receiver treats requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It accepts each message at once.
    Working,
    /// It accepts each message, and answers after so many seconds.
    Slow(u64),
    /// It answers each message with an error.
    Failing,
    /// It refuses connections.
    Down,
}

/// How the settings of a bot describe a pager. Several forms may lead to the same one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Form {
    /// The option `name`.
    pub name: Option<String>,
    /// Stands for the host in the URL.
    pub server: u64,
    /// Stands for the whole URL.
    pub url: u64,
    /// Stands for a secret beside the URL, or is 0.
    pub secret: u64,
}

impl Form {
    /// Differs if the URL or the secret does.
    pub fn identity(&self) -> u64 {
        self.url ^ self.secret
    }
}

/// A receiver of alerts.
#[derive(Debug)]
pub struct Pager {
    /// It works at first.
    pub condition: Condition,
    /// The `wait` of the bots that start from now on. At first it is the default.
    pub wait: Duration,
    /// What those bots tell it about. At first it's everything.
    pub selection: Selection,
    /// How often they remind it of open alerts.
    pub remind: Option<Duration>,
    /// In the order of their arrival.
    pub messages: Vec<Message>,
    /// The hosts whose connections to it fail at once, because they have no route.
    pub unrouted: BTreeSet<HostId>,
    /// The hosts whose bots start without it from now on.
    pub not_configured: BTreeSet<HostId>,
    /// How the bots that start from now on know it.
    pub form: Form,
    /// The identities of the forms whose notifications it refuses.
    pub revoked: BTreeSet<u64>,
    /// Where the bots that start from now on keep its secret, such as a file or the mesh file.
    pub secret_place: u64,
    /// The messages whose senders have learned that they were accepted, with the time of that.
    pub confirmed: Vec<Message>,
    inbox: Inbox,
    losses: BTreeMap<HostId, f64>,
    rng: Rng,
}

/// A request that has no answer yet.
#[derive(Debug)]
pub(super) struct Call {
    request: Request,
    sender: HostId,
    /// See [`Form::identity`].
    identity: u64,
    began: Duration,
    wall: Wall,
    /// `None` until the receiver has accepted the message.
    answered_at: Option<Duration>,
}

impl Call {
    pub(super) fn new(request: Request, sender: HostId, identity: u64, world: &World) -> Self {
        let (began, wall) = (world.elapsed(), world.wall());
        Self { request, sender, identity, began, wall, answered_at: None }
    }

    fn message(&self, alert: &Notification, arrived: Duration) -> Message {
        let Self { sender, began: sent, wall, .. } = *self;
        Message { sender, sent, wall, arrived, alert: alert.clone(), is_page: false }
    }
}

impl Pager {
    /// All hosts reach it. The id tells it from other receivers, and is the seed of its losses.
    pub fn new(id: u64, behaviour: Behaviour) -> Self {
        Self {
            condition: Condition::Working,
            wait: AlertFilter::default().wait,
            selection: Selection::default(),
            remind: None,
            messages: Vec::new(),
            unrouted: BTreeSet::new(),
            not_configured: BTreeSet::new(),
            form: Form { name: None, server: id, url: id, secret: 0 },
            revoked: BTreeSet::new(),
            secret_place: 0,
            confirmed: Vec::new(),
            inbox: Inbox::new(behaviour),
            losses: BTreeMap::new(),
            rng: Rng::with_seed(id),
        }
    }

    /// Sets the share of the packets that are lost in each direction between a host and the pager.
    pub fn set_loss(&mut self, host: HostId, loss: f64) {
        self.losses.insert(host, loss);
    }

    /// Whether it would accept a message from a host.
    pub fn accepts(&self, host: HostId) -> bool {
        matches!(self.condition, Condition::Working | Condition::Slow(_))
            && self.loss(host) < 1.0
            && !self.unrouted.contains(&host)
    }

    /// Whether a host has it in its settings.
    pub fn is_known_to(&self, host: HostId) -> bool {
        !self.not_configured.contains(&host)
    }

    /// Whether it has any open alert.
    pub fn has_open_alert(&self) -> bool {
        !self.inbox.is_empty()
    }

    /// The share of the packets that are lost on the way from a host.
    pub fn loss(&self, host: HostId) -> f64 {
        self.losses.get(&host).copied().unwrap_or_default()
    }

    pub(crate) fn receiver(&self) -> Receiver {
        let mut filter = AlertFilter { wait: self.wait, ..AlertFilter::default() };
        if self.inbox.behaviour == Behaviour::CriticalOnly {
            filter.severity_min = Severity::Critical;
        }
        let kind = match self.inbox.behaviour {
            Behaviour::Chat => ReceiverKind::Chat,
            Behaviour::CriticalOnly | Behaviour::IgnoresOpen => ReceiverKind::Pager,
            Behaviour::Forgetful => ReceiverKind::Alertmanager,
        };
        Receiver {
            id: self.form.url,
            identity: self.form.identity(),
            file_id: self.form.url ^ self.secret_place,
            server: self.form.server,
            name: self.form.name.clone(),
            kind,
            filter,
            selection: self.selection.clone(),
            remind: self.remind,
        }
    }

    /// Ends the alerts that it forgets.
    pub(super) fn forget(&mut self, now: Duration) {
        self.messages.extend(self.inbox.forget(now));
    }

    /// Lets a call go on. Returns its answer if it has ended.
    pub(super) fn serve(&mut self, call: &mut Call, now: Duration) -> Option<Answer> {
        let answer = self.answer(call, now)?;
        if let (Ok(()), Request::Send(alert)) = (answer, &call.request) {
            self.confirmed.push(call.message(alert, now));
        }
        Some(answer)
    }

    fn answer(&mut self, call: &mut Call, now: Duration) -> Option<Answer> {
        if let Some(answered_at) = call.answered_at {
            return (now >= answered_at).then_some(Ok(()));
        }
        if matches!(call.request, Request::Prepare) {
            return Some(Ok(()));
        }
        let no_connection = Err(Undelivered::temporary(DeliveryFailure::NoConnection));
        if self.unrouted.contains(&call.sender) {
            return Some(no_connection);
        }
        let has_handshake = self.rng.f64() < (1.0 - self.loss(call.sender)).powi(2);
        if !has_handshake {
            return (now >= call.began + CONNECT_TIMEOUT).then_some(no_connection);
        }
        match (self.condition, &call.request) {
            (Condition::Down, _) => Some(no_connection),
            (_, Request::Connect | Request::Prepare) => Some(Ok(())),
            _ if self.revoked.contains(&call.identity) => {
                let refusal = Undelivered::temporary(DeliveryFailure::Refused(UNAUTHORIZED));
                Some(Err(Undelivered { is_temporary: false, ..refusal }))
            }
            (Condition::Failing, Request::Send(_)) => {
                Some(Err(Undelivered::temporary(DeliveryFailure::Refused(SERVICE_UNAVAILABLE))))
            }
            (Condition::Working, Request::Send(alert)) => {
                self.accept(alert, call, now);
                Some(Ok(()))
            }
            (Condition::Slow(seconds), Request::Send(alert)) => {
                self.accept(alert, call, now);
                call.answered_at = Some(now + Duration::from_secs(seconds));
                None
            }
        }
    }

    fn accept(&mut self, alert: &Notification, call: &Call, now: Duration) {
        self.messages.extend(self.inbox.take(call.message(alert, now)));
    }
}
