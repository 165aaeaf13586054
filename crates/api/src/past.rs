//! Records and asks about the past without a server, as the simulator does.

use std::ops::Range;
use std::sync::Arc;

use canary_core::{NodeName, Wall};
use tokio::sync::watch;

use crate::json::{NetworkReport, PairHistory};
use crate::source::Source;
use crate::v2::history::questions::Reading;
use crate::v2::history::{Asked, report};
pub use crate::v2::recorder::EventRecorder;

/// The answer of `/api/v2/history`. `None` if the question is refused.
pub async fn history(
    bot: Arc<dyn Source>,
    [source, target]: [NodeName; 2],
    period: Range<Wall>,
) -> Option<PairHistory> {
    let asked =
        Asked { source, target, period: (period.start, period.end), step: None, is_whole: true };
    asked.answer_for_all(&Reading::alone(bot)).await.ok()
}

/// The answer of `/api/v2/report`.
pub async fn report(
    bot: Arc<dyn Source>,
    sides: [NodeName; 2],
    period: Range<Wall>,
) -> NetworkReport {
    let names = sides.map(|name| Some(name.to_string()));
    let progress = watch::Sender::default();
    report::make(&Reading::alone(bot), &names, (period.start, period.end), &progress).await
}
