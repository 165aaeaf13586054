//! The messages that the receivers of alerts have got, and the faults without one.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::AlertMessage;

/// The alerts of the mesh, as the answering bot knows them.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct Alerts {
    /// Those of the answering bot, and then those of other bots that have got a message.
    pub receivers: Vec<ReceiverAlerts>,
    /// The latest 256 messages of all bots, oldest first. Repetitions for an Alertmanager are left
    /// out.
    pub messages: Vec<AlertMessage>,
    /// Whether no bot with a receiver has a data directory, so that a restart of all loses the record.
    pub is_volatile: bool,
    /// Null if the answering bot has no `--watchdog-url`.
    pub watchdog: Option<WatchdogCalls>,
}

impl Alerts {
    pub const PATH: &str = "/api/v2/alerts";
}

/// The state of one receiver.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct ReceiverAlerts {
    /// Its name, if it has one, and its URL without the secret parts. If other receivers look the
    /// same, its number in the settings follows.
    pub receiver: String,
    /// Its `severity`, `wait`, `only`, `except` and `remind`, as in a URL. Null if the answering
    /// bot does not have this receiver. Then `unsent` and `failures` are empty.
    pub options: Option<String>,
    pub open: Vec<OpenAlert>,
    /// The faults about which it got no message, also those of the last day that are over.
    pub unsent: Vec<UnsentAlert>,
    /// The bots whose latest delivery to it failed.
    pub failures: Vec<FailedDelivery>,
    /// How many of the listed messages were due, and never arrived.
    pub dropped: usize,
}

/// An alert that is open at a receiver.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct OpenAlert {
    pub id: String,
    /// `warning` or `critical`. Null if it is not known.
    pub severity: Option<String>,
    pub headline: String,
    /// The checks that the same fault broke, and that joined the alert without a page of their own.
    #[serde(default)]
    pub joined: Vec<String>,
    /// When the fault began.
    pub since: String,
    /// When the alert was opened, or made critical.
    pub sent_at: String,
    /// The bot that did that. Null if it is not known.
    pub sender: Option<String>,
}

/// A fault about which a receiver got no message.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct UnsentAlert {
    /// The id of the incident. Null for a single host or check.
    pub incident: Option<String>,
    /// The headline of the incident, or the name of the host or check.
    pub subject: String,
    pub severity: String,
    /// When the incident began.
    pub since: Option<String>,
    /// `waiting`, `sending`, `failed`, `covered`, `silenced`, `excepted`, `filtered`,
    /// `below_severity`, `too_short` or `batched`.
    pub reason: String,
    /// The reason in words.
    pub detail: String,
}

#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct FailedDelivery {
    pub node: String,
    /// How it failed, such as `status 500`.
    pub failure: String,
    /// When it failed. Absent if that bot doesn't say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// The calls of the outside service that pages if they stop.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct WatchdogCalls {
    /// Its URL without the secret parts.
    pub url: String,
    /// `starting`, `ok`, `failing`, or `stopped` because a critical message is overdue.
    pub state: String,
    /// The state in words.
    pub summary: String,
    /// The bot that made the latest call.
    pub caller: Option<String>,
    /// When it did that.
    pub called_at: Option<String>,
}
