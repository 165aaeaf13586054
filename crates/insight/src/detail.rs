//! Details that refine an incident once its cause is known.

pub(crate) mod ecmp;
pub(crate) mod one_way;
pub(crate) mod quorum;
pub(crate) mod router;
