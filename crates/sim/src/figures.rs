//! Plays the suites of the published figures, and compares them with the committed results.
//!
//! | file | has |
//! |---|---|
//! | `suites` | the cases of each suite |
//! | `results` | the files with the outcome of each case |
//! | `comparison` | the scores beside the committed ones, and the cases that changed |
//! | `documents` | the tables and figures in the manual |

mod comparison;
mod documents;
mod results;
mod suites;

use std::error::Error;
use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::time::Duration;

use self::results::{CaseResult, Results};
pub use self::suites::{SUITES, Suite};
use crate::trial::{Detail, Sample, for_each_played};

/// The results of the seeds that stay, and of those that were drawn last.
const FIXED: &str = "crates/sim/figures/fixed.txt";
const FRESH: &str = "crates/sim/figures/fresh.txt";
/// A log gets a line of progress after so many cases.
const LOGGED_EVERY: usize = 50;

/// How many cases of each suite a check plays.
#[derive(Clone, Copy, Debug)]
pub enum Depth {
    /// The number that the suite sets.
    Normal,
    /// A quarter of that.
    Quick,
}

impl Depth {
    fn cases_of(self, suite: &Suite) -> usize {
        match self {
            Self::Normal => suite.checked,
            Self::Quick => suite.checked.div_ceil(4),
        }
    }
}

/// One run of some suites in a checkout.
pub struct Figures<'a> {
    /// The root of the checkout.
    pub root: &'a Path,
    /// The suites to play.
    pub suites: Vec<Suite>,
    /// The time since the run began, for the line of progress.
    pub clock: &'a dyn Fn() -> Duration,
}

impl Figures<'_> {
    /// Plays the suites with their own seeds, or those that draw their cases from a `fresh` one.
    /// Writes the results and the documents after each suite.
    ///
    /// # Errors
    ///
    /// If a file cannot be read or written, or a suite scores nothing.
    pub fn write(&self, fresh: Option<u64>, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
        let mut fixed_results = Results::read(&self.root.join(FIXED))?;
        let mut fresh_results = Results::read(&self.root.join(FRESH))?;
        let mut suites = self.suites.clone();
        suites.retain(|suite| suite.is_drawn || fresh.is_none());
        if suites.is_empty() {
            return Err("these suites have fixed cases; play them without --fresh".into());
        }
        for suite in &suites {
            let sample = suite.sample(fresh.unwrap_or(suite.seed));
            let scores = sample.scores.clone();
            let played = self.play(suite, sample)?;
            if !scores[0].applies_to(&results::total(&played)) {
                return Err(format!("the suite {} has scored nothing", suite.name).into());
            }
            let committed = fixed_results.of(suite.name);
            comparison::print_scores(suite, &scores, committed, &played, out)?;
            if fresh.is_some() {
                fresh_results.replace(suite.name, played);
                fresh_results.write(&self.root.join(FRESH))?;
            } else {
                let changed = comparison::print_changes(&scores, committed, &played, out)?;
                writeln!(out, "  {changed} cases have changed; the results are in {FIXED}")?;
                fixed_results.replace(suite.name, played);
                fixed_results.write(&self.root.join(FIXED))?;
            }
            for (path, text) in documents::outdated(self.root, &fixed_results, &fresh_results)? {
                std::fs::write(path, text)?;
            }
        }
        Ok(())
    }

    /// Plays the first cases of each suite. Returns whether their outcomes, and the documents, agree
    /// with the committed results.
    ///
    /// # Errors
    ///
    /// If a file cannot be read.
    pub fn check(&self, depth: Depth, out: &mut impl Write) -> Result<bool, Box<dyn Error>> {
        let fixed = Results::read(&self.root.join(FIXED))?;
        let fresh = Results::read(&self.root.join(FRESH))?;
        let mut differences = 0;
        for (path, _) in documents::outdated(self.root, &fixed, &fresh)? {
            writeln!(out, "{} does not show the results of {FIXED}", path.display())?;
            differences += 1;
        }
        for suite in &self.suites {
            let mut sample = suite.sample(suite.seed);
            let committed = fixed.of(suite.name);
            let cases = sample.trials.iter().map(|trial| trial.replay());
            if committed.is_empty() || !cases.eq(committed.iter().map(|case| case.replay.clone())) {
                writeln!(out, "{}: {FIXED} has other cases than this suite", suite.name)?;
                differences += 1;
            }
            if suite.is_drawn && fresh.of(suite.name).len() != sample.trials.len() {
                writeln!(out, "{}: {FRESH} lacks cases; play the suite with --fresh", suite.name)?;
                differences += 1;
            }
            sample.trials.truncate(depth.cases_of(suite));
            let scores = sample.scores.clone();
            let played = self.play(suite, sample)?;
            writeln!(out, "{}: played {} of {} cases", suite.name, played.len(), committed.len())?;
            differences += comparison::print_changes(&scores, committed, &played, out)?;
        }
        if differences > 0 {
            writeln!(out, "\nIf you intend this, run `cargo xtask figures` and commit its files.")?;
            writeln!(out, "With `--suite NAME` it plays only one suite.")?;
        }
        Ok(differences == 0)
    }

    /// Plays the cases that a check plays, and stores their outcomes. The other cases keep theirs.
    ///
    /// # Errors
    ///
    /// If a file cannot be read or written.
    pub fn accept(&self, depth: Depth, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
        let mut fixed = Results::read(&self.root.join(FIXED))?;
        let fresh = Results::read(&self.root.join(FRESH))?;
        for suite in &self.suites {
            let mut sample = suite.sample(suite.seed);
            sample.trials.truncate(depth.cases_of(suite));
            let scores = sample.scores.clone();
            let mut played = self.play(suite, sample)?;
            comparison::print_changes(&scores, fixed.of(suite.name), &played, out)?;
            played.extend(fixed.of(suite.name).iter().skip(played.len()).cloned());
            fixed.replace(suite.name, played);
            fixed.write(&self.root.join(FIXED))?;
            for (path, text) in documents::outdated(self.root, &fixed, &fresh)? {
                std::fs::write(path, text)?;
            }
        }
        Ok(())
    }

    fn play(&self, suite: &Suite, sample: Sample) -> io::Result<Vec<CaseResult>> {
        let count = sample.trials.len();
        let mut played = Vec::new();
        self.show_progress(suite, 0, count);
        for_each_played(
            sample.trials.into_iter(),
            |trial| trial.play(Detail::Misses).tally,
            |trial, tally| {
                played.push(CaseResult { replay: trial.replay(), tally });
                self.show_progress(suite, played.len(), count);
                Ok(())
            },
        )?;
        Ok(played)
    }

    fn show_progress(&self, suite: &Suite, played: usize, count: usize) {
        let seconds = (self.clock)().as_secs();
        let name = suite.name;
        let line = format!("{}:{:02} {name}: {played} of {count}", seconds / 60, seconds % 60);
        let mut log = io::stderr();
        // The line only informs, so errors are ignored.
        if log.is_terminal() {
            _ = write!(log, "\r{line}{}", if played == count { "\n" } else { "" });
        } else if played == count || (played > 0 && played.is_multiple_of(LOGGED_EVERY)) {
            _ = writeln!(log, "{line}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trial::Outcome;

    #[test]
    fn the_pager_is_right_in_all_stories_and_their_outcomes_are_the_committed_ones() {
        let suite = Suite::named("stories").unwrap();
        let mut played = Vec::new();
        for story in suite.sample(suite.seed).trials {
            let Outcome { tally, misses, script, .. } = story.play(Detail::Script);
            let replay = story.replay();
            let is_right = misses.is_empty() && !tally.numbers("right").is_empty();
            assert!(is_right, "canary-sim {replay}\n{}\n{misses:#?}", script.join("\n"));
            played.push(CaseResult { replay, tally });
        }

        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let committed = Results::read(&root.join(FIXED)).unwrap();
        let mut changes = Vec::new();
        comparison::print_changes(&suite.scores(), committed.of(suite.name), &played, &mut changes)
            .unwrap();
        assert!(
            changes.is_empty(),
            "{}If you intend this, run `cargo xtask figures --suite stories` and commit its files.",
            String::from_utf8_lossy(&changes)
        );
    }
}
