//! The options after the `#` of a check or a receiver, as in `#name=shop&timeout=10s`.

use std::fmt;

use canary_core::Secret;

/// Longer names aren't quoted in errors, because they may be a misplaced secret.
const NAME_CHARS_MAX: usize = 24;

/// Names and values, in the order in which they were given. A name may repeat.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Options(Vec<(String, Option<Secret>)>);

impl Options {
    /// Adds an option.
    pub fn push(&mut self, name: &str, value: &str) {
        self.0.push((name.to_owned(), Some(value.into())));
    }

    /// Adds a part that has no `=`, such as the `/login` of an address from a browser.
    pub fn push_bare(&mut self, name: &str) {
        self.0.push((name.to_owned(), None));
    }

    /// All of them. A part that has no `=` has no value.
    pub fn written(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_ref().map(Secret::reveal)))
    }

    /// The same, with an empty value for such a part.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.written().map(|(name, value)| (name, value.unwrap_or_default()))
    }

    /// The values of one option.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.iter().filter(move |(given, _)| *given == name).map(|(_, value)| value)
    }

    /// The value that counts for an option that only takes one.
    pub fn last(&self, name: &str) -> Option<&str> {
        self.all(name).last()
    }

    /// Removes an option, and returns its values.
    pub fn take(&mut self, name: &str) -> Vec<String> {
        let values = self.all(name).map(str::to_owned).collect();
        self.0.retain(|(given, _)| given != name);
        values
    }
}

impl<'a> FromIterator<(&'a str, &'a str)> for Options {
    fn from_iter<T: IntoIterator<Item = (&'a str, &'a str)>>(all: T) -> Self {
        let mut options = Self::default();
        all.into_iter().for_each(|(name, value)| options.push(name, value));
        options
    }
}

impl fmt::Debug for Options {
    /// Even a name may be a misplaced secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({} options)", self.0.len())
    }
}

/// One option. The one-line form, the keys of a table and the JSON Schema all come from these.
#[derive(Clone, Copy, Debug)]
pub struct OptionSpec {
    /// A name that ends in a dot stands for all that start with it.
    pub name: &'static str,
    /// The values that it takes.
    pub value: OptionValue,
    /// What it does, for an editor to show.
    pub help: &'static str,
}

/// The values of an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionValue {
    /// One text.
    Text,
    /// One whole number.
    Integer,
    /// `on` or `off`.
    Switch,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// The option may be repeated, and every value counts.
    List,
    /// The path of a file that may hold a secret.
    File,
}

impl OptionSpec {
    /// Describes an option.
    pub const fn new(name: &'static str, value: OptionValue, help: &'static str) -> Self {
        Self { name, value, help }
    }

    /// Whether an option with this name is this one.
    pub fn is_called(&self, name: &str) -> bool {
        if self.name.ends_with('.') { name.starts_with(self.name) } else { name == self.name }
    }
}

/// Suggests the known name that is most similar to `name`, if at most three letters differ, and
/// less than half of its `letters`.
pub fn did_you_mean(name: &str, letters: usize, known: impl Iterator<Item = String>) -> String {
    let nearest = known.map(|known| (strsim::osa_distance(&known, name), known)).min();
    nearest
        .filter(|(wrong, _)| *wrong <= 3 && wrong * 2 < letters)
        .map_or_else(String::new, |(_, known)| format!("; did you mean {known}?"))
}

/// The error about an option that isn't one of the `known` ones.
pub fn unknown(name: &str, known: &[OptionSpec]) -> String {
    let known = Vec::from_iter(known.iter().map(|spec| spec.name));
    let is_plain = name.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_.".contains(sign));
    let is_quoted = is_plain && name.len() <= NAME_CHARS_MAX;
    let name = if is_quoted { name } else { "after the #" };
    let names = known.iter().map(|&known| known.to_owned());
    match did_you_mean(&name.to_ascii_lowercase(), name.len(), names) {
        suggestion if !suggestion.is_empty() => format!("unknown option {name}{suggestion}"),
        _ if known.is_empty() => format!("unknown option {name}; it takes none"),
        _ => format!("unknown option {name}; the options are {}", known.join(", ")),
    }
}
