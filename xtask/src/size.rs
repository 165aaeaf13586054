//! Measures the code of the product, and keeps the number of its named closures from rising.
//!
//! The product is the sources of all crates, without the simulator, tests, fuzz targets and
//! generated messages.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::files::files_below;

/// The most named closures, such as `let is_open = |…|`, that each crate may have. Other crates may
/// have none. A function, a method or a loop is easier to read, so these numbers may only fall.
const CLOSURES_MAX: &[(&str, usize)] = &[
    ("api", 93),
    ("bot", 116),
    ("client", 2),
    ("config", 45),
    ("core", 131),
    ("daemon", 42),
    ("delivery", 28),
    ("history", 64),
    ("net", 19),
    ("node", 83),
    ("old-bots", 19),
    ("queries", 53),
    ("rpc", 3),
];

/// A file whose path contains one of these is no part of the product.
const OUTSIDE: [&str; 4] = ["crates/sim/", "/tests", "/messages/", "fuzz"];

#[derive(Debug, Default, PartialEq, Eq)]
struct Size {
    /// Without comments and empty lines.
    lines: usize,
    closures: usize,
}

impl Size {
    fn add(&mut self, source: &str) {
        let mut code = Vec::new();
        for line in source.lines() {
            if line.trim_start_matches("pub(crate) ").starts_with("mod tests {") {
                // Its attribute.
                code.pop();
                break;
            }
            let line = line.trim_start();
            if !line.is_empty() && !line.starts_with("//") {
                code.push(line);
            }
        }
        self.lines += code.len();
        self.closures += code.windows(2).filter(|two| names_closure(two[0], two[1])).count();
    }
}

/// Whether a line gives a name to a closure. `rustfmt` may put the closure on the next line.
fn names_closure(line: &str, next: &str) -> bool {
    let Some((_, value)) = line.strip_prefix("let ").and_then(|rest| rest.split_once(" =")) else {
        return false;
    };
    let value = if value.is_empty() { next } else { value.trim_start() };
    value.trim_start_matches("async ").trim_start_matches("move ").starts_with('|')
}

/// Prints the size of the product, and returns the crates with too many named closures.
pub(crate) fn problems(root: &Path) -> Vec<String> {
    let sizes = by_crate(root);
    let lines: usize = sizes.values().map(|size| size.lines).sum();
    let closures: usize = sizes.values().map(|size| size.closures).sum();
    println!("tidy: the product has {lines} lines of code and {closures} named closures");
    let mut problems = Vec::new();
    for (name, Size { lines, closures }) in sizes {
        let limit = CLOSURES_MAX.iter().find(|(known, _)| *known == name);
        let limit = limit.map_or(0, |(_, limit)| *limit);
        println!("  {name:<9}{lines:>6} lines {closures:>4} named closures, at most {limit}");
        if closures > limit {
            problems.push(format!(
                "crates/{name} has {closures} named closures (`let name = |…|`), and xtask/src/size.rs allows {limit}: write a function, a method or a loop"
            ));
        }
    }
    problems
}

fn by_crate(root: &Path) -> BTreeMap<String, Size> {
    let mut sizes = BTreeMap::<_, Size>::new();
    for path in files_below(root, &["crates"], "rs") {
        let shown = path.strip_prefix(root).unwrap_or(&path).display().to_string();
        let parts: Vec<_> = shown.split('/').collect();
        if let [_, name, "src", ..] = parts[..]
            && !OUTSIDE.iter().any(|part| shown.contains(part))
        {
            let source = fs::read_to_string(&path).unwrap_or_default();
            sizes.entry(name.to_owned()).or_default().add(&source);
        }
    }
    sizes
}

#[cfg(test)]
mod tests {
    use super::Size;

    #[test]
    fn only_named_closures_and_code_outside_of_tests_count() {
        let cases = [
            ("let is_odd = |number| number % 2 == 1;", 1, 1),
            ("let mut next: Step = move || count();", 1, 1),
            ("let read = async || file.read().await;", 1, 1),
            ("let name =\n    |side| side.name();", 2, 1),
            ("let odd = numbers.filter(|number| number % 2 == 1);", 1, 0),
            ("let is_over =\n    is_closed || is_lost;", 2, 0),
            ("// let is_odd = |number| true;\n\nrun();", 1, 0),
        ];
        for (body, lines, closures) in cases {
            let tests = "#[cfg(test)]\nmod tests {\n    let helper = || 1;\n}";
            let mut size = Size::default();
            size.add(&format!("fn main() {{\n{body}\n}}\n\n{tests}\n"));
            assert_eq!(size, Size { lines: lines + 2, closures }, "{body}");
        }
    }
}
