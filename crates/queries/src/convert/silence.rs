//! Converts a silence to its JSON shape.

use canary_core::{Now, Time, Wall};
use canary_history::when;
use canary_insight::Severity;
use canary_insight::format::list;
use canary_insight::silences::{self, entries};

use crate::json::{Silence, parse_time, time};

/// The `state` of a silence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SilenceState {
    Scheduled,
    Active,
    Ended,
}

impl SilenceState {
    pub(crate) fn of(silence: &silences::Silence, now: Time) -> Self {
        match silence.is_active(now) {
            true => Self::Active,
            false if silence.ended.is_none() && now < silence.from => Self::Scheduled,
            false => Self::Ended,
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Scheduled => "scheduled",
            Self::Active => "active",
            Self::Ended => "ended",
        }
    }
}

/// A silence may name hundreds of hosts, which no sentence should list.
fn shortened(mut entries: Vec<String>) -> Vec<String> {
    const LISTED_MAX: usize = 40;
    if entries.len() > LISTED_MAX {
        let others = entries.split_off(LISTED_MAX / 4).len();
        entries.push(format!("{others} more"));
    }
    entries
}

/// A silence keeps its times by a monotonic clock, so 06:00 may come back as 05:59:59.998.
fn snapped(at: Wall) -> Wall {
    const MINUTE: u64 = 60_000;
    const ERROR_MAX: u64 = 500;
    let millis = at.unix_millis();
    let minute = millis.saturating_add(MINUTE / 2) / MINUTE * MINUTE;
    if minute.abs_diff(millis) <= ERROR_MAX { Wall::from_unix_millis(minute) } else { at }
}

impl Silence {
    /// The shape of a silence, in its state at this time.
    pub fn of(silence: &silences::Silence, now: Now) -> Self {
        let wall = |at: Time| {
            let ahead = at.since(now.time).as_millis() as u64;
            let wall = Wall::from_unix_millis(now.wall.unix_millis() + ahead);
            time(snapped(wall.back(now.time.since(at))))
        };
        Self {
            id: format!("{:08x}", silence.id),
            is_acknowledgement: silence.is_acknowledgement(),
            ends_at_recovery: silence.lasts_until_recovery(),
            reason: silence.reason.clone(),
            by: silence.by.clone(),
            from: wall(silence.from),
            until: wall(silence.ended.as_ref().map_or(silence.until, |(at, _)| *at)),
            state: SilenceState::of(silence, now.time).as_str().to_owned(),
            ended_by: silence.ended.as_ref().map(|(_, by)| by.clone()),
            every: silence.every.as_ref().map(|schedule| schedule.text.clone()),
            ..Self::covering(&silence.covers)
        }
    }

    /// A shape that only has these entries and their limits.
    pub fn covering(covers: &[String]) -> Self {
        let mut shape = Self::default();
        for entry in entries::unpack(covers) {
            let name = entry.name.to_owned();
            let sources = Vec::from_iter(entry.sources().map(str::to_owned));
            if let Some(limit) = entry.severity {
                shape.severity_limits.insert(name.clone(), limit.as_str().to_owned());
            }
            if !sources.is_empty() {
                shape.from_nodes.insert(name.clone(), sources);
            }
            if !shape.covers.contains(&name) {
                shape.covers.push(name);
            }
        }
        shape
    }

    /// The covered parts of the mesh, in words.
    pub fn subject(&self) -> String {
        if self.covers.iter().any(|entry| entry == silences::EVERYTHING) {
            return "the whole mesh".to_owned();
        }
        let (mut warnings, mut parts) = (Vec::new(), Vec::new());
        for entry in &self.covers {
            let group = if self.is_for_warnings(entry) { &mut warnings } else { &mut parts };
            group.push(match self.from_nodes.get(entry) {
                Some(sources) => format!("{entry} from {}", list(sources)),
                None => entry.clone(),
            });
        }
        let (warnings, mut parts) = (shortened(warnings), shortened(parts));
        if !warnings.is_empty() {
            let warnings = warnings.join(", ");
            parts.push(match parts.is_empty() {
                true => format!("{warnings} (warnings only)"),
                false => format!("and {warnings} (warnings only)"),
            });
        }
        parts.join(", ")
    }

    /// Whether an entry of `covers` lets critical alerts through.
    fn is_for_warnings(&self, entry: &str) -> bool {
        self.severity_limits.get(entry).is_some_and(|limit| limit == Severity::Warning.as_str())
    }

    /// The begin and the end, as `2026-12-21 10:42:00`.
    pub fn period(&self) -> [String; 2] {
        [&self.from, &self.until].map(|at| parse_time(at).map(when::date_time).unwrap_or_default())
    }
}
