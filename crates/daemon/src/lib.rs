//! Wires the parts of a bot together, and does the I/O that none of them owns. Start reading at
//! `process.rs`.

#![allow(missing_docs, reason = "only this workspace uses it, and many names say enough")]

mod address;
pub mod api_source;
pub mod cluster;
pub mod configuration;
pub mod diagnosis;
pub mod error;
mod held_name;
mod history;
mod join_targets;
mod kept;
pub mod log;
mod loopback;
mod memory;
mod networks;
mod outbound;
mod panics;
mod process;
mod published;
mod reloader;
pub mod secrets;
pub mod setup;
mod small_files;
mod stopped_hosts;
pub mod systemd;
mod test_key;
mod threads;

pub use process::{Ended, described, run, toggle_debug_by_signal};
