//! Measurements of pairs: when they run, and what is derived from their results.

pub(crate) mod dead_dials;
pub(crate) mod schedule;
