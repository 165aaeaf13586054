//! Decides when the baseline packet loss is published and stored.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{RowEntry, Time, Topic};

use crate::find::pulse::baseline_loss::BaselineLoss;
use crate::types::output::{Latest, Output};

/// The name of its file in the data directory.
pub const BASELINE_LOSS_FILE: &str = "usual-loss";
/// The bounds of the pause between two versions of the baseline loss.
const BASELINE_LOSS_PAUSE_MIN: Duration = Duration::from_secs(5);
const BASELINE_LOSS_PAUSE_MAX: Duration = Duration::from_secs(600);

/// The baseline loss of the paths of one bot.
#[derive(Debug, Default)]
pub(super) struct LossList {
    written_at: Time,
    published: Latest<Vec<u8>>,
}

impl LossList {
    /// `None` if the file is damaged.
    pub(super) fn read(text: &str) -> Option<BaselineLoss> {
        Some(BaselineLoss::unpack(&STANDARD.decode(text.trim()).ok()?))
    }

    /// Publishes and stores the records whenever the shortest one has grown by a half.
    pub(super) fn write(&mut self, baseline: &BaselineLoss, now: Time, outputs: &mut Vec<Output>) {
        let Some(shortest) = baseline.shortest() else { return };
        let pause = (shortest / 2).clamp(BASELINE_LOSS_PAUSE_MIN, BASELINE_LOSS_PAUSE_MAX);
        if now.since(self.written_at) < pause {
            return;
        }
        self.written_at = now;
        if self.published.replace(baseline.pack()) {
            let packed = self.published.value().clone();
            let text = STANDARD.encode(&packed);
            outputs.push(Output::File { name: BASELINE_LOSS_FILE.to_owned(), text });
            outputs.extend(Output::entry(RowEntry::new(Topic::BaselineLoss, packed), false));
        }
    }
}
