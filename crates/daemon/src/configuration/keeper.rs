//! Drives a bot's [`Replica`], and applies the configuration whenever a part of it has changed.

use std::sync::Arc;
use std::time::Duration;

use canary_core::Labels;
use canary_insight::rollout::RevisionEntry;
use canary_mesh_file::{Call, Replica};
use canary_net::{Alarm, clock};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::applier::Applier;
use super::handle::{Handle, Request};
use super::report::{self, Report};
use super::stored::StoredFile;
use super::{Configuration, InForce, submission};

/// How often the rows are searched for other revisions.
const INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Keeper {
    configuration: Configuration,
    replica: Replica,
    file: StoredFile,
    applier: Applier,
    handle: Arc<Handle>,
    report: Report,
    /// The calls in progress, each with its response.
    calls: JoinSet<(Call, Option<Vec<u8>>)>,
    /// The labels that selected this bot's checks. `None` before the first time.
    labels: Option<Labels>,
}

impl Keeper {
    pub(super) fn new(
        configuration: Configuration,
        replica: Replica,
        file: StoredFile,
        applier: Applier,
        handle: Arc<Handle>,
    ) -> Self {
        let (report, calls) = (Report::default(), JoinSet::new());
        Self { configuration, replica, file, applier, handle, report, calls, labels: None }
    }

    pub(super) async fn run(
        mut self,
        mut requests: mpsc::Receiver<Request>,
        stop: CancellationToken,
    ) {
        let mut alarm = Alarm::default();
        loop {
            self.settle().await;
            self.call_peer();
            let in_force = self.configuration.in_force.get();
            tokio::select! {
                () = stop.cancelled() => return self.file.close().await,
                () = alarm.tick(INTERVAL) => {}
                _ = self.configuration.local.other_than(&in_force.local) => {}
                Some(request) = requests.recv() => self.answer(request).await,
                Some(Ok((call, response))) = self.calls.join_next() => {
                    let now = clock::now().time;
                    if let Some(next) = self.replica.handle_response(&call, response.as_deref(), now) {
                        self.send(next);
                    }
                }
            }
        }
    }

    /// Stores and applies whatever has changed, and tells the other bots.
    async fn settle(&mut self) {
        let (local, snapshot) = (self.configuration.local.get(), self.applier.main.snapshot());
        self.replica.set_key(local.admin_key);
        let revision = self.replica.revision().cloned();
        let before = self.configuration.in_force.get();
        let is_same_revision =
            revision.as_ref().map(Arc::as_ptr) == before.revision.as_ref().map(Arc::as_ptr);
        let is_same_node = self.labels.as_ref() == Some(&snapshot.me.labels);
        if !is_same_revision || !is_same_node || !Arc::ptr_eq(&local, &before.local) {
            if let Some(revision) = &revision {
                self.file.keep(revision).await;
            }
            let applied = self.applier.apply(&local, revision.as_deref(), &snapshot.me).await;
            let after =
                InForce { revision, next_number: self.replica.next_number(), local, applied };
            let is_start = self.labels.replace(snapshot.me.labels.clone()).is_none();
            self.handle.add_events(report::changes(
                Some(&*before).filter(|_| !is_start),
                &after,
                &snapshot,
            ));
            self.configuration.in_force.swap(after);
        }
        let entry = RevisionEntry {
            lacks_tls: self.replica.key().is_some() && !self.applier.main.can_carry_secrets(),
            is_unstored: self.file.is_behind(),
            ..self.replica.entry()
        };
        self.report.publish(entry, &self.configuration.in_force.get(), &self.applier.main);
    }

    fn call_peer(&mut self) {
        let main = &self.applier.main;
        if self.replica.key().is_some()
            && main.can_carry_secrets()
            && let Some(call) = self.replica.next_call(&main.snapshot())
        {
            self.send(call);
        }
    }

    fn send(&mut self, mut call: Call) {
        let main = self.applier.main.clone();
        self.calls.spawn(async move {
            let response = main.sync_file(&call.peer, std::mem::take(&mut call.request)).await;
            if let Err(error) = &response {
                debug!(peer = %call.peer.name, %error, "cannot exchange the mesh file");
            }
            (call, response.ok())
        });
    }

    /// Whoever asked may have given up, so a reply that goes nowhere is no error.
    async fn answer(&mut self, request: Request) {
        match request {
            Request::Peer { message, reply } => drop(reply.send(self.replica.answer(&message))),
            Request::Submit { file, is_dry_run, reply } => {
                let local = self.configuration.local.get();
                let reviewed = submission::review(&self.replica, &file, &local, &self.applier.main);
                let changes = reviewed.map(|(revision, changes)| {
                    if !is_dry_run {
                        self.replica.adopt(revision);
                    }
                    changes
                });
                self.settle().await;
                drop(reply.send(changes));
            }
        }
    }
}
