//! Warnings about values that are valid and probably not intended.

use std::net::Ipv6Addr;
use std::path::Path;

use canary_net::tls::{ClientAuth, Materials, Mode};

use super::Parser;
use super::parse::unit_to_check;
use crate::settings::flags::{FLAGS, Flag, FlagValues, SECRETS};
use crate::settings::sources::Origin;
use crate::settings::text::{is_unreplaced, variable};
use crate::settings::tokens::TokenSource;

/// Placeholders of `config init` that would be valid values.
const PLACEHOLDERS: [&str; 4] = ["NAME", "KEY=VALUE", "SOURCE/TARGET", "TOKEN"];
/// If none of these is set, the mesh port is open.
const GUARDS: [&str; 8] = [
    "mesh-token",
    "mesh-token-file",
    "ca-cert-path",
    "ca-cert",
    "server-cert-path",
    "server-cert",
    "server-key-path",
    "server-key",
];

impl Parser<'_> {
    /// Refuses placeholders, and warns of variables that were not expanded, of comments in values
    /// and of accents that are stored as separate characters.
    pub(super) fn lint_values(&mut self) {
        for flag in FLAGS {
            let Some(given) = self.sources.get(flag.name).cloned() else { continue };
            let is_secret = SECRETS.contains(&flag.name);
            let is_placeholder = |value: &String| {
                // NAME is a valid name of a host, so it is only a placeholder in the file.
                value == flag.value_name
                    && PLACEHOLDERS.contains(&flag.value_name)
                    && (is_secret || matches!(given.origin, Origin::File(..)))
            };
            if given.values.iter().any(is_placeholder) {
                let remedy = if is_secret {
                    "make one by canary-bot token new"
                } else {
                    "write a value, or remove the line"
                };
                let words = format!(
                    "{} is the placeholder of canary-bot config init; {remedy}",
                    flag.value_name
                );
                self.problem(&given, words);
            }
            if given.values.iter().any(|value| has_comment(flag, value)) {
                let words =
                    "the value includes the text after #; put the comment on a line of its own";
                // A bot that does not start shows no warnings.
                match self.problems.is_empty() {
                    true => self.warnings.push(format!("{}: {words}", given.origin)),
                    false => self.problem(&given, words),
                }
            }
            let is_unexpanded = |url: &String| ["${", "$(", "{{"].iter().any(|at| url.contains(at));
            if flag.value_name == "URL" && given.values.iter().any(is_unexpanded) {
                let words = "a variable in the URL is not expanded here; write its value";
                self.warnings.push(format!("{}: {words}", given.origin));
            }
            // The query of a URL may contain any of these. Tokens are checked where they are read.
            if flag.value_name == "URL" || is_secret {
                continue;
            }
            let last = if flag.takes == FlagValues::Many {
                0
            } else {
                given.values.len().saturating_sub(1)
            };
            for value in &given.values[last..] {
                let what = match flag.value_name {
                    "TIME" => unit_to_check(value).map(str::to_owned),
                    "NUMBER" => thousand(value),
                    // Only a shell expands them. A value that is no path may be a token, so the
                    // message does not repeat it.
                    "PATH" if !Path::new(value).exists() => {
                        if value.starts_with("~/") || variable(value).is_some() {
                            self.problem(
                                &given,
                                "~ and variables are not expanded here; write the whole path",
                            );
                        } else if flag.name != "data-dir" // The bot creates this directory.
                            && Path::new(value).is_relative()
                            && matches!(given.origin, Origin::File(..))
                            && let Ok(start) = std::env::current_dir()
                        {
                            let start = start.display();
                            self.problem(
                                &given,
                                format!("a relative path begins in the current directory, {start}"),
                            );
                        }
                        continue;
                    }
                    _ => None,
                };
                // In a rule, # begins the limits.
                let value = match value.split_once('#') {
                    Some((pairs, _)) if flag.value_name == "RULE" => pairs,
                    _ => value,
                };
                if let Some(what) = what.or_else(|| lint(value)) {
                    self.warnings.push(format!("{}: {what}", given.origin));
                }
            }
        }
    }

    /// Warns if the join address is probably an address with a port, but without brackets.
    pub(super) fn lint_join_address(&mut self, port: u16) {
        if let Some((given, value)) = self.given("join-address")
            && value.parse::<Ipv6Addr>().is_ok()
            && let Some(address) = value.strip_suffix(&format!(":{port}"))
            && address.parse::<Ipv6Addr>().is_ok()
        {
            self.warnings.push(format!(
                "{}: {value} is read as an address without a port; write [{address}]:{port} if {port} is the port",
                given.origin
            ));
        }
    }

    /// Warns if an empty variable opens the mesh port: a script may have left the variable unset by
    /// mistake.
    pub(super) fn lint_empty_variables(&mut self, tokens: &TokenSource, tls: &Materials) {
        let has_token = !tokens.given.is_empty() || tokens.file.is_some();
        let wants_certificates =
            tls.mode == Mode::Mutual && tls.client_auth == ClientAuth::Required;
        let empty = self.sources.empty_variables(&GUARDS);
        if !has_token && !wants_certificates && !empty.is_empty() {
            let words = format!(
                "{}: an empty variable counts as unset, so the mesh port is open to everyone who can reach it; set a mesh token, or certificates",
                empty.join(", ")
            );
            self.warnings.push(words);
        }
    }
}

/// The warning about a number such as `1.000`, which is a thousand in some countries.
fn thousand(value: &str) -> Option<String> {
    let (whole, rest) = value.split_once('.')?;
    let is_group = rest.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0');
    let number: f64 = value.parse().ok().filter(|_| is_group)?;
    Some(format!("{value} is read as {number}; write {whole}{rest} if you mean thousands"))
}

/// Whether a value, or an entry of a list, has a comment. Files of variables keep one at the end of
/// a line.
fn has_comment(flag: &Flag, value: &str) -> bool {
    let begins_comment = |(at, _): (usize, &str)| match flag.value_name {
        // The first # of a rule may begin its limits.
        "RULE" if value.find('#') == Some(at) && value[at..].contains('=') => false,
        "TOKEN" if at == 0 => false,
        "PATH" if Path::new(value).exists() => false,
        _ => at == 0 || value[..at].ends_with(char::is_whitespace),
    };
    value.match_indices('#').any(begins_comment)
}

/// The warning about a value, if there is one.
fn lint(value: &str) -> Option<String> {
    if let Some(variable) = variable(value) {
        return Some(format!("{variable} is not expanded here; write its value"));
    }
    if is_unreplaced(value.split_once('=').map_or(value, |(_, value)| value)) {
        return Some(format!(
            "{value:?} is a placeholder, which is not replaced here; write a value"
        ));
    }
    // Combining marks after a letter, if both also exist as a single character (Unicode NFD).
    let is_mark = |c: char| matches!(c, '\u{300}'..='\u{304}' | '\u{306}'..='\u{30c}' | '\u{327}' | '\u{328}');
    let mut letters = value.chars().zip(value.chars().skip(1));
    letters.any(|(letter, mark)| letter.is_ascii_alphabetic() && is_mark(mark)).then(|| {
        format!("{value:?} stores accents as separate characters (Unicode NFD), so the same text does not match when typed; type it again")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;
    use crate::settings::sources::Sources;

    #[test]
    fn a_comment_is_found_after_the_value_of_every_setting() {
        for flag in FLAGS.iter().filter(|flag| flag.name != "config") {
            for comment in [" # first", "\t#first"] {
                let value = if flag.has_default_value() { flag.default } else { "owl" };
                let mut sources = Sources::default();
                let line = format!("{}={value}{comment}", flag.variable());
                sources.add_variables(Path::new("environment"), &line);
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
            assert!(lint(value).is_some(), "{value}");
        }
        for plain in ["owl", "Zürich", "owl#1", "नमस्ते"] {
            assert_eq!(lint(plain), None);
        }
        assert!(thousand("12.500").is_some());
        for plain in ["12.5", "0.125", "1000.125", "1000"] {
            assert_eq!(thousand(plain), None);
        }
    }
}
