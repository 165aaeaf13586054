//! Makes sure that a mark or a silence is on a disk, here or on another host.

use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use canary_api::Unstored;
use canary_core::rendezvous;
use canary_node::OperatorAction;
use tokio::sync::{Notify, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::keeper::Order;
use super::marks::Marks;
use super::{Archive, can_ask};
use crate::diagnosis::Driver;

/// How long a bot waits for an action to arrive and to reach its disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(4);
/// If its own disk takes longer than this, it asks other bots too.
const SLOW_DISK: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// How many other bots it asks.
const ASKED_MAX: usize = 8;

/// Writes actions to this bot's disk. It doesn't keep the bot alive, because the bot owns it.
#[derive(Debug)]
pub(super) struct ActionWriter {
    has_directory: bool,
    orders: SyncSender<Order>,
    marks: Arc<Mutex<Marks>>,
    driver: Weak<Driver>,
    /// In each round, the API turns new marks and silences into events.
    round_wanted: Notify,
    round_ended: watch::Sender<()>,
}

impl ActionWriter {
    pub(super) fn new(
        has_directory: bool,
        orders: SyncSender<Order>,
        marks: Arc<Mutex<Marks>>,
        driver: Weak<Driver>,
    ) -> Self {
        let (round_wanted, round_ended) = Default::default();
        Self { has_directory, orders, marks, driver, round_wanted, round_ended }
    }

    /// Like [`Self::write`], for an action at another bot. Returns whether it's on disk.
    pub(super) async fn write_received(&self, action: &OperatorAction) -> bool {
        let arrival = async {
            while matches!(action, OperatorAction::Mark(text) if !self.has_mark(text)) {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(WRITE_TIMEOUT, arrival).await.is_ok() && self.write(action).await.is_ok()
    }

    fn has_mark(&self, text: &str) -> bool {
        canary_net::lock(&self.marks).has_new(text)
    }

    async fn write(&self, action: &OperatorAction) -> Result<(), Unstored> {
        if !self.has_directory {
            return Err(Unstored::NoDirectory);
        }
        let writing = async {
            match action {
                OperatorAction::Mark(_) => self.write_events().await,
                OperatorAction::Silence { id, is_ended } => {
                    self.write_silence(*id, *is_ended).await;
                    // Reports need its event, but the silence itself is safe without that.
                    let _ = timeout(SLOW_DISK, self.write_events()).await;
                    Ok(())
                }
            }
        };
        let outcome = timeout(WRITE_TIMEOUT, writing).await;
        outcome.unwrap_or_else(|_| Err(self.why_late())).map_err(Unstored::Failed)
    }

    fn why_late(&self) -> String {
        let trouble = self.driver.upgrade().and_then(|driver| driver.files.trouble());
        trouble.unwrap_or_else(|| "the disk isn't responding".to_owned())
    }

    async fn write_silence(&self, id: u32, is_ended: bool) {
        let Some(driver) = self.driver.upgrade() else { return std::future::pending().await };
        let file = loop {
            match driver.call(|monitor, main| monitor.file_with_silence(id, is_ended, main)) {
                Some(file) => break file,
                None => sleep(POLL_INTERVAL * 4).await,
            }
        };
        // The disk may have been fixed since the latest attempt.
        driver.files.retry();
        while !driver.files.is_written(file) {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn write_events(&self) -> Result<(), String> {
        let mut round_ended = self.round_ended.subscribe();
        // The first round may have begun before the action.
        for _ in 0..2 {
            self.round_wanted.notify_one();
            let _ = round_ended.changed().await;
        }
        loop {
            let (reply, outcome) = oneshot::channel();
            // If the queue is full, the order is dropped together with its reply.
            let _ = self.orders.try_send(Order::Flush(reply));
            match outcome.await {
                Ok(outcome) => return outcome,
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }
}

impl Archive {
    /// See [`canary_api::Source::end_round`].
    pub(crate) async fn end_round(self: Arc<Self>) {
        self.action_writer.round_ended.send_replace(());
        self.action_writer.round_wanted.notified().await;
    }

    /// Waits until an action at this bot is on its disk or, failing that, on another bot's.
    pub(crate) async fn store(self: Arc<Self>, action: OperatorAction) -> Result<(), Unstored> {
        let mut here = std::pin::pin!(self.action_writer.write(&action));
        let early = timeout(SLOW_DISK, &mut here).await.ok();
        if early == Some(Ok(())) {
            return Ok(());
        }
        let mut elsewhere = std::pin::pin!(self.is_stored_elsewhere(&action));
        let outcome = match early {
            Some(outcome) => outcome,
            None => tokio::select! {
                outcome = &mut here => outcome,
                is_stored = &mut elsewhere => return if is_stored { Ok(()) } else { here.await },
            },
        };
        if outcome.is_ok() || elsewhere.await { Ok(()) } else { outcome }
    }

    async fn is_stored_elsewhere(&self, action: &OperatorAction) -> bool {
        let snapshot = self.reader.snapshot();
        let mut members = Vec::from_iter(snapshot.present().filter(|of| can_ask(&snapshot, of)));
        members.sort_by_key(|member| rendezvous(&snapshot.me.name, &member.record.name));
        let mut asking = JoinSet::new();
        for member in members.into_iter().take(ASKED_MAX) {
            let (reader, member, action) = (self.reader.clone(), member.clone(), action.clone());
            asking.spawn(async move { reader.is_stored_by(&member, action).await });
        }
        while let Some(answer) = asking.join_next().await {
            if matches!(answer, Ok(true)) {
                return true;
            }
        }
        false
    }
}
