//! Checks that no files of a crate import each other in a circle, so that a reader can start with
//! the files that have no imports. A module and the files in its folder may import each other, but
//! the root of a crate may not. An item that is imported through a re-export counts for the file
//! that defines it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use crate::files::files_below;

/// The code of each file by the path of its module. The root has the empty path.
type Files = BTreeMap<String, String>;

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let crates = fs::read_dir(root.join("crates")).into_iter().flatten().flatten();
    let circle = |folder: std::path::PathBuf| {
        let files = circle_in(&read(&folder.join("src")))?;
        let name = folder.file_name()?.display();
        Some(format!("files of {name} import each other in a circle, among {}", files.join(", ")))
    };
    crates.map(|entry| entry.path()).chain([root.join("xtask")]).filter_map(circle).collect()
}

/// Reads the sources of a crate, without comments and tests.
fn read(source: &Path) -> Files {
    let root = if source.join("lib.rs").exists() { "lib" } else { "main" };
    let file = |path: std::path::PathBuf| {
        let module =
            path.strip_prefix(source).ok()?.with_extension("").to_str()?.replace('/', "::");
        let module = if module == root { String::new() } else { module };
        let text = fs::read_to_string(&path).ok()?;
        let lines = text.split("#[cfg(test)]\nmod tests {").next()?.lines();
        let code = lines.filter(|line| !line.trim_start().starts_with("//"));
        // Text between quotes is no import.
        let code = code.map(|line| line.split('"').step_by(2).collect::<String>());
        let is_product = module != "main" && !module.contains("tests");
        is_product.then(|| (module, code.collect::<Vec<_>>().join("\n")))
    };
    files_below(source, &[""], "rs").into_iter().filter_map(file).collect()
}

/// Returns the items of the crate that this code of a module names, by their full paths.
fn named(code: &str, module: &str, files: &Files) -> Vec<String> {
    let parent =
        |module: &str| module.rsplit_once("::").map_or("", |(parent, _)| parent).to_owned();
    let mut paths = named_after(code, "crate::", "");
    paths.extend(named_after(&code.replace("super::super::", ""), "super::", &parent(module)));
    paths.extend(named_after(code, "super::super::", &parent(&parent(module))));
    let code = code.replace("self::", "");
    for child in files.keys().filter(|other| !other.is_empty() && parent(other) == module) {
        let name = child.rsplit("::").next().unwrap_or_default();
        for before in [' ', '(', '<', '&'] {
            paths.extend(named_after(&code, &format!("{before}{name}::"), child));
        }
    }
    paths
}

/// Returns the files of a crate that are part of a circle or between two circles. Each is listed
/// with its imports from this group.
fn circle_in(files: &Files) -> Option<Vec<String>> {
    let (mut exports, mut used) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
    for (module, code) in files {
        for statement in code.split(';') {
            let paths = named(statement, module, files);
            if !["pub use ", "pub(crate) use ", "pub(super) use "]
                .iter()
                .any(|start| statement.contains(start))
            {
                used.entry(module).or_default().extend(paths);
                continue;
            }
            for path in paths {
                let name = path.rsplit("::").next().unwrap_or_default();
                let exported = format!("{module}::{name}").trim_start_matches("::").to_owned();
                exports.insert(exported, path);
            }
        }
    }
    let is_below = |a: &str, b: &str| a.starts_with(&format!("{b}::"));
    let imports_of = |(module, paths): (&String, Vec<String>)| {
        let others = paths.into_iter().map(|path| file_of(&path, files, &exports));
        let is_other = |other: &String| {
            other != module && !is_below(other, module) && !is_below(module, other)
        };
        (module.clone(), others.filter(is_other).collect())
    };
    let mut imports: BTreeMap<String, BTreeSet<String>> =
        used.into_iter().map(imports_of).collect();
    // A file without imports from the remaining files is not part of a circle, and neither is a
    // file that no remaining file imports.
    loop {
        let before = imports.len();
        let left: BTreeSet<_> = imports.keys().cloned().collect();
        imports.retain(|_, used| {
            used.retain(|other| left.contains(other));
            !used.is_empty()
        });
        let used: BTreeSet<_> = imports.values().flatten().cloned().collect();
        imports.retain(|file, _| used.contains(file));
        if imports.is_empty() {
            return None;
        }
        if imports.len() == before {
            let shown = |(file, used): (String, BTreeSet<String>)| {
                format!("{file} (of {})", used.into_iter().collect::<Vec<_>>().join(" "))
            };
            return Some(imports.into_iter().map(shown).collect());
        }
    }
}

/// Returns the paths after each `start` in a source, below `parent`. Groups in braces are split
/// into separate paths.
fn named_after(code: &str, start: &str, parent: &str) -> Vec<String> {
    let mut paths = Vec::new();
    let below = |path: &str| match parent {
        "" => path.to_owned(),
        parent => format!("{parent}::{path}"),
    };
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    for rest in code.split(start).skip(1) {
        let path: String = rest.chars().take_while(|c| is_word(*c)).collect();
        let Some(group) = rest[path.len()..].strip_prefix('{') else {
            paths.push(below(&path));
            continue;
        };
        // One level of braces is enough, because deeper paths are in the same file or below it.
        let group: String = group.chars().take_while(|c| *c != ';').collect();
        let items = group.split([',', '{', '}']).map(str::trim).filter(|item| !item.is_empty());
        paths.extend(items.map(|item| {
            let item: String = item.chars().take_while(|c| is_word(*c)).collect();
            below(&format!("{path}{item}"))
        }));
    }
    paths
}

/// Returns the file that defines the item at a path.
fn file_of(path: &str, files: &Files, exports: &BTreeMap<String, String>) -> String {
    let mut path = path.trim_end_matches("::");
    while !files.contains_key(path) {
        path = match exports.get(path).filter(|defined| *defined != path) {
            Some(defined) => defined,
            None => path.rsplit_once("::").map_or("", |(parent, _)| parent),
        };
    }
    path.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn circles_are_found_through_exports_and_through_the_root() {
        #[rustfmt::skip]
        let table = [
            ("in one direction",     ["pub use a::A;",            "use crate::b::B;", "",                 ""],              false),
            ("directly",             ["",                         "use crate::b::B;", "use crate::a::A;", ""],              true),
            ("through an export",    ["pub use a::A;",            "use crate::b::B;", "use crate::A;",    ""],              true),
            ("through the root",     ["fn run() { a::run(); }",   "use crate::Root;", "",                 ""],              true),
            ("a folder and its own", ["",                         "",                 "use c::C;",        "use super::B;"], false),
        ];
        for (what, code, is_circle) in table {
            let files =
                ["", "a", "b", "b::c"].map(String::from).into_iter().zip(code.map(String::from));
            assert_eq!(circle_in(&files.collect()).is_some(), is_circle, "{what}");
        }
    }
}
