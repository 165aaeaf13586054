//! Why a host was not set up.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use canary_config::sources::SettingError;
use canary_daemon::error::DaemonError;
use canary_daemon::secrets::SecretsError;
use canary_net::tls::SHARED_TOKEN_LENGTH_MIN;

use super::invitation::InvitationError;
use crate::error::RunError;

/// Why `init`, `join` or a step of a rotation failed. The host is then as it was before, unless the error says otherwise.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("this command writes to /etc and starts a service; run it with sudo")]
    NotRoot,
    #[error(
        "this host was not set up by init or join; edit its settings and restart the bot instead"
    )]
    NotSetUp,
    #[error(
        "don't pass the invitation as an argument, where other users can see it and your shell \
         history keeps it; pass only the host, and paste the invitation when prompted"
    )]
    InvitationInArguments,
    #[error(transparent)]
    Invitation(#[from] InvitationError),
    #[error(transparent)]
    Rotation(#[from] RotationError),
    #[error("this step would cut the host off from {}; run the previous step there \
        first", .0.join(", "))]
    PeersBehind(Vec<String>),
    #[error("{0}. Make sure the previous step has run on all hosts")]
    Rotated(Box<Self>),
    #[error("cannot read the secret from {0}: {1}")]
    Unread(String, io::Error),
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\ncanary-bot: "))]
    Settings(Vec<SettingError>),
    #[error("{0} was not written by init or join, so it won't be overwritten; move it aside")]
    Foreign(PathBuf),
    #[error(
        "the invitation doesn't match this host's mesh token: this host missed a token rotation, \
         or the invitation is outdated or for a different mesh. A host that is already a member \
         needs no invitation. A reinstalled host needs the current one: run `sudo canary-bot init \
         --print-invitation` on a member. If your invitation is current, run `canary-bot token \
         add`, `use` and `prune` here with the new mesh token. Only if this host is in the wrong \
         mesh, stop its bot, remove {0}, and run this command again"
    )]
    OtherMesh(&'static str),
    #[error(
        "the invitation is outdated: {0} has switched to HTTPS since, and this host would serve \
         plain HTTP; run `sudo canary-bot init --print-invitation` there to get the current one"
    )]
    InvitationLacksCa(String),
    #[error(
        "this host has no route to other hosts; configure its network, or set --listen-address"
    )]
    NoAddress,
    #[error(
        "a bot that was not set up by init or join is already running here; stop it, or switch its \
         mesh to TLS as described in docs/guides/operate.md"
    )]
    Runs,
    #[error(
        "cannot listen on {address}: {error}; check {flags}, and whether another program is using \
         the port (ss -ltnp)"
    )]
    Listen { address: SocketAddr, flags: &'static str, error: io::Error },
    #[error("cannot join {host}: {why}")]
    Join { host: String, why: String },
    #[error("cannot get random numbers from the system: {0}")]
    Random(String),
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, io::Error),
    #[error("{0}; see the bot's log with `journalctl -u canary-bot`")]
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
        "no token on standard input; create one with `canary-bot token new PATH`, then add `< \
         PATH` to this command"
    )]
    Missing,
    #[error(
        "standard input must contain exactly one token; pass only the new one, from `canary-bot \
         token new`"
    )]
    Malformed,
    #[error(
        "the new token is shorter than {SHARED_TOKEN_LENGTH_MIN} characters; create one with \
         `canary-bot token new`"
    )]
    Short,
    #[error(
        "this host's token is set directly in its settings, not in a token file; replace it there"
    )]
    NotInFile,
    #[error("this host has no such token to replace; set it up with `canary-bot init` or `join`")]
    NoFile,
    #[error(
        "this host does not accept the token yet; run `canary-bot token add` on all hosts first"
    )]
    NotAdded,
    #[error("this host is not using the token yet; run `canary-bot token use` on all hosts first")]
    NotUsed,
}

impl SetupError {
    /// Whether the error is a mistake in the arguments or the settings.
    fn is_usage(&self) -> bool {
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

impl From<SetupError> for RunError {
    fn from(error: SetupError) -> Self {
        if error.is_usage() { Self::Usage(error.into()) } else { Self::failed(error) }
    }
}
