//! Several days of the week, such as `Saturday, Sunday` or `Mon-Fri`.

use jiff::civil::Weekday;

use crate::when::read::weekday;

/// Whether it has each day, starting with Monday.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Weekdays([bool; 7]);

impl Weekdays {
    /// Reads days and ranges of days, in lower case and without commas.
    pub(super) fn read(words: &[&str]) -> Option<Self> {
        let text = words.join(" ").replace('-', " to ");
        let mut words = text.split_whitespace().filter(|word| *word != "and").peekable();
        let mut days = Self::default();
        while let Some(word) = words.next() {
            let first = read_one(word)?;
            let last = match words.next_if_eq(&"to") {
                Some(_) => read_one(words.next()?).filter(|last| *last != first)?,
                None => first,
            };
            for day in first.cycle_forward().take_while(|day| *day != last).chain([last]) {
                days.0[index(day)] = true;
            }
        }
        (days != Self::default()).then_some(days)
    }

    pub(super) fn include(self, day: Weekday) -> bool {
        self.0[index(day)]
    }

    /// The most days from one of them to the next.
    pub(super) fn gap_max(self) -> u64 {
        let two_weeks = [self.0, self.0].concat();
        let days_off = two_weeks.split(|is_included| *is_included).map(<[bool]>::len);
        days_off.max().unwrap_or_default() as u64 + 1
    }
}

/// A day such as `sun`, `sunday` or `sundays`.
pub(super) fn read_one(word: &str) -> Option<Weekday> {
    weekday(word.strip_suffix("days").unwrap_or(word))
}

fn index(day: Weekday) -> usize {
    day.to_monday_zero_offset().unsigned_abs().into()
}
