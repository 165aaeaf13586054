//! Drives the [`Pulse`] of a bot on real sockets.
//!
//! The beats have a thread of their own. So they neither wait for the driver nor delay a probe, and
//! a late beat means that the whole process did not run. The runtime opens the connections.

mod client;
mod counters;
mod kernel;
pub(crate) mod server;
mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use canary_core::pulse::{DialId, Outcome, Pulse, Rise};
use canary_core::{Instance, RowEntry, Snapshot, Status, Target, Time, Topic};
use futures_util::FutureExt as _;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::task::AbortOnDropHandle;

pub(crate) use self::client::Client;
use self::counters::Counters;
use crate::channels::Command;
use crate::clock;
use crate::cluster::{Part, Platform};
use crate::prober::dial::Dialled;

/// How often the driver gets a new entry for the next frame.
const ENTRY_INTERVAL: Duration = Duration::from_secs(1);
/// How often the counters of the host are read.
const COUNTERS_INTERVAL: Duration = Duration::from_secs(5);

/// The connections of the pulse to the rest of its bot.
pub(crate) struct Parts {
    pub(crate) client: Arc<Client>,
    pub(crate) snapshot: watch::Receiver<Arc<Snapshot>>,
    pub(crate) platform: watch::Receiver<Platform>,
    pub(crate) commands: mpsc::Sender<Command>,
    /// Set if a user asks for the idle timeout.
    pub(crate) is_idle_test_due: Arc<AtomicBool>,
}

/// Runs the pulse until this future is dropped. It returns only if the thread has failed.
pub(crate) async fn run(parts: Parts) {
    let (running, failed) = oneshot::channel::<()>();
    let runtime = Handle::current();
    let beat = move || {
        let mut driver = Driver::new(parts, runtime);
        while !running.is_closed() {
            let next = driver.tick() + driver.pulse.tick_interval();
            #[expect(clippy::disallowed_methods, reason = "this thread does nothing else")]
            std::thread::sleep(next.since(clock::now().time));
        }
    };
    if let Err(error) = std::thread::Builder::new().name("pulse".to_owned()).spawn(beat) {
        tracing::warn!(
            %error,
            "cannot start the pulse thread, so this bot has no pulse; raise the task limit"
        );
        return std::future::pending().await;
    }
    let _ = failed.await;
}

struct Driver {
    parts: Parts,
    runtime: Handle,
    pulse: Pulse,
    dialling: BTreeMap<DialId, AbortOnDropHandle<(Outcome, Option<Dialled>)>>,
    sockets: BTreeMap<DialId, Dialled>,
    /// The latest reading of the counters. It may wait for a lock of the kernel.
    counting: Option<AbortOnDropHandle<(Counters, Vec<Rise>)>>,
    counters: Option<Counters>,
    follow_at: Time,
    entry_at: Time,
    counters_at: Time,
}

impl Driver {
    fn new(parts: Parts, runtime: Handle) -> Self {
        let now = clock::now().time;
        Self {
            parts,
            runtime,
            pulse: Pulse::new(counters::are_hidden(), now),
            dialling: BTreeMap::new(),
            sockets: BTreeMap::new(),
            counting: None,
            counters: Some(Counters::default()),
            follow_at: now,
            entry_at: now,
            counters_at: now,
        }
    }

    /// Sends one beat on each connection, and returns the time of that.
    fn tick(&mut self) -> Time {
        let now = clock::now();
        self.take_outcomes(now.time);
        let readings: Vec<_> =
            self.sockets.iter_mut().map(|(id, socket)| (*id, client::beat(socket))).collect();
        for dial in self.pulse.tick(&readings, now.time) {
            if dial.peer.instance.is_some_and(|peer| self.has_ended(peer)) {
                self.pulse.handle(dial.id, Outcome::Failed, now.time);
                continue;
            }
            let (client, me) =
                (Arc::clone(&self.parts.client), self.parts.snapshot.borrow().me.instance);
            let id = dial.id;
            let task = self.runtime.spawn(async move { client.carry_out(&dial, me).await });
            self.dialling.insert(id, AbortOnDropHandle::new(task));
        }
        if now.time >= self.follow_at {
            let snapshot = Arc::clone(&self.parts.snapshot.borrow());
            self.follow_at = self.pulse.follow(&snapshot, self.service().as_ref(), now.time);
        }
        self.sockets.retain(|id, _| self.pulse.wants(*id));
        if now.time >= self.entry_at {
            self.entry_at = now.time + ENTRY_INTERVAL;
            self.dialling.retain(|id, _| self.pulse.wants(*id));
            if self.parts.is_idle_test_due.swap(false, Ordering::Relaxed) {
                self.pulse.test_idle(now.time);
            }
            self.count(now.time);
            // A later entry replaces this one, so it leaves the queue to more important commands.
            let commands = &self.parts.commands;
            if let Some(entry) = RowEntry::new(Topic::Pulse, self.pulse.entry(now).pack())
                && commands.capacity() > commands.max_capacity() / 2
            {
                let _ = commands.try_send(Command::Publish { entry, is_urgent: false });
            }
        }
        now.time
    }

    fn take_outcomes(&mut self, now: Time) {
        self.dialling.retain(|id, task| {
            let Some(ended) = task.is_finished().then(|| task.now_or_never()).flatten() else {
                return true;
            };
            let (outcome, socket) = ended.unwrap_or((Outcome::Failed, None));
            self.sockets.extend(socket.map(|socket| (*id, socket)));
            self.pulse.handle(*id, outcome, now);
            false
        });
    }

    /// Whether a run of a bot is over. Its address may belong to another host by now.
    fn has_ended(&self, run: Instance) -> bool {
        let snapshot = self.parts.snapshot.borrow();
        !snapshot.members.iter().any(|of| of.record.instance == run && of.status != Status::Left)
    }

    fn service(&self) -> Option<Target> {
        self.parts.platform.borrow().parts.iter().find_map(|part| match part {
            Part::Service(target) => Some(target.clone()),
            _ => None,
        })
    }

    fn count(&mut self, now: Time) {
        if let Some(task) = self.counting.take_if(|task| task.is_finished()) {
            let (counters, rises) = task.now_or_never().and_then(Result::ok).unwrap_or_default();
            rises.into_iter().for_each(|rise| self.pulse.handle_rise(rise));
            self.counters = Some(counters);
        }
        if let Some(before) = self.counters.take_if(|_| now >= self.counters_at) {
            self.counters_at = now + COUNTERS_INTERVAL;
            let task = self.runtime.spawn_blocking(move || before.read_again(now));
            self.counting = Some(AbortOnDropHandle::new(task));
        }
    }
}
