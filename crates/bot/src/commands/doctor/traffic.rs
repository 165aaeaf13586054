//! Says how much traffic the running bot causes.

use std::io::{self, Write};

use canary_queries::json::Traffic;

use super::FindingWriter;

const MONTH_SECONDS: f64 = 30.0 * 86_400.0;
/// Before that, the start of the bot is a large part of its traffic.
const COUNTED_SECONDS_MIN: f64 = 60.0;

impl<W: Write> FindingWriter<'_, W> {
    pub(super) fn about_traffic(&mut self, traffic: Traffic) -> io::Result<()> {
        self.note("traffic", described(traffic))
    }
}

fn described(Traffic { seconds, within_zone_bytes, between_zones_bytes }: Traffic) -> String {
    if seconds < COUNTED_SECONDS_MIN {
        return "unknown until the bot has run for a minute".to_owned();
    }
    let amount = |bytes: u64| {
        let rate = bytes as f64 / seconds;
        format!("{:.1} kB/s, or {:.1} GB a month", rate / 1e3, rate * MONTH_SECONDS / 1e9)
    };
    let all = amount(within_zone_bytes.saturating_add(between_zones_bytes));
    match between_zones_bytes {
        0 => format!("this bot generates {all}"),
        between => format!("this bot generates {all}; between zones: {}", amount(between)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_traffic_is_given_for_a_second_and_for_a_month() {
        for (seconds, between_zones_bytes, expected) in [
            (10.0, 0, "unknown until the bot has run for a minute"),
            (100.0, 0, "this bot generates 10.0 kB/s, or 25.9 GB a month"),
            (
                100.0,
                2_000_000,
                "this bot generates 30.0 kB/s, or 77.8 GB a month; between zones: 20.0 kB/s, or 51.8 GB a month",
            ),
        ] {
            let traffic = Traffic { seconds, within_zone_bytes: 1_000_000, between_zones_bytes };
            assert_eq!(described(traffic), expected);
        }
    }
}
