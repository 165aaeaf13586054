//! Writes settings and mesh files as TOML.

use std::fmt::Write as _;

use canary_mesh_file::{Document, Entry};
use toml_writer::{ToTomlValue, TomlString, TomlStringBuilder};

use crate::flags::{FLAGS, FlagValues};
use crate::shown;
use crate::sources::Sources;
use crate::subject::Subject;

/// All settings that have a value, including any secrets.
pub fn settings(sources: &Sources) -> String {
    let mut text = String::new();
    for flag in FLAGS {
        let Some(given) = sources.get(flag.key) else { continue };
        let values =
            Vec::from_iter(given.counted(flag).iter().map(|of| string(of).to_toml_value()));
        // Without spaces, as in the files on disk. `init` restarts the service if a byte changes.
        let value = values.join(",");
        let _ = match flag.takes {
            FlagValues::Many => writeln!(text, "{} = [{value}]", flag.name),
            FlagValues::One | FlagValues::Switch => writeln!(text, "{} = {value}", flag.name),
        };
    }
    text
}

/// A mesh file without its secrets.
pub fn document(document: &Document) -> String {
    let mut text = String::new();
    for (key, rules) in [("reach", &document.reach), ("never", &document.never)] {
        if !rules.is_empty() {
            let _ = writeln!(text, "{key} = {}", list(rules.iter().map(String::as_str)));
        }
    }
    if let Some(watchdog) = &document.watchdog {
        let mut url = shown::address(Subject::Watchdog, watchdog);
        for (name, value) in shown_options(watchdog) {
            let _ = write!(url, "#{name}={}", value.concat());
        }
        let _ = writeln!(text, "watchdog-url = {}", quoted(&url));
    }
    for subject in [Subject::Check, Subject::Receiver, Subject::Maintenance] {
        for entry in subject.entries(document) {
            table(subject, entry, &mut text);
        }
    }
    visible(text.trim_start())
}

/// Escapes the characters that TOML allows in a string, but that could disturb a terminal.
fn visible(toml: &str) -> String {
    let mut text = String::new();
    for sign in toml.chars() {
        match u32::from(sign) {
            _ if sign == '\n' || !canary_core::is_invisible(sign) => text.push(sign),
            code @ ..=0xffff => text += &format!("\\u{code:04x}"),
            code => text += &format!("\\U{code:08x}"),
        }
    }
    text
}

fn table(subject: Subject, entry: &Entry, text: &mut String) {
    let address = shown::address(subject, entry);
    let mut keys = Vec::from_iter(shown_options(entry));
    keys.insert(0, (subject.address_key(), vec![&address]));
    keys.sort_by_key(|(name, _)| *name != "name");
    let _ = writeln!(text, "\n[[{}]]", subject.name());
    for (name, values) in keys {
        let value = match values[..] {
            [only] if !is_list(subject, name) => quoted(only),
            _ => list(values.into_iter()),
        };
        let _ = match name.strip_prefix("json.") {
            Some(field) => writeln!(text, "json.{} = {value}", quoted(field)),
            None => writeln!(text, "{name} = {value}"),
        };
    }
}

/// Whether an option reads best as a list, even with one value.
fn is_list(subject: Subject, name: &str) -> bool {
    match subject {
        Subject::Check => ["from", "label"].contains(&name),
        _ => ["only", "except", "to", "covers"].contains(&name),
    }
}

fn shown_options(entry: &Entry) -> impl Iterator<Item = (&str, Vec<&str>)> {
    entry.options.iter().filter_map(|(name, values)| {
        let shown = values.iter().map(|value| value.shown.as_str()).filter(|of| !of.is_empty());
        let shown = Vec::from_iter(shown);
        (!shown.is_empty()).then_some((name.as_str(), shown))
    })
}

fn list<'a>(values: impl Iterator<Item = &'a str>) -> String {
    Vec::from_iter(values.map(string)).to_toml_value()
}

fn quoted(text: &str) -> String {
    string(text).to_toml_value()
}

/// Always on one line and in double quotes, so that it may contain escapes.
fn string(text: &str) -> TomlString<'_> {
    TomlStringBuilder::new(text).as_basic()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::path::Path;

    use canary_mesh_file::Value;

    use super::*;
    use crate::flags::Key;
    use crate::sources::{Given, Origin};

    const AWKWARD: &str = "a\"'\\\n\u{1b}\u{7f}\u{202e}\u{e0041}z";

    #[test]
    fn any_text_in_a_mesh_file_reads_back_the_same_and_is_safe_for_a_terminal() {
        let options = [("contains".to_owned(), vec![Value::public(AWKWARD); 2])].into();
        let check = Entry { address: Value::public(AWKWARD), options, ..Entry::default() };
        let text = document(&Document { checks: vec![check], ..Document::default() });
        assert!(text.lines().all(|line| !line.contains(canary_core::is_invisible)), "{text}");
        let check = &text.parse::<toml::Table>().unwrap()["check"][0];
        assert_eq!([check["target"].as_str(), check["contains"][1].as_str()], [Some(AWKWARD); 2]);
    }

    #[test]
    fn saved_settings_read_back_the_same() {
        let (mut sources, mut problems) = (Sources::default(), Vec::new());
        let values = vec!["zone=a".to_owned(), format!("note={AWKWARD}")];
        sources.set(Key::Label, Given { values: values.clone(), origin: Origin::Flag(Key::Label) });
        let text = settings(&sources);
        assert!(text.starts_with("label = [\"zone=a\",\"note="), "{text}");
        let read = Sources::of_text(Path::new("saved.toml"), &text, &mut problems);
        assert_eq!((&read.get(Key::Label).unwrap().values, problems), (&values, Vec::new()));
    }
}
