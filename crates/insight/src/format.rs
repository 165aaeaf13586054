//! Formats times, durations, percentages and lists for people. Other crates use these too, so that the same
//! value looks the same in a notification, a command and a report.

use std::f64::consts::SQRT_2;
use std::fmt::Display;
use std::time::{Duration, UNIX_EPOCH};

use canary_core::Wall;
use canary_core::limits::PING_TIMEOUT;

use crate::model::limits::NAMES_LISTED;

/// Enough for one lost packet among ten billion.
const DECIMALS_MAX: usize = 8;
/// A time that is at least this far away has its date.
const UNDATED_MAX: Duration = Duration::from_secs(20 * 3600);
const DAY_MILLIS: u64 = 24 * 3600 * 1000;
/// A peer may send any time. This is the last one that can be formatted, the end of the year 9999.
const MILLIS_MAX: u64 = 253_402_300_799_999;

/// A text without characters that could disturb a terminal.
pub fn printable(text: &str) -> String {
    text.chars().filter(|c| !canary_core::joiners::is_unprintable(*c)).collect()
}

/// A time of day in UTC, with the date if `now` is far away.
pub fn clock(at: Wall, now: Wall) -> String {
    format!("{}:{:02} UTC", minute(at, now), shown_millis(at) / 1000 % 60)
}

/// The same without seconds and time zone.
pub(crate) fn minute(at: Wall, now: Wall) -> String {
    let minutes = shown_millis(at) % DAY_MILLIS / 60_000;
    let time = format!("{:02}:{:02}", minutes / 60, minutes % 60);
    if now.since(at).max(at.since(now)) < UNDATED_MAX {
        return time;
    }
    let instant = UNIX_EPOCH + Duration::from_millis(shown_millis(at));
    let timestamp = humantime::format_rfc3339_seconds(instant).to_string();
    format!("{} {time}", &timestamp[.."YYYY-MM-DD".len()])
}

/// A time of day in UTC with tenths of a second.
pub(crate) fn exact_clock(at: Wall) -> String {
    let tenths = at.unix_millis() % 1000 / 100;
    format!("{}:{:02}.{tenths} UTC", minute(at, at), shown_millis(at) / 1000 % 60)
}

/// A time with its date, even if it is today.
pub(crate) fn dated(at: Wall) -> String {
    clock(at, Wall::from_unix_millis(0))
}

fn shown_millis(at: Wall) -> u64 {
    at.unix_millis().min(MILLIS_MAX)
}

/// A duration in words: `4 s`, `12 min`, `3 h 5 min`.
pub fn length(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, 0) => format!("{minutes} min"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, 0, _) => format!("{hours} h"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

/// The time between two others in words. It agrees with the seconds that are shown of both.
pub fn lasted(from: Wall, to: Wall) -> String {
    length(Duration::from_secs(
        (to.unix_millis() / 1_000).saturating_sub(from.unix_millis() / 1_000),
    ))
}

/// The same for a sentence, such as `53 seconds` or `2 minutes 5 seconds`.
pub fn lasted_in_words(from: Wall, to: Wall) -> String {
    let total = (to.unix_millis() / 1_000).saturating_sub(from.unix_millis() / 1_000) as usize;
    let days = (total / 86_400, "day");
    let hours = (total / 3600 % 24, "hour");
    let minutes = (total / 60 % 60, "minute");
    let seconds = (total % 60, "second");
    let units = [days, hours, minutes, seconds].into_iter();
    let largest = units.skip_while(|(number, _)| *number == 0).take(2);
    let words = largest.filter(|(number, _)| *number > 0).map(|(number, unit)| count(number, unit));
    let text = Vec::from_iter(words).join(" ");
    if text.is_empty() { "less than a second".to_owned() } else { text }
}

/// A duration in words, for seconds that may have a fraction.
pub fn downtime(seconds: f64) -> String {
    if seconds > 0.0 && seconds < 1.0 {
        return "less than 1 s".to_owned();
    }
    length(Duration::try_from_secs_f64(seconds.round()).unwrap_or_default())
}

/// A duration for people, in its largest unit, such as `1 h`.
pub fn rounded_length(time: Duration) -> String {
    let seconds = time.as_secs_f64();
    let units = [(86_400.0, "days"), (3600.0, "h"), (60.0, "min"), (1.0, "s")];
    let fits = units.into_iter().find(|(unit, _)| seconds.round() >= *unit);
    let (unit, name) = fits.unwrap_or((1.0, "s"));
    let number = (seconds / unit).round();
    if number == 1.0 && name == "days" { "1 day".to_owned() } else { format!("{number} {name}") }
}

/// An age in a suitable unit, without fractions.
pub fn age(seconds: f64) -> String {
    match seconds {
        s if s < 90.0 => format!("{s:.0} s"),
        s if s < 5_400.0 => format!("{:.0} min", s / 60.0),
        s if s < 172_800.0 => format!("{:.0} h", s / 3_600.0),
        s => format!("{:.0} d", s / 86_400.0),
    }
}

/// Seconds with one decimal, such as `1.5 s`.
pub fn seconds(length: Duration) -> String {
    format!("{:.1} s", length.as_secs_f64())
}

/// What a ping that counts as lost really shows. Its reply may still have come later.
pub fn no_ping_reply() -> String {
    format!("no reply within {}", seconds(PING_TIMEOUT))
}

/// A time in a suitable unit, with three digits.
pub fn latency(seconds: f64) -> String {
    match seconds {
        s if s >= 10.0 => format!("{s:.1} s"),
        s if s >= 1.0 => format!("{s:.2} s"),
        s if s >= 0.1 => format!("{:.0} ms", s * 1e3),
        s if s >= 0.01 => format!("{:.1} ms", s * 1e3),
        s if s >= 0.0001 => format!("{:.2} ms", s * 1e3),
        s => format!("{:.0} µs", s * 1e6),
    }
}

/// Rounds a latency to two digits, or to whole milliseconds, so that a sentence does not change with
/// every measurement.
pub fn rounded_latency(latency: Duration) -> String {
    let millis = latency.as_secs_f64() * 1000.0;
    if millis < 1.0 {
        return "less than 1 ms".to_owned();
    }
    let step = 10_f64.powf(millis.log10().floor() - 1.0).max(1.0);
    format!("{} ms", (millis / step).round() * step)
}

/// A label as it appears in a sentence, such as `zone a` for `zone=a`.
pub fn label(label: &str) -> String {
    label.replacen('=', " ", 1)
}

/// A number of percent with a fixed number of decimals, such as `8.0%`.
pub fn percent(number: f64, decimals: usize) -> String {
    format!("{number:.decimals$}%")
}

/// A number of percent that is already rounded.
pub(crate) fn rounded_percent(number: impl Display) -> String {
    format!("{number}%")
}

/// A share with so many decimals. Only the whole is 100%, and a tiny share gets more decimals.
pub fn share(ratio: f64, mut decimals: usize) -> String {
    if ratio > 0.0 {
        decimals = decimals.max((-(ratio * 100.0).log10()).ceil() as usize).min(DECIMALS_MAX);
    }
    let below = 100.0 - 0.1_f64.powi(decimals as i32);
    percent(if ratio < 1.0 { (ratio * 100.0).min(below) } else { 100.0 }, decimals)
}

/// A measured rate, such as packet loss, as precise as its sample supports. `events` is how many
/// packets were lost, or how many requests failed. Only an exact 0 or 1 shows as 0% or 100%.
pub fn rate(ratio: f64, events: f64) -> String {
    rounded_rate(ratio, events, f64::round)
}

/// Like [`rate`], but a range such as `6% to 11%` while there are few `events`. It spans at most a
/// factor of two, because a wider one would tell nobody anything.
pub(crate) fn rate_or_range(ratio: f64, events: f64) -> String {
    /// From here on, a rate is within a fifth of the truth 19 times out of 20.
    const EVENTS_MIN: f64 = 100.0;
    if events >= EVENTS_MIN || ratio <= 0.0 {
        return rate(ratio, events);
    }
    let factor = (2.0 * ((1.0 - ratio) / events.max(1.0)).sqrt()).exp().min(SQRT_2);
    let decimals = (-(ratio * 100.0 / 2.0).log10().floor()).clamp(0.0, DECIMALS_MAX as f64);
    let steps = ratio * 100.0 * 10_f64.powf(decimals);
    let low = (steps / factor).round().max(1.0);
    let high = (steps * factor).round().min(2.0 * low);
    let [low, high] = [low, high].map(|steps| (steps / 10_f64.powf(decimals)).min(99.0));
    if low >= high {
        return rate(ratio, events);
    }
    format!("{} to {}", rounded_percent(low), rounded_percent(high))
}

/// `round` turns a number of steps into a whole one.
fn rounded_rate(ratio: f64, events: f64, round: fn(f64) -> f64) -> String {
    if ratio <= 0.0 || ratio >= 1.0 {
        return percent(ratio.clamp(0.0, 1.0) * 100.0, 0);
    }
    // Near 100%, it's the successes that are rare and that limit the precision.
    let rare = ratio.min(1.0 - ratio) * 100.0;
    let rare_events = (events * rare / (ratio * 100.0)).max(1.0);
    // The width of the 95% confidence interval.
    let uncertainty = 4.0 * rare / rare_events.sqrt();
    let first_digit = 10_f64.powf(rare.log10().floor());
    let step = if rare >= 20.0 && uncertainty >= 10.0 {
        5.0
    } else if rare >= 10.0 || uncertainty < first_digit {
        first_digit / 10.0
    } else {
        first_digit
    };
    let decimals = (-step.log10().round()).clamp(0.0, DECIMALS_MAX as f64) as usize;
    let step = if step == 5.0 { step } else { 0.1_f64.powi(decimals as i32) };
    let rounded = round(ratio * 100.0 / step) * step;
    let digits = format!("{:.decimals$}", rounded.clamp(step, 100.0 - step));
    if decimals == 0 {
        return rounded_percent(digits);
    }
    rounded_percent(digits.trim_end_matches('0').trim_end_matches('.'))
}

/// A rate that stands beside the counts it comes from, so that readers can check the arithmetic.
pub fn exact_rate(events: u64, all: u64) -> String {
    rate(events as f64 / all.max(1) as f64, f64::INFINITY)
}

/// A share of time, such as availability. The closer it is to 0% or 100%, the more decimals it has.
/// It's rounded down, so that a missed availability target never looks met.
pub fn share_of_time(ratio: f64) -> String {
    // 0.999 is a hair less than that in binary.
    rounded_rate(ratio, f64::INFINITY, |steps| (steps + 1e-6).floor())
}

/// A share in a cell of the matrix, without the percent sign. Only none at all shows as 0.
pub fn cell_share(ratio: f64) -> String {
    if ratio > 0.0 && ratio < 0.001 { "<0.1".to_owned() } else { format!("{:.1}", ratio * 100.0) }
}

/// A number with two significant digits.
pub(crate) fn two_digits(number: f64) -> String {
    let decimals = (1.0 - number.log10().floor()).clamp(0.0, 4.0) as usize;
    format!("{number:.decimals$}")
}

/// The first step whose `difference` from a value is the smallest.
pub(crate) fn nearest(steps: &[f64], difference: impl Fn(f64) -> f64) -> f64 {
    let steps = steps.iter().copied();
    let nearest = steps.min_by(|a, b| difference(*a).abs().total_cmp(&difference(*b).abs()));
    nearest.unwrap_or_default()
}

/// The first three names, and how many more there are.
pub fn list(names: impl IntoIterator<Item: ToString>) -> String {
    list_up_to(NAMES_LISTED, names)
}

/// The first `max` names, and how many more there are.
pub fn list_up_to(max: usize, names: impl IntoIterator<Item: ToString>) -> String {
    let mut names = names.into_iter();
    let shown: Vec<_> = names.by_ref().take(max).map(|name| name.to_string()).collect();
    list_and_more(&shown, names.count())
}

/// Some names as a list in a sentence, with the number of those that are left out.
pub(crate) fn list_and_more(shown: &[String], more: usize) -> String {
    match (shown, more) {
        ([others @ .., last], 0) if !others.is_empty() => {
            format!("{} and {last}", others.join(", "))
        }
        (_, 0) => shown.concat(),
        _ => format!("{} and {more} more", shown.join(", ")),
    }
}

/// A number with a noun, such as `2 nodes`.
pub fn count(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

/// The form of a word that fits a number.
pub fn inflect(number: usize, one: &'static str, many: &'static str) -> &'static str {
    if number == 1 { one } else { many }
}

/// A number with a comma between its thousands.
pub(crate) fn grouped(number: u64) -> String {
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), number % 1000),
    }
}

/// The same text with a capital first letter. It must not begin with a name.
pub fn capitalized(mut text: String) -> String {
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_as_precise_as_its_sample() {
        for (ratio, events, text) in [
            (0.0, 0.0, "0%"),
            (1.0, 7.0, "100%"),
            (0.0812, 30.0, "8%"),
            (0.0812, 5000.0, "8.1%"),
            (0.144, 20.0, "14%"),
            (0.48, 20.0, "50%"),
            (0.48, 5000.0, "48%"),
            (0.004_4, 5.0, "0.4%"),
            (0.000_001_2, 1.0, "0.0001%"),
            (0.999_6, 2500.0, "99.96%"),
            (0.96, 24.0, "96%"),
        ] {
            assert_eq!(rate(ratio, events), text, "{ratio} from {events} events");
        }
    }

    #[test]
    fn availability_is_never_rounded_up_to_a_target() {
        let shown = [0.999, 0.998_96, 0.999_896, 0.895, 0.044_44].map(share_of_time);
        assert_eq!(shown, ["99.9%", "99.89%", "99.989%", "89%", "4.4%"]);
    }

    #[test]
    fn a_list_reads_like_a_sentence() {
        let names = ["a", "b", "c", "d", "e"];
        let lists = [0, 1, 2, 3, 5].map(|length| list(&names[..length]));
        assert_eq!(lists, ["", "a", "a and b", "a, b and c", "a, b, c and 2 more"]);
    }

    #[test]
    fn latencies_have_three_digits() {
        let spelled = [12.34, 1.234, 0.1234, 0.01234, 0.001234, 0.0001234, 0.00001234].map(latency);
        assert_eq!(
            spelled,
            ["12.3 s", "1.23 s", "123 ms", "12.3 ms", "1.23 ms", "0.12 ms", "12 µs"]
        );
    }
}
