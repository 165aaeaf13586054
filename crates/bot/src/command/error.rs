//! Why a command fails.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// Why a run failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error(
        "cannot listen on {address} for the API; choose another --api-port or --api-address (as --listen-address, if not given)"
    )]
    Api {
        address: SocketAddr,
        #[source]
        source: io::Error,
    },
    #[error(transparent)]
    Start(#[from] crate::StartError),
    #[error("{0}")]
    Secrets(String),
    #[error(transparent)]
    Assets(#[from] crate::command::assets::AssetsError),
    #[error(transparent)]
    Issue(#[from] crate::command::credentials::IssueError),
    #[error(transparent)]
    Setup(#[from] crate::command::setup::SetupError),
    #[error(transparent)]
    Ask(#[from] crate::client::AskError),
    #[error(
        "the verdict on this fault comes up to {} s after the start; give a longer --for",
        needed.as_secs()
    )]
    TooShort { needed: Duration },
    #[error("{0:?} is no node that the bot on this host knows, and no address: {1}")]
    Target(String, String),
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
    #[error("cannot write to stdout")]
    Stdout(#[source] io::Error),
    #[error(
        "the thread {0} ended by a fault of its own; the log above says where. Please report it"
    )]
    Died(&'static str),
    #[error("the bot failed by a fault of its own; the log above says where. Please report it")]
    Failed,
}

impl RunError {
    /// Whether the error is a mistake on the command line.
    pub(crate) fn is_usage(&self) -> bool {
        use crate::client::AskError;
        use crate::command::credentials::IssueError;
        if let Self::Setup(error) = self {
            return error.is_usage();
        }
        matches!(
            self,
            Self::Ask(AskError::Url(_))
                | Self::Issue(IssueError::Name { .. })
                | Self::Target(..)
                | Self::TooShort { .. }
        )
    }
}
