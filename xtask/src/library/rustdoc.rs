//! Runs rustdoc for the libraries of the product, and returns its JSON.
//!
//! On a stable toolchain JSON needs `RUSTC_BOOTSTRAP`. Build scripts watch that variable, so with
//! `cargo doc` it would compile the dependencies again, and once more in the next command. Therefore
//! Cargo compiles without it, and rustdoc is called directly with the files that Cargo reports.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use serde_json::Value;

use super::crates::{elements, text};
use crate::cargo::command as cargo;

/// The folder for the output of rustdoc.
const OUTPUT: &str = "target/library";

/// Compiles the product with the Cargo command `compile`, and describes each of its libraries.
pub(super) fn describe(root: &Path, compile: &[&str]) -> Result<Vec<Value>, String> {
    let build = Build::run(root, compile)?;
    let mut descriptions = Vec::new();
    for package in elements(&build.metadata["packages"]) {
        let is_member = elements(&build.metadata["workspace_members"]).contains(&package["id"]);
        let Some(library) = build.libraries.get(text(&package["id"])).filter(|_| is_member) else {
            continue;
        };
        stdout(build.rustdoc(package, library).current_dir(root).args(["-o", OUTPUT]))?;
        let path = root.join(OUTPUT).join(format!("{}.json", library.name));
        let json = fs::read_to_string(&path);
        descriptions.push(parse(&json.map_err(|error| format!("{}: {error}", path.display()))?)?);
    }
    Ok(descriptions)
}

/// The metadata and the compiled files from Cargo.
struct Build {
    /// The output of `cargo metadata`.
    metadata: Value,
    /// By the id of the package.
    libraries: BTreeMap<String, Library>,
    /// The folders with the files of all libraries.
    folders: BTreeSet<PathBuf>,
}

/// A compiled library or crate of macros.
struct Library {
    name: String,
    source: String,
    file: PathBuf,
    features: Vec<String>,
}

impl Build {
    fn run(root: &Path, compile: &[&str]) -> Result<Self, String> {
        let messages =
            stdout(cargo(root, compile).arg("--message-format=json-render-diagnostics"))?;
        // Without the platform, Cargo downloads the dependencies of all other platforms.
        let host = stdout(tool("rustc").args(["--print", "host-tuple"]))?;
        let arguments = ["metadata", "--format-version=1", "--filter-platform", host.trim()];
        let metadata = parse(&stdout(&mut cargo(root, &arguments))?)?;
        let mut build = Self { metadata, libraries: BTreeMap::new(), folders: BTreeSet::new() };
        for line in messages.lines() {
            let message = parse(line)?;
            if let Some(library) = Library::of(&message) {
                build.add(text(&message["package_id"]), library);
            }
        }
        Ok(build)
    }

    fn add(&mut self, package: &str, library: Library) {
        self.folders.extend(library.file.parent().map(Path::to_path_buf));
        // Cargo compiles a few packages a second time for build scripts, with fewer features.
        let known = self.libraries.get(package);
        if known.is_none_or(|known| known.features.len() < library.features.len()) {
            self.libraries.insert(package.to_owned(), library);
        }
    }

    fn rustdoc(&self, package: &Value, library: &Library) -> Command {
        let mut command = tool("rustdoc");
        command.env("RUSTC_BOOTSTRAP", "1").env("CARGO_PKG_VERSION", text(&package["version"]));
        command.args(["-Zunstable-options", "--output-format=json", "--document-hidden-items"]);
        // Otherwise rustdoc leaves out the methods of a public type in a private module.
        command.arg("--document-private-items");
        command.args(["--cap-lints=allow", "--crate-type=lib", "--crate-name", &library.name]);
        command.args(["--edition", text(&package["edition"]), &library.source]);
        for feature in &library.features {
            command.arg(format!("--cfg=feature={feature:?}"));
        }
        for folder in &self.folders {
            command.arg(format!("-Ldependency={}", folder.display()));
        }
        let nodes = elements(&self.metadata["resolve"]["nodes"]);
        let node = nodes.iter().find(|node| node["id"] == package["id"]).unwrap_or(&Value::Null);
        for dependency in elements(&node["deps"]) {
            if let Some(compiled) = self.libraries.get(text(&dependency["pkg"])) {
                let name = text(&dependency["name"]);
                command.arg(format!("--extern={name}={}", compiled.file.display()));
            }
        }
        command
    }
}

impl Library {
    /// The library that this message of Cargo reports, if any.
    fn of(message: &Value) -> Option<Self> {
        let target = &message["target"];
        let is_library = !matches!(text(&target["kind"][0]), "bin" | "custom-build");
        if message["reason"] != "compiler-artifact" || !is_library {
            return None;
        }
        // A crate of macros has no file of metadata.
        let files = elements(&message["filenames"]);
        let file = files.iter().find(|file| text(file).ends_with(".rmeta")).or(files.first())?;
        Some(Self {
            name: text(&target["name"]).replace('-', "_"),
            source: text(&target["src_path"]).to_owned(),
            file: text(file).into(),
            features: elements(&message["features"]).iter().map(text).map(str::to_owned).collect(),
        })
    }
}

/// The program of the toolchain that Cargo would use.
fn tool(name: &str) -> Command {
    Command::new(env::var_os(name.to_uppercase()).unwrap_or(name.into()))
}

fn stdout(command: &mut Command) -> Result<String, String> {
    let output = command.stderr(Stdio::inherit()).output();
    let program = command.get_program().display();
    let output = output.map_err(|error| format!("cannot run {program}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{program} failed with {}", output.status));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn parse(json: &str) -> Result<Value, String> {
    serde_json::from_str(json).map_err(|error| format!("the toolchain wrote invalid JSON: {error}"))
}
