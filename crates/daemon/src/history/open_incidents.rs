//! Learns from other bots when the open incidents began. A new pod has no files, and would otherwise
//! date them from its own start.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_history::{Minute, Wanted};
use canary_net::Alarm;

use super::answerer::REQUEST_MINUTES_MAX;
use super::{Archive, can_ask, must_wait};

/// During a rollout, any single bot may be about to stop, or be new itself.
const ANSWERS_WANTED: usize = 2;
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const ASKED_FOR: Duration = Duration::from_secs(30);

impl Archive {
    /// Asks the bots that have run for the longest time, unless this bot has files of its own. Never
    /// returns.
    pub(crate) async fn resume_open_incidents(self: Arc<Self>) {
        let (started, mut alarm) = (Instant::now(), Alarm::default());
        let (mut asked, mut answers, mut open) = (BTreeSet::new(), 0, BTreeMap::new());
        while answers < ANSWERS_WANTED && started.elapsed() < ASKED_FOR {
            alarm.after(RETRY_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            if !canary_net::lock(&self.shared).is_without_files || must_wait(&snapshot) {
                continue;
            }
            let older = snapshot.present().filter(|member| {
                member.record.incarnation < snapshot.me.incarnation
                    && can_ask(&snapshot, member)
                    && !asked.contains(&member.record.instance)
            });
            let Some(oldest) = older.min_by_key(|member| member.record.incarnation) else {
                continue;
            };
            asked.insert(oldest.record.instance);
            let (name, now) = (&oldest.record.name, snapshot.now.wall);
            let week = Minute::of(now).plus(1 - i64::from(REQUEST_MINUTES_MAX))..=Minute::of(now);
            let Ok(records) = self.request(oldest, name, &Wanted::events_of(name, week)).await
            else {
                continue;
            };
            answers += 1;
            for (id, since) in canary_queries::stored::events::open_at_end(&records, now) {
                let earliest = open.entry(id).or_insert(since);
                *earliest = since.min(*earliest);
            }
            self.explained.resume(open.clone());
        }
        std::future::pending::<()>().await;
    }
}
