//! Keeps removed receivers in the data directory until their alerts have ended.

use canary_alerts::Monitor;
use canary_core::Secret;
use canary_delivery::alerts::{former, receiver_settings};

use crate::small_files::SmallFiles;

#[derive(Debug)]
pub(crate) struct FormerReceivers {
    files: SmallFiles,
    stored: Vec<Secret>,
    /// Those of the previous run with their numbers, until their couriers have started.
    restored: Vec<(usize, Secret)>,
}

impl FormerReceivers {
    /// Gives the monitor those of the previous run. This blocks.
    pub(super) fn restore(files: &SmallFiles, monitor: &mut Monitor) -> Self {
        let stored: Vec<Secret> = files.read(former::FILE).lines().map(Secret::from).collect();
        let mut restored = Vec::new();
        for line in &stored {
            for receiver in receiver_settings(former::read(line.reveal()).as_ref()) {
                restored.extend(monitor.add_former_receiver(receiver).map(|of| (of, line.clone())));
            }
        }
        Self { files: files.clone(), stored, restored }
    }

    pub(crate) fn take_restored(&mut self) -> Vec<(usize, Secret)> {
        std::mem::take(&mut self.restored)
    }

    pub(crate) fn store(&mut self, lines: Vec<Secret>) {
        if lines != self.stored {
            let text = lines.iter().map(|line| format!("{}\n", line.reveal())).collect();
            self.files.write(former::FILE, text);
            self.stored = lines;
        }
    }
}
