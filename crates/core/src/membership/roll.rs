//! Nodes that belong to this mesh by the word of another mesh. The bots of an additional network have no
//! join targets: they learn of each other on the main network.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::Membership;
use crate::context::Context;
use crate::context::liveness::Liveness;
use crate::identity::{Instance, Record};
use crate::limits::RETURN_WAIT;
use crate::util::time::Time;

/// A large mesh takes longer to form.
const WAIT_PER_NODE: Duration = Duration::from_millis(50);

/// Since when each absent node has been on the roll.
#[derive(Debug, Default)]
pub(crate) struct Roll(BTreeMap<Instance, Time>);

impl Membership {
    /// Asks the absent nodes for admission. One that stays absent is missing, so a network that
    /// has never worked is a fault.
    pub(crate) fn call_roll(&mut self, nodes: Vec<Arc<Record>>, cx: &mut Context) {
        let now = cx.now.time;
        let wait = RETURN_WAIT + WAIT_PER_NODE * nodes.len() as u32;
        let before = std::mem::take(&mut self.roll.0);
        let mut sought = Vec::new();
        for node in nodes {
            if !self.is_absent(&node, cx) {
                continue;
            }
            let since = before.get(&node.instance).copied().unwrap_or(now);
            if now.since(since) >= wait {
                self.expect_listed(node, since, cx);
            } else {
                self.roll.0.insert(node.instance, since);
                sought.push((node, since));
            }
        }
        cx.rng.shuffle(&mut sought);
        self.ask_stored(&sought, cx);
    }

    /// Whether this bot must reach a node, and does not know its present incarnation.
    fn is_absent(&self, node: &Record, cx: &Context) -> bool {
        let is_found = cx.members.member_named(&node.name).is_some_and(|held| {
            held.record.succession() >= node.succession() && (held.known || held.is_present())
        });
        !is_found
            && node.incarnation.is_believable(false)
            && cx.members.dials(node)
            && !self.expected.has_ended(node.instance)
    }

    fn expect_listed(&mut self, node: Arc<Record>, since: Time, cx: &mut Context) {
        let is_former = |slot: &_| {
            cx.members.get(*slot).is_some_and(|held| held.record.succession() < node.succession())
        };
        if let Some(slot) = cx.members.named(&node.name).filter(is_former) {
            let liveness = Liveness::missing(0, cx.now.time.since(since), cx.now);
            let introducer = Some(cx.record().instance);
            self.begin_incarnation(slot, Arc::clone(&node), liveness, introducer, cx);
        }
        self.expect_absent(node, since, cx);
    }
}
