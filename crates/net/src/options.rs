//! The options after the `#` of a check or a receiver, as in `#name=shop&timeout=10s`.

/// Longer names aren't quoted in errors, because they may be a misplaced secret.
const NAME_CHARS_MAX: usize = 24;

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
