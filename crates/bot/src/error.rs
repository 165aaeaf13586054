//! Why a command fails.

use std::io;
use std::time::Duration;

/// Why a run failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error(transparent)]
    Daemon(#[from] canary_daemon::error::DaemonError),
    #[error(transparent)]
    Start(#[from] crate::StartError),
    #[error(transparent)]
    Secrets(#[from] canary_daemon::secrets::SecretsError),
    #[error(transparent)]
    Assets(#[from] crate::commands::assets::AssetsError),
    #[error(transparent)]
    Issue(#[from] crate::credentials::IssueError),
    #[error(transparent)]
    Setup(#[from] crate::setup::SetupError),
    #[error(transparent)]
    Ask(#[from] canary_client::AskError),
    #[error(
        "this fault can take up to {} s from the start to show in the verdict; use a longer --for",
        needed.as_secs()
    )]
    TooShort { needed: Duration },
    #[error("cannot set up the demo: {0}")]
    Demo(String),
    #[error("{0:?} is neither a node known to the local bot nor a valid address: {1}")]
    Target(String, String),
    #[error("cannot write to stdout")]
    Stdout(#[source] io::Error),
}

impl RunError {
    /// Whether the error is a mistake on the command line.
    pub(crate) fn is_usage(&self) -> bool {
        use canary_client::AskError;

        use crate::credentials::IssueError;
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
