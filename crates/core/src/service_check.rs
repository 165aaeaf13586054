//! Checks of services outside the mesh, such as name servers. Their results are in
//! `row/service_check.rs`.

mod baseline;
mod path;
pub(crate) mod schedule;
mod throttle;
