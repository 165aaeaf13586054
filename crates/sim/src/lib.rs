//! Tests thousands of the real cores in one thread, from one seed, on a simulated network. It
//! loses, delays and blocks packets, and gives wrong answers.
//!
//! A [`World`] contains hosts and the links between them. It carries out the outputs of each
//! [`Core`], and returns what a real network would: an answer, a refusal, or nothing until the
//! timeout. Time jumps from event to event. The same seed gives the same run, and
//! [`World::fingerprint`] proves it.
//!
//! A [`scenario`] changes a mesh on a [`stage`], which records the faults and the findings. The
//! checks in [`invariant`] read only snapshots and this record, never the inner state of a core.
//! The program `canary-sim` runs scenarios and prints their findings. [`hunt`] draws random
//! scenarios, and [`fingerprint`] compares two builds.
//!
//! [`bots`] adds the rest of a bot to each core, up to its messages. Each [`trial`] scores such bots:
//! [`score`] with a table of faults, [`generate`] with random ones, a [`drill`] by its pages, and
//! [`large`] in large meshes. [`figures`] compares the outcomes with the committed ones.

mod pace;
mod setup;
mod world;

pub mod bots;
pub mod drill;
pub mod figures;
pub mod fingerprint;
pub mod generate;
pub mod hunt;
pub mod invariant;
pub mod large;
pub mod mesh_file;
pub mod scenario;
pub mod score;
pub mod stage;
pub mod table;
pub mod trial;

pub use world::server::Server;
pub use world::{
    Clock, Effect, HostId, Impairment, Line, Link, OldBot, OneWay, PARALLEL_LINKS, REORDERED_BY,
    Release, Router, Routers, SPIKES_SHARE, Starvation, Traffic, Wire, World, target_of,
};
