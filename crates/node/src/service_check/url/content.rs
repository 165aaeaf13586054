//! What the content of a response must be. Reasons only quote what the check asked for.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use regex::Regex;
use serde_json::Value;

use super::body::Body;
use crate::service_check::options::Options;
use crate::service_check::probe::Attempt;
use crate::service_check::problem::{MeasureError, quoted};

#[derive(Debug)]
enum Expectation {
    Contains(String),
    Lacks(String),
    Matches(Arc<Regex>),
    Json { path: String, value: String },
}

#[derive(Debug)]
pub(super) struct Expectations {
    all: Arc<[Expectation]>,
    /// Whether they're secret, so that no reason may quote them.
    are_hidden: bool,
}

/// An expression takes milliseconds to compile, and thousands of checks may have the same one.
fn compiled(expression: String) -> Result<Arc<Regex>, String> {
    static IN_USE: Mutex<BTreeMap<String, Weak<Regex>>> = Mutex::new(BTreeMap::new());
    let mut in_use = canary_net::lock(&IN_USE);
    if let Some(regex) = in_use.get(&expression).and_then(Weak::upgrade) {
        return Ok(regex);
    }
    let regex = Arc::new(Regex::new(&expression).map_err(|error| {
        // The lines before the last one repeat the expression.
        let error = error.to_string();
        let error = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        format!("invalid regular expression: {error}; correct the option matches")
    })?);
    in_use.retain(|_, regex| regex.strong_count() > 0);
    in_use.insert(expression, Arc::downgrade(&regex));
    Ok(regex)
}

impl Expectations {
    pub(super) fn parse(options: &Options) -> Result<Self, String> {
        let mut all = Vec::new();
        for (name, value) in options.iter() {
            let value = value.to_owned();
            all.push(match (name, name.strip_prefix("json.")) {
                ("contains", _) => Expectation::Contains(value),
                ("not-contains", _) => Expectation::Lacks(value),
                ("matches", _) => Expectation::Matches(compiled(value)?),
                (_, Some("")) => return Err("json. needs a path; use json.status=UP".to_owned()),
                (_, Some(path)) => {
                    // As people know it from JSONPath: `$.db[0].up`.
                    let path = path.trim_start_matches("$.").replace('[', ".").replace(']', "");
                    Expectation::Json { path: path.trim_start_matches('.').to_owned(), value }
                }
                _ => continue,
            });
        }
        Ok(Self { all: all.into(), are_hidden: options.all("hide").any(|part| part == "content") })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Runs on another thread, because a large body would delay the other measurements.
    pub(super) async fn verify(
        &self,
        body: Body,
        attempt: &Attempt<'_>,
    ) -> Result<(), MeasureError> {
        if self.is_empty() {
            return Ok(());
        }
        let all = Arc::clone(&self.all);
        let judging = attempt.tools.blocking.run(attempt.check, move || {
            let text = text_of(&body.bytes);
            all.iter().try_for_each(|expectation| expectation.verify(&text, body.is_whole))
        });
        let late = "testing the content takes too long; simplify the regular expression";
        let verdict = judging.await.ok_or_else(|| MeasureError::Misconfigured(late.to_owned()))?;
        verdict.map_err(|why| {
            let why = if self.are_hidden { "its content isn't as expected" } else { &why };
            MeasureError::unexpected(format!("it responds, but {why}"))
        })
    }
}

/// Bytes that aren't UTF-8 count as Latin-1, the usual encoding of older sites.
fn text_of(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text
}

impl Expectation {
    fn verify(&self, text: &str, is_whole: bool) -> Result<(), String> {
        let content = if is_whole { "its content" } else { "the start of its content" };
        match self {
            Self::Contains(part) if !text.contains(part) => {
                Err(format!("{content} lacks {}", quoted(part)))
            }
            Self::Lacks(part) if text.contains(part) => {
                Err(format!("its content contains {}", quoted(part)))
            }
            Self::Matches(regex) if !regex.is_match(text) => {
                Err(format!("{content} doesn't match {}", quoted(regex.as_str())))
            }
            Self::Json { path, value } => verify_json(text, is_whole, path, value),
            _ => Ok(()),
        }
    }
}

fn verify_json(text: &str, is_whole: bool, path: &str, expected: &str) -> Result<(), String> {
    let document = serde_json::from_str::<Value>(text).map_err(|error| match error.is_eof() {
        true if !is_whole => "its JSON doesn't end within 1 MB or the timeout",
        _ => "its content isn't valid JSON",
    })?;
    let (field, wanted) = (quoted(path), quoted(expected));
    let found = match find(&document, path) {
        None => return Err(format!("its JSON has no {field}")),
        Some(Value::Number(number)) if number.as_f64() == expected.parse().ok() => return Ok(()),
        Some(Value::String(text)) => text.clone(),
        Some(Value::Array(_)) => return Err(format!("its {field} is a list instead of {wanted}")),
        Some(Value::Object(_)) => {
            return Err(format!("its {field} is an object instead of {wanted}"));
        }
        Some(other) => other.to_string(),
    };
    if found == expected {
        return Ok(());
    }
    Err(format!("its {} is {} instead of {wanted}", field.trim_matches('"'), quoted(&found)))
}

/// Follows keys and indexes that are separated by dots. A key may itself contain dots.
fn find<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let ends = path.match_indices('.').map(|(at, _)| at).chain([path.len()]);
    for end in ends {
        let (key, rest) = path.split_at(end);
        let child = value.get(key).or_else(|| value.get(key.parse::<usize>().ok()?));
        let found = match rest.strip_prefix('.') {
            Some(rest) => child.and_then(|child| find(child, rest)),
            None => child,
        };
        if found.is_some() {
            return found;
        }
    }
    None
}
