//! The words for incidents that a silence covers.

use canary_core::Wall;

use crate::format::minute;
use crate::types::incident::IncidentText;

/// Begins the last line of evidence of such an incident.
const EVIDENCE_SILENCED: &str = "silenced: ";

/// Describes a silence. Its end has no seconds, so that the text does not change.
pub(crate) fn silence(reason: &str, author: &str, until: Wall, now: Wall) -> String {
    format!("{reason} ({author}, until {} UTC)", minute(until, now))
}

/// Describes a silence that lasts until the fault is over.
pub(crate) fn acknowledgement(reason: &str, author: &str) -> String {
    format!("{reason} (acknowledged by {author})")
}

/// Adds the description of a silence to an incident.
pub(crate) fn add_to_incident(silence: &str, text: &mut IncidentText) {
    text.parts.summary_without_silence = Some(text.summary.clone());
    add_to_sentence(silence, &mut text.summary);
    text.evidence.push(format!("{EVIDENCE_SILENCED}{silence}"));
}

/// Adds it to a summary or a verdict.
pub(crate) fn add_to_sentence(silence: &str, sentence: &mut String) {
    *sentence += &format!(" Silenced: {silence}.");
}
