//! Limits log lines that repeat to one per minute, and counts the omitted ones.

use std::time::Duration;

use crate::util::time::Time;

/// How often a line that repeats is logged.
const PAUSE: Duration = Duration::from_secs(60);

/// Allows one log line per minute.
#[derive(Debug, Default)]
pub struct LogThrottle {
    next_at: Time,
    omitted: u64,
}

impl LogThrottle {
    /// Allows the first line at once.
    pub const fn new() -> Self {
        Self { next_at: Time::ZERO, omitted: 0 }
    }

    /// Returns how many lines were omitted since the last one. `None` if this line has to be
    /// omitted as well.
    pub fn allows(&mut self, now: Time) -> Option<u64> {
        if now < self.next_at {
            self.omitted += 1;
            return None;
        }
        self.next_at = now + PAUSE;
        Some(std::mem::take(&mut self.omitted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_a_minute_passes_with_the_number_of_omitted_ones() {
        let mut throttle = LogThrottle::new();
        let at = |second| Time::ZERO + Duration::from_secs(second);
        assert_eq!(throttle.allows(at(0)), Some(0));
        assert!((0..30).all(|second| throttle.allows(at(second)).is_none()));
        assert_eq!(throttle.allows(at(60)), Some(30));
    }
}
