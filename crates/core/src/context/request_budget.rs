//! The budget for requests to other nodes.
//!
//! If many nodes have little CPU time, requests wait, and their senders give up before the answer
//! arrives. The receivers then work for nothing, and repeated requests keep all of them busy
//! without end. To prevent this, a bot that gets its answers late has fewer requests under way. The
//! least important ones stop first.

use std::collections::BTreeMap;

use crate::context::load::Window;
use crate::context::output::{CallId, Order};
use crate::limits::REQUESTS_UNDER_WAY;
use crate::util::time::Time;

/// The kind of a request, the most important first. Failure detection and answers to peers need no
/// permission. Their gossip takes indices from the other requests, and their probes do not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Priority {
    /// Admission to the mesh.
    Join,
    /// Digests, and changes that are pushed to peers.
    Changes,
    /// Whole rows and rosters.
    WholeRows,
}

impl Priority {
    /// The share of the window up to which requests of this kind are sent.
    fn share(self) -> f64 {
        match self {
            Self::Join => 1.0,
            Self::Changes => 0.75,
            Self::WholeRows => 0.5,
        }
    }

    /// How many requests may be under way, however late the answers are. Targets that are gone look
    /// like busy ones, and must not keep a new bot from a target that works.
    fn least(self) -> usize {
        if self == Self::Join { 4 } else { 1 }
    }
}

/// The requests that were sent and have no answer yet, and how many there may be.
#[derive(Debug)]
pub(crate) struct Budget {
    /// Each request, and when its answer is overdue.
    open: BTreeMap<CallId, Time>,
    window: Window,
}

impl Default for Budget {
    fn default() -> Self {
        Self { open: BTreeMap::new(), window: Window::new(REQUESTS_UNDER_WAY) }
    }
}

impl Budget {
    /// Whether this bot may send another request. Overdue ones do not count, because nodes that are
    /// gone must not use up the indices of others. A few requests are always allowed.
    pub(crate) fn allows(&self, priority: Priority, now: Time) -> bool {
        let indices = self.window.size() as f64 * priority.share();
        self.under_way(now) < (indices as usize).max(priority.least())
    }

    fn under_way(&self, now: Time) -> usize {
        self.open.values().filter(|overdue_at| **overdue_at > now).count()
    }

    /// Records that a request was sent.
    pub(crate) fn sent(&mut self, id: CallId, overdue_at: Time) {
        self.open.insert(id, overdue_at);
    }

    /// Records that a request was answered or has failed. `is_busy` is true if the peer had no time
    /// for it. `latest` is the number of the latest order.
    pub(crate) fn ended(&mut self, id: CallId, is_busy: bool, latest: Order, now: Time) {
        let under_way = self.under_way(now);
        let Some(overdue_at) = self.open.remove(&id) else { return };
        if is_busy || now >= overdue_at {
            self.window.shrink(id.0, latest);
        } else if 2 * under_way >= self.window.size() {
            // If less of the window was used, an answer does not show that there is room for more.
            self.window.grow();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const ALL: [Priority; 3] = [Priority::Join, Priority::Changes, Priority::WholeRows];
    const PATIENCE: Duration = Duration::from_secs(1);

    /// Sends as many requests as the budget allows for the priority. Returns their numbers.
    fn send_all(
        budget: &mut Budget,
        priority: Priority,
        number: &mut u64,
        now: Time,
    ) -> Vec<CallId> {
        let mut sent = Vec::new();
        while budget.allows(priority, now) {
            *number += 1;
            sent.push(CallId(Order::new(*number)));
            budget.sent(sent[sent.len() - 1], now + PATIENCE);
        }
        sent
    }

    #[test]
    fn whole_rows_stop_first_and_joins_last() {
        let (mut budget, now, mut number) = (Budget::default(), Time::ZERO, 0);
        let mut allowed = Vec::new();
        for priority in [Priority::WholeRows, Priority::Changes, Priority::Join] {
            send_all(&mut budget, priority, &mut number, now);
            allowed.push(ALL.map(|priority| budget.allows(priority, now)));
        }
        assert_eq!(allowed, [[true, true, false], [true, false, false], [false, false, false]]);
    }

    #[test]
    fn late_answers_leave_few_requests_and_answers_in_time_bring_the_rest_back() {
        let (mut budget, mut now, mut number) = (Budget::default(), Time::ZERO, 0);
        let first = send_all(&mut budget, Priority::Join, &mut number, now);
        let mut sent = first.clone();
        for _ in 0..8 {
            now = now + PATIENCE;
            for id in sent {
                budget.ended(id, false, Order::new(number), now);
            }
            sent = send_all(&mut budget, Priority::Join, &mut number, now);
        }
        assert_eq!(sent.len(), Priority::Join.least());
        // The answer never arrives. Nevertheless, the next request may be sent.
        now = now + PATIENCE;
        assert!(ALL.iter().all(|priority| budget.allows(*priority, now)));
        for _ in 0..1000 {
            for id in send_all(&mut budget, Priority::Join, &mut number, now) {
                budget.ended(id, false, Order::new(number), now);
            }
        }
        assert!(send_all(&mut budget, Priority::Join, &mut number, now).len() >= first.len());
    }
}
