//! Third-party clients and programs. If one is missing, its test is skipped. In CI, which installs
//! all of them, the test fails.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

use super::pki::Directory;
use super::{Bot, TOKEN, bot_command, skip};

/// A program that is killed on drop.
pub struct Running(Child);

impl Running {
    /// Starts the program and discards its output.
    pub fn start(command: &mut Command) -> Self {
        Self::saying(command, Stdio::null(), Stdio::null())
    }

    /// Starts the program with this output.
    pub fn saying(command: &mut Command, stdout: Stdio, stderr: Stdio) -> Self {
        Self(command.stdin(Stdio::null()).stdout(stdout).stderr(stderr).spawn().unwrap())
    }

    /// Its process ID.
    pub fn id(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns a command for an installed program, such as `openssl`.
pub fn program(name: &str) -> Option<Command> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found =
        std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file());
    if found.is_none() {
        skip::missing_tool(&format!("{name} is not installed"));
    }
    found.map(Command::new)
}

/// Returns a file in the folder of `CANARY_TEST_TOOLS`, which has Python packages in `python`, npm
/// packages in `node_modules`, and Helm in `helm3` and `helm4`.
fn tool(name: &str, path: &str) -> Option<PathBuf> {
    let file = std::env::var_os("CANARY_TEST_TOOLS")
        .map(|folder| PathBuf::from(folder).join(path))
        .filter(|file| file.is_file());
    if file.is_none() {
        skip::missing_tool(&format!(
            "{name} is not installed (run `.ci/tools FOLDER`, and set CANARY_TEST_TOOLS to that folder)"
        ));
    }
    file
}

/// Python with grpcio and prometheus-client.
pub fn python() -> Option<Command> {
    tool("grpcio", "python/bin/python3").map(Command::new)
}

/// Python with the official OTLP message classes.
pub fn otlp() -> Option<Command> {
    tool("opentelemetry-proto", "python/bin/python3").map(Command::new)
}

/// Python with aiosmtpd, a mail server.
pub fn aiosmtpd() -> Option<Command> {
    tool("aiosmtpd", "python/bin/aiosmtpd")?;
    python()
}

/// schemathesis, which sends valid and invalid requests according to an OpenAPI document.
pub fn schemathesis() -> Option<Command> {
    tool("schemathesis", "python/bin/schemathesis").map(Command::new)
}

/// The validator of OpenAPI documents.
pub fn openapi_spec_validator() -> Option<Command> {
    tool("openapi-spec-validator", "python/bin/openapi-spec-validator").map(Command::new)
}

/// buf, a client for gRPC, gRPC-Web and Connect.
pub fn buf() -> Option<Command> {
    tool("buf", "node_modules/.bin/buf").map(Command::new)
}

/// Node with the packages of Connect.
pub fn node() -> Option<Command> {
    node_with("@connectrpc/connect-node")
}

/// Node with a package of `node_modules`.
pub fn node_with(package: &str) -> Option<Command> {
    tool(package, &format!("node_modules/{package}/package.json"))?;
    program("node")
}

/// Runs a program with this input until it ends.
pub fn run_with_input(command: &mut Command, input: &[u8]) -> Output {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    child.wait_with_output().unwrap()
}

/// Runs a program without input until it ends. Returns whether it succeeded, and its output.
pub fn said(command: &mut Command) -> (bool, String) {
    let Output { status, stdout, stderr } = command.stdin(Stdio::null()).output().unwrap();
    (status.success(), String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned())
}

impl Bot {
    /// Runs a command that asks this bot. Returns whether it succeeded, and its output.
    pub fn ask(&self, arguments: &[&str]) -> (bool, String) {
        let directory = Directory::new();
        let (server, token) = (self.api().to_string(), directory.write("token", TOKEN));
        said(bot_command().args(arguments).args(["--server", &server, "--token-file", &token]))
    }
}

/// Helm 4.
pub fn helm() -> Option<Command> {
    tool("Helm 4", "helm4/bin/helm").map(Command::new)
}

/// The oldest Helm that the chart supports.
pub fn helm_3() -> Option<Command> {
    tool("Helm 3", "helm3/bin/helm").map(Command::new)
}

/// The validator of Kubernetes manifests.
pub fn kubernetes_validate() -> Option<Command> {
    tool("kubernetes-validate", "python/bin/kubernetes-validate").map(Command::new)
}
