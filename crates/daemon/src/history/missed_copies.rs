//! Completes the copies of a node that was cut off. Otherwise its record of the fault would be lost
//! when the node leaves the mesh.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{MemberView, NodeName};
use canary_history::{Minute, Wanted, lacking};

use super::answerer::ROW_MINUTES_MAX;
use super::keeper::Order;
use super::{Archive, can_ask, must_wait};

const LOOK_INTERVAL: Duration = Duration::from_secs(10);
/// A link that has just come back may still lose a request.
const ATTEMPTS_MAX: u32 = 5;

impl Archive {
    /// Fetches the missed minutes of each node when it answers again. Never returns.
    pub(crate) async fn complete_copies(self: Arc<Self>) {
        let mut alarm = canary_net::Alarm::default();
        let mut failures = BTreeMap::new();
        loop {
            alarm.tick(LOOK_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            if must_wait(&snapshot) {
                continue;
            }
            let mut due = Vec::new();
            canary_net::lock(&self.shared).missed.retain(|source, minutes| {
                let Some(member) = snapshot.member(source) else { return false };
                // The clock of the source may be a little behind.
                let is_over =
                    *minutes.end() < Minute::of(snapshot.now.wall.back(LOOK_INTERVAL / 2));
                let is_due = is_over && can_ask(&snapshot, member);
                due.extend(is_due.then(|| (member, minutes.clone())));
                !is_due
            });
            for (member, minutes) in due {
                let source = &member.record.name;
                let attempts = failures.remove(source).unwrap_or(0) + 1;
                let has_failed = self.complete_copy(member, minutes.clone()).await.is_none();
                if has_failed && attempts < ATTEMPTS_MAX {
                    failures.insert(source.clone(), attempts);
                    self.miss_again(source, minutes);
                }
            }
            failures.retain(|source, _| snapshot.member(source).is_some());
        }
    }

    fn miss_again(&self, source: &NodeName, minutes: RangeInclusive<Minute>) {
        let missed = &mut canary_net::lock(&self.shared).missed;
        let (first, last) = minutes.into_inner();
        let last = missed.get(source).map_or(last, |later| *later.end());
        missed.insert(source.clone(), first..=last);
    }

    /// Fetches at most the last hour of these minutes.
    async fn complete_copy(
        &self,
        member: &MemberView,
        minutes: RangeInclusive<Minute>,
    ) -> Option<bool> {
        let (source, (first, last)) = (&member.record.name, minutes.into_inner());
        let minutes = first.max(last.plus(1 - i64::from(ROW_MINUTES_MAX)))..=last;
        let wanted = Wanted {
            source: Some(source.clone()),
            events: false,
            nodes: false,
            ..Wanted::all(minutes)
        };
        let theirs = self.request(member, source, &wanted).await.ok()?;
        let records = lacking(self.read(wanted).await?, theirs);
        self.order(|reply| Order::Write(records, reply)).await
    }
}
