//! Decides what people see of an entry.

use canary_delivery::alerts::{AlertProtocol, AlertReceiver};
use canary_mesh_file::{Entry, Value};
use canary_net::Definition;

use crate::subject::{self, Subject};
use crate::variables;

/// Stands for a secret that was written out in the file.
pub(crate) const HIDDEN: &str = "(hidden)";
/// The fixed parts of the usual webhooks' paths. Any other text in such a path may be its secret.
const PUBLIC_WORDS: &str = "alert alerts api bot chat heartbeat hook hooks ping push services v1 v2 watchdog webhook webhooks";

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
    entry.address.shown = address(subject, entry);
}

/// The address as people may see it. A revision that 0.6.0 signed may have more in its own form.
pub(crate) fn address(subject: Subject, entry: &Entry) -> String {
    let written = &entry.address.shown;
    let Some((server, rest)) = split_url(written) else { return written.clone() };
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let values = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
    let mut words = variables::words_beside(path);
    let may_be_secret = match variables::has_any(path) {
        true => words.any(|word| PUBLIC_WORDS.split(' ').all(|public| public != word)),
        false => words.next().is_some(),
    };
    if may_be_secret && has_secret_path(subject, entry, path) {
        format!("{server}/{HIDDEN}")
    } else if values.flat_map(variables::words_beside).next().is_some() {
        format!("{server}{path}?{HIDDEN}")
    } else {
        written.clone()
    }
}

/// Whether the text that's written out in this path is a secret.
fn has_secret_path(subject: Subject, entry: &Entry, path: &str) -> bool {
    match subject {
        // A check also gets `hide` for a variable in its path, which leaves the rest public.
        Subject::Check => {
            let mut marks = entry.options.get("hide").into_iter().flatten();
            marks.any(|mark| mark.shown == "path")
                || hides(entry, "path") && !variables::has_any(path)
        }
        Subject::Receiver => match AlertReceiver::new(&subject::definition(entry)) {
            Ok(receiver) => {
                let is_pagerduty = receiver.protocol() == AlertProtocol::PagerDuty
                    && receiver.url().path() == "/v2/enqueue";
                receiver.url().has_secret_path() && !is_pagerduty
            }
            Err(_) => true,
        },
        Subject::Watchdog => true,
        Subject::Maintenance => false,
    }
}

/// The scheme with the authority, and the rest. `None` if it's no URL.
fn split_url(url: &str) -> Option<(&str, &str)> {
    let start = url.find("://").map_or(0, |at| at + 3);
    let end = url[start..].find(['/', '?']).map_or(url.len(), |at| start + at);
    if start > 0 {
        return Some(url.split_at(end));
    }
    // A variable with the start of a URL may end in the middle of its path.
    let after = url.strip_prefix("${")?.split_once('}')?.1;
    let is_in_path = after.starts_with(char::is_alphanumeric);
    Some(url.split_at(if is_in_path { url.len() - after.len() } else { end }))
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
