//! Decides how far a bot trusts its peers, and refuses settings that would expose a mesh by accident.

use canary_net::tls::{ClientAuth, Mode};

use crate::flags::Key;
use crate::sources::{SettingError, Sources};
use crate::subject::Subject;

/// Who can join a bot's mesh, and what they get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MeshAccess {
    /// Peers need a mesh token or a certificate.
    Closed,
    /// Anyone can join, but only members and measurements are shared, as in the Go program.
    Restricted,
    /// Anyone who can reach the mesh port is trusted. The user asked for that, or it's on loopback.
    Open,
}

/// The facts that decide how exposed a mesh is.
pub(super) struct Exposure<'a> {
    pub(super) sources: &'a Sources,
    pub(super) mode: Mode,
    pub(super) client_auth: ClientAuth,
    pub(super) is_open_mesh: bool,
    /// Whether the bot only listens on loopback, and advertises no other address.
    pub(super) is_on_loopback: bool,
    pub(super) has_remote_targets: bool,
    pub(super) has_own_checks: bool,
}

impl Exposure<'_> {
    pub(super) fn access(&self) -> MeshAccess {
        let needs_certificates =
            self.mode == Mode::Mutual && self.client_auth == ClientAuth::Required;
        if self.has_token() || needs_certificates {
            MeshAccess::Closed
        } else if self.is_open_mesh || self.is_on_loopback {
            MeshAccess::Open
        } else {
            MeshAccess::Restricted
        }
    }

    /// Why a bot must not start with these settings.
    pub(super) fn refusal(&self) -> Option<SettingError> {
        match self.access() {
            MeshAccess::Closed => self.plain_token(),
            MeshAccess::Restricted => self.unprotected_features(),
            MeshAccess::Open => None,
        }
    }

    /// The reminder for a bot that was told to send its token in plain text.
    pub(super) fn warning(&self) -> Option<String> {
        let reminder = "--tls none: the mesh token crosses the network in plain text; switch the \
            mesh to --tls shared";
        (self.exposes_token() && self.sources.chooses(Key::Tls, "none"))
            .then(|| reminder.to_owned())
    }

    fn exposes_token(&self) -> bool {
        let leaves_host = !self.is_on_loopback || self.has_remote_targets;
        self.has_token() && self.mode == Mode::None && leaves_host
    }

    fn plain_token(&self) -> Option<SettingError> {
        (self.exposes_token() && !self.has(Key::Tls)).then(|| {
            SettingError(
                "the mesh token would cross the network in plain text. For a new mesh, add --tls \
                 shared. For a running one, add --tls none, then take all bots through each of \
                 these steps: 1. replace it with --tls shared --plain-text send, 2. change that to \
                 --plain-text accept, 3. remove --plain-text (see \"Choose a TLS mode\" in the changelog)"
                    .to_owned(),
            )
        })
    }

    fn unprotected_features(&self) -> Option<SettingError> {
        let features = [
            (self.has(Key::AlertUrl), "alert receivers"),
            (self.has_own_checks, "service checks"),
            (self.has(Key::WatchdogUrl), "a watchdog"),
            (self.has(Key::OperatorTokenFile), "an operator token"),
        ];
        let used: Vec<_> = features.iter().filter(|(is_used, _)| *is_used).map(|of| of.1).collect();
        let features = match used.split_last()? {
            (only, []) => (*only).to_owned(),
            (last, others) => format!("{} and {last}", others.join(", ")),
        };
        Some(SettingError(format!(
            "this bot has {features}, but its mesh has no credentials, so a stranger's bot could \
             join, read its data and silence its alerts. Close the mesh with --mesh-token-file and \
             --tls shared on every bot, or with canary-bot init and join. To accept the risk, for \
             example beside old (Go) bots, add --open-mesh (see \"Close the mesh\" in the changelog)"
        )))
    }

    fn has_token(&self) -> bool {
        self.sources.get(Key::MeshToken).or(self.sources.get(Key::MeshTokenFile)).is_some()
    }

    fn has(&self, key: Key) -> bool {
        match Subject::of(key) {
            Some(subject) => !self.sources.definitions(subject).is_empty(),
            None => self.sources.get(key).is_some_and(|given| !given.values.is_empty()),
        }
    }
}
