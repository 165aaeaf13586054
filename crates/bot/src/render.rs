//! Text for terminals that several commands share.

pub(crate) mod list;
pub(crate) mod matrix;
pub(crate) mod packets;
pub(crate) mod service_check;
pub(crate) mod short_names;
pub(crate) mod status;

use canary_queries::json::Measured;

/// Counts the paths in each state, such as `4 ok, 8 degraded`. `ok` includes the degraded ones.
pub(crate) fn path_counts(ok: usize, degraded: usize, others: &[(usize, &str)]) -> String {
    let degraded = degraded.min(ok);
    crate::text::counts(&[&[(ok - degraded, "ok"), (degraded, "degraded")], others].concat())
}

/// The state of a pair, with the kind of failure if it fails.
pub(crate) fn path_state(pair: &Measured) -> String {
    match pair.failure.as_ref().filter(|_| pair.state == "failed") {
        Some(failure) => {
            let more = match (pair.failure_note.as_deref(), pair.packet_bytes_max) {
                (Some("accepted"), _) => ", its bot hangs".to_owned(),
                (Some("gateway"), _) => ", its bot is down behind a proxy".to_owned(),
                (Some("intermittent"), _) => ", other connections work".to_owned(),
                (Some("exhausted"), _) => ", it lacks descriptors, ports or memory".to_owned(),
                (Some("large_packets_lost"), Some(bytes)) => {
                    format!(", packets above {bytes} bytes")
                }
                (Some("large_packets_lost"), None) => ", large packets".to_owned(),
                _ => String::new(),
            };
            format!("failed: {failure}{more}")
        }
        None => pair.state.replace('_', " "),
    }
}
