//! Checks whether packets as large as this host sends arrive at its targets.

use std::io::{self, Write};
use std::sync::Arc;

use canary_core::Target;
use canary_node::Prober;

use super::FindingWriter;
use crate::render::packets::of_packets;

impl<W: Write> FindingWriter<'_, W> {
    /// Checks targets that answer small requests.
    pub(super) async fn about_packets(
        &mut self,
        targets: &[Target],
        prober: &Arc<Prober>,
    ) -> io::Result<()> {
        let looking = targets.iter().cloned().map(|target| {
            let prober = Arc::clone(prober);
            tokio::spawn(async move {
                let sizes = prober.packet_sizes(&target).await;
                (target, sizes)
            })
        });
        let (mut arrive, mut lost) = (0, false);
        for found in looking.collect::<Vec<_>>() {
            let Ok((target, Some(sizes))) = found.await else { continue };
            if sizes.arrives >= sizes.sent {
                arrive += 1;
                continue;
            }
            lost = true;
            let remedy = format!(
                "fix the MTU of the links on the path, or lower this host's MTU to {}; until then, \
                 TLS and database connections will hang",
                sizes.arrives
            );
            self.warn("packets", format!("{target}: {}", of_packets(Some(sizes))), &remedy)?;
        }
        match arrive {
            0 => Ok(()),
            _ if lost => Ok(()),
            _ => self.ok("packets", "full-size packets reach the join targets"),
        }
    }
}
