//! Measurements of pairs: when they run, and what is derived from their results.

pub(crate) mod baseline;
pub(crate) mod dead_dials;
pub(crate) mod delay_direction;
pub(crate) mod freshness;
pub(crate) mod loss_direction;
pub(crate) mod mtu;
pub(crate) mod pair;
pub(crate) mod schedule;
pub(crate) mod series;
