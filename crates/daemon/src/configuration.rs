//! Keeps the checks, receivers, watchdog and reachability rules of a running bot up to date. They
//! come from its own settings and from the mesh file, and either may change at any time.

mod applier;
mod handle;
mod keeper;
mod report;
mod stored;
mod submission;

use std::sync::Arc;

use canary_config::Settings;
use canary_config::entries::Entries;
use canary_config::local::Local;
use canary_config::merge::Merged;
use canary_core::reach::Rules;
use canary_delivery::alerts::Destinations;
use canary_mesh_file::{Replica, Revision};
use canary_net::Live;
use canary_node::Reader;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use self::applier::{Applied, Applier};
pub use self::handle::Handle;
use self::keeper::Keeper;
use self::stored::StoredFile;
use crate::error::DaemonError;
use crate::networks::Additional;
use crate::outbound::Outbound;
use crate::threads::run_apart;

/// The state that outlasts a change of the host's address. Clones share it.
#[derive(Clone, Debug)]
pub struct Configuration {
    /// The bot's own settings. Replace them to apply others.
    pub(crate) local: Live<Local>,
    pub(crate) in_force: Live<InForce>,
}

/// What the bot runs.
#[derive(Debug, Default)]
pub(crate) struct InForce {
    revision: Option<Arc<Revision>>,
    next_number: u32,
    local: Arc<Local>,
    pub(crate) applied: Applied,
}

/// A configuration whose bot hasn't started yet.
pub struct Restored {
    configuration: Configuration,
    replica: Replica,
    file: StoredFile,
}

/// A configuration that's in force.
pub struct Running {
    pub handle: Arc<Handle>,
    pub destinations: Live<Destinations>,
    /// Completes after the `stop`, once the latest revision is stored.
    pub(crate) ended: oneshot::Receiver<()>,
}

impl Configuration {
    pub fn new(local: Local) -> Self {
        Self { local: Live::new(local), in_force: Live::default() }
    }

    /// Continues with the latest revision of this process, or else of the previous one. This
    /// blocks.
    pub fn restore(&self, settings: &Settings) -> Restored {
        let (mesh, key) = (settings.config.mesh_name.clone(), self.local.get().admin_key);
        // The seed only has to differ between bots, so that they call different peers.
        let seed = canary_core::stable_hash(settings.name.as_str().bytes());
        let mut replica = Replica::new(mesh, key, seed);
        let mut file = StoredFile::new(settings.content.history.directory.as_deref());
        file.restore(&mut replica, self.in_force.get().revision.as_deref());
        Restored { configuration: self.clone(), replica, file }
    }
}

impl Restored {
    /// The rules to start with. A bot mustn't make even one connection that they forbid.
    pub(crate) fn rules(&self) -> Rules {
        let local = self.configuration.local.get().entries(&Live::default());
        let mesh = self.replica.revision().map(|revision| Entries::of(revision.document(), None));
        Merged::new(local, mesh.unwrap_or_default(), None).rules
    }

    /// Follows all changes on a thread of its own, until `stop`. Returns once the entries are in
    /// force.
    pub async fn start(
        self,
        main: Reader,
        additional: &[Additional],
        outbound: Outbound,
        stop: CancellationToken,
    ) -> Result<Running, DaemonError> {
        let Self { configuration, replica, file } = self;
        let (handle, requests) = Handle::new(main.clone(), configuration.in_force.clone());
        let destinations = Live::default();
        let applier = Applier {
            main: main.clone(),
            additional: additional.iter().filter_map(|network| network.reader.clone()).collect(),
            outbound,
            destinations: destinations.clone(),
        };
        let (in_force, before) = (configuration.in_force.clone(), configuration.in_force.get());
        let keeper = Keeper::new(configuration, replica, file, applier, Arc::clone(&handle));
        let ended = run_apart("mesh file", keeper.run(requests, stop))?;
        in_force.other_than(&before).await;
        main.keep_file_with(handle.for_peers());
        Ok(Running { handle, destinations, ended })
    }
}
