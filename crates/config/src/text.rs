//! Removes characters around a value, and splits a text with several values. The rules are the same
//! for flags, variables and files.

use canary_net::definition::has_login;
use canary_node::CheckSetting;
use toml::de::DeValue;

use crate::flags::ValueKind;

/// Where a text comes from. Some texts mean something else in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SourceKind {
    Flag,
    Variable,
    File,
    /// An entry of a list in a file.
    FileEntry,
}

/// A value without white space, line ends and byte-order marks around it.
pub fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}'))
}

/// The same without quotes around the value. Env files and YAML blocks keep such quotes.
pub fn unquoted(text: &str) -> &str {
    let text = trimmed(text);
    let inner = |(open, close): (char, char)| {
        let inner = text.strip_prefix(open)?.strip_suffix(close)?;
        // In "a","b" each value has its own quotes.
        (!inner.contains([open, close])).then(|| trimmed(inner))
    };
    [('"', '"'), ('\'', '\''), ('“', '”'), ('„', '“')].into_iter().find_map(inner).unwrap_or(text)
}

/// Splits a text into the entries of a list.
///
/// Commas, semicolons, white space and line ends separate entries, but only if one entry is
/// complete and another one begins: `zone=Frankfurt am Main` is one label.
/// Rules are separated only by commas and line ends.
pub(crate) fn entries(kind: ValueKind, text: &str, source: SourceKind) -> Vec<String> {
    // As in 0.5.0, the brackets are a part of a token.
    if kind != ValueKind::Token
        && let Some(list) = list(text)
    {
        return list.iter().flat_map(|text| entries(kind, text, SourceKind::FileEntry)).collect();
    }
    // 0.5.0 treats the quotes as a part of a token, and all bots of a mesh may have such a
    // token. That doesn't apply to quotes around a whole variable.
    let without = if kind == ValueKind::Token { trimmed } else { unquoted };
    let text = if source == SourceKind::Variable { unquoted(text) } else { without(text) };
    // The parts of a split password would be quoted in errors.
    if matches!(kind, ValueKind::Other(_)) && has_login(text) {
        return vec![text.to_owned()];
    }
    let parts: Vec<&str> = match source {
        SourceKind::Flag | SourceKind::Variable
            if !matches!(kind, ValueKind::Url | ValueKind::Check) =>
        {
            text.split(',').collect()
        }
        _ => vec![text],
    };
    // This is a single entry already. The value of a label may contain any character.
    let is_query =
        text.contains("://") && text.contains('?') && !text.contains(char::is_whitespace);
    let is_whole = source == SourceKind::FileEntry
        && (is_query || matches!(kind, ValueKind::Label | ValueKind::Path));
    let entries = parts.into_iter().flat_map(|part| match kind {
        // Any other character may belong to a token, see `TokenSource`.
        ValueKind::Token => part.lines().map(trimmed).collect(),
        // A rule may contain white space.
        ValueKind::Rule => part.split([',', '\n', '\r']).collect(),
        _ if is_whole => vec![part],
        kind => separated(part, |entry, rest| is_next(kind, entry, rest)),
    });
    let entry = |entry: &str| match without(entry).split_once('=') {
        Some((key, value)) if kind == ValueKind::Label => {
            format!("{}={}", unquoted(key), unquoted(value))
        }
        _ => without(entry).to_owned(),
    };
    entries.map(entry).filter(|entry| !entry.is_empty()).collect()
}

/// The texts of a TOML or JSON list. Templates write such lists into variables and flags.
fn list(text: &str) -> Option<Vec<String>> {
    let text = unquoted(text);
    let value = text.starts_with('[').then(|| DeValue::parse(text).ok())??;
    let texts = value.get_ref().as_array()?.iter().map(|item| item.get_ref().as_str());
    texts.map(|text| text.map(str::to_owned)).collect()
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || matches!(c, ',' | ';' | '\u{feff}' | '\u{200b}')
}

/// Splits a text at each position at which `is_next` returns true. Its arguments are the entry
/// before the position with the separators after it, and the rest of the text.
fn separated(text: &str, is_next: impl Fn(&str, &str) -> bool) -> Vec<&str> {
    let (mut entries, mut start, mut at) = (Vec::new(), 0, 0);
    for part in text.split_inclusive(is_separator) {
        let entry = text[start..at].trim_matches(is_separator);
        let rest = &text[at..];
        if !entry.is_empty() && !rest.starts_with(is_separator) && is_next(&text[start..at], rest) {
            entries.push(entry);
            start = at;
        }
        at += part.len();
    }
    entries.push(text[start..].trim_matches(is_separator));
    entries
}

/// Whether an entry is complete, and the rest of the text begins with another one.
fn is_next(kind: ValueKind, written: &str, rest: &str) -> bool {
    let entry = written.trim_matches(is_separator);
    let next = rest.split(is_separator).next().unwrap_or_default();
    match kind {
        ValueKind::Label => has_key(entry) && has_key(rest),
        ValueKind::Network => !entry.ends_with('=') && !rest.starts_with('='),
        ValueKind::Pair => entry.contains('/') && next.contains('/'),
        // A URL or an option may contain commas and semicolons.
        ValueKind::Url | ValueKind::Check if entry.contains("://") || entry.contains('#') => {
            let next = next.trim_matches(['"', '\'']).to_ascii_lowercase();
            let is_in_query = || !written.ends_with(char::is_whitespace) && entry.contains('?');
            next == "host" && !is_in_query() || CheckSetting::has_scheme(&next)
        }
        // A path may contain white space and commas.
        ValueKind::Path => {
            let is_certificate = |path: &str| {
                let path = path.trim_matches(['"', '\'']);
                [".pem", ".crt", ".cer"].iter().any(|end| path.ends_with(end))
            };
            is_certificate(entry) && (next.starts_with('/') || is_certificate(next))
        }
        _ => true,
    }
}

/// Whether a text begins with the key of a label and `=`.
fn has_key(text: &str) -> bool {
    let text = text.trim_start_matches(['"', '\'']);
    let is_key = |c: char| c.is_ascii_alphanumeric() || "_-./".contains(c);
    let rest = text.trim_start_matches(is_key);
    rest.len() < text.len() && rest.trim_start().starts_with('=')
}

/// Whether a text is only a variable, or a placeholder of a template, of systemd or of a manual:
/// `${NAME}`, `{{ name }}`, `%H`, `<name>`.
pub(crate) fn is_unreplaced(text: &str) -> bool {
    variable(text) == Some(text)
        || (text.starts_with('<') && text.ends_with('>'))
        || (text.contains("{{") && text.contains("}}"))
        || ["%H", "%i", "%l"].iter().any(|specifier| text.ends_with(specifier))
}

/// The first `$NAME`, `${NAME}` or `$(NAME)` in a text.
pub(crate) fn variable(text: &str) -> Option<&str> {
    let start = text.find('$')?;
    let found = &text[start..];
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let inner = found[1..].trim_start_matches(['{', '(']);
    let name = inner.len() - inner.trim_start_matches(is_name).len();
    if name == 0 || inner.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let end = found.len() - inner.len() + name;
    let closed = found[end..].starts_with(['}', ')']) && end - name > 1;
    Some(&found[..end + usize::from(closed)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spaces_and_quotes_around_a_value_are_removed() {
        for text in [
            "owl",
            " owl\t",
            "\u{feff}owl\r\n",
            "\u{a0}owl\u{a0}",
            "\"owl\"",
            "'owl' \r",
            "“ owl ”",
        ] {
            assert_eq!(unquoted(text), "owl", "{text:?}");
        }
        for text in ["o wl", "owl's", "\"", "\"a\",\"b\""] {
            assert_eq!(unquoted(text), text);
        }
    }

    #[test]
    fn one_text_holds_a_list_in_every_source() {
        let cases: &[(ValueKind, &str, &[&str])] = &[
            (ValueKind::Other("HOST:PORT"), "a:1,b:2", &["a:1", "b:2"]),
            (ValueKind::Other("HOST:PORT"), "a:1 b:2", &["a:1", "b:2"]),
            (ValueKind::Other("HOST:PORT"), " a:1 ;\r\n b:2 ,", &["a:1", "b:2"]),
            (ValueKind::Other("HOST:PORT"), "\"a:1\" \"b:2\"", &["a:1", "b:2"]),
            (ValueKind::Other("HOST:PORT"), "", &[]),
            (ValueKind::Label, "zone=a,rack=r1", &["zone=a", "rack=r1"]),
            (ValueKind::Label, "zone=a rack=r1;row=2", &["zone=a", "rack=r1", "row=2"]),
            (ValueKind::Label, "zone = a rack = \"r1\"", &["zone=a", "rack=r1"]),
            (ValueKind::Label, "'zone=a' 'rack=r1'", &["zone=a", "rack=r1"]),
            (
                ValueKind::Label,
                "zone=Frankfurt am Main rack=r1",
                &["zone=Frankfurt am Main", "rack=r1"],
            ),
            (ValueKind::Pair, "a/b c/d", &["a/b", "c/d"]),
            (ValueKind::Pair, "my owl/my duck", &["my owl/my duck"]),
            (ValueKind::Path, "/a.pem /b.pem", &["/a.pem", "/b.pem"]),
            (ValueKind::Path, "a.pem b.pem", &["a.pem", "b.pem"]),
            (ValueKind::Path, "/my certificates/ca.pem", &["/my certificates/ca.pem"]),
            (ValueKind::Other("ADDRESS[/BITS]"), "10.0.0.0/8\n::1", &["10.0.0.0/8", "::1"]),
            (ValueKind::Other("HOST:PORT"), "[\"a:1\", \"b:2\"]", &["a:1", "b:2"]),
            (ValueKind::Other("HOST:PORT"), "['[::1]:1',\n'b:2',]", &["[::1]:1", "b:2"]),
            (ValueKind::Other("HOST:PORT"), "[::1]:1,[::2]:2", &["[::1]:1", "[::2]:2"]),
            (ValueKind::Label, "[\"city=Bonn, Germany\"]", &["city=Bonn, Germany"]),
            (ValueKind::Url, "http://a/?b=1,2;3, https://c", &["http://a/?b=1,2;3", "https://c"]),
            (ValueKind::Check, "host,http://a/?b=1,2,dns:c", &["host", "http://a/?b=1,2", "dns:c"]),
            (ValueKind::Check, "http://a/?b=db,host", &["http://a/?b=db,host"]),
            (ValueKind::Check, "http://a/?b=db, host", &["http://a/?b=db", "host"]),
            (ValueKind::Check, "http://a/b,host", &["http://a/b", "host"]),
            (ValueKind::Check, "['http://a/?b=c,http://d']", &["http://a/?b=c,http://d"]),
            (ValueKind::Token, "first\nsecond", &["first", "second"]),
            (ValueKind::Token, "first;second", &["first;second"]),
        ];
        for (kind, text, expected) in cases {
            for source in [SourceKind::Flag, SourceKind::Variable, SourceKind::File] {
                assert_eq!(entries(*kind, text, source), *expected, "{text:?} by {source:?}");
            }
        }
        for source in [SourceKind::Flag, SourceKind::Variable, SourceKind::File] {
            assert_eq!(
                entries(ValueKind::Other("HOST:PORT"), "\"a:1,b:2\"", source),
                ["a:1", "b:2"]
            );
        }
        assert_eq!(entries(ValueKind::Token, "\"a,b\"", SourceKind::Variable), ["a", "b"]);
        // In a file, a comma is a part of these values.
        assert_eq!(
            entries(ValueKind::Label, "city=Bonn, Germany", SourceKind::File),
            ["city=Bonn, Germany"]
        );
        assert_eq!(entries(ValueKind::Path, "/a,b.pem", SourceKind::File), ["/a,b.pem"]);
        for path in ["/tls .d/ca.pem", "/my 'prod' certs/ca.pem"] {
            assert_eq!(entries(ValueKind::Path, path, SourceKind::Flag), [path]);
        }
        let label = "note=was zone=b, row=2";
        assert_eq!(entries(ValueKind::Label, label, SourceKind::FileEntry), [label]);
        assert_eq!(entries(ValueKind::Token, "\"a\",b", SourceKind::Variable), ["\"a\"", "b"]);
        assert_eq!(
            entries(ValueKind::Token, "[\"a\",\"b\"]", SourceKind::Variable),
            ["[\"a\"", "\"b\"]"]
        );
        assert_eq!(entries(ValueKind::Token, "a,b", SourceKind::File), ["a,b"]);
    }

    #[test]
    fn variables_that_were_not_expanded_are_found() {
        for (text, found) in [
            ("$HOSTNAME", "$HOSTNAME"),
            ("a-${NODE}-b", "${NODE}"),
            ("$(NODE_NAME)", "$(NODE_NAME)"),
            ("$HOME/ca.pem", "$HOME"),
        ] {
            assert_eq!(variable(text), Some(found));
        }
        for text in ["owl", "5$", "$ 5", "$5", "${", "a$é"] {
            assert_eq!(variable(text), None, "{text}");
        }
        assert!(is_unreplaced("$TOKEN") && !is_unreplaced("pa$SWORD"));
    }
}
