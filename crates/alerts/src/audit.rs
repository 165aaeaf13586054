//! The audit trail: who was notified, and why others weren't. No decision depends on it.

pub(crate) mod journal;
pub(crate) mod overview;
pub(crate) mod victims;
