//! Why a process cannot start or run a bot.

use std::io;
use std::net::SocketAddr;

/// Why a process cannot start or run a bot.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    #[error(transparent)]
    Start(#[from] canary_node::StartError),
    #[error(transparent)]
    Secrets(#[from] crate::secrets::SecretsError),
    #[error(
        "cannot listen on {address} for the API; choose a different --api-port or --api-address \
         (which defaults to --listen-address)"
    )]
    Api {
        address: SocketAddr,
        #[source]
        source: io::Error,
    },
    #[error("cannot install signal handlers")]
    Signal(#[source] io::Error),
    #[error(
        "cannot start a thread; raise the process limit (ulimit -u, or the cgroup's pids limit)"
    )]
    Thread(#[source] io::Error),
    #[error("cannot get random numbers to generate a token: {0}; pass a token with --token-file")]
    Token(String),
    #[error(
        "cannot print the generated token because stdout is closed or /dev/null; pass a token with \
         --token-file"
    )]
    Unread,
    #[error("cannot write the generated token to stdout; pass a token with --token-file")]
    Unwritten(#[source] io::Error),
    #[error(
        "the {0} thread stopped with an internal error; see the log above, and please report this \
         bug"
    )]
    Died(String),
    #[error(
        "the bot stopped with an internal error; see the log above, and please report this bug"
    )]
    Failed,
}
