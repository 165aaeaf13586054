//! `cargo xtask test` and `cargo xtask ci`: which steps run, and which of them run together.
//!
//! Most slow tests wait and leave the CPU idle. So the steps that only compute and have no deadline
//! run beside them, with the CPU time that they leave unused. The tests that load the whole machine
//! run last, one after the other.

use std::path::Path;
use std::process::Command;
use std::thread;

use crate::cargo::{command as cargo, simulator};
use crate::steps::Steps;
use crate::test_programs::{LIST, TestProgram};

/// How many waiting tests run at the same time. Each has a few bots and polls them, so many more
/// would fill two cores, and the bots would miss deadlines. The second number is for [`LONGEST`].
const WAITING_TESTS: (&str, &str) = ("12", "4");
/// The tests that wait for minutes until files are written. They have a run of their own, so that
/// they begin at once, beside the fast tests.
const LONGEST: &str = "past::";
/// The package that writes the protobuf messages. It is built alone: it links the libraries of
/// macros, so with it Cargo compiles all macros again, and then the whole product.
const GENERATOR: &str = "xtask-messages";

/// Runs all tests.
pub(crate) fn test(root: &Path) -> bool {
    let steps = Steps::new();
    tests(&steps, root, || ());
    steps.report()
}

/// Runs all checks. A failure does not end the run, so that one run reports all failures.
pub(crate) fn all(root: &Path) -> bool {
    let steps = Steps::new();
    steps.run("cargo fmt", &mut cargo(root, &["fmt", "--all", "--check"]));
    steps.call("cargo xtask tidy", || crate::tidy::run(root));
    // `--all-targets` does not include the tests that `cargo test` leaves out.
    let clippy = [
        ["--workspace", "--exclude", GENERATOR, "--all-targets"].as_slice(),
        &["--workspace", "--exclude", GENERATOR, "--test", "*"],
        &["-p", GENERATOR, "--all-targets"],
    ];
    let clippy = clippy.map(|targets| {
        let arguments = [&["clippy"], targets, &["--", "-D", "warnings"]].concat();
        (format!("cargo clippy {}", targets.join(" ")), cargo(root, &arguments))
    });
    tests(&steps, root, || {
        clippy.iter().for_each(|(name, command)| steps.run_in_background(name, command));
        let mut figures = crate::figures::command(root);
        steps.run_in_background("cargo xtask figures --check", figures.arg("--check"));
    });
    steps.call("the list of the library", || crate::library::check(root));
    install(&steps, root);
    steps.report()
}

/// Runs the tests, and calls `checks` beside the waiting ones. The fast tests come first, so that
/// errors are reported within minutes.
fn tests(steps: &Steps, root: &Path, checks: impl FnOnce() + Send) {
    let mut build = cargo(root, &["test", "--lib", "--bins", "--test", "*"]);
    let Some(built) = steps.read("build the tests of the product", build.args(LIST)) else {
        return;
    };
    let product = TestProgram::all_in(&built);
    let slow = product.iter().find(|program| program.name == "slow").expect("it was just built");
    let exclusive = slow.exclusive_tests();
    let waiting = |name: &str, threads: &str, filter: &[&str]| {
        let mut command = slow.command();
        command.args(["--test-threads", threads]).args(filter);
        steps.run(name, command.args(exclusive.iter().flat_map(|name| ["--skip", name])));
    };
    thread::scope(|scope| {
        let longest =
            scope.spawn(|| waiting("slow tests of the history", WAITING_TESTS.1, &[LONGEST]));
        steps.run("cargo test", &mut cargo(root, &["test"]));
        steps.call("cargo build, which has nothing to do", || builds_nothing_again(root));
        scope.spawn(|| {
            scope.spawn(|| test_simulator(steps, root));
            test_tasks(steps, root);
            checks();
        });
        waiting("slow tests that mostly wait", WAITING_TESTS.0, &["--skip", LONGEST]);
        longest.join().expect("a step reports its failure, and does not panic");
        let mut alone = slow.command();
        alone.args(["--test-threads", "1", "--exact"]).args(&exclusive);
        steps.run("slow tests that load the whole machine", &mut alone);
    });
}

fn test_simulator(steps: &Steps, root: &Path) {
    let mut build = simulator(root, "test");
    let built = steps.read_in_background("build the tests of sim", build.args(LIST));
    for program in TestProgram::all_in(&built.unwrap_or_default()) {
        steps.run_in_background(&format!("tests of sim: {}", program.name), &program.command());
    }
    let mut examples = simulator(root, "test");
    steps.run_in_background("tests of sim: examples in comments", examples.arg("--doc"));
}

fn test_tasks(steps: &Steps, root: &Path) {
    for package in ["xtask", GENERATOR] {
        let name = format!("tests of {package}");
        steps.run_in_background(&name, &cargo(root, &["test", "-p", package]));
    }
}

/// Whether a build after the tests has nothing to compile. Otherwise, every build compiles again,
/// because a build script changes its own input, or because tests enable a feature of a library
/// that the product uses.
fn builds_nothing_again(root: &Path) -> bool {
    let Ok(output) = cargo(root, &["build"]).output() else { return false };
    let stderr = String::from_utf8_lossy(&output.stderr);
    let compiled: Vec<_> = stderr.lines().filter(|line| line.contains("Compiling")).collect();
    if !compiled.is_empty() {
        eprintln!("a build after `cargo test` compiled again:\n{}", compiled.join("\n"));
    }
    output.status.success() && compiled.is_empty()
}

/// Installs the program from another folder, as users do, and runs it.
fn install(steps: &Steps, root: &Path) {
    let root = root.canonicalize().expect("Cargo has just worked in this folder");
    let (installed, elsewhere) = (root.join("target/installed"), std::env::temp_dir());
    let mut install = cargo(&elsewhere, &["install", "--debug", "--locked", "--force"]);
    install.arg("--path").arg(root.join("crates/bot")).arg("--root").arg(&installed);
    if steps.run("cargo install", install.arg("--target-dir").arg(root.join("target"))) {
        let mut demo = Command::new(installed.join("bin/canary-bot"));
        demo.args(["demo", "--for", "10s"]).current_dir(&elsewhere);
        steps.run("canary-bot demo --for 10s", &mut demo);
    }
}
