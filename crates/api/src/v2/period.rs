//! Reads the times and periods in a request.

use std::time::Duration;

use canary_core::Wall;
use canary_history::{Minute, when};

use super::response::ApiError;

/// The most days of a request that needs the minutes of a path, and of any other.
const PATH_DAYS_MAX: u64 = 31;
const DAYS_MAX: u64 = 400;

/// A time or a period from the query, which must not be in the future.
pub(crate) fn time_of(text: &str, now: Wall) -> Result<Wall, ApiError> {
    let refused = |why: String| ApiError::bad_request(why);
    let at = when::parse(text, now).map_err(|error| refused(error.to_string()))?;
    if Minute::of(at) > Minute::of(now) {
        return Err(refused(format!("{} UTC is in the future", when::date_time(at))));
    }
    // Clocks differ a little, but the rest of this minute is not measured yet.
    Ok(at.min(now))
}

/// A period from the query, of up to a month. Without a begin, it has the length `default`. Without
/// an end, it ends now.
pub(crate) fn period_of(
    from: Option<&str>,
    to: Option<&str>,
    default: Duration,
    now: Wall,
) -> Result<(Wall, Wall), ApiError> {
    parsed(from, to, default, now).and_then(|period| limited(period, PATH_DAYS_MAX))
}

/// The same for up to 13 months.
pub(crate) fn long_period_of(
    from: Option<&str>,
    to: Option<&str>,
    default: Duration,
    now: Wall,
) -> Result<(Wall, Wall), ApiError> {
    parsed(from, to, default, now).and_then(|period| limited(period, DAYS_MAX))
}

fn parsed(
    from: Option<&str>,
    to: Option<&str>,
    default: Duration,
    now: Wall,
) -> Result<(Wall, Wall), ApiError> {
    when::parse_period(from, to, default, now).map_err(|why| ApiError::bad_request(why.to_string()))
}

fn limited((from, to): (Wall, Wall), days: u64) -> Result<(Wall, Wall), ApiError> {
    // A month has one more hour if the clocks are set back in it.
    if to.since(from) > Duration::from_secs((days * 24 + 1) * 3600) {
        let detail = format!("a period can be at most {days} days long; request a shorter one");
        return Err(ApiError::bad_request(detail));
    }
    Ok((from, to))
}
