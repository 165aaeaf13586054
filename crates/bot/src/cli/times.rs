//! Lets people type a time without quotes.

use std::ffi::OsString;

use canary_history::when;

/// Joins the words of a time that was typed without quotes, as in `--at yesterday 10:42`.
pub(super) fn with_whole_times(mut arguments: Vec<OsString>) -> Vec<OsString> {
    /// As in `Sat 26 Dec 2026 06:20:01 PM CET`.
    const WORDS_MAX: usize = 7;
    let mut flag = 0;
    while let Some(argument) = arguments.get(flag) {
        flag += 1;
        if !["--at", "--from", "--to", "--since", "--until", "--month"]
            .iter()
            .any(|name| argument == name)
        {
            continue;
        }
        let words = arguments[flag..].iter().map_while(|word| word.to_str());
        let words: Vec<_> = words.take(WORDS_MAX).collect();
        // A node that is called `1` would pass for an offset. `date` writes the year last.
        let is_whole = |count: &usize| {
            let is_number = words[count - 1].bytes().all(|byte| byte.is_ascii_digit());
            let time = words[..*count].join(" ");
            let is_date = !when::has_time_of_day(&time);
            (!is_number || *count > 4 || is_date) && when::is_time(&time)
        };
        if let Some(count) = (2..=words.len()).rev().find(is_whole) {
            let time = words[..count].join(" ");
            arguments.splice(flag..flag + count, [time.into()]);
        }
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_no_quotes() {
        for (typed, read) in [
            ("--at yesterday 10:42 --json", "--at|yesterday 10:42|--json"),
            (
                "--from 90 min ago --to 2026-12-21 10:42 UTC",
                "--from|90 min ago|--to|2026-12-21 10:42 UTC",
            ),
            ("--at Sat Dec 26 18:20:01 UTC 2026 a", "--at|Sat Dec 26 18:20:01 UTC 2026|a"),
            ("--from 10:40 10:45 Europe/Berlin a b", "--from|10:40 10:45 Europe/Berlin|a|b"),
            ("--month November 2026 a", "--month|November 2026|a"),
            ("--from Saturday 10 pm mon", "--from|Saturday 10 pm|mon"),
            ("--from 2pm 1 2", "--from|2pm|1|2"),
            ("--from yesterday 2pm 1 2", "--from|yesterday 2pm|1|2"),
            ("--from 10:42 1 2", "--from|10:42|1|2"),
            ("--from yesterday db-1 --to", "--from|yesterday|db-1|--to"),
        ] {
            let arguments = with_whole_times(typed.split(' ').map(OsString::from).collect());
            assert_eq!(arguments, read.split('|').collect::<Vec<_>>());
        }
    }
}
