//! The settings and the files that a host is to get. Making a plan changes nothing.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use canary_net::Token;

use super::error::SetupError;
use super::invitation::Invitation;
use super::service;
use crate::client::local_bot::{CONFIG, TOKEN};
use crate::settings::flags::{FLAGS, FlagValues};
use crate::settings::sources::{Given, Origin, SettingError, Sources, written_beside};
use crate::settings::tokens::{Purpose, TokenSource};
use crate::settings::{Settings, own_address};

pub(crate) const MESH_TOKEN: &str = "/etc/canary-bot/mesh-token";
const OPERATOR_TOKEN: &str = "/etc/canary-bot/operator-token";
/// Lists the files of tokens that the user made. A purge of the package keeps them.
const ADOPTED: &str = "/etc/canary-bot/adopted";
/// The settings that name the files of tokens.
const TOKEN_FILES: [(&str, &str); 3] = [
    ("token-file", TOKEN),
    ("mesh-token-file", MESH_TOKEN),
    ("operator-token-file", OPERATOR_TOKEN),
];
/// The first line of the files that a later run may write again.
const HEADER: &str = "# Written by canary-bot init or join.";
/// The configuration file of the package, for a host without one.
const SAMPLE: &str = include_str!("../../../../../deploy/systemd/config.toml");

/// The result of planning.
#[derive(Debug)]
pub(super) struct Plan {
    /// The settings of the bot, with its tokens as values: their files may not exist yet.
    pub(super) settings: Settings,
    pub(super) invitation: Invitation,
    /// The paths, contents and modes of the files.
    pub(super) files: Vec<(PathBuf, Vec<u8>, u32)>,
}

fn auto() -> PathBuf {
    written_beside(Path::new(CONFIG))
}

/// Whether `init` or `join` has set up this host.
pub(crate) fn is_set_up() -> bool {
    auto().exists() && Path::new(MESH_TOKEN).exists()
}

impl Plan {
    /// `flags` replace the settings of an earlier run. Without an invitation, the host keeps its
    /// tokens or gets new ones. `peers` are the addresses of the hosts to join.
    pub(super) fn new(
        flags: Vec<(&'static str, Given)>,
        invitation: Option<Invitation>,
        peers: &[SocketAddr],
        has_systemd: bool,
    ) -> Result<Self, SetupError> {
        let mut files = Vec::new();
        let invitation = plan_tokens(invitation, &mut files)?;
        let (config, mut problems) = (Path::new(CONFIG), Vec::new());
        let mut sources = Sources::default();
        if config.exists() {
            sources.add_file(config, &mut problems);
        } else {
            files.push((config.to_owned(), SAMPLE.into(), 0o644));
        }

        let mut written = Sources::default();
        if is_ours(&auto())? {
            written.add_file(&auto(), &mut problems);
        }
        let of = |name, value: &str| Given {
            values: vec![value.to_owned()],
            origin: Origin::Flag(name),
        };
        let fixed = TOKEN_FILES.into_iter().chain([("tls", "shared")]);
        for (name, given) in fixed.map(|(name, value)| (name, of(name, value))).chain(flags) {
            // The file of the user goes first, so this value would have no effect.
            if sources.get(name).is_some_and(|theirs| theirs.values != given.values) {
                problems.push(SettingError(format!(
                    "{CONFIG} has another value for {name}, and this command does not change that file; remove the line"
                )));
            }
            written.set(name, given);
        }
        if sources.get("mesh-token").is_some() {
            problems.push(SettingError(format!(
                "{CONFIG} has a mesh-token of its own; remove the line"
            )));
        }
        let has_plain_token =
            sources.get("mesh-token-file").is_some() && sources.get("tls").is_none();
        if has_plain_token && !is_set_up() || sources.chooses("plain-text", "send") {
            problems.push(SettingError(format!(
                "{CONFIG} is for a mesh in plain text, from which this command would cut the host off; follow \"Switch to shared TLS\" in docs/guides/operate.md"
            )));
        }
        for (_, path) in TOKEN_FILES {
            let exposed = canary_net::files::exposed(Path::new(path));
            problems.extend(exposed.map(|why| SettingError(format!("{path}: {why}"))));
        }
        for name in FLAGS.iter().map(|flag| flag.name) {
            if let (None, Some(given)) = (sources.get(name), written.get(name)) {
                sources.set(name, given.clone());
            }
        }
        TOKEN_FILES.iter().for_each(|(name, _)| sources.forget(name));
        let mut mesh_tokens = of("mesh-token", invitation.mesh_token.reveal());
        // During a rotation the file has several, and other bots may use any of them.
        let kept = tokens(MESH_TOKEN, Purpose::Mesh)?;
        if !kept.is_empty() {
            mesh_tokens.values = kept.iter().map(|token| token.reveal().to_owned()).collect();
        }
        sources.set("mesh-token", mesh_tokens);
        sources.set("token", of("token", invitation.api_token.reveal()));
        let mut settings = Settings::parse(&sources, problems).map_err(SetupError::Settings)?;

        // A bot takes the address of its default route. There may be none, or the other hosts may
        // be in another network.
        if settings.derived.listen && !own_address::any_on_loopback(&settings.seeds) {
            let mut address = own_address::address_towards(peers.iter().copied());
            if address.is_loopback() {
                address = own_address::address_in_any_network();
            }
            let is_default = peers.is_empty() && !settings.listen.ip().is_loopback();
            if address.is_loopback() {
                return Err(SetupError::NoAddress);
            } else if !is_default && address != settings.listen.ip() {
                written.set("listen-address", of("listen-address", &address.to_string()));
                settings = settings.moved_to(address);
            }
        }
        files.push((auto(), toml(&written).into(), 0o644));

        if has_systemd && !service::has_unit() {
            let program = std::env::current_exe().unwrap_or_else(|_| "/usr/bin/canary-bot".into());
            files.push((service::UNIT.into(), service::unit(&program).into(), 0o644));
        }
        if has_systemd || service::has_unit() {
            is_ours(Path::new(service::DROP_IN))?;
            let text = format!("{HEADER}\n{}", service::CREDENTIALS);
            files.push((service::DROP_IN.into(), text.into(), 0o644));
        }
        Ok(Self { settings, invitation, files })
    }
}

/// Adds the files of tokens that are missing, and returns the invitation of this host's mesh.
fn plan_tokens(
    given: Option<Invitation>,
    files: &mut Vec<(PathBuf, Vec<u8>, u32)>,
) -> Result<Invitation, SetupError> {
    let new = || Token::generate().map_err(|error| SetupError::Random(error.to_string()));
    let (mesh, api) = (tokens(MESH_TOKEN, Purpose::Mesh)?, tokens(TOKEN, Purpose::Mesh)?);
    let invitation = match given {
        Some(invitation) => invitation,
        None => Invitation {
            mesh_token: mesh.first().cloned().map_or_else(new, Ok)?,
            api_token: api.last().cloned().map_or_else(new, Ok)?,
        },
    };
    let has = |all: &[Token], one: &Token| all.iter().any(|token| token.reveal() == one.reveal());
    let line = |token: &Token| format!("{}\n", token.reveal()).into_bytes();
    if mesh.is_empty() {
        files.push((MESH_TOKEN.into(), line(&invitation.mesh_token), 0o600));
    } else if !has(&mesh, &invitation.mesh_token) {
        return Err(SetupError::OtherMesh(MESH_TOKEN));
    }
    // The package makes a token on each host. It stays valid, and that of the mesh is added. A host
    // that is set up keeps its file: the token of the invitation may have been replaced on purpose.
    if api.is_empty() || !has(&api, &invitation.api_token) && !is_set_up() {
        let mut text = std::fs::read(TOKEN).unwrap_or_default();
        if !text.is_empty() && !text.ends_with(b"\n") {
            text.push(b'\n');
        }
        files.push((TOKEN.into(), [text, line(&invitation.api_token)].concat(), 0o600));
    }
    if tokens(OPERATOR_TOKEN, Purpose::Operator)?.is_empty() {
        files.push((OPERATOR_TOKEN.into(), line(&new()?), 0o600));
    }
    // The package lists the API token, because only it knows who made that file.
    let listed = std::fs::read_to_string(ADOPTED).unwrap_or_default();
    let adopted: String = [MESH_TOKEN, OPERATOR_TOKEN]
        .into_iter()
        .filter(|path| Path::new(path).exists() && !auto().exists())
        .flat_map(|path| [path, "\n"])
        .collect();
    if !adopted.is_empty() {
        files.push((ADOPTED.into(), (listed + &adopted).into(), 0o644));
    }
    Ok(invitation)
}

/// The tokens in a file; none if it does not exist.
fn tokens(path: &str, purpose: Purpose) -> Result<Vec<Token>, SetupError> {
    let file = Path::new(path).exists().then(|| path.into());
    let source = TokenSource { file, purpose, given: Vec::new() };
    source.load().map_err(|why| SetupError::Settings(vec![SettingError(why)]))
}

/// Whether an earlier run wrote this file. It is an error if it exists and is another one.
fn is_ours(path: &Path) -> Result<bool, SetupError> {
    match std::fs::read(path) {
        Ok(text) if text.starts_with(HEADER.as_bytes()) => Ok(true),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
        _ => Err(SetupError::Foreign(path.to_owned())),
    }
}

fn toml(settings: &Sources) -> String {
    let mut text = format!("{HEADER} Settings in config.toml go before these.\n");
    for flag in FLAGS {
        let Some(Given { values, .. }) = settings.get(flag.name) else { continue };
        // JSON writes texts and lists as TOML does.
        let value = match flag.takes {
            FlagValues::Many => serde_json::json!(values),
            FlagValues::One | FlagValues::Switch => serde_json::json!(values.last()),
        };
        text += &format!("{} = {value}\n", flag.name);
    }
    text
}
