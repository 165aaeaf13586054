//! The checks of a run, and their results.

use std::fmt;
use std::time::Duration;

use super::Stage;
use crate::invariant;

/// A check and its result.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The promise that was checked.
    pub promise: String,
    /// The value that was found.
    pub figure: String,
    /// The value that is allowed.
    pub bound: String,
    /// Whether the promise was kept.
    pub held: bool,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { promise, figure, bound, held } = self;
        write!(f, "{} {promise}: {figure} (bound {bound})", if *held { "✔" } else { "✘" })
    }
}

impl Stage {
    fn find(&mut self, promise: &str, figure: String, bound: String, held: bool) {
        let finding = Finding { promise: promise.to_owned(), figure, bound, held };
        self.print_progress(&format!("found: {finding}"));
        self.findings.push(finding);
    }

    /// Records a time that has a limit.
    pub fn found(&mut self, promise: &str, taken: Option<Duration>, limit: Duration) {
        let figure = taken
            .map_or_else(|| "never".to_owned(), |taken| format!("{:.2} s", taken.as_secs_f64()));
        let bound = format!("{:.1} s", limit.as_secs_f64());
        self.find(promise, figure, bound, taken.is_some_and(|taken| taken <= limit));
    }

    /// Records a number that has a limit.
    pub fn found_number(&mut self, promise: &str, figure: f64, limit: f64, unit: &str) {
        self.find(
            promise,
            format!("{figure:.1} {unit}"),
            format!("{limit:.1} {unit}"),
            figure <= limit,
        );
    }

    /// Records whether a condition holds.
    pub fn found_that(&mut self, promise: &str, held: bool, detail: impl Into<String>) {
        self.find(promise, detail.into(), "always".to_owned(), held);
    }

    /// Records a count that must be zero.
    pub fn found_none(&mut self, promise: &str, count: usize, what: &str) {
        self.found_that(promise, count == 0, format!("{count} {what}"));
    }

    /// Records how many running bots consider a running bot dead now. None may.
    pub fn found_no_death(&mut self, promise: &str) {
        self.found_none(promise, invariant::false_deaths(&self.world, |_, _| true).len(), "deaths");
    }
}
