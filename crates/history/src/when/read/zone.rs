//! Parses time zones and UTC offsets.

use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

use super::clock::two_digits;

/// Abbreviations of time zones, by their offset in hours.
const ABBREVIATIONS: [(i8, &str); 17] = [
    (-10, "hst"),
    (-9, "akst"),
    (-8, "pst akdt"),
    (-7, "pdt mst"),
    (-6, "mdt"),
    (-5, "est cdt"),
    (-4, "edt"),
    (0, "utc gmt z wet"),
    (1, "cet west bst"),
    (2, "cest eet sast"),
    (3, "eest msk"),
    (8, "hkt sgt awst"),
    (9, "jst kst"),
    (10, "aest"),
    (11, "aedt"),
    (12, "nzst"),
    (13, "nzdt"),
];
/// Abbreviations that stand for several time zones.
pub(super) const AMBIGUOUS_ABBREVIATIONS: [(&str, &str); 3] = [
    ("cst", "America/Chicago or Asia/Shanghai"),
    ("ist", "Asia/Kolkata, Europe/Dublin or Asia/Jerusalem"),
    ("ast", "America/Halifax or Asia/Riyadh"),
];
/// The offsets in minutes that time zones have, besides whole hours.
const ODD_OFFSETS: [i64; 13] = [-570, -210, -150, 210, 270, 330, 345, 390, 525, 570, 630, 765, 825];

/// A zone such as `cet`, `europe/berlin` or `utc+2`.
pub(in crate::when) fn named(word: &str) -> Option<TimeZone> {
    for (hours, names) in ABBREVIATIONS {
        if names.split(' ').any(|name| name == word) {
            return fixed(i64::from(hours) * 60);
        }
    }
    if word.contains('/') {
        return TimeZoneDatabase::bundled().get(word).ok();
    }
    let offset = word.strip_prefix("utc").or_else(|| word.strip_prefix("gmt"))?;
    fixed(offset_minutes(offset).filter(|_| offset.starts_with(['+', '-']))?)
}

pub(super) fn fixed(minutes: i64) -> Option<TimeZone> {
    Some(TimeZone::fixed(Offset::from_seconds(minutes as i32 * 60).ok()?))
}

/// Whether any time zone has this offset.
pub(super) fn is_in_use(minutes: i64) -> bool {
    minutes % 60 == 0 && (-12..=14).contains(&(minutes / 60)) || ODD_OFFSETS.contains(&minutes)
}

/// An offset such as `+01:00`, `-0500` or `+01`, in minutes.
pub(super) fn offset_minutes(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (hours, minutes) = digits
        .split_once(':')
        .unwrap_or_else(|| digits.split_at_checked(2).unwrap_or((digits, "")));
    let minutes =
        two_digits(hours, 23)? * 60 + if minutes.is_empty() { 0 } else { two_digits(minutes, 59)? };
    Some(if text.starts_with('-') { -minutes } else { minutes })
}
