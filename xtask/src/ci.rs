//! `cargo xtask ci`: the steps of each job, and which of them run at the same time.
//!
//! Tests with real bots have deadlines, but mostly wait. Everything that only computes runs beside
//! them at idle priority, so both cores stay busy and the bots stay on time. In the full tier, the
//! tests that need the whole machine wait for it to finish.

mod plan;
mod steps;
mod test_programs;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use self::plan::{Job, Plan, Tier};
use self::steps::Steps;
use self::test_programs::{LIST, TestProgram};
use crate::cargo::{command as cargo, simulator};
use crate::upgrade::LAST_RELEASE;

/// How many system tests run at once. With more, bots on two cores stall and discard their probes.
const SYSTEM_TEST_THREADS: &str = "8";
/// Selects the tests that need the whole machine.
const EXCLUSIVE: &str = "::exclusive::";
/// The package that generates the protobuf messages. It's built on its own, because it links the
/// libraries behind macros, which makes Cargo recompile every macro and then the whole product.
const GENERATOR: &str = "xtask-messages";
/// Every target. `--all-targets` would leave out the test programs that `cargo test` doesn't run.
/// With `--benches`, Clippy also sees the unit tests.
const ALL_TARGETS: [&str; 6] = ["--lib", "--bins", "--examples", "--benches", "--test", "*"];
/// `cargo xtask cluster` has the other scenes, which take hours. The nightly workflow runs the
/// first one on kind.
const CLUSTER_SCENES: [&str; 2] = ["pod_network", "overlay_node"];

/// Runs `[full] [JOB...]`. A failed step doesn't end the run, so one run reports every failure.
pub(crate) fn run(root: &Path, arguments: &[String]) -> bool {
    match Ci::new(root, arguments) {
        Ok(ci) => ci.run(),
        Err(error) => {
            eprintln!("{error}");
            false
        }
    }
}

struct Ci {
    root: PathBuf,
    /// Cargo's target directory.
    target: PathBuf,
    plan: Plan,
    steps: Steps,
}

impl Ci {
    fn new(root: &Path, arguments: &[String]) -> Result<Self, String> {
        let plan = Plan::parse(arguments)?;
        let root = root.canonicalize().map_err(|error| format!("{}: {error}", root.display()))?;
        let target = crate::cargo::target(&root);
        let skipped = target.join("skipped-tests.txt");
        let steps =
            Steps::new(skipped).map_err(|error| format!("{}: {error}", target.display()))?;
        Ok(Self { root, target, plan, steps })
    }

    fn run(self) -> bool {
        if self.plan.includes(Job::Lint) {
            self.quick_lints();
        }
        let slow = thread::scope(|scope| {
            // It has its own build directory, so it doesn't hold up the other builds.
            if self.plan.includes(Job::Simulator) {
                scope.spawn(|| self.simulator());
            }
            let programs = self.build_tests();
            if self.plan.includes(Job::Test) && !programs.is_empty() {
                self.fast_tests();
            }
            // These lock the build directory, so they start once nothing urgent needs it.
            scope.spawn(|| self.background_checks());
            if !self.plan.includes(Job::System) || programs.is_empty() {
                return None;
            }
            let slow = programs.into_iter().find(|program| program.name == "slow");
            let slow = slow.expect("crates/bot/Cargo.toml declares this test program");
            self.system_tests(&slow);
            // The short tier's only exclusive test takes minutes, and idle work doesn't disturb it.
            if self.plan.tier == Tier::Short {
                self.exclusive_tests(&slow);
                return None;
            }
            Some(slow)
        });
        if let Some(slow) = slow {
            self.exclusive_tests(&slow);
        }
        if self.includes_upgrade_and_cluster() {
            self.upgrade();
            self.cluster();
        }
        if self.plan.includes(Job::Test) && self.plan.tier == Tier::Full {
            self.install();
        }
        self.steps.report()
    }

    fn includes_upgrade_and_cluster(&self) -> bool {
        self.plan.includes(Job::System) && self.plan.tier == Tier::Full
    }

    fn quick_lints(&self) {
        self.steps.run("cargo fmt", &mut self.cargo(&["fmt", "--all", "--check"]));
        self.steps.call("cargo xtask tidy", || crate::tidy::run(&self.root));
        self.steps.call("cargo xtask docs", || crate::docs::run(&self.root));
        self.steps.run(".ci/lint-scripts", &mut Command::new(self.root.join(".ci/lint-scripts")));

        // Advisories can change overnight, so the nightly workflow checks those.
        let tools = std::env::var_os("CANARY_TEST_TOOLS").unwrap_or_default();
        let mut deny = Command::new(Path::new(&tools).join("python/bin/cargo-deny"));
        deny.args(["check", "--hide-inclusion-graph", "licenses", "bans", "sources"]);
        self.steps.run("cargo deny", deny.current_dir(&self.root));
    }

    /// Returns no programs if the build fails, or if no job needs them.
    fn build_tests(&self) -> Vec<TestProgram> {
        if !self.plan.includes(Job::Test) && !self.plan.includes(Job::System) {
            return Vec::new();
        }
        let mut build = self.cargo(&["test", "--locked", "--lib", "--bins", "--test", "*"]);
        let messages = self.steps.read("build the tests", build.args(LIST));
        TestProgram::all_in(&messages.unwrap_or_default())
    }

    fn fast_tests(&self) {
        // The test command of the README.
        self.steps.run("cargo test", &mut self.cargo(&["test", "--no-fail-fast"]));
        if self.plan.tier == Tier::Full {
            let mut ignored = self.cargo(&["test", "--no-fail-fast", "--tests", "--", "--ignored"]);
            self.steps.run("cargo test: the full tier", &mut ignored);
        }
        self.steps.call("cargo build has nothing left to do", || self.builds_nothing_again());
    }

    /// Fails if every build recompiles something. That happens when a build script changes its own
    /// input, or when tests enable a feature of a library that the product uses.
    fn builds_nothing_again(&self) -> bool {
        let Ok(output) = self.cargo(&["build"]).output() else { return false };
        let stderr = String::from_utf8_lossy(&output.stderr);
        let compiled: Vec<_> = stderr.lines().filter(|line| line.contains("Compiling")).collect();
        if !compiled.is_empty() {
            eprintln!("a build after `cargo test` compiled again:\n{}", compiled.join("\n"));
        }
        output.status.success() && compiled.is_empty()
    }

    fn background_checks(&self) {
        let is_full = self.plan.tier == Tier::Full;
        if self.plan.includes(Job::Lint) {
            let product = ["--workspace", "--exclude", GENERATOR];
            self.clippy("cargo clippy", &[product.as_slice(), &ALL_TARGETS].concat());
            if is_full {
                let name = format!("cargo clippy -p {GENERATOR}");
                self.clippy(&name, &["-p", GENERATOR, "--all-targets"]);
            }
        }
        if self.plan.includes(Job::Test) {
            self.test_package("xtask");
            if is_full {
                self.test_package(GENERATOR);
            }
        }
        if self.includes_upgrade_and_cluster()
            && let Some(build) = crate::upgrade::check_out(&self.root, LAST_RELEASE)
        {
            self.steps.run_in_background("build the last release", &build);
        }
    }

    fn clippy(&self, name: &str, targets: &[&str]) {
        let mut clippy = self.cargo(&["clippy"]);
        clippy.args(targets).args(["--", "-D", "warnings"]);
        self.steps.run_in_background(name, &clippy);
    }

    fn test_package(&self, package: &str) {
        let mut test = self.cargo(&["test", "-p", package, "--"]);
        test.args(self.plan.tier.test_flags());
        self.steps.run_in_background(&format!("cargo test -p {package}"), &test);
    }

    fn simulator(&self) {
        let mut build = simulator(&self.root, "test");
        let Some(messages) = self.steps.read_in_background("build the simulator", build.args(LIST))
        else {
            return;
        };
        for program in TestProgram::all_in(&messages) {
            let mut test = program.command();
            test.args(self.plan.tier.test_flags());
            self.steps.run_in_background(&format!("simulator tests: {}", program.name), &test);
        }
        let mut examples = simulator(&self.root, "test");
        self.steps
            .run_in_background("simulator tests: examples in comments", examples.arg("--doc"));
        let mut figures = crate::figures::command(&self.root);
        figures.arg("--check");
        if self.plan.tier == Tier::Short {
            figures.arg("--quick");
        }
        self.steps.run_in_background("cargo xtask figures --check", &figures);
    }

    fn system_tests(&self, slow: &TestProgram) {
        let mut shared = slow.command();
        shared.args(self.plan.tier.test_flags());
        shared.args(["--test-threads", SYSTEM_TEST_THREADS, "--skip", EXCLUSIVE]);
        self.steps.run("system tests", &mut shared);
    }

    fn exclusive_tests(&self, slow: &TestProgram) {
        let mut exclusive = slow.command();
        exclusive.args(self.plan.tier.test_flags()).args(["--test-threads", "1", EXCLUSIVE]);
        self.steps.run("system tests that need the whole machine", &mut exclusive);
    }

    fn upgrade(&self) {
        let name = format!("cargo xtask upgrade {LAST_RELEASE}");
        self.steps.call(&name, || crate::upgrade::run(&self.root, Some(LAST_RELEASE)));
    }

    fn cluster(&self) {
        let mut probe = Command::new("unshare");
        probe.args(["--mount", "--pid", "--cgroup", "--net", "--fork", "true"]);
        let has_namespaces = probe.output().is_ok_and(|output| output.status.success());
        if !has_namespaces || !Path::new("/sys/fs/cgroup/memory").is_dir() {
            return self.steps.skip("the Kubernetes cluster: needs root, namespaces and cgroup v1");
        }
        let mut play = self.cargo(&["xtask", "cluster"]);
        // Triples the time limits, so that a slow machine doesn't fail a scene.
        play.args(CLUSTER_SCENES).env("KK_PATIENCE", "3");
        self.steps.run("the Kubernetes cluster", &mut play);
    }

    /// Installs the binary from another directory, as users do, and runs it.
    fn install(&self) {
        let (installed, elsewhere) = (self.target.join("installed"), std::env::temp_dir());
        let mut install = cargo(&elsewhere, &["install", "--debug", "--locked", "--force"]);
        install.arg("--path").arg(self.root.join("crates/bot")).arg("--root").arg(&installed);
        if self.steps.run("cargo install", install.arg("--target-dir").arg(&self.target)) {
            let mut demo = Command::new(installed.join("bin/canary-bot"));
            demo.args(["demo", "--for", "10s"]).current_dir(&elsewhere);
            self.steps.run("canary-bot demo --for 10s", &mut demo);
        }
    }

    fn cargo(&self, arguments: &[&str]) -> Command {
        cargo(&self.root, arguments)
    }
}
