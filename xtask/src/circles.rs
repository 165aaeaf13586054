//! Checks that the parts of a crate do not import each other in a circle, so that a reader can
//! start with the parts that have no imports. There are two rules:
//!
//! - Files form no circle. A module and the files in its folder may import each other, but the root
//!   of a crate may not.
//! - Folders form no circle. `foo.rs` and all of `foo/` count as one, and are compared with their
//!   siblings, at every level of the crate.
//!
//! An item that is imported through a re-export counts for the file that defines it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use crate::files::files_below;

/// The code of each file by the path of its module. The root has the empty path.
type Files = BTreeMap<String, String>;

/// For each module, the modules that it imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut crates = vec![root.join("xtask")];
    for entry in fs::read_dir(root.join("crates")).into_iter().flatten().flatten() {
        crates.push(entry.path());
    }
    crates.sort();
    let mut problems = Vec::new();
    for folder in crates {
        let name = folder.file_name().unwrap_or_default().display();
        let imports = imports_of_files(&read(&folder.join("src")));
        let files = circles_of_files(&imports);
        if !files.is_empty() {
            let files = files.join(", ");
            problems.push(format!("files of {name} import each other in a circle: {files}"));
        }
        let folders = circles_of_folders(&imports);
        if !folders.is_empty() {
            let folders = folders.join("\n  ");
            problems.push(format!(
                "folders of {name} import each other in a circle; move what they share below \
                 both:\n  {folders}"
            ));
        }
    }
    problems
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

/// Returns the files that each file imports, except those above and below it.
fn imports_of_files(files: &Files) -> Imports {
    let mut exports = BTreeMap::new();
    let mut used = BTreeMap::<_, Vec<_>>::new();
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
    let mut imports = Imports::new();
    for (module, paths) in used {
        for path in paths {
            let other = file_of(&path, files, &exports);
            if !is_within(&other, module) && !is_within(module, &other) {
                imports.entry(module.clone()).or_default().insert(other);
            }
        }
    }
    imports
}

/// Whether `module` is `folder` itself or lies below it. Nothing lies below the root.
fn is_within(module: &str, folder: &str) -> bool {
    module == folder || module.starts_with(&format!("{folder}::"))
}

/// Describes each import that is part of a circle of files.
fn circles_of_files(imports: &Imports) -> Vec<String> {
    let mut found = Vec::new();
    for (file, others) in imports {
        for other in others {
            if leads_to(imports, other, file) {
                found.push(format!("{} uses {}", shown(file), shown(other)));
            }
        }
    }
    found
}

/// Describes each import of a file that is part of a circle of folders.
fn circles_of_folders(imports: &Imports) -> Vec<String> {
    let crossings = crossings(imports);
    let mut folders = Imports::new();
    for crossing in &crossings {
        folders.entry(crossing.from.clone()).or_default().insert(crossing.to.clone());
    }
    let mut found = Vec::new();
    for Crossing { from, to, file, imported } in &crossings {
        if leads_to(&folders, to, from) {
            found.push(format!("{from} -> {to}: {file} uses {imported}"));
        }
    }
    found.sort();
    found
}

/// An import that leads from a folder to one of its siblings.
struct Crossing {
    from: String,
    to: String,
    /// The importing file, within `from`.
    file: String,
    /// The imported file, within `to`.
    imported: String,
}

fn crossings(imports: &Imports) -> Vec<Crossing> {
    let mut crossings = Vec::new();
    for (file, others) in imports {
        for imported in others {
            // The root has no siblings.
            if file.is_empty() || imported.is_empty() {
                continue;
            }
            crossings.push(Crossing {
                from: largest_folder_without(file, imported).to_owned(),
                to: largest_folder_without(imported, file).to_owned(),
                file: file.clone(),
                imported: imported.clone(),
            });
        }
    }
    crossings
}

/// Returns the largest module that contains `file` and not `other`. This may be `file` itself.
fn largest_folder_without<'a>(file: &'a str, other: &str) -> &'a str {
    let mut folder = file;
    while let Some(end) = folder.rfind("::") {
        let parent = &folder[..end];
        if is_within(other, parent) {
            break;
        }
        folder = parent;
    }
    folder
}

/// Whether a chain of imports leads from `start` to `goal`.
fn leads_to(imports: &Imports, start: &str, goal: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut open = vec![start];
    while let Some(module) = open.pop() {
        if module == goal {
            return true;
        }
        if seen.insert(module) {
            open.extend(imports.get(module).into_iter().flatten().map(String::as_str));
        }
    }
    false
}

fn shown(module: &str) -> &str {
    if module.is_empty() { "the root" } else { module }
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
            let circles = circles_of_files(&imports_of_files(&files.collect()));
            assert_eq!(!circles.is_empty(), is_circle, "{what}");
        }
    }

    struct Case {
        what: &'static str,
        /// Lines of code, each after the name of its file.
        code: &'static [&'static str],
        /// The folders in a circle.
        found: &'static [&'static str],
    }

    impl Case {
        fn files(&self) -> Files {
            let mut files = Files::new();
            for module in ["", "a", "a::x", "a::x::p", "a::x::q", "a::y", "ab", "b", "b::x", "c"] {
                let mut code = String::new();
                for line in self.code {
                    code += line.strip_prefix(&format!("{module}: ")).unwrap_or_default();
                }
                files.insert(module.to_owned(), code);
            }
            files
        }
    }

    #[test]
    fn circles_of_folders_are_found_where_the_files_form_none() {
        #[rustfmt::skip]
        let table = [
            Case { what: "in one direction",    found: &[],               code: &["a::x: use crate::b::B;", "a::y: use crate::b::x::X;"] },
            Case { what: "two folders",         found: &["a", "b"],       code: &["a::x: use crate::b::B;", "b::x: use crate::a::y::Y;"] },
            Case { what: "a folder and a file", found: &["a", "c"],       code: &["a: use crate::c::C;", "c: use crate::a::y::Y;"] },
            Case { what: "three folders",       found: &["a", "b", "c"],  code: &["a::x: use crate::b::B;", "b::x: use crate::c::C;", "c: use crate::a::A;"] },
            Case { what: "inside a folder",     found: &["a::x", "a::y"], code: &["a::x::p: use crate::a::y::Y;", "a::y: use super::x::q::Q;"] },
            Case { what: "through an export",   found: &["a", "c"],       code: &[": pub use a::y::Y;", "a::x: use crate::c::C;", "c: use crate::Y;"] },
            Case { what: "similar names",       found: &["a", "ab"],      code: &["a::x: use crate::ab::B;", "ab: use crate::a::y::Y;"] },
            Case { what: "a folder's own file", found: &[],               code: &["a: use x::p::P;", "a::x::q: use crate::a::A;"] },
        ];
        for case in table {
            let imports = imports_of_files(&case.files());
            assert!(circles_of_files(&imports).is_empty(), "{}", case.what);
            let circles = circles_of_folders(&imports);
            let found: Vec<_> = circles.iter().filter_map(|line| line.split(' ').next()).collect();
            assert_eq!(found, case.found, "{}", case.what);
        }
    }
}
