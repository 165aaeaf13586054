//! Turns a `[[maintenance]]` table of the mesh file into a window.

use canary_alerts::Window;
use canary_core::Wall;
use canary_core::joiners::is_unprintable;
use canary_delivery::alerts::audience;
use canary_history::when::Recurrence;
use canary_insight::silences::{EVERYTHING, LENGTH_MAX};
use canary_mesh_file::Entry;
use canary_net::options::{OptionSpec, OptionValue};

/// Every active silence is compared with every failing node and check about once a second.
pub(crate) const WINDOWS_MAX: usize = 64;
/// The keys of a table, apart from `every`. It needs them all.
pub(crate) const OPTIONS: [OptionSpec; 3] = [
    OptionSpec::new(
        "covers",
        OptionValue::List,
        "What to silence: labels (KEY=VALUE), nodes, checks, or * for the whole mesh",
    ),
    OptionSpec::new("for", OptionValue::Text, "How long it lasts, such as 2h. At most 7 days"),
    OptionSpec::new("reason", OptionValue::Text, "What people see in lists and reports"),
];
/// The most bytes of a window's names and reason.
const BYTES_MAX: usize = 500;

pub(crate) fn window(entry: &Entry) -> Result<Window, String> {
    if let Some(spec) = OPTIONS.iter().find(|spec| entry.option(spec.name).next().is_none()) {
        return Err(format!("it needs the key {}", spec.name));
    }
    let every = entry.address.text.reveal().to_owned();
    let starts: Recurrence = every.parse().map_err(|why| format!("invalid `every`; {why}"))?;
    let length = entry.option("for").last().and_then(canary_core::parse_duration);
    let Some(length) = length.filter(|length| !length.is_zero() && *length <= LENGTH_MAX) else {
        return Err("invalid `for`; use a duration of at most 7 days, such as 2h".to_owned());
    };
    if length >= starts.gap_max() {
        return Err(
            "it would never end, because the next one starts first; shorten `for`".to_owned()
        );
    }
    let mut covers = Vec::new();
    for text in entry.option("covers") {
        covers.push(match text {
            EVERYTHING => text.to_owned(),
            _ => audience::entry(text).map_err(|why| format!("invalid `covers`; {why}"))?,
        });
    }
    let reason = entry.option("reason").last().unwrap_or_default().trim().to_owned();
    if reason.is_empty() || reason.contains(is_unprintable) || every.contains(is_unprintable) {
        return Err("reason and every must each be one line of text".to_owned());
    }
    if covers.join(" ").len() + reason.len() + every.len() > BYTES_MAX {
        return Err(format!(
            "its texts can total {BYTES_MAX} bytes; use a label, or a shorter reason"
        ));
    }
    Ok(Window { covers, reason, every, starts, length, applied_at: Wall::default() })
}
