//! The files that settings and the options of URLs name.

use canary_net::origin::Origin as Url;

use crate::flags::{FLAGS, Flag, FlagValues, Key, ValueKind};
use crate::sources::{Given, Origin, Sources};

/// The paths in one setting.
pub struct NamedFiles<'a> {
    pub origin: &'a Origin,
    pub paths: Vec<String>,
}

/// The files that a bot reads, apart from its configuration and its data.
pub fn all(sources: &Sources) -> Vec<NamedFiles<'_>> {
    let mut all = Vec::new();
    for flag in FLAGS.iter().filter(|flag| !matches!(flag.key, Key::Config | Key::DataDir)) {
        for given in sources.all(flag.key) {
            let paths = counted(flag, given).iter().flat_map(|value| paths_in(flag, value));
            all.push(NamedFiles { origin: &given.origin, paths: paths.collect() });
        }
    }
    all
}

/// The values that count: all of a list, or else the last one.
pub fn counted<'a>(flag: &Flag, Given { values, .. }: &'a Given) -> &'a [String] {
    match flag.takes {
        FlagValues::Many => values,
        FlagValues::One | FlagValues::Switch => &values[values.len().saturating_sub(1)..],
    }
}

fn paths_in(flag: &Flag, value: &str) -> Vec<String> {
    if flag.kind == ValueKind::Path {
        return vec![value.to_owned()];
    }
    // Only the options matter here, and a check may have an address that no receiver could.
    let Some((_, options)) = value.split_once('#').filter(|_| value.contains("://")) else {
        return Vec::new();
    };
    let Ok(url) = format!("http://host/#{options}").parse::<Url>() else { return Vec::new() };
    let names = ["token-file", "header-file", "body-file"];
    let paths = names.into_iter().filter_map(|name| url.option(name));
    paths.map(str::to_owned).collect()
}
