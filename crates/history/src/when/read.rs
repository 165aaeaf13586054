//! Parses a written time, or a range of two, into its day, time of day and time zone.

mod clock;
mod date;
mod relative;
mod zone;

use jiff::Timestamp;

use self::clock::two_digits;
pub(super) use self::clock::{duration, time_of_day};
pub(super) use self::date::weekday;
pub(super) use self::relative::{is_offset, minutes_or_months};
pub(super) use self::zone::named as named_zone;
use super::written::{Day, HOUR, MINUTE, Written};

/// Reads a time, or a range of two.
pub(super) fn read(text: &str) -> Option<(Written, Option<Written>)> {
    time_or_range(text).or_else(|| {
        // The other forms of ISO 8601 and RFC 9557. With a space, `0900-1000` may be a range.
        let exact = Some(text.trim()).filter(|text| !text.contains(' '))?;
        let day = Day::Unix(exact.parse::<Timestamp>().ok()?.as_millisecond());
        Some((Written { day, ..Written::default() }, None))
    })
}

fn time_or_range(text: &str) -> Option<(Written, Option<Written>)> {
    let text = Some(text.trim().trim_matches(['"', '[', ']'])).filter(|text| text.len() <= 200)?;
    if let Some((first, last)) = ["..", " to ", "–"].iter().find_map(|word| text.split_once(word))
    {
        return range(first, last);
    }
    if let Some(time) = single_time(text) {
        return Some((time, None));
    }
    // A hyphen or a space only separates two times if each has a time of day.
    for (index, _) in text.match_indices(['-', ' ']) {
        let (first, last) = (&text[..index], &text[index + 1..]);
        if has_clock(first)
            && has_clock(last)
            && let Some(range) = range(first, last)
        {
            return Some(range);
        }
    }
    None
}

fn has_clock(text: &str) -> bool {
    words(text).iter().any(|word| word.contains(':')) && !text.trim().starts_with('-')
}

fn range(first: &str, last: &str) -> Option<(Written, Option<Written>)> {
    // In `2:15-3:15pm`, the first time may be in either half of the day.
    let [start, end] = [first, last].map(str::to_ascii_lowercase);
    if end.contains("pm") && !start.contains("am") && !start.contains("pm") {
        return None;
    }
    let (mut first, mut last) = (single_time(first)?, single_time(last)?);
    first.is_zone_shared = first.zone.is_some();
    last.is_zone_shared = last.zone.is_some();
    first.share_zone(&mut last);
    Some((first, Some(last)))
}

fn single_time(text: &str) -> Option<Written> {
    let text = text.trim();
    let mut written = Written::default();
    if let Some(day) = relative::parse(text, &mut written.meanings) {
        return Some(Written { day, ..written });
    }
    let words = words(text);
    let mut parser = Parser { text, words: words.iter().map(String::as_str).collect(), written };
    parser.take_zone_name();
    if let Some(index) = parser.words.iter().position(|word| word.contains(':')) {
        parser.take_time_of_day(index)?;
    }
    parser.into_written()
}

/// Takes the zone and the time of day out of the words of one time. What remains is the day.
struct Parser<'a> {
    text: &'a str,
    words: Vec<&'a str>,
    written: Written,
}

impl<'a> Parser<'a> {
    fn take_zone_name(&mut self) {
        if let Some(word) = self.words.last()
            && let Some(zone) = zone::named(word)
        {
            self.written.zone = Some(zone);
            self.written.is_zone_shared = word.len() > 1;
            self.words.pop();
        }
        // Go writes an offset before the abbreviation, which removes the ambiguity.
        let has_offset = self.text.contains(" +") || self.text.contains(" -");
        let ambiguous =
            zone::AMBIGUOUS_ABBREVIATIONS.iter().find(|(name, _)| self.words.contains(name));
        if let Some((name, zones)) = ambiguous.filter(|_| !has_offset) {
            self.words.retain(|word| word != name);
            self.written.meanings =
                Some(format!("write {zones} in place of {}", name.to_uppercase()));
        }
    }

    /// Takes the time of day at `index`, and the `am`, `pm`, zone or offset that follows it.
    fn take_time_of_day(&mut self, index: usize) -> Option<()> {
        let word = self.words.remove(index);
        let digits_end = word.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
        let (digits, suffix) = word.split_at(digits_end.unwrap_or(word.len()));
        let mut after = self.words.split_off(index);
        if !suffix.is_empty() {
            after.insert(0, suffix);
        }
        let mut time = time_of_day(digits)?;
        if let ["am" | "pm", ..] = after[..] {
            let half = if after.remove(0) == "pm" { 12 * HOUR } else { 0 };
            time = (HOUR..13 * HOUR).contains(&time).then_some(time % (12 * HOUR) + half)?;
        }
        self.written.time = Some(time);
        self.keep_trailing_date(&mut after);
        match after[..] {
            [] => {}
            [word] if zone::named(word).is_some() => self.written.zone = zone::named(word),
            [offset] => self.set_offset(offset, digits, suffix)?,
            // Go follows the offset with the zone's name, or repeats it if the zone has none.
            [offset, name] if offset.len() == 5 && !name.contains(':') => {
                self.set_offset(offset, digits, suffix)?;
            }
            _ => return None,
        }
        Some(())
    }

    /// Moves the parts of a date that come `after` the time of day back among the day's words.
    fn keep_trailing_date(&mut self, after: &mut Vec<&'a str>) {
        // `date` writes the year last, after the time zone.
        let has_month = self.words.iter().any(|word| date::month(word).is_some());
        let has_year = self.words.iter().any(|word| date::year(word).is_some());
        if has_month && !has_year {
            self.words.extend(after.pop_if(|word| date::year(word).is_some()));
        }
        // Abbreviated weekdays don't count: they may be node names that follow in a command.
        let day =
            after.pop_if(|word| word.ends_with("day") || matches!(*word, "tomorrow" | "tonight"));
        self.words.extend(day);
        if self.words.is_empty()
            && matches!(date::parse(after, &mut None), Some(Day::Date { day: Some(_), .. }))
        {
            self.words.append(after);
        }
    }

    /// Sets a numeric offset, and notes if it could also be the end of a range, as in `09:00-10:00`.
    /// `digits` is the time of day as written, and `suffix` is whatever was attached to it.
    fn set_offset(&mut self, offset: &str, digits: &str, suffix: &str) -> Option<()> {
        let minutes = zone::offset_minutes(offset)?;
        // A query string has a space in place of a plus sign.
        let may_be_end =
            !is_rfc_3339(self.text) && offset.contains(':') && !offset.starts_with('+');
        if may_be_end && (!zone::is_in_use(minutes) || minutes == 0) {
            return None;
        }
        let is_separate = suffix.is_empty() && offset.starts_with('-');
        // Programs write a date, seconds and an offset.
        let is_handwritten = digits.len() <= 5 || self.words.is_empty();
        if may_be_end && !is_separate && is_handwritten {
            self.written.range = Some(minutes.abs() * MINUTE - self.written.time?);
        }
        self.written.zone = Some(zone::fixed(minutes)?);
        self.written.is_zone_shared = false;
        Some(())
    }

    /// Parses the remaining words as the day.
    fn into_written(self) -> Option<Written> {
        let Self { mut words, mut written, .. } = self;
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
        written.day = date::parse(&words, &mut written.meanings)
            .filter(|day| *day != Day::Any || written.time.is_some())?;
        Some(written)
    }
}

/// The words of a time in lower case. Each time of day has a colon.
pub(super) fn words(text: &str) -> Vec<String> {
    let mut lower = text.to_ascii_lowercase().replace(", ", " ");
    lower = lower.replace("a.m.", "am").replace("p.m.", "pm");
    if is_rfc_3339(text) {
        lower = lower.replacen('t', " ", 1);
    }
    let mut words: Vec<String> = Vec::new();
    // Go adds the reading of its monotonic clock.
    for word in lower.split_whitespace().filter(|word| !word.starts_with("m=") && *word != "at") {
        let (hour, half) = word.split_at_checked(word.len().saturating_sub(2)).unwrap_or_default();
        let is_half = half == "am" || half == "pm";
        match (word, words.last_mut()) {
            // Next to a day, midnight could mean its start or its end.
            ("midnight", None) if lower.trim() == word => words.push("00:00".to_owned()),
            ("noon", _) => words.push("12:00".to_owned()),
            ("am" | "pm", Some(hour)) if two_digits(hour, 12).is_some() => {
                *hour += &format!(":00{half}");
            }
            _ if is_half && two_digits(hour, 12).is_some() => {
                words.push(format!("{hour}:00{half}"));
            }
            _ => words.push(word.to_owned()),
        }
    }
    words
}

/// Whether a `T` stands between the date and the time, as in RFC 3339.
fn is_rfc_3339(text: &str) -> bool {
    matches!(text.as_bytes().get(9..11), Some([b'0'..=b'9', b't' | b'T']))
        && text.starts_with(|c: char| c.is_ascii_digit())
}
