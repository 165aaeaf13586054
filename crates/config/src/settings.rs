//! Parses settings. The result is always valid, and all mistakes are reported together.

pub mod api_address;
mod directory;
mod entries;
pub mod exposure;
mod lint;
pub mod networks;
mod output;
mod rules;
mod security;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use canary_api::Content;
use canary_core::reach::Rules;
use canary_core::{Config, Kind, Labels, MeshName, NodeName, Setting, Target, Value};
use canary_delivery::alerts::AlertReceiver;
use canary_delivery::push::PushProtocol;
use canary_mesh_file::PublicKey;
use canary_net::origin::Origin;
use canary_net::tls::{Materials, Mode, PlainText, Set, TlsError, load_for_api};
use canary_net::{IpNet, Token};
use canary_node::{CheckSetting, Protocol, Seed, TlsUse};

use crate::flags::{self, Key};
use crate::own_address;
use crate::parse::{self, check_host, shown, time};
use crate::settings::directory::{create_private, default_directory, test_directory};
use crate::settings::exposure::{Exposure, MeshAccess};
use crate::sources::{self, Given, SettingError, Sources};
use crate::tokens::{Purpose, TokenSource};

/// One mistake often repeats throughout a long list.
const PROBLEMS_LISTED: usize = 5;

/// The level and the format of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogSettings {
    pub level: tracing::Level,
    pub json: bool,
    /// Whether messages of the RPC and HTTP libraries are included.
    pub libraries: bool,
}

/// The address at which others reach this bot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Join {
    /// At this host and this port.
    Target(Target),
    /// At this host, and the port on which the bot listens.
    Host(String),
}

impl Join {
    pub fn host(&self) -> String {
        match self {
            Self::Target(target) => target.host().to_owned(),
            Self::Host(host) => host.clone(),
        }
    }
}

/// A complete and valid configuration.
#[derive(Clone, Debug)]
pub struct Settings {
    pub name: NodeName,
    pub listen: SocketAddr,
    pub join: Join,
    pub api_listen: SocketAddr,
    pub seeds: Vec<Seed>,
    /// Whether `dns:` targets decide which nodes belong to the mesh.
    pub remove_unlisted: bool,
    pub labels: Labels,
    /// Whether the bot traces routes.
    pub routes: bool,
    /// Whether the bot has a pulse.
    pub pulse: bool,
    /// The Kubernetes node whose labels are published, too.
    pub kubernetes_node: Option<String>,
    pub config: Config,
    /// Whether the interval or the rate of probes is given, even as its default.
    pub has_fixed_rate: bool,
    /// If there is none, a token is generated and printed.
    pub api_tokens: TokenSource,
    /// If there is none, nodes cannot be removed.
    pub operator_tokens: TokenSource,
    /// If there is none, the mesh port is open to every peer that TLS admits.
    pub mesh_tokens: TokenSource,
    pub access: MeshAccess,
    /// With `--api-tls`, the secret of the CA for the API ports.
    pub api_ca_secret: Option<Token>,
    /// With shared TLS, these certificates are only for the API port.
    pub tls: Materials,
    /// How the mesh uses plain text, if it has shared TLS.
    pub shared: Option<PlainText>,
    pub proxies: Vec<IpNet>,
    pub protocol: Protocol,
    pub content: Content,
    /// Where metrics are sent.
    pub destinations: Vec<Destination>,
    /// Where alerts are sent, with the credentials for it.
    pub alerts: Option<(AlertReceiver, TokenSource)>,
    pub watchdog: Option<canary_delivery::alerts::watchdog::Watchdog>,
    /// Services outside the mesh that this bot measures.
    pub checks: Vec<CheckSetting>,
    /// Which nodes must reach each other, and which must not.
    pub rules: Rules,
    /// The key whose mesh files this bot accepts.
    pub admin_key: Option<PublicKey>,
    /// The additional networks that this bot measures.
    pub networks: Vec<networks::Network>,
    /// The authorities to trust at all of these; the system's authorities if empty.
    pub push_trust: Materials,
    pub log: LogSettings,
    pub dry_run: bool,
    pub derived: DerivedAddresses,
    /// Warnings about values that are valid, but probably not intended.
    pub warnings: Vec<String>,
}

/// A receiver of metrics, with the credentials for it.
#[derive(Clone, Debug)]
pub struct Destination {
    pub protocol: PushProtocol,
    pub origin: Origin,
    pub interval: Duration,
    pub credentials: TokenSource,
}

/// Which addresses are not configured. They are those of the outbound route, and change with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DerivedAddresses {
    pub listen: bool,
    pub(crate) api: bool,
    pub join: bool,
    /// Whether they come from [`own_address::searched`].
    pub are_searched: bool,
}

impl Settings {
    /// Adds a warning if the history cannot be stored in its directory. A running bot logs this
    /// itself.
    #[must_use]
    pub fn with_tested_directory(mut self) -> Self {
        if let Some(path) = &self.content.history.directory
            && let Err(error) = test_directory(path)
        {
            let path = path.display();
            self.warnings.push(format!(
                "cannot store history in {path}: {error}; the bot will keep it in memory until \
                 --data-dir is a directory it can write to"
            ));
        }
        self
    }

    /// Gives a bot without `--data-dir` a directory in its user's home, and creates it. This is only
    /// for a bot that starts, because a command may run as another user.
    #[must_use]
    pub fn with_default_directory(mut self, sources: &Sources) -> Self {
        let history = &mut self.content.history;
        if history.directory.is_some() {
            return self;
        }
        let problem =
            match default_directory(&self.name, &self.config.mesh_name, self.listen.port()) {
                None => "neither XDG_STATE_HOME nor HOME is set".to_owned(),
                Some(path) => match create_private(&path) {
                    Err(error) => format!("{} is unusable ({error})", path.display()),
                    Ok(()) => {
                        history.directory = Some(path);
                        if sources.get(Key::HistorySize).is_none() {
                            history.bytes_max = output::HISTORY_DISK_BYTES;
                        }
                        return self;
                    }
                },
            };
        self.warnings.push(format!(
            "open alerts, silences and history will be lost when the bot exits, because {problem}; \
             set --data-dir"
        ));
        self
    }

    /// How to read the certificates. With shared TLS, they only serve the API port.
    pub fn certificate_loader(&self) -> fn(&Materials) -> Result<Set, TlsError> {
        match self.api_ca_secret {
            Some(_) => |materials| {
                let mut set = load_for_api(materials)?;
                set.api_accepts_plain_text = true;
                Ok(set)
            },
            None => security::certificate_loader(self.shared.is_some()),
        }
    }

    /// The settings for another address of this host. Configured addresses stay as they are.
    #[must_use]
    pub fn moved_to(mut self, address: IpAddr) -> Self {
        self.derived.are_searched = true;
        if self.derived.listen {
            self.listen.set_ip(address);
        }
        if self.derived.api {
            self.api_listen.set_ip(address);
        }
        if self.derived.join {
            self.join = Join::Host(address.to_string());
            self.tls.host = Some(address.to_string());
        }
        self
    }
}

/// Reads settings, and collects errors and warnings about them.
struct Parser<'a> {
    sources: &'a Sources,
    problems: Vec<SettingError>,
    /// How many of the problems may clear by themselves.
    temporary: usize,
    warnings: Vec<String>,
}

/// Who needs the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reader {
    Bot,
    Command,
}

/// Everything that is wrong with some settings.
#[derive(Debug)]
pub struct Rejection {
    pub problems: Vec<SettingError>,
    /// Whether all of it may clear by itself, such as a clock that isn't set yet.
    pub is_temporary: bool,
}

impl Settings {
    /// Parses all settings, or returns everything that is wrong with them.
    pub fn parse(
        sources: &Sources,
        problems: Vec<SettingError>,
    ) -> Result<Self, Vec<SettingError>> {
        Self::parse_for_start(sources, problems).map_err(|rejection| rejection.problems)
    }

    /// The same for a bot, which can wait until a temporary problem has cleared.
    pub fn parse_for_start(
        sources: &Sources,
        problems: Vec<SettingError>,
    ) -> Result<Self, Rejection> {
        Self::parse_for(Reader::Bot, sources, problems)
    }

    /// The same for a command that never joins the mesh, and so can't expose it.
    pub fn parse_for_command(
        sources: &Sources,
        problems: Vec<SettingError>,
    ) -> Result<Self, Vec<SettingError>> {
        Self::parse_for(Reader::Command, sources, problems).map_err(|rejection| rejection.problems)
    }

    fn parse_for(
        reader: Reader,
        sources: &Sources,
        problems: Vec<SettingError>,
    ) -> Result<Self, Rejection> {
        let warnings = sources.warnings.clone();
        let mut parser = Parser { sources, problems, temporary: 0, warnings };
        parser.problems.extend(sources.tables.problems.iter().cloned());
        let name = parser.name();
        let listen_port = parser.port(Key::ListenPort);
        let api_port = parser.port(Key::ApiPort);
        let listen_ip = parser.address(Key::ListenAddress);
        let api_ip = parser.address(Key::ApiAddress).or(listen_ip);
        let mode = parser.mode();
        let seeds = parser.seeds(mode);
        let remove_unlisted = parser.switch(Key::RemoveUnlisted);
        let are_searched = sources.is_set_up && listen_ip.is_none();
        let outbound = match are_searched {
            true => own_address::searched(&seeds),
            false => own_address::address(&seeds),
        };
        let reachable = listen_ip.filter(|ip| !ip.is_unspecified());
        let join = parser.join(reachable.unwrap_or(outbound));
        let derived = DerivedAddresses {
            listen: listen_ip.is_none(),
            api: api_ip.is_none(),
            join: reachable.is_none() && sources.get(Key::JoinAddress).is_none(),
            are_searched,
        };
        // Without a network, this host has no address yet that its certificate could name.
        let is_offline =
            derived.join && outbound.is_loopback() && !own_address::any_on_loopback(&seeds);
        let has_address = !is_offline && parser.temporary == 0;
        let tls = parser.tls(mode, has_address.then_some(&join));
        let labels = parser.labels();
        let kubernetes_node = parser.given(Key::KubernetesNode).map(|(_, name)| name);
        let routes = parser.routes();
        let pulse = parser.pulse();
        let config = parser.config();
        let has_fixed_rate =
            parser.given(Key::ProbeInterval).or(parser.given(Key::ProbeRateMax)).is_some();
        let api_tokens = parser.tokens(Key::Token, Key::TokenFile, Purpose::Api);
        let operator_tokens = parser.operator_tokens(&api_tokens);
        let mesh_tokens = parser.tokens(Key::MeshToken, Key::MeshTokenFile, Purpose::Mesh);
        let shared = parser.shared(&mesh_tokens);
        let api_ca_secret = parser.api_ca_secret(&mesh_tokens);
        let proxies = parser.each(
            Key::ProxyAddress,
            "use an IP address, or a network such as 10.0.0.0/8",
            parse::network,
        );
        let content = parser.content();
        let (destinations, alerts) = (parser.destinations(), parser.alerts());
        let watchdog = parser.watchdog();
        let rules = parser.rules();
        let networks = parser.networks();
        let checks = parser.checks();
        parser.distinct_names(&checks, alerts.as_ref().map(|(all, _)| all));
        let admin_key = parser.admin_key();
        if admin_key.is_none() {
            parser.need_sound_filters(alerts.as_ref().map(|(all, _)| all));
        }
        let is_secure = destinations.iter().any(|receiver| receiver.origin.is_secure())
            || parser.need_trust(&checks)
            || watchdog.as_ref().is_some_and(|watchdog| watchdog.url.is_secure())
            || alerts.iter().flat_map(|(first, _)| first.all()).any(|one| one.url().is_secure());
        let push_trust = parser.push_trust(is_secure);
        let protocol = parser.choice(Key::MeshProtocol, |value| value.parse().ok());
        let log = parser.log();
        let token_given =
            [Key::MeshToken, Key::MeshTokenFile].into_iter().any(|key| sources.get(key).is_some());
        if protocol == Protocol::V1 && token_given {
            let words = "--mesh-protocol v1 is for a mesh of old (Go) bots, which don't support \
                mesh tokens; remove either the flag or the token";
            parser.problems.push(SettingError(words.to_owned()));
        }
        for accepted in [Key::CleanupNodes, Key::CleanupSamples] {
            parser.switch(accepted);
        }
        let dry_run = parser.switch(Key::DryRun);
        let is_open_mesh = parser.switch(Key::OpenMesh);
        parser.repeated_flags();
        parser.exposed_files();
        parser.lint_values();
        parser.lint_join_address(listen_port);
        // An address that isn't configured follows the routes, so it may leave loopback later.
        let is_on_loopback = listen_ip.is_some_and(|ip| ip.is_loopback())
            && own_address::is_loopback(&join.host())
            && networks.is_empty();
        let exposure = Exposure {
            sources,
            mode,
            client_auth: tls.client_auth,
            is_open_mesh,
            is_on_loopback,
            has_remote_targets: !own_address::all_on_loopback(&seeds),
            has_own_checks: checks.iter().any(|check| !check.is_host()),
        };
        let access = exposure.access();
        // Until the listen address resolves, nobody knows whether it's on loopback.
        if reader == Reader::Bot && parser.temporary == 0 {
            parser.problems.extend(exposure.refusal());
            parser.warnings.extend(exposure.warning());
        }
        parser.lint_empty_variables(access);
        let listen = SocketAddr::new(listen_ip.unwrap_or(outbound), listen_port);
        let api_listen = SocketAddr::new(api_ip.unwrap_or(outbound), api_port);
        if listen == api_listen && listen.port() != 0 {
            parser.problems.push(SettingError(format!(
                "the mesh and the API cannot both listen on {listen}; change --listen-port or \
                 --api-port"
            )));
        }
        let Parser { problems, temporary, warnings, .. } = parser;
        match name {
            Some(name) if problems.is_empty() => Ok(Self {
                name,
                listen,
                join,
                api_listen,
                seeds,
                remove_unlisted,
                labels,
                routes,
                pulse,
                kubernetes_node,
                config,
                has_fixed_rate,
                api_tokens,
                operator_tokens,
                mesh_tokens,
                access,
                api_ca_secret,
                tls,
                shared,
                proxies,
                protocol,
                content,
                destinations,
                alerts,
                watchdog,
                checks,
                rules,
                admin_key,
                networks,
                push_trust,
                log,
                dry_run,
                derived,
                warnings,
            }),
            _ => Err(Rejection { is_temporary: temporary == problems.len(), problems }),
        }
    }
}

impl Parser<'_> {
    fn given(&self, key: Key) -> Option<(Given, String)> {
        let given = self.sources.get(key)?.clone();
        let value = given.values.last()?.clone();
        Some((given, value))
    }

    /// Warns about a flag that takes one value and is given several times. The last one counts.
    fn repeated_flags(&mut self) {
        for flag in flags::FLAGS.iter().filter(|flag| flag.takes == flags::FlagValues::One) {
            if let Some(given) = self.sources.get(flag.key)
                && given.values.len() > 1
            {
                let words = format!(
                    "{} is set {} times; using the last value",
                    given.origin,
                    given.values.len()
                );
                self.warnings.push(words);
            }
        }
    }

    fn problem(&mut self, given: &Given, what: impl Display) {
        self.problem_at(&given.origin, what);
    }

    fn problem_at(&mut self, origin: &sources::Origin, what: impl Display) {
        let origin = format!("{origin}: ");
        let what = match self.problems.iter().filter(|of| of.0.starts_with(&origin)).count() {
            ..PROBLEMS_LISTED => what.to_string(),
            PROBLEMS_LISTED => "it has more errors; correct those above first".to_owned(),
            _ => return,
        };
        self.problems.push(SettingError(origin + &what));
    }

    /// Reports a problem of a setting, if it is given.
    fn problem_of(&mut self, key: Key, what: impl Display) {
        if let Some(given) = self.sources.get(key) {
            self.problem(given, what);
        }
    }

    fn one<T, E: Display>(
        &mut self,
        key: Key,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        let (given, value) = self.given(key)?;
        match parse(&value) {
            Ok(parsed) => Some(parsed),
            Err(error) => {
                let value = shown(&value);
                self.problem(&given, format!("{value:?} is invalid: {error}"));
                None
            }
        }
    }

    fn each<T, E: Display>(
        &mut self,
        key: Key,
        remedy: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Vec<T> {
        let Some(given) = self.sources.get(key) else { return Vec::new() };
        let mut parsed = Vec::new();
        for value in &given.values {
            match parse(value) {
                Ok(value) => parsed.push(value),
                Err(error) => self.invalid_item(&given.origin, value, error.to_string(), remedy),
            }
        }
        parsed
    }

    /// Reports one value of a list.
    fn invalid_item(&mut self, origin: &sources::Origin, value: &str, error: String, remedy: &str) {
        let advice = match error {
            // A list without quotes is neither TOML nor JSON.
            _ if value.matches('[').count() != value.matches(']').count() => {
                "list the values as a,b without brackets".to_owned()
            }
            // Some errors already contain advice.
            error if error.contains(';') => error,
            error => format!("{error}; {remedy}"),
        };
        self.problem_at(origin, format!("{:?} is invalid: {advice}", shown(value)));
    }

    fn name(&mut self) -> Option<NodeName> {
        if self.sources.get(Key::Name).is_some() {
            return self.one(Key::Name, NodeName::from_str);
        }
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        match host.parse() {
            Ok(name) => Some(name),
            Err(error) => {
                self.problems.push(SettingError(format!(
                    "the host name {host:?} is not a valid node name: {error}; set --name"
                )));
                None
            }
        }
    }

    /// Like [`Self::one`], for a setting that always has a value. If none is given, the default of
    /// the table is used.
    fn value<T, E: Display>(&mut self, key: Key, parse: impl Fn(&str) -> Result<T, E>) -> T {
        self.one(key, &parse).unwrap_or_else(|| match parse(key.flag().default) {
            Ok(default) => default,
            Err(error) => panic!("the default of --{key} does not work: {error}"),
        })
    }

    /// One of the few values that the table lists.
    fn choice<T>(&mut self, key: Key, parse: impl Fn(&str) -> Option<T>) -> T {
        self.value(key, |value| {
            parse(parse::choice(key, value).unwrap_or(value)).ok_or_else(|| key.advice_on_choices())
        })
    }

    fn port(&mut self, key: Key) -> u16 {
        self.value(key, |value| parse::whole::<u16>(value).ok_or("use a number from 0 to 65535"))
    }

    fn address(&mut self, key: Key) -> Option<IpAddr> {
        let mut is_temporary = false;
        let address = self.one(key, |value| {
            parse::address(value).inspect_err(|error| {
                is_temporary = matches!(error, parse::NoAddress::DnsFails(_));
            })
        });
        self.temporary += usize::from(is_temporary);
        address
    }

    fn join(&mut self, reachable: IpAddr) -> Join {
        let given = self.one(Key::JoinAddress, |value| {
            let with_port = value.parse::<Target>();
            // Without a port, any port will do to check the host.
            let target = with_port.clone().or_else(|_| Target::new(value, 1));
            let target = target.map_err(|_| {
                let host = value.split_once(':').map_or(value, |(host, _)| host);
                let words = "use HOST or HOST:PORT, with IPv6 addresses in brackets";
                check_host(host).err().unwrap_or_else(|| words.to_owned())
            })?;
            check_host(target.host())?;
            if target.host().parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
                let words =
                    "other nodes can't connect to a wildcard address; use the address where they \
                     can reach this host";
                return Err(words.to_owned());
            }
            Ok(with_port.map_or_else(|_| Join::Host(target.host().to_owned()), Join::Target))
        });
        given.unwrap_or_else(|| Join::Host(reachable.to_string()))
    }

    /// The message doesn't repeat the value, which may be the secret half by mistake.
    fn admin_key(&mut self) -> Option<PublicKey> {
        let (given, value) =
            self.given(Key::AdminPublicKey).filter(|(_, value)| !value.is_empty())?;
        value.parse().map_err(|error| self.problem(&given, error)).ok()
    }

    /// A host without CAs can still check plain URLs, as long as they don't redirect to HTTPS.
    fn need_trust(&self, checks: &[CheckSetting]) -> bool {
        match checks.iter().map(CheckSetting::tls).max() {
            Some(TlsUse::Always) => true,
            Some(TlsUse::Possible) => {
                let system = Materials { mode: Mode::Edge, ..Materials::default() };
                self.sources.get(Key::PushCaCertPath).is_some() || system.load().is_ok()
            }
            Some(TlsUse::Never) | None => false,
        }
    }

    fn labels(&mut self) -> Labels {
        let pairs = self.each(Key::Label, "use KEY=VALUE", |value| {
            let (key, value) = value.split_once('=').ok_or("the = is missing")?;
            Ok::<_, &str>((key.to_owned(), value.to_owned()))
        });
        let mut keys = BTreeSet::new();
        let twice: BTreeSet<_> =
            pairs.iter().map(|(key, _)| key).filter(|key| !keys.insert(*key)).cloned().collect();
        for key in twice {
            self.problem_of(
                Key::Label,
                format!("{key:?} is set more than once; a label can only have one value"),
            );
        }
        Labels::new(pairs).unwrap_or_else(|error| {
            self.problem_of(Key::Label, error);
            Labels::default()
        })
    }

    fn config(&mut self) -> Config {
        let mesh_name = self.one(Key::MeshName, MeshName::from_str).unwrap_or_default();
        let mut config = Config { mesh_name, ..Config::default() };
        for Setting { name, kind, .. } in Config::SETTINGS {
            let Some(key) = Key::named(name) else { continue };
            let value = match kind {
                Kind::Time => self.one(key, time).map(Value::Time),
                Kind::Number => self
                    .one(key, |value| value.parse().map_err(|_| "use a number such as 12.5"))
                    .map(Value::Number),
                Kind::Count => self
                    .one(key, |value| parse::whole::<u64>(value).ok_or("use a whole number"))
                    .map(|n| Value::Number(n as f64)),
            };
            value.into_iter().for_each(|value| config.set(name, value));
        }
        for error in config.problems() {
            if let Some((given, value)) = Key::named(error.name()).and_then(|key| self.given(key)) {
                let unit = parse::unit_to_check(&value);
                let unit = unit.map(|words| format!("; {words}")).unwrap_or_default();
                self.problem(&given, format!("{}{unit}", error.why()));
            }
        }
        config
    }

    fn switch(&mut self, key: Key) -> bool {
        self.value(key, |value| flags::boolean(value).ok_or("use true or false"))
    }
}
