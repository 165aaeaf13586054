//! What each kind of check implements, and what it gets to work with.

use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::Measurement;
use canary_core::{CheckReport, ServiceCheck, Target, Wall};
use canary_net::options::OptionSpec;
use canary_net::tls::Set;
use futures_util::future::BoxFuture;

use super::address_policy;
use super::blocking::Blocking;
use super::host::ResolverConfig;
use super::options::Options;
use super::pacer::Pacer;
use super::problem::{MeasureError, allowed, look_up};
use crate::connect::resolve::Resolver;

/// The syntax of a kind of check. `CheckKind` has the properties by which all bots judge it.
#[derive(Debug)]
pub(super) struct Kind {
    /// Its text starts with one of these, in any case.
    pub(super) schemes: &'static [&'static str],
    /// As in `tcp:HOST:PORT`.
    pub(super) form: &'static str,
    /// The options that it takes besides the common ones.
    pub(super) options: &'static [OptionSpec],
    /// Reads its text up to the `#`, and its options.
    pub(super) parse: Parse,
}

type Parse = fn(&str, &Options) -> Result<Arc<dyn Probe>, String>;

pub(super) type Outcome = Result<CheckReport, MeasureError>;

/// One check that a person has configured.
pub(super) trait Probe: Debug + Send + Sync {
    /// The text by which all bots know it, with the options that change what it measures. It has no
    /// secrets, and must stay the same in later releases.
    fn identity(&self) -> String;

    /// Where its packets go.
    fn destination(&self) -> Destination;

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome>;

    fn tls(&self) -> TlsUse {
        TlsUse::Never
    }

    /// Verifies the files that it names, and returns warnings.
    fn review(&self) -> Result<Vec<String>, String> {
        Ok(Vec::new())
    }
}

/// Where a check sends its packets.
#[derive(Debug)]
pub(super) enum Destination {
    /// A TCP port, which every address of the name must serve.
    Port(Target),
    /// A host that needn't accept any connection.
    Device(Target),
    /// The first of this host's DNS servers.
    NameServer,
    /// It isn't meant to reach anything.
    Nowhere,
}

/// Whether a check verifies certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsUse {
    /// It has no TLS.
    Never,
    /// The server decides, for example with a redirect.
    Possible,
    /// It can't work without CAs to trust.
    Always,
}

/// What all checks of a bot share.
#[derive(Debug)]
pub(super) struct Tools {
    pub(super) resolver: Resolver,
    pub(super) pacer: Pacer,
    pub(super) blocking: Blocking,
}

/// One run of a check.
pub(super) struct Attempt<'a> {
    pub(super) check: &'a ServiceCheck,
    pub(super) tools: &'a Tools,
    pub(super) trust: Arc<Set>,
    pub(super) name_servers: &'a ResolverConfig,
    /// The one address of the name that is to be tried.
    pub(super) only: Option<IpAddr>,
    pub(super) details: Details,
}

/// What an attempt found out besides its result.
#[derive(Debug, Default)]
pub(super) struct Details {
    pub(super) measurement: Measurement,
    pub(super) certificate: Option<Expiry>,
    /// How long the server wants to be left alone.
    pub(super) retry_after: Option<Duration>,
    /// Facts for a person who tries the check, such as where it was redirected.
    pub(super) remarks: Vec<String>,
}

/// The certificate that expires first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Expiry {
    pub(super) at: Wall,
    pub(super) lifetime: Duration,
}

impl Attempt<'_> {
    /// Another run of the same check, whose details are kept apart.
    pub(super) fn fork(&self, only: Option<IpAddr>) -> Self {
        Self { trust: Arc::clone(&self.trust), only, details: Details::default(), ..*self }
    }

    /// The addresses to try for the check's own host.
    pub(super) async fn look_up(
        &mut self,
        target: &Target,
        timeout: Duration,
    ) -> Result<Vec<SocketAddr>, MeasureError> {
        match self.only {
            Some(only) => allowed(&[SocketAddr::new(only, target.port())], target.host()),
            None => {
                let measurement = &mut self.details.measurement;
                let found = look_up(&self.tools.resolver, target, timeout, measurement).await?;
                allowed(&found, target.host())
            }
        }
    }
}

/// Reads the `HOST:PORT` after the scheme of a check.
pub(super) fn host_and_port(text: &str) -> Result<Target, String> {
    let target: Target = after_scheme(text).parse().map_err(|error| format!("{error}"))?;
    allow_host(target.host())?;
    Ok(target)
}

/// Reads a name or an address, with a port or without. All spellings give the same target.
pub(super) fn host_with_default_port(text: &str, port: u16) -> Option<Target> {
    match text.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
        Ok(address) => Target::new(&address.to_canonical().to_string(), port).ok(),
        Err(_) if super::host::is_name(text) => Target::new(&text.to_ascii_lowercase(), port).ok(),
        Err(_) => text.parse().ok(),
    }
}

/// The opposite of [`host_with_default_port`].
pub(super) fn without_default_port(target: &Target, port: u16) -> String {
    if target.port() == port { target.host().to_owned() } else { target.to_string() }
}

pub(super) fn after_scheme(text: &str) -> &str {
    text.split_once(':').map_or(text, |(_, rest)| rest)
}

pub(super) fn allow_host(host: &str) -> Result<(), String> {
    address_policy::allow_host(host).map_err(|why| format!("{why}; use a different address"))
}
