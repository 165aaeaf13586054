//! Why a host was not set up.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use canary_net::tls::SHARED_TOKEN_LENGTH_MIN;

use super::invitation::InvitationError;
use crate::daemon::error::DaemonError;
use crate::settings::secrets::SecretsError;
use crate::settings::sources::SettingError;

/// Why `init`, `join` or a step of a rotation failed. The host is then as it was before, unless the error says otherwise.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("this command writes to /etc and starts a service; run it with sudo")]
    NotRoot,
    #[error("this host was not set up by init or join; edit its settings, and restart its bot")]
    NotSetUp,
    #[error(
        "an argument is an invitation, which other users and the history of the shell can read there; give only the host, and paste the invitation when this command asks for it"
    )]
    InvitationInArguments,
    #[error(transparent)]
    Invitation(#[from] InvitationError),
    #[error(transparent)]
    Rotation(#[from] RotationError),
    #[error("this step would cut the host off from {}; take the step before it there first", .0.join(", "))]
    PeersBehind(Vec<String>),
    #[error("{0}. Make sure that the step before this one has reached all hosts")]
    Rotated(Box<Self>),
    #[error("cannot read the secret from {0}: {1}")]
    Unread(String, io::Error),
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\ncanary-bot: "))]
    Settings(Vec<SettingError>),
    #[error("{0} was not written by init or join, so it is not replaced; move it away")]
    Foreign(PathBuf),
    #[error(
        "this host has missed a rotation of the mesh token, or the invitation is outdated, or of another mesh than this host. A member needs no invitation, and hosts that were installed again need that of the members: sudo canary-bot init --print-invitation prints it on a member. If the invitation is the current one, run canary-bot token add, use and prune here with the new mesh token. Only if this host is in the wrong mesh, stop its bot, remove {0}, and run this command again"
    )]
    OtherMesh(&'static str),
    #[error("this host has no route to other hosts; set up its network, or give --listen-address")]
    NoAddress,
    #[error(
        "a bot runs here that was not set up by init or join; stop it, or switch its mesh to TLS as docs/guides/operate.md says"
    )]
    Runs,
    #[error(
        "cannot listen on {address}: {error}; look at {flags}, and at other programs (ss -ltnp)"
    )]
    Listen { address: SocketAddr, flags: &'static str, error: io::Error },
    #[error("cannot join {host}: {why}")]
    Join { host: String, why: String },
    #[error("the system gives no random numbers: {0}")]
    Random(String),
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, io::Error),
    #[error("{0}; journalctl -u canary-bot has the log of the bot")]
    Service(String),
    #[error(transparent)]
    Secrets(#[from] SecretsError),
    #[error(transparent)]
    Daemon(#[from] DaemonError),
    #[error("interrupted")]
    Interrupted,
    #[error("{0}. All changes were undone")]
    Undone(Box<Self>),
    #[error("{}. These changes could not be undone: {}", .0, .1.join(", "))]
    NotUndone(Box<Self>, Vec<String>),
}

/// Why a step of a rotation was refused. No message contains a token.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RotationError {
    #[error(
        "standard input has no token; make one by `canary-bot token new PATH`, and add `< PATH`"
    )]
    Missing,
    #[error("standard input is not one token; give only the new one, from `canary-bot token new`")]
    Malformed,
    #[error(
        "the new token has fewer than {SHARED_TOKEN_LENGTH_MIN} characters; make one by `canary-bot token new`"
    )]
    Short,
    #[error("the settings of this host have a token that is not in a file; replace it there")]
    NotInFile,
    #[error(
        "the bot of this host has no such token to replace; `canary-bot init` or `join` sets it up"
    )]
    NoFile,
    #[error(
        "this host does not accept the token yet; run `canary-bot token add` on all hosts first"
    )]
    NotAdded,
    #[error(
        "this host does not present the token yet; run `canary-bot token use` on all hosts first"
    )]
    NotUsed,
}

impl SetupError {
    /// Whether the error is a mistake in the arguments or the settings.
    pub(crate) fn is_usage(&self) -> bool {
        matches!(
            self,
            Self::InvitationInArguments
                | Self::Invitation(_)
                | Self::Rotation(_)
                | Self::Unread(..)
                | Self::Settings(_)
        )
    }
}
