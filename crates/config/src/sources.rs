//! Reads each source of settings into a layer, and stacks the layers by one rule: the highest one
//! that has a setting wins.

pub mod environment;
pub mod file;
mod variables;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use canary_net::Definition;
use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::flags::{FLAGS, Flag, FlagValues, Key, ValueKind};
use crate::subject::Subject;
use crate::text::{self, SourceKind};

/// The prefix of all variables of this program.
const PREFIX: &str = "MESH_";

/// The source of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    Flag(Key),
    Variable(String),
    File(PathBuf, Key),
    Table(PathBuf, Subject),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag(key) => write!(f, "--{key}"),
            Self::Variable(name) => f.write_str(name),
            Self::File(path, key) => write!(f, "{key} in {}", path.display()),
            Self::Table(path, subject) => write!(f, "[[{}]] in {}", subject.name(), path.display()),
        }
    }
}

/// A mistake in the configuration, and how to correct it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingError(pub String);

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The text of a setting, and its source.
#[derive(Clone, PartialEq, Eq)]
pub struct Given {
    pub values: Vec<String>,
    pub origin: Origin,
}

impl Given {
    /// The values that count: all of a list, or else the last one.
    pub fn counted(&self, flag: &Flag) -> &[String] {
        match flag.takes {
            FlagValues::Many => &self.values,
            FlagValues::One | FlagValues::Switch => {
                &self.values[self.values.len().saturating_sub(1)..]
            }
        }
    }

    fn declared(&self, subject: Subject, flag: &Flag) -> Declared {
        let definitions = self.counted(flag).iter().map(|text| Definition::parse(text)).collect();
        Declared { subject, definitions, origin: self.origin.clone() }
    }
}

impl fmt::Debug for Given {
    /// Any value may be a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.origin, f)
    }
}

/// The checks, the receivers or the watchdog from one place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    pub subject: Subject,
    pub definitions: Vec<Definition>,
    pub origin: Origin,
}

/// The settings of one source, or of several that have been stacked.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    given: BTreeMap<Key, Given>,
    /// The checks that `init` and `join` add to those of `--check`.
    pub added_checks: Option<Given>,
    /// The tables of the files. They add to the other checks and receivers, and nothing overrides
    /// them.
    pub(crate) tables: file::Tables,
    /// Where the settings that come from a file are written in it.
    excerpts: BTreeMap<Key, file::Excerpt>,
    /// Variables that are set to an empty value. They count as unset.
    empty: Vec<String>,
    /// Whether `init` or `join` has written some of the settings.
    pub is_set_up: bool,
    /// Warnings about values that are read differently from how they are written.
    pub(crate) warnings: Vec<String>,
}

impl Sources {
    /// Stacks all sources, from the highest down: flags, variables, the variables that `init` saved,
    /// the configuration file, and the file that `init` saved. Errors are added to `problems`.
    pub fn collect(
        matches: &ArgMatches,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        problems: &mut Vec<SettingError>,
    ) -> Self {
        let mut sources = Self::of_flags(matches);
        sources.add_below(Self::of_process(environment, problems));
        let config = sources.get(Key::Config).and_then(|given| given.values.last());
        let Some(path) = config.map(PathBuf::from) else { return sources };
        sources.is_set_up = written_beside(&path).exists();
        // The service may not read this file, and gets the variables from systemd.
        let variables = variables_beside(&path);
        if sources.is_set_up
            && let Ok(text) = file::read(&variables)
        {
            sources.add_below(Self::of_variable_file(&variables, &text));
        }
        sources.add_files(&path, problems);
        sources
    }

    fn of_flags(matches: &ArgMatches) -> Self {
        let given =
            FLAGS.iter().filter_map(|flag| Some((flag.key, of_command_line(flag, matches)?)));
        Self { given: given.collect(), ..Self::default() }
    }

    /// The rule of precedence. A setting keeps the whole value that it has, even if it's a list, and
    /// tables add up. Returns the settings of the lower layer that have lost.
    pub fn add_below(&mut self, mut lower: Self) -> Vec<(Key, Given)> {
        let mut lost = Vec::new();
        for (key, given) in lower.given {
            if self.given.contains_key(&key) {
                lost.push((key, given));
                continue;
            }
            self.given.insert(key, given);
            self.excerpts.extend(lower.excerpts.remove_entry(&key));
        }
        self.added_checks = self.added_checks.take().or(lower.added_checks);
        self.tables.declared.extend(lower.tables.declared);
        self.tables.problems.extend(lower.tables.problems);
        self.empty.extend(lower.empty);
        self.warnings.extend(lower.warnings);
        lost
    }

    /// Adds a configuration file, and then the one that `init` and `join` write beside it.
    pub(crate) fn add_files(&mut self, config: &Path, problems: &mut Vec<SettingError>) {
        let mut lost = self.add_below(Self::of_file(config, problems));
        let written = written_beside(config);
        if written.exists() {
            lost.extend(self.add_below(Self::of_file(&written, problems)));
        }
        // A receiver that is left out would go unnoticed until an alert is missed.
        lost.retain(|(key, _)| self.is_set_up && key.flag().kind == ValueKind::Url);
        for (key, Given { origin, .. }) in lost {
            let first = &self.given[&key].origin;
            self.warnings.push(format!("{origin} has no effect, because {first} overrides it"));
        }
    }

    /// Sets a setting, and returns its former value.
    pub fn set(&mut self, key: Key, given: Given) -> Option<Given> {
        self.excerpts.remove(&key);
        self.given.insert(key, given)
    }

    /// Whether a setting with a few possible values has this one.
    pub fn chooses(&self, key: Key, choice: &str) -> bool {
        let value = self.get(key).and_then(|given| given.values.last());
        value.is_some_and(|value| crate::parse::choice(key, value) == Some(choice))
    }

    /// Removes a setting.
    pub fn forget(&mut self, key: Key) {
        self.given.remove(&key);
    }

    /// The line with one entry of a list, if the setting comes from a file.
    pub(crate) fn line_of(&self, key: Key, entry: &str) -> Option<usize> {
        self.excerpts.get(&key).map(|excerpt| excerpt.line_of(entry))
    }

    /// The value of a setting, and its source.
    pub fn get(&self, key: Key) -> Option<&Given> {
        self.given.get(&key)
    }

    /// All entries of one kind: those of the setting, those that `init` added, and the tables.
    pub fn declared(&self, subject: Subject) -> Vec<Declared> {
        let Some(key) = subject.key() else { return Vec::new() };
        let added = self.added_checks.as_ref().filter(|_| subject == Subject::Check);
        let lines = self.get(key).into_iter().chain(added);
        let tables = self.tables.declared.iter().filter(|of| of.subject == subject);
        lines.map(|given| given.declared(subject, key.flag())).chain(tables.cloned()).collect()
    }

    /// The same without their origins.
    pub(crate) fn definitions(&self, subject: Subject) -> Vec<Definition> {
        self.declared(subject).into_iter().flat_map(|of| of.definitions).collect()
    }
}

/// The file in which `init` and `join` write settings, so that they never change that of the user.
pub fn written_beside(config: &Path) -> PathBuf {
    config.with_extension("auto.toml")
}

/// The file with the variables of the service.
pub fn variables_beside(config: &Path) -> PathBuf {
    config.with_file_name("environment")
}

pub fn of_command_line(flag: &Flag, matches: &ArgMatches) -> Option<Given> {
    if matches.value_source(flag.name) != Some(ValueSource::CommandLine) {
        return None;
    }
    let values = matches
        .get_many(flag.name)?
        .flat_map(|value: &String| values(flag, value, SourceKind::Flag));
    let values = values.collect();
    Some(Given { values, origin: Origin::Flag(flag.key) })
}

/// The values in one text, without the quotes and white space that programs and people leave around
/// them.
fn values(flag: &Flag, text: &str, source: SourceKind) -> Vec<String> {
    match flag.takes {
        FlagValues::Many => text::entries(flag.kind, text, source),
        // An empty value may be valid.
        FlagValues::One | FlagValues::Switch => vec![text::unquoted(text).to_owned()],
    }
}

/// Suggests the known setting that is most similar to `name`.
fn did_you_mean(name: &str, known: impl Iterator<Item = String>) -> String {
    let letters = name.strip_prefix(PREFIX).unwrap_or(name).len();
    canary_net::options::did_you_mean(name, letters, known)
}
