//! What the content of a response must be. Reasons only quote what the check asked for.

use std::sync::Arc;

use regex_lite::{Regex, RegexBuilder};
use serde_json::Value;

use super::body::Body;
use crate::service_check::options::Options;
use crate::service_check::problem::{MeasureError, quoted};

/// Matching takes time in proportion to the size of the compiled expression.
const REGEX_BYTES_MAX: usize = 16 * 1024;

#[derive(Debug)]
enum Expectation {
    Contains(String),
    Lacks(String),
    Matches(Regex),
    Json { path: String, value: String },
}

#[derive(Debug)]
pub(super) struct Expectations(Arc<[Expectation]>);

impl Expectations {
    pub(super) fn parse(options: &Options) -> Result<Self, String> {
        let mut all = Vec::new();
        for (name, value) in options.iter() {
            let value = value.to_owned();
            all.push(match (name, name.strip_prefix("json.")) {
                ("contains", _) => Expectation::Contains(value),
                ("not-contains", _) => Expectation::Lacks(value),
                ("matches", _) => {
                    let regex = RegexBuilder::new(&value).size_limit(REGEX_BYTES_MAX).build();
                    Expectation::Matches(regex.map_err(|error| {
                        format!("invalid regular expression: {error}; correct the option matches")
                    })?)
                }
                (_, Some("")) => return Err("json. needs a path; use json.status=UP".to_owned()),
                (_, Some(path)) => Expectation::Json { path: path.to_owned(), value },
                _ => continue,
            });
        }
        Ok(Self(all.into()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Runs on another thread, because a large body would delay the other measurements.
    pub(super) async fn verify(&self, body: Body) -> Result<(), MeasureError> {
        if self.is_empty() {
            return Ok(());
        }
        let all = Arc::clone(&self.0);
        let judging = tokio::task::spawn_blocking(move || {
            let text = canary_net::files::lossy_text(&body.bytes);
            all.iter().try_for_each(|expectation| expectation.verify(&text, body.is_whole))
        });
        let verdict = judging.await.map_err(|_| MeasureError::NotTried)?;
        verdict.map_err(|why| MeasureError::unexpected(format!("it responds, but {why}")))
    }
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
    let Ok(document) = serde_json::from_str::<Value>(text) else {
        let why = if is_whole {
            "its content isn't valid JSON"
        } else {
            "its JSON is too long or too slow"
        };
        return Err(why.to_owned());
    };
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
