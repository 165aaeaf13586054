//! Fills in `${VARIABLES}` on the administrator's machine.

use std::collections::BTreeMap;

use canary_core::one_line;
use percent_encoding::percent_decode_str;

/// A value this short isn't a secret, and may well appear in a message by chance.
const SECRET_CHARS_MIN: usize = 4;
/// Where a parser may cut a value, and then quote one part of it.
const SEPARATORS: &str = "#?&=/:@,; ";

/// The environment, and the variables that have been used so far.
pub struct Variables<'a> {
    look_up: &'a dyn Fn(&str) -> Option<String>,
    used: BTreeMap<String, String>,
}

impl<'a> Variables<'a> {
    pub fn new(look_up: &'a dyn Fn(&str) -> Option<String>) -> Self {
        Self { look_up, used: BTreeMap::new() }
    }

    /// Starts on the next entry, whose messages can't have the values of earlier ones.
    pub(crate) fn forget_used(&mut self) {
        self.used.clear();
    }

    /// Replaces the values in a message, and any part of them, with the names of their variables.
    /// The `vocabulary` stays, because messages use it to explain the mistake.
    pub(crate) fn hide_in(&self, mut message: String, vocabulary: &[&str]) -> String {
        let mut parts = Vec::new();
        for (name, value) in &self.used {
            parts.extend(quotable_parts(value).into_iter().map(|part| (part, name)));
        }
        parts.retain(|(part, _)| part.len() >= SECRET_CHARS_MIN && !vocabulary.contains(&&**part));
        parts.sort_by_key(|(part, _)| std::cmp::Reverse(part.len()));
        for (part, name) in parts {
            message = replace_words(&message, &part, &format!("${{{name}}}"));
        }
        message
    }

    fn value(&mut self, name: &str) -> Result<&str, String> {
        let Some(value) = (self.look_up)(name) else {
            return Err(format!(
                "the variable {name} isn't set; with sudo, pass it on with --preserve-env={name}"
            ));
        };
        // A secret store often adds a line end.
        let value = value.trim();
        if value.is_empty() {
            return Err(format!("the variable {name} is empty"));
        }
        Ok(self.used.entry(name.to_owned()).or_insert_with(|| value.to_owned()))
    }
}

/// The forms in which a message may have a value or a part of it.
fn quotable_parts(value: &str) -> Vec<String> {
    // A message has a URL without its options and query, or without its path too.
    let url = one_line::address(value).split('?').next().unwrap_or_default();
    let origin = url.match_indices('/').nth(2).map_or(url, |(at, _)| &url[..at]);
    let after_scheme = value.split_once("://").map_or(value, |(_, rest)| rest);
    let pieces = after_scheme.split(|sign| SEPARATORS.contains(sign));
    let mut parts = Vec::new();
    for part in [value, url, origin].into_iter().chain(pieces) {
        let decoded = percent_decode_str(part).decode_utf8_lossy().into_owned();
        let escaped = part.escape_debug().to_string();
        parts.extend([part.to_owned(), part.to_lowercase(), decoded, escaped]);
    }
    parts
}

/// Replaces a text, except inside a longer word.
fn replace_words(message: &str, text: &str, replacement: &str) -> String {
    let (mut replaced, mut end) = (String::new(), 0);
    for (at, _) in message.match_indices(text) {
        let (before, after) = (&message[..at], &message[at + text.len()..]);
        if !before.ends_with(char::is_alphabetic) && !after.starts_with(char::is_alphabetic) {
            replaced += &message[end..at];
            replaced += replacement;
            end = at + text.len();
        }
    }
    replaced + &message[end..]
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_')
}

/// Whether a text has anything to fill in.
pub(crate) fn has_any(text: &str) -> bool {
    text.replace("$${", "").contains("${")
}

/// Whether a text that won't be filled in looks as if it should be.
pub(crate) fn is_expected_in(text: &str) -> bool {
    let mut rests = text.split("${").skip(1);
    rests.any(|rest| rest.split_once('}').is_some_and(|(name, _)| is_name(name)))
}

/// The runs of letters and digits outside a text's variables.
pub(crate) fn words_beside(text: &str) -> impl Iterator<Item = &str> {
    let mut parts = text.split("${");
    let start = parts.next();
    let rest = parts.map(|part| part.split_once('}').map_or(part, |(_, after)| after));
    let words = start.into_iter().chain(rest).flat_map(|part| part.split(is_separator));
    words.filter(|word| !word.is_empty())
}

fn is_separator(sign: char) -> bool {
    !sign.is_alphanumeric()
}

/// Replaces each `${NAME}` with its value, and each `$${` with `${`. Without `variables`, the
/// former is an error.
pub(crate) fn fill(
    text: &str,
    mut variables: Option<&mut Variables<'_>>,
) -> Result<String, String> {
    let (mut filled, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${") {
        if let Some(before) = before.strip_suffix('$') {
            filled += before;
            filled += "${";
            rest = after;
            continue;
        }
        let Some((name, after)) = after.split_once('}').filter(|(name, _)| is_name(name)) else {
            return Err("a variable must look like ${NAME}; write a literal ${ as $${".to_owned());
        };
        let Some(variables) = &mut variables else {
            return Err(format!(
                "only `config apply` fills in ${{{name}}}; use the actual value in this file"
            ));
        };
        filled += before;
        filled += variables.value(name)?;
        rest = after;
    }
    Ok(filled + rest)
}
