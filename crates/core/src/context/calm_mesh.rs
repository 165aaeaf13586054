//! Decides whether a large mesh is calm. It then measures each pair less often, and sends fewer
//! rows between zones.
//!
//! The diagnosis compares pairs that fail with pairs that work, and assumes that all bots measure
//! equally often. So trouble anywhere gives all pairs the full rate. Suspicions and changes of state
//! are pushed to every bot in any case. A bot that sees many lost or slow attempts pushes such a
//! change, too.

use std::time::Duration;

use crate::config::Config;
use crate::context::members::Slot;
use crate::context::per_member::PerMember;
use crate::identity::Instance;
use crate::limits::{CALM_INTERVAL_MAX, CALM_PAIRS, TROUBLE_LASTS};
use crate::row::Row;
use crate::row::entries::CalmEntry;
use crate::row::section::attempts::Flaw;
use crate::util::time::Time;

/// Counts flaws, and forgets one point with each attempt that has none.
#[derive(Clone, Copy, Debug, Default)]
struct FlawScore(u16);

/// The points of a lost packet or a failure, and the score that is a sign of trouble. A slow
/// attempt has half of the points, because a busy host causes many.
#[derive(Clone, Copy, Debug)]
struct Scale {
    flaw: u16,
    trouble: u16,
}

/// For all pairs of this bot: nine losses in a short time, or a loss in more than 2% of the
/// attempts. With a lower limit, chance would end the calm of a large mesh too often.
const ALL_PAIRS: Scale = Scale { flaw: 50, trouble: 400 };
/// For one pair: four losses in seven attempts, or seven slow attempts in eight.
const ONE_PAIR: Scale = Scale { flaw: 4, trouble: 12 };
/// Rows of a calm mesh are replaced within this time after its end.
const CALM_ROWS_LAST: Duration = Duration::from_secs(180);

impl FlawScore {
    /// Adds an attempt. Returns whether it is a sign of trouble.
    fn add(&mut self, flaw: Option<Flaw>, scale: Scale) -> bool {
        let points = match flaw {
            None => {
                self.0 = self.0.saturating_sub(1);
                return false;
            }
            Some(Flaw::Slow { .. }) => scale.flaw / 2,
            Some(_) => scale.flaw,
        };
        self.0 = (self.0 + points).min(2 * scale.trouble);
        self.0 > scale.trouble
    }
}

/// The signs of trouble that this bot knows, and the pair interval that follows from them.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is read on its own")]
pub(crate) struct CalmMesh {
    /// Whether the operator has chosen how often pairs are measured.
    pub(crate) has_fixed_rate: bool,
    /// The latest sign of trouble that all bots get.
    trouble_at: Time,
    all_pairs: FlawScore,
    pairs: PerMember<FlawScore>,
    /// Whether all bots know this mode, and whether none of them has a fixed rate, too.
    all_take_part: bool,
    all_may_slow_down: bool,
    is_calm: bool,
    /// When pairs were last measured less often. A bot that starts assumes that of the others.
    calm_at: Time,
    /// How long after a sign of trouble this bot repeats it. If that were the same for all bots,
    /// hundreds would do so at once.
    repeats_after: Duration,
    /// The longer pair interval. Zero at the full rate.
    interval: Duration,
    /// The interval before the latest trouble, and until when results may be as old as that.
    former_interval: Duration,
    former_until: Time,
}

impl CalmMesh {
    pub(crate) fn new(config: &Config, me: Instance, now: Time) -> Self {
        let random = me.0 as f64 / u64::MAX as f64;
        let default = Config::default();
        Self {
            has_fixed_rate: config.probe_interval != default.probe_interval
                || config.probe_rate_max.total_cmp(&default.probe_rate_max).is_ne(),
            trouble_at: now,
            all_pairs: FlawScore::default(),
            pairs: PerMember::default(),
            all_take_part: false,
            all_may_slow_down: false,
            is_calm: false,
            calm_at: now,
            repeats_after: TROUBLE_LASTS.mul_f64(0.3 + 0.5 * random),
            interval: Duration::ZERO,
            former_interval: Duration::ZERO,
            former_until: now,
        }
    }

    pub(crate) fn is_calm(&self) -> bool {
        self.is_calm
    }

    /// The least pair interval. Zero at the full rate.
    pub(crate) fn interval(&self) -> Duration {
        self.interval
    }

    /// The same, but the longer interval counts until every pair was measured at the full rate.
    pub(crate) fn achieved_interval(&self, now: Time) -> Duration {
        if now < self.former_until { self.former_interval } else { self.interval }
    }

    /// The entry by which the own row says that this bot takes part.
    pub(crate) fn entry(&self, pairs: usize, now: Time) -> CalmEntry {
        let has_calm_rows = self.all_may_slow_down && now.since(self.calm_at) < CALM_ROWS_LAST;
        let interval = if has_calm_rows { interval_for(pairs) } else { Duration::ZERO };
        CalmEntry { has_fixed_rate: self.has_fixed_rate, interval }
    }

    /// Decides whether the mesh is calm. A bot that doesn't take part would take the older results
    /// for a sign of overload, so the sources of all `rows` must take part.
    pub(crate) fn update<'a>(
        &mut self,
        takes_part: bool,
        pairs: usize,
        rows: impl Iterator<Item = &'a Row>,
        now: Time,
    ) {
        self.all_take_part = takes_part;
        self.all_may_slow_down = takes_part && !self.has_fixed_rate;
        for row in rows {
            if !self.all_take_part {
                break;
            }
            let entry = row.calm_entry();
            self.all_take_part = entry.is_some();
            self.all_may_slow_down &= entry.is_some_and(|entry| !entry.has_fixed_rate);
        }
        self.is_calm = self.all_take_part && now.since(self.trouble_at) >= TROUBLE_LASTS;
        self.interval = Duration::ZERO;
        if self.is_calm && self.all_may_slow_down {
            self.interval = interval_for(pairs);
            self.calm_at = now;
        }
    }

    /// Handles a sign of trouble that all bots get. `full_interval` is the pair interval from now
    /// on. Returns whether that is shorter than before.
    pub(crate) fn trouble(&mut self, full_interval: Duration, now: Time) -> bool {
        self.trouble_at = now;
        self.is_calm = false;
        let before = std::mem::take(&mut self.interval);
        if before <= full_interval {
            return false;
        }
        self.former_interval = before;
        self.former_until = now + full_interval;
        true
    }

    /// Counts a scheduled probe. Returns whether all bots must get a sign of trouble.
    pub(crate) fn attempted(&mut self, slot: Slot, flaw: Option<Flaw>, now: Time) -> bool {
        let of_all_pairs = self.all_pairs.add(flaw, ALL_PAIRS);
        // All bots know of a pair that fails. A single one need not keep them at the full rate.
        let flaw = flaw.filter(|flaw| !matches!(flaw, Flaw::Failed(_)));
        let of_pair = self.pairs.get_mut(slot).add(flaw, ONE_PAIR);
        let is_due = self.all_take_part && now.since(self.trouble_at) >= self.repeats_after;
        (of_all_pairs || of_pair) && is_due
    }
}

/// The pair interval in a calm mesh: a bot sends as many probes as in a mesh of [`CALM_PAIRS`].
fn interval_for(pairs: usize) -> Duration {
    let share = pairs as f64 / CALM_PAIRS as f64;
    Config::default().probe_interval.mul_f64(share).min(CALM_INTERVAL_MAX)
}
