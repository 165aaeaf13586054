//! Text for terminals that several commands share.

pub(crate) mod list;
pub(crate) mod matrix;
pub(crate) mod packets;
pub(crate) mod service_check;
pub(crate) mod short_names;
pub(crate) mod status;

/// Counts the paths in each state, such as `4 ok, 8 degraded`. `ok` includes the degraded ones.
pub(crate) fn path_counts(ok: usize, degraded: usize, others: &[(usize, &str)]) -> String {
    let degraded = degraded.min(ok);
    crate::text::counts(&[&[(ok - degraded, "ok"), (degraded, "degraded")], others].concat())
}
