//! Reports which parts of its Kubernetes cluster a bot cannot see.

use std::io::{self, Write};

use canary_daemon::cluster::{BlindSpot, blind_spots};

use super::FindingWriter;

impl<W: Write> FindingWriter<'_, W> {
    /// An installation may have few permissions on purpose, so these are only notes.
    pub(super) async fn about_cluster(&mut self) -> io::Result<()> {
        let Some(spots) = blind_spots().await else { return Ok(()) };
        if spots.is_empty() {
            return self.ok("kubernetes", "the bot can list the cluster's nodes");
        }
        for BlindSpot { consequence, why } in spots {
            self.note("kubernetes", format!("{consequence}: {why}"))?;
        }
        Ok(())
    }
}
