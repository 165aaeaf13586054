//! Checks the form of documents, and whether the files, commands and metrics that they name exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::files::files_below;

/// Prefixes of the paths that documents can name.
const FOLDERS: &[&str] =
    &["crates/", "docs/", "proto/", "fuzz/", "xtask/", ".ci/", "examples/", "charts/", "deploy/"];

/// Flags of third-party programs: cargo with its tests and benchmarks, kubectl, helm, systemctl,
/// iptables, rpm and Prometheus.
const FOREIGN_FLAGS: &str = "--bench --bins --example --include-ignored --lib --locked --nocapture --profile --release \
                             --show --test --workspace --from-literal --reuse-values --set --wait --now --web \
                             --api-versions --field-selector --dport --length --patch-file --nosignature --path \
                             --cacert --create-namespace --from-file --preserve-env --overwrite \
                             --set-string";

/// Pages that are generated from the code.
const GENERATED: [&str; 4] = [
    "docs/reference/api.md",
    "docs/reference/commands.md",
    "docs/reference/metrics.md",
    "docs/reference/settings.md",
];

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut problems = documents_name_what_exists(root);
    problems.extend(documents_lead_somewhere(root));
    problems.extend(released_links_work(root));
    problems.extend(flags_and_metrics_exist(root));
    problems.extend(prose_is_wrapped(root));
    problems.extend(documents_are_no_diary(root));
    problems
}

/// Returns all documents for readers.
fn documents(root: &Path) -> Vec<PathBuf> {
    let folders = ["docs", "crates", "charts", "deploy", "examples", "xtask"];
    let mut documents = files_below(root, &folders, "md");
    let names = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md"];
    documents.extend(names.map(|name| root.join(name)));
    documents.extend(["BENCHMARKS.md", "DECISIONS.md"].map(|name| root.join(name)));
    documents
}

/// Returns the words in a text that start with `start`, followed by characters that `more` accepts.
fn words_with<'a>(text: &'a str, start: &str, more: fn(char) -> bool) -> BTreeSet<&'a str> {
    let begins = text.match_indices(start).map(|(at, _)| at);
    let begins = begins.filter(|at| !text[..*at].ends_with(|c| more(c) || c == '-'));
    let word = |at: usize| {
        let rest = &text[at + start.len()..];
        let end = rest.find(|c| !more(c)).unwrap_or(rest.len());
        &text[at..at + start.len() + end]
    };
    begins.map(word).filter(|word| word.len() > start.len()).collect()
}

/// Checks that prose is wrapped at about 100 columns. Text that cannot be wrapped may be slightly
/// longer. Tables, code and generated pages have no limit.
fn prose_is_wrapped(root: &Path) -> Vec<String> {
    const COLUMNS_MAX: usize = 120;
    let mut problems = Vec::new();
    for document in documents(root) {
        let shown = document.strip_prefix(root).unwrap_or(&document).display().to_string();
        if GENERATED.contains(&shown.as_str()) {
            continue;
        }
        let mut is_code = false;
        for (number, line) in fs::read_to_string(&document).unwrap_or_default().lines().enumerate()
        {
            is_code ^= line.trim_start().starts_with("```");
            if !is_code && !line.starts_with('|') && line.chars().count() > COLUMNS_MAX {
                problems.push(format!("{shown}:{}: wrap it at 100 columns", number + 1));
            }
        }
    }
    problems
}

/// Checks that documents describe only the present, without dates of runs and without commits. Git
/// has both.
fn documents_are_no_diary(root: &Path) -> Vec<String> {
    let is_date = |word: &str| {
        let is_digit_or_dash = |(at, c): (usize, char)| match at {
            4 | 7 => c == '-',
            _ => c.is_ascii_digit(),
        };
        word.len() == 10 && word.chars().enumerate().all(is_digit_or_dash)
    };
    let is_commit = |word: &str| {
        (7..=40).contains(&word.len())
            && word.bytes().all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'))
            && word.contains(|c: char| c.is_ascii_digit())
            && word.contains(|c: char| c.is_ascii_alphabetic())
    };
    let mut problems = Vec::new();
    for document in documents(root) {
        let shown = document.strip_prefix(root).unwrap_or(&document).display().to_string();
        let mut is_code = false;
        for (number, line) in fs::read_to_string(&document).unwrap_or_default().lines().enumerate()
        {
            is_code ^= line.trim_start().starts_with("```");
            let words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
            for word in words.filter(|word| !is_code && (is_date(word) || is_commit(word))) {
                problems.push(format!(
                    "{shown}:{}: {word}: leave dates and commits to git",
                    number + 1
                ));
            }
        }
    }
    problems
}

/// Checks that every flag in a document is in a help text or belongs to a third-party program, and
/// that all metric families in documents, rules and dashboards exist.
fn flags_and_metrics_exist(root: &Path) -> Vec<String> {
    let read = |path: &PathBuf| fs::read_to_string(path).unwrap_or_default();
    let of_flag = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let of_metric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    let help: String = files_below(root, &["crates/bot/tests/golden"], "txt")
        .iter()
        .filter(|path| path.to_string_lossy().contains("help"))
        .chain(&files_below(root, &["crates/sim/tests/golden"], "txt"))
        .map(read)
        .collect();
    // Unlike the help texts that the tests keep, this page covers every subcommand.
    let commands = read(&root.join("docs/reference/commands.md"));
    let mut flags = words_with(&help, "--", of_flag);
    flags.extend(words_with(&commands, "--", of_flag));
    flags.extend(FOREIGN_FLAGS.split(' '));
    let reference = read(&root.join("docs/reference/metrics.md"));
    let families = words_with(&reference, "canary_", of_metric);
    let is_served = |name: &str| {
        let family = ["_bucket", "_sum", "_count"].iter().find_map(|end| name.strip_suffix(end));
        // A pattern such as `canary_mesh_*` ends with an incomplete name.
        let is_pattern = name.ends_with('_');
        families.contains(name)
            || family.is_some_and(|family| families.contains(family))
            || is_pattern && families.iter().any(|known| known.starts_with(name))
    };
    let is_crate = |name: &str| root.join("crates").join(&name["canary_".len()..]).exists();
    let mut problems = Vec::new();
    let mut texts = documents(root);
    let documents = texts.len();
    texts.extend(files_below(root, &["charts"], "json"));
    texts.extend(files_below(root, &["charts", "deploy", "examples"], "yaml"));
    for (index, path) in texts.iter().enumerate() {
        let shown = path.strip_prefix(root).unwrap_or(path).display().to_string();
        for (number, line) in read(path).lines().enumerate() {
            let mut missing = |what: &str, name: &str| {
                problems.push(format!("{shown}:{}: there is no {what} {name}", number + 1));
            };
            let named = words_with(line, "--", of_flag);
            named
                .iter()
                .filter(|flag| index < documents && !flags.contains(**flag))
                .filter(|flag| flag.chars().any(|c| c.is_ascii_lowercase()))
                .for_each(|flag| missing("flag", flag));
            words_with(line, "canary_", of_metric)
                .into_iter()
                .filter(|name| !is_served(name) && !is_crate(name))
                .for_each(|name| missing("metric", name));
        }
    }
    problems
}

/// Checks that the files, scenarios and limits in documents exist.
fn documents_name_what_exists(root: &Path) -> Vec<String> {
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap_or_default();
    let (scenarios, limits) =
        (read("crates/sim/src/scenario.rs"), read("crates/core/src/limits.rs"));
    let mut problems = Vec::new();
    for document in documents(root) {
        let shown = document.strip_prefix(root).unwrap_or(&document).display().to_string();
        let text = fs::read_to_string(&document).unwrap_or_default();
        for (number, line) in text.lines().enumerate() {
            let mut missing = |what: &str, name: &str| {
                problems.push(format!("{shown}:{}: there is no {what} {name}", number + 1));
            };
            // Every second part is text between backticks.
            for name in line.split('`').skip(1).step_by(2) {
                let is_path = FOLDERS.iter().any(|folder| name.starts_with(folder))
                    && !name.contains([' ', '*', '…', '<']);
                if is_path && !root.join(name.split(':').next().unwrap_or(name)).exists() {
                    missing("file", name);
                }
                let is_limit = shown.ends_with("DETECTOR.md")
                    && name.len() > 3
                    && name.bytes().all(|c| c.is_ascii_uppercase() || c == b'_');
                if is_limit && !limits.contains(&format!("pub const {name}:")) {
                    missing("limit", name);
                }
            }
            let named = line
                .split("sim: ")
                .nth(1)
                .unwrap_or_default()
                .split(" |")
                .next()
                .unwrap_or_default();
            for name in named.split('`').skip(1).step_by(2) {
                if !scenarios.contains(&format!("name: \"{name}\"")) {
                    missing("scenario", name);
                }
            }
        }
    }
    problems
}

/// Checks that links lead to existing files and headings, and that the commands in documents exist.
fn documents_lead_somewhere(root: &Path) -> Vec<String> {
    let help =
        fs::read_to_string(root.join("crates/bot/tests/golden/help.txt")).unwrap_or_default();
    let commands: Vec<_> = help
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split("  ").next())
        .filter(|name| !name.starts_with('-'))
        .collect();
    let mut problems = Vec::new();
    for document in documents(root) {
        let shown = document.strip_prefix(root).unwrap_or(&document).display().to_string();
        let text = fs::read_to_string(&document).unwrap_or_default();
        let mut is_shell = false;
        for (number, line) in text.lines().enumerate() {
            for link in line
                .split("](")
                .skip(1)
                .filter_map(|rest| rest.split(')').next())
                .filter(|link| !link.contains("://"))
            {
                if !link_works(&document, link) {
                    problems.push(format!("{shown}:{}: {link} leads nowhere", number + 1));
                }
            }
            if line.trim_start().starts_with("```") {
                is_shell = !is_shell;
            }
            let inline: Vec<_> = line.split('`').skip(1).step_by(2).collect();
            let codes = if is_shell { vec![line] } else { inline };
            for code in codes {
                let words: Vec<_> = code.split_whitespace().collect();
                let missing = words.windows(3).filter_map(|words| no_such(root, &commands, words));
                problems.extend(
                    missing.map(|what| format!("{shown}:{}: there is no {what}", number + 1)),
                );
                if let [.., before, last] = words.as_slice() {
                    let what = no_such(root, &commands, &[before, last, ""]);
                    problems.extend(
                        what.map(|what| format!("{shown}:{}: there is no {what}", number + 1)),
                    );
                }
            }
        }
    }
    problems
}

/// Checks that the links in released programs still work.
fn released_links_work(root: &Path) -> Vec<String> {
    let runbooks = root.join("docs/runbooks.md");
    let links = include_str!("released-links.txt").lines().filter(|line| !line.starts_with("# "));
    let broken = links.filter(|link| !link_works(&runbooks, link));
    broken.map(|link| format!("a released program links to docs/{link}; keep it working")).collect()
}

/// Whether a relative link in `document` leads to a file, and to a heading or `<a id>` in that file.
fn link_works(document: &Path, link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let file = if path.is_empty() { document.to_owned() } else { document.with_file_name(path) };
    if anchor.is_empty() {
        return file.exists();
    }
    let text = fs::read_to_string(file).unwrap_or_default();
    text.contains(&format!("<a id=\"{anchor}\">"))
        || text.lines().any(|line| line.starts_with('#') && anchor_of(line) == anchor)
}

/// Returns what is missing if three words of a shell command refer to something that does not
/// exist: a command of this project or of a program with subcommands, a test, a benchmark or an
/// example.
fn no_such(root: &Path, commands: &[&str], words: &[&str]) -> Option<String> {
    let [program, first, second] = words else { return None };
    let is_word = |word: &str| word.len() > 2 && word.bytes().all(|c| c.is_ascii_lowercase());
    if *program == "canary-bot" || program.ends_with("/canary-bot") {
        if is_word(first) && !commands.contains(first) {
            return Some(format!("command {first}"));
        }
        let help = root.join(format!("crates/bot/tests/golden/help-{first}.txt"));
        let help = fs::read_to_string(help).unwrap_or_default();
        let below = help.split_once("Commands:\n").map(|(_, rest)| rest)?;
        let knows = below.lines().any(|line| line.split_whitespace().next() == Some(second));
        return (is_word(second) && !knows).then(|| format!("command {first} {second}"));
    }
    let folder = match *program {
        "--test" => "tests",
        "--bench" => "benches",
        "--example" => "examples",
        _ => return None,
    };
    let is_there = fs::read_dir(root.join("crates"))
        .into_iter()
        .flatten()
        .flatten()
        .map(|found| found.path().join(folder))
        .chain([root.join(folder)])
        .any(|folder| folder.join(format!("{first}.rs")).exists());
    let is_name = first.bytes().all(|c| c.is_ascii_lowercase() || c == b'_');
    (is_name && !is_there).then(|| format!("{folder} {first}"))
}

/// Returns the anchor of a heading.
fn anchor_of(heading: &str) -> String {
    let words = heading.trim_start_matches('#').trim().to_lowercase();
    words
        .chars()
        .filter(|c| c.is_alphanumeric() || " -_".contains(*c))
        .map(|c| if c == ' ' { '-' } else { c })
        .collect()
}
