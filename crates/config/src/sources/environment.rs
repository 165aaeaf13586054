//! The file with the variables of the service, in the format of `EnvironmentFile` in
//! systemd.exec(5). Only root can read it, so it has the settings that may contain secrets.

use std::ops::Range;

/// The variable with the checks that `init` and `join` add to those of all other sources.
pub const ADDED_CHECKS: &str = "CANARY_ADDED_CHECKS";

/// One `NAME=VALUE`.
pub(super) struct Assignment<'a> {
    pub(super) name: &'a str,
    pub(super) value: String,
    /// Its lines in the text.
    span: Range<usize>,
}

pub(super) fn assignments(text: &str) -> Vec<Assignment<'_>> {
    let (mut all, mut start) = (Vec::new(), 0);
    while let Some(line) = text[start..].split_inclusive('\n').next() {
        let mut end = start + line.len();
        if let Some((name, _)) = line.split_once('=')
            && !name.trim_start().starts_with(['#', ';'])
        {
            let mut rest = text[start + name.len() + 1..].trim_start_matches([' ', '\t']).chars();
            let value = read_value(&mut rest);
            end = text.len() - rest.as_str().len();
            all.push(Assignment { name: name.trim(), value, span: start..end });
        }
        start = end;
    }
    all
}

/// Reads up to the first line end that is neither in quotes nor after a backslash.
fn read_value(rest: &mut std::str::Chars<'_>) -> String {
    let (mut value, mut quote) = (String::new(), None);
    while let Some(c) = rest.next() {
        match (c, quote) {
            ('\n', None) => break,
            ('"' | '\'', None) if value.is_empty() => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            ('\\', None | Some('"')) => value.extend(rest.next().filter(|next| *next != '\n')),
            _ => value.push(c),
        }
    }
    value.trim_end().to_owned()
}

/// The value of a variable for a setting that `is_list` or not. `None` if there are no values.
pub fn variable_value(values: &[String], is_list: bool) -> Option<String> {
    match values {
        [] => None,
        [only] if !is_list || !only.contains(['\'', ',', ';', ' ']) => Some(only.clone()),
        _ => Some(serde_json::json!(values).to_string().replace('\'', "\\u0027")),
    }
}

/// The text with this value for a variable, or without the variable. All other lines stay. `None` if
/// an earlier line would swallow the new one.
pub fn with_variable(text: &str, name: &str, value: Option<&str>) -> Option<String> {
    let mut line = value.map_or_else(String::new, |value| format!("{name}={}\n", quoted(value)));
    let mut new = text.to_owned();
    // The last assignment counts, so the line takes its place.
    for former in assignments(text).into_iter().rev().filter(|former| former.name == name) {
        new.replace_range(former.span, &std::mem::take(&mut line));
    }
    if !line.is_empty() {
        if !new.is_empty() && !new.ends_with('\n') {
            new.push('\n');
        }
        // A backslash joins the next line to its own.
        if new.trim_end_matches(['\r', '\n']).ends_with('\\') {
            new.push('\n');
        }
        new += &line;
    }
    let is_set = assignments(&new).iter().any(|one| one.name == name);
    (is_set == value.is_some()).then_some(new)
}

fn quoted(value: &str) -> String {
    if value.contains('\'') {
        format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
    } else {
        format!("'{value}'")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_is_replaced_however_it_was_written_and_other_lines_stay() {
        for (written, value) in [
            ("A=x y\n", "x y"),
            (" A = 'x y' \r\n", "x y"),
            ("A=\"x\nB=\\\"y\\\"\"\n", "x\nB=\"y\""),
            ("A=x \\\ny\n", "x y"),
            ("A=first\nA=it's\n", "it's"),
        ] {
            let text = format!("# A=it's\n{written}B=1");
            let all = assignments(&text);
            assert_eq!(all[all.len() - 2].value, value, "{written:?}");
            let new = with_variable(&text, "A", Some("z"));
            assert_eq!(new.unwrap(), "# A=it's\nA='z'\nB=1");
            assert_eq!(with_variable(&text, "A", None).unwrap(), "# A=it's\nB=1");
        }
        let list = variable_value(&["it's".to_owned(), "b".to_owned()], true);
        let new = with_variable("B=1", "A", list.as_deref());
        assert_eq!(new.unwrap(), "B=1\nA='[\"it\\u0027s\",\"b\"]'\n");
    }

    #[test]
    fn a_single_value_reads_back_as_it_was_given_whatever_the_file_ends_with() {
        for text in ["", "B=1", "B=1\\", "B=1\\\n", "# a note \\\n"] {
            for url in ["http://a/?msg=OK,fine", "http://a/it's \"so\"\\;"] {
                let value = variable_value(&[url.to_owned()], false);
                let new = with_variable(text, "A", value.as_deref()).unwrap();
                let last = assignments(&new).pop().unwrap();
                assert_eq!((last.name, &*last.value), ("A", url), "{new:?}");
            }
        }
    }

    #[test]
    fn nothing_is_added_after_a_quote_that_is_never_closed() {
        assert_eq!(with_variable("B=\"1\n", "A", Some("z")), None);
    }
}
