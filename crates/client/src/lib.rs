//! Finds a running bot and queries its API. The commands use it, and the daemon sends its requests to
//! Kubernetes with it.

#![allow(missing_docs, reason = "only this workspace uses it, and many names say enough")]

mod client;

pub use client::{AskError, Client, Reply, local_bot, read_token};
