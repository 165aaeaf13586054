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
                    "The delivery of alerts fails on {nodes}{}. Run `canary-bot alert test` there. \
                     `canary-bot alert list` names the receiver.",
                    how.unwrap_or_default()
                )
            }
            ProblemKind::WouldNotStart => format!(
                "The settings or certificates on {nodes} have changed, and the {bot} would not start with them. \
                 Run `canary-bot config check` there."
            ),
            ProblemKind::NeedsRestart => format!(
                "The settings on {nodes} have changed, and are not in force. \
                 Run `canary-bot config check` there, and restart the {bot}."
            ),
            ProblemKind::NoReceiver => "No bot has a receiver of alerts. Give all bots \
                --alert-url, unless Prometheus alerts on their metrics."
                .to_owned(),
            ProblemKind::OneReceiver => format!(
                "Only {nodes} has a receiver of alerts, so no alert is sent if that host fails. \
                 Give all bots the same --alert-url."
            ),
            ProblemKind::OtherReceivers => format!(
                "{nodes} {has} other receivers of alerts than the rest, or none. \
                 Give all bots the same --alert-url."
            ),
            ProblemKind::OtherMeshTokens => format!(
                "{nodes} {has} other mesh tokens than the rest. \
                 Take each step of `canary-bot token` on all hosts."
            ),
            ProblemKind::OtherApiTokens => format!(
                "{nodes} {has} other API tokens than the rest, and may accept a replaced one. \
                 Take each step of `canary-bot token` on all hosts."
            ),
            ProblemKind::OtherChecks => {
                format!("{nodes} {has} other checks than the rest. Compare --check.")
            }
            ProblemKind::OtherRules => {
                format!("{nodes} {has} other rules than the rest. Compare --reach and --never.")
            }
        }
    }
}

impl DeliveryFailure {
    /// The failure in a few words.
    pub fn describe(self) -> String {
        match self {
            Self::NoConnection => "no connection".to_owned(),
            Self::Credentials => "the token file cannot be read".to_owned(),
            Self::NoAnswer => "no answer".to_owned(),
            Self::Refused(200..300) => "the answer reports an error".to_owned(),
            Self::Refused(status) => format!("status {status}"),
        }
    }
}
