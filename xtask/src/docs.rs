//! `cargo xtask docs`: builds the manual as a website with mdBook, and checks it with lychee.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::files::files_below;

/// mdBook's table of contents. It leaves out any page that isn't listed there.
const SUMMARY: &str = "SUMMARY.md";

pub(crate) fn run(root: &Path) -> bool {
    let site = crate::cargo::target(root).join("docs");
    let problems = build_and_check(root, &site);
    for problem in &problems {
        eprintln!("docs: {problem}");
    }
    if problems.is_empty() {
        let front_page = site.join("index.html");
        println!("docs: open {}", front_page.canonicalize().unwrap_or(front_page).display());
    }
    problems.is_empty()
}

fn build_and_check(root: &Path, site: &Path) -> Vec<String> {
    let mut problems = unlisted_pages(root);
    problems.extend(build(root, site).and_then(|()| check_links(site)).err());
    problems
}

fn unlisted_pages(root: &Path) -> Vec<String> {
    let docs = root.join("docs");
    let summary = fs::read_to_string(docs.join(SUMMARY)).unwrap_or_default();
    let mut problems = Vec::new();
    for path in files_below(root, &["docs"], "md") {
        let page = path.strip_prefix(&docs).unwrap_or(&path).display().to_string();
        if page != SUMMARY && !summary.contains(&format!("]({page})")) {
            problems.push(format!("docs/{page} isn't on the site; add it to docs/{SUMMARY}"));
        }
    }
    problems
}

fn build(root: &Path, site: &Path) -> Result<(), String> {
    execute(Command::new(mdbook()).arg("build").arg(root).arg("--dest-dir").arg(site))
}

/// Checks the links and anchors within the site. Tidy checks the ones that lead to the repository.
fn check_links(site: &Path) -> Result<(), String> {
    let mut check = Command::new(lychee());
    check.args(["--offline", "--include-fragments", "--no-progress", "--root-dir"]).arg(site);
    // This page's links are relative to the published site's address.
    check.args(["--exclude-path", r"404\.html$", "**/*.html"]);
    execute(check.current_dir(site))
}

/// Runs a tool quietly. If it fails, the error has its output.
fn execute(command: &mut Command) -> Result<(), String> {
    let program = command.get_program().display().to_string();
    let output = command.output().map_err(|error| {
        format!(
            "can't start {program}: {error}; run `.ci/tools FOLDER`, and set CANARY_TEST_TOOLS to \
             that folder"
        )
    })?;
    if output.status.success() {
        return Ok(());
    }
    let printed = [output.stderr, output.stdout].concat();
    Err(format!("{program} failed:\n{}", String::from_utf8_lossy(&printed)))
}

fn mdbook() -> PathBuf {
    tools().join("mdbook/bin/mdbook")
}

fn lychee() -> PathBuf {
    tools().join("python/bin/lychee")
}

/// Where `.ci/tools` installed the tools. The default is the same as in `.ci/run`.
fn tools() -> PathBuf {
    let default = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/test-tools");
    let folder = std::env::var_os("CANARY_TEST_TOOLS").map_or(default, PathBuf::from);
    std::path::absolute(&folder).unwrap_or(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A small manual with the project's own configuration.
    struct Manual(PathBuf);

    impl Manual {
        /// Returns `None` if the test has to be skipped.
        fn new(name: &str) -> Option<Self> {
            if !mdbook().exists() || !lychee().exists() {
                let reason = "mdBook or lychee is not installed (see `.ci/tools`)";
                assert!(std::env::var_os("CANARY_TEST_STRICT").is_none(), "{reason}");
                eprintln!("skipped: {reason}");
                return None;
            }
            let manual = Self(std::env::current_exe().unwrap().with_extension(name));
            let _ = fs::remove_dir_all(&manual.0);
            manual.write("book.toml", include_str!("../../book.toml"));
            manual.write("xtask/docs/links.mjs", include_str!("../docs/links.mjs"));
            manual.write("docs/SUMMARY.md", "[Home](README.md)\n\n- [Guide](guides/guide.md)\n");
            manual.write("docs/README.md", "# Home\n\n## Install\n");
            manual.write("docs/guides/guide.md", "# Guide\n");
            Some(manual)
        }

        fn write(&self, path: &str, text: &str) {
            let path = self.0.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }

        fn problems(&self) -> String {
            build_and_check(&self.0, &self.0.join("site")).join("\n")
        }
    }

    #[test]
    fn links_that_work_on_github_work_on_the_site() {
        let Some(manual) = Manual::new("working-links") else { return };
        manual.write(
            "docs/guides/guide.md",
            "# Guide\n\n[a](../README.md#install) [`b`](../../crates/core/README.md#tests) \
             [c](https://example.org/README.md) `[d](../../inline)`\n\n\
             ```text\n[e](../../block)\n```\n",
        );

        assert_eq!(manual.problems(), "");
        let page = fs::read_to_string(manual.0.join("site/guides/guide.html")).unwrap();
        for expected in [
            "\"../index.html#install\"",
            "\"https://github.com/canary-bot/canary-bot/blob/main/crates/core/README.md#tests\"",
            "\"https://example.org/README.md\"",
            "[d](../../inline)",
            "[e](../../block)",
        ] {
            assert!(page.contains(expected), "{expected} is not in {page}");
        }
    }

    #[test]
    fn a_broken_link_fails() {
        let Some(manual) = Manual::new("broken-links") else { return };
        for (link, reported) in [
            ("[page](gone.md)", "gone.html"),
            ("[heading](../README.md#gone)", "index.html#gone"),
            ("[heading on this page](#gone)", "guide.html#gone"),
            ("![image](gone.png)", "gone.png"),
        ] {
            manual.write("docs/guides/guide.md", &format!("# Guide\n\n{link}\n"));
            let problems = manual.problems();
            assert!(problems.contains(reported), "{link}: {problems}");
        }
    }

    #[test]
    fn the_table_of_contents_must_match_the_pages() {
        let Some(manual) = Manual::new("contents") else { return };
        manual.write("docs/guide.md", "# Unlisted\n");
        fs::remove_file(manual.0.join("docs/guides/guide.md")).unwrap();

        let problems = manual.problems();
        assert!(problems.contains("docs/guide.md isn't on the site"), "{problems}");
        assert!(problems.contains("guides/guide.md"), "{problems}");
    }
}
