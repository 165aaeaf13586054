//! Parses durations as people write them.

use std::time::Duration;

/// `humantime` panics on a sum of exactly 2^64 seconds, which this many digits can't reach.
const DIGITS_MAX: usize = 13;

/// A duration such as `2h`, `1h30m`, `1.5h` or `90 min`.
pub fn parse_duration(text: &str) -> Option<Duration> {
    if text.bytes().filter(u8::is_ascii_digit).count() > DIGITS_MAX {
        return None;
    }
    humantime::parse_duration(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_that_overflows_is_refused() {
        assert_eq!(parse_duration("1h 30m"), Some(Duration::from_secs(5400)));
        assert_eq!(parse_duration("18446744073709551615s 1000ms"), None);
    }
}
