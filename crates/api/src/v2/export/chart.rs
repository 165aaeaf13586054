//! The charts of an exported incident, without scripts.
//!
//! Only the plot is SVG, which stretches to any width. The axis labels are HTML, and keep their size.

use canary_core::Wall;
use canary_history::when;
use canary_insight::format;
use canary_queries::json::{Chart, ChartLine, ChartMetric, ChartPoint, IncidentChart};
use canary_queries::stored::episodes::Episode;

use super::wall;
use crate::html::{element, text};

/// The same as in the dashboard.
const COLOURS: [&str; 7] =
    ["#1a63d8", "#c2378f", "#0b8577", "#8b43c9", "#6b7a12", "#8a5a2b", "#3d4852"];
/// The vertical axis has this many intervals.
const INTERVALS: u32 = 4;
/// The possible distances between two labels of the time axis, in minutes.
const TIME_STEPS: [u64; 12] = [1, 2, 5, 10, 15, 30, 60, 180, 360, 1_440, 2_880, 10_080];
const TIME_LABELS_MAX: u64 = 6;
/// A label that's further right than this would stick out of the plot on a phone.
const TIME_LABEL_X_MAX: f64 = 92.0;

/// The charts of all metrics that have data.
pub(super) fn section(incident: &IncidentChart, episode: &Episode) -> String {
    let chart = &incident.chart;
    let plots = incident.metrics.iter().filter_map(|metric| Plot::new(chart, *metric));
    let plots: String = plots.map(|plot| plot.html(episode)).collect();
    if plots.is_empty() {
        return element("h2", "Measurements") + &element("p", "There's no data for this period.");
    }
    let mut html = element("h2", "Measurements") + "<p class=\"legend\">";
    for (line, colour) in chart.lines.iter().zip(COLOURS) {
        let label = text(&line.label);
        html +=
            &format!("<span><i class=\"line\" style=\"background:{colour}\"></i>{label}</span>");
    }
    html += "<span><i class=\"incident\"></i>This incident</span></p>\n";
    let step = format::length(std::time::Duration::from_secs(chart.step_seconds));
    let mut note = format!("Each step is {step}, and a gap means no data. Latencies are medians.");
    if incident.paths > 1 {
        note += &format!(" Each line combines {} of the affected paths.", incident.paths);
    }
    html + &plots + &element("small", &note)
}

/// One metric. Positions are in percent of the plot's width and height.
struct Plot<'a> {
    chart: &'a Chart,
    metric: ChartMetric,
    /// The value at the top of the vertical axis.
    top: f64,
}

impl<'a> Plot<'a> {
    /// `None` if the chart has no values for the metric.
    fn new(chart: &'a Chart, metric: ChartMetric) -> Option<Self> {
        let mut plot = Self { chart, metric, top: 0.0 };
        let values = chart.lines.iter().flat_map(|line| plot.values(line)).map(|(_, value)| value);
        let highest = values.reduce(f64::max)?;
        plot.top = match plot.is_ratio() {
            true if highest > 0.8 => 1.0,
            true => round_top(highest.max(0.02)),
            false => round_top(highest.max(0.0004)),
        };
        Some(plot)
    }

    fn is_ratio(&self) -> bool {
        matches!(self.metric, ChartMetric::Failures | ChartMetric::Loss)
    }

    fn title(&self) -> &'static str {
        match self.metric {
            ChartMetric::Failures if self.chart.check.is_some() => "Error rate",
            ChartMetric::Failures => "Failed probes",
            ChartMetric::Loss => "Packet loss",
            ChartMetric::Latency => "Network latency",
            ChartMetric::Server => "Server response time",
            ChartMetric::LookUp => "DNS lookup time",
        }
    }

    /// The start and the value of each step that has one.
    fn values(&self, line: &ChartLine) -> Vec<(Wall, f64)> {
        let points = match self.metric {
            ChartMetric::Server => &line.server_points,
            ChartMetric::LookUp => &line.look_up_points,
            _ => &line.points,
        };
        let value = |point: &ChartPoint| match self.metric {
            ChartMetric::Failures => Some(point.failure_ratio),
            ChartMetric::Loss => point.packet_loss_ratio,
            _ => point.median_seconds,
        };
        points.iter().filter_map(|point| Some((wall(&point.at), value(point)?))).collect()
    }

    fn x(&self, at: Wall) -> f64 {
        let (from, to) = (wall(&self.chart.from), wall(&self.chart.to));
        100.0 * at.min(to).since(from).as_secs_f64() / to.since(from).as_secs_f64().max(1.0)
    }

    fn html(&self, episode: &Episode) -> String {
        let title = self.title();
        let left = self.x(episode.since);
        let width = episode.until.map_or(100.0, |until| self.x(until)) - left;
        let mut shapes = format!("<rect x=\"{left:.2}\" width=\"{width:.2}\" height=\"100\"/>");
        let mut labels = String::new();
        for step in 0..=INTERVALS {
            let share = f64::from(step) / f64::from(INTERVALS);
            let y = 100.0 * (1.0 - share);
            shapes += &format!("<path class=\"grid\" d=\"M0 {y}H100\"/>");
            let label = self.value_label(share * self.top);
            labels += &format!("<span class=\"y\" style=\"top:{y}%\">{label}</span>");
        }
        // The first line is drawn last, so that it's on top.
        for (line, colour) in Vec::from_iter(self.chart.lines.iter().zip(COLOURS)).into_iter().rev()
        {
            shapes += &format!("<path d=\"{}\" stroke=\"{colour}\"/>", self.path(line));
        }
        format!(
            "<figure><h3>{title}</h3><div class=\"plot\"><svg viewBox=\"0 0 100 100\" \
             preserveAspectRatio=\"none\" role=\"img\" aria-label=\"{title} over time\">{shapes}</svg>\
             {labels}{}</div><figcaption>Time (UTC), from {}</figcaption></figure>\n",
            self.time_labels(),
            when::date(wall(&self.chart.from)),
        )
    }

    fn path(&self, line: &ChartLine) -> String {
        let mut path = String::new();
        let mut previous_end = None;
        for (start, value) in self.values(line) {
            let end = Wall::from_unix_millis(start.unix_millis() + self.chart.step_seconds * 1_000);
            let command = if previous_end == Some(start) { 'L' } else { 'M' };
            let y = 100.0 * (1.0 - value / self.top);
            path += &format!("{command}{:.2} {y:.1}H{:.2}", self.x(start), self.x(end));
            previous_end = Some(end);
        }
        path
    }

    fn value_label(&self, value: f64) -> String {
        let (number, unit) = match self.is_ratio() {
            true => (value * 100.0, "%"),
            false if self.top >= 2.0 => (value, " s"),
            false => (value * 1e3, " ms"),
        };
        let digits = format!("{number:.3}");
        format!("{}{unit}", digits.trim_end_matches('0').trim_end_matches('.'))
    }

    fn time_labels(&self) -> String {
        let [from, to] = [&self.chart.from, &self.chart.to].map(|at| wall(at).unix_millis());
        let mut steps = TIME_STEPS.into_iter().map(|minutes| minutes * 60_000);
        let step = steps.find(|step| to.saturating_sub(from) / step < TIME_LABELS_MAX);
        let step = step.unwrap_or(TIME_STEPS[TIME_STEPS.len() - 1] * 60_000);
        let mut html = String::new();
        for millis in (from.div_ceil(step)..=to / step).map(|index| index * step) {
            let at = Wall::from_unix_millis(millis);
            if self.x(at) > TIME_LABEL_X_MAX {
                break;
            }
            let label = match millis % 86_400_000 {
                0 => when::date(at).split_off("2000-".len()),
                _ => when::clock(at, false),
            };
            html += &format!("<span class=\"x\" style=\"left:{:.1}%\">{label}</span>", self.x(at));
        }
        html
    }
}

/// The lowest top that's at least `highest`, and that gives each grid line a round value.
fn round_top(highest: f64) -> f64 {
    let interval = highest / f64::from(INTERVALS);
    let power = 10_f64.powf(interval.log10().floor());
    let factor = [1.0, 2.0, 3.0, 5.0].into_iter().find(|factor| factor * power >= interval);
    factor.unwrap_or(10.0) * power * f64::from(INTERVALS)
}
