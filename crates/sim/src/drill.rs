//! Tests the whole way from a fault to the pager. A drill breaks the network of a small company,
//! whose bots all send alerts, and judges the messages that each receiver gets.
//!
//! Three invariants must hold:
//!
//! 1. Each opening gets one end, with the same id and labels.
//! 2. No two open alerts of one side of a cut cover the same harm.
//! 3. Lasting harm that is not silenced has an open alert.
//!
//! They hold once a receiver answers, and while some bot or file keeps the record. [`Kind`] lists
//! their violations, and the other mistakes that are counted.

mod alert;
mod company;
mod draw;
mod judge;
mod play;
mod record;
mod step;
mod stories;
#[cfg(test)]
mod tests;
mod violation;
mod wiring;

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Write};

use self::company::Company;
use self::record::Record;
use self::step::Step;
pub use self::stories::{STORIES, Story};
pub use self::violation::{Kind, Violation};
use crate::generate::Share;
use crate::parallel::for_each_played;

/// A company, and the things that happen to it. The same drill gives the same messages.
#[derive(Clone, Debug)]
pub struct Drill {
    origin: Origin,
    seed: u64,
    company: Company,
    steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug)]
enum Origin {
    Drawn,
    Story(&'static str),
}

/// The result of one drill.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Those at all receivers.
    pub violations: Vec<Violation>,
    /// A fault counts once for each receiver at which it needed a page, or got one.
    pub faults_right: Share,
    /// The pages about these faults.
    pub pages: usize,
    /// The steps, the messages and the violations, one in each line.
    pub script: Vec<String>,
}

impl Drill {
    /// Plays the drill, and judges its messages.
    pub fn play(&self) -> Outcome {
        self.judge(&play::play(&self.company, &self.steps, self.seed))
    }

    fn judge(&self, record: &Record) -> Outcome {
        let mut outcome = Outcome::default();
        let mut lines = record.steps.clone();
        for (receiver, messages) in record.messages.iter().enumerate() {
            let judgement = judge::judge(&self.company, record, receiver);
            for (fault, pages) in judgement.pages {
                let mut violations = judgement.violations.iter();
                outcome.faults_right.add(violations.all(|found| found.fault != Some(fault)));
                outcome.pages += pages;
            }
            outcome.violations.extend(judgement.violations);
            for message in messages {
                let text = alert::describe(message, &self.company);
                lines.push((alert::second(message.arrived), format!("  #{receiver} {text}")));
            }
        }
        lines.extend(outcome.violations.iter().map(|found| (found.at, found.to_string())));
        lines.sort_by_key(|(second, _)| *second);
        outcome.script =
            lines.iter().map(|(second, text)| format!("{second:4} s {text}")).collect();
        outcome
    }

    /// The command that plays it again.
    pub fn replay(&self) -> String {
        match self.origin {
            Origin::Drawn => {
                format!("canary-sim --generate 1 --seed {} --pager --script", self.seed)
            }
            Origin::Story(name) => {
                format!("canary-sim --story {name} --seed {} --script", self.seed)
            }
        }
    }
}

/// The scores of many drills.
#[derive(Clone, Debug, Default)]
pub struct Scores {
    /// The number of violations of each kind.
    pub violations: BTreeMap<Kind, usize>,
    /// The drills without any.
    pub drills_right: Share,
    /// See [`Outcome::faults_right`].
    pub faults_right: Share,
    /// The pages about these faults.
    pub pages: usize,
}

impl Scores {
    fn add(&mut self, outcome: &Outcome) {
        for violation in &outcome.violations {
            *self.violations.entry(violation.kind).or_default() += 1;
        }
        self.drills_right.add(outcome.violations.is_empty());
        self.faults_right.part += outcome.faults_right.part;
        self.faults_right.of += outcome.faults_right.of;
        self.pages += outcome.pages;
    }

    /// Whether no invariant is violated, and nearly all faults get exactly the right messages.
    pub fn are_good(&self) -> bool {
        self.violations.keys().all(|kind| kind.invariant().is_none())
            && (self.faults_right.of == 0 || self.faults_right.percent() >= 95.0)
    }
}

impl fmt::Display for Scores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for kind in Kind::ALL {
            let count = self.violations.get(&kind).unwrap_or(&0);
            let invariant = kind.invariant().map(|text| format!("  invariant: {text}"));
            writeln!(f, "{:<34} {count:5}{}", format!("{kind:?}"), invariant.unwrap_or_default())?;
        }
        let pages = self.pages as f64 / self.faults_right.of.max(1) as f64;
        writeln!(f, "pages for each fault               {pages:5.2}")?;
        writeln!(f, "faults told exactly right (95 %)   {}", self.faults_right)?;
        writeln!(f, "drills without a violation         {}", self.drills_right)
    }
}

/// Plays these drills on all cores. Prints each violation with the command that replays it, and then
/// the scores. With `has_script`, it also prints all steps and messages.
///
/// # Errors
///
/// If `out` cannot be written.
///
/// # Panics
///
/// If a simulation panics.
pub fn run(
    drills: impl Iterator<Item = Drill> + Send,
    has_script: bool,
    out: &mut impl Write,
) -> io::Result<Scores> {
    let mut scores = Scores::default();
    for_each_played(drills, Drill::play, |drill, outcome| {
        scores.add(&outcome);
        if outcome.violations.is_empty() && !has_script {
            return Ok(());
        }
        writeln!(out, "{}\n  replay: {}", drill.company, drill.replay())?;
        if has_script {
            return outcome.script.iter().try_for_each(|line| writeln!(out, "  {line}"));
        }
        outcome.violations.iter().try_for_each(|found| writeln!(out, "  {:4} s {found}", found.at))
    })?;
    write!(out, "{scores}")?;
    Ok(scores)
}
