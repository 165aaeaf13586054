//! What mail and Telegram need beyond a URL: their own options, and who gets the notification.

use canary_net::outbound;

use super::mail::{self, Mailer};
use super::receiver::{AlertProtocol, AlertReceiver};
use super::telegram::{self, Chat};

/// The options that only one kind of receiver takes, and how to get that kind.
const OWN_OPTIONS: [(AlertProtocol, &[&str], &str); 2] = [
    (
        AlertProtocol::Mail,
        &[mail::TO.name, mail::FROM.name, mail::TLS.name],
        "e-mail, whose URL starts with smtp:// or smtps://",
    ),
    (
        AlertProtocol::Telegram,
        &[telegram::CHAT.name, telegram::TOPIC.name],
        "Telegram; if this is a Bot API server, add format=telegram",
    ),
];

impl AlertReceiver {
    /// Verifies the options that depend on the kind of this one receiver. `has_token` includes
    /// credentials that its URL doesn't name.
    pub(super) fn review_service(&self, has_token: bool) -> Result<(), String> {
        let url = &self.url;
        for (protocol, names, kind) in OWN_OPTIONS {
            let given = names.iter().find(|name| url.option(name).is_some());
            if let Some(name) = given.filter(|_| protocol != self.protocol) {
                return Err(format!("{url}: the option {name} is only for {kind}"));
            }
        }
        let token = outbound::token(url)?;
        match self.protocol {
            AlertProtocol::Mail if url.option("format").is_some() => {
                Err(format!("{url}: e-mail has only one format; remove that option"))
            }
            AlertProtocol::Mail => {
                if has_token {
                    mail::allows_login(url)?;
                }
                Mailer::new(url, token.as_ref()).map(drop)
            }
            AlertProtocol::Telegram => {
                Chat::of(url)?;
                if token.is_some() || !has_token {
                    telegram::path(url, token.as_ref())?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Who gets the notifications, where the URL alone doesn't say. Otherwise it's empty.
    #[doc(hidden)]
    pub fn audience(&self) -> String {
        match self.protocol {
            AlertProtocol::Mail => mail::key(&self.url),
            AlertProtocol::Telegram => Chat::of(&self.url).map(|of| of.key()).unwrap_or_default(),
            _ => String::new(),
        }
    }
}
