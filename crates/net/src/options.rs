//! The options after the `#` of a check or a receiver, as in `#name=shop&timeout=10s`.

/// Longer names aren't quoted in errors, because they may be a misplaced secret.
const NAME_CHARS_MAX: usize = 24;

/// Suggests the known name that is most similar to `name`, if at most three letters differ, and
/// less than half of its `letters`.
pub fn did_you_mean(name: &str, letters: usize, known: impl Iterator<Item = String>) -> String {
    let nearest = known.map(|known| (strsim::osa_distance(&known, name), known)).min();
    nearest
        .filter(|(wrong, _)| *wrong <= 3 && wrong * 2 < letters)
        .map_or_else(String::new, |(_, known)| format!("; did you mean {known}?"))
}

/// The error about an option that isn't one of the `known` ones.
pub fn unknown(name: &str, known: &[&str]) -> String {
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
