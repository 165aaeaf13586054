//! Tests the never rules that start at this bot, each target by a bare connection.
//!
//! A connection that succeeds is a breach at once. One that fails shows a closed way only if the
//! target was alive at that time. So it counts when there is later evidence of the target.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::context::Context;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::{ConnectId, Output};
use crate::identity::Target;
use crate::limits::{BREACHES_MAX, NEVER_INTERVAL, NEVER_TESTS_PER_SECOND};
use crate::reach::RuleKind;
use crate::row::section::reach::{Breach, NeverOutcome};
use crate::util::time::Time;

/// A closed way counts for so many intervals: one test may be discarded, and one may be late.
const INTERVALS_VALID: u32 = 3;

/// The tests of all never rules.
#[derive(Debug, Default)]
pub(crate) struct NeverTests {
    tests: BTreeMap<Subject, Test>,
    under_way: BTreeMap<ConnectId, Subject>,
    /// Whether a breach began or ended since the latest poll.
    has_news: bool,
}

/// One rule, by its position, and one of its targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Subject {
    rule: usize,
    target: Slot,
}

#[derive(Debug, Default)]
struct Test {
    /// When the latest connection was ordered.
    ordered_at: Time,
    /// When a connection failed, while there is no later evidence of the target.
    failed_at: Option<Time>,
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    NotTested,
    /// Several nodes have the address of the target, so a connection would show nothing about it.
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
    pub(crate) fn poll(&mut self, cx: &mut Context) -> NeverReport {
        self.follow_members(cx);
        let shortest = Duration::from_secs((self.tests.len() / NEVER_TESTS_PER_SECOND) as u64);
        let interval = NEVER_INTERVAL.max(shortest);
        self.accept_failures(cx);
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

    /// Keeps one test for each rule and each of its targets.
    fn follow_members(&mut self, cx: &Context) {
        let rules = cx.members.rules();
        let mut before = std::mem::take(&mut self.tests);
        if rules.all().iter().all(|rule| rule.kind() == RuleKind::Reach) {
            return;
        }
        let is_tested =
            |member: &Member| member.is_expected() && !member.record.target.is_unknown();
        let mut holders: BTreeMap<&Target, usize> = BTreeMap::new();
        for (_, member) in cx.members.all().filter(|(_, member)| is_tested(member)) {
            *holders.entry(&member.record.target).or_default() += 1;
        }
        for (target, member) in cx.members.all() {
            if target == ME || !is_tested(member) {
                continue;
            }
            let matching = rules.matching(&cx.members.me().role, &member.role);
            for rule in matching.filter(|rule| rules.all()[*rule].kind() == RuleKind::Never) {
                let subject = Subject { rule, target };
                let mut test = before.remove(&subject).unwrap_or_default();
                // Only a test ends a breach.
                let is_open = matches!(test.state, State::Open { .. });
                if holders[&member.record.target] > 1 && !is_open {
                    test = Test { state: State::Ambiguous, ..Test::default() };
                } else if test.state == State::Ambiguous {
                    test.state = State::NotTested;
                }
                self.tests.insert(subject, test);
            }
        }
    }

    /// Counts the failed connections to targets that are known to have outlived them.
    fn accept_failures(&mut self, cx: &Context) {
        for (subject, test) in &mut self.tests {
            let Some(member) = cx.members.get(subject.target) else { continue };
            if !member.is_present() {
                test.failed_at = None;
            }
            if let Some(at) = test.failed_at.take_if(|at| member.liveness.evidence_at() > *at) {
                self.has_news |= matches!(test.state, State::Open { .. });
                test.state = State::Closed { at };
            }
        }
    }

    fn order_due(&mut self, interval: Duration, cx: &mut Context) {
        let now = cx.now.time;
        let is_due = |subject: &Subject, test: &Test| {
            now.since(test.ordered_at) >= interval
                && test.state != State::Ambiguous
                && cx.members.get(subject.target).is_some_and(Member::is_present)
        };
        let mut due: Vec<_> =
            self.tests.iter_mut().filter(|(subject, test)| is_due(subject, test)).collect();
        due.sort_by_key(|(_, test)| test.ordered_at);
        for (subject, test) in due.into_iter().take(NEVER_TESTS_PER_SECOND) {
            let Some(member) = cx.members.get(subject.target) else { continue };
            let mesh = &member.record.target;
            let port = cx.members.rules().all()[subject.rule].port().unwrap_or(mesh.port());
            let Ok(target) = Target::new(mesh.host(), port) else { continue };
            if !cx.dial_limiter.charge_spare(now) {
                return;
            }
            let id = ConnectId(cx.outbox.number());
            cx.outbox.push(Output::Connect { id, target });
            self.under_way.insert(id, *subject);
            test.ordered_at = now;
        }
    }

    fn outcomes(&self, interval: Duration, cx: &Context) -> Vec<NeverOutcome> {
        let valid_for = interval * INTERVALS_VALID + cx.members.heartbeat_delay();
        let mut outcomes: BTreeMap<usize, NeverOutcome> = BTreeMap::new();
        let mut listed = 0;
        for (subject, test) in &self.tests {
            let Some(member) = cx.members.get(subject.target) else { continue };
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
                    let is_valid = member.is_present() && cx.now.time.since(at) <= valid_for;
                    outcome.closed += u32::from(is_valid);
                }
                State::Open { since } => {
                    outcome.open += 1;
                    if listed < BREACHES_MAX || outcome.breaches.is_empty() {
                        outcome.breaches.push(Breach { target: member.record.name.clone(), since });
                        listed += 1;
                    }
                }
            }
        }
        outcomes.into_values().collect()
    }
}
