//! Decides what people see of an entry.

use canary_delivery::alerts::{AlertProtocol, AlertReceiver};
use canary_mesh_file::{Entry, Value};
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
