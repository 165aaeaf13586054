//! The tests of the core. They are one program, so that they are linked only once.

#![allow(clippy::unwrap_used)]

mod attempts;
mod bounds;
mod crowd;
mod delay;
mod digests;
mod direction;
mod evolution;
mod external;
mod identity;
mod large;
mod laws;
mod liveness;
mod load;
mod missing;
mod outside_gossip;
mod parallel;
mod published;
mod pulse;
mod reach;
mod refused;
mod routes;
mod rows;
mod schedule;
mod sent_alerts;
mod stable_ids;
mod support;
mod suspicion;
