//! Decides when pairs are measured. `pair` has what is derived from the results.

pub(crate) mod dead_dials;
pub(crate) mod schedule;
