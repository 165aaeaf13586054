//! The sentences about problems of the set-up.

use crate::format::{inflect, list};
use crate::types::facts::setup::{DeliveryFailure, Lag, ProblemDetail, ProblemKind, SetupProblem};

impl SetupProblem {
    /// The problem and its remedy.
    pub fn summary(&self) -> String {
        let nodes = list(&self.nodes);
        let has = inflect(self.nodes.len(), "has", "have");
        let bot = inflect(self.nodes.len(), "bot", "bots");
        let detail = match &self.detail {
            Some(ProblemDetail::Delivery(failure)) => format!(" ({})", failure.describe()),
            Some(ProblemDetail::Lag(number, lag)) => {
                format!("revision {number} of the mesh file: {}", lag.describe())
            }
            Some(ProblemDetail::Entries(entries)) => list(entries),
            None => String::new(),
        };
        match self.kind {
            ProblemKind::DeliveryFails => format!(
                "Notifications from {nodes} aren't being delivered{detail}. Run `canary-bot alert \
                 list` to see the receiver, and `canary-bot alert test` there to retry it."
            ),
            ProblemKind::WouldNotStart => format!(
                "The settings or certificates on {nodes} have changed, and the {bot} wouldn't \
                 start with them, so the previous ones are still in effect. Run `canary-bot \
                 config check` there."
            ),
            ProblemKind::NeedsRestart => format!(
                "The settings on {nodes} have changed, but aren't in effect yet. \
                 Run `canary-bot config check` there, and restart the {bot}."
            ),
            ProblemKind::NoReceiver => {
                "No alert receiver is configured. Add one to the mesh file, \
                or give all bots --alert-url, unless Prometheus alerts on their metrics."
                    .to_owned()
            }
            ProblemKind::OneReceiver => format!(
                "Only {nodes} has an alert receiver, so you won't be notified if that host fails. \
                 Move it to the mesh file, or give all bots the same --alert-url."
            ),
            ProblemKind::OtherReceivers => format!(
                "{nodes} {has} different alert receivers from the other nodes, or none. \
                 Move them to the mesh file, or give all bots the same --alert-url."
            ),
            ProblemKind::OlderRevision => {
                format!(
                    "{nodes} {} running {detail}.",
                    inflect(self.nodes.len(), "isn't", "aren't")
                )
            }
            ProblemKind::RevisionUnstored => format!(
                "{nodes} can't store the mesh file, and would have to get it from another node \
                 after a restart. Check --data-dir there."
            ),
            ProblemKind::EntriesUnusable => format!(
                "{nodes} can't run all of the configured checks, receivers and reachability rules. \
                 Run `canary-bot config get` there to see why."
            ),
            ProblemKind::EntriesOverridden => format!(
                "Local settings on {nodes} override the mesh file's {detail}. \
                 Remove them there if the file should apply."
            ),
            ProblemKind::ChecksUnmatched => format!(
                "No node runs the mesh file's {detail}, because `from` doesn't match any name or \
                 label."
            ),
            ProblemKind::OtherAdminKeys => format!(
                "{nodes} {has} a different admin-public-key from the other nodes. Give all bots \
                 the same one."
            ),
            ProblemKind::OtherMeshTokens => format!(
                "{nodes} {has} different mesh tokens from the other nodes. \
                 Run each step of `canary-bot token` on all hosts."
            ),
            ProblemKind::OtherApiTokens => format!(
                "{nodes} {has} different API tokens from the other nodes, and may still accept an old one. \
                 Run each step of `canary-bot token` on all hosts."
            ),
            ProblemKind::OtherChecks => {
                format!(
                    "{nodes} {has} different local checks from the other nodes. Move them to the \
                     mesh file, or compare `canary-bot config get` on each."
                )
            }
            ProblemKind::OtherRules => {
                format!(
                    "{nodes} {has} different reachability rules from the other nodes. Compare their --reach and --never settings."
                )
            }
        }
    }
}

impl Lag {
    /// The reason in a few words, which fit one node or several.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Down => "the bot is down, and will catch up when it's back",
            Self::OlderRelease => "old (Go) bots don't use the mesh file",
            Self::NoKey => "admin-public-key isn't set",
            Self::OtherKey => {
                "admin-public-key is a different key from the one that signed it, or the mesh \
                 was renamed"
            }
            Self::NoTls => "the mesh port needs TLS and credentials to carry secrets",
            Self::Refused => "the bot can't use it, and its log says why",
            Self::Pending => "it hasn't arrived yet",
        }
    }
}

impl DeliveryFailure {
    /// The failure in a few words.
    pub fn describe(self) -> String {
        match self {
            Self::NoConnection => "connection failed".to_owned(),
            Self::Credentials => "the token file can't be read".to_owned(),
            Self::NoAnswer => "no response".to_owned(),
            Self::Refused(200..300) => "the response reports an error".to_owned(),
            Self::Refused(status) => format!("HTTP {status}"),
            Self::MailDeferred => "deferred by the mail server".to_owned(),
            Self::MailRefused => "refused by the mail server".to_owned(),
        }
    }
}
