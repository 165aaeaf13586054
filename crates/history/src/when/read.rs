//! Reads the parts of a written time: its day, its time of day and its time zone.

use std::ops::Range;

use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::{Offset, TimeZone};
use jiff::{Span, Timestamp, ToSpan as _};

const SECOND: i64 = 1_000;
const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const DAY: i64 = 24 * HOUR;

/// A time with an offset looks like a range across midnight if that has at most this length.
const NIGHT_RANGE_MAX: i64 = 8 * HOUR;

const MONTHS: &str =
    "january february march april may june july august september october november december";
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";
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
const SHARED_ABBREVIATIONS: [(&str, &str); 3] = [
    ("cst", "America/Chicago or Asia/Shanghai"),
    ("ist", "Asia/Kolkata, Europe/Dublin or Asia/Jerusalem"),
    ("ast", "America/Halifax or Asia/Riyadh"),
];
/// The offsets in minutes that time zones have, besides whole hours.
const ODD_OFFSETS: [i64; 13] = [-570, -210, -150, 210, 270, 330, 345, 390, 525, 570, 630, 765, 825];

/// The day of a written time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Day {
    /// None is written.
    #[default]
    Any,
    /// So many months and milliseconds before now. Grafana rounds it to a unit, as in `now-1d/d`.
    Ago(i64, i64, Option<char>),
    /// Milliseconds since 1970.
    Unix(i64),
    /// So many days before today.
    Back(i64),
    /// A day of the week: any, or with 1 the first one after today, and with -1 the last one before.
    Weekday(Weekday, Option<i32>),
    /// A year, a month and a day. Without a year it is the latest such date, and without a day the
    /// whole month.
    Date(Option<i16>, i8, Option<i8>),
}

/// A time as it was written.
#[derive(Clone, Debug, Default)]
pub(super) struct Written {
    pub(super) day: Day,
    /// Milliseconds since midnight.
    time: Option<i64>,
    zone: Option<TimeZone>,
    /// Whether the zone holds for the other end of a period, too.
    is_zone_shared: bool,
    /// The day of the week that stands before a date.
    weekday: Option<Weekday>,
    /// If its offset may also be the end of a range, the length of that range.
    pub(super) range: Option<i64>,
    /// If a part of it has several meanings, how to write each of them.
    pub(super) meanings: Option<String>,
}

impl Written {
    pub(super) fn is_time_of_day(&self) -> bool {
        self.day == Day::Any
    }

    pub(super) fn is_end_of_day(&self) -> bool {
        self.time == Some(DAY)
    }

    /// Whether its offset may also be the end of a range that people would write in this form.
    pub(super) fn looks_like_range(&self) -> bool {
        self.range.is_some_and(|length| length > 0 || length + DAY <= NIGHT_RANGE_MAX)
    }

    /// After how long it comes again, if it does.
    pub(super) fn cycle(&self) -> Option<i64> {
        match self.day {
            Day::Any => Some(DAY),
            Day::Weekday(_, None) => Some(7 * DAY),
            Day::Date(None, ..) => Some(365 * DAY),
            _ => None,
        }
    }

    /// The written date and time of day of a result. They differ from the clock if that skips them.
    fn civil(&self, at: i64) -> Option<DateTime> {
        let shown = self.zone().to_datetime(Timestamp::from_millisecond(at).ok()?);
        let of_day = shown.time().duration_since(Time::midnight()).as_millis() as i64;
        let skipped = self.time.map_or(0, |time| (of_day - time).rem_euclid(DAY));
        shown.checked_sub(skipped.milliseconds()).ok()
    }

    /// Both meanings of a result, if the clocks skip or repeat its time of day.
    pub(super) fn at_clock_change(&self, at: i64) -> Option<[i64; 2]> {
        let times = self.zone().to_ambiguous_timestamp(self.time.and(self.civil(at))?);
        let both = [times.earlier().ok()?, times.later().ok()?];
        times.is_ambiguous().then(|| both.map(Timestamp::as_millisecond))
    }

    /// The date of a result, if it is not on the written day of the week.
    pub(super) fn on_other_weekday(&self, at: i64, is_end: bool) -> Option<Date> {
        let is_next_day = self.is_end_of_day() || is_end && self.time.is_none();
        let (weekday, date) = (self.weekday?, self.date_at(at - i64::from(is_next_day))?);
        (date.weekday() != weekday).then_some(date)
    }

    /// Gives the named time zone of one end of a period to the other one, if that has none.
    pub(super) fn share_zone(&mut self, other: &mut Self) {
        let shared = [&*self, &*other].into_iter().find(|end| end.is_zone_shared);
        let zone = shared.and_then(|end| end.zone.clone());
        self.zone = self.zone.take().or(zone.clone());
        other.zone = other.zone.take().or(zone);
    }

    fn zone(&self) -> TimeZone {
        self.zone.clone().unwrap_or(TimeZone::UTC)
    }

    fn date_at(&self, millis: i64) -> Option<Date> {
        Some(self.zone().to_datetime(Timestamp::from_millisecond(millis).ok()?).date())
    }

    pub(super) fn is_same_day(&self, one: i64, other: i64) -> bool {
        self.date_at(one) == self.date_at(other)
    }

    /// The time of day on a date, or its midnight.
    fn on(&self, date: Date, time: i64) -> Option<i64> {
        // The offset is that of the time, also on a day on which it changes.
        let civil = date.to_datetime(Time::midnight()).checked_add(time.milliseconds()).ok()?;
        let at = self.zone().to_timestamp(civil).ok()?.as_millisecond();
        (at >= 0).then_some(at)
    }

    /// When it comes, if it is a time of day within the next hour.
    pub(super) fn soon(&self, now: i64) -> Option<i64> {
        let next = self.span(now.checked_add(HOUR)?).filter(|_| self.is_time_of_day())?.start;
        (next > now).then_some(next)
    }

    /// Its time: a whole day or month, or an empty range for a point in time.
    pub(super) fn span(&self, now: i64) -> Option<Range<i64>> {
        let point = |at: i64| (at >= 0).then_some(at..at);
        let whole = |first: Date, length: Span| match self.time {
            Some(time) => point(self.on(first, time)?),
            None => Some(self.on(first, 0)?..self.on(first.checked_add(length).ok()?, 0)?),
        };
        let today = || self.date_at(now);
        let length = if matches!(self.day, Day::Date(_, _, None)) { 1.month() } else { 1.day() };
        let latest = |date: Date, step: Span| match whole(date, length)? {
            span if span.start <= now => Some(span),
            _ => whole(date.checked_sub(step).ok()?, length),
        };
        match self.day {
            Day::Any if self.is_end_of_day() => point(self.on(today()?, 0)?),
            Day::Any => latest(today()?, 1.day()),
            Day::Unix(at) => point(at),
            Day::Back(days) => whole(today()?.checked_sub(days.days()).ok()?, 1.day()),
            Day::Weekday(weekday, None) => {
                latest(today()?.tomorrow().ok()?.nth_weekday(-1, weekday).ok()?, 1.week())
            }
            Day::Weekday(weekday, Some(nth)) => {
                whole(today()?.nth_weekday(nth, weekday).ok()?, length)
            }
            Day::Date(None, month, day) => {
                latest(Date::new(today()?.year(), month, day.unwrap_or(1)).ok()?, 1.year())
            }
            Day::Date(Some(year), month, day) => {
                whole(Date::new(year, month, day.unwrap_or(1)).ok()?, length)
            }
            Day::Ago(months, millis, unit) => {
                let earlier = today()?.checked_sub(Span::new().try_months(months).ok()?).ok()?;
                let days = today()?.duration_since(earlier).as_hours() / 24;
                let at = now.checked_sub(millis)?.checked_sub(days * DAY)?;
                let date = self.date_at(at)?;
                let since_monday = date.weekday().to_monday_zero_offset().days();
                let rounded =
                    |unit: i64| (at >= 0).then(|| at / unit * unit..(at / unit + 1) * unit);
                match unit {
                    None => point(at),
                    Some('m') => rounded(MINUTE),
                    Some('h') => rounded(HOUR),
                    Some('d') => whole(date, 1.day()),
                    Some('w') => whole(date.checked_sub(since_monday).ok()?, 1.week()),
                    Some('M') => whole(date.first_of_month(), 1.month()),
                    Some(_) => None,
                }
            }
        }
    }
}

/// Reads a time, or a range of two.
pub(super) fn read(text: &str) -> Option<(Written, Option<Written>)> {
    typed(text).or_else(|| {
        // The other forms of ISO 8601 and RFC 9557. With a space, `0900-1000` may be a range.
        let exact = Some(text.trim()).filter(|text| !text.contains(' '))?;
        let day = Day::Unix(exact.parse::<Timestamp>().ok()?.as_millisecond());
        Some((Written { day, ..Written::default() }, None))
    })
}

fn typed(text: &str) -> Option<(Written, Option<Written>)> {
    let text = Some(text.trim().trim_matches(['"', '[', ']'])).filter(|text| text.len() <= 200)?;
    let range = |first: &str, last: &str| {
        // In `2:15-3:15pm`, the first time may be in either half of the day.
        let halves = [first, last].map(str::to_ascii_lowercase);
        if halves[1].contains("pm") && !["am", "pm"].iter().any(|half| halves[0].contains(half)) {
            return None;
        }
        let (mut first, mut last) = (one(first)?, one(last)?);
        (first.is_zone_shared, last.is_zone_shared) = (first.zone.is_some(), last.zone.is_some());
        first.share_zone(&mut last);
        Some((first, Some(last)))
    };
    if let Some((first, last)) = ["..", " to ", "–"].iter().find_map(|word| text.split_once(word))
    {
        return range(first, last);
    }
    one(text).map(|time| (time, None)).or_else(|| {
        // The first time ends with its minutes or seconds.
        let places = text.match_indices(['-', ' ']).map(|(place, _)| place);
        let mut halves = places.map(|place| (&text[..place], &text[place + 1..]));
        halves.find_map(|(first, last)| {
            let is_clock = |half: &str| {
                words(half).iter().any(|word| word.contains(':')) && !half.trim().starts_with('-')
            };
            range(first, last).filter(|_| is_clock(first) && is_clock(last))
        })
    })
}

/// The words of a time in lower case. Each time of day has a colon.
pub(super) fn words(text: &str) -> Vec<String> {
    let mut lower = text.to_ascii_lowercase().replace(", ", " ");
    lower = lower.replace("a.m.", "am").replace("p.m.", "pm");
    if is_exact(text) {
        lower = lower.replacen('t', " ", 1);
    }
    let mut words: Vec<String> = Vec::new();
    // Go adds the reading of its monotonic clock.
    for word in lower.split_whitespace().filter(|word| !word.starts_with("m=") && *word != "at") {
        let (hour, half) = word.split_at_checked(word.len().saturating_sub(2)).unwrap_or_default();
        let is_half = half == "am" || half == "pm";
        match (word, words.last_mut()) {
            // With a day, it may be its begin or its end.
            ("midnight", None) if lower.trim() == word => words.push("00:00".to_owned()),
            ("noon", _) => words.push("12:00".to_owned()),
            ("am" | "pm", Some(hour)) if part(hour, 12).is_some() => *hour += &format!(":00{half}"),
            _ if is_half && part(hour, 12).is_some() => words.push(format!("{hour}:00{half}")),
            _ => words.push(word.to_owned()),
        }
    }
    words
}

/// Whether a `T` stands between the date and the time, as in RFC 3339.
fn is_exact(text: &str) -> bool {
    matches!(text.as_bytes().get(9..11), Some([b'0'..=b'9', b't' | b'T']))
        && text.starts_with(|c: char| c.is_ascii_digit())
}

fn one(text: &str) -> Option<Written> {
    let text = text.trim();
    let mut written = Written::default();
    if let Some(day) = relative(text, &mut written.meanings) {
        return Some(Written { day, ..written });
    }
    let words = words(text);
    let mut words: Vec<_> = words.iter().map(String::as_str).collect();
    if let Some((word, zone)) = words.last().and_then(|word| Some((*word, named_zone(word)?))) {
        (written.zone, written.is_zone_shared) = (Some(zone), word.len() > 1);
        words.pop();
    }
    // Go writes the offset before the abbreviation.
    let shared = SHARED_ABBREVIATIONS.iter().find(|(name, _)| words.contains(name));
    if let Some((name, zones)) = shared.filter(|_| !text.contains(" +") && !text.contains(" -")) {
        words.retain(|word| word != name);
        written.meanings = Some(format!("write {zones} in place of {}", name.to_uppercase()));
    }
    if let Some(place) = words.iter().position(|word| word.contains(':')) {
        let word = words.remove(place);
        let digits = word.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
        let (time, joined) = word.split_at(digits.unwrap_or(word.len()));
        let mut after = words.split_off(place);
        after.splice(..0, Some(joined).filter(|joined| !joined.is_empty()));
        let mut of_day = time_of_day(time)?;
        if let ["am" | "pm", ..] = after[..] {
            let half = if after.remove(0) == "pm" { 12 * HOUR } else { 0 };
            of_day = (HOUR..13 * HOUR).contains(&of_day).then_some(of_day % (12 * HOUR) + half)?;
        }
        written.time = Some(of_day);
        // `date` writes the year last, after the time zone.
        let has_month = words.iter().any(|word| number_of(MONTHS, word).is_some());
        let has_year = words.iter().any(|word| year(word).is_some());
        words.extend(after.pop_if(|word| has_month && !has_year && year(word).is_some()));
        // Shorter words may be the names of nodes that follow in a command.
        let is_day =
            |word: &mut &str| word.ends_with("day") || ["tomorrow", "tonight"].contains(word);
        words.extend(after.pop_if(is_day));
        if words.is_empty() && matches!(day(&after, &mut None), Some(Day::Date(_, _, Some(_)))) {
            words.append(&mut after);
        }
        match after[..] {
            [] => {}
            [word] if named_zone(word).is_some() => written.zone = named_zone(word),
            // Go repeats the offset if the time zone has no name.
            [word] | [word, _]
                if after.len() == 1 || word.len() == 5 && !after[1].contains(':') =>
            {
                let minutes = offset(word)?;
                let is_real = minutes % 60 == 0 && (-12..=14).contains(&(minutes / 60))
                    || ODD_OFFSETS.contains(&minutes);
                // A query has a space in place of a plus sign.
                let may_be_end = !is_exact(text) && word.contains(':') && !word.starts_with('+');
                if may_be_end && (!is_real || minutes == 0) {
                    return None;
                }
                let is_apart = joined.is_empty() && word.starts_with('-');
                let length = minutes.abs() * MINUTE - of_day;
                // Programs write a date, seconds and an offset.
                let is_typed = time.len() <= 5 || words.is_empty();
                written.range = (may_be_end && !is_apart && is_typed).then_some(length);
                written.zone =
                    Some(TimeZone::fixed(Offset::from_seconds(minutes as i32 * 60).ok()?));
                written.is_zone_shared = false;
            }
            _ => return None,
        }
    }
    if words.len() > 1 && weekday(words[0]).is_some() {
        written.weekday = weekday(words.remove(0));
    }
    if words == ["tonight"] {
        match written.time? / HOUR {
            // The small hours of a night belong to the next day.
            0..6 => words.clear(),
            hour @ 6..12 => {
                written.meanings = Some(format!("write {hour}pm, or tomorrow {hour}am"));
            }
            _ => {}
        }
    }
    written.day = day(&words, &mut written.meanings)
        .filter(|day| *day != Day::Any || written.time.is_some())?;
    Some(written)
}

/// Reads `now`, `-2h`, `90 min ago`, `in 2h`, the forms of Grafana, and the time since 1970.
fn relative(text: &str, meanings: &mut Option<String>) -> Option<Day> {
    let digits = text.strip_prefix('@').unwrap_or(text);
    if digits.len() >= 9 && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        let number: i64 = digits.parse().ok()?;
        // Milliseconds have 13 digits from 2001 to 2286.
        return Some(Day::Unix(if digits.len() >= 12 { number } else { number * SECOND }));
    }
    let lower = text.to_ascii_lowercase();
    match lower.as_str() {
        "this week" => return Some(Day::Ago(0, 0, Some('w'))),
        "last week" => return Some(Day::Ago(0, 7 * DAY, Some('w'))),
        "this month" => return Some(Day::Ago(0, 0, Some('M'))),
        "last month" => return Some(Day::Ago(1, 0, Some('M'))),
        _ => {}
    }
    let recent = lower.strip_prefix("last ").filter(|length| duration(length).is_some());
    let ago = lower.strip_prefix('-').or_else(|| lower.strip_suffix("ago")).or(recent);
    let ahead = lower.strip_prefix('+').or_else(|| lower.strip_prefix("in "));
    if let Some(length) = ago.or(ahead) {
        let sign = if ago.is_some() { 1 } else { -1 };
        if let Some((months, "" | "nth" | "nths")) = length.trim().split_once("mo") {
            return Some(Day::Ago(sign * part(months.trim(), 99)?, 0, None));
        }
        *meanings = minutes_or_months(text);
        return Some(Day::Ago(0, sign * duration(length)?, None));
    }
    let rest = text.get(3..).filter(|_| lower.starts_with("now"))?;
    let (ago, unit) = match rest.split_once('/') {
        Some((ago, unit)) => (ago.trim(), Some(unit.parse().ok()?)),
        None => (rest.trim(), None),
    };
    if let Some(ahead) = ago.strip_prefix('+') {
        return Some(Day::Ago(0, -duration(ahead)?, unit));
    }
    let ago = if ago.is_empty() { "0s" } else { ago.strip_prefix('-')? };
    Some(match ago.strip_suffix('M') {
        Some(months) => Day::Ago(months.parse::<u8>().ok()?.into(), 0, unit),
        None => Day::Ago(0, duration(ago)?, unit),
    })
}

/// Grafana and the settings read `1M` as a month. As the first unit, it may also be a minute.
pub(super) fn minutes_or_months(text: &str) -> Option<String> {
    let text = text.trim().trim_start_matches("in ").trim_start_matches("last ");
    let (number, rest) = text.trim_start_matches(['+', '-']).split_once('M')?;
    let number: f32 = number.trim().parse().ok()?;
    // It is the first letter of a word.
    if rest.trim_end_matches("ago").starts_with(char::is_alphabetic) {
        return None;
    }
    Some(format!("write {number}min for minutes, or {number}mo for months"))
}

fn day(words: &[&str], meanings: &mut Option<String>) -> Option<Day> {
    let small = |text: &str, max| part(text, max).and_then(|number| i8::try_from(number).ok());
    let named = |words: &[&str]| {
        let month = words.iter().find_map(|word| number_of(MONTHS, word))?;
        let ordinal = |word: &str| {
            let number = [".", "st", "nd", "rd", "th"].iter().find_map(|of| word.strip_suffix(of));
            small(number.unwrap_or(word), 31)
        };
        let day = words.iter().find_map(|word| ordinal(word));
        let year = words.iter().find_map(|word| year(word));
        let parts = 1 + usize::from(day.is_some()) + usize::from(year.is_some());
        (parts == words.len()).then_some(Day::Date(year, month, day))
    };
    match words {
        [] => Some(Day::Any),
        ["today" | "tonight"] => Some(Day::Back(0)),
        ["yesterday"] => Some(Day::Back(1)),
        ["tomorrow"] => Some(Day::Back(-1)),
        ["next", name] => Some(Day::Weekday(weekday(name)?, Some(1))),
        ["last", name] => Some(Day::Weekday(weekday(name)?, Some(-1))),
        [name] | ["this", name] if weekday(name).is_some() => {
            Some(Day::Weekday(weekday(name)?, None))
        }
        [date] if date.contains(char::is_alphabetic) => named(&Vec::from_iter(date.split('-'))),
        [date] => {
            let parts: Vec<_> = date.split(['-', '/', '.']).collect();
            let (year, month, day) = match (year(parts[0]), &parts[..]) {
                (Some(year), [_, month]) => {
                    return Some(Day::Date(Some(year), small(month, 12)?, None));
                }
                (Some(year), [_, month, day]) => (year, small(month, 12)?, small(day, 31)?),
                (None, [one, other, last]) => {
                    let (year, one, other) = (year(last)?, small(one, 31)?, small(other, 31)?);
                    // With dots, the day is first.
                    let has_dots = date.contains('.');
                    if !has_dots && one != other && one.max(other) <= 12 {
                        *meanings = Some(format!(
                            "write {year}-{one:02}-{other:02} or {year}-{other:02}-{one:02}"
                        ));
                    }
                    if has_dots || one > 12 { (year, other, one) } else { (year, one, other) }
                }
                _ => return None,
            };
            Some(Day::Date(Some(year), month, Some(day)))
        }
        _ => named(words),
    }
}

/// The number of a month or a weekday, from its name or the first letters of it.
fn number_of(names: &str, word: &str) -> Option<i8> {
    let place = names.split(' ').position(|name| word.len() >= 3 && name.starts_with(word))?;
    Some(place as i8 + 1)
}

fn weekday(word: &str) -> Option<Weekday> {
    Weekday::from_monday_one_offset(number_of(WEEKDAYS, word)?).ok()
}

fn year(text: &str) -> Option<i16> {
    text.parse().ok().filter(|year| text.len() == 4 && *year >= 1970)
}

fn named_zone(word: &str) -> Option<TimeZone> {
    let is_it = |(_, names): &&(i8, &str)| names.split(' ').any(|name| name == word);
    match ABBREVIATIONS.iter().find(is_it) {
        Some((hours, _)) => Some(TimeZone::fixed(Offset::constant(*hours))),
        None if word.contains('/') => jiff::tz::TimeZoneDatabase::bundled().get(word).ok(),
        None => {
            let hours = word.strip_prefix("utc").or_else(|| word.strip_prefix("gmt"))?;
            let minutes = offset(hours).filter(|_| hours.starts_with(['+', '-']))?;
            Some(TimeZone::fixed(Offset::from_seconds(minutes as i32 * 60).ok()?))
        }
    }
}

/// An offset such as `+01:00`, `-0500` or `+01`, in minutes.
fn offset(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (hours, minutes) = digits
        .split_once(':')
        .unwrap_or_else(|| digits.split_at_checked(2).unwrap_or((digits, "")));
    let minutes = part(hours, 23)? * 60 + if minutes.is_empty() { 0 } else { part(minutes, 59)? };
    Some(if text.starts_with('-') { -minutes } else { minutes })
}

/// A duration such as `2h`, `1h30m`, `1h30`, `1.5h`, `90 min`, `an hour` or `pt2h`.
pub(super) fn duration(text: &str) -> Option<i64> {
    let text = text.trim().trim_start_matches("pt");
    let text = match (text.split_once(' '), text.split_once('h')) {
        (Some(("a" | "an", unit)), _) => format!("1{unit}"),
        (_, Some((_, minutes))) if part(minutes, 59).is_some() => format!("{text}m"),
        _ => text.to_owned(),
    };
    let text: String = text.split_whitespace().collect();
    let (mut rest, mut sum) = (text.as_str(), 0_i64);
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.').filter(|len| *len > 0)?;
        let (number, after) = rest.split_at(digits);
        let letters = after.find(|c: char| c.is_ascii_digit()).unwrap_or(after.len());
        let (unit, after) = after.split_at(letters);
        let unit = match unit {
            "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
            "m" | "min" | "mins" | "minute" | "minutes" => MINUTE,
            "h" | "hr" | "hrs" | "hour" | "hours" => HOUR,
            "d" | "day" | "days" => DAY,
            "w" | "week" | "weeks" => 7 * DAY,
            _ => return None,
        };
        let millis = number.parse::<f64>().ok()? * unit as f64;
        sum = sum.checked_add((millis < i64::MAX as f64).then_some(millis.round() as i64)?)?;
        rest = after;
    }
    (!text.is_empty()).then_some(sum)
}

fn time_of_day(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes) = (part(parts.next()?, 24)?, part(parts.next()?, 59)?);
    let (seconds, fraction) = match parts.next() {
        None => (0, 0),
        Some(seconds) => {
            let (seconds, fraction) = seconds.split_once(['.', ',']).unwrap_or((seconds, "0"));
            if fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
                return None;
            }
            let millis: String = fraction.chars().chain("00".chars()).take(3).collect();
            // RFC 3339 allows the leap second 60.
            (part(seconds, 60)?, millis.parse::<i64>().ok()?)
        }
    };
    let time = hours * HOUR + minutes * MINUTE + seconds * SECOND + fraction;
    // The end of a day may be written as 24:00.
    (hours < 24 || time == DAY).then_some(time)
}

/// One or two digits.
fn part(text: &str, max: i64) -> Option<i64> {
    let is_number = (1..=2).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|number| is_number && *number <= max)
}
