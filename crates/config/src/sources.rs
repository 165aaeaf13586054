//! Collects settings: a flag overrides a variable, a variable overrides the file, and the file
//! overrides the default.

pub mod environment;
pub mod file;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use clap::ArgMatches;
use clap::parser::ValueSource;

use self::environment::ADDED_CHECKS;
use crate::flags::{FLAGS, Flag, FlagValues, Key, ValueKind};
use crate::tables::Subject;
use crate::text;
use crate::text::SourceKind;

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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Given {
    pub values: Vec<String>,
    pub origin: Origin,
}

/// All settings that have a value from any source, as text.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    given: BTreeMap<Key, Given>,
    /// The checks that `init` and `join` add to those of `--check`.
    pub added_checks: Option<Given>,
    /// The tables of the files. They add to the other checks and receivers, and nothing overrides
    /// them.
    pub tables: file::Tables,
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
    /// Collects the settings of all sources. Errors are added to `problems`.
    pub fn collect(
        matches: &ArgMatches,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        problems: &mut Vec<SettingError>,
    ) -> Self {
        let mut sources = Self::default();
        let variables = variables(environment, problems, &mut sources.empty);
        sources.added_checks = added_checks(&variables);
        for flag in FLAGS {
            let given = of_command_line(flag, matches).or_else(|| of_environment(flag, &variables));
            if let Some(given) = given {
                sources.given.insert(flag.key, given);
            }
        }
        if let Some(path) =
            sources.get(Key::Config).and_then(|given| given.values.last()).map(PathBuf::from)
        {
            let (written, variables) = (written_beside(&path), variables_beside(&path));
            sources.is_set_up = written.exists();
            // The service may not read this file, and gets the variables from systemd.
            if sources.is_set_up
                && let Ok(text) = file::read(&variables)
            {
                sources.add_variables(&variables, &text);
            }
            sources.add_file(&path, problems);
            if sources.is_set_up {
                sources.add_file(&written, problems);
            }
        }
        sources
    }

    /// Adds the settings in a file of variables, except those that another source has set.
    pub fn add_variables(&mut self, path: &Path, text: &str) {
        let assignments = environment::assignments(text).into_iter();
        let mut variables: BTreeMap<_, _> =
            assignments.map(|one| (one.name.to_owned(), one.value)).collect();
        variables.retain(|_, value| !value.is_empty());
        let located = |given: Given| Given {
            origin: Origin::Variable(format!("{} in {}", given.origin, path.display())),
            ..given
        };
        for flag in FLAGS {
            if let Some(given) = of_environment(flag, &variables) {
                self.given.entry(flag.key).or_insert(located(given));
            }
        }
        if let Some(given) = added_checks(&variables) {
            self.added_checks.get_or_insert(located(given));
        }
    }

    /// Adds the settings of a file, except those that another source has set.
    pub fn add_file(&mut self, path: &Path, problems: &mut Vec<SettingError>) {
        match file::read(path) {
            Ok(text) => self.add_text(path, &text, problems),
            Err(what) => {
                problems.push(SettingError(format!(
                    "the configuration file {} {what}",
                    path.display()
                )));
            }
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

    /// The settings of a single file.
    pub fn of_text(path: &Path, text: &str, problems: &mut Vec<SettingError>) -> Self {
        let mut sources = Self::default();
        sources.add_text(path, text, problems);
        sources
    }

    /// Removes a setting.
    pub fn forget(&mut self, key: Key) {
        self.given.remove(&key);
    }

    fn add_text(&mut self, path: &Path, text: &str, problems: &mut Vec<SettingError>) {
        let mut settings = Vec::new();
        for part in file::parts(text) {
            settings.extend(file::settings(
                path,
                &part,
                &mut self.tables,
                problems,
                &mut self.warnings,
            ));
        }
        for (flag, values, excerpt) in settings {
            let origin = Origin::File(path.to_owned(), flag.key);
            match self.given.entry(flag.key) {
                Entry::Vacant(unset) => {
                    unset.insert(Given { values, origin });
                    self.excerpts.insert(flag.key, excerpt);
                }
                // A receiver that is left out would go unnoticed until an alert is missed.
                Entry::Occupied(first) if self.is_set_up && flag.kind == ValueKind::Url => {
                    let first = &first.get().origin;
                    self.warnings
                        .push(format!("{origin} has no effect, because {first} overrides it"));
                }
                Entry::Occupied(_) => {}
            }
        }
    }

    /// The line with one entry of a list, if the setting comes from a file.
    pub(crate) fn line_of(&self, key: Key, entry: &str) -> Option<usize> {
        self.excerpts.get(&key).map(|excerpt| excerpt.line_of(entry))
    }

    /// The variables of these settings that are set to an empty value.
    pub(crate) fn empty_variables(&self, keys: &[Key]) -> Vec<&str> {
        let variables: Vec<_> = keys.iter().flat_map(|key| names_of(key.flag())).collect();
        self.empty.iter().filter(|name| variables.contains(name)).map(String::as_str).collect()
    }

    /// The value of a setting, and its source.
    pub fn get(&self, key: Key) -> Option<&Given> {
        self.given.get(&key)
    }

    /// Like [`Self::get`], followed by the checks and receivers that add to the setting.
    pub fn all(&self, key: Key) -> impl Iterator<Item = &Given> {
        let added = self.added_checks.as_ref().filter(|_| key == Key::Check);
        let tables = self.tables.given.iter().filter(move |(of, _)| *of == key);
        self.get(key).into_iter().chain(added).chain(tables.map(|(_, given)| given))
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

fn added_checks(variables: &BTreeMap<String, String>) -> Option<Given> {
    let values =
        text::entries(ValueKind::Check, variables.get(ADDED_CHECKS)?, SourceKind::Variable);
    Some(Given { values, origin: Origin::Variable(ADDED_CHECKS.to_owned()) })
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

/// The variables that are settings of this program. A variable that cannot be read, or that belongs
/// to no setting, is an error. If it counted as unset, it could open what it should close.
fn variables(
    environment: impl IntoIterator<Item = (OsString, OsString)>,
    problems: &mut Vec<SettingError>,
    empty: &mut Vec<String>,
) -> BTreeMap<String, String> {
    let known: Vec<_> = FLAGS.iter().flat_map(names_of).collect();
    let mut variables = BTreeMap::new();
    for (name, value) in environment {
        let name = name.to_string_lossy().into_owned();
        let is_known = known.contains(&name) || name == ADDED_CHECKS;
        if !is_known && !name.starts_with(PREFIX) {
            continue;
        }
        let Ok(value) = value.into_string() else {
            problems.push(SettingError(format!(
                "{name}: the value is not valid UTF-8, so it can't be used"
            )));
            continue;
        };
        if value.is_empty() {
            empty.push(name);
            continue;
        }
        if is_service_link(&name, &value) {
            continue;
        }
        if !is_known {
            let hint = did_you_mean(&name, FLAGS.iter().map(Flag::variable));
            let unset = if hint.is_empty() { "; unset it" } else { " If not, unset it" };
            problems.push(SettingError(format!("{name}: unknown variable{hint}{unset}")));
            continue;
        }
        variables.insert(name, value);
    }
    variables
}

/// The names of a setting's variable. The chart of the Go program sets MESH_DEBUG-GRPC,
/// with the dash.
fn names_of(flag: &Flag) -> [String; 2] {
    [flag.variable(), format!("{PREFIX}{}", flag.name.to_uppercase())]
}

/// Whether Kubernetes injected a variable for a Service whose name begins with `mesh`, as in
/// MESH_PORT=tcp://… and MESH_API_SERVICE_HOST.
fn is_service_link(name: &str, value: &str) -> bool {
    let ends = ["_SERVICE_HOST", "_SERVICE_PORT"].iter().any(|end| name.ends_with(end));
    let of_port = |protocol: &str| name.contains(protocol) && name.contains("_PORT_");
    ends || name.contains("_SERVICE_PORT_")
        || (name.ends_with("_PORT") && value.contains("://"))
        || ["_TCP", "_UDP", "_SCTP"].into_iter().any(of_port)
}

fn of_environment(flag: &Flag, variables: &BTreeMap<String, String>) -> Option<Given> {
    let (name, value) = names_of(flag).into_iter().find_map(|name| {
        let value = variables.get(&name)?;
        Some((name, value))
    })?;
    Some(Given {
        values: values(flag, value, SourceKind::Variable),
        origin: Origin::Variable(name),
    })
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
