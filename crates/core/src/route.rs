//! Routes to other nodes: traces, and parallel links (equal-cost multi-path, ECMP). Their results
//! are in `row/route/`.

pub(crate) mod ecmp;
pub(crate) mod tracer;
pub(crate) mod wanted;
