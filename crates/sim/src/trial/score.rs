//! A score: how the numbers of one key become a figure, and its goal.

use super::tally::Tally;

/// One row of a table of scores.
#[derive(Clone, Debug)]
pub struct Score {
    /// The key of its numbers in a [`Tally`].
    pub key: String,
    /// Its name for people.
    pub text: String,
    /// How its numbers are summed up.
    pub form: Form,
    /// `None` if it only informs.
    pub goal: Option<Goal>,
}

/// A way to sum up numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The per cent of them that are 1.
    Share,
    /// Their sum.
    Count,
    /// Their average.
    Mean,
    /// They are seconds. The figure is the time within which nine of ten fall.
    Seconds,
    /// They are seconds. The figure is their sum in hours.
    Hours,
    /// They are thousandths of this unit. The figure is the largest one.
    Thousandths(&'static str),
}

/// The limit of a figure, in the unit of its form.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Goal {
    /// Higher is better.
    AtLeast(f64),
    /// Lower is better.
    AtMost(f64),
}

impl Score {
    pub(crate) fn new(key: &str, form: Form, text: &str) -> Self {
        Self { key: key.to_owned(), text: text.to_owned(), form, goal: None }
    }

    pub(crate) fn at_least(self, limit: f64) -> Self {
        Self { goal: Some(Goal::AtLeast(limit)), ..self }
    }

    pub(crate) fn at_most(self, limit: f64) -> Self {
        Self { goal: Some(Goal::AtMost(limit)), ..self }
    }

    /// The same score for one variant of a mesh.
    pub(crate) fn of_variant(self, key: &str, text: &str) -> Self {
        Self { key: format!("{key}.{}", self.key), text: format!("{text}: {}", self.text), ..self }
    }

    /// Whether it has a figure. A count with a goal also has one if nothing was counted.
    pub(crate) fn applies_to(&self, tally: &Tally) -> bool {
        !tally.numbers(&self.key).is_empty() || (self.form == Form::Count && self.goal.is_some())
    }

    pub(crate) fn value(&self, tally: &Tally) -> f64 {
        let numbers = tally.numbers(&self.key);
        let sum = tally.sum(&self.key) as f64;
        let mean = sum / numbers.len().max(1) as f64;
        match self.form {
            Form::Share => 100.0 * mean,
            Form::Count => sum,
            Form::Mean => mean,
            Form::Seconds => quantile(numbers, 9) as f64,
            Form::Hours => sum / 3600.0,
            Form::Thousandths(_) => quantile(numbers, 10) as f64 / 1000.0,
        }
    }

    /// Whether the figure is within its goal, or has none.
    pub fn is_reached(&self, tally: &Tally) -> bool {
        match self.goal {
            Some(Goal::AtLeast(limit)) => self.value(tally) >= limit,
            Some(Goal::AtMost(limit)) => self.value(tally) <= limit,
            None => true,
        }
    }

    pub(crate) fn value_text(&self, tally: &Tally) -> String {
        let numbers = tally.numbers(&self.key);
        let value = self.value(tally);
        match self.form {
            Form::Count => format!("{value}"),
            _ if numbers.is_empty() => "-".to_owned(),
            Form::Share => format!("{value:.1}%, {} of {}", tally.sum(&self.key), numbers.len()),
            Form::Mean => format!("{value:.2}"),
            Form::Seconds if numbers.len() == 1 => format!("{value} s"),
            Form::Seconds => format!("{} s, p90 {value} s", quantile(numbers, 5)),
            Form::Hours => format!("{value:.1} h"),
            Form::Thousandths(unit) => format!("{value:.1} {unit}"),
        }
    }

    pub(crate) fn goal_text(&self) -> Option<String> {
        let unit = match self.form {
            Form::Share => "%".to_owned(),
            Form::Seconds => " s".to_owned(),
            Form::Thousandths(unit) => format!(" {unit}"),
            Form::Count | Form::Mean | Form::Hours => String::new(),
        };
        Some(match self.goal? {
            Goal::AtLeast(100.0) => "all".to_owned(),
            Goal::AtLeast(limit) => format!("at least {limit}{unit}"),
            Goal::AtMost(0.0) => "none".to_owned(),
            Goal::AtMost(limit) => format!("at most {limit}{unit}"),
        })
    }
}

/// The number below which so many tenths of all lie.
fn quantile(numbers: &[u64], tenths: usize) -> u64 {
    let mut sorted = numbers.to_vec();
    sorted.sort_unstable();
    sorted.get(sorted.len() * tenths / 10).or(sorted.last()).copied().unwrap_or_default()
}
