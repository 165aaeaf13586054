//! Prints the results of a run beside the committed ones.

use std::collections::BTreeSet;
use std::io::{self, Write};

use super::results::{CaseResult, total};
use super::suites::Suite;
use crate::trial::{Form, Goal, Score, Tally};

/// The widest figure, such as `100 s, nine of ten in 200 s`.
const FIGURE_WIDTH: usize = 27;

pub(super) fn print_scores(
    suite: &Suite,
    scores: &[Score],
    committed: &[CaseResult],
    played: &[CaseResult],
    out: &mut impl Write,
) -> io::Result<()> {
    let title = format!("{}: {} cases", suite.name, played.len());
    let width = scores.iter().map(|score| score.text.len()).max().unwrap_or_default();
    writeln!(out, "\n{title:<width$}    {:<FIGURE_WIDTH$}  now", "committed")?;
    let before = total(committed);
    let now = total(played);
    for score in scores.iter().filter(|score| score.applies_to(&before) || score.applies_to(&now)) {
        let (old, remark) = match committed {
            [] => ("-".to_owned(), ""),
            _ => (score.value_text(&before), remark(score, &before, &now)),
        };
        let new = score.value_text(&now);
        let text = &score.text;
        let line =
            format!("  {text:<width$}  {old:<FIGURE_WIDTH$}  {new:<FIGURE_WIDTH$}  {remark}");
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Only a score with a goal says which way is better.
fn remark(score: &Score, before: &Tally, now: &Tally) -> &'static str {
    let gain = score.value(now) - score.value(before);
    match score.goal {
        _ if score.value_text(before) == score.value_text(now) => "",
        Some(Goal::AtLeast(_)) if gain > 0.0 => "better",
        Some(Goal::AtMost(_)) if gain < 0.0 => "better",
        Some(_) if gain != 0.0 => "WORSE",
        _ => "changed",
    }
}

/// Lists the played cases whose outcome is not the committed one, and returns their number. Those in
/// which only a time has changed come last.
pub(super) fn print_changes(
    scores: &[Score],
    committed: &[CaseResult],
    played: &[CaseResult],
    out: &mut impl Write,
) -> io::Result<usize> {
    let mut changes = Vec::new();
    for case in played {
        let Some(before) = committed.iter().find(|old| old.replay == case.replay) else { continue };
        let mut keys: BTreeSet<_> = before.tally.keys().chain(case.tally.keys()).collect();
        keys.retain(|key| before.tally.numbers(key) != case.tally.numbers(key));
        if keys.is_empty() {
            continue;
        }
        let mut lines = format!("  changed: canary-sim {} --script\n", case.replay);
        let mut has_only_times = true;
        for key in keys {
            let score = scores.iter().find(|score| score.key == key);
            has_only_times &=
                score.is_some_and(|of| matches!(of.form, Form::Seconds | Form::Hours));
            let [old, new] = [before, case].map(|of| list(&of.tally, key, score));
            let text = score.map_or(key, |score| &score.text);
            lines += &format!("    {text}: {old} -> {new}\n");
        }
        changes.push((has_only_times, lines));
    }
    changes.sort_by_key(|(has_only_times, _)| *has_only_times);
    changes.iter().try_for_each(|(_, lines)| out.write_all(lines.as_bytes()))?;
    Ok(changes.len())
}

/// A count of zero has no record.
fn list(tally: &Tally, key: &str, score: Option<&Score>) -> String {
    match score {
        Some(Score { form: Form::Count, .. }) => tally.sum(key).to_string(),
        _ => tally.list(key),
    }
}
