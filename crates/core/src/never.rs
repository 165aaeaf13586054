//! Tests the never rules that start at this bot, each target by a bare connection.
//!
//! A connection that succeeds is a breach at once. One that fails shows a closed way only if the
//! target was alive at that time. So it counts when there is later evidence of the target.
//!
//! In an additional network, a target may have no chain of required pairs to this bot. Then it is no
//! member, and only the roll of the main mesh shows that it exists and is alive.
//!
//! A private address behind another NAT may belong to any machine. It counts as not tested, unless this
//! bot or a node that it dials must reach it. A bot learns of its NAT from the peers that it dials. On
//! the mesh port, an answer of the target itself is a breach all the same.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::context::Context;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::{ConnectId, Output};
use crate::identity::{NodeName, Record, Target};
use crate::limits::{BREACHES_MAX, NEVER_INTERVAL, NEVER_TESTS_PER_SECOND};
use crate::reach::{RuleKind, Rules};
use crate::row::section::reach::{Breach, NeverOutcome};
use crate::row::site::is_private;
use crate::util::time::Time;

/// The main mesh may list a node for so long after its death.
const ROLL_DELAY: Duration = Duration::from_secs(8);
/// The tests of a node outlast a reboot. The roll does not show whether it has left for good.
const ROLL_KEPT: Duration = Duration::from_secs(300);

/// A closed way counts for so many intervals: one test may be discarded, and one may be late.
const INTERVALS_VALID: u32 = 3;

/// The tests of all never rules.
#[derive(Debug, Default)]
pub(crate) struct NeverTests {
    tests: BTreeMap<Subject, Test>,
    under_way: BTreeMap<ConnectId, Subject>,
    /// Whether a breach began or ended since the latest poll.
    has_news: bool,
    /// The nodes that the main mesh lists for this network, or has listed recently.
    roll: BTreeMap<NodeName, Listed>,
    /// The time of the latest roll.
    roll_at: Time,
}

#[derive(Debug)]
struct Listed {
    record: Arc<Record>,
    at: Time,
}

/// One rule, by its position, and one of its targets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Subject {
    rule: usize,
    target: NodeName,
}

/// A node that may be a target.
#[derive(Clone, Debug)]
struct Node {
    record: Arc<Record>,
    /// The time of the latest evidence of it. `None` while it is dead.
    alive_at: Option<Time>,
    /// Whether its address means nothing at this host.
    is_behind_other_nat: bool,
}

#[derive(Debug)]
struct Test {
    node: Node,
    /// When the latest connection was ordered.
    ordered_at: Time,
    /// When a connection failed, while there is no later evidence of the target.
    failed_at: Option<Time>,
    state: State,
    /// Hosts behind different NATs may share a network. On the mesh port, the target can prove that.
    is_tried_if_ambiguous: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    NotTested,
    /// Other hosts may have the address of the target, so a connection would show nothing about it.
    Ambiguous,
    Closed {
        at: Time,
    },
    Open {
        since: Time,
    },
}

/// The outcomes for the own row.
#[derive(Debug)]
pub(crate) struct NeverReport {
    pub(crate) outcomes: Vec<NeverOutcome>,
    /// Whether other bots must receive them soon.
    pub(crate) is_urgent: bool,
}

impl NeverTests {
    /// Orders the tests that are due, and returns the latest outcomes. Runs once a second.
    /// `nat_of` gives the address of the NAT of a member.
    pub(crate) fn poll(
        &mut self,
        nat_of: impl Fn(Slot) -> Option<IpAddr>,
        cx: &mut Context,
    ) -> NeverReport {
        self.follow_nodes(nat_of, cx);
        let shortest = Duration::from_secs((self.tests.len() / NEVER_TESTS_PER_SECOND) as u64);
        let interval = NEVER_INTERVAL.max(shortest);
        self.accept_failures();
        self.order_due(interval, cx);
        let outcomes = self.outcomes(interval, cx);
        NeverReport { outcomes, is_urgent: std::mem::take(&mut self.has_news) }
    }

    /// Handles the end of a connection. `is_open` is `None` if this host could not try it.
    pub(crate) fn connect_ended(&mut self, id: ConnectId, is_open: Option<bool>, now: Time) {
        let subject = self.under_way.remove(&id);
        let Some(test) = subject.and_then(|subject| self.tests.get_mut(&subject)) else { return };
        match is_open {
            Some(true) if matches!(test.state, State::Open { .. }) => test.failed_at = None,
            Some(true) => {
                (test.state, test.failed_at) = (State::Open { since: now }, None);
                self.has_news = true;
            }
            Some(false) => test.failed_at = test.failed_at.or(Some(now)),
            None => {}
        }
    }

    /// Keeps the tests of the rules that stay, at their new positions.
    pub(crate) fn follow_rules(&mut self, old: &Rules, new: &Rules) {
        let moved = |subject: Subject| {
            let rule = new.all().iter().position(|rule| *rule == old.all()[subject.rule])?;
            Some(Subject { rule, ..subject })
        };
        for (subject, test) in std::mem::take(&mut self.tests) {
            match moved(subject) {
                Some(subject) => drop(self.tests.insert(subject, test)),
                None => self.has_news |= matches!(test.state, State::Open { .. }),
            }
        }
        for (id, subject) in std::mem::take(&mut self.under_way) {
            self.under_way.extend(moved(subject).map(|subject| (id, subject)));
        }
    }

    /// Notes the nodes of an additional network that are alive in the main mesh.
    pub(crate) fn follow_roll(&mut self, nodes: &[Arc<Record>], now: Time) {
        self.roll.retain(|_, listed| now.since(listed.at) < ROLL_KEPT);
        for record in nodes {
            self.roll.insert(record.name.clone(), Listed { record: Arc::clone(record), at: now });
        }
        self.roll_at = now;
    }

    /// The expected members, this bot among them, and the other nodes of the roll.
    fn nodes(&self, nat_of: impl Fn(Slot) -> Option<IpAddr>, cx: &Context) -> Vec<Node> {
        let own_nat = nat_of(ME);
        let mut nodes = Vec::new();
        for (slot, member) in cx.members.all().filter(|(_, member)| member.is_expected()) {
            let has_other_nat = nat_of(slot).is_some_and(|nat| Some(nat) != own_nat);
            nodes.push(Node {
                record: Arc::clone(&member.record),
                alive_at: member.is_present().then(|| member.liveness.evidence_at()),
                is_behind_other_nat: has_other_nat
                    && member.record.target.host().parse().is_ok_and(is_private)
                    && !is_dialled_nearby(member, cx),
            });
        }
        for Listed { record, at } in self.roll.values() {
            let is_listed_now = *at == self.roll_at;
            let member = cx.members.member_named(&record.name);
            if member.is_none_or(|member| is_listed_now && !member.is_expected()) {
                nodes.push(Node {
                    record: Arc::clone(record),
                    alive_at: is_listed_now.then(|| at.back(ROLL_DELAY)),
                    is_behind_other_nat: false,
                });
            }
        }
        nodes
    }

    /// Keeps one test for each rule and each of its targets.
    fn follow_nodes(&mut self, nat_of: impl Fn(Slot) -> Option<IpAddr>, cx: &Context) {
        let rules = cx.members.rules();
        let mut before = std::mem::take(&mut self.tests);
        if rules.all().iter().all(|rule| rule.kind() == RuleKind::Reach) {
            return;
        }
        let nodes = self.nodes(nat_of, cx);
        let mut holders: BTreeMap<&Target, usize> = BTreeMap::new();
        for node in &nodes {
            *holders.entry(&node.record.target).or_default() += 1;
        }
        let me = cx.members.me();
        for node in nodes.iter().filter(|node| node.record.name != me.record.name) {
            let member = cx.members.member_named(&node.record.name).filter(|of| of.is_expected());
            let matching = match member {
                Some(member) => rules.matching(&me.role, &member.role),
                None => rules.matching(&me.role, &rules.role(&node.record)),
            };
            for rule in matching.filter(|rule| rules.all()[*rule].kind() == RuleKind::Never) {
                let subject = Subject { rule, target: node.record.name.clone() };
                let mut test = Test::new(node.clone(), before.remove(&subject));
                // Only a test ends a breach, unless it was one of another host.
                let is_open = matches!(test.state, State::Open { .. });
                test.is_tried_if_ambiguous =
                    node.is_behind_other_nat && rules.all()[rule].port().is_none();
                if test.is_tried_if_ambiguous {
                    if !is_open {
                        test = Test { state: State::Ambiguous, failed_at: None, ..test };
                    }
                } else if node.is_behind_other_nat || holders[&node.record.target] > 1 && !is_open {
                    self.has_news |= is_open;
                    test = Test { state: State::Ambiguous, ..Test::new(node.clone(), None) };
                } else if test.state == State::Ambiguous {
                    test.state = State::NotTested;
                }
                self.tests.insert(subject, test);
            }
        }
    }

    /// Counts the failed connections to targets that are known to have outlived them.
    fn accept_failures(&mut self) {
        for test in self.tests.values_mut() {
            let Some(alive_at) = test.node.alive_at else {
                test.failed_at = None;
                continue;
            };
            if let Some(at) = test.failed_at.take_if(|at| alive_at > *at) {
                self.has_news |= matches!(test.state, State::Open { .. });
                test.state = State::Closed { at };
            }
        }
    }

    fn order_due(&mut self, interval: Duration, cx: &mut Context) {
        let now = cx.now.time;
        let mut due: Vec<_> =
            self.tests.iter_mut().filter(|(_, test)| test.is_due(interval, now)).collect();
        due.sort_by_key(|(_, test)| test.ordered_at);
        for (subject, test) in due.into_iter().take(NEVER_TESTS_PER_SECOND) {
            let node = Arc::clone(&test.node.record);
            let port = cx.members.rules().all()[subject.rule].port().unwrap_or(node.target.port());
            let Ok(target) = Target::new(node.target.host(), port) else { continue };
            if !cx.dial_limiter.charge_spare(now) {
                return;
            }
            let id = ConnectId(cx.outbox.number());
            cx.outbox.push(Output::Connect { id, target, node });
            self.under_way.insert(id, subject.clone());
            test.ordered_at = now;
        }
    }

    fn outcomes(&self, interval: Duration, cx: &Context) -> Vec<NeverOutcome> {
        let valid_for = interval * INTERVALS_VALID + cx.members.heartbeat_delay();
        let mut outcomes: BTreeMap<usize, NeverOutcome> = BTreeMap::new();
        let mut listed = 0;
        for (subject, test) in &self.tests {
            let rule = &cx.members.rules().all()[subject.rule];
            let outcome = outcomes.entry(subject.rule).or_insert_with(|| NeverOutcome {
                rule: rule.id(),
                port: rule.port(),
                closed: 0,
                ambiguous: 0,
                open: 0,
                breaches: Vec::new(),
            });
            match test.state {
                State::NotTested => {}
                State::Ambiguous => outcome.ambiguous += 1,
                State::Closed { at } => {
                    let is_valid =
                        test.node.alive_at.is_some() && cx.now.time.since(at) <= valid_for;
                    outcome.closed += u32::from(is_valid);
                }
                State::Open { since } => {
                    outcome.open += 1;
                    if listed < BREACHES_MAX || outcome.breaches.is_empty() {
                        outcome.breaches.push(Breach { target: subject.target.clone(), since });
                        listed += 1;
                    }
                }
            }
        }
        outcomes.into_values().collect()
    }
}

impl Test {
    /// The test of a node, which continues the one `before`.
    fn new(node: Node, before: Option<Self>) -> Self {
        match before {
            Some(before) => Self { node, ..before },
            None => Self {
                node,
                ordered_at: Time::ZERO,
                failed_at: None,
                state: State::NotTested,
                is_tried_if_ambiguous: false,
            },
        }
    }

    fn is_due(&self, interval: Duration, now: Time) -> bool {
        now.since(self.ordered_at) >= interval
            && (self.state != State::Ambiguous || self.is_tried_if_ambiguous)
            && self.node.alive_at.is_some()
    }
}

/// Whether this bot, or a node that it dials, must reach a member. Then its address is valid here,
/// even if it reaches other sites through NAT.
fn is_dialled_nearby(member: &Member, cx: &Context) -> bool {
    let mut dialled = cx.members.others().map(|(_, other)| other).filter(|other| other.is_dialled);
    member.is_dialled
        || dialled.any(|other| {
            other.record.name != member.record.name && cx.members.requires(other, member)
        })
}
