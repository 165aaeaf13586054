//! The addresses at which a bot's API may listen, and how users write them.

use std::fmt;
use std::net::{Ipv6Addr, SocketAddr};

use canary_config::flags::Key;
use canary_config::own_address;
use canary_net::origin::Origin;

use super::error::AskError;

/// An address at which a bot may listen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// `http://HOST:PORT` or `https://HOST:PORT`, without a slash at its end. A path follows if the
    /// API is below one.
    pub(super) url: String,
    /// Connect to this address instead of the URL's host. The certificate must match the URL's
    /// host.
    pub(super) address: Option<SocketAddr>,
    /// Whether the token is sent there.
    pub(super) gets_token: bool,
    /// Whether `url` only has `http` because the user gave no scheme, and leads to another host.
    pub(super) tries_https: bool,
}

impl Endpoint {
    /// Parses the value of `--server`. Also returns the `USER:PASSWORD` in it, if there is one.
    pub(super) fn parse(text: &str) -> Result<(Self, Option<&str>), AskError> {
        let text = text.trim().trim_matches(canary_core::is_invisible);
        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        // An address that is copied from a browser may also have a query and a fragment. They
        // follow a slash, and may contain any character.
        let query = rest.find('/').and_then(|path| Some(path + rest[path..].find(['?', '#'])?));
        let rest = &rest[..query.unwrap_or(rest.len())];
        // A password may contain any character, and no message may show it.
        let (login, rest) =
            rest.rsplit_once('@').map_or((None, rest), |(login, rest)| (Some(login), rest));
        let rest = rest.split(['?', '#']).next().unwrap_or_default();
        let url = if scheme.is_empty() { with_scheme(rest) } else { format!("{scheme}://{rest}") };
        let url = url.trim_end_matches('/').to_owned();
        let Ok(origin) = url.parse::<Origin>() else {
            return Err(AskError::Url(if scheme.is_empty() { rest.to_owned() } else { url }));
        };
        // Without a port, HTTPS would be a different server.
        let has_port = origin.authority().ends_with(&format!(":{}", origin.port()));
        let tries_https = scheme.is_empty() && has_port && !own_address::is_loopback(origin.host());
        Ok((Self { url, address: None, gets_token: true, tries_https }, login))
    }

    /// The same address with `https`.
    pub(super) fn https_url(&self) -> String {
        self.url.replacen("http://", "https://", 1)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)?;
        match self.address {
            Some(address) if !self.url.ends_with(&address.to_string()) => {
                write!(f, " at {}", address.ip())
            }
            _ => Ok(()),
        }
    }
}

/// Completes `HOST:PORT` to a URL. Without a port, the default is added.
fn with_scheme(text: &str) -> String {
    let is_bare = text.parse::<Ipv6Addr>().is_ok();
    let text = if is_bare { format!("[{text}]") } else { text.to_owned() };
    let has_port = text.rsplit(']').next().is_some_and(|rest| rest.contains(':'));
    match has_port || text.contains('/') {
        true => format!("http://{text}"),
        false => format!("http://{text}:{}", Key::ApiPort.flag().default),
    }
}
