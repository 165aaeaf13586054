//! Periods, and the minutes that they touch.

use std::ops::RangeInclusive;

use canary_core::Wall;
use canary_history::Minute;

/// Up to so many minutes, an answer has the incidents as both nodes saw them. In a longer period,
/// those of the target would take much memory and add little.
pub const BOTH_VIEWS_MAX: u32 = 7 * 24 * 60;

/// The minutes of a period. A period that ends with a full minute does not include the next one.
pub fn minutes((from, to): (Wall, Wall)) -> RangeInclusive<Minute> {
    canary_history::minutes(&(from..to))
}

/// How many minutes a range has.
pub fn count(span: &RangeInclusive<Minute>) -> u32 {
    span.end().0 - span.start().0 + 1
}

/// A period with the minute before it and the one after it. Counts have no time within their minute.
pub fn around((from, to): (Wall, Wall)) -> (Wall, Wall) {
    (Minute::of(from).plus(-1).start(), Minute::of(to).plus(2).start())
}
