#![doc = include_str!("../../../docs/embed.md")]

mod archive;
mod ask;
mod assets;
#[doc(hidden)]
pub mod cli;
mod commands;
mod completion;
mod demo;
mod doctor;
mod effective;
mod error;
mod expiry;
mod explain;
mod facade;
mod flags;
#[doc(hidden)]
pub mod fuzz;
mod grid;
mod here;
mod issue;
mod kubernetes;
mod list;
mod logs;
mod manual;
mod names;
mod outbound;
mod past;
mod ping;
mod route;
mod run;
mod secrets;
mod services;
mod settings;
mod sources;
mod status;
mod supervised;
mod tokens;
mod top;

pub use canary_api::{
    AlertProtocol, AlertReceiver, Content, HistoryConfig, Metrics, MetricsLevel, Push, PushProtocol,
};
pub use canary_core::{
    Attempt, Config, Failure, Labels, MemberView, NodeName, Pair, Record, Row, Snapshot, State,
    Status, Target, Timing,
};
pub use canary_insight as insight;
pub use canary_net::{Guard, Live, Token, Tokens, origin, tls};
pub use canary_node::{Bot, Builder, End, Protocol, Reader, Seed, StartError};
pub use facade::serve_api;

/// The version of this program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
