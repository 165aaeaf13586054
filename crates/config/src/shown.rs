//! Decides what people see of an entry, and writes it as TOML again.

use std::fmt::Write as _;

use canary_delivery::alerts::{AlertProtocol, AlertReceiver};
use canary_insight::format::escaped;
use canary_mesh_file::{Document, Entry, Value};
use canary_net::Definition;

use crate::subject::{self, Subject};
use crate::variables;

/// Stands for a secret that was written out in the file.
pub(crate) const HIDDEN: &str = "(hidden)";

/// A variable may be a secret, but everybody sees a check's URL, and what its content lacks. So a
/// check gets the option `hide` for the parts that came from a variable.
pub(crate) fn hide_variables(check: &mut Entry) {
    let Some((_, path)) = split_url(check.address.text.reveal()) else { return };
    let path = path.split('?').next().unwrap_or_default();
    let is_path_written = path.len() <= 1 || check.address.shown.contains(path);
    let mut content = check.options.iter().filter(|(name, _)| is_about_content(name));
    let has_secret_content = content.any(|(_, values)| {
        values.iter().any(|value| value.shown.is_empty() || variables::has_any(&value.shown))
    });
    for (part, is_secret) in [("path", !is_path_written), ("content", has_secret_content)] {
        if is_secret && !hides(check, part) {
            let value = Value { text: part.into(), shown: String::new() };
            check.options.entry("hide".to_owned()).or_default().push(value);
        }
    }
}

/// Leaves out the secrets that aren't behind a variable: the path of a webhook, and any query.
pub(crate) fn hide_literal_secrets(subject: Subject, entry: &mut Entry) {
    if hides(entry, "content") {
        let content = entry.options.iter_mut().filter(|(name, _)| is_about_content(name));
        for value in
            content.flat_map(|(_, values)| values).filter(|of| of.shown == of.text.reveal())
        {
            HIDDEN.clone_into(&mut value.shown);
        }
    }
    let has_secret_path = match subject {
        Subject::Check => hides(entry, "path"),
        Subject::Receiver => {
            AlertReceiver::new(&subject::definition(entry)).is_ok_and(|receiver| {
                let is_pagerduty = receiver.protocol() == AlertProtocol::PagerDuty
                    && receiver.url().path() == "/v2/enqueue";
                receiver.url().has_secret_path() && !is_pagerduty
            })
        }
        Subject::Watchdog => true,
        Subject::Maintenance => false,
    };
    let Some((server, rest)) = split_url(&entry.address.shown) else { return };
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let is_marked =
        entry.options.get("hide").is_some_and(|all| all.iter().any(|of| of.shown == "path"));
    // In `/hooks/${KEY}`, the variable is the secret, unless the whole path is marked as one.
    let has_literal_path =
        variables::has_text_beside(path) && (is_marked || !variables::has_any(path));
    let mut values =
        query.split('&').map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
    entry.address.shown = if has_secret_path && has_literal_path {
        format!("{server}/{HIDDEN}")
    } else if values.any(variables::has_text_beside) {
        format!("{server}{path}?{HIDDEN}")
    } else {
        return;
    };
}

/// The scheme with the authority, and the rest. `None` if it's no URL.
fn split_url(url: &str) -> Option<(&str, &str)> {
    let start = url.find("://").map_or(0, |at| at + 3);
    let end = url[start..].find(['/', '?']).map_or(url.len(), |at| start + at);
    (start > 0 || url.starts_with("${")).then(|| url.split_at(end))
}

fn hides(entry: &Entry, part: &str) -> bool {
    entry.option("hide").any(|hidden| hidden == part)
}

fn is_about_content(option: &str) -> bool {
    ["contains", "not-contains", "matches"].contains(&option) || option.starts_with("json.")
}

/// An entry of a bot's own settings, which are known to be valid.
pub(crate) fn entry(subject: Subject, definition: &Definition) -> Entry {
    let title = subject.title(definition).unwrap_or_default();
    let address = Value::public(definition.address().reveal());
    let mut entry = Entry { title, address, ..Entry::default() };
    for (name, value) in definition.options().iter().filter(|(_, value)| !value.is_empty()) {
        entry.options.entry(name.to_owned()).or_default().push(Value::public(value));
    }
    hide_literal_secrets(subject, &mut entry);
    entry
}

/// The document as TOML, without its secrets.
pub fn toml(document: &Document) -> String {
    let mut text = String::new();
    for (key, rules) in [("reach", &document.reach), ("never", &document.never)] {
        if !rules.is_empty() {
            let _ = writeln!(text, "{key} = {}", list(rules.iter().map(String::as_str)));
        }
    }
    if let Some(watchdog) = &document.watchdog {
        let mut url = watchdog.address.shown.clone();
        for (name, value) in shown_options(watchdog) {
            let _ = write!(url, "#{name}={}", value.concat());
        }
        let _ = writeln!(text, "watchdog-url = {}", quoted(&url));
    }
    for check in &document.checks {
        table(Subject::Check, check, &mut text);
    }
    for receiver in &document.receivers {
        table(Subject::Receiver, receiver, &mut text);
    }
    for window in &document.windows {
        table(Subject::Maintenance, window, &mut text);
    }
    text.trim_start().to_owned()
}

fn table(subject: Subject, entry: &Entry, text: &mut String) {
    let mut keys = Vec::from_iter(shown_options(entry));
    keys.insert(0, (subject.address_key(), vec![&entry.address.shown]));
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
    format!("[{}]", Vec::from_iter(values.map(quoted)).join(", "))
}

/// JSON writes strings as TOML does.
fn quoted(text: &str) -> String {
    escaped(&serde_json::json!(text).to_string())
}
