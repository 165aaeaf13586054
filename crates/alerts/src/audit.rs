//! The audit trail: who was notified, and why others weren't. No decision reads it.

pub(crate) mod journal;
pub(crate) mod overview;
