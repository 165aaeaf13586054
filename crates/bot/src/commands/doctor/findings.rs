//! Writes the findings of `doctor`, as text or as JSON.

use std::collections::BTreeSet;
use std::io::{self, Write};

use serde_json::json;

use crate::render::short_names::folded;
use crate::text::escaped;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Ok,
    /// Information that requires no action.
    Note,
    /// It works, but should be changed.
    Warning,
    /// It does not work.
    Problem,
}

impl Severity {
    fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note => "note",
            Self::Warning => "warning",
            Self::Problem => "problem",
        }
    }
}

/// The row label of a check. Scripts read the check's name from the JSON, so that can't change.
fn label(check: &str) -> &str {
    match check {
        "ways from here" => "outbound paths",
        "ways back" => "inbound paths",
        "target" => "join target",
        "authority" => "CA",
        "api port" => "API port",
        "api token" => "API token",
        "dns" => "DNS",
        "descriptors" => "file limit",
        "packets" => "MTU",
        "set-up" => "setup",
        other => other,
    }
}

/// Writes each finding at once, and counts the findings.
#[derive(Debug)]
pub(crate) struct FindingWriter<'a, W> {
    out: &'a mut W,
    /// Write one JSON object for each finding, instead of text.
    json: bool,
    /// The width of the terminal in columns, if the output goes to one.
    room: Option<usize>,
    warnings: usize,
    problems: usize,
    /// The kinds of failures that were reported.
    failures: BTreeSet<String>,
}

impl<'a, W: Write> FindingWriter<'a, W> {
    pub(crate) fn new(out: &'a mut W, json: bool, room: Option<usize>) -> Self {
        Self { out, json, room, warnings: 0, problems: 0, failures: BTreeSet::new() }
    }

    pub(super) fn add(
        &mut self,
        severity: Severity,
        check: &str,
        found: impl Into<String>,
        remedy: Option<&str>,
    ) -> io::Result<()> {
        self.warnings += usize::from(severity == Severity::Warning);
        self.problems += usize::from(severity == Severity::Problem);
        let found: String = found.into();
        if self.json {
            let finding = json!({ "check": check, "result": severity.as_str(), "finding": found, "remedy": remedy });
            writeln!(self.out, "{}", escaped(&finding.to_string()))?;
        } else {
            let visible = |text: &str| {
                text.chars().filter(|c| !canary_core::is_invisible(*c)).collect::<String>()
            };
            let mut lines =
                format!("{:8} {:14} {}\n", severity.as_str(), label(check), visible(&found));
            if let Some(remedy) = remedy {
                lines += &format!("{:24}-> {}\n", "", visible(remedy));
            }
            self.out.write_all(folded(&lines, self.room).as_bytes())?;
        }
        self.out.flush()
    }

    pub(super) fn ok(&mut self, check: &str, found: impl Into<String>) -> io::Result<()> {
        self.add(Severity::Ok, check, found, None)
    }

    pub(super) fn note(&mut self, check: &str, found: impl Into<String>) -> io::Result<()> {
        self.add(Severity::Note, check, found, None)
    }

    pub(super) fn warn(
        &mut self,
        check: &str,
        found: impl Into<String>,
        remedy: &str,
    ) -> io::Result<()> {
        self.add(Severity::Warning, check, found, Some(remedy))
    }

    pub(super) fn problem(
        &mut self,
        check: &str,
        found: impl Into<String>,
        remedy: &str,
    ) -> io::Result<()> {
        self.add(Severity::Problem, check, found, Some(remedy))
    }

    /// Reports a failure. Only the first one of a kind is a problem, because the others mostly have
    /// the same cause. Returns whether it was the first.
    pub(super) fn failed(
        &mut self,
        check: &str,
        kind: &str,
        found: String,
        remedy: &str,
    ) -> io::Result<bool> {
        let is_first = self.failures.insert(kind.to_owned());
        if is_first { self.problem(check, found, remedy) } else { self.note(check, found) }?;
        Ok(is_first)
    }

    pub(super) fn has_failure(&self) -> bool {
        !self.failures.is_empty()
    }

    pub(super) fn conclude(self) -> io::Result<bool> {
        let Self { out, json, warnings, problems, .. } = self;
        let counted = |number: usize, what: &str| {
            format!("{number} {what}{}", if number == 1 { "" } else { "s" })
        };
        if !json {
            writeln!(out, "\n{}, {}", counted(problems, "problem"), counted(warnings, "warning"))?;
        }
        out.flush()?;
        Ok(problems == 0)
    }
}
