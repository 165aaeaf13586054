//! Meshes of hundreds of hosts: their traffic, and the time to name a fault.
//!
//! A few hosts run whole bots, and the others only their cores. The cost of the diagnosis would
//! otherwise grow with the cube of the hosts.

pub mod hubs;
pub mod zones;
