//! Decides when the lists of silences and restarts are published and stored.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{Instance, Now, RowEntry, Snapshot, Time, Topic};
use canary_insight::clock::apart;
use canary_insight::restarts::{Restarts, Stops};
use canary_insight::silences::recoveries::Recoveries;
use canary_insight::silences::{Silence, Silences};
use canary_insight::{Assessment, Latest, Output};

use crate::audit::victims::unrecovered;
use crate::down::Down;

pub(super) const SILENCES_FILE: &str = "silences";
pub(super) const RESTARTS_FILE: &str = "restarts";
pub(super) const STOPS_FILE: &str = "stops";
/// The silences file has a wall-clock time, so it's rewritten if the clock jumps by more than this.
const CLOCK_JUMP_MAX: Duration = Duration::from_secs(5);
/// The longest gap between exchanges of silences. Observations usually come sooner.
const EXCHANGE_PAUSE_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct SilenceList {
    pub(super) silences: Silences,
    recoveries: Recoveries,
    published: Latest<Option<BTreeSet<(u32, bool)>>>,
    stored: Latest<Vec<Silence>>,
    stored_at: Option<Now>,
    exchanged_at: Time,
}

impl SilenceList {
    pub(super) fn restore(&mut self, text: &str, now: Now) -> bool {
        let is_intact = self.silences.restore(text, now);
        self.stored.replace(self.silences.all());
        is_intact
    }

    pub(super) fn is_overdue(&self, now: Time) -> bool {
        now.since(self.exchanged_at) >= EXCHANGE_PAUSE_MAX
    }

    pub(super) fn has_stored(&self, id: u32, is_ended: bool) -> bool {
        let mut stored = self.stored.value().iter().filter(|one| one.id == id);
        stored.any(|one| one.ended.is_some() || !is_ended) || self.silences.has_expired(id)
    }

    /// Ends the acknowledgements of faults that are over.
    pub(super) fn end_recovered(&mut self, assessment: &Assessment, down: &Down, main: &Snapshot) {
        self.recoveries.update(&mut self.silences, assessment, main, |victims| {
            unrecovered(down, victims, main.now.time)
        });
    }

    /// Exchanges silences with the other bots.
    pub(super) fn exchange(&mut self, snapshot: &Snapshot) -> Option<Output> {
        self.exchanged_at = snapshot.now.time;
        // The first entry only says that this bot supports silences.
        let is_urgent = self.published.value().is_some();
        let published = self.silences.exchange(snapshot);
        let has_changed = self.published.replace(Some(published));
        // A restricted bot ignores the others' silences, so it mustn't become their keeper.
        if !has_changed || snapshot.is_restricted {
            return None;
        }
        let packed = self.silences.entry(snapshot);
        Output::entry(RowEntry::new(Topic::Silences, packed), is_urgent)
    }

    /// `now` uses the majority's clock, because those bots later decide if a stored silence has expired.
    pub(super) fn store(&mut self, now: Now) -> Option<Output> {
        let has_jumped = self.stored_at.is_some_and(|before| {
            apart(now.wall.back(now.time.since(before.time)), before.wall) > CLOCK_JUMP_MAX
        });
        let has_changed = self.stored.replace(self.silences.all());
        if has_changed || has_jumped && !self.stored.value().is_empty() {
            self.stored_at = Some(now);
            return Some(Output::File {
                name: SILENCES_FILE.to_owned(),
                text: self.silences.stored(now),
            });
        }
        None
    }
}

/// The nodes that this bot expects back from a restart or a stop.
#[derive(Debug, Default)]
pub(super) struct RestartList {
    pub(super) restarts: Restarts,
    pub(super) stops: Stops,
    stored_stops: Latest<Vec<(Instance, u64)>>,
    published: Latest<Vec<(Instance, bool, u64)>>,
    /// The first exchange may settle every stored restart, and the file must still be rewritten then.
    is_restored: bool,
}

impl RestartList {
    pub(super) fn restore(&mut self, text: &str, now: Now) -> bool {
        let Ok(packed) = STANDARD.decode(text.trim()) else { return false };
        self.restarts.restore(&packed, now.time);
        self.is_restored = !packed.is_empty();
        true
    }

    pub(super) fn restore_stops(&mut self, text: &str, now: Now) -> bool {
        let Ok(packed) = STANDARD.decode(text.trim()) else { return false };
        self.stops.restore(&packed, now.time);
        self.stored_stops.replace(self.stops.version(now.time));
        true
    }

    /// Exchanges the list with the other bots, and stores it.
    pub(super) fn exchange(&mut self, snapshot: &Snapshot, outputs: &mut Vec<Output>) {
        let now = snapshot.now.time;
        self.stops.observe(snapshot, &mut self.restarts);
        if self.stored_stops.replace(self.stops.version(now)) {
            let text = STANDARD.encode(self.stops.pack(now));
            outputs.push(Output::File { name: STOPS_FILE.to_owned(), text });
        }
        self.restarts.observe(snapshot);
        let is_restored = std::mem::take(&mut self.is_restored);
        if self.published.replace(self.restarts.version(now)) || is_restored {
            let packed = self.restarts.pack(now);
            let text = STANDARD.encode(&packed);
            outputs.push(Output::File { name: RESTARTS_FILE.to_owned(), text });
            outputs.extend(Output::entry(RowEntry::new(Topic::Restarts, packed), false));
        }
    }
}
