//! Lets the API and the mesh port talk to the thread that keeps the configuration.

use std::sync::{Arc, Mutex};

use canary_api::MeshFileSource;
use canary_config::write;
use canary_insight::Assignments;
use canary_insight::rollout::Stamp;
use canary_net::{Boxed, Live, lock};
use canary_node::{FileKeeper, Reader};
use canary_queries::json::{self, Event, MeshFile, RevisionChanges};
use http::StatusCode;
use tokio::sync::{mpsc, oneshot};

use super::InForce;
use super::submission::Refused;

/// Each request may hold a whole file. A peer that is turned away asks another one.
const REQUESTS_MAX: usize = 8;

pub(super) enum Request {
    Peer {
        message: Vec<u8>,
        reply: oneshot::Sender<Option<Vec<u8>>>,
    },
    Submit {
        file: Vec<u8>,
        is_dry_run: bool,
        reply: oneshot::Sender<Result<RevisionChanges, Refused>>,
    },
}

#[derive(Debug)]
pub struct Handle {
    main: Reader,
    in_force: Live<InForce>,
    requests: mpsc::Sender<Request>,
    events: Mutex<Vec<Event>>,
}

impl Handle {
    pub(super) fn new(
        main: Reader,
        in_force: Live<InForce>,
    ) -> (Arc<Self>, mpsc::Receiver<Request>) {
        let (requests, received) = mpsc::channel(REQUESTS_MAX);
        (Arc::new(Self { main, in_force, requests, events: Mutex::default() }), received)
    }

    pub(super) fn for_peers(&self) -> Arc<dyn FileKeeper> {
        Arc::new(PeerHandle(self.requests.clone()))
    }

    /// Passes on the checks that only other nodes run, now and after each change. Never returns.
    pub(crate) async fn follow_assignments(self: Arc<Self>, set: impl Fn(Arc<Assignments>)) {
        let mut in_force = self.in_force.get();
        loop {
            set(Arc::clone(&in_force.applied.assignments));
            in_force = self.in_force.other_than(&in_force).await;
        }
    }

    pub(super) fn add_events(&self, events: Vec<Event>) {
        lock(&self.events).extend(events);
    }
}

/// The mesh port keeps this, so it mustn't refer back to the bot.
#[derive(Debug)]
struct PeerHandle(mpsc::Sender<Request>);

impl FileKeeper for PeerHandle {
    fn answer(&self, message: Vec<u8>) -> Boxed<Option<Vec<u8>>> {
        let (reply, response) = oneshot::channel();
        // A request that isn't taken drops its reply.
        let _ = self.0.try_send(Request::Peer { message, reply });
        Box::pin(async { response.await.ok()? })
    }
}

impl MeshFileSource for Handle {
    fn describe(&self) -> MeshFile {
        let (in_force, me) = (self.in_force.get(), Arc::clone(&self.main.snapshot().me));
        let InForce { revision, next_number, local, applied } = &*in_force;
        let overridden =
            applied.overridden.iter().map(|entry| format!("a local entry overrides the {entry}"));
        MeshFile {
            node: me.name.to_string(),
            mesh_name: me.mesh.as_str().to_owned(),
            admin_public_key: local.admin_key.map(|key| key.to_string()),
            can_carry_secrets: self.main.can_carry_secrets(),
            revision: revision.as_deref().map(described),
            next_revision: *next_number,
            text: revision.as_ref().map(|of| write::document(of.document())).unwrap_or_default(),
            local_text: write::document(&local.document()),
            problems: applied.problems.iter().cloned().chain(overridden).collect(),
        }
    }

    fn revision(&self) -> Option<(json::Revision, Stamp)> {
        self.in_force
            .get()
            .revision
            .as_deref()
            .map(|revision| (described(revision), revision.stamp()))
    }

    fn submit(&self, file: Vec<u8>, is_dry_run: bool) -> Boxed<Result<RevisionChanges, Refused>> {
        let (requests, (reply, response)) = (self.requests.clone(), oneshot::channel());
        Box::pin(async move {
            // A request that isn't taken drops its reply.
            let _ = requests.send(Request::Submit { file, is_dry_run, reply }).await;
            let why = "this bot is stopping; try again";
            response
                .await
                .unwrap_or_else(|_| Err((StatusCode::SERVICE_UNAVAILABLE, why.to_owned())))
        })
    }

    fn take_events(&self) -> Vec<Event> {
        std::mem::take(&mut lock(&self.events))
    }
}

fn described(revision: &canary_mesh_file::Revision) -> json::Revision {
    let header = revision.header();
    json::Revision {
        number: header.number,
        id: revision.id(),
        applied_at: json::time(header.signed_at),
        by: header.author.clone(),
    }
}
