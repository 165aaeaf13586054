//! The sentences about problems of the set-up.

use crate::format::{inflect, list};
use crate::types::facts::setup::{DeliveryFailure, ProblemKind, SetupProblem};

impl SetupProblem {
    /// The problem and its remedy.
    pub fn summary(&self) -> String {
        let nodes = list(&self.nodes);
        let has = inflect(self.nodes.len(), "has", "have");
        let bot = inflect(self.nodes.len(), "bot", "bots");
        match self.kind {
            ProblemKind::DeliveryFails => {
                let how = self.failure.map(|failure| format!(" ({})", failure.describe()));
                format!(
                    "Notifications from {nodes} aren't being delivered{}. Run `canary-bot alert list` to \
                     see the receiver, and `canary-bot alert test` there to retry it.",
                    how.unwrap_or_default()
                )
            }
            ProblemKind::WouldNotStart => format!(
                "The settings or certificates on {nodes} have changed, and the {bot} wouldn't start with them. \
                 Run `canary-bot config check` there."
            ),
            ProblemKind::NeedsRestart => format!(
                "The settings on {nodes} have changed, but aren't in effect yet. \
                 Run `canary-bot config check` there, and restart the {bot}."
            ),
            ProblemKind::NoReceiver => "No alert receiver is configured. Give all bots \
                --alert-url, unless Prometheus alerts on their metrics."
                .to_owned(),
            ProblemKind::OneReceiver => format!(
                "Only {nodes} has an alert receiver, so you won't be notified if that host fails. \
                 Give all bots the same --alert-url."
            ),
            ProblemKind::OtherReceivers => format!(
                "{nodes} {has} different alert receivers from the other nodes, or none. \
                 Give all bots the same --alert-url."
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
                    "{nodes} {has} different checks from the other nodes. Compare their --check settings."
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

impl DeliveryFailure {
    /// The failure in a few words.
    pub fn describe(self) -> String {
        match self {
            Self::NoConnection => "connection failed".to_owned(),
            Self::Credentials => "the token file can't be read".to_owned(),
            Self::NoAnswer => "no response".to_owned(),
            Self::Refused(200..300) => "the response reports an error".to_owned(),
            Self::Refused(status) => format!("HTTP {status}"),
        }
    }
}
