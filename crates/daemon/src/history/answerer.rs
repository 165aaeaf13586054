//! Answers the requests of other bots for the history of this one.

use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex};

use canary_core::Wall;
use canary_history::{Minute, Record, Selection, Wanted, moved, packed, packed_latest};
use canary_net::{Boxed, clock};
use canary_node::{Historian, Mark, OperatorAction, Recall};
use canary_queries::PeerMark;
use tokio::sync::oneshot;

use super::durability::ActionWriter;
use super::keeper::Order;
use super::marks::Marks;

/// The longest answer to another bot in bytes. A message of the mesh holds more.
pub(super) const ANSWER_BYTES_MAX: usize = 384 << 10;
/// One request covers at most this many minutes, so that its answer is short enough.
pub(super) const REQUEST_MINUTES_MAX: u32 = 7 * 24 * 60;
/// The same for a request for all pairs of a source, which needs much more memory.
pub(super) const ROW_MINUTES_MAX: u32 = 60;

/// It does not keep the bot alive, because the bot owns it.
#[derive(Debug)]
pub(super) struct Answerer {
    pub(super) orders: SyncSender<Order>,
    pub(super) marks: Arc<Mutex<Marks>>,
    pub(super) action_writer: Arc<ActionWriter>,
}

/// Puts the events last, the latest first. An answer that is too long then lacks old events, and
/// no measurements.
fn measurements_first(records: Vec<Record>) -> Vec<Record> {
    let (measurements, events): (Vec<_>, Vec<_>) =
        records.into_iter().partition(|record| record.source().is_some());
    measurements.into_iter().chain(events.into_iter().rev()).collect()
}

/// By how many milliseconds this host's clock is ahead of another.
fn ahead_of(other: Wall) -> i64 {
    let [own, other] = [clock::wall(), other].map(|at| i64::try_from(at.unix_millis()));
    own.unwrap_or(i64::MAX) - other.unwrap_or(i64::MAX)
}

impl Historian for Answerer {
    fn recall(&self, request: Recall) -> Boxed<Option<Vec<u8>>> {
        let ahead = ahead_of(request.now);
        let (first, last) = request.minutes;
        if request.target.is_none() && last.saturating_sub(first) >= ROW_MINUTES_MAX {
            // After an empty answer, the other bot requests fewer rows.
            return Box::pin(async { Some(Vec::new()) });
        }
        let last = last.min(first.saturating_add(REQUEST_MINUTES_MAX));
        let shift = ahead / 60_000;
        let is_of_events = request.target.as_ref() == Some(&request.source);
        // Different clocks may also differ by a part of a minute.
        let wanted = Wanted {
            minutes: Minute(first).plus(shift - 1)..=Minute(last).plus(shift + 1),
            source: Some(request.source),
            target: request.target,
            events: request.notes,
            nodes: false,
        };
        let (reply, answer) = oneshot::channel();
        let _ = self.orders.try_send(Order::Read(wanted, reply));
        Box::pin(async move {
            let records = answer.await.ok()?.into_iter();
            let records: Vec<_> = records.map(|record| moved(record, -ahead)).collect();
            // A bot that was away asks only for events. It needs the latest marks most.
            Some(match is_of_events {
                true => packed_latest(records, ANSWER_BYTES_MAX),
                false => packed(&measurements_first(records), ANSWER_BYTES_MAX),
            })
        })
    }

    fn summarize(&self, selection: &[u8], now: Wall) -> Boxed<Option<Vec<u8>>> {
        let (reply, answer) = oneshot::channel();
        if let Some(selection) = Selection::unpack(selection) {
            let _ = self.orders.try_send(Order::Sum(selection, ahead_of(now), reply));
        }
        Box::pin(async move {
            let packed = answer.await.ok()?.pack();
            Some(if packed.len() <= ANSWER_BYTES_MAX { packed } else { Vec::new() })
        })
    }

    fn mark(&self, Mark { node, text, age }: Mark) -> bool {
        let mark = PeerMark { at: clock::wall().back(age), node, text };
        canary_net::lock(&self.marks).receive(mark, !age.is_zero())
    }

    fn store(&self, action: OperatorAction) -> Boxed<bool> {
        let writer = Arc::clone(&self.action_writer);
        Box::pin(async move { writer.write_received(&action).await })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Weak;
    use std::sync::mpsc::sync_channel;

    use canary_core::NodeName;
    use canary_history::{Row, Sample, StoredEvent, missing};

    use super::*;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    fn answerer(orders: SyncSender<Order>) -> Answerer {
        let writer = ActionWriter::new(false, orders.clone(), Arc::default(), Weak::new());
        Answerer { orders, marks: Arc::default(), action_writer: Arc::new(writer) }
    }

    /// Asks for a week. Returns what is read from a store with these records, and the answer.
    async fn ask(target: Option<&str>, stored: Vec<Record>) -> (Wanted, Vec<Record>) {
        let (orders, received) = sync_channel(1);
        let answer = answerer(orders).recall(Recall {
            source: name("duck"),
            target: target.map(name),
            minutes: (1_000, 1_000 + REQUEST_MINUTES_MAX),
            now: clock::wall(),
            notes: true,
        });
        let Ok(Order::Read(wanted, reply)) = received.try_recv() else { panic!("nothing is read") };
        reply.send(stored).unwrap();
        let mut records = Vec::new();
        canary_history::read(&answer.await.unwrap(), &wanted, &mut |record| records.push(record))
            .unwrap();
        (wanted, records)
    }

    #[tokio::test]
    async fn many_events_do_not_crowd_measurements_out_of_an_answer() {
        let minute = |minute: Minute| {
            let samples = vec![(name("owl"), Sample::default())];
            let stored = StoredEvent { at: minute.start(), text: "x".repeat(10_000) };
            [Record::Row(Row { source: name("duck"), minute, samples }), Record::Event(stored)]
        };
        let stored = (1_000..1_100).map(Minute).flat_map(minute).collect();
        let (_, answer) = ask(Some("owl"), stored).await;
        assert_eq!(missing(&answer, &name("duck"), &(Minute(1_000)..=Minute(1_099))), 0);
    }

    #[test]
    fn another_bot_cannot_make_this_one_read_whole_rows_of_a_week() {
        let (orders, received) = sync_channel(1);
        drop(answerer(orders).recall(Recall {
            source: name("duck"),
            target: None,
            minutes: (1_000, 1_000 + REQUEST_MINUTES_MAX),
            now: clock::wall(),
            notes: false,
        }));
        assert!(received.try_recv().is_err(), "rows are read");
    }
}
