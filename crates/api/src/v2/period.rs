//! Reads the times and periods in a request.

use std::time::Duration;

use canary_core::Wall;
use canary_history::{Minute, when};

use super::response::ApiError;

/// The longest period of one request. A store rarely has more. A month has one more hour if the
/// clocks are set back in it.
const PERIOD_MAX: Duration = Duration::from_secs((31 * 24 + 1) * 3600);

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

/// A period from the query. Without a begin, it has the length `default`. Without an end, it ends
/// now.
pub(crate) fn period_of(
    from: Option<&str>,
    to: Option<&str>,
    default: Duration,
    now: Wall,
) -> Result<(Wall, Wall), ApiError> {
    let refused = |why: String| ApiError::bad_request(why);
    let (from, to) =
        when::parse_period(from, to, default, now).map_err(|error| refused(error.to_string()))?;
    if to.back(PERIOD_MAX) > from {
        return Err(refused(
            "a period can be at most 31 days long; request a shorter one".to_owned(),
        ));
    }
    Ok((from, to))
}
