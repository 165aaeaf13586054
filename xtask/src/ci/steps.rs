//! Runs the steps of a task, and reports how long each one took and which tests were skipped.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// Commands that lower the priority of a program, the most effective one first. With the idle
/// policy of Linux, a process gives up its core as soon as another one wakes up.
const LOW_PRIORITY: [(&str, [&str; 2]); 2] = [("chrt", ["--idle", "0"]), ("nice", ["-n", "19"])];

/// The steps of one run. Several threads can add steps at the same time.
pub(super) struct Steps {
    begun: Instant,
    /// Each test that is skipped appends a line to this file.
    skipped_tests: PathBuf,
    finished: Mutex<Finished>,
}

#[derive(Default)]
struct Finished {
    /// One line for each step, with its times and its result.
    table: String,
    /// The output of the steps in the background. It is printed last, so that it does not mix with
    /// other output.
    output: String,
    skipped_steps: Vec<String>,
    has_failure: bool,
}

impl Steps {
    pub(super) fn new(skipped_tests: PathBuf) -> io::Result<Self> {
        fs::write(&skipped_tests, "")?;
        Ok(Self { begun: Instant::now(), skipped_tests, finished: Mutex::default() })
    }

    /// Lists a step as skipped. Only a missing kernel feature or privilege justifies that.
    pub(super) fn skip(&self, name_and_reason: &str) {
        self.finished().skipped_steps.push(name_and_reason.to_owned());
    }

    /// Makes tests fail if a tool is missing, and record any other reason for skipping.
    fn strict<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env("CANARY_TEST_STRICT", "1").env("CANARY_TEST_SKIPPED", &self.skipped_tests)
    }

    /// Runs a function as a step. Returns whether it succeeded.
    pub(super) fn call(&self, name: &str, step: impl FnOnce() -> bool) -> bool {
        println!("==> {name}");
        let begun = Instant::now();
        let is_ok = step();
        println!("<== {name}: {} s", begun.elapsed().as_secs());
        self.record(name, begun, is_ok);
        is_ok
    }

    /// Runs a command as a step. Returns whether it succeeded.
    pub(super) fn run(&self, name: &str, command: &mut Command) -> bool {
        self.call(name, || match self.strict(command).status() {
            Ok(status) => status.success(),
            Err(error) => {
                eprintln!("cannot start {}: {error}", command.get_program().display());
                false
            }
        })
    }

    /// Runs a command and returns its standard output, or `None` if it fails.
    pub(super) fn read(&self, name: &str, command: &mut Command) -> Option<String> {
        let mut stdout = None;
        self.call(name, || {
            stdout = command.stderr(Stdio::inherit()).output().ok().and_then(stdout_if_ok);
            stdout.is_some()
        });
        stdout
    }

    /// Runs a command with the CPU time that other processes leave unused. Returns its standard
    /// output, or `None` if it fails. Its error output is kept for the report.
    pub(super) fn read_in_background(&self, name: &str, command: &Command) -> Option<String> {
        self.background(name, command, false).and_then(stdout_if_ok)
    }

    /// Like [`Self::read_in_background`], but keeps all output for the report.
    pub(super) fn run_in_background(&self, name: &str, command: &Command) {
        self.background(name, command, true);
    }

    fn background(&self, name: &str, command: &Command, keeps_stdout: bool) -> Option<Output> {
        let name = format!("{name} (in the background)");
        println!("==> {name}");
        let begun = Instant::now();
        let output = self.strict(&mut with_low_priority(command)).output();
        let text = match &output {
            Ok(Output { stdout, stderr, .. }) => {
                let stdout = if keeps_stdout { &stdout[..] } else { &[] };
                String::from_utf8_lossy(&[stderr, stdout].concat()).into_owned()
            }
            Err(error) => format!("cannot start {command:?}: {error}\n"),
        };
        let is_ok = output.as_ref().is_ok_and(|output| output.status.success());
        if !is_ok {
            eprintln!("FAILED: {name}; its output follows at the end");
        }
        self.finished().output += &format!("==> {name}\n{text}");
        self.record(&name, begun, is_ok);
        output.ok()
    }

    fn record(&self, name: &str, begun: Instant, is_ok: bool) {
        let (start, taken) = ((begun - self.begun).as_secs(), begun.elapsed().as_secs());
        let result = if is_ok { "ok" } else { "FAILED" };
        let mut finished = self.finished();
        finished.table += &format!("{start:5} s {taken:5} s  {result:6}  {name}\n");
        finished.has_failure |= !is_ok;
    }

    fn finished(&self) -> MutexGuard<'_, Finished> {
        self.finished.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Prints the output of the background steps, and the summary. Returns whether all steps passed.
    pub(super) fn report(self) -> bool {
        let summary = self.summary();
        let finished = self.finished();
        println!(
            "{}
{summary}",
            finished.output
        );
        !finished.has_failure
    }

    fn summary(&self) -> String {
        let finished = self.finished();
        let total = self.begun.elapsed().as_secs();
        let mut summary = format!(
            "  start    time  result  step
{}",
            finished.table
        );
        summary += &format!(
            "{total:13} s  in total

"
        );

        let tests = fs::read_to_string(&self.skipped_tests).unwrap_or_default();
        let steps = finished.skipped_steps.iter().map(String::as_str);
        let skipped: BTreeSet<_> = tests.lines().chain(steps).collect();
        if skipped.is_empty() {
            summary += "Nothing was skipped.
";
        } else {
            summary += "Skipped on this machine:
";
        }
        for line in skipped {
            summary += &format!(
                "  {line}
"
            );
        }
        summary + if finished.has_failure { "FAILED" } else { "Passed." }
    }
}

fn stdout_if_ok(output: Output) -> Option<String> {
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the same command with the lowest priority that this system has.
fn with_low_priority(command: &Command) -> Command {
    let works = |(program, flags): &(&str, [&str; 2])| {
        let output = Command::new(program).args(flags).arg("true").output();
        output.is_ok_and(|output| output.status.success())
    };
    let (program, flags) = LOW_PRIORITY.into_iter().find(works).unwrap_or(LOW_PRIORITY[1]);
    let mut lowered = Command::new(program);
    lowered.args(flags).arg(command.get_program()).args(command.get_args());
    lowered.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    lowered.current_dir(command.get_current_dir().unwrap_or(".".as_ref()));
    lowered
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(name: &str) -> Steps {
        Steps::new(std::env::current_exe().unwrap().with_extension(name)).unwrap()
    }

    #[test]
    fn steps_are_strict_and_the_summary_lists_what_they_skip() {
        let steps = steps("skips");
        assert!(steps.summary().contains("Nothing was skipped"));

        let script =
            r#"test "$CANARY_TEST_STRICT" && echo "$0: needs root" >>"$CANARY_TEST_SKIPPED""#;
        steps.run("foreground", Command::new("sh").args(["-c", script, "first"]));
        steps.run_in_background("background", Command::new("sh").args(["-c", script, "second"]));
        steps.skip("third: needs cgroup v1");

        let listed = "  first: needs root\n  second: needs root\n  third: needs cgroup v1\nPassed.";
        assert!(steps.summary().ends_with(listed), "{}", steps.summary());
    }

    #[test]
    fn a_run_fails_if_any_step_fails_also_in_the_background() {
        for (foreground, background, is_ok) in [
            ("true", "true", true),
            ("false", "true", false),
            ("true", "false", false),
            ("true", "no-such-program", false),
        ] {
            let steps = steps("failures");
            steps.run(foreground, &mut Command::new(foreground));
            steps.run_in_background(background, &Command::new(background));
            assert_eq!(steps.report(), is_ok, "{foreground} and {background}");
        }
    }
}
