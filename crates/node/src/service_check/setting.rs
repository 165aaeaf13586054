//! The settings of checks, and their texts.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use canary_core::check_path::UP_ONLY;
use canary_core::limits::{CHECK_INTERVALS, SERVICE_CHECKS_MAX};
use canary_core::reach::read_limits;
use canary_core::{ServiceCheck, Target, TargetError};
use canary_net::origin::{Origin, OriginError};
use canary_net::outbound;

use super::address_policy::{self, Forbidden};
use super::host::{self, NAME_SERVERS_MAX};
use super::ping::Ping;
use super::url::{self, Request};

/// The most data that an echo request over IPv4 can have.
const PING_BYTES_MAX: u16 = 65_507;
const MYSQL_PORT: u16 = 3306;
/// The places that `host` takes: for a gateway, an API server and the name servers. Further gateways
/// take places that are free.
const HOST_CHECKS_MAX: usize = 2 + NAME_SERVERS_MAX;
pub(super) const MYSQL_WARNING: &str = "MySQL and MariaDB count each probe as an interrupted \
    login, and block this host after max_connect_errors of them; set host_cache_size=0 on the \
    server, or check a different port";

/// What a check measures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Check {
    /// The name servers and the default gateways of this host and, in Kubernetes, the API server.
    Host,
    /// A name that the name servers of this host must know.
    Dns(String),
    /// A device that must answer ping.
    Ping(Ping),
    /// A port that must accept connections.
    Tcp(Target),
    /// A port that must not accept connections.
    Closed(Target),
    /// A URL that must be answered with a status from 200 to 399. Its fragment has options, as in
    /// `#status=401&timeout=10s&token-file=PATH&header-file=PATH`.
    Http(Box<Origin>),
}

/// Why a text is not a valid check.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckError {
    /// It has none of the forms.
    #[error(
        "it is not a valid check; use host, dns:NAME, ping:HOST, tcp:HOST:PORT, closed:HOST:PORT, \
         or an http or https URL"
    )]
    Form,
    /// The name of a `dns:` check is no domain name.
    #[error("it needs a valid domain name; use dns:NAME, such as dns:db.example.net")]
    Domain,
    /// The target of a `tcp:` or `closed:` check is invalid.
    #[error("{0}")]
    Target(TargetError),
    /// The URL is invalid.
    #[error("{0}")]
    Url(OriginError),
    /// The text is too long, or has invisible characters.
    #[error(transparent)]
    Text(#[from] canary_core::CheckTextError),
    /// The address is not allowed.
    #[error("{0}; use a different address")]
    Forbidden(Forbidden),
    /// The host of a `ping:` check is invalid.
    #[error("it needs a valid host; use ping:HOST with a name or an address, and no port")]
    Host,
    /// The size of a `ping:` check is invalid.
    #[error(
        "size must be a number of bytes up to {PING_BYTES_MAX}; use #size=1472 for an MTU of 1500"
    )]
    Size,
    /// The name is invalid.
    #[error(
        "a name can only contain letters, digits and the characters - _ . /; for example, \
         #name=printer-2"
    )]
    Name,
    /// This kind of check does not have an option.
    #[error(
        "it has an unknown option or value; use name=NAME, every=30s (2s to 5m), rtt=20ms (at most \
         60s), loss=1% (below 100%), judge=up or, for ping: checks, size=1472. closed: checks only \
         take name and every, and host takes no options"
    )]
    Option,
}

/// Why a bot cannot have all of these checks.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChecksError {
    /// There are too many.
    #[error(
        "there are {count} checks, but the limit is {SERVICE_CHECKS_MAX} per bot; remove some \
         (host counts as {HOST_CHECKS_MAX})"
    )]
    Many {
        /// How many there are.
        count: usize,
    },
    /// Two URLs have the same text, because it has no query.
    #[error(
        "two URLs differ only in their query or options, and both are shown as {0}; give each a #name=NAME"
    )]
    Alike(String),
}

impl FromStr for Check {
    type Err = CheckError;

    fn from_str(text: &str) -> Result<Self, CheckError> {
        if text.eq_ignore_ascii_case("host") {
            return Ok(Self::Host);
        }
        if let Some((scheme, host)) = text.split_once(':')
            && scheme.eq_ignore_ascii_case("ping")
        {
            return ping(host).map(Self::Ping);
        }
        // Options are not published, so their length does not count.
        text.split('#').next().unwrap_or(text).parse::<ServiceCheck>()?;
        let (scheme, rest) = text.split_once(':').ok_or(CheckError::Form)?;
        let target = || rest.parse::<Target>().map_err(CheckError::Target);
        let (check, host) = match scheme.to_ascii_lowercase().as_str() {
            "dns" if host::is_name(rest) => (Self::Dns(rest.to_ascii_lowercase()), String::new()),
            "dns" => return Err(CheckError::Domain),
            "tcp" => (Self::Tcp(target()?), target()?.host().to_owned()),
            "closed" => (Self::Closed(target()?), target()?.host().to_owned()),
            "http" | "https" => {
                let origin: Origin = text.parse().map_err(CheckError::Url)?;
                let host = origin.host().to_owned();
                (Self::Http(Box::new(origin)), host)
            }
            _ => return Err(CheckError::Form),
        };
        address_policy::allow_host(&host).map_err(CheckError::Forbidden)?;
        // This text may be longer than the given one.
        check.to_string().parse::<ServiceCheck>()?;
        Ok(check)
    }
}

impl Check {
    /// Whether it needs authorities to trust.
    pub fn is_secure(&self) -> bool {
        matches!(self, Self::Http(origin) if origin.is_secure())
    }

    /// Verifies its options and the files that they name, and returns warnings.
    ///
    /// # Errors
    ///
    /// If an option cannot work. The text says why.
    pub fn review(&self) -> Result<Vec<String>, String> {
        match self {
            Self::Http(url) => Request::of(url).map(|_| outbound::warnings(url, &url::OPTIONS)),
            Self::Tcp(target) if target.port() == MYSQL_PORT => {
                Ok(vec![format!("tcp:{target}: {MYSQL_WARNING}")])
            }
            _ => Ok(Vec::new()),
        }
    }
}

impl fmt::Display for Check {
    /// The text by which all bots know it. It has no query, which may contain a key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host => f.write_str("host"),
            Self::Dns(name) => write!(f, "dns:{name}"),
            Self::Ping(Ping { target, size: None }) => write!(f, "ping:{}", target.host()),
            Self::Ping(Ping { target, size: Some(size) }) => {
                write!(f, "ping:{}#size={size}", target.host())
            }
            Self::Tcp(target) => write!(f, "tcp:{target}"),
            Self::Closed(target) => write!(f, "closed:{target}"),
            Self::Http(origin) => origin.fmt(f),
        }
    }
}

/// One value of `--check`: a check with its name and options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckSetting {
    check: Check,
    name: Option<String>,
    /// The options that say how often it is measured and how it is judged, by their keys.
    judging: BTreeMap<String, String>,
}

impl From<Check> for CheckSetting {
    fn from(check: Check) -> Self {
        Self { check, name: None, judging: BTreeMap::new() }
    }
}

impl FromStr for CheckSetting {
    type Err = CheckError;

    fn from_str(text: &str) -> Result<Self, CheckError> {
        let (address, options) = text.split_once('#').unwrap_or((text, ""));
        let is_url = address.contains("://");
        let mut setting = Self::from(if is_url { text } else { address }.parse::<Check>()?);
        for option in options.split(['&', '#']).filter(|option| !option.is_empty()) {
            setting.set(option)?;
        }
        setting.to_string().parse::<ServiceCheck>().map_err(CheckError::Text)?;
        Ok(setting)
    }
}

fn ping(host: &str) -> Result<Ping, CheckError> {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    // All spellings of an address or a name must give one check.
    let host = match bare.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().to_string(),
        Err(_) if host::is_name(host) => host.to_ascii_lowercase(),
        Err(_) => return Err(CheckError::Host),
    };
    address_policy::allow_host(&host).map_err(CheckError::Forbidden)?;
    let target = Target::new(&host, 1).map_err(|_| CheckError::Host)?;
    Ok(Ping { target, size: None })
}

impl fmt::Display for CheckSetting {
    /// The text by which all bots know it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.check.fmt(f)?;
        let has_option = matches!(self.check, Check::Ping(Ping { size: Some(_), .. }));
        let mut separator = if has_option { '&' } else { '#' };
        for (key, value) in &self.judging {
            write!(f, "{separator}{key}={value}")?;
            separator = '&';
        }
        self.name.iter().try_for_each(|name| write!(f, "{separator}name={name}"))
    }
}

impl CheckSetting {
    fn set(&mut self, option: &str) -> Result<(), CheckError> {
        let (key, value) = option.split_once('=').unwrap_or((option, ""));
        match (key, &mut self.check) {
            (_, Check::Host) => return Err(CheckError::Option),
            ("name", _) => {
                let is_plain = |sign: char| {
                    !sign.is_ascii() || sign.is_alphanumeric() || "-_./".contains(sign)
                };
                if value.is_empty() || !value.chars().all(is_plain) {
                    return Err(CheckError::Name);
                }
                self.name = Some(value.to_owned());
            }
            ("every", _) => {
                let interval = canary_core::parse_duration(value);
                let interval = interval.filter(|interval| CHECK_INTERVALS.contains(interval));
                // All spellings of a time must give one check.
                let seconds = interval.ok_or(CheckError::Option)?.as_secs_f64().ceil();
                self.judging.insert(key.to_owned(), format!("{seconds}s"));
            }
            ("size", Check::Ping(ping)) => {
                let size = value.parse().ok().filter(|size| *size <= PING_BYTES_MAX);
                ping.size = Some(size.ok_or(CheckError::Size)?);
            }
            (_, Check::Closed(_)) => return Err(CheckError::Option),
            ("rtt" | "loss" | "judge", _) => {
                if option != UP_ONLY && read_limits(option).is_none() {
                    return Err(CheckError::Option);
                }
                self.judging.insert(key.to_owned(), value.to_owned());
            }
            // A URL reads its other options itself.
            (_, Check::Http(_)) => {}
            _ => return Err(CheckError::Option),
        }
        Ok(())
    }

    /// What it measures.
    pub fn check(&self) -> &Check {
        &self.check
    }

    /// Whether it sends ping.
    pub fn is_ping(&self) -> bool {
        matches!(self.check, Check::Ping(_))
    }

    /// The warning about a limit that has no effect.
    pub fn ignored_limit(&self) -> Option<String> {
        let limit = ["rtt", "loss"].into_iter().find(|key| self.judging.contains_key(*key))?;
        let is_ignored = self.judging.contains_key("judge");
        is_ignored
            .then(|| format!("{self}: {limit} has no effect with {UP_ONLY}; remove one of them"))
    }

    /// Verifies that a bot can have all of these checks.
    pub fn verify_all(settings: &[Self]) -> Result<(), ChecksError> {
        let mut texts = BTreeMap::new();
        for setting in settings {
            let text = setting.to_string();
            if *texts.entry(text.clone()).or_insert(setting) != setting {
                return Err(ChecksError::Alike(text));
            }
        }
        let has_host = settings.contains(&Check::Host.into());
        let count = texts.len() + if has_host { HOST_CHECKS_MAX - 1 } else { 0 };
        if count > SERVICE_CHECKS_MAX { Err(ChecksError::Many { count }) } else { Ok(()) }
    }
}
