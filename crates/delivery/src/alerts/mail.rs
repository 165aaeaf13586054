//! Notifications by e-mail.

mod smtp;

use canary_alerts::{Notification, Recipients};
use canary_core::stable_hash;
use canary_net::options::{OptionSpec, OptionValue};
use canary_net::origin::Origin;
use canary_net::tls::Set;
use canary_net::{Live, Token};
use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::{Address, Message};

use self::smtp::Login;
pub(super) use self::smtp::{allows_login, connects};
use super::chat::Notice;
use super::message::Reporter;
use crate::outbound::{Accepted, Link, PostError};

pub(super) const TO: OptionSpec =
    OptionSpec::new("to", OptionValue::List, "E-mail: the addresses of the recipients");
pub(super) const FROM: OptionSpec = OptionSpec::new(
    "from",
    OptionValue::Text,
    "E-mail: the sender. Default: the login if it's an address, or else canary-bot at the first \
     recipient's domain",
);
pub(super) const TLS: OptionSpec = OptionSpec::new(
    "tls",
    OptionValue::Switch,
    "E-mail: off sends in plain text instead of requiring STARTTLS. Default: on",
);

/// Every mail server must accept this many (RFC 5321 section 4.5.3.1.8).
const RECIPIENTS_MAX: usize = 100;
const _: () = assert!(RECIPIENTS_MAX <= Recipients::MAX);

/// The settings of an e-mail receiver.
#[derive(Debug)]
pub(super) struct Mailer<'a> {
    server: &'a Origin,
    from: Mailbox,
    /// Never empty.
    to: Vec<Address>,
    login: Option<Login>,
}

impl<'a> Mailer<'a> {
    /// Reads the options of a URL, and the `USER:PASSWORD` in `token`.
    pub(super) fn new(server: &'a Origin, token: Option<&Token>) -> Result<Self, String> {
        match server.option(TLS.name) {
            None | Some("on") => {}
            Some("off") if !server.is_secure() => {}
            Some("off") => return Err(format!("{server} always uses TLS; remove tls=off")),
            Some(_) => return Err(format!("{server}: tls must be on or off")),
        }
        let to = recipients(server)?;
        let login = token.map(|token| Login::new(server, token)).transpose()?;
        let from = sender(server, login.as_ref(), &to[0])?;
        Ok(Self { server, from, to, login })
    }

    pub(super) async fn send(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        tls: &Live<Set>,
        link: &mut Link,
    ) -> Result<Accepted, PostError> {
        let mail = self.compose(message, from);
        let mail = mail.map_err(|error| PostError::later("compose", error.to_string()))?;
        // Reordering `to` isn't an edit, so it mustn't change the positions.
        let mut sorted = self.to.clone();
        sorted.sort_by_key(|address| address.to_string().to_ascii_lowercase());
        let mut to = Vec::from_iter(sorted.into_iter().enumerate());
        to.retain(|(position, _)| message.retried_for.is_none_or(|of| of.contains(*position)));
        smtp::send(self.server, self.login.as_ref(), &mail, &to, tls, link).await
    }

    /// All mails about an alert reply to one imaginary mail, whose ID any bot can work out. Their
    /// own IDs are random: a fault that comes back has the same alert ID, and mailboxes discard a
    /// mail whose ID they've seen.
    fn compose(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
    ) -> Result<Message, lettre::error::Error> {
        let notice = Notice::of(message, from);
        let mesh = stable_hash(from.mesh.as_str().bytes());
        let thread = format!("<{}.{mesh:016x}@canary-bot.invalid>", message.incident.id);
        let (now, random) = (from.now().unix_millis(), fastrand::u64(..));
        // This keeps out-of-office replies away (RFC 3834).
        let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
        let mut mail = Message::builder()
            .from(self.from.clone())
            .subject(notice.title.replace(char::is_control, " "))
            .message_id(Some(format!("<{now}.{random:016x}@{}>", self.from.email.domain())))
            .in_reply_to(thread.clone())
            .references(thread)
            .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
            .header(ContentType::TEXT_PLAIN);
        for address in &self.to {
            mail = mail.to(address.clone().into());
        }
        let mut body = format!("{}\n\n", notice.summary);
        for (text, url) in &notice.links {
            body += &format!("{text}: {url}\n");
        }
        mail.body(format!("{body}Sent by canary-bot on {}\n", from.node))
    }
}

/// Tells a receiver from others on the same server, whatever the order of its recipients.
pub(super) fn key(server: &Origin) -> String {
    let mut all = Vec::from_iter(written_recipients(server).map(str::to_ascii_lowercase));
    all.sort_unstable();
    all.dedup();
    all.join(" ")
}

fn written_recipients(server: &Origin) -> impl Iterator<Item = &str> {
    server.options().all(TO.name).map(str::trim)
}

fn recipients(server: &Origin) -> Result<Vec<Address>, String> {
    let mut all = Vec::new();
    for (written, number) in written_recipients(server).zip(1..) {
        let Some(address) = written.parse::<Address>().ok().filter(is_plain) else {
            return Err(format!(
                "{server}: recipient {number} is invalid; each `to` takes one ASCII address, such \
                 as dba@example.net"
            ));
        };
        if !all.contains(&address) {
            all.push(address);
        }
    }
    match all.len() {
        0 => Err(format!("{server} needs a recipient; add one, as in to=dba@example.net")),
        1..=RECIPIENTS_MAX => Ok(all),
        _ => Err(format!("{server} has over {RECIPIENTS_MAX} recipients; use a mailing list")),
    }
}

/// Most providers only let a user send from their own address, so that's the default.
fn sender(server: &Origin, login: Option<&Login>, first: &Address) -> Result<Mailbox, String> {
    let sender = match server.option(FROM.name) {
        Some(written) if written.contains(char::is_control) => None,
        Some(written) => written.parse::<Mailbox>().ok(),
        None => {
            let own = login.and_then(|login| login.user().parse().ok());
            let address = own.or_else(|| Address::new("canary-bot", first.domain()).ok());
            address.map(|address| Mailbox::new(Some("Canary Bot".to_owned()), address))
        }
    };
    let sender = sender.filter(|sender| is_plain(&sender.email));
    sender.ok_or_else(|| format!("{server}: from must be an address, such as canary@example.net"))
}

/// Other addresses need extensions or quoting that not every server has.
fn is_plain(address: &Address) -> bool {
    address.to_string().bytes().all(|c| c.is_ascii_graphic() && c != b'"')
}
