//! Finds the test programs that Cargo has built.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// Makes `cargo test` build the test programs, and list them on its standard output.
pub(super) const LIST: [&str; 2] = ["--no-run", "--message-format=json-render-diagnostics"];

pub(super) struct TestProgram {
    /// The name of its target, such as `slow`.
    pub(super) name: String,
    /// The folder of its package.
    package: PathBuf,
    file: PathBuf,
}

impl TestProgram {
    /// Reads the output of `cargo test` with [`LIST`].
    pub(super) fn all_in(messages: &str) -> Vec<Self> {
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
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.file);
        command.current_dir(&self.package).env("CARGO_MANIFEST_DIR", &self.package);
        // The test harness of stable Rust has `--report-time` only with this variable.
        command.env("RUSTC_BOOTSTRAP", "1").args(["-Zunstable-options", "--report-time"]);
        command
    }
}
