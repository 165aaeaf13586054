//! Turns recurring maintenance windows into silences.
//!
//! All bots find the same occurrences with the same ids, so they exchange none. To skip one, people
//! end its silence, and that end spreads like any other.

use std::time::Duration;

use canary_core::{Now, Time, Wall, stable_hash};
use canary_history::when::Recurrence;
use canary_insight::clock::later;
use canary_insight::silences::{Schedule, Silence};

/// Who has set a window, as far as a silence says.
const AUTHOR: &str = "the mesh file";
/// An occurrence keeps its times unless the clock is set by more than this.
const CLOCK_JUMP_MAX: Duration = Duration::from_secs(2);

/// A silence that comes back on a schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Window {
    /// See [`Silence::covers`].
    pub covers: Vec<String>,
    /// Why alerts are silenced.
    pub reason: String,
    /// The schedule as people wrote it.
    pub every: String,
    /// When it starts.
    pub starts: Recurrence,
    /// How long it lasts.
    pub length: Duration,
    /// When its mesh file was applied. An earlier outage mustn't turn into planned maintenance.
    pub applied_at: Wall,
}

impl Window {
    fn is_same(&self, other: &Self) -> bool {
        (&self.covers, &self.starts, self.length) == (&other.covers, &other.starts, other.length)
    }

    /// The occurrence that's under way, or else the next one.
    fn occurrence(&self, now: Now) -> Option<Silence> {
        let start = self.starts.next_after(now.wall.back(self.length))?;
        let Self { covers, reason, length, .. } = self;
        // Bots of all releases must find the same id.
        let text = format!("{} {} {}", start.unix_millis(), length.as_secs(), covers.join(" "));
        let applied_at = self.applied_at.min(now.wall);
        Some(Silence {
            id: stable_hash(text.bytes()) as u32,
            covers: covers.clone(),
            reason: reason.clone(),
            by: AUTHOR.to_owned(),
            from: time_of(start.max(applied_at), now),
            until: time_of(later(start, *length), now),
            ended: None,
            every: Some(Schedule { text: self.every.clone(), applied_at }),
        })
    }
}

fn time_of(at: Wall, now: Now) -> Time {
    (now.time + at.since(now.wall)).back(now.wall.since(at))
}

/// A bot's windows, each with its current or next occurrence.
#[derive(Debug, Default)]
pub(super) struct Windows {
    configured: Vec<Window>,
    occurrences: Vec<Silence>,
}

impl Windows {
    /// A window that a new file doesn't change stays planned from the earlier one.
    pub(super) fn replace(&mut self, mut windows: Vec<Window>) {
        for window in &mut windows {
            if let Some(before) = self.configured.iter().find(|before| before.is_same(window)) {
                window.applied_at = window.applied_at.min(before.applied_at);
            }
        }
        self.configured = windows;
    }

    /// `now` uses the majority's clock, so that a bot with a wrong one doesn't page.
    pub(super) fn update(&mut self, now: Now) {
        let before = std::mem::take(&mut self.occurrences);
        for mut next in self.configured.iter().filter_map(|window| window.occurrence(now)) {
            if let Some(known) = before.iter().find(|known| known.id == next.id)
                && known.until.since(next.until).max(next.until.since(known.until))
                    <= CLOCK_JUMP_MAX
            {
                (next.from, next.until) = (known.from, known.until);
            }
            self.occurrences.push(next);
        }
    }

    /// Adds the occurrences to the other `silences`, except those that a person has ended.
    pub(super) fn add_to(&self, silences: &mut Vec<Silence>) {
        for occurrence in &self.occurrences {
            if silences.iter().all(|other| other.id != occurrence.id) {
                let position =
                    silences.partition_point(|of| of.ended.is_none() && of.from <= occurrence.from);
                silences.insert(position, occurrence.clone());
            }
        }
    }
}
