//! `tls:HOST:PORT`: the port must complete a TLS handshake with a valid certificate.

use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_core::Target;
use canary_core::check_path::Phase;
use canary_net::options::{OptionSpec, OptionValue};
use futures_util::future::BoxFuture;
use tokio::io::AsyncWriteExt as _;

use super::handshake;
use super::link::Link;
use super::options::{Options, SERVER_NAME, TIMEOUT_OPTION};
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe, TlsUse};
use super::problem::{MeasureError, timed, until, works};
use super::starttls::StartTls;

pub(super) const KIND: Kind = Kind {
    schemes: &["tls:"],
    form: "tls:HOST:PORT",
    options: &[
        OptionSpec::new(
            "starttls",
            OptionValue::Choice(&["smtp", "imap", "ldap", "postgres"]),
            "Protocol to speak before the TLS handshake",
        ),
        SERVER_NAME,
        TIMEOUT_OPTION,
    ],
    parse,
};

#[derive(Debug)]
struct SecurePort {
    target: Target,
    starttls: Option<StartTls>,
    server_name: Option<String>,
    timeout: Duration,
}

fn parse(text: &str, options: &Options) -> Result<Arc<dyn Probe>, String> {
    Ok(Arc::new(SecurePort {
        target: probe::host_and_port(text)?,
        starttls: options.read("starttls", "smtp, imap, ldap or postgres", StartTls::named)?,
        server_name: options.server_name()?,
        timeout: options.timeout()?,
    }))
}

impl SecurePort {
    async fn shake_hands(
        &self,
        link: &mut Link,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), MeasureError> {
        let Attempt { trust, details, .. } = attempt;
        if let Some(starttls) = self.starttls {
            let mut socket = link.socket();
            timed(Phase::Answer, &mut details.measurement, starttls.ask(&mut socket)).await?;
        }
        let name = self.server_name.as_deref().unwrap_or(self.target.host());
        let mut secured = handshake::secure(link, name, None, trust, details).await?;
        // The check has succeeded. The goodbye only keeps the server's log quiet.
        let _ = secured.write_all(self.starttls.map_or(&[], StartTls::goodbye)).await;
        let _ = secured.shutdown().await;
        Ok(())
    }
}

impl Probe for SecurePort {
    fn identity(&self) -> String {
        let name = self.server_name.as_ref().map(|name| format!("#server-name={name}"));
        format!("tls:{}{}", self.target, name.unwrap_or_default())
    }

    fn destination(&self) -> Destination {
        Destination::Port(self.target.clone())
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(async {
            let deadline = Instant::now() + self.timeout;
            let found = attempt.look_up(&self.target, self.timeout * 4 / 5).await?;
            let begun = Instant::now();
            let mut link = Link::open(&found, deadline, &mut attempt.details.measurement).await?;
            until(deadline, self.shake_hands(&mut link, attempt)).await?;
            let took = begun.elapsed();
            link.record(&mut attempt.details.measurement).await;
            Ok(works(Some(took)))
        })
    }

    fn tls(&self) -> TlsUse {
        TlsUse::Always
    }
}
