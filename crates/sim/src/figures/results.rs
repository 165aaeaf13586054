//! A file with the outcome of each case: one line of `suite | replay | numbers`.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use super::suites::SUITES;
use crate::trial::Tally;

const HEADER: &str = "\
# `cargo xtask figures` writes this file: suite | arguments of canary-sim | outcome.
# The outcome has the numbers of each score. For a share, 1 means yes and 0 means no.
# To read an outcome in words, play its case.
";

/// The outcome of one case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CaseResult {
    /// The arguments that play it. They also identify it.
    pub(super) replay: String,
    pub(super) tally: Tally,
}

/// The numbers of all these cases.
pub(super) fn total(cases: &[CaseResult]) -> Tally {
    let mut total = Tally::default();
    cases.iter().for_each(|case| total.merge(&case.tally));
    total
}

/// The cases of each suite.
#[derive(Debug, Default)]
pub(super) struct Results(BTreeMap<String, Vec<CaseResult>>);

impl Results {
    /// A file that does not exist has no results.
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        match fs::read_to_string(path) {
            Ok(text) => Self::parse(&text).map_err(|why| {
                format!(
                    "{}: {why}; restore it from git, or delete it and play all suites",
                    path.display()
                )
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(format!("cannot read {}: {error}", path.display())),
        }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut results = Self::default();
        for (number, line) in (1..).zip(text.lines()) {
            if line.starts_with('#') || line.trim().is_empty() {
                continue;
            }
            let [suite, replay, tally] = line.split('|').map(str::trim).collect::<Vec<_>>()[..]
            else {
                return Err(format!("line {number} is not SUITE | REPLAY | OUTCOME"));
            };
            let tally = tally.parse().map_err(|why| format!("line {number}: {why}"))?;
            let case = CaseResult { replay: replay.to_owned(), tally };
            results.0.entry(suite.to_owned()).or_default().push(case);
        }
        Ok(results)
    }

    /// The results of a suite that no longer exists are left out.
    pub(super) fn write(&self, path: &Path) -> io::Result<()> {
        let mut text = HEADER.to_owned();
        for suite in SUITES {
            for CaseResult { replay, tally } in self.of(suite.name) {
                text += format!("{} | {replay} | {tally}", suite.name).trim_end();
                text.push('\n');
            }
        }
        fs::write(path, text)
    }

    pub(super) fn of(&self, suite: &str) -> &[CaseResult] {
        self.0.get(suite).map_or(&[], Vec::as_slice)
    }

    pub(super) fn replace(&mut self, suite: &str, cases: Vec<CaseResult>) {
        self.0.insert(suite.to_owned(), cases);
    }
}
