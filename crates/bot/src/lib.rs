#![doc = include_str!("../../../docs/guides/embed.md")]

#[doc(hidden)]
pub mod cli;
mod client;
mod command;
mod daemon;
#[doc(hidden)]
pub mod fuzz;
pub mod insight;
pub mod origin;
mod render;
mod settings;
mod text;
pub mod tls;
mod url;

pub use canary_api::{Content, HistoryConfig, Metrics, MetricsLevel};
pub use canary_core::{
    Attempt, Config, Failure, Labels, MemberView, NodeName, Pair, Record, Row, Snapshot, State,
    Status, Target, Timing,
};
pub use canary_delivery::alerts::{AlertProtocol, AlertReceiver};
pub use canary_delivery::push::{Push, PushProtocol};
pub use canary_net::{Guard, Live, Token, Tokens};
pub use canary_node::{Bot, Builder, End, Protocol, Reader, Seed, StartError};
pub use daemon::api_source::serve_api;

/// The version of this program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
