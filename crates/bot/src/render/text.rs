//! Texts from a bot, made safe for a terminal.

use canary_api::json::Incident;

/// A text without characters that could disturb a terminal.
pub(crate) fn printable(text: &str) -> String {
    text.chars().filter(|c| !canary_core::is_invisible(*c)).collect()
}

/// The same for a text that may be missing.
pub(crate) fn or_unknown(text: Option<&str>) -> String {
    printable(text.unwrap_or("?"))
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

/// A timestamp, in the form that people write.
pub(crate) fn time(text: &str) -> String {
    printable(text.split('.').next().unwrap_or_default()).replace('T', " ")
}

/// The sentence of an incident. It was written while the incident was open, so its end follows.
pub(crate) fn summary(incident: &Incident) -> String {
    let ended = incident.closed_at.as_ref().map(|at| format!(" It ended at {}.", time(at)));
    printable(&incident.summary) + &ended.unwrap_or_default()
}
