//! The only code that reads facts from sentences. Two kinds of input have no fields for them:
//!
//! * A frozen [`Incident`](super::Incident) that a program passes back to a released method. This
//!   release has worded it, so the words come from `wording`.
//! * Incidents, verdicts and results of the pulse that released bots send or have stored. The words
//!   here are theirs, and must not follow a change of `wording`.

use std::net::IpAddr;

use canary_core::ServiceCheck;

use crate::types::incident::{Subkind, SummaryParts};
use crate::wording::ADVICE_SEEMS_OVER;
use crate::wording::silences::EVIDENCE_SILENCED;

/// How released versions began the same two texts. A program may have kept their incidents.
const RELEASED_SEEMS_OVER: &str = "it seems to be over; ";
const RELEASED_SILENCED: &str = "planned maintenance: ";

pub(super) fn seems_over(advice: &str) -> bool {
    advice.starts_with(ADVICE_SEEMS_OVER) || advice.starts_with(RELEASED_SEEMS_OVER)
}

pub(super) fn silence(evidence: &[String]) -> Option<&str> {
    let last = evidence.last()?;
    last.strip_prefix(EVIDENCE_SILENCED).or(last.strip_prefix(RELEASED_SILENCED))
}

/// The evidence has a line for each failing check, which begins with it. The first word of other
/// lines has no scheme.
pub(super) fn checks(subkind: Option<Subkind>, evidence: &[String]) -> Vec<ServiceCheck> {
    if subkind != Some(Subkind::CheckFailed) {
        return Vec::new();
    }
    let first_words = evidence.iter().filter_map(|line| line.split(' ').next());
    first_words.filter(|word| word.contains(':')).filter_map(|word| word.parse().ok()).collect()
}

/// The parts of a summary that a released bot has worded.
pub fn summary_parts(subkind: Option<Subkind>, summary: &str, advice: &str) -> SummaryParts {
    let mut clauses = advice.split("; ");
    let found = match subkind {
        Some(Subkind::NodeRefused) => clauses.next(),
        _ => clauses.find(|clause| has_address(clause)),
    };
    let latency = summary.split(", ").find(|part| part.contains(" ms instead of "));
    SummaryParts {
        lead: String::new(),
        service: None,
        notes: Vec::new(),
        network: None,
        loss_search: None,
        loss: loss(summary),
        latency: latency.map(str::to_owned),
        sides: None,
        impairment: None,
        side_may_be_down: advice.contains(" are down"),
        found: found.map(str::to_owned),
        summary_without_silence: summary.split_once(" Planned: ").map(|(own, _)| own.to_owned()),
        breaks: Vec::new(),
    }
}

fn has_address(clause: &str) -> bool {
    clause.split([' ', ',']).any(|word| word.parse::<IpAddr>().is_ok())
}

/// The lost packets, without the words in brackets.
fn loss(summary: &str) -> Option<String> {
    let (subject, _) = summary.strip_prefix("about ")?.split_once(" have been lost")?;
    let mut loss = String::new();
    for part in subject.split(" (") {
        loss += part.split_once(')').map_or(part, |(_, after)| after);
    }
    Some(loss.replace("zone=", "zone "))
}

/// Whether the verdict of a released bot repeats a summary, a headline or a silence.
pub fn verdict_repeats(verdict: &str, text: &str) -> bool {
    !text.is_empty() && verdict.contains(text)
}

/// Whether the evidence of a released bot describes the break with this summary.
pub fn evidence_has_break(evidence: &[String], summary: &str) -> bool {
    evidence.iter().any(|line| line == summary.trim_end_matches('.'))
}

/// The summary of a break that a released bot has stored, without how often it has happened.
pub fn break_without_count(summary: &str) -> Option<String> {
    let (own, _) = summary.split_once(" This is the ")?;
    Some(own.to_owned())
}

/// The part of a stored fact of the pulse that all its states have in common. They differ in their
/// numbers, and in the plural.
pub fn fact_subject(summary: &str) -> String {
    summary.replace(|c: char| !c.is_alphabetic() || c == 's', "")
}

/// Whether an answer quotes a stored incident about the same fault as a stored fact or break of the
/// pulse. Both then end with the same words, or both estimate packet loss.
pub fn answer_repeats(answer: &str, summary: &str) -> bool {
    if [answer, summary].iter().all(|text| text.contains("% of packets ")) {
        return true;
    }
    summary
        .rsplit(": ")
        .next()
        .is_some_and(|end| answer.to_lowercase().contains(&end.to_lowercase()))
}
