//! The latencies and failures of one direction as a picture without scripts.
//!
//! Only the plot is SVG, which stretches to any width. Its labels are HTML, and keep their size.

use canary_core::Wall;
use canary_history::when;
use canary_queries::stored::episodes::Episode;

use super::wall;
use crate::json::{PairHistory, Point};

/// The size of the plot in its own units.
const WIDTH: f64 = 760.0;
const HEIGHT: f64 = 130.0;
/// The lowest top of the scale, in seconds.
const TOP_MIN: f64 = 1e-4;

/// The time that the plot shows.
#[derive(Clone, Copy)]
struct Axis {
    from: Wall,
    to: Wall,
}

impl Axis {
    fn x(self, at: Wall) -> f64 {
        let length = self.to.since(self.from).as_secs_f64().max(1.0);
        at.min(self.to).since(self.from).as_secs_f64() * WIDTH / length
    }

    /// A bar with a share of the full height.
    fn bar(self, since: Wall, until: Wall, share: f64, colour: &str) -> String {
        if share <= 0.0 {
            return String::new();
        }
        let (begin, end) = (self.x(since), self.x(until));
        let y = HEIGHT * (1.0 - share);
        format!("<path d=\"M{begin:.1} {y:.1}H{end:.1}V{HEIGHT}H{begin:.1}z\" fill=\"{colour}\"/>")
    }

    /// The part of a path for a level line at a share of the full height.
    fn level(self, since: Wall, until: Wall, share: f64) -> String {
        format!("M{:.1} {:.1}H{:.1}", self.x(since), HEIGHT * (1.0 - share), self.x(until))
    }

    fn labels(self) -> String {
        let mut html = format!("<span>{}</span>", when::date_time(self.from));
        for quarters_left in [3, 2, 1] {
            let at = self.to.back(self.to.since(self.from) * quarters_left / 4);
            html += &format!("<span class=\"between\">{}</span>", when::clock(at, true));
        }
        html + &format!("<span>{}</span>", when::date_time(self.to))
    }
}

pub(super) fn draw(history: &PairHistory, points: &[Point], episode: &Episode) -> String {
    let axis = Axis { from: wall(&history.from), to: wall(&history.to) };
    let top = points.iter().filter_map(|point| point.worst_seconds).fold(TOP_MIN, f64::max);
    let mut bars = String::new();
    for other in &history.incidents {
        let until = other.closed_at.as_deref().map_or(axis.to, wall);
        bars += &axis.bar(wall(&other.since), until, 1.0, "#e6e8ea");
    }
    bars += &axis.bar(episode.since, episode.until.unwrap_or(axis.to), 1.0, "#f6e7c8");
    let mut worst = String::new();
    let mut median = String::new();
    for point in points {
        let since = wall(&point.at);
        let until = Wall::from_unix_millis(since.unix_millis() + history.step_seconds * 1_000);
        let attempts = f64::from(point.attempts.max(1));
        let failed =
            if point.state == "failed" { 1.0 } else { f64::from(point.failures) / attempts };
        let lossy = (failed + f64::from(point.retransmissions) / attempts).min(1.0);
        bars += &axis.bar(since, until, lossy, "#f0a94b");
        bars += &axis.bar(since, until, failed, "#e5737a");
        worst.extend(point.worst_seconds.map(|seconds| axis.level(since, until, seconds / top)));
        median.extend(point.median_seconds.map(|seconds| axis.level(since, until, seconds / top)));
    }
    let decimals = if top < 0.01 { 2 } else { 0 };
    format!(
        "<figure><div><span>Lines: 0 to {:.decimals$} ms</span><span>Bars: 0 to 100%</span></div>\
         <svg viewBox=\"0 0 {WIDTH} {HEIGHT}\" preserveAspectRatio=\"none\" role=\"img\" \
         aria-label=\"Latency and failed probes\">{bars}<g stroke-width=\"2\">\
         <path d=\"{worst}\" stroke=\"#999\"/><path d=\"{median}\" stroke=\"#1f62c4\"/></g></svg>\
         <div>{}</div></figure>",
        top * 1e3,
        axis.labels()
    )
}
