//! The rules of a bot, and the tests of its never rules.

use super::{Core, Snapshot};
use crate::context::Timer;
use crate::context::output::ConnectId;
use crate::identity::Record;
use crate::limits::WATCH_INTERVAL;
use crate::measure::schedule::TurnReason;
use crate::reach::Rules;
use crate::reach::shape::Shape;
use crate::row::addresses;
use crate::util::time::Now;

impl Snapshot {
    /// Whether this bot must reach a node. It connects to no other node.
    #[doc(hidden)]
    pub fn dials(&self, node: &Record) -> bool {
        self.rules.requires(&self.me, node)
    }

    /// Returns a test for nodes that so many others dial that they must be spared.
    #[doc(hidden)]
    pub fn crowded(&self) -> impl Fn(&Record) -> bool {
        let rules = &self.rules;
        let others = self.present().map(|member| &member.record);
        let roles: Vec<_> = others.chain([&self.me]).map(|node| rules.role(node)).collect();
        let shape = Shape::new(rules, roles.iter());
        move |node| shape.is_crowded(&rules.role(node), rules)
    }
}

impl Core {
    /// Sets the rules. `has_credentials` says that peers need a mesh token or a certificate. Only
    /// then does this bot admit a node without dialling it back.
    #[must_use]
    pub fn with_rules(mut self, rules: Rules, has_credentials: bool) -> Self {
        self.set_rules(rules);
        self.membership.set_credentials_required(has_credentials);
        self
    }

    /// Replaces the rules of a running bot. Paths that stay required keep their results.
    pub fn handle_rules(&mut self, rules: Rules, now: Now) {
        self.take_input(None, now);
        if **self.cx.members.rules() == rules {
            return;
        }
        let others = self.cx.members.others();
        let before: Vec<_> = others.map(|(slot, member)| (slot, member.is_dialled)).collect();
        self.set_rules(rules);
        let Self { cx, schedule, detector, tracer, ecmp, publisher, .. } = self;
        for (slot, was_dialled) in before {
            let Some(member) = cx.members.get(slot) else { continue };
            if member.is_dialled == was_dialled {
                continue;
            }
            if member.is_present() {
                schedule.give_turn(slot, TurnReason::New, cx);
            } else {
                cx.deadlines.timers.set(Timer::Dial(slot), cx.now.time);
            }
            detector.cancel(slot, cx);
            ecmp.forget(slot, cx);
            tracer.forget(slot, cx);
        }
        publisher.roster_shrank();
        publisher.request_frame(cx);
        self.end_calm();
        self.follow();
    }

    fn set_rules(&mut self, rules: Rules) {
        let cx = &mut self.cx;
        if rules.is_empty() {
            cx.deadlines.timers.cancel(Timer::Watch);
        } else {
            let first_call = WATCH_INTERVAL.mul_f64(cx.rng.f64());
            cx.deadlines.timers.set_earlier(Timer::Watch, cx.now.time + first_call);
        }
        self.never_tests.follow_rules(cx.members.rules(), &rules);
        cx.members.set_rules(rules);
    }

    /// Handles the result of a connection that [`Output::Connect`](crate::Output::Connect) ordered.
    /// `is_open` is `None` if this host could not try it.
    pub fn handle_connect(&mut self, id: ConnectId, is_open: Option<bool>, now: Now) {
        self.take_input(None, now);
        self.never_tests.connect_ended(id, is_open, now.time);
    }

    /// Orders the tests that are due, and publishes the latest outcomes.
    pub(super) fn poll_never_tests(&mut self) {
        let rows = &self.gossip.rows;
        let report = self.never_tests.poll(|slot| addresses::of_nat(rows.row(slot)?), &mut self.cx);
        self.publisher.publish_never(report.outcomes, report.is_urgent, &mut self.cx);
    }
}
