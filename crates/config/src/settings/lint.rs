//! Warnings about values that are valid and probably not intended.

use std::fmt::Display;
use std::net::Ipv6Addr;
use std::path::Path;

use super::Parser;
use crate::flags::{FLAGS, Flag, Key, ValueKind};
use crate::parse::unit_to_check;
use crate::settings::exposure::MeshAccess;
use crate::sources::{Given, Origin, SettingError};
use crate::text::{is_unreplaced, variable};

/// If none of these is set, the mesh port is open.
const ACCESS_CONTROLS: [Key; 8] = [
    Key::MeshToken,
    Key::MeshTokenFile,
    Key::CaCertPath,
    Key::CaCert,
    Key::ServerCertPath,
    Key::ServerCert,
    Key::ServerKeyPath,
    Key::ServerKey,
];

impl Parser<'_> {
    /// Looks for common mistakes in the values of all settings.
    pub(super) fn lint_values(&mut self) {
        for flag in FLAGS {
            let Some(given) = self.sources.get(flag.key) else { continue };
            self.refuse_placeholder(flag, given);
            self.lint_comments(flag, given);
            if flag.kind == ValueKind::Url {
                self.lint_urls(given);
            } else if !flag.key.is_secret() {
                // Secrets are checked where they are read.
                for value in given.counted(flag) {
                    self.lint_value(flag, given, value);
                }
            }
        }
    }

    /// Refuses a placeholder from `config init` that would otherwise pass as a valid value.
    fn refuse_placeholder(&mut self, flag: &Flag, given: &Given) {
        let remedy = match flag.kind {
            ValueKind::Token => "create a token with canary-bot token new",
            // NAME is a valid host name, so these only count as placeholders in the file.
            ValueKind::Name | ValueKind::Label | ValueKind::Pair if is_from_file(given) => {
                "set a real value or remove the line"
            }
            _ => return,
        };
        let placeholder = flag.kind.placeholder();
        if given.values.iter().any(|value| value == placeholder) {
            self.problem(
                given,
                format!("{placeholder} is a placeholder from canary-bot config init; {remedy}"),
            );
        }
    }

    fn lint_comments(&mut self, flag: &Flag, given: &Given) {
        if given.values.iter().any(|value| has_comment(flag.kind, value)) {
            let what = "the text after # is read as part of the value; put the comment on a line \
                of its own";
            // A bot that does not start shows no warnings.
            match self.problems.is_empty() {
                true => self.warn(given, what),
                false => self.problem(given, what),
            }
        }
    }

    /// URLs only get this check, because a query may contain anything that the others look for.
    fn lint_urls(&mut self, given: &Given) {
        if given.values.iter().any(|url| ["${", "$(", "{{"].iter().any(|start| url.contains(start)))
        {
            self.warn(given, "variables in the URL are not expanded; use the actual value");
        }
    }

    fn lint_value(&mut self, flag: &Flag, given: &Given, value: &str) {
        let warning = match flag.kind {
            ValueKind::Path if !Path::new(value).exists() => {
                return self.explain_missing_path(flag, given, value);
            }
            ValueKind::Duration => {
                unit_to_check(value).map(str::to_owned).or_else(|| lint_text(value))
            }
            ValueKind::Number => lint_thousands(value).or_else(|| lint_text(value)),
            // In a rule, # starts the limits.
            ValueKind::Rule => lint_text(canary_core::one_line::address(value)),
            _ => lint_text(value),
        };
        if let Some(warning) = warning {
            self.warn(given, warning);
        }
    }

    /// The messages don't repeat the path, because a user may have put a token there by mistake.
    fn explain_missing_path(&mut self, flag: &Flag, given: &Given, path: &str) {
        if path.starts_with("~/") || variable(path).is_some() {
            self.problem(given, "~ and variables are not expanded here; use the full path");
        } else if flag.key != Key::DataDir // The bot creates this directory.
            && Path::new(path).is_relative()
            && is_from_file(given)
            && let Ok(start) = std::env::current_dir()
        {
            let start = start.display();
            self.problem(
                given,
                format!("relative paths are resolved from the current directory, {start}"),
            );
        }
    }

    fn warn(&mut self, given: &Given, what: impl Display) {
        self.warnings.push(format!("{}: {what}", given.origin));
    }

    /// Warns if the join address is probably an address with a port, but without brackets.
    pub(super) fn lint_join_address(&mut self, port: u16) {
        if let Some((given, value)) = self.given(Key::JoinAddress)
            && value.parse::<Ipv6Addr>().is_ok()
            && let Some(address) = value.strip_suffix(&format!(":{port}"))
            && address.parse::<Ipv6Addr>().is_ok()
        {
            self.warnings.push(format!(
                "{}: {value} is read as an address without a port; use [{address}]:{port} if \
                 {port} is the port",
                given.origin
            ));
        }
    }

    /// Warns if an empty variable opens the mesh port: a script may have left the variable unset by
    /// mistake.
    pub(super) fn lint_empty_variables(&mut self, access: MeshAccess) {
        let empty = self.sources.empty_variables(&ACCESS_CONTROLS);
        if access != MeshAccess::Closed && !empty.is_empty() {
            let words = format!(
                "{}: an empty variable counts as unset, so the mesh port is open to anyone who \
                 can reach it; set a mesh token or certificates",
                empty.join(", ")
            );
            // A bot that does not start shows no warnings.
            match self.problems.is_empty() {
                true => self.warnings.push(words),
                false => self.problems.push(SettingError(words)),
            }
        }
    }
}

fn is_from_file(given: &Given) -> bool {
    matches!(given.origin, Origin::File(..))
}

/// The warning about a number such as `1.000`, which is a thousand in some countries.
fn lint_thousands(value: &str) -> Option<String> {
    let (whole, rest) = value.split_once('.')?;
    let is_group = rest.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0');
    let number: f64 = value.parse().ok().filter(|_| is_group)?;
    Some(format!("{value} is read as {number}; use {whole}{rest} if you mean thousands"))
}

/// Whether a value ends in a comment. Environment files keep a trailing comment as part of the value.
fn has_comment(kind: ValueKind, value: &str) -> bool {
    value.match_indices('#').any(|(at, _)| match kind {
        // The first # of a rule may start its limits.
        ValueKind::Rule if value.find('#') == Some(at) && value[at..].contains('=') => false,
        ValueKind::Token if at == 0 => false,
        ValueKind::Path if Path::new(value).exists() => false,
        _ => at == 0 || value[..at].ends_with(char::is_whitespace),
    })
}

/// The warning about an unexpanded variable, a template placeholder or decomposed accents.
fn lint_text(value: &str) -> Option<String> {
    if let Some(variable) = variable(value) {
        return Some(format!("{variable} is not expanded here; use the actual value"));
    }
    if is_unreplaced(value.split_once('=').map_or(value, |(_, value)| value)) {
        return Some(format!(
            "{value:?} is a placeholder that was never filled in; use the actual value"
        ));
    }
    // Combining marks after a letter, if both also exist as a single character (Unicode NFD).
    let is_mark = |c: char| matches!(c, '\u{300}'..='\u{304}' | '\u{306}'..='\u{30c}' | '\u{327}' | '\u{328}');
    let mut letters = value.chars().zip(value.chars().skip(1));
    letters.any(|(letter, mark)| letter.is_ascii_alphabetic() && is_mark(mark)).then(|| {
        format!(
            "{value:?} stores accents as separate characters (Unicode NFD), so it won't match \
             the same text when typed; retype it"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;
    use crate::sources::Sources;

    #[test]
    fn a_comment_is_found_after_the_value_of_every_setting() {
        for flag in FLAGS.iter().filter(|flag| flag.key != Key::Config) {
            for comment in [" # first", "\t#first"] {
                let value = if flag.has_default_value() { flag.default } else { "owl" };
                let line = format!("{}={value}{comment}", flag.variable());
                let sources = Sources::of_variable_file(Path::new("environment"), &line);
                let said = match Settings::parse(&sources, Vec::new()) {
                    Ok(settings) => settings.warnings,
                    Err(problems) => problems.into_iter().map(|problem| problem.0).collect(),
                };
                assert!(said.concat().contains("put the comment on a line"), "{line}: {said:?}");
            }
        }
    }

    #[test]
    fn only_unlikely_values_cause_a_warning() {
        for value in ["Zu\u{308}rich", "$HOSTNAME", "a-%H", "zone=<zone>"] {
            assert!(lint_text(value).is_some(), "{value}");
        }
        for plain in ["owl", "Zürich", "owl#1", "नमस्ते"] {
            assert_eq!(lint_text(plain), None);
        }
        assert!(lint_thousands("12.500").is_some());
        for plain in ["12.5", "0.125", "1000.125", "1000"] {
            assert_eq!(lint_thousands(plain), None);
        }
    }
}
