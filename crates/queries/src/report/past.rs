//! What a report knows about its period apart from the measurements.

use std::ops::Range;
use std::time::Duration;

use canary_core::Wall;
use canary_history::when::Calendar;
use canary_history::{DAY, Extent, Figures, Spans};

use crate::json::{Gap, MissingReason, NetworkReport, ReportIncident, ReportMissing, time};
use crate::stored::episodes::Episode;
use crate::stored::layout::Layout;
use crate::stored::silences::PastSilence;

/// A report names times without data from this length on. Shorter ones only lower its coverage.
const MISSING_MIN: Duration = Duration::from_secs(3600);

/// The nodes, silences and incidents of a period.
pub(super) struct Past {
    pub(super) layout: Layout,
    pub(super) calendar: Calendar,
    pub(super) silences: Vec<PastSilence>,
    pub(super) episodes: Vec<Episode>,
    pub(super) incident_gaps: Vec<Gap>,
    pub(super) extent: Extent,
}

impl Past {
    /// The period, which is never empty.
    pub(super) fn period(&self) -> Range<Wall> {
        canary_history::period(self.layout.period.start, self.layout.period.end)
    }

    /// The longer ones of some times without data, each with its reason.
    pub(super) fn missing(&self, gaps: &Spans) -> Vec<ReportMissing> {
        let Extent { days, removed_until, .. } = self.extent;
        let mut missing = Vec::new();
        for gap in gaps.periods().filter(|gap| gap.end.since(gap.start) >= MISSING_MIN) {
            let is_first = days.is_some_and(|first| {
                gap.start < first.start() && gap.end <= first.plus(DAY.into()).start()
            });
            let reason = match removed_until {
                Some(until) if is_first && gap.start < until.start() => MissingReason::Removed,
                _ if is_first => MissingReason::BeforeHistory,
                _ => MissingReason::NotMeasured,
            };
            missing.push(ReportMissing { from: time(gap.start), to: time(gap.end), reason });
        }
        missing
    }
}

impl NetworkReport {
    /// The parts that pairs and services have in common.
    pub(super) fn of(figures: &Figures, incidents: &[&Episode], past: &Past) -> Self {
        let Figures { pairs, up, down, planned_down, broken, .. } = *figures;
        let (period, each) = (&past.layout.period, pairs.max(1) as f64);
        let available = up as f64 - broken.as_secs_f64();
        Self {
            pairs,
            from: time(period.start),
            to: time(period.end),
            availability_ratio: (up + down > 0).then(|| available / (up + down) as f64),
            down_seconds: down as f64 / each,
            break_seconds: broken.as_secs_f64() / each,
            planned_down_seconds: planned_down as f64 / each,
            any_down_seconds: figures.any_down,
            any_planned_down_seconds: figures.any_planned_down,
            measured_ratio: figures.coverage(),
            median_seconds: figures.median.map(|median| median.as_secs_f64()),
            worst_seconds: figures.worst.map(|worst| worst.as_secs_f64()),
            whole_probes: figures.median.is_some() && !figures.has_round_trips,
            incidents: incidents.iter().map(|episode| brief(episode, &past.silences)).collect(),
            ..Self::default()
        }
    }
}

pub(crate) fn brief(episode: &Episode, silences: &[PastSilence]) -> ReportIncident {
    let is_planned = episode.began_silenced && silences.iter().any(|one| one.precedes(episode));
    let incident = &episode.incident;
    ReportIncident {
        id: incident.id.clone(),
        kind: incident.kind.clone(),
        severity: incident.severity.clone(),
        since: incident.since.clone(),
        closed_at: incident.closed_at.clone(),
        headline: incident.headline.clone(),
        planned: incident.planned.clone().filter(|_| is_planned),
        of_services: !episode.affected.checks.is_empty(),
    }
}
