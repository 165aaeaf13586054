//! Collects a report's results for each day, while the report is being made.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::Wall;
use canary_history::{Minute, Quality, Totals};

use crate::json::{ReportBar, time};

/// With more pairs of zones, their bars would take too much memory.
const ZONE_PAIRS_MAX: usize = 300;

/// The bars of a whole report, and of each pair of zones.
#[derive(Default)]
pub(super) struct Bars {
    overall: Row,
    zones: BTreeMap<[String; 2], Row>,
    /// Where the last bar ends.
    end: Option<Wall>,
}

#[derive(Default)]
struct Row {
    bars: Vec<ReportBar>,
    totals: Totals,
}

impl Bars {
    /// Adds the day that `quality` has just ended.
    pub(super) fn add_day(
        &mut self,
        quality: &Quality,
        day: &RangeInclusive<Minute>,
        period: &Range<Wall>,
    ) {
        let to = day.end().plus(1).start().min(period.end);
        // A period such as `-7d` ends with part of a minute, which joins the day before it.
        if to < period.end && period.end.since(to) <= Duration::from_secs(60) {
            return;
        }
        let bar = self.end.replace(to).unwrap_or(period.start)..to;
        if quality.zones().all().count() > ZONE_PAIRS_MAX {
            self.zones.clear();
        } else {
            for (names, figures) in quality.zones().all() {
                let row = self.zones.entry(names.map(str::to_owned)).or_default();
                // These zones may not have existed on earlier days.
                row.bars.extend(self.overall.bars[row.bars.len()..].iter().map(without_data));
                row.add(&bar, figures.totals());
            }
        }
        self.overall.add(&bar, quality.totals());
    }

    pub(super) fn take_overall(&mut self) -> Vec<ReportBar> {
        std::mem::take(&mut self.overall.bars)
    }

    pub(super) fn take_zones(&mut self, names: [&str; 2]) -> Vec<ReportBar> {
        self.zones.remove(&names.map(str::to_owned)).unwrap_or_default().bars
    }
}

impl Row {
    fn add(&mut self, period: &Range<Wall>, totals: Totals) {
        let day = totals.since(self.totals);
        self.totals = totals;
        let mut bar =
            ReportBar { from: time(period.start), to: time(period.end), ..ReportBar::default() };
        if let Some(ratio) = day.availability() {
            let seconds = period.end.since(period.start).as_secs_f64().max(1.0);
            bar.availability_ratio = Some(ratio);
            bar.measured_ratio = (day.covered_seconds as f64 / seconds).min(1.0);
            (bar.lost_packets, bar.loss_ratio) = day.worst_loss();
        }
        self.bars.push(bar);
    }
}

fn without_data(bar: &ReportBar) -> ReportBar {
    ReportBar { from: bar.from.clone(), to: bar.to.clone(), ..ReportBar::default() }
}
