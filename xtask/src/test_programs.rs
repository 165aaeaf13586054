//! Finds the test programs that Cargo has built, and the tests that need the whole machine.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// Makes `cargo test` build the test programs, and list them on its standard output.
pub(crate) const LIST: [&str; 2] = ["--no-run", "--message-format=json-render-diagnostics"];

pub(crate) struct TestProgram {
    /// The name of its target, such as `slow`.
    pub(crate) name: String,
    /// The folder of its package.
    package: PathBuf,
    file: PathBuf,
}

impl TestProgram {
    /// Reads the output of `cargo test` with [`LIST`].
    pub(crate) fn all_in(messages: &str) -> Vec<Self> {
        let messages = messages.lines().filter_map(|line| serde_json::from_str(line).ok());
        let of = |message: Value| {
            Some(Self {
                name: message["target"]["name"].as_str()?.to_owned(),
                package: Path::new(message["manifest_path"].as_str()?).parent()?.to_owned(),
                file: message["executable"].as_str()?.into(),
            })
        };
        messages
            .filter(|message: &Value| message["profile"]["test"] == true)
            .filter_map(of)
            .collect()
    }

    /// Runs the program as Cargo does, and prints the time of each test.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.file);
        command.current_dir(&self.package).env("CARGO_MANIFEST_DIR", &self.package);
        // The test harness of stable Rust has `--report-time` only with this variable.
        command.env("RUSTC_BOOTSTRAP", "1").args(["-Zunstable-options", "--report-time"]);
        command
    }

    /// Returns the full names of the tests in its package that call `alone()`.
    pub(crate) fn exclusive_tests(&self) -> Vec<String> {
        let files = std::fs::read_dir(self.package.join("tests")).into_iter().flatten().flatten();
        let of_file = |file: PathBuf| {
            let source = std::fs::read_to_string(&file).ok()?;
            Some(exclusive_in(file.file_stem()?.to_str()?, &source))
        };
        files.filter_map(|file| of_file(file.path())).flatten().collect()
    }
}

fn exclusive_in(module: &str, source: &str) -> Vec<String> {
    let functions = source.split("\nfn ").filter(|function| function.contains("= alone();"));
    let names = functions.filter_map(|function| function.split_once('('));
    names.map(|(name, _)| format!("{module}::{name}")).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_test_that_calls_alone_is_exclusive() {
        let source = "use support::alone;\nfn floods() {\n    let _turn = alone();\n}\n\
                      fn waits_alone() {\n    let _turn = beside_others();\n}\n";
        assert_eq!(super::exclusive_in("flood", source), ["flood::floods"]);
    }
}
