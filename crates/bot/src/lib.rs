#![doc = include_str!("../../../docs/guides/embed.md")]

mod admin_key;
mod args;
#[doc(hidden)]
pub mod cli;
mod commands;
mod credentials;
mod dry_run;
mod error;
#[doc(hidden)]
pub mod fuzz;
mod inspect;
mod invocation;
mod lookup;
mod render;
mod required;
mod setup;
mod text;

pub use canary_api::{Content, HistoryConfig};
pub use canary_core::{
    Attempt, Config, Failure, MemberView, NodeName, Pair, Record, Snapshot, Target, Timing,
};
pub use canary_daemon::api_source::serve_api;
pub use canary_net::{Guard, Live, Token, Tokens};
pub use canary_node::{Bot, Builder, Reader, Seed, StartError};

/// The certificates that a bot presents, and those that it trusts.
pub mod tls {
    pub use canary_net::tls::{
        ClientAuth, Material, Materials, Mode, PlainText, Set, SharedError, TlsError,
    };
}

const VERSION: &str = env!("CARGO_PKG_VERSION");
