//! Why a command fails.

use std::error::Error;
use std::io;

use canary_client::AskError;

/// Why a run failed. A command turns its own errors into one of the first two.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    /// The user has to correct the command line or a setting.
    #[error(transparent)]
    Usage(Box<dyn Error + Send + Sync>),
    #[error(transparent)]
    Failed(Box<dyn Error + Send + Sync>),
    #[error(transparent)]
    Daemon(#[from] canary_daemon::error::DaemonError),
    #[error(transparent)]
    Start(#[from] canary_node::StartError),
    #[error(transparent)]
    Secrets(#[from] canary_daemon::secrets::SecretsError),
    #[error(transparent)]
    Ask(#[from] AskError),
    #[error("cannot write to stdout")]
    Stdout(#[source] io::Error),
}

impl RunError {
    pub(crate) fn failed(error: impl Error + Send + Sync + 'static) -> Self {
        Self::Failed(error.into())
    }

    /// Whether the error is a mistake on the command line.
    pub(crate) fn is_usage(&self) -> bool {
        matches!(self, Self::Usage(_) | Self::Ask(AskError::Url(_)))
    }
}
