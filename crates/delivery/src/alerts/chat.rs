//! The messages to chat tools and pagers, each in the format that the tool documents.

use base64::Engine as _;
use canary_alerts::{MessageKind, Notification};
use canary_insight::Severity;
use serde_json::{Value, json};

use super::message::{Reporter, cut, runbook_url};

/// The longest title and summary, in bytes. With the links, they fit the shortest limit of all
/// tools: the 2,000 characters of Discord.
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
    title: String,
    summary: String,
    /// Each has a text and a URL.
    links: Vec<(&'static str, String)>,
}

impl<'a> Notice<'a> {
    pub(super) fn of(message: &'a Notification, from: &'a Reporter<'a>) -> Self {
        let incident = &message.incident;
        let state = match (message.kind, message.severity) {
            (MessageKind::Ended, _) if message.is_removal => "Removed",
            (MessageKind::Ended, _) => "Resolved",
            (_, Severity::Critical) => "Critical",
            (_, Severity::Warning) => "Warning",
        };
        let subject = &message.headline;
        let mut summary = cut(from.plain(&message.details(from.now())), SUMMARY_BYTES_MAX);
        let mut links = Vec::from_iter(from.link(message).map(|link| ("Open dashboard", link)));
        if let Some((command, link)) = from.tunnel(message) {
            let hint = format!(" From outside the cluster, first run: {command}");
            summary = cut(summary, SUMMARY_BYTES_MAX.saturating_sub(hint.len())) + &hint;
            links.push(("Open through port-forward", link));
        }
        links.push(("Runbook", runbook_url(incident)));
        Self {
            message,
            from,
            title: cut(
                from.plain(&format!("{state}{}: {subject}", from.location())),
                TITLE_BYTES_MAX,
            ),
            summary,
            links,
        }
    }

    fn links(&self, link: impl Fn(&str, &str) -> String) -> String {
        self.links.iter().map(|(text, url)| link(text, url)).collect::<Vec<_>>().join(" · ")
    }

    fn text(&self, bold: &str, links: &str) -> String {
        let (title, summary) = self.without_markdown();
        format!("{bold}{title}{bold}\n{summary}\n{links}")
    }

    /// The title and the summary for a tool that reads Markdown.
    fn without_markdown(&self) -> (String, String) {
        let title = cut(without_markdown(&self.title), TITLE_BYTES_MAX);
        (title, cut(without_markdown(&self.summary), SUMMARY_BYTES_MAX))
    }

    /// Slack shows the blocks, in which names cannot become links. Notifications show `text`.
    pub(super) fn for_slack(&self) -> Value {
        let links = self.links(|text, url| format!("<{url}|{text}>"));
        let plain = |text: &str| json!({ "type": "plain_text", "text": text, "emoji": false });
        json!({
            "text": self.text("", &links),
            "blocks": [{ "type": "header", "text": plain(&cut(self.title.clone(), 150)) }],
            "attachments": [{
                "color": Urgency::of(self.message).hex(),
                "blocks": [
                    { "type": "section", "text": plain(&self.summary) },
                    { "type": "section", "text": { "type": "mrkdwn", "text": links } },
                ],
            }],
        })
    }

    pub(super) fn for_mattermost(&self) -> Value {
        let (title, summary) = self.without_markdown();
        let links = self.links(|text, url| format!("[{text}]({url})"));
        json!({
            "text": format!("**{title}**"),
            "attachments": [{
                "color": Urgency::of(self.message).hex(),
                "fallback": summary,
                "text": format!("{summary}\n{links}"),
            }],
        })
    }

    /// Google Chat refuses fields that it does not know.
    pub(super) fn for_google_chat(&self) -> Value {
        json!({ "text": self.text("*", &self.links(|text, url| format!("<{url}|{text}>"))) })
    }

    /// Discord shows no previews of the links in an embed.
    pub(super) fn for_discord(&self) -> Value {
        let (title, summary) = self.without_markdown();
        let links = self.links(|text, url| format!("[{text}]({url})"));
        json!({
            "content": format!("**{title}**"),
            "embeds": [{
                "color": Urgency::of(self.message).rgb(),
                "description": format!("{summary}\n{links}"),
            }],
            "allowed_mentions": { "parse": [] },
        })
    }

    /// A workflow accepts any JSON, and shows only Adaptive Cards.
    pub(super) fn for_teams(&self) -> Value {
        let open =
            |(text, url): &(_, _)| json!({ "type": "Action.OpenUrl", "title": text, "url": url });
        let (title, summary) = self.without_markdown();
        let card = json!({
            "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
            "type": "AdaptiveCard",
            "version": "1.2",
            "body": [
                {
                    "type": "TextBlock",
                    "text": title,
                    "weight": "bolder",
                    "color": Urgency::of(self.message).card_colour(),
                    "wrap": true,
                },
                { "type": "TextBlock", "text": summary, "wrap": true },
            ],
            "actions": self.links.iter().map(open).collect::<Vec<_>>(),
        });
        let kind = "application/vnd.microsoft.card.adaptive";
        let attachment = json!({ "contentType": kind, "contentUrl": null, "content": card });
        json!({ "type": "message", "attachments": [attachment] })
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
                "source": cut(from.plain(&incident.culprit.to_string()), TITLE_BYTES_MAX),
                "severity": message.severity.as_str(),
                "class": incident.kind_name(),
                "custom_details": { "evidence": from.plain(&incident.text.evidence.join("; ")) },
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
        let headers = vec![
            ("content-type", "text/plain; charset=utf-8".to_owned()),
            ("title", title),
            ("priority", priority.to_owned()),
            ("tags", tag.to_owned()),
            ("click", self.links[0].1.clone()),
        ];
        (headers, self.plain_text())
    }

    fn plain_text(&self) -> String {
        format!("{}\n{}", self.summary, self.links(|text, url| format!("{text}: {url}")))
    }

    /// The object for a webhook of an unknown kind. Many chat tools show its `text`.
    pub(super) fn for_webhook(&self) -> Value {
        let Self { message, from, title, .. } = self;
        let mut incident = canary_queries::json::Incident::of(&message.incident);
        incident.headline.clone_from(&message.headline);
        let has_ended = message.kind == MessageKind::Ended;
        json!({
            // Programs write it as one line of a log.
            "text": format!("{title}. {}", self.plain_text().replace('\n', " ")),
            "event": if has_ended { "incident_closed" } else { "incident_opened" },
            "mesh": from.mesh.as_str(),
            "node": from.node.as_str(),
            "incident": incident,
            "page_url": from.link(message),
            "runbook_url": runbook_url(&message.incident),
        })
    }
}

/// Replaces the characters of emphasis and code by similar ones. Not all tools know escapes. The URLs
/// of checks, and an underscore inside a name, have no such meaning and stay.
fn without_markdown(text: &str) -> String {
    let mut plain = String::new();
    for word in text.split_inclusive(' ') {
        if word.contains("://") {
            plain += word;
            continue;
        }
        for (at, sign) in word.char_indices() {
            let is_inside = || {
                word[..at].ends_with(char::is_alphanumeric)
                    && word[at + 1..].starts_with(char::is_alphanumeric)
            };
            plain.push(match sign {
                '_' if !is_inside() => '＿',
                '#' if at == 0 => '＃',
                '*' => '∗',
                '`' => 'ˋ',
                '|' => '｜',
                '\\' => '＼',
                sign => sign,
            });
        }
    }
    plain
}
