//! Decides when an alert resolves, what it covers until then, and what its resolution says.

pub(crate) mod alertmanager;
mod baseline;
pub(crate) mod edits;
mod lengths;
pub(crate) mod recovery;
pub(crate) mod resolution;
pub(crate) mod stragglers;
pub(crate) mod symptoms;
pub(crate) mod tracker;
