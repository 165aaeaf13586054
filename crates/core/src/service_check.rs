//! Checks of services outside the mesh, such as name servers.

pub(crate) mod schedule;
