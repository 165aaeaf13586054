//! The settings of the receivers of alerts.

use std::time::Duration;

use canary_alerts::{AlertFilter, RECEIVERS_MAX, Receiver, ReceiverKind, Selection};
use canary_core::joiners::is_unprintable;
use canary_core::stable_hash;
use canary_insight::Severity;
use canary_net::options::{OptionSpec, OptionValue};
use canary_net::origin::{Origin, OriginError};
use canary_net::tls::Set;
use canary_net::{Definition, Live, Token, Tokens, files, outbound};
use canary_queries::json::ReceiverTest;

use super::{audience, mail, telegram};
use crate::outbound::Link;

/// The path of the API that accepts alerts.
pub(super) const ALERTMANAGER_PATH: &str = "/api/v2/alerts";
/// The options of a receiver.
pub const OPTIONS: &[OptionSpec] = &[
    OptionSpec::new(
        "format",
        OptionValue::Choice(&FORMAT_NAMES),
        "Format of the notifications. Default: detected from the URL",
    ),
    OptionSpec::new("name", OptionValue::Text, "Its name in lists, logs and the dashboard"),
    OptionSpec::new(
        "page",
        OptionValue::Text,
        "URL of the dashboard, for the links in notifications",
    ),
    OptionSpec::new(
        "severity",
        OptionValue::Choice(&["warning", "critical"]),
        "The lowest severity that it gets. Default: warning",
    ),
    audience::ONLY,
    audience::EXCEPT,
    audience::REMIND,
    outbound::TOKEN_FILE,
    OptionSpec::new(
        "wait",
        OptionValue::Text,
        "How long a fault must last before it's notified, up to 1h. Default: 30s",
    ),
    mail::TO,
    mail::FROM,
    mail::TLS,
    telegram::CHAT,
    telegram::TOPIC,
];
/// Longer names are shortened, because they appear in tables and in every stored notification.
const NAME_CHARS_MAX: usize = 64;
/// A longer wait is probably a mistake, such as `30h` for `30s`, and would hide all incidents.
const WAIT_MAX: Duration = Duration::from_secs(3600);

/// The kind of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AlertProtocol {
    /// The API v2 of Alertmanager.
    Alertmanager,
    /// JSON with the whole incident, and a text that many chat tools show.
    Webhook,
    /// An incoming webhook of Slack.
    Slack,
    /// An incoming webhook of Mattermost.
    Mattermost,
    /// A workflow of Microsoft Teams.
    Teams,
    /// A webhook of Discord.
    Discord,
    /// An incoming webhook of Google Chat.
    GoogleChat,
    /// The Events API v2 of PagerDuty.
    PagerDuty,
    /// A topic of ntfy.
    Ntfy,
    /// A chat of Telegram, through its Bot API.
    Telegram,
    /// E-mail, through an SMTP server.
    Mail,
}

/// The values of the option `format`.
const FORMATS: [(&str, AlertProtocol); 10] = [
    ("alertmanager", AlertProtocol::Alertmanager),
    ("json", AlertProtocol::Webhook),
    ("slack", AlertProtocol::Slack),
    ("mattermost", AlertProtocol::Mattermost),
    ("teams", AlertProtocol::Teams),
    ("discord", AlertProtocol::Discord),
    ("google-chat", AlertProtocol::GoogleChat),
    ("pagerduty", AlertProtocol::PagerDuty),
    ("ntfy", AlertProtocol::Ntfy),
    ("telegram", AlertProtocol::Telegram),
];

const FORMAT_NAMES: [&str; FORMATS.len()] = {
    let mut names = [""; FORMATS.len()];
    let mut index = 0;
    while index < FORMATS.len() {
        names[index] = FORMATS[index].0;
        index += 1;
    }
    names
};

impl AlertProtocol {
    fn named(name: &str) -> Option<Self> {
        FORMATS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, kind)| *kind)
    }

    /// The kind that the host or the path of a URL shows.
    fn of(url: &Origin) -> Self {
        let host = format!(".{}", url.host().trim_end_matches('.').to_ascii_lowercase());
        let is_in = |domains: &[&str]| domains.iter().any(|domain| host.ends_with(domain));
        let path = url.path().split('?').next().unwrap_or_default().trim_end_matches('/');
        let is_key = |key: &str| {
            key.len() == 26 && key.bytes().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit())
        };
        let teams = [".logic.azure.com", ".logic.azure.us", ".powerplatform.com", ".office.com"];
        match path {
            // With the chat in its query, Telegram takes the `text` of a plain webhook.
            _ if host == ".api.telegram.org" && !url.path().contains("chat_id=") => Self::Telegram,
            _ if url.path() == "/" || path.ends_with(ALERTMANAGER_PATH) => Self::Alertmanager,
            // The workflows of Slack have other paths, and take any fields.
            _ if is_in(&[".slack.com", ".slack-gov.com"]) && path.starts_with("/services/") => {
                Self::Slack
            }
            _ if is_in(&[".discord.com", ".discordapp.com"]) => Self::Discord,
            _ if is_in(&teams) => Self::Teams,
            _ if is_in(&[".chat.googleapis.com"]) => Self::GoogleChat,
            "/v2/enqueue" if is_in(&[".pagerduty.com"]) => Self::PagerDuty,
            _ if host.starts_with(".ntfy.") => Self::Ntfy,
            _ if path.rsplit_once("/hooks/").is_some_and(|(_, key)| is_key(key)) => {
                Self::Mattermost
            }
            _ => Self::Webhook,
        }
    }
}

/// A receiver of alerts, or several of them.
#[derive(Clone, Debug)]
pub struct AlertReceiver {
    pub(super) url: Origin,
    pub(super) protocol: AlertProtocol,
    credentials: Live<Tokens>,
    pub(super) tls: Live<Set>,
    /// See [`Self::identified`].
    account: Option<u64>,
    /// See [`Self::unfiltered`].
    is_unfiltered: bool,
    others: Vec<Self>,
}

impl AlertReceiver {
    /// If the URL has no path, or the path of Alertmanager's API, the receiver is an Alertmanager.
    /// Otherwise it is a webhook, whose path counts as a secret. For e-mail, use `smtp://HOST:PORT`
    /// and the option `to`.
    ///
    /// # Errors
    ///
    /// If the address is no URL of an HTTP or mail server.
    pub fn new(definition: &Definition) -> Result<Self, OriginError> {
        let address = definition.address().reveal();
        let scheme = address.split(':').next().unwrap_or_default().to_ascii_lowercase();
        let is_mail = ["smtp", "smtps", "mailto"].contains(&scheme.as_str());
        let origin =
            if is_mail { Origin::of_mail_server(definition)? } else { Origin::new(definition)? };
        let named = origin.option("format").and_then(AlertProtocol::named);
        let named = if is_mail { Some(AlertProtocol::Mail) } else { named };
        let protocol = named.unwrap_or_else(|| AlertProtocol::of(&origin));
        let url = match protocol {
            AlertProtocol::Alertmanager if origin.path() == "/" => {
                let url =
                    format!("{}://{}{ALERTMANAGER_PATH}", origin.scheme(), origin.authority());
                Origin::new(&Definition::new(&url, definition.options().clone()))?
            }
            AlertProtocol::Alertmanager if origin.path() == ALERTMANAGER_PATH => origin,
            _ => origin.with_secret_path(),
        };
        let (credentials, tls) = (Live::default(), Live::default());
        Ok(Self {
            url,
            protocol,
            credentials,
            tls,
            account: None,
            is_unfiltered: false,
            others: Vec::new(),
        })
    }

    /// Adds another receiver, which gets the same alerts. Only the first 16 are used.
    #[must_use]
    pub fn and(mut self, mut other: Self) -> Self {
        let more = std::mem::take(&mut other.others);
        self.others.extend([other].into_iter().chain(more));
        self
    }

    /// This receiver, and those that were added to it.
    pub fn all(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.others)
    }

    /// This receiver and those that were added to it, each on its own.
    #[doc(hidden)]
    pub fn split(mut self) -> Vec<Self> {
        let others = std::mem::take(&mut self.others);
        [self].into_iter().chain(others).collect()
    }

    /// Notes whose credentials this one receiver has, so that it's recognised wherever they're
    /// kept.
    /// `given` counts if its URL names no file. This may block.
    #[doc(hidden)]
    #[must_use]
    pub fn identified(self, given: Option<Token>) -> Self {
        let token = outbound::token(&self.url).ok().flatten().or(given);
        Self { account: token.as_ref().map(Token::account), ..self }
    }

    /// Whether both lead to the same place with the same credentials.
    #[doc(hidden)]
    pub fn has_destination_of(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }

    /// Whether both get the same notifications in the same format, whatever their names.
    #[doc(hidden)]
    pub fn has_options_of(&self, other: &Self) -> bool {
        self.protocol == other.protocol
            && self.filter() == other.filter()
            && self.page() == other.page()
            && self.selection() == other.selection()
            && self.remind() == other.remind()
    }

    /// Makes this one receiver hear about everything, whatever its `only` and `except` say.
    #[doc(hidden)]
    #[must_use]
    pub fn unfiltered(self) -> Self {
        Self { is_unfiltered: true, ..self }
    }

    /// What it hears about.
    #[doc(hidden)]
    pub fn selection(&self) -> Selection {
        // A program that embeds the bot may not have reviewed the options.
        audience::selection(&self.url).ok().filter(|_| !self.is_unfiltered).unwrap_or_default()
    }

    /// A pager would take a reminder for a new alert that never ends.
    fn remind(&self) -> Option<Duration> {
        audience::remind(&self.url).ok().flatten().filter(|_| !self.has_own_reminders())
    }

    fn has_own_reminders(&self) -> bool {
        matches!(self.protocol, AlertProtocol::Alertmanager | AlertProtocol::PagerDuty)
    }

    /// Replaces the settings for `https` of this one receiver.
    #[doc(hidden)]
    #[must_use]
    pub fn trusting(self, tls: Live<Set>) -> Self {
        Self { tls, ..self }
    }

    /// Adds credentials, of which the first is sent, and the settings for `https`. Receivers that
    /// were added get only the settings for `https`: they must not see the secret of another one.
    #[must_use]
    pub fn secured(mut self, credentials: Live<Tokens>, tls: Live<Set>) -> Self {
        self.others.iter_mut().for_each(|other| other.tls = tls.clone());
        Self { credentials, tls, ..self }
    }

    /// Its URL. The text of a webhook's URL omits the path.
    pub fn url(&self) -> &Origin {
        &self.url
    }

    /// Its kind.
    pub fn protocol(&self) -> AlertProtocol {
        self.protocol
    }

    /// Verifies the options of all receivers, and returns warnings. `has_credentials` says whether
    /// [`Self::secured`] will add any.
    ///
    /// # Errors
    ///
    /// If an option cannot work. The text says why.
    pub fn review(&self, has_credentials: bool) -> Result<Vec<String>, String> {
        if self.others.len() >= RECEIVERS_MAX {
            return Err(format!("a bot can have at most {RECEIVERS_MAX} receivers; remove some"));
        }
        let mut warnings = Vec::new();
        for (index, receiver) in self.all().enumerate() {
            let url = &receiver.url;
            warnings.extend(outbound::review(url, OPTIONS)?);
            if url.option("format").is_some_and(|name| AlertProtocol::named(name).is_none()) {
                let names = FORMAT_NAMES.join(", ");
                return Err(format!("{url}: unknown format; use one of {names}"));
            }
            if url.option("page").is_some() && receiver.page().is_none() {
                return Err(format!(
                    "{url}: the page option must be a URL; use page=https://HOST/"
                ));
            }
            receiver.filter()?;
            audience::selection(url)?;
            if audience::remind(url)?.is_some() && receiver.has_own_reminders() {
                return Err(format!(
                    "{url} reminds people by itself; remove remind, and set repeat_interval in \
                     Alertmanager or an escalation policy in PagerDuty"
                ));
            }
            let has_token = outbound::token(url)?.is_some() || has_credentials && index == 0;
            receiver.review_service(has_token)?;
            if receiver.protocol == AlertProtocol::PagerDuty && !has_token {
                return Err(format!(
                    "{url} needs the integration key; put it in a file, and add #token-file=PATH \
                     to the URL"
                ));
            }
        }
        Ok(warnings)
    }

    /// The address of the page that the option `page` gives.
    pub(super) fn page(&self) -> Option<String> {
        Some(self.url.option("page")?.parse::<Origin>().ok()?.to_string())
    }

    /// The incidents that it wants, by the options `severity` and `wait`.
    pub(super) fn filter(&self) -> Result<AlertFilter, String> {
        let url = &self.url;
        let mut filter = AlertFilter::default();
        if let Some(name) = url.option("severity") {
            let named =
                Severity::ALL.into_iter().find(|one| one.as_str().eq_ignore_ascii_case(name));
            let Some(severity) = named else {
                return Err(format!("{url}: unknown severity; use warning or critical"));
            };
            filter.severity_min = severity;
        }
        if let Some(text) = url.option("wait") {
            filter.wait = match canary_core::parse_duration(text) {
                Some(wait) if wait <= WAIT_MAX => wait,
                Some(_) => return Err(format!("{url}: wait is too long; the maximum is 1h")),
                None => {
                    return Err(format!(
                        "{url}: wait must be a duration with a unit; for example, wait=30s"
                    ));
                }
            };
        }
        Ok(filter)
    }

    /// The credentials as they are now.
    pub(super) async fn tokens(&self, link: &mut Link) -> Result<Tokens, String> {
        let own = link.read_token(&self.url).await?.map(|token| Tokens::new([token]));
        Ok(own.unwrap_or_else(|| Tokens::clone(&self.credentials.get())))
    }

    /// All receivers in the order in which every bot has them, whatever the order of its settings.
    pub(super) fn in_order(&self) -> Vec<&Self> {
        let mut all: Vec<_> = self.all().take(RECEIVERS_MAX).collect();
        all.sort_by_key(|receiver| (receiver.id(), receiver.url.option("token-file")));
        all
    }

    fn settings(&self) -> Receiver {
        // A program that embeds the bot may not have reviewed the options.
        let filter = self.filter().unwrap_or_default();
        let kind = match self.protocol {
            AlertProtocol::Alertmanager => ReceiverKind::Alertmanager,
            AlertProtocol::PagerDuty => ReceiverKind::Pager,
            // A webhook may lead to either. One that takes only critical alerts leads to a pager.
            AlertProtocol::Webhook if filter.severity_min == Severity::Critical => {
                ReceiverKind::Pager
            }
            _ => ReceiverKind::Chat,
        };
        Receiver {
            id: self.id(),
            identity: self.identity(),
            file_id: self.file_id(),
            server: stable_hash(self.url.host().to_ascii_lowercase().bytes()),
            name: receiver_name(self),
            kind,
            filter,
            selection: self.selection(),
            remind: self.remind(),
        }
    }

    fn identity(&self) -> u64 {
        self.account.map_or_else(|| self.file_id(), |account| self.id() ^ account)
    }

    /// A secret from the mesh file has no path, so the receiver's name stands for its place.
    fn file_id(&self) -> u64 {
        let place = match receiver_name(self) {
            _ if !self.has_embedded_secret() => self.url.option("token-file").map(str::to_owned),
            Some(name) => Some(format!("name={name}")),
            None => return self.id() ^ self.account.unwrap_or_default(),
        };
        self.id() ^ stable_hash(place.unwrap_or_default().bytes())
    }

    fn has_embedded_secret(&self) -> bool {
        self.url.option("token-file").is_some_and(files::is_embedded)
    }

    /// Identifies it among the bots. They do not publish the URL, which may be a secret.
    pub(super) fn id(&self) -> u64 {
        stable_hash([self.url.authority(), self.url.path(), &self.audience()].concat().bytes())
    }

    /// Its format in the digest. 0.5.0 sends Slack's format to a Discord URL that ends in `/slack`,
    /// and must still see the same receiver.
    fn format_number(&self) -> u8 {
        let is_slack = self.discord_path_without_slack().is_some();
        (if is_slack { AlertProtocol::Slack } else { self.protocol }) as u8
    }
}

/// The result of a test notification, or of a test call of the watchdog.
#[derive(Debug)]
pub struct TestResult {
    /// See [`receiver_label`].
    pub receiver: String,
    /// The responses, or why a request wasn't accepted.
    pub result: Result<Vec<String>, String>,
}

impl From<TestResult> for ReceiverTest {
    fn from(TestResult { receiver, result }: TestResult) -> Self {
        let problem = result.as_ref().err().cloned();
        Self { receiver, answers: result.unwrap_or_default(), problem }
    }
}

impl TestResult {
    /// Adds the receiver to the result of [`AlertReceiver::test`].
    pub fn of(receiver: &AlertReceiver, result: Result<Vec<String>, String>) -> Self {
        Self { receiver: receiver_label(receiver), result }
    }
}

/// The name that the `name` option gives a receiver, if any.
pub fn receiver_name(receiver: &AlertReceiver) -> Option<String> {
    let given = receiver.url.option("name")?.trim();
    let name: String = given.chars().filter(|c| !is_unprintable(*c)).take(NAME_CHARS_MAX).collect();
    (!name.is_empty()).then_some(name)
}

/// How a receiver appears in lists and logs: its name, if any, and its URL without the secret parts.
pub fn receiver_label(receiver: &AlertReceiver) -> String {
    match receiver_name(receiver) {
        Some(name) => format!("{name} ({})", receiver.url),
        None => receiver.url.to_string(),
    }
}

/// The settings of all receivers, for [`canary_alerts::Monitor::new`].
pub fn receiver_settings(receivers: Option<&AlertReceiver>) -> Vec<Receiver> {
    let all = receivers.map(AlertReceiver::in_order).unwrap_or_default();
    let settings = all.iter().map(|receiver| {
        let settings = receiver.settings();
        // Receivers with one URL are ordered by their paths. Without paths, a bot may order them
        // differently from its peers, so its list mustn't look like theirs.
        let has_namesake = all.iter().filter(|other| other.id() == settings.id).count() > 1;
        match receiver.has_embedded_secret() {
            true if has_namesake => Receiver { id: settings.identity, ..settings },
            // Only PagerDuty's secret says who gets the alerts. Elsewhere, the URL is enough.
            true if receiver.protocol != AlertProtocol::PagerDuty => {
                Receiver { file_id: settings.id, ..settings }
            }
            _ => settings,
        }
    });
    settings.collect()
}

/// A digest of all receivers, with the options that decide which messages they get. It is 0 only
/// without receivers.
pub fn receivers_digest(receivers: Option<&AlertReceiver>) -> u32 {
    let Some(receivers) = receivers else { return 0 };
    let text = |receiver: &AlertReceiver| {
        let AlertFilter { severity_min, wait, .. } = receiver.filter().unwrap_or_default();
        let (id, format) = (receiver.id(), receiver.format_number());
        let mut text = format!("{id} {format} {} {}", severity_min.as_str(), wait.as_millis());
        let Selection { only, except } = receiver.selection();
        text.extend(only.iter().map(|entry| format!(" only={entry}")));
        text.extend(except.iter().map(|entry| format!(" except={entry}")));
        text.extend(receiver.remind().map(|interval| format!(" remind={}", interval.as_secs())));
        text
    };
    let mut texts: Vec<_> = receivers.all().map(text).collect();
    texts.sort_unstable();
    (stable_hash(texts.join("\n").bytes()) as u32).max(1)
}
