//! Notifications through the `sendMessage` method of Telegram's Bot API.

use std::time::Duration;

use canary_net::Token;
use canary_net::options::{OptionSpec, OptionValue};
use canary_net::origin::Origin;
use serde_json::{Value, json};

use super::chat::Notice;
use super::markup;
use crate::outbound::{PostError, words};

pub(super) const CHAT: OptionSpec = OptionSpec::new(
    "chat",
    OptionValue::Integer,
    "Telegram: the ID of the chat, or the @name of a public channel",
);
pub(super) const TOPIC: OptionSpec =
    OptionSpec::new("topic", OptionValue::Integer, "Telegram: the ID of a topic in that chat");

/// Where a Telegram receiver posts.
#[derive(Debug)]
pub(super) struct Chat<'a> {
    id: &'a str,
    topic: Option<u64>,
}

impl<'a> Chat<'a> {
    pub(super) fn of(url: &'a Origin) -> Result<Self, String> {
        let Some(id) = url.option(CHAT.name) else {
            return Err(format!("{url} needs a chat; add its ID, as in chat=-1001234567890"));
        };
        if id.parse::<i64>().is_err() && !id.strip_prefix('@').is_some_and(is_identifier) {
            return Err(format!("{url}: chat must be a number, or the @name of a channel"));
        }
        let topic = url.option(TOPIC.name).map(str::parse).transpose();
        Ok(Self { id, topic: topic.map_err(|_| format!("{url}: topic must be a number"))? })
    }

    /// Tells it from the other chats of the same Telegram bot.
    pub(super) fn key(&self) -> String {
        format!("{} {}", self.id.to_ascii_lowercase(), self.topic.unwrap_or_default())
    }

    /// Telegram allows 4,096 characters, not counting markup, which is more than any notice has.
    pub(super) fn body(&self, notice: &Notice<'_>) -> Value {
        let (title, summary) = (markup::html(&notice.title), markup::html(&notice.summary));
        let text = format!("<b>{title}</b>\n{summary}\n{}", notice.links(link));
        let mut body = json!({
            "chat_id": self.id.parse::<i64>().map_or_else(|_| json!(self.id), Value::from),
            "text": text.trim_end(),
            "parse_mode": "HTML",
            "link_preview_options": { "is_disabled": true },
        });
        if let Some(topic) = self.topic {
            body["message_thread_id"] = topic.into();
        }
        body
    }
}

/// Telegram drops a link whose host has no dot, such as `localhost`, so that URL is written out.
fn link(text: &str, url: &str) -> String {
    let escaped = markup::escape(url).replace('"', "&quot;");
    if url.parse::<Origin>().is_ok_and(|url| url.host().contains('.')) {
        format!("<a href=\"{escaped}\">{text}</a>")
    } else {
        format!("{text}: <code>{escaped}</code>")
    }
}

fn is_identifier(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-".contains(&c))
}

fn is_bot_token(text: &str) -> bool {
    text.split_once(':').is_some_and(|(id, key)| id.parse::<u64>().is_ok() && is_identifier(key))
}

/// Whether the path of a URL has the bot's token.
fn has_token(url: &Origin) -> bool {
    base_path(url).rsplit_once("/bot").is_some_and(|(_, token)| is_bot_token(token))
}

fn base_path(url: &Origin) -> &str {
    let path = url.path().split('?').next().unwrap_or_default();
    path.trim_end_matches('/').trim_end_matches("/sendMessage")
}

/// The path of a request, which includes the token. One in the URL overrides `token`.
pub(super) fn path(url: &Origin, token: Option<&Token>) -> Result<String, String> {
    let base = base_path(url);
    if has_token(url) {
        return Ok(format!("{base}/sendMessage"));
    }
    match token.map(Token::reveal) {
        Some(token) if is_bot_token(token) => Ok(format!("{base}/bot{token}/sendMessage")),
        _ => Err(format!(
            "{url} needs the token from BotFather, which looks like 123456:ABC-def; put it in a \
             file, and add token-file=PATH"
        )),
    }
}

/// Adds what Telegram says in the body of an error: the reason, and how long to wait.
pub(super) fn explain(mut problem: PostError) -> PostError {
    let answer: Value = serde_json::from_str(&problem.body).unwrap_or_default();
    let (Some(status), Some(description)) = (problem.status, answer["description"].as_str()) else {
        return problem;
    };
    problem.why = format!("{} {}", status.as_u16(), words(description));
    let parameters = &answer["parameters"];
    if let Some(chat) = parameters["migrate_to_chat_id"].as_i64() {
        problem.why += &format!("; set chat={chat}");
    }
    problem.wait = parameters["retry_after"].as_u64().map(Duration::from_secs).or(problem.wait);
    problem
}
