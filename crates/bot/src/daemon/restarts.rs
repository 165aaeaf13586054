//! Publishes and stores which nodes are expected back after a restart.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{RowEntry, Topic};
use canary_insight::restarts::Restarts;
use canary_net::{Alarm, clock};
use canary_node::Reader;
use tokio_util::sync::CancellationToken;

use crate::daemon::small_files::SmallFiles;

const FILE: &str = "restarts";
const INTERVAL: Duration = Duration::from_secs(2);

/// Follows the goodbyes until `stop`, and once more then: all hosts may be rebooting together.
pub(crate) async fn follow(
    reader: Reader,
    restarts: Arc<Mutex<Restarts>>,
    files: SmallFiles,
    stop: CancellationToken,
) {
    let stored = STANDARD.decode(files.read(FILE).trim()).unwrap_or_default();
    let mut published = canary_net::lock(&restarts).version(clock::now().time);
    canary_net::lock(&restarts).restore(&stored, clock::now().time);
    // The first look may settle all stored runs. The file must be written then, too.
    let mut is_stored = stored.is_empty();
    let mut alarm = Alarm::default();
    loop {
        let is_last = stop.run_until_cancelled(alarm.tick(INTERVAL)).await.is_none();
        let snapshot = reader.snapshot();
        let (version, packed) = {
            let mut restarts = canary_net::lock(&restarts);
            restarts.observe(&snapshot);
            (restarts.version(snapshot.now.time), restarts.pack(snapshot.now.time))
        };
        if version != published || !is_stored {
            files.write(FILE, STANDARD.encode(&packed));
            is_stored = true;
        }
        if version != published
            && RowEntry::new(Topic::Restarts, packed)
                .is_some_and(|entry| reader.publish_entry(entry, false))
        {
            published = version;
        }
        if is_last {
            return;
        }
    }
}
