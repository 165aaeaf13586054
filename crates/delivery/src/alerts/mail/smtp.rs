//! One session with a mail server.
//!
//! `lettre` speaks SMTP, but the connection and TLS are ours. That way mail trusts the same CAs as
//! other receivers, and survives a DNS outage as they do.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use canary_alerts::{Recipients, Undelivered};
use canary_insight::setup::DeliveryFailure;
use canary_net::origin::Origin;
use canary_net::tls::Set;
use canary_net::{Live, Token};
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, AsyncTokioStream};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt, Starttls};
use lettre::transport::smtp::extension::ClientId;
use lettre::{Address, Message};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;

use crate::outbound::secrets::Secrets;
use crate::outbound::{Accepted, Link, PostError, words};

/// The time for a whole session. A slow server may still deliver the mail, so a retry could repeat
/// it.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The time for the greeting and TLS when there's nothing to send. Some servers delay their
/// greeting by several seconds to put off spammers.
const GREETING_TIMEOUT: Duration = Duration::from_secs(20);
/// The mail has been accepted by then, so the goodbye is only a courtesy.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
const MECHANISMS: [Mechanism; 2] = [Mechanism::Plain, Mechanism::Login];

/// A user and a password.
#[derive(Debug)]
pub(super) struct Login(Token);

impl Login {
    pub(super) fn new(server: &Origin, token: &Token) -> Result<Self, String> {
        if !token.reveal().contains(':') {
            return Err(format!("{server}: the token file must contain USER:PASSWORD"));
        }
        allows_login(server)?;
        Ok(Self(token.clone()))
    }

    pub(super) fn user(&self) -> &str {
        self.0.reveal().split(':').next().unwrap_or_default()
    }

    fn password(&self) -> &str {
        &self.0.reveal()[self.user().len() + 1..]
    }

    async fn present(&self, session: &mut AsyncSmtpConnection) -> Result<(), PostError> {
        if session.server_info().get_auth_mechanism(&MECHANISMS).is_none() {
            let why = "the server offers neither AUTH PLAIN nor AUTH LOGIN; if it needs no login, \
                       remove the token file";
            return Err(PostError::of_mail_server(why.to_owned(), false));
        }
        let credentials = Credentials::new(self.user().to_owned(), self.password().to_owned());
        let answer = session.auth(&MECHANISMS, &credentials).await;
        answer.map(drop).map_err(|error| failure("the login", &error, Some(self)))
    }

    /// A server may quote the command that it refuses.
    fn hide_in(&self, text: &str) -> String {
        let (user, password) = (self.user(), self.password());
        let mut secrets = Secrets::default();
        secrets.add(password);
        secrets.add(&BASE64_STANDARD.encode(password));
        secrets.add(&BASE64_STANDARD.encode(format!("\0{user}\0{password}")));
        secrets.hide_in(text)
    }
}

/// Refuses to log in without TLS, except on this host.
pub(in crate::alerts) fn allows_login(server: &Origin) -> Result<(), String> {
    let host = server.host();
    let is_local = host == "localhost" || host.parse().is_ok_and(is_loopback);
    if server.is_secure() || is_local { Ok(()) } else { Err(exposed_password(server)) }
}

fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

fn exposed_password(server: &Origin) -> String {
    format!("{server}: the password would cross the network in plain text; remove tls=off")
}

/// Whether the server greets us, with TLS if the URL requires it.
pub(in crate::alerts) async fn connects(server: &Origin, tls: &Live<Set>, link: &mut Link) -> bool {
    let Ok(stream) = link.dial(server).await else { return false };
    let peer = stream.peer_addr().ok();
    let Ok(Ok(mut session)) = timeout(GREETING_TIMEOUT, open(server, stream, tls)).await else {
        link.note_failure(peer.as_slice());
        return false;
    };
    let _ = timeout(QUIT_TIMEOUT, session.quit()).await;
    true
}

/// Hands a mail to the server. Each recipient in `to` has its position among all [`Recipients`].
pub(super) async fn send(
    server: &Origin,
    login: Option<&Login>,
    mail: &Message,
    to: &[(usize, Address)],
    tls: &Live<Set>,
    link: &mut Link,
) -> Result<Accepted, PostError> {
    let stream = link.dial(server).await?;
    let peer = stream.peer_addr().map_err(broken)?;
    // Even `localhost` may resolve to another host.
    if login.is_some() && !server.is_secure() && !is_loopback(peer.ip()) {
        return Err(PostError::later("token", exposed_password(server)));
    }
    let sending = async {
        let mut session = open(server, stream, tls).await?;
        if let Some(login) = login {
            login.present(&mut session).await?;
        }
        Ok((transfer(&mut session, mail, to).await?, session))
    };
    let sent = timeout(TIMEOUT, sending).await.unwrap_or_else(|_| Err(PostError::late(TIMEOUT)));
    let (accepted, mut session) = sent.inspect_err(|_| link.note_failure(&[peer]))?;
    let _ = timeout(QUIT_TIMEOUT, session.quit()).await;
    Ok(accepted)
}

async fn open(
    server: &Origin,
    mut stream: TcpStream,
    tls: &Live<Set>,
) -> Result<AsyncSmtpConnection, PostError> {
    // A node's name needn't be in DNS, and some servers refuse a name that isn't.
    let me = match stream.local_addr().map_err(broken)?.ip() {
        IpAddr::V4(address) => ClientId::Ipv4(address),
        IpAddr::V6(address) => ClientId::Ipv6(address),
    };
    if !server.is_secure() {
        return greet(stream, &me).await;
    }
    let mut greeting: &[u8] = b"";
    if server.scheme() == "smtp" {
        stream = request_tls(server, stream, &me).await?;
        greeting = b"220 ready\r\n";
    }
    let stream = server.encrypt(stream, tls.get().client.clone(), &[]).await?;
    greet(Encrypted { greeting, stream }, &me).await
}

async fn greet(
    stream: impl AsyncTokioStream + 'static,
    me: &ClientId,
) -> Result<AsyncSmtpConnection, PostError> {
    let session = AsyncSmtpConnection::connect_with_transport(Box::new(stream), me).await;
    session.map_err(|error| failure("the connection", &error, None))
}

/// Sends STARTTLS, and returns the stream when it's ready for the handshake. Whatever else the
/// server has said in plain text is forgotten, as RFC 3207 requires.
async fn request_tls(
    server: &Origin,
    stream: TcpStream,
    me: &ClientId,
) -> Result<TcpStream, PostError> {
    // A session never gives its stream back, so it gets a second handle.
    let stream = stream.into_std().map_err(broken)?;
    let handle = stream.try_clone().and_then(TcpStream::from_std).map_err(broken)?;
    let mut session = greet(handle, me).await?;
    if !session.can_starttls() {
        let why = format!("{server} doesn't offer STARTTLS; to send in plain text, add tls=off");
        return Err(PostError::later("dial", why));
    }
    session.command(Starttls).await.map_err(|error| failure("STARTTLS", &error, None))?;
    drop(session);
    TcpStream::from_std(stream).map_err(broken)
}

/// One bad address mustn't keep an alert from everyone else, so any one recipient is enough.
async fn transfer(
    session: &mut AsyncSmtpConnection,
    mail: &Message,
    to: &[(usize, Address)],
) -> Result<Accepted, PostError> {
    let sender = session.command(Mail::new(mail.envelope().from().cloned(), Vec::new())).await;
    sender.map_err(|error| failure("the sender", &error, None))?;
    let mut refusals = Vec::new();
    let mut deferred = Vec::new();
    for (position, address) in to {
        if let Err(error) = session.command(Rcpt::new(address.clone(), Vec::new())).await {
            let problem = failure(address.as_ref(), &error, None);
            if error.status().is_none() {
                return Err(problem);
            }
            deferred.extend(problem.is_temporary.then_some(*position));
            refusals.push(problem);
        }
    }
    if !refusals.is_empty() && refusals.len() == to.len() {
        // A retry is worthwhile if it may reach anyone.
        let temporary = refusals.iter().position(|problem| problem.is_temporary);
        return Err(refusals.swap_remove(temporary.unwrap_or_default()));
    }
    session.command(Data).await.map_err(|error| failure("the mail", &error, None))?;
    let reply = session.message(&mail.formatted()).await;
    let reply = reply.map_err(|error| failure("the mail", &error, None))?;
    let failure = match refusals.len() > deferred.len() {
        true => DeliveryFailure::MailRefused,
        false => DeliveryFailure::MailDeferred,
    };
    let deferred = Some(Recipients::from_iter(deferred));
    let rest = Undelivered { deferred, ..Undelivered::temporary(failure) };
    Ok(Accepted {
        rest: (!refusals.is_empty()).then_some(rest),
        response: format!("{} {}", reply.code(), words(reply.first_line().unwrap_or_default())),
        missed: refusals.into_iter().map(|problem| problem.why).collect(),
    })
}

/// `subject` is what we offered when the error happened.
fn failure(subject: &str, error: &Error, login: Option<&Login>) -> PostError {
    let cause = std::error::Error::source(error).map(ToString::to_string).unwrap_or_default();
    let cause = words(&match login {
        Some(login) => login.hide_in(&cause),
        None => cause,
    });
    match error.status() {
        Some(code) => {
            let verb = if error.is_transient() { "deferred" } else { "refused" };
            let why = format!("the server {verb} {subject}: {code} {cause}");
            PostError::of_mail_server(why, error.is_transient())
        }
        None => PostError::later("broken", format!("the SMTP session failed: {cause}")),
    }
}

fn broken(error: io::Error) -> PostError {
    PostError::later("broken", error.to_string())
}

/// A TLS stream for `lettre`, which expects every stream to start with a greeting. After STARTTLS
/// the server doesn't send another, so this stream supplies it.
#[derive(Debug)]
struct Encrypted {
    /// What's left to read before the server's own bytes.
    greeting: &'static [u8],
    stream: TlsStream<TcpStream>,
}

impl AsyncTokioStream for Encrypted {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.stream.get_ref().0.peer_addr()
    }
}

impl AsyncRead for Encrypted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.greeting.is_empty() {
            Pin::new(&mut self.stream).poll_read(context, buffer)
        } else {
            Pin::new(&mut self.greeting).poll_read(context, buffer)
        }
    }
}

impl AsyncWrite for Encrypted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
