//! `canary-bot config`: writes a sample file, and shows the settings with which a bot would run.

use std::fmt::Write as _;

use canary_config::Subject;
use canary_config::flags::{FLAGS, Flag, Key, ValueKind, with_headings};
use canary_config::sources::{Given, Origin, Sources};
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, receiver_label};
use canary_net::Definition;
use canary_net::origin::has_login;
use canary_node::CheckSetting;
use serde_json::json;

use crate::render::list::List;

/// The text that replaces a secret.
const HIDDEN: &str = "(hidden)";

/// A configuration file that contains every setting as a comment.
pub(crate) fn sample() -> String {
    let mut text = "# Settings for canary-bot. Pass this file with --config, and uncomment what \
        you want to change.\n\
        # Flags override environment variables, which override this file.\n"
        .to_owned();
    let mut last = "";
    for (heading, flag) in
        with_headings().filter(|(_, flag)| !matches!(flag.key, Key::Config | Key::DryRun))
    {
        if heading != last {
            let _ = write!(text, "\n# {heading}\n");
            last = heading;
        }
        let example = flag.example();
        let range =
            flag.range.map(|(min, max)| format!(". Range: {min} to {max}")).unwrap_or_default();
        let default = if flag.has_default_value() {
            String::new()
        } else {
            format!(" Default: {}.", flag.default)
        };
        let _ = write!(
            text,
            "\n# {}{range}.{default}\n#{} = {example}\n",
            flag.help.trim_end_matches('.'),
            flag.name
        );
    }
    text
}

/// Every setting with its value and its source.
pub(crate) fn list(sources: &Sources) -> List {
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

    use canary_config::flags::FlagValues;

    use super::*;

    #[test]
    fn every_default_of_the_sample_is_a_value_that_the_file_may_have() {
        let values = |line: &str| {
            line.strip_prefix('#').filter(|line| !line.starts_with(' ')).map(str::to_owned)
        };
        let text: String = sample().lines().filter_map(values).map(|line| line + "\n").collect();
        let table: toml::Table = text.parse().unwrap();
        assert_eq!(table.len() + 2, FLAGS.len());
        for (name, value) in table {
            let flag = FLAGS.iter().find(|flag| flag.name == name).unwrap();
            let is_list = flag.takes == FlagValues::Many && flag.key != Key::AlertUrl;
            assert_eq!(value.is_array(), is_list, "{name}");
        }
    }

    const REFERENCE_INTRODUCTION: &str = "\
# Settings

You can set each of these as a flag, an environment variable or a key in the TOML file:
`--pulse off`, `MESH_PULSE=off` and `pulse = \"off\"` all do the same thing. Flags override
environment variables, which override the file.

The [configuration guide](../guides/configure.md) has examples, and
[How Canary Bot works](../start/concepts.md) explains terms such as gossip. This page is generated
from the code.
";

    /// The page that lists all settings.
    fn reference() -> String {
        let mut text = REFERENCE_INTRODUCTION.to_owned();
        let mut last = "";
        for (heading, flag) in with_headings() {
            if heading != last {
                let _ = write!(
                    text,
                    "\n## {heading}\n\n| Setting | Default | Description |\n|---|---|---|\n"
                );
                last = heading;
            }
            let short = flag.short.map(|short| format!(", `-{short}`")).unwrap_or_default();
            let range = flag.range.map(|(min, max)| format!(". Range: {min} to {max}"));
            let value = match flag.takes {
                FlagValues::Switch => String::new(),
                FlagValues::One | FlagValues::Many => {
                    format!(" {}", flag.kind.placeholder().replace('|', "\\|"))
                }
            };
            let default = if flag.has_default_value() {
                format!("`{}`", flag.default)
            } else {
                flag.default.to_owned()
            };
            let _ = writeln!(
                text,
                "| `--{}{value}`{short}<br>`{}` | {default} | {}{} |",
                flag.name,
                flag.variable(),
                flag.help.trim_end_matches('.').replace('|', "\\|"),
                range.unwrap_or_default()
            );
        }
        text
    }

    #[test]
    fn the_manual_lists_every_setting() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/settings.md");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(path, reference()).unwrap();
        }
        let written = std::fs::read_to_string(path).unwrap_or_default();
        assert!(
            written == reference(),
            "docs/reference/settings.md; UPDATE_GOLDEN=1 writes it again"
        );
    }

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
