//! The grammar of the one-line form, `ADDRESS#NAME=VALUE&NAME=VALUE`.
//!
//! People write checks, receivers and rules this way, and bots publish their checks in it. No other
//! code splits such a text.

/// The part before the options.
pub fn address(text: &str) -> &str {
    split(text).0
}

/// The address, and whatever follows the first `#`.
pub fn split(text: &str) -> (&str, Option<&str>) {
    text.split_once('#').map_or((text, None), |(address, rest)| (address, Some(rest)))
}

/// The options as they're written, such as `name=db`.
///
/// People also append an option with another `#`. So that separates options too, unless it's part of
/// a value and no option follows, as in `name=#ops`.
pub fn options(text: &str) -> impl Iterator<Item = &str> {
    let parts = split(text).1.into_iter().flat_map(|rest| rest.split('&'));
    parts.flat_map(|mut rest| {
        std::iter::from_fn(move || {
            rest = rest.trim_start_matches('#');
            let (option, after) = rest.split_at(option_length(rest));
            rest = after;
            (!option.is_empty()).then_some(option)
        })
    })
}

/// The length of the first option in a text that has no `&`.
fn option_length(text: &str) -> usize {
    let mut parts = text.split('#');
    let first = parts.next().unwrap_or_default();
    let mut length = first.len();
    for part in parts {
        // A part such as `#/login` comes from a browser's address bar.
        let is_next = part.is_empty() || part.contains('=') || part.starts_with('/');
        if is_next || !first.contains('=') {
            break;
        }
        length += 1 + part.len();
    }
    length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_hash_separates_options_unless_it_is_part_of_a_value() {
        let cases: [(&str, &[&str]); 9] = [
            ("a", &[]),
            ("a#&#", &[]),
            ("a#b=1&c=2=3", &["b=1", "c=2=3"]),
            ("a#b=1#c=2", &["b=1", "c=2"]),
            ("a#b=1##c=2#", &["b=1", "c=2"]),
            ("a#b=#ops&c=x#2#d=1", &["b=#ops", "c=x#2", "d=1"]),
            ("a#b=1#/login", &["b=1", "/login"]),
            ("a#top#left#b=1", &["top", "left", "b=1"]),
            ("a#b=1&top", &["b=1", "top"]),
        ];
        for (text, expected) in cases {
            assert_eq!(address(text), "a");
            assert_eq!(Vec::from_iter(options(text)), expected, "{text}");
        }
    }
}
