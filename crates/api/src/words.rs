//! Numbers, times and reports in words. The terminal, the page and the files all use these.

mod report;

use std::fmt;
use std::time::Duration;

use canary_core::Wall;
use canary_core::joiners::is_unprintable;
use canary_history::when;
use serde::Serialize;

pub use self::report::ReportWords;
use crate::json::Break;

/// Enough for one lost packet among ten billion.
const DECIMALS_MAX: usize = 8;
/// The most breaks that are listed.
const BREAKS_MAX: usize = 10;

/// A line with a label.
#[derive(Debug, Serialize)]
pub struct Fact {
    label: &'static str,
    text: String,
    /// The page makes a link to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    incident: Option<Linked>,
}

#[derive(Debug, Serialize)]
struct Linked {
    id: String,
    since: String,
}

impl Fact {
    fn new(label: &'static str, text: impl Into<String>) -> Self {
        Self { label, text: text.into(), incident: None }
    }

    /// An incident: its begin, its id, its headline and its length.
    pub fn of_incident([since, id, headline]: [&str; 3], closed_at: Option<&str>) -> Self {
        let text = format!("{}  {id}  {headline}, {}", time(since), lasted(since, closed_at));
        let incident = Some(Linked { id: id.to_owned(), since: since.to_owned() });
        Self { label: "incident", text, incident }
    }

    /// The latest breaks.
    pub fn of_breaks(breaks: &[Break]) -> Vec<Self> {
        let (earlier, latest) = breaks.split_at(breaks.len().saturating_sub(BREAKS_MAX));
        let more = (!earlier.is_empty())
            .then(|| format!("{} earlier ones; --json has all", earlier.len()));
        let texts = latest.iter().map(|of| format!("{}  {}", time(&of.at), of.summary));
        more.into_iter().chain(texts).map(|text| Self::new("break", text)).collect()
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:<11} {}", self.label, self.text)
    }
}

/// A timestamp, in the form that people write.
pub fn time(text: &str) -> String {
    text.split('.').next().unwrap_or_default().replace(is_unprintable, "").replace('T', " ")
}

/// The length of an incident, or `open`.
pub(crate) fn lasted(since: &str, closed_at: Option<&str>) -> String {
    let wall = |text| when::parse(text, Wall::default()).unwrap_or_default();
    closed_at.map_or_else(|| "open".to_owned(), |end| when::lasted(wall(since), wall(end)))
}

/// A downtime.
pub(crate) fn length(seconds: f64) -> String {
    if seconds > 0.0 && seconds < 1.0 {
        return "less than 1 s".to_owned();
    }
    when::length(Duration::try_from_secs_f64(seconds.round()).unwrap_or_default())
}

/// A share with so many decimals. Only the whole is 100 %, and a tiny share gets more decimals.
pub(crate) fn percent(ratio: f64, mut decimals: usize) -> String {
    if ratio > 0.0 {
        decimals = decimals.max((-(ratio * 100.0).log10()).ceil() as usize).min(DECIMALS_MAX);
    }
    let below = 100.0 - 0.1_f64.powi(decimals as i32);
    format!("{:.decimals$} %", if ratio < 1.0 { (ratio * 100.0).min(below) } else { 100.0 })
}

/// A time in a suitable unit, with three digits.
pub fn duration(seconds: f64) -> String {
    match seconds {
        s if s >= 10.0 => format!("{s:.1} s"),
        s if s >= 1.0 => format!("{s:.2} s"),
        s if s >= 0.1 => format!("{:.0} ms", s * 1e3),
        s if s >= 0.01 => format!("{:.1} ms", s * 1e3),
        s if s >= 0.0001 => format!("{:.2} ms", s * 1e3),
        s => format!("{:.0} µs", s * 1e6),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_three_digits() {
        let spelled =
            [12.34, 1.234, 0.1234, 0.01234, 0.001234, 0.0001234, 0.00001234].map(duration);
        assert_eq!(
            spelled,
            ["12.3 s", "1.23 s", "123 ms", "12.3 ms", "1.23 ms", "0.12 ms", "12 µs"]
        );
    }
}
