//! `canary-bot config show`: the settings with which a bot would run.

use std::process::ExitCode;

use canary_client::local_bot;
use canary_config::Subject;
use canary_config::flags::{FLAGS, Flag, ValueKind};
use canary_config::sources::{Given, Origin, Sources};
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, receiver_label};
use canary_net::Definition;
use canary_net::definition::has_login;
use canary_node::CheckSetting;
use clap::{ArgMatches, Command};
use serde_json::json;

use crate::args::{form_args, settings};
use crate::error::RunError;
use crate::invocation::{form, put, refuse};
use crate::render::list::List;

/// The text that replaces a secret.
const HIDDEN: &str = "(hidden)";

pub(super) fn command() -> Command {
    Command::new("show")
        .about("Show each setting's value and where it comes from. Secrets are hidden")
        .args(settings())
        .args(form_args())
        .after_help("Exit codes: 0 success, 2 a setting couldn't be read.")
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut problems = Vec::new();
    let sources = local_bot::sources(matches, &mut problems);
    if !problems.is_empty() {
        return Ok(refuse(&problems));
    }
    put(&list(&sources), form(matches))
}

/// Every setting with its value and its source.
fn list(sources: &Sources) -> List {
    let mut rows = Vec::new();
    for flag in FLAGS {
        let given = sources.get(flag.key);
        if given.is_none() {
            rows.push([flag.name.to_owned(), flag.default.to_owned(), "default".to_owned()]);
        }
        match Subject::of(flag.key) {
            Some(subject) => rows.extend(sources.declared(subject).iter().map(|declared| {
                let values = declared.definitions.iter().map(|of| shown_entry(subject, of));
                row(flag, values, &declared.origin)
            })),
            None => rows.extend(given.map(|given| row(flag, shown(flag, given), &given.origin))),
        }
    }
    let entries = rows
        .iter()
        .map(|[name, value, from]| json!({ "setting": name, "value": value, "from": from }));
    let entries = entries.collect();
    List::of(&["SETTING", "VALUE", "FROM"], rows.into_iter().map(Vec::from), entries)
}

fn row(flag: &Flag, values: impl IntoIterator<Item = String>, origin: &Origin) -> [String; 3] {
    [flag.name.to_owned(), Vec::from_iter(values).join(","), origin.to_string()]
}

fn shown(flag: &Flag, given: &Given) -> Vec<String> {
    if flag.key.is_secret() {
        return vec![HIDDEN.to_owned()];
    }
    let values = given.counted(flag).iter().map(|value| match flag.kind {
        // Without a scheme this is no URL, but it may still contain a password.
        ValueKind::Url if !value.contains("://") => HIDDEN.to_owned(),
        _ => without_password(value),
    });
    values.collect()
}

/// The path of a webhook or a watchdog is a secret, and that of a check may be.
fn shown_entry(subject: Subject, definition: &Definition) -> String {
    let shown = match subject {
        Subject::Receiver => AlertReceiver::new(definition).ok().map(|of| receiver_label(&of)),
        Subject::Watchdog => Watchdog::new(definition).ok().map(|of| of.url.to_string()),
        _ if definition.line().reveal().contains("hide=") => {
            CheckSetting::new(definition).ok().map(|check| check.to_string())
        }
        _ => Some(without_password(definition.line().reveal())),
    };
    shown.unwrap_or_else(|| HIDDEN.to_owned())
}

/// Removes the parts of a URL that may be secret: user and password, query and fragment. Any other
/// text stays as it is.
fn without_password(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    let (login, rest) = match rest.rsplit_once('@').filter(|_| has_login(text)) {
        Some((_, host)) => (format!("{HIDDEN}@"), host),
        None => (String::new(), rest),
    };
    let (rest, more) = match rest.find(['?', '#']) {
        Some(end) => (&rest[..end], HIDDEN),
        None => (rest, ""),
    };
    format!("{scheme}://{login}{rest}{more}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn passwords_in_urls_are_hidden() {
        assert_eq!(
            without_password("https://me:secret@host:1/push"),
            "https://(hidden)@host:1/push"
        );
        assert_eq!(without_password("https://me:p/w@r@host/push"), "https://(hidden)@host/push");
        assert_eq!(without_password("https://host/push?key=secret#x"), "https://host/push(hidden)");
        assert_eq!(without_password("https://host/push"), "https://host/push");
        assert_eq!(without_password("owl:8081"), "owl:8081");
    }
}
