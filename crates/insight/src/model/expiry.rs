//! How long before its end a certificate is reported. Certificates are usually renewed when a third
//! of their lifetime is left, so a short-lived one is reported later.

use std::time::Duration;

use crate::model::limits::{EXPIRY_CRITICAL, EXPIRY_WARNING};

/// A warning begins in the last quarter of the lifetime at the earliest. The renewal is late then.
const WARNING_DIVISOR: u32 = 4;
/// It becomes critical in the last quarter of that quarter at the earliest.
const CRITICAL_DIVISOR: u32 = 16;

/// The remaining validity from which a certificate is reported.
pub fn warning(lifetime: Option<Duration>) -> Duration {
    lifetime.map_or(EXPIRY_WARNING, |lifetime| EXPIRY_WARNING.min(lifetime / WARNING_DIVISOR))
}

/// The remaining validity from which that is critical.
pub(crate) fn critical(lifetime: Option<Duration>) -> Duration {
    lifetime.map_or(EXPIRY_CRITICAL, |lifetime| EXPIRY_CRITICAL.min(lifetime / CRITICAL_DIVISOR))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_lived_certificate_is_reported_late_and_a_normal_one_two_weeks_ahead() {
        let hours = |hours: u64| Duration::from_secs(hours * 3600);
        for (days, expected) in [(None, (336, 24)), (Some(90), (336, 24)), (Some(6), (36, 9))] {
            let lifetime = days.map(|days| hours(days * 24));
            let limits = (warning(lifetime), critical(lifetime));
            assert_eq!(limits, (hours(expected.0), hours(expected.1)));
        }
    }
}
