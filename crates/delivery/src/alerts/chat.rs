//! The messages to chat tools and pagers, each in the format that the tool documents.

use base64::Engine as _;
use canary_alerts::{MessageKind, Notification};
use canary_insight::Severity;
use serde_json::{Value, json};

use super::markup::{self, Span, markdown, without_mentions};
use super::message::{Reporter, cut};

/// The longest title and summary, in bytes. With the links and markup, they fit the 4,096
/// characters that Discord, Google Chat and Telegram allow.
const TITLE_BYTES_MAX: usize = 200;
const SUMMARY_BYTES_MAX: usize = 1300;
/// The longest summary that PagerDuty accepts.
const PAGERDUTY_BYTES_MAX: usize = 1024;

/// How urgent a notification is. Each chat tool has its own way to show this.
#[derive(Clone, Copy, Debug)]
enum Urgency {
    Critical,
    Warning,
    Resolved,
}

impl Urgency {
    fn of(message: &Notification) -> Self {
        match (message.kind, message.severity) {
            (MessageKind::Ended, _) => Self::Resolved,
            (_, Severity::Critical) => Self::Critical,
            (_, Severity::Warning) => Self::Warning,
        }
    }

    /// Red, yellow or green, for the tools that take a colour as a number.
    fn rgb(self) -> u32 {
        match self {
            Self::Critical => 0x00e0_1e5a,
            Self::Warning => 0x00ec_b22e,
            Self::Resolved => 0x002e_b67d,
        }
    }

    fn hex(self) -> String {
        format!("#{:06x}", self.rgb())
    }

    /// The name of the colour in an Adaptive Card.
    fn card_colour(self) -> &'static str {
        match self {
            Self::Critical => "attention",
            Self::Warning => "warning",
            Self::Resolved => "good",
        }
    }
}

/// A message for people: state and subject, then the details, then links.
pub(super) struct Notice<'a> {
    message: &'a Notification,
    from: &'a Reporter<'a>,
    pub(super) title: String,
    pub(super) summary: String,
    /// Each has a text and a URL.
    pub(super) links: Vec<(&'static str, String)>,
}

impl<'a> Notice<'a> {
    pub(super) fn of(message: &'a Notification, from: &'a Reporter<'a>) -> Self {
        let incident = &message.incident;
        let state = match (message.kind, message.severity) {
            (MessageKind::Ended, _) if message.is_removal => "Removed",
            (MessageKind::Ended, _) => "Resolved",
            (MessageKind::Reminder, _) => "Reminder",
            (_, Severity::Critical) => "Critical",
            (_, Severity::Warning) => "Warning",
        };
        let subject = &message.headline;
        let mut summary = cut(message.details(from.now()), SUMMARY_BYTES_MAX);
        let mut links = Vec::from_iter(from.link(message).map(|link| ("Open dashboard", link)));
        if let Some((command, link)) = from.tunnel(message) {
            let hint = format!(" From outside the cluster, first run: {command}");
            summary = cut(summary, SUMMARY_BYTES_MAX.saturating_sub(hint.len())) + &hint;
            links.push(("Open through port-forward", link));
        }
        links.extend(from.runbook_link(incident).map(|link| ("Runbook", link)));
        Self {
            message,
            from,
            title: cut(format!("{state}{}: {subject}", from.location()), TITLE_BYTES_MAX),
            summary,
            links,
        }
    }

    pub(super) fn links(&self, link: impl Fn(&str, &str) -> String) -> String {
        self.links.iter().map(|(text, url)| link(text, url)).collect::<Vec<_>>().join(" · ")
    }

    /// Slack shows the blocks, in which names cannot become links. Notifications show `text`, and
    /// so do the tools that imitate Slack. The links stay outside the attachment, which may be
    /// folded.
    pub(super) fn for_slack(&self) -> Value {
        let links = self.links(|text, url| format!("<{url}|{text}>"));
        let plain = |text: &str| json!({ "type": "plain_text", "text": text, "emoji": false });
        let text = markup::escape(&without_mentions(&format!("{}\n{}", self.title, self.summary)));
        let mut blocks =
            vec![json!({ "type": "header", "text": plain(&cut(self.title.clone(), 150)) })];
        if !links.is_empty() {
            blocks.push(json!({ "type": "section", "text": { "type": "mrkdwn", "text": links } }));
        }
        json!({
            "text": with_links(&text, &links),
            "blocks": blocks,
            "attachments": [{
                "color": Urgency::of(self.message).hex(),
                "blocks": [{ "type": "section", "text": plain(&self.summary) }],
            }],
        })
    }

    fn markdown_body(&self) -> String {
        with_links(&markdown(&self.summary), &self.links(|text, url| format!("[{text}]({url})")))
    }

    pub(super) fn for_mattermost(&self) -> Value {
        json!({
            "text": format!("**{}**", markdown(&self.title)),
            "attachments": [{
                "color": Urgency::of(self.message).hex(),
                "fallback": self.summary,
                "text": self.markdown_body(),
            }],
        })
    }

    /// Google Chat refuses fields that it does not know.
    pub(super) fn for_google_chat(&self) -> Value {
        let text = format!("*{}*\n{}", markdown(&self.title), markdown(&self.summary));
        json!({ "text": with_links(&text, &self.links(|text, url| format!("<{url}|{text}>"))) })
    }

    /// Discord shows no previews of the links in an embed.
    pub(super) fn for_discord(&self) -> Value {
        json!({
            "content": format!("**{}**", markdown(&self.title)),
            "embeds": [{
                "color": Urgency::of(self.message).rgb(),
                "description": self.markdown_body(),
            }],
            "allowed_mentions": { "parse": [] },
        })
    }

    /// A workflow accepts any JSON, and shows only Adaptive Cards. It reads no Markdown in a text
    /// run.
    pub(super) fn for_teams(&self) -> Value {
        let open =
            |(text, url): &(_, _)| json!({ "type": "Action.OpenUrl", "title": text, "url": url });
        let title = json!({
            "type": "TextRun",
            "text": self.title,
            "weight": "bolder",
            "color": Urgency::of(self.message).card_colour(),
        });
        let summary = Vec::from_iter(markup::spans(&self.summary).into_iter().map(text_run));
        let card = json!({
            "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
            "type": "AdaptiveCard",
            "version": "1.2",
            "body": [
                { "type": "RichTextBlock", "inlines": [title] },
                { "type": "RichTextBlock", "inlines": summary },
            ],
            "actions": self.links.iter().map(open).collect::<Vec<_>>(),
        });
        let kind = "application/vnd.microsoft.card.adaptive";
        let attachment = json!({ "contentType": kind, "contentUrl": null, "content": card });
        json!({ "type": "message", "summary": self.title, "attachments": [attachment] })
    }

    /// The event for the first key prefix, and the first raise if there is one.
    pub(super) fn for_pagerduty(&self, key: &str) -> Value {
        let Self { message, from, title, summary, links } = self;
        let incident = &message.incident;
        let link = |(text, url): &(_, _)| json!({ "href": url, "text": text });
        let prefix = message.key_prefixes.first().map_or(from.mesh.as_str(), String::as_str);
        let mut dedup_key = format!("canary-bot/{prefix}/{}", incident.id);
        dedup_key.extend(message.raises.first().map(|raise| format!("/{raise}")));
        json!({
            "routing_key": key,
            "event_action": if message.kind == MessageKind::Ended { "resolve" } else { "trigger" },
            "dedup_key": dedup_key,
            "payload": {
                "summary": cut(format!("{title}. {summary}"), PAGERDUTY_BYTES_MAX),
                "source": cut(incident.culprit.to_string(), TITLE_BYTES_MAX),
                "severity": message.severity.as_str(),
                "class": incident.kind_name(),
                "custom_details": { "evidence": incident.text.evidence.join("; ") },
            },
            "links": links.iter().map(link).collect::<Vec<_>>(),
        })
    }

    /// The headers and the body. The body is plain text.
    pub(super) fn for_ntfy(&self) -> (Vec<(&'static str, String)>, String) {
        let (priority, tag) = match Urgency::of(self.message) {
            Urgency::Resolved => ("2", "white_check_mark"),
            Urgency::Critical => ("5", "rotating_light"),
            Urgency::Warning => ("3", "warning"),
        };
        let title = match self.title.is_ascii() && !self.title.contains("=?") {
            true => self.title.clone(),
            // RFC 2047
            false => {
                format!("=?UTF-8?B?{}?=", base64::prelude::BASE64_STANDARD.encode(&self.title))
            }
        };
        let mut headers = vec![
            ("content-type", "text/plain; charset=utf-8".to_owned()),
            ("title", title),
            ("priority", priority.to_owned()),
            ("tags", tag.to_owned()),
        ];
        headers.extend(self.links.first().map(|(_, url)| ("click", url.clone())));
        (headers, self.plain_text(&self.summary))
    }

    fn plain_text(&self, text: &str) -> String {
        with_links(text, &self.links(|text, url| format!("{text}: {url}")))
    }

    /// The object for a webhook of an unknown kind. Many chat tools show its `text`.
    pub(super) fn for_webhook(&self) -> Value {
        let Self { message, from, title, summary, .. } = self;
        let text = without_mentions(&format!("{title}. {summary}"));
        let mut incident = canary_queries::json::Incident::of(&message.incident);
        incident.headline.clone_from(&message.headline);
        let event = match message.kind {
            MessageKind::Opened | MessageKind::Repeated => "incident_opened",
            MessageKind::Ended => "incident_closed",
            MessageKind::Reminder => "reminder",
        };
        json!({
            // Programs write it as one line of a log.
            "text": self.plain_text(&text).replace('\n', " "),
            "event": event,
            "mesh": from.mesh.as_str(),
            "node": from.node.as_str(),
            "incident": incident,
            "page_url": from.link(message),
            "runbook_url": from.runbook_url(&message.incident),
        })
    }
}

fn with_links(text: &str, links: &str) -> String {
    if links.is_empty() { text.to_owned() } else { format!("{text}\n{links}") }
}

fn text_run(span: Span<'_>) -> Value {
    match span {
        Span::Prose(text) => json!({ "type": "TextRun", "text": text }),
        Span::Code(text) => json!({ "type": "TextRun", "text": text, "fontType": "monospace" }),
    }
}
