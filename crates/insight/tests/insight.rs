//! The tests of this crate. They are one program, so that they are linked only once.

#![allow(clippy::unwrap_used)]

mod acknowledgements;
mod assessment;
mod cluster;
mod convergence;
mod culprits;
mod external;
mod long_search;
mod networks;
mod notes;
mod partial;
mod quality;
mod quorum;
mod refused;
mod routes;
mod shapes;
mod shared;
mod stops;
mod support;
mod unassigned;
mod verdict;
