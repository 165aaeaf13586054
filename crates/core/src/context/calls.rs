//! Calls in flight: the purpose of each, how many there are of a kind, and which node answered.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::context::members::Slot;
use crate::context::output::{CallError, CallId, Order, RequestId};
use crate::identity::{Instance, NodeName, Record, Target};
use crate::limits::EXCHANGE_LEGS_MAX;
use crate::message::{InstanceRange, Response};
use crate::util::time::Time;

/// Which message of an exchange this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leg {
    /// The digest that begins the exchange.
    Digest,
    /// A message that follows from the answer to an earlier one, with its number in the exchange.
    Follow(u8),
    /// Broadcasts, without a digest.
    Push,
    /// Requests the heartbeat of a suspect. No message follows, and the heartbeat is spread.
    Inquiry,
}

impl Leg {
    /// The next message of the exchange. `None` if no additional one may follow.
    pub(crate) fn next(self) -> Option<Self> {
        let number = match self {
            Self::Digest => 1,
            Self::Push => 2,
            Self::Follow(number) => number,
            Self::Inquiry => return None,
        };
        (number < EXCHANGE_LEGS_MAX).then_some(Self::Follow(number + 1))
    }
}

/// A gossip message that was sent and has no answer yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SentExchange {
    pub(crate) instance: Instance,
    pub(crate) leg: Leg,
    /// The range that the lines of the answer cover. `None` if this message is no digest.
    pub(crate) range: Option<InstanceRange>,
    pub(crate) sent_at: Time,
}

/// A request for a route that another node passes on, because this bot does not reach the source.
#[derive(Clone, Debug)]
pub(crate) struct RelayedRoute {
    pub(crate) source: Instance,
    pub(crate) target: NodeName,
    /// The nodes to ask next if the one that is asked now is of a release without routes.
    pub(crate) relays: Vec<Slot>,
}

/// Which of two nodes with the same name is called, to find out whether it is alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Succession {
    /// The known node. It is called first, because a report must not take the name of a living
    /// node.
    Incumbent,
    /// The node that peers report.
    Successor,
}

/// The purpose of a call.
#[derive(Clone, Debug)]
pub(crate) enum CallPurpose {
    /// Requests admission from a seed, or from a member that has not admitted this bot.
    Join { seed: Option<Target>, sent_at: Time },
    /// Checks whether the holder of a name that a joiner claims is still alive.
    Incumbent { request: RequestId, joiner: Arc<Record> },
    /// Checks whether a joiner answers at its target.
    DialBack { request: RequestId, joiner: Arc<Record> },
    /// Sends a gossip message.
    Exchange(SentExchange),
    /// Requests an indirect probe of a node, for the verification with this number.
    IndirectProbe { about: Instance, verification: Order, sent_at: Time },
    /// Requests the record of the node at this member's target.
    Identify { slot: Slot },
    /// Checks whether a larger incarnation of a member, which a peer reported, replaces the known
    /// one.
    Succession { slot: Slot, successor: Arc<Record>, asked: Succession },
    /// Checks whether the other holder of our own name is alive.
    Contest { claimant: Arc<Record> },
    /// Asks a peer whether it can reach the other holder of our own name.
    Vote { about: Instance },
    /// Checks whether this node has our name, as a peer reported when this bot asked to join.
    Holder { seed: Option<Target>, holder: Arc<Record> },
    /// Requests the route from another node. `relayed` is `None` if the node itself is asked.
    Route { request: RequestId, relayed: Option<RelayedRoute> },
    /// Announces that this bot leaves.
    Leave,
}

/// Kinds of calls whose number in flight is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CountedCall {
    /// Checks of joiners.
    Joiner,
    /// Checks of another holder of our name.
    Contest,
    /// Announcements that this bot leaves.
    Leave,
    /// Requests for routes that are passed on.
    Route,
}

impl CallPurpose {
    fn counted(&self) -> Option<CountedCall> {
        match self {
            Self::Incumbent { .. } | Self::DialBack { .. } => Some(CountedCall::Joiner),
            Self::Contest { .. } => Some(CountedCall::Contest),
            Self::Leave => Some(CountedCall::Leave),
            Self::Route { .. } => Some(CountedCall::Route),
            _ => None,
        }
    }
}

/// Calls in flight.
#[derive(Debug, Default)]
pub(crate) struct CallsInFlight {
    open: BTreeMap<CallId, CallPurpose>,
    /// How many are in flight of each [`CountedCall`].
    counts: [usize; 4],
}

impl CallsInFlight {
    pub(crate) fn insert(&mut self, id: CallId, purpose: CallPurpose) {
        if let Some(kind) = purpose.counted() {
            self.counts[kind as usize] += 1;
        }
        self.open.insert(id, purpose);
    }

    pub(crate) fn remove(&mut self, id: CallId) -> Option<CallPurpose> {
        let purpose = self.open.remove(&id)?;
        if let Some(kind) = purpose.counted() {
            self.counts[kind as usize] -= 1;
        }
        Some(purpose)
    }

    pub(crate) fn get(&self, id: CallId) -> Option<&CallPurpose> {
        self.open.get(&id)
    }

    /// How many calls of a kind are in flight.
    pub(crate) fn in_flight(&self, kind: CountedCall) -> usize {
        self.counts[kind as usize]
    }
}

/// Which node answered at the target of an expected one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum IdentifyOutcome {
    /// The expected node, in the expected incarnation.
    Same(Arc<Record>),
    /// The expected node, in another incarnation.
    OtherIncarnation(Arc<Record>),
    /// A node with another name.
    OtherName(Arc<Record>),
    /// A node that is alive, but too busy to identify itself.
    Busy,
    /// A peer whose answer does not fit the request.
    Unexpected,
    /// No node answered.
    NoAnswer(CallError),
}

impl IdentifyOutcome {
    /// Evaluates the answer to [`Request::Identify`](crate::message::Request::Identify)
    /// from the target of `expected`.
    pub(crate) fn evaluate(expected: &Record, result: Result<Response, CallError>) -> Self {
        match result {
            Ok(Response::Identify(record)) if record.name != expected.name => {
                Self::OtherName(record)
            }
            Ok(Response::Identify(record)) if record.succession() == expected.succession() => {
                Self::Same(record)
            }
            Ok(Response::Identify(record)) => Self::OtherIncarnation(record),
            Ok(Response::Busy) => Self::Busy,
            Ok(_) => Self::Unexpected,
            Err(error) => Self::NoAnswer(error),
        }
    }

    /// The record of the node that answered, if it has the expected name, in any incarnation.
    pub(crate) fn with_expected_name(self) -> Option<Arc<Record>> {
        match self {
            Self::Same(record) | Self::OtherIncarnation(record) => Some(record),
            Self::OtherName(_) | Self::Busy | Self::Unexpected | Self::NoAnswer(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::{Incarnation, Labels, MeshName};
    use crate::row::cell::Failure;

    #[test]
    fn the_truth_table_of_identify_outcomes() {
        let record = |name: &str, incarnation, instance| {
            Arc::new(Record {
                mesh: MeshName::default(),
                name: name.parse().unwrap(),
                target: Target::new("10.0.0.1", 8081).unwrap(),
                labels: Labels::default(),
                incarnation: Incarnation(incarnation),
                instance: Instance(instance),
            })
        };
        let expected = record("eagle", 5, 7);
        let answered = |record: &Arc<Record>| Ok(Response::Identify(Arc::clone(record)));
        let (restarted, same_time, other) =
            (record("eagle", 6, 8), record("eagle", 5, 9), record("goose", 5, 7));
        let error = CallError { failure: Failure::Timeout, detail: "no answer".to_owned() };
        let table = [
            (answered(&expected), IdentifyOutcome::Same(Arc::clone(&expected)), true),
            (answered(&restarted), IdentifyOutcome::OtherIncarnation(Arc::clone(&restarted)), true),
            (answered(&same_time), IdentifyOutcome::OtherIncarnation(Arc::clone(&same_time)), true),
            (answered(&other), IdentifyOutcome::OtherName(Arc::clone(&other)), false),
            (Ok(Response::Busy), IdentifyOutcome::Busy, false),
            (Ok(Response::NotAdmitted), IdentifyOutcome::Unexpected, false),
            (Err(error.clone()), IdentifyOutcome::NoAnswer(error), false),
        ];
        for (result, found, has_the_name) in table {
            let outcome = IdentifyOutcome::evaluate(&expected, result);
            assert_eq!(outcome, found);
            assert_eq!(outcome.with_expected_name().is_some(), has_the_name);
        }
    }
}
