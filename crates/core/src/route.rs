//! Routes to other nodes: traces, and parallel links (equal-cost multi-path, ECMP).

pub(crate) mod ecmp;
pub(crate) mod tracer;
