//! Shortens names of nodes: leaves out the parts that they share, and keeps the parts that differ.

use std::collections::{BTreeMap, BTreeSet};

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

/// Replaces a part of a name that is left out.
const CUT: char = '…';

/// The most columns of a label before a text, such as a key or a time.
const LABELS_MAX: usize = 27;

/// Shortened names. Each one fits a given width, and no two are equal.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names {
    shown: BTreeMap<String, String>,
    /// The domains that are left out.
    domains: Vec<String>,
}

/// Names with the same domain, which are shortened in the same way.
#[derive(Debug, Default)]
struct Family<'a> {
    domain: &'a str,
    /// The names without the domain.
    hosts: Vec<&'a str>,
    /// The names without the ending that all names share.
    starts: Vec<&'a str>,
    /// The same, also without the beginning that all names share.
    cores: Vec<&'a str>,
}

impl Names {
    /// Shortens these names to `width` columns. Some characters are two columns wide.
    pub(crate) fn fitted<'a>(names: impl IntoIterator<Item = &'a str>, width: usize) -> Self {
        let names: Vec<&str> = BTreeSet::from_iter(names).into_iter().collect();
        let (mut fitted, mut taken) = (Self::default(), BTreeSet::new());
        let mut waiting = families(&names);
        for way in 0..WAYS_BEFORE_CUTS.saturating_add(width) {
            if waiting.is_empty() {
                break;
            }
            let labels: Vec<_> = waiting.iter().map(|family| family.shown(way, width)).collect();
            let mut uses = BTreeMap::new();
            for label in labels.iter().flatten().flatten() {
                *uses.entry(label.clone()).or_insert(0) += 1;
            }
            let is_own = |label: &String| uses[label] == 1 && !taken.contains(label);
            let is_chosen: Vec<_> = labels
                .iter()
                .map(|shown| shown.as_ref().is_some_and(|all| all.iter().all(is_own)))
                .collect();
            for ((family, shown), is_chosen) in
                std::mem::take(&mut waiting).into_iter().zip(labels).zip(is_chosen)
            {
                let Some(shown) = shown.filter(|_| is_chosen) else {
                    waiting.push(family);
                    continue;
                };
                taken.extend(shown.iter().cloned());
                // The other ways keep the domain, or a part of it.
                let is_left_out = (1..=3).contains(&way) && !family.domain.is_empty();
                fitted.domains.extend(is_left_out.then(|| family.domain.to_owned()));
                fitted.shown.extend(family.names().zip(shown));
            }
        }
        // In this width, nothing distinguishes these names, so they get numbers.
        for (number, name) in waiting.iter().flat_map(Family::names).enumerate() {
            let number = format!("#{}", number + 1);
            let start = fitting(name.chars(), width.saturating_sub(number.len()));
            fitted.shown.insert(name, format!("{start}{number}"));
        }
        fitted
    }

    /// The shortened form of a name.
    pub(crate) fn of_node<'a>(&'a self, name: &'a str) -> &'a str {
        self.shown.get(name).map_or(name, String::as_str)
    }

    /// A text without the domains that are left out.
    pub(crate) fn in_text(&self, text: &str) -> String {
        self.domains.iter().fold(text.to_owned(), |text, domain| text.replace(domain, ""))
    }

    /// The width of the widest name.
    pub(crate) fn width(&self) -> usize {
        self.shown.values().map(|name| name.width()).max().unwrap_or(0)
    }

    /// The domains that are left out of names.
    pub(crate) fn left_out(&self) -> &[String] {
        &self.domains
    }
}

/// Ways to shorten names that are tried before names are cut at each position.
const WAYS_BEFORE_CUTS: usize = 5;

impl Family<'_> {
    /// Shortens all names in one way; `None` if this way is unsuitable. The first ways keep most of
    /// each name.
    fn shown(&self, way: usize, width: usize) -> Option<Vec<String>> {
        let each = |names: &[&str], shown: &dyn Fn(&str) -> String| {
            Some(names.iter().map(|name| shown(name)).collect())
        };
        let fit = |names: &[&str], width| names.iter().all(|name| name.width() <= width);
        match way {
            0 => Some(self.names().collect())
                .filter(|names: &Vec<String>| names.iter().all(|name| name.width() <= width)),
            1 => each(&self.hosts, &str::to_owned).filter(|_| fit(&self.hosts, width)),
            2 => {
                let own = after_shared_words(&self.hosts);
                let suits = own.len() > 1 && fit(&own, width.saturating_sub(1));
                each(&own, &|name| format!("{CUT}{name}")).filter(|_| suits)
            }
            3 => each(&self.hosts, &|name| cut(name, 0, width)),
            4 => each(&self.starts, &|name| {
                format!("{}{CUT}", cut(name, 0, width.saturating_sub(1)))
            }),
            _ => each(&self.cores, &|name| cut(name, way - WAYS_BEFORE_CUTS, width)),
        }
    }

    /// The whole names.
    fn names(&self) -> impl Iterator<Item = String> {
        self.hosts.iter().map(|host| format!("{host}{}", self.domain))
    }
}

fn families<'a>(names: &[&'a str]) -> Vec<Family<'a>> {
    let end = shared_length(names.iter().map(|name| name.chars().rev()));
    let start = shared_length(names.iter().map(|name| name.chars()));
    let mut families: BTreeMap<&str, Family<'_>> = BTreeMap::new();
    for name in names {
        let domain = domain(name);
        let family =
            families.entry(domain).or_insert_with(|| Family { domain, ..Family::default() });
        family.hosts.push(name.strip_suffix(domain).unwrap_or(name));
        family.starts.push(between(name, 0, end));
        family.cores.push(between(name, start, end));
    }
    families.into_values().collect()
}

/// Whether a text is a name without its domain, or such a name with a part cut out.
pub(crate) fn is_shown_as(name: &str, text: &str) -> bool {
    let uncut = text.trim_end_matches(CUT);
    let (start, end) = uncut.split_once(CUT).unwrap_or((uncut, ""));
    let is_end = |rest: &str| rest.starts_with('.') || text.ends_with(CUT);
    let Some(rest) = name.strip_prefix(start).filter(|_| !(start.is_empty() && end.is_empty()))
    else {
        return false;
    };
    let ends = rest.match_indices(end).map(|(index, _)| &rest[index + end.len()..]);
    match end {
        "" => is_end(rest),
        _ => ends.into_iter().any(|rest| rest.is_empty() || is_end(rest)),
    }
}

/// How many characters all sequences share at their start. The last character of each never counts.
fn shared_length<T: PartialEq>(mut all: impl Iterator<Item = impl Iterator<Item = T>>) -> usize {
    let Some(first) = all.next() else { return 0 };
    let first: Vec<_> = first.collect();
    all.fold(first.len().saturating_sub(1), |length, other| {
        let other: Vec<_> = other.collect();
        let same = first.iter().zip(&other).take_while(|(a, b)| a == b).count();
        length.min(same).min(other.len().saturating_sub(1))
    })
}

/// Names without the first words that all of them share.
fn after_shared_words<'a>(names: &[&'a str]) -> Vec<&'a str> {
    let length = shared_length(names.iter().map(|name| name.chars()));
    let shared: String = names.iter().flat_map(|name| name.chars()).take(length).collect();
    let words = shared
        .rfind(|sign: char| !sign.is_alphanumeric())
        .map_or(0, |end| shared[end..].chars().next().map_or(0, char::len_utf8) + end);
    names.iter().map(|name| &name[words..]).collect()
}

/// The domain of a name. An IP address has no domain, because it is only valid as a whole.
fn domain(name: &str) -> &str {
    let domain = name.find('.').filter(|start| *start > 0).map_or("", |start| &name[start..]);
    if domain.contains(char::is_alphabetic) { domain } else { "" }
}

/// A name without this many characters at its start and its end. At least one character remains.
fn between(name: &str, start: usize, end: usize) -> &str {
    let rest = after(name, start);
    let kept = rest.chars().count().saturating_sub(end).max(1);
    rest.char_indices().nth(kept).map_or(rest, |(at, _)| &rest[..at])
}

/// A text without its first characters.
fn after(text: &str, signs: usize) -> &str {
    text.char_indices().nth(signs).map_or("", |(start, _)| &text[start..])
}

/// The first characters that fit into `width` columns.
fn fitting(signs: impl Iterator<Item = char>, width: usize) -> String {
    let mut taken = 0;
    let fits = |sign: &char| {
        taken += sign.width().unwrap_or(0);
        taken <= width
    };
    signs.take_while(fits).collect()
}

/// Shortens a name to `width` columns. A longer name keeps its first `head` columns and its end.
fn cut(name: &str, head: usize, width: usize) -> String {
    if name.width() <= width {
        return name.to_owned();
    }
    let room = width.saturating_sub(1);
    let start = fitting(name.chars(), head.min(room));
    let end = fitting(name.chars().rev(), room - start.width());
    let end: String = end.chars().rev().collect();
    format!("{start}{CUT}{end}")
}

/// Aligns a text to the right in `width` columns.
pub(crate) fn at_right(text: &str, width: usize) -> String {
    format!("{}{text}", " ".repeat(width.saturating_sub(text.width())))
}

/// Aligns a text to the left in `width` columns.
pub(crate) fn at_left(text: &str, width: usize) -> String {
    format!("{text}{}", " ".repeat(width.saturating_sub(text.width())))
}

/// Wraps lines between words, at `room` columns. The next line begins below the text, not below its
/// label.
pub(crate) fn folded(text: &str, room: Option<usize>) -> String {
    let room = room.unwrap_or(usize::MAX);
    text.split_inclusive('\n').map(|line| folded_line(line, room)).collect()
}

fn folded_line(line: &str, room: usize) -> String {
    if line.trim_end().width() <= room {
        return line.to_owned();
    }
    let text = line.trim_start();
    let indent = line.len() - text.len();
    let ends = text.match_indices("  ").map(|(end, _)| indent + end);
    let starts = ends.map(|end| line.len() - line[end..].trim_start().len());
    let label = starts.take_while(|start| *start <= LABELS_MAX).last();
    let point = ["- ", "-> "].iter().find(|point| text.starts_with(*point));
    let point = point.map(|point| indent + point.len());
    let (start, words) = line.split_at(label.or(point).unwrap_or(indent));
    // On a narrow terminal, the text needs all columns.
    let hanging = if start.width() * 2 > room { 0 } else { start.width() };
    let (mut folded, mut taken) = (start.to_owned(), start.width());
    for word in words.split_inclusive(' ') {
        if taken + word.trim_end().width() > room && taken > hanging {
            folded.truncate(folded.trim_end().len());
            folded.push('\n');
            folded.push_str(&" ".repeat(hanging));
            taken = hanging;
        }
        folded.push_str(word);
        taken += word.width();
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_shown(names: &[&str], width: usize, expected: &[&str]) {
        let fitted = Names::fitted(names.iter().copied(), width);
        let shown: Vec<_> = names.iter().map(|name| fitted.of_node(name)).collect();
        assert_eq!(shown, expected);
        assert!(shown.iter().all(|name| name.width() <= width), "{shown:?}");
    }

    #[test]
    fn shortened_names_keep_the_part_that_differs() {
        let domain = ".eu-central-1.compute.internal";
        let nodes =
            ["ip-10-0-1-34", "ip-10-0-2-34", "ip-10-0-3-7"].map(|host| format!("{host}{domain}"));
        let nodes = nodes.each_ref().map(String::as_str);
        assert_shown(&nodes, 24, &["ip-10-0-1-34", "ip-10-0-2-34", "ip-10-0-3-7"]);
        assert_shown(&nodes, 8, &["…1-34", "…2-34", "…3-7"]);
        assert_eq!(Names::fitted(nodes, 8).left_out(), [domain]);
        // A name of another kind changes nothing.
        let [first, second, _] = nodes;
        assert_shown(&[first, second, "owl"], 8, &["…1-34", "…2-34", "owl"]);
        assert_shown(&[first, second, "a-host-of-ours"], 8, &["…1-34", "…2-34", "…of-ours"]);
        // If two domains have a host with the same name, the host name alone is not enough.
        assert_shown(&["db.staging.example", "db.prod.example"], 8, &["…taging…", "db.prod…"]);
        // The whole names fit.
        assert_shown(&["owl", "swan"], 8, &["owl", "swan"]);
        // The difference is in the middle.
        assert_shown(
            &["datacenter-west-0001-production", "datacenter-west-0002-production"],
            8,
            &["…t-0001…", "…t-0002…"],
        );
        // Neither the start nor the end tells all of them apart.
        assert_shown(
            &["1-of-storage-in-eu", "2-of-storage-in-eu", "1-of-storage-in-us"],
            8,
            &["1…-in-eu", "2…-in-eu", "1…-in-us"],
        );
        // An address is only valid as a whole.
        assert_shown(&["10.10.0.101", "10.11.0.101"], 8, &["…0.0.101", "…1.0.101"]);
    }

    #[test]
    fn no_two_names_are_shown_alike() {
        let middles = ["ax", "ay", "bx", "by"];
        for width in [4, 8, 16] {
            let names: Vec<_> = (0..400)
                .map(|n| {
                    let (a, b) = (middles[n % 4], middles[n / 4 % 4]);
                    format!("{a}-long-start-{b}-{}-long-{a}-end-of-{b}", n / 16)
                })
                .collect();
            let fitted = Names::fitted(names.iter().map(String::as_str), width);
            let shown: BTreeSet<_> = names.iter().map(|name| fitted.of_node(name)).collect();
            assert_eq!(shown.len(), names.len(), "{width}");
        }
    }

    #[test]
    fn a_long_line_goes_on_below_its_text() {
        let text = "\
all is well
pairs      1 ok, 2 failed, 3 unknown
  - how they fail: 2 refused
";
        let narrow = "\
all is well
pairs      1 ok, 2
           failed, 3
           unknown
  - how they fail: 2
    refused
";
        assert_eq!(folded(text, Some(22)), narrow);
        assert_eq!(folded(text, None), text);
    }

    #[test]
    fn wide_characters_take_two_columns() {
        assert_shown(&["東京東京東京1", "東京東京東京2"], 8, &["…京東京1", "…京東京2"]);
    }
}
