//! The address of a bot's API, for commands that ask the bot on their own host.
//!
//! Only the settings that determine it are read. So a command works even if another setting is
//! invalid, or names a file that only the bot may read.

use std::net::{IpAddr, SocketAddr};

use canary_net::Token;
use canary_net::tls::{Material, Mode, certified_names};

use super::{Parser, Settings};
use crate::flags::Key;
use crate::own_address;
use crate::sources::{SettingError, Sources};
use crate::tokens::TokenSource;

/// How to connect to the API of a bot.
#[derive(Clone, Debug)]
pub struct Api {
    /// The address on which it listens.
    pub listen: SocketAddr,
    /// Whether the address is not configured. Then it is the address of the outbound route, if
    /// there is one now.
    pub is_derived: bool,
    /// The port of the mesh.
    pub mesh_port: u16,
    /// The host in its certificate, if it uses TLS.
    pub certified: Option<String>,
    /// The authorities that a client must trust in this case.
    pub ca: Vec<Material>,
    /// Whether the settings name no CA for its certificate. The file is no substitute, because after a
    /// renewal the bot may still serve the old one.
    pub is_unverified: bool,
}

impl Api {
    /// Reads the address from these settings. Also returns the errors in them.
    pub fn read(sources: &Sources) -> (Self, Vec<SettingError>) {
        let mut parser =
            Parser { sources, problems: Vec::new(), temporary: 0, warnings: Vec::new() };
        let port = parser.port(Key::ApiPort);
        let listen_ip = parser.address(Key::ListenAddress);
        let api_ip = parser.address(Key::ApiAddress).or(listen_ip);
        let problems = std::mem::take(&mut parser.problems);
        let mesh_port = parser.port(Key::ListenPort);
        let mode = parser.mode();
        let outbound = |parser: &mut Parser<'_>| own_address::address(&parser.seeds(mode));
        let ip = api_ip.unwrap_or_else(|| outbound(&mut parser));
        let join = || {
            let reachable = listen_ip.filter(|ip| !ip.is_unspecified());
            let reachable = reachable.unwrap_or_else(|| outbound(&mut parser));
            parser.join(reachable)
        };
        let certified = (mode == Mode::Mutual).then(join).map(|join| join.host());
        let paths = sources.get(Key::CaCertPath).into_iter().flat_map(|given| &given.values);
        let files = paths.map(|path| Material::File(path.into()));
        let ca = match certified {
            Some(_) => files.chain(parser.inline(Key::CaCert)).collect(),
            None => Vec::new(),
        };
        let api = Self {
            listen: SocketAddr::new(ip, port),
            is_derived: api_ip.is_none(),
            mesh_port,
            certified,
            ca,
            is_unverified: false,
        };
        if sources.chooses(Key::Tls, "shared") {
            let certificate = parser.material(Key::ServerCertPath, Key::ServerCert);
            return (api.with_own_certificate(certificate), problems);
        }
        (api, problems)
    }

    /// The same for valid settings.
    pub fn of(settings: &Settings) -> Self {
        let is_secure = settings.tls.mode == Mode::Mutual;
        let api = Self {
            listen: settings.api_listen,
            is_derived: settings.derived.api,
            mesh_port: settings.listen.port(),
            certified: is_secure.then(|| settings.join.host()),
            ca: if is_secure { settings.tls.ca.clone() } else { Vec::new() },
            is_unverified: false,
        };
        api.with_own_certificate(
            settings.tls.certificate.clone().filter(|_| settings.shared.is_some()),
        )
    }

    /// With shared TLS, the certificate of the API port needs no CA, and may have any name.
    fn with_own_certificate(mut self, certificate: Option<Material>) -> Self {
        let Some(certificate) = certificate else { return self };
        self.is_unverified = self.ca.is_empty();
        if let Ok(names) = certified_names(&certificate)
            && !self.certified.as_ref().is_some_and(|host| names.cover(host))
        {
            let name = names.iter().next().map(|name| name.replace('*', "localhost"));
            self.certified = name.or(self.certified);
        }
        self
    }

    /// The URL of the API at one of the addresses of this host.
    pub fn url(&self, address: IpAddr) -> String {
        let (scheme, host) = match &self.certified {
            Some(host) => ("https", host.trim_matches(['[', ']']).to_owned()),
            None => ("http", address.to_string()),
        };
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        format!("{scheme}://{host}:{}", self.listen.port())
    }
}

/// The tokens in the file that `file` names, and those given as values of `inline`. Invalid values
/// are left out.
pub fn tokens(sources: &Sources, inline: Option<Key>, file: Key) -> TokenSource {
    let values =
        inline.and_then(|key| sources.get(key)).into_iter().flat_map(|given| &given.values);
    let path = sources.get(file).and_then(|given| given.values.last());
    TokenSource {
        given: values.filter_map(|value| Token::new(value).ok()).collect(),
        file: path.map(Into::into),
        ..TokenSource::default()
    }
}
