//! Writes the results into the marked places of the documents.
//!
//! `<!-- figures: SUITE -->` begins the table of a suite. `<!-- figures: SUITE KEY -->` begins one
//! share from the fresh seeds, within a sentence. Both end at `<!-- end -->`.

use std::fs;
use std::path::{Path, PathBuf};

use super::results::{CaseResult, Results, total};
use super::suites::Suite;

const DOCUMENTS: [&str; 3] = ["BENCHMARKS.md", "docs/reference/figures.md", "README.md"];
const BEGIN: &str = "<!-- figures: ";
const END: &str = "<!-- end -->";

/// The documents that do not show these results, each with the text that does.
pub(super) fn outdated(
    root: &Path,
    fixed: &Results,
    fresh: &Results,
) -> Result<Vec<(PathBuf, String)>, String> {
    let mut outdated = Vec::new();
    for name in DOCUMENTS {
        let path = root.join(name);
        let text = fs::read_to_string(&path).map_err(|why| format!("cannot read {name}: {why}"))?;
        let text = text.replace("\r\n", "\n");
        let filled = fill(&text, fixed, fresh).map_err(|why| format!("{name}: {why}"))?;
        if filled != text {
            outdated.push((path, filled));
        }
    }
    Ok(outdated)
}

fn fill(text: &str, fixed: &Results, fresh: &Results) -> Result<String, String> {
    let mut parts = text.split(BEGIN);
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (subject, _) = part.split_once(" -->").unwrap_or_default();
        let (old, rest) =
            part.split_once(END).ok_or_else(|| format!("{BEGIN}{subject} --> lacks its {END}"))?;
        let figures = match subject.split_once(' ') {
            Some((suite, key)) => share(&Suite::named(suite)?, key, fresh)?,
            // A table stays until its suite has results again.
            None if fixed.of(Suite::named(subject)?.name).is_empty() => {
                old.split_once(" -->").unwrap_or_default().1.to_owned()
            }
            None => table(&Suite::named(subject)?, fixed, fresh),
        };
        filled += &format!("{BEGIN}{subject} -->{figures}{END}{rest}");
    }
    Ok(filled)
}

fn share(suite: &Suite, key: &str, fresh: &Results) -> Result<String, String> {
    let score = suite.scores().into_iter().find(|score| score.key == key);
    let score = score.ok_or_else(|| format!("the suite {} has no score {key}", suite.name))?;
    let total = total(fresh.of(suite.name));
    if !score.applies_to(&total) {
        return Ok("-".to_owned());
    }
    // The decimal keeps a few misses in a thousand from being rounded to 100%.
    let percent = format!("{:.1}", score.value(&total));
    Ok(format!("{}%", percent.strip_suffix(".0").unwrap_or(&percent)))
}

fn table(suite: &Suite, fixed: &Results, fresh: &Results) -> String {
    let mut titles = Vec::new();
    let mut totals = Vec::new();
    for (seeds, cases) in [("fixed", fixed.of(suite.name)), ("fresh", fresh.of(suite.name))] {
        if !cases.is_empty() {
            titles.push(if suite.is_drawn { title(seeds, cases) } else { "Result".to_owned() });
            totals.push(total(cases));
        }
    }
    let mut table = format!("\n\n| Score | {} | Goal |\n", titles.join(" | "));
    table += &format!("|{}\n", "---|".repeat(titles.len() + 2));
    for score in suite.scores() {
        if totals.iter().any(|total| score.applies_to(total)) {
            let values: Vec<_> = totals.iter().map(|total| score.value_text(total)).collect();
            let mut goal = score.goal_text().unwrap_or_default();
            if totals.iter().any(|total| score.applies_to(total) && !score.is_reached(total)) {
                goal += ", **missed**";
            }
            table += &format!("| {} | {} | {goal} |\n", score.text, values.join(" | "));
        }
    }
    table + "\n"
}

/// The size of a sample, and its first seed.
fn title(seeds: &str, cases: &[CaseResult]) -> String {
    let mut words = cases[0].replay.split(' ').skip_while(|word| *word != "--seed");
    format!("{} {seeds} seeds from {}", cases.len(), words.nth(1).unwrap_or_default())
}
