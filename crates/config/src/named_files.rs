//! The files that settings and the options of URLs name.

use crate::flags::{FLAGS, Key, ValueKind};
use crate::sources::{Declared, Origin, Sources};
use crate::subject::Subject;

/// The options that name a file.
const OPTIONS: [&str; 3] = ["token-file", "header-file", "body-file"];

/// The paths in one setting.
pub struct NamedFiles {
    pub origin: Origin,
    pub paths: Vec<String>,
}

/// The files that a bot reads, apart from its configuration and its data.
pub fn all(sources: &Sources) -> Vec<NamedFiles> {
    let mut all = Vec::new();
    for flag in FLAGS.iter().filter(|flag| !matches!(flag.key, Key::Config | Key::DataDir)) {
        if let Some(subject) = Subject::of(flag.key) {
            all.extend(sources.declared(subject).into_iter().map(of_options));
        } else if let Some(given) = sources.get(flag.key).filter(|_| flag.kind == ValueKind::Path) {
            all.push(NamedFiles {
                origin: given.origin.clone(),
                paths: given.counted(flag).to_vec(),
            });
        }
    }
    all
}

fn of_options(Declared { definitions, origin, .. }: Declared) -> NamedFiles {
    let mut paths = Vec::new();
    for definition in &definitions {
        let named = OPTIONS.iter().filter_map(|name| definition.options().last(name));
        paths.extend(named.map(str::to_owned));
    }
    NamedFiles { origin, paths }
}
