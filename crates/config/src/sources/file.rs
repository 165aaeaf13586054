//! The configuration file. Messages never contain a value, because it may be a secret.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;

use canary_core::Secret;
use toml::Spanned;
use toml::de::{DeArray, DeString, DeTable, DeValue, Error};

use super::{Declared, Given, Origin, SettingError, Sources, did_you_mean, values};
use crate::flags::{FLAGS, Flag, FlagValues, Key, ValueKind};
use crate::subject::{self, Subject};
use crate::tables::Resolver;
use crate::text::{SourceKind, trimmed};

/// Largest configuration file in bytes. A larger file is refused, because it is probably not a
/// configuration file.
const FILE_BYTES_MAX: u64 = 1024 * 1024;
/// The most errors of TOML that are reported: an open bracket may cause one in every line after it.
const MISTAKES_MAX: usize = 8;
/// The most errors and keys that are looked at, so that another kind of file is refused quickly.
const ERRORS_READ_MAX: usize = 2 * FLAGS.len();

/// The value of a setting as the file has it.
#[derive(Clone, Debug)]
pub(super) struct Excerpt {
    first_line: usize,
    text: Secret,
}

impl Excerpt {
    /// The line with this entry of a list. The first line if the entry is written with escapes.
    pub(super) fn line_of(&self, entry: &str) -> usize {
        let has_it = |line: &str| line.split([',', '"', '\'']).any(|part| trimmed(part) == entry);
        self.first_line + self.text.reveal().lines().position(has_it).unwrap_or(0)
    }
}

pub fn read(path: &Path) -> Result<String, String> {
    read_up_to(path, FILE_BYTES_MAX)
}

pub(crate) fn read_up_to(path: &Path, bytes_max: u64) -> Result<String, String> {
    let unreadable = |error: std::io::Error| format!("cannot be read: {error}");
    // A pipe or a device has no size, and may have no end.
    let (file, mut bytes) = (std::fs::File::open(path).map_err(unreadable)?, Vec::new());
    file.take(bytes_max + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > bytes_max {
        return Err(format!("is too large; the limit is {bytes_max} bytes"));
    }
    let text = canary_net::files::text(&bytes).map_err(|error| format!("cannot be read: {error}"));
    text.map(Cow::into_owned)
}

/// The number of the line with this offset.
pub(crate) fn line_at(text: &str, offset: usize) -> usize {
    1 + text.get(..offset).unwrap_or_default().matches('\n').count()
}

/// Parses TOML, or describes its mistakes.
pub(crate) fn parse(text: &str) -> Result<DeTable<'_>, Vec<String>> {
    let (table, errors) = DeTable::parse_recoverable(text);
    if errors.is_empty() {
        return Ok(table.into_inner());
    }
    let mut mistakes = BTreeMap::new();
    for error in errors.into_iter().take(ERRORS_READ_MAX) {
        let line = line_at(text, error.span().map_or(0, |span| span.start));
        mistakes.entry(line).or_insert_with(|| mistake(text, line, &error));
    }
    Err(mistakes.into_values().take(MISTAKES_MAX).collect())
}

/// The documents in a file, with their original offsets. The package's file has `check = ["host"]`,
/// and TOML doesn't allow `[[check]]` after that. So those tables start a second document.
pub(crate) fn parts(text: &str) -> Vec<Cow<'_, str>> {
    let before =
        text.split_inclusive('\n').take_while(|line| !line.trim_start().starts_with("[[check]]"));
    let (head, tail) = text.split_at(before.map(str::len).sum());
    if tail.is_empty() {
        return vec![text.into()];
    }
    let (table, errors) = DeTable::parse_recoverable(head);
    // A head that only fails on its own ends inside a string of several lines.
    let is_in_string = !errors.is_empty() && DeTable::parse(text).is_ok();
    if is_in_string || !table.get_ref().contains_key("check") {
        return vec![text.into()];
    }
    let blank: String = head.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
    vec![head.into(), (blank + tail).into()]
}

/// The advice about `[check]`, and about a table where none belongs.
pub(crate) fn not_a_table(key: &str) -> String {
    match key {
        "check" | "receiver" | "maintenance" => {
            format!("each {key} starts with [[{key}]], in double brackets")
        }
        _ => format!("{key} can't be a table"),
    }
}

/// The `[[check]]` and `[[receiver]]` tables of a bot's own file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub(crate) declared: Vec<Declared>,
    /// A mistake in a table doesn't stop commands from finding the bot, so these are kept apart.
    pub(crate) problems: Vec<SettingError>,
}

impl Tables {
    /// Reads the tables among the values of a key, and removes them. Returns whether there were
    /// any.
    fn take(
        &mut self,
        key: &str,
        value: &mut Spanned<DeValue<'_>>,
        path: &Path,
        text: &str,
    ) -> bool {
        let Some(subject) =
            [Subject::Check, Subject::Receiver].into_iter().find(|of| of.name() == key)
        else {
            return false;
        };
        let mut problem = |at: usize, why: String| {
            if self.problems.len() < MISTAKES_MAX {
                let line = line_at(text, at);
                self.problems.push(SettingError(format!("{}, line {line}: {why}", path.display())));
            }
        };
        let start = value.span().start;
        let items = match value.get_mut() {
            DeValue::Array(items) => std::mem::replace(items, DeArray::new()),
            DeValue::String(_) if subject == Subject::Check => return false,
            other => {
                problem(start, not_a_table(key));
                *other = DeValue::Array(DeArray::new());
                return true;
            }
        };
        let (mut definitions, mut rest, count) = (Vec::new(), DeArray::new(), items.len());
        for item in items {
            if subject == Subject::Check && !item.get_ref().is_table() {
                rest.push(item);
                continue;
            }
            match Resolver::of_local(path).entry(subject, item.get_ref()) {
                Ok(entry) => definitions.push(subject::definition(&entry)),
                Err(why) => problem(item.span().start, format!("invalid {key}: {why}")),
            }
        }
        let has_tables = rest.len() < count || subject == Subject::Receiver;
        *value.get_mut() = DeValue::Array(rest);
        if !definitions.is_empty() {
            let origin = Origin::Table(path.to_owned(), subject);
            self.declared.push(Declared { subject, definitions, origin });
        }
        has_tables
    }
}

impl Sources {
    /// The settings of a file. Errors are added to `problems`, and the remaining settings are still
    /// checked.
    pub fn of_file(path: &Path, problems: &mut Vec<SettingError>) -> Self {
        let text = read(path).unwrap_or_else(|what| {
            problems
                .push(SettingError(format!("the configuration file {} {what}", path.display())));
            String::new()
        });
        Self::of_text(path, &text, problems)
    }

    /// The same for its text.
    pub fn of_text(path: &Path, text: &str, problems: &mut Vec<SettingError>) -> Self {
        let mut layer = Self::default();
        for part in parts(text) {
            layer.add_below(layer_of(path, &part, problems));
        }
        layer
    }
}

/// The settings of one of a file's [`parts`].
fn layer_of(path: &Path, text: &str, problems: &mut Vec<SettingError>) -> Sources {
    let mut problem = |what: String| {
        problems.push(SettingError(format!("the configuration file {} {what}", path.display())));
    };
    let line_at = |at: usize| line_at(text, at);
    let table = parse(text).unwrap_or_else(|mistakes| {
        mistakes.into_iter().for_each(&mut problem);
        DeTable::new()
    });
    let mut layer = Sources::default();
    for (key, mut value) in table.into_iter().take(ERRORS_READ_MAX) {
        let has_tables = layer.tables.take(key.get_ref(), &mut value, path, text);
        if has_tables && value.get_ref().as_array().is_some_and(|rest| rest.is_empty()) {
            continue;
        }
        let line = line_at(key.span().start);
        let key = key.into_inner();
        let Some(flag) = FLAGS.iter().find(|flag| flag.name == key && flag.key != Key::Config)
        else {
            if key == Subject::Maintenance.name() {
                problem(format!(
                    "has a maintenance window on line {line}; move it to the mesh file"
                ));
                continue;
            }
            let settable = FLAGS.iter().filter(|flag| flag.key != Key::Config);
            let hint = did_you_mean(
                &key,
                settable.map(|flag| flag.name).chain(["receiver"]).map(str::to_owned),
            );
            problem(format!(
                "has an unknown key {key} on line {line}; keys are the same as flag names{hint}"
            ));
            continue;
        };
        let is_inline = text.get(value.span().start..).is_some_and(|rest| rest.starts_with('{'));
        if let DeValue::Table(table) = value.get_ref()
            && !is_inline
            && let Some(key) =
                table.keys().find(|key| FLAGS.iter().any(|flag| flag.name == *key.get_ref()))
        {
            // In TOML, all lines below [label] are labels. One of them may be a secret.
            let (line, key) = (line_at(key.span().start), key.get_ref());
            problem(format!(
                "has {key} under [{name}] on line {line}; move the setting above [{name}], or \
                 write the label as {name} = [\"{key}=VALUE\"]",
                name = flag.name
            ));
            continue;
        }
        match given(flag, value.get_ref()) {
            Ok(values) => {
                if let DeValue::Float(number) = value.get_ref()
                    && flag.kind == ValueKind::Name
                    && values.first().is_some_and(|read| read != number.as_str())
                {
                    layer.warnings.push(format!(
                        "{} in {}: TOML reads the number {} as {}; put it in quotes",
                        flag.name,
                        path.display(),
                        number.as_str(),
                        values[0]
                    ));
                }
                // The excerpt of a secret would be one more copy of it.
                let written = text.get(value.span()).filter(|_| !flag.key.is_secret());
                let text = written.unwrap_or_default();
                layer.excerpts.insert(flag.key, Excerpt { first_line: line, text: text.into() });
                let origin = Origin::File(path.to_owned(), flag.key);
                layer.given.insert(flag.key, Given { values, origin });
            }
            Err(what) => {
                let (name, example) = (flag.name, flag.example());
                problem(format!("has {what} for {name} on line {line}; use {name} = {example}"));
            }
        }
    }
    layer
}

/// The entries of a list, or the value of any other setting. Otherwise returns what is wrong.
fn given(flag: &Flag, value: &DeValue<'_>) -> Result<Vec<String>, &'static str> {
    const WRONG_KIND: &str = "a value of the wrong type";
    let entries = |value: &DeValue<'_>, source| {
        let text = scalar(value).ok_or(WRONG_KIND)?;
        let entries = values(flag, &text, source);
        if entries.is_empty() { Err("an empty string") } else { Ok(entries) }
    };
    match value {
        DeValue::Array(items) if flag.takes == FlagValues::Many => {
            let items: Result<Vec<_>, _> =
                items.iter().map(|item| entries(item.get_ref(), SourceKind::FileEntry)).collect();
            items.map(|items| items.concat())
        }
        DeValue::Table(labels) if flag.kind == ValueKind::Label => {
            let label = |(key, value): (&Spanned<DeString<'_>>, &Spanned<DeValue<'_>>)| {
                let value = match value.get_ref() {
                    // A rack 1.10 is not the rack 1.1.
                    DeValue::Float(number) => number.as_str().to_owned(),
                    value => scalar(value).ok_or(WRONG_KIND)?,
                };
                Ok(format!("{}={}", key.get_ref(), trimmed(&value)))
            };
            labels.iter().map(label).collect()
        }
        DeValue::Float(number) if flag.kind == ValueKind::Number => {
            Ok(vec![number.as_str().to_owned()])
        }
        value => entries(value, SourceKind::File),
    }
}

/// A value as text. 0.5.0 reads `mesh-name = 2026.10` as 2026.1, and all bots of a mesh must
/// use the same name.
fn scalar(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) if number.radix() == 10 => Some(number.as_str().to_owned()),
        DeValue::Integer(number) => {
            Some(i64::from_str_radix(number.as_str(), number.radix()).ok()?.to_string())
        }
        DeValue::Float(number) => Some(number.as_str().parse::<f64>().ok()?.to_string()),
        DeValue::Boolean(on) => Some(on.to_string()),
        DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => None,
    }
}

/// Describes an error in a line of TOML, and how to correct it.
fn mistake(text: &str, line: usize, error: &Error) -> String {
    if error.message().contains("duplicate key") {
        return format!("has a duplicate key on line {line}; remove one of them");
    }
    let written = text.lines().nth(line - 1).unwrap_or_default();
    let value = written.split_once('=').map_or("", |(_, value)| trimmed(value));
    // In YAML, a colon follows the key.
    let key = written.split_once(':').map_or("", |(key, _)| trimmed(key));
    if let Some(flag) = FLAGS.iter().find(|flag| flag.name == key) {
        let (name, example) = (flag.name, flag.example());
        return format!(
            "has invalid TOML on line {line}; use = instead of :, as in {name} = {example}"
        );
    }
    let is_number = |text: &str| text.bytes().all(|c| c.is_ascii_digit()) && !text.is_empty();
    let remedy = if written.contains(['“', '”', '„', '‘', '’']) {
        "replace the curly quotes with \""
    } else if written.contains(|c: char| c.is_whitespace() && !c.is_ascii()) {
        "replace the non-breaking space with a regular one"
    } else if written
        .split_once('=')
        .is_some_and(|(key, _)| key.contains('/') && !key.contains(['"', '\'']))
    {
        "put the key in quotes, as in \"example.net/zone\" = \"a\""
    } else if value.split_once(',').is_some_and(|(a, b)| is_number(a) && is_number(b)) {
        "use a decimal point, as in 12.5"
    } else if value
        .strip_prefix('0')
        .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    {
        "remove the leading zeros, as in 8081, or put the value in quotes if it's a string"
    } else if value.contains('"') && value.contains('\\') {
        "put strings with backslashes in single quotes, as in 'a\\b'"
    } else if value.starts_with(|c: char| c.is_alphabetic()) {
        "put strings in quotes, as in \"on\""
    } else {
        "put strings in quotes, and lists in brackets with commas between items"
    };
    format!("has invalid TOML on line {line}; {remedy}")
}
