//! Texts and times from a bot, as a terminal shows them.

use std::time::Duration;

use canary_core::reach::Rule;
use canary_insight::format;
pub(crate) use canary_insight::format::printable;
use canary_queries::json::{Break, Incident, Verdict};
pub(crate) use canary_queries::words::time;

/// The same for a text that may be missing.
pub(crate) fn or_unknown(text: Option<&str>) -> String {
    printable(text.unwrap_or("?"))
}

/// Counts by state without the zeros, such as `4 ok, 2 failed`.
pub(crate) fn counts(states: &[(usize, &str)]) -> String {
    let states = states.iter().filter(|(count, _)| *count > 0);
    let texts =
        Vec::from_iter(states.map(|(count, state)| format!("{count} {}", printable(state))));
    if texts.is_empty() { "none".to_owned() } else { texts.join(", ") }
}

/// A text as one argument for a shell.
pub(crate) fn shell_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// A rule as a flag for a shell.
pub(crate) fn rule_flag(rule: &Rule) -> String {
    format!("--{} {}", rule.kind().as_str(), shell_quoted(&rule.to_string()))
}

/// JSON whose strings show invisible characters as escapes.
pub(crate) fn escaped(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for c in json.chars() {
        if c != '\n' && canary_core::is_invisible(c) {
            let mut units = [0; 2];
            c.encode_utf16(&mut units)
                .iter()
                .for_each(|unit| text.push_str(&format!("\\u{unit:04x}")));
        } else {
            text.push(c);
        }
    }
    text
}

/// The sentence of an open incident. That of an incident that is over would have the wrong tense.
pub(crate) fn summary(Incident { summary, headline, since, closed_at, .. }: &Incident) -> String {
    match closed_at.as_ref().filter(|_| !headline.is_empty()) {
        Some(end) => format!("{} ({} to {} UTC).", printable(headline), time(since), time(end)),
        None => printable(summary),
    }
}

/// The sentence of an incident without its silence, or `None` if the verdict already says it.
pub(crate) fn summary_beside(incident: &Incident, verdict: &Verdict) -> Option<String> {
    let own = incident.summary_parts().summary_without_silence;
    let own = own.as_deref().unwrap_or(&incident.summary);
    if verdict.quoted_incident.as_ref() == Some(&incident.id) {
        return None;
    }
    let has_past_tense = incident.closed_at.is_some() && !incident.headline.is_empty();
    Some(if has_past_tense { summary(incident) } else { printable(own) })
}

/// Whether a verdict has the headline of an incident. One of the past has, if the incident is over.
pub(crate) fn quotes_headline(verdict: &Verdict, incident: &Incident) -> bool {
    verdict.quoted_incident.as_ref() == Some(&incident.id) && incident.closed_at.is_some()
}

/// The evidence of an incident, without its silence if the verdict names that.
pub(crate) fn evidence_beside<'a>(incident: &'a Incident, verdict: &Verdict) -> &'a [String] {
    let is_quoted = incident.planned.is_some() && incident.planned == verdict.quoted_silence;
    match &incident.evidence[..] {
        // The last line is about the silence.
        [others @ .., _] if is_quoted => others,
        all => all,
    }
}

/// Whether the evidence of an incident describes a break.
pub(crate) fn has_break(incident: &Incident, found: &Break) -> bool {
    /// The first probe of a pair fails within this time after a break.
    const FOUND_WITHIN: Duration = Duration::from_secs(10);
    // If names have addresses in both networks, the main one may have held its connections there.
    if incident.network.is_some() {
        let times = [&found.at, &incident.since].map(|at| humantime::parse_rfc3339_weak(at));
        let [Ok(at), Ok(since)] = times else { return false };
        return at <= since + FOUND_WITHIN && since <= at + FOUND_WITHIN;
    }
    incident.parts.as_ref().is_some_and(|parts| parts.breaks.contains(&found.at))
}

/// The first names of a list, and the number of the others.
pub(crate) fn some_of(names: &[String]) -> String {
    /// More names would hide the other notes.
    const NAMES_MAX: usize = 8;
    printable(&format::list_up_to(NAMES_MAX, names))
}
