//! Finds the bot on this host, for commands without `--server`.
//!
//! A command reads the same settings as the bot: the variables of a container, or the file and the
//! token that the package installs.

use std::fs::File;
use std::io::{BufRead as _, BufReader, ErrorKind, Read as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use canary_config::Settings;
use canary_config::api_address::{self, Api};
use canary_config::flags::{FLAGS, Key};
use canary_config::sources::{SettingError, Sources};
use canary_config::tokens::TokenSource;
use canary_net::tls::{ApiAuthority, Material};
use clap::{Arg, ArgMatches, Command};

use super::endpoint::Endpoint;
use super::{AskError, Client};

/// The settings of the bot, as installed by the package and used by its systemd unit.
pub const CONFIG: &str = "/etc/canary-bot/config.toml";
/// The token of the bot's API, as installed by the package.
pub const TOKEN: &str = "/etc/canary-bot/api-token";
/// The certificate of the CA for `--api-tls`, as `init` and `join` write it. Everyone can read it.
pub const API_CA: &str = "/etc/canary-bot/api-ca.pem";
/// The most addresses that are tried besides the usual ones.
const OTHERS_MAX: usize = 4;
/// How many bytes of the kernel's table of sockets are read. Listening sockets come first.
const TABLE_BYTES_MAX: u64 = 256 * 1024;

/// The access to the API that a command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Requests that need no token.
    Open,
    Read,
    /// Changes the mesh.
    Operate,
}

/// All settings of the bot on this host, for a command that takes the same flags. Without --config,
/// the file of the package is used.
pub fn sources(matches: &ArgMatches, problems: &mut Vec<SettingError>) -> Sources {
    let mut found = Vec::new();
    let sources = Sources::collect(matches, std::env::vars_os(), &mut found);
    if sources.get(Key::Config).is_some() || !Path::new(CONFIG).exists() {
        problems.extend(found);
        return sources;
    }
    let config = ("MESH_CONFIG".into(), CONFIG.into());
    let mut sources = Sources::collect(matches, std::env::vars_os().chain([config]), problems);
    // The user did not set it.
    sources.forget(Key::Config);
    sources
}

/// The arguments of a command that has no flags for settings.
fn no_flags() -> ArgMatches {
    let args = FLAGS.iter().map(|flag| Arg::new(flag.name).long(flag.name));
    Command::new("").args(args).get_matches_from([""])
}

/// Whether the bot on this host connects with shared TLS. This needs no access to its secrets.
pub fn dials_shared() -> bool {
    let sources = sources(&no_flags(), &mut Vec::new());
    sources.chooses(Key::Tls, "shared") && !sources.chooses(Key::PlainText, "send")
}

/// The settings of the bot on this host. An error lists their mistakes.
pub fn settings() -> Result<Settings, String> {
    let mut problems = Vec::new();
    let sources = sources(&no_flags(), &mut problems);
    Settings::parse_for_command(&sources, problems).map_err(|problems| {
        let problems: Vec<_> = problems.iter().map(ToString::to_string).collect();
        problems.join("; ")
    })
}

/// The CA for the API ports of this host's mesh. An error says why there is none.
pub fn api_authority() -> Result<ApiAuthority, String> {
    let secret = settings()?
        .api_ca_secret
        .ok_or("the bot on this host doesn't serve HTTPS; set --api-tls on")?;
    ApiAuthority::new(&secret).map_err(|error| error.to_string())
}

/// The same as a certificate. The file also works for users who can't read the secret.
fn api_ca() -> Option<Material> {
    if Path::new(API_CA).exists() {
        return Some(Material::File(API_CA.into()));
    }
    sources(&no_flags(), &mut Vec::new()).chooses(Key::ApiTls, "on").then_some(())?;
    let pem = api_authority().ok()?.pem().into();
    Some(Material::Inline { name: "the mesh's CA".to_owned(), pem })
}

/// The bot on this host.
pub fn client(access: Access) -> Client {
    let mut problems = Vec::new();
    let sources = sources(&no_flags(), &mut problems);
    let (mut api, unread) = Api::read(&sources);
    // The health check of a container must not need the time for this.
    if (access != Access::Open || Path::new(CONFIG).exists())
        && let Some(address) = other_address(&api)
    {
        api.listen.set_ip(address);
    }
    problems.extend(unread);
    // If the address of the bot is unknown, its token may belong to another server.
    let is_known = problems.is_empty();
    let warnings = problems.iter().map(ToString::to_string).collect();
    let client = Client::new(endpoints(&api, || listeners(api.listen.port())));
    let client = client.with_warnings(warnings).trusting_api(api);
    match access {
        Access::Open => client,
        _ if !is_known => client.with_token(
            None,
            "requires a token, but this host's settings have errors (see `canary-bot config \
             check`); fix them, or pass a token with --token-file"
                .to_owned(),
        ),
        Access::Read => with_token(client, tokens(&sources)),
        Access::Operate => {
            let operators = api_address::tokens(&sources, None, Key::OperatorTokenFile);
            let has_any = operators.file.is_some();
            with_token(client, if has_any { operators } else { tokens(&sources) })
        }
    }
}

/// The bot that a user names. If this is the bot on this host, its token is found.
pub fn named(text: &str, access: Access) -> Result<Client, AskError> {
    let named = Client::named(text)?.also_trusting(api_ca());
    Ok(match access {
        Access::Open => named,
        _ if named.has_proxy() => named,
        Access::Read | Access::Operate => client(access).only_at(&named.url()).unwrap_or(named),
    })
}

/// The bot on this host with these settings.
pub fn described(settings: &Settings) -> Client {
    let mut api = Api::of(settings);
    if let Some(address) = other_address(&api) {
        api.listen.set_ip(address);
    }
    let client = Client::new(endpoints(&api, Vec::new)).trusting_api(api);
    with_token(client, or_kept(settings.api_tokens.clone()))
}

/// Adds the token of the package to these settings, if they have none and it can be read.
pub fn with_kept_token(mut settings: Settings) -> Settings {
    let kept = or_kept(settings.api_tokens.clone());
    if kept.load().is_ok() {
        settings.api_tokens = kept;
    }
    settings
}

fn tokens(sources: &Sources) -> TokenSource {
    or_kept(api_address::tokens(sources, Some(Key::Token), Key::TokenFile))
}

/// Whether the package has installed a token. This user may not be allowed to read it.
pub fn keeps_token() -> bool {
    Path::new(TOKEN).exists()
}

fn or_kept(mut tokens: TokenSource) -> TokenSource {
    if tokens.given.is_empty() && tokens.file.is_none() && keeps_token() {
        tokens.file = Some(TOKEN.into());
    }
    tokens
}

fn with_token(client: Client, tokens: TokenSource) -> Client {
    let path = tokens.file.clone().unwrap_or_default();
    let is_denied =
        File::open(&path).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
    match tokens.load() {
        Ok(tokens) => match tokens.into_iter().next() {
            Some(token) => {
                let advice = "rejected the token from this host's settings; pass the one it uses \
                    with --token-file";
                client.with_token(Some(token), advice.to_owned())
            }
            None => client,
        },
        Err(_) if is_denied => {
            let path = path.display();
            client.with_token(
                None,
                format!(
                    "requires a token, but you don't have permission to read {path}; run the \
                     command with sudo, or pass a token with --token-file"
                ),
            )
        }
        Err(why) => client
            .with_token(None, format!("requires a token, but {why}; pass one with --token-file")),
    }
}

/// Addresses at which the bot may listen, the most likely first. The token is only sent to
/// addresses that follow from the settings: another program may use the port at another address.
fn endpoints(api: &Api, listeners: impl FnOnce() -> Vec<IpAddr>) -> Vec<Endpoint> {
    let loopback = IpAddr::from(Ipv4Addr::LOCALHOST);
    let expected = match api.listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => vec![loopback],
        // The IPv4 address works as well, unless the system separates the two families.
        IpAddr::V6(ip) if ip.is_unspecified() => vec![Ipv6Addr::LOCALHOST.into(), loopback],
        // No address is configured, and this host has no outbound route. A bot that started while
        // there was a route still listens at its address of that time.
        ip if api.is_derived && ip.is_loopback() => {
            // The kernel takes milliseconds to list the sockets. A health check must not need this
            // time.
            let mut others: Vec<_> = listeners().into_iter().take(OTHERS_MAX).collect();
            others.sort_by_key(IpAddr::is_loopback);
            others.push(ip);
            others
        }
        ip => vec![ip],
    };
    let mut endpoints: Vec<Endpoint> = Vec::new();
    for address in expected.iter().copied().chain([loopback]) {
        let endpoint = Endpoint {
            url: api.url(address),
            address: Some(SocketAddr::new(address, api.listen.port())),
            gets_token: expected.contains(&address),
            tries_https: false,
        };
        if !endpoints.contains(&endpoint) {
            endpoints.push(endpoint);
        }
    }
    endpoints
}

/// The address of a running bot that has chosen another one than `api` says: routes change, and
/// commands do not wait for a name server. Both ports must be open there.
pub fn other_address(api: &Api) -> Option<IpAddr> {
    let open = api.is_derived.then(|| listeners(api.listen.port()))?;
    if open.is_empty() || open.contains(&api.listen.ip()) {
        return None;
    }
    listeners(api.mesh_port).into_iter().find(|ip| open.contains(ip) && !ip.is_loopback())
}

/// The addresses of this host at which a process listens on a port.
fn listeners(port: u16) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for table in ["/proc/self/net/tcp", "/proc/self/net/tcp6"] {
        let Ok(table) = File::open(table) else { continue };
        let lines = BufReader::new(table.take(TABLE_BYTES_MAX)).lines().map_while(Result::ok);
        // Listening sockets stand before all connections.
        found.extend(
            lines.skip(1).map_while(|line| listener(&line)).filter_map(|at| {
                (at.port() == port && !at.ip().is_unspecified()).then_some(at.ip())
            }),
        );
    }
    found
}

/// Parses a line of the kernel's table of sockets; `None` if the socket does not listen.
fn listener(line: &str) -> Option<SocketAddr> {
    const LISTENS: &str = "0A";
    let mut fields = line.split_whitespace().skip(1);
    let (address, port) = fields.next()?.split_once(':')?;
    fields.nth(1).filter(|state| *state == LISTENS)?;
    // The table has words of four bytes in the byte order of this machine.
    let word = |at: usize| {
        let word = address.get(at * 8..at * 8 + 8)?;
        Some(u32::from_str_radix(word, 16).ok()?.to_ne_bytes())
    };
    let ip = match address.len() {
        8 => IpAddr::from(word(0)?),
        32 => {
            let words = [word(0)?, word(1)?, word(2)?, word(3)?].concat();
            IpAddr::from(<[u8; 16]>::try_from(words).ok()?)
        }
        _ => return None,
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn api(listen: &str, is_derived: bool) -> Api {
        Api {
            is_unverified: false,
            listen: listen.parse().unwrap(),
            is_derived,
            mesh_port: 81,
            certified: None,
            ca: Vec::new(),
        }
    }

    #[test]
    fn the_bot_is_looked_for_where_its_settings_say_and_then_on_loopback() {
        let elsewhere = ["10.0.0.7".parse().unwrap()];
        for (listen, is_derived, listeners, expected) in [
            ("10.0.0.7:80", true, &[][..], "10.0.0.7:80 and its token, 127.0.0.1:80"),
            ("10.0.0.7:80", false, &[], "10.0.0.7:80 and its token, 127.0.0.1:80"),
            ("0.0.0.0:80", false, &[], "127.0.0.1:80 and its token"),
            ("[::]:80", false, &[], "[::1]:80 and its token, 127.0.0.1:80 and its token"),
            ("[::1]:80", false, &[], "[::1]:80 and its token, 127.0.0.1:80"),
            ("127.0.0.1:80", false, &elsewhere, "127.0.0.1:80 and its token"),
            // This host has lost its outbound route.
            (
                "127.0.0.1:80",
                true,
                &elsewhere,
                "10.0.0.7:80 and its token, 127.0.0.1:80 and its token",
            ),
        ] {
            let endpoints = endpoints(&api(listen, is_derived), || listeners.to_vec());
            let spelled = endpoints.iter().map(|endpoint| {
                let token = if endpoint.gets_token { " and its token" } else { "" };
                format!("{}{token}", endpoint.address.unwrap())
            });
            assert_eq!(spelled.collect::<Vec<_>>().join(", "), expected, "{listen}");
        }
    }

    #[test]
    fn a_certificate_is_verified_for_the_name_that_it_has() {
        let api =
            Api { certified: Some("owl.example.net".to_owned()), ..api("10.0.0.7:8080", true) };
        let endpoints = endpoints(&api, Vec::new);
        assert_eq!(endpoints[0].to_string(), "https://owl.example.net:8080 at 10.0.0.7");
    }

    #[test]
    fn the_addresses_of_a_listening_port_are_read_from_the_kernel() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        // Another program may have the port at another address.
        assert!(listeners(port).contains(&IpAddr::from([127, 0, 0, 1])));
    }
}
