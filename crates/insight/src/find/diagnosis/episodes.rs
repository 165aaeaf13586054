//! Remembers from one search to the next when each fault had an impact.
//!
//! A wide fault of a large mesh fills the room for flawed attempts within seconds. By the stored
//! attempts alone it would never have lasted, and so never become an incident.

use std::ops::Range;
use std::time::Duration;

use canary_core::Time;

use crate::find::search::rates::FittedCause;
use crate::model::impact::Activity;
use crate::model::{MODEL, pace};
use crate::read::block::Block;
use crate::read::counts::AttemptCounts;

/// Two explanations of one fault have at least this share of their pairs in common. A fault between two
/// zones may first be taken for one of all pairs.
const COMMON_MIN: f64 = 0.25;

/// The times in which one fault was active, the earliest first.
#[derive(Debug, Default)]
pub(super) struct Episodes(Vec<Range<Time>>);

impl Episodes {
    /// Those that the stored attempts show.
    pub(super) fn stored(found: &FittedCause, counts: &AttemptCounts<'_>) -> Self {
        let mut episodes = Self::default();
        for step in found.fit.steps().filter(|step| found.fit.has(*step)) {
            episodes.add(counts.time(&(step..step + 1)), Duration::ZERO);
        }
        episodes
    }

    pub(super) fn start(&self) -> Time {
        self.0.first().map_or(Time::ZERO, |first| first.start)
    }

    fn end(&self) -> Time {
        self.0.last().map_or(Time::ZERO, |last| last.end)
    }

    pub(super) fn activity(&self) -> Activity {
        Activity {
            active: self.0.iter().map(|episode| episode.end.since(episode.start)).sum(),
            span: self.end().since(self.start()),
            episodes: self.0.len() as u32,
        }
    }

    /// Adds a later time. It continues the last episode if it follows within the `gap`.
    fn add(&mut self, time: Range<Time>, gap: Duration) {
        match self.0.last_mut() {
            Some(last) if time.start <= last.end + gap => last.end = time.end,
            _ => self.0.push(time),
        }
    }
}

/// The harmful faults of one layer within the window.
#[derive(Debug, Default)]
pub(super) struct KnownFaults(Vec<(Block, Episodes)>);

impl KnownFaults {
    /// All episodes of a fault whose first attempts were dropped. `None` for any other fault.
    pub(super) fn recall(
        &self,
        found: &FittedCause,
        counts: &AttemptCounts<'_>,
    ) -> Option<Episodes> {
        let (_, known) = self.0.iter().find(|(block, _)| is_same(block, &found.block))?;
        let stored = Episodes::stored(found, counts);
        if known.start() >= stored.start() || !has_dropped(&found.block, known.start(), counts) {
            return None;
        }
        let earlier = known.0.iter().filter(|episode| episode.start < stored.start());
        let mut all = Episodes(earlier.cloned().collect());
        let (first, later) = stored.0.split_first()?;
        // The pause between two costly searches is no pause of the fault.
        let unseen = if known.end() < first.start { pace::PAUSE_MAX } else { Duration::ZERO };
        all.add(first.clone(), unseen);
        all.0.extend_from_slice(later);
        Some(all)
    }

    pub(super) fn remember(&mut self, block: &Block, episodes: Episodes) {
        self.0.retain(|(known, _)| !is_same(known, block));
        self.0.push((block.clone(), episodes));
    }

    /// Forgets the episodes that have left the window, or that ended before attempts count.
    pub(super) fn forget(&mut self, counted_since: Time, now: Time) {
        let oldest = counted_since.max(now.back(MODEL.window));
        for (_, episodes) in &mut self.0 {
            episodes.0.retain(|episode| episode.end > oldest);
        }
        self.0.retain(|(_, episodes)| !episodes.0.is_empty());
    }
}

fn is_same(one: &Block, other: &Block) -> bool {
    one.share_in(other).min(other.share_in(one)) >= COMMON_MIN
}

/// Whether any source of these pairs has had no room for its attempts of a time.
fn has_dropped(block: &Block, time: Time, counts: &AttemptCounts<'_>) -> bool {
    let sources = block.directions().flat_map(|direction| direction.from.ones());
    let mut nodes = sources.filter_map(|source| counts.evidence.matrix.node(source));
    nodes.any(|node| node.row_data.attempts.dropped_until > time)
}
