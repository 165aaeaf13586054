//! Plays and scores trials: generated cases, drills, fabrics and named faults. They all have one
//! form of result, so one runner prints them, and one file stores them.

mod parallel;
mod score;
mod tally;

use std::io::{self, Write};

pub(crate) use self::parallel::for_each_played;
pub use self::score::{Form, Goal, Score};
pub use self::tally::Tally;

/// One simulated run, which has the same outcome every time.
pub trait Trial: Send {
    /// The arguments of `canary-sim` that play it again.
    fn replay(&self) -> String;

    /// Plays it, and scores it.
    fn play(&self, detail: Detail) -> Outcome;
}

/// How much is printed about each trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only the trials with a miss.
    Misses,
    /// All trials, with their incidents and messages.
    Script,
    /// The same, and every change of every assessment.
    Transcript,
}

/// The result of one trial.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The trial in one line.
    pub title: String,
    /// The numbers from which its scores follow.
    pub tally: Tally,
    /// A line for each mistake of the bots.
    pub misses: Vec<String>,
    /// A line for each thing that happened.
    pub script: Vec<String>,
}

/// Some trials, and the scores that apply to them.
pub struct Sample {
    /// The trials, in the order in which they are printed.
    pub trials: Vec<Box<dyn Trial>>,
    /// The rows of its table.
    pub scores: Vec<Score>,
}

impl Sample {
    /// Collects the trials.
    pub fn new<T: Trial + 'static>(trials: impl Iterator<Item = T>, scores: Vec<Score>) -> Self {
        Self { trials: trials.map(|trial| Box::new(trial) as Box<dyn Trial>).collect(), scores }
    }

    /// Plays the trials on all cores. Prints each miss with the command that replays it, and then the
    /// scores. Returns whether they reach their goals, which an empty sample never does.
    ///
    /// # Errors
    ///
    /// If `out` cannot be written.
    pub fn run(self, detail: Detail, out: &mut impl Write) -> io::Result<bool> {
        let count = self.trials.len();
        let mut total = Tally::default();
        for_each_played(
            self.trials.into_iter(),
            |trial| trial.play(detail),
            |trial, outcome| {
                total.merge(&outcome.tally);
                outcome.print(&trial.replay(), detail, out)
            },
        )?;
        let scores: Vec<_> = self.scores.iter().filter(|score| score.applies_to(&total)).collect();
        let width = scores.iter().map(|score| score.text.len()).max().unwrap_or_default();
        writeln!(out, "{:<width$}  {count}", "cases")?;
        for score in &scores {
            let goal = score.goal_text().map(|goal| format!("  (goal: {goal})"));
            let value = score.value_text(&total);
            writeln!(out, "{:<width$}  {value}{}", score.text, goal.unwrap_or_default())?;
        }
        Ok(count > 0 && scores.iter().all(|score| score.is_reached(&total)))
    }
}

impl Outcome {
    fn print(&self, replay: &str, detail: Detail, out: &mut impl Write) -> io::Result<()> {
        if detail == Detail::Misses && self.misses.is_empty() {
            return Ok(());
        }
        writeln!(out, "{}\n  replay: canary-sim {replay} --script", self.title)?;
        if detail != Detail::Misses {
            self.script.iter().try_for_each(|line| writeln!(out, "  {line}"))?;
        }
        self.misses.iter().try_for_each(|line| writeln!(out, "  missed: {line}"))
    }
}
