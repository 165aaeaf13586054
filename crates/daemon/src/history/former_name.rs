//! Retires the name that this data directory had before its host was renamed. Otherwise the mesh
//! would wait for that node, or report it as dead.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Wall};
use canary_net::Alarm;

use super::Archive;

/// The other hosts may be restarting too, and bring the former name back from their own files.
const WATCHED_SECONDS: u32 = 120;
/// By then, a bot that has joined knows the living nodes and the time of the mesh.
const LEARNING_SECONDS: u32 = 5;
/// A bot writes its files once a minute, so one that crashed has run for a while after its last record.
const UNRECORDED_MAX: Duration = Duration::from_secs(75);

/// The bot that last used the data directory, if it had another name.
#[derive(Clone, Debug)]
pub(super) struct FormerName {
    pub(super) name: NodeName,
    pub(super) stopped_at: Wall,
}

impl Archive {
    /// Never returns.
    pub(crate) async fn retire_former_name(self: Arc<Self>) {
        let mut alarm = Alarm::default();
        let mut seconds_in_mesh = 0;
        while seconds_in_mesh < WATCHED_SECONDS {
            alarm.after(Duration::from_secs(1)).await;
            seconds_in_mesh += u32::from(self.reader.snapshot().present().next().is_some());
            let former = canary_net::lock(&self.shared).former_name.clone();
            if let Some(former) = former.filter(|_| seconds_in_mesh >= LEARNING_SECONDS)
                && self.try_to_retire(former).await
            {
                break;
            }
        }
        std::future::pending::<()>().await;
    }

    /// Returns whether there's nothing more to do.
    async fn try_to_retire(&self, FormerName { name, stopped_at }: FormerName) -> bool {
        let snapshot = self.reader.snapshot();
        let member = snapshot.member(&name).filter(|member| member.known);
        let silent_for = match member {
            Some(member) => Some(snapshot.now.time.since(member.evidence_at)),
            // The others may only have it on their list of announced reboots.
            None => self.explained.driver.call(|monitor, main| monitor.away_for(&name, main.now)),
        };
        let Some(silent_for) = silent_for else { return false };
        // The clock of the mesh, because that of a clone may still show the time of its image.
        let seen_at = self.explained.report().now.wall.back(silent_for);
        if seen_at.since(stopped_at) > UNRECORDED_MAX {
            // It has run without this directory, so this host is a clone.
            return true;
        }
        if member.is_none() {
            self.explained.driver.call(|monitor, _| monitor.forget(&name));
            return false;
        }
        let by = format!("{}, which is its new name", snapshot.me.name);
        self.reader.remove(name, by).await.is_ok()
    }
}
