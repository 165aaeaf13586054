//! Why a process cannot start or run a bot.

use std::io;
use std::net::SocketAddr;

/// Why a process cannot start or run a bot.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DaemonError {
    #[error(transparent)]
    Start(#[from] crate::StartError),
    #[error(transparent)]
    Secrets(#[from] crate::settings::secrets::SecretsError),
    #[error(
        "cannot listen on {address} for the API; choose another --api-port or --api-address (as --listen-address, if not given)"
    )]
    Api {
        address: SocketAddr,
        #[source]
        source: io::Error,
    },
    #[error("cannot wait for signals")]
    Signal(#[source] io::Error),
    #[error("this host has no more threads; raise its limit (ulimit -u, pids)")]
    Thread(#[source] io::Error),
    #[error("the system gives no random numbers for a token: {0}; give one by --token-file")]
    Token(String),
    #[error(
        "the generated token cannot be shown, because stdout is closed or /dev/null; give one by --token-file"
    )]
    Unread,
    #[error("cannot write the generated token to stdout; give one by --token-file")]
    Unwritten(#[source] io::Error),
    #[error(
        "the thread {0} ended by a fault of its own; the log above says where. Please report it"
    )]
    Died(String),
    #[error("the bot failed by a fault of its own; the log above says where. Please report it")]
    Failed,
}
