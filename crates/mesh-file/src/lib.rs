//! The file that configures a whole mesh: its contents, its signature, and how it gets to every
//! bot. This crate does no I/O and reads no clock.
//!
//! `README.md` explains the model, and [`Replica`] is one bot's part in it.

mod difference;
mod document;
mod key;
mod message;
mod replica;
mod revision;
#[cfg(test)]
mod tests;

pub use difference::{Change, ChangeKind, difference};
pub use document::{Document, Entry, Value};
pub use key::{AdminKey, KeyError, PublicKey};
pub use replica::{Call, Refusal, Replica, URGENT_NODES_MAX};
pub use revision::{Header, OpenError, Revision, SIGNED_BYTES_MAX, TooLarge, UNPACKED_BYTES_MAX};
