//! The only code that reads facts from sentences. Incidents and results of the pulse that were stored
//! before 0.5.0 have no fields for them. The words here are those of the stored records, and must
//! not follow a change of wording.

use std::net::IpAddr;

use canary_insight::{Kind, SummaryParts};

/// The parts of a summary that was stored without them.
pub(crate) fn summary_parts(kind: Option<Kind>, summary: &str, advice: &str) -> SummaryParts {
    let mut clauses = advice.split("; ");
    let found = match kind {
        Some(Kind::NodeRefused) => clauses.next(),
        _ => clauses.find(|clause| has_address(clause)),
    };
    let latency = summary.split(", ").find(|part| part.contains(" ms instead of "));
    SummaryParts {
        delay: None,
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

/// The summary of a stored break, without how often it has happened.
pub(crate) fn break_without_count(summary: &str) -> Option<String> {
    let (own, _) = summary.split_once(" This is the ")?;
    Some(own.to_owned())
}

/// The part of a stored fact of the pulse that all its states have in common. They differ in their
/// numbers, and in the plural.
pub(crate) fn fact_subject(summary: &str) -> String {
    summary.replace(|c: char| !c.is_alphabetic() || c == 's', "")
}

/// Whether an answer quotes a stored incident about the same fault as a stored fact or break of the
/// pulse. Both then end with the same words, or both estimate packet loss.
pub(crate) fn answer_repeats(answer: &str, summary: &str) -> bool {
    if [answer, summary].iter().all(|text| text.contains("% of packets ")) {
        return true;
    }
    summary
        .rsplit(": ")
        .next()
        .is_some_and(|end| answer.to_lowercase().contains(&end.to_lowercase()))
}
