//! The single table of all settings, for flags, `MESH_` variables and the configuration file.

use std::ffi::OsString;
use std::fmt;

use canary_core::reach::RuleKind;
use canary_core::{Config, Kind, Setting};
use clap::{Arg, ArgAction, Command};

/// The values that a setting takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlagValues {
    /// One value.
    One,
    /// Values separated by commas, or the flag repeated.
    Many,
    /// No value, or a boolean such as `true`.
    Switch,
}

/// What a setting's values are. This decides how lists are split, and which mistakes are looked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueKind {
    Name,
    Label,
    Pair,
    Network,
    Token,
    Url,
    Check,
    Rule,
    Path,
    Duration,
    Number,
    /// A value that needs no special treatment, with its placeholder.
    Other(&'static str),
}

impl ValueKind {
    /// The text that stands for a value in the help and in the sample file.
    pub fn placeholder(self) -> &'static str {
        match self {
            Self::Name => "NAME",
            Self::Label => "KEY=VALUE",
            Self::Pair => "SOURCE/TARGET",
            Self::Network => "NAME=PREFIX",
            Self::Token => "TOKEN",
            Self::Url => "URL",
            Self::Check => "CHECK",
            Self::Rule => "RULE",
            Self::Path => "PATH",
            Self::Duration => "TIME",
            Self::Number => "NUMBER",
            Self::Other(placeholder) => placeholder,
        }
    }
}

/// One setting.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    pub key: Key,
    /// The flag without dashes, which is also the key in a file. The variable is the same name in
    /// capitals, with `MESH_` before it.
    pub name: &'static str,
    pub short: Option<char>,
    pub takes: FlagValues,
    pub kind: ValueKind,
    /// The default value, or a description if the default depends on something else.
    pub default: &'static str,
    /// The smallest and the largest value, if the setting has a range.
    pub range: Option<(&'static str, &'static str)>,
    pub help: &'static str,
}

const fn one(
    key: Key,
    name: &'static str,
    kind: ValueKind,
    default: &'static str,
    help: &'static str,
) -> Flag {
    Flag { key, name, short: None, takes: FlagValues::One, kind, default, range: None, help }
}

const fn many(
    key: Key,
    name: &'static str,
    kind: ValueKind,
    default: &'static str,
    help: &'static str,
) -> Flag {
    Flag { takes: FlagValues::Many, ..one(key, name, kind, default, help) }
}

const fn switch(key: Key, name: &'static str, help: &'static str) -> Flag {
    Flag { takes: FlagValues::Switch, ..one(key, name, ValueKind::Other("BOOL"), "false", help) }
}

/// A setting that the core crate describes.
const fn of_core(key: Key, name: &'static str) -> Flag {
    let mut index = 0;
    while index < Config::SETTINGS.len() {
        let Setting { name: theirs, kind, default, range, help } = Config::SETTINGS[index];
        if is_same(theirs, name) {
            let kind =
                if matches!(kind, Kind::Time) { ValueKind::Duration } else { ValueKind::Number };
            return Flag { range: Some(range), ..one(key, name, kind, default, help) };
        }
        index += 1;
    }
    panic!("the core has no such setting")
}

const fn is_same(a: &str, b: &str) -> bool {
    let (a, b) = (a.as_bytes(), b.as_bytes());
    let mut same = a.len() == b.len();
    let mut index = 0;
    while same && index < a.len() {
        same = a[index] == b[index];
        index += 1;
    }
    same
}

/// Declares [`Key`] and [`FLAGS`] from one list, so that they can't disagree.
macro_rules! settings {
    ($($key:ident = $constructor:ident($($argument:expr),* $(,)?) $(.short($short:literal))?;)*) => {
        /// Identifies a setting. It is displayed as the flag without dashes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[allow(clippy::enum_variant_names, reason = "`ServerKey` is named after its flag")]
        pub enum Key {
            $($key,)*
        }

        /// All settings, in the order of the help and of [`Key`].
        pub const FLAGS: &[Flag] = &[
            $($constructor(Key::$key, $($argument),*) $(.short($short))?,)*
        ];
    };
}

settings! {
    Target = many(
        "target", ValueKind::Other("HOST:PORT"), "none",
        "Bot to join the mesh through: HOST:PORT, or dns:NAME:PORT for every address that a DNS \
         name resolves to. The list may include this node",
    ).short('t');
    RemoveUnlisted = switch(
        "remove-unlisted",
        "Remove a dead node from the mesh once no dns: target lists it. Only use this with DNS \
         names that list every host, healthy or not, such as a headless Kubernetes Service with \
         publishNotReadyAddresses",
    );
    Name = one(
        "name", ValueKind::Name, "host name",
        "This node's name, which must be unique in the mesh",
    ).short('n');
    MeshName = one(
        "mesh-name", ValueKind::Name, "none",
        "Name of the mesh. If set, this bot refuses bots that have a different mesh name or \
         none, including old (Go) bots",
    );
    ListenAddress = one(
        "listen-address", ValueKind::Other("ADDRESS"), "address of the outbound interface",
        "Address to listen on for mesh traffic, such as 0.0.0.0, :: or localhost",
    );
    ListenPort = one(
        "listen-port", ValueKind::Other("PORT"), "8081",
        "Port to listen on for mesh traffic; 0 picks a free one",
    );
    JoinAddress = one(
        "join-address", ValueKind::Other("HOST[:PORT]"), "the listen address",
        "Address that other nodes use to reach this node",
    );
    Label = many("label", ValueKind::Label, "none", "Label for this node, such as zone=a");
    KubernetesNode = one(
        "kubernetes-node", ValueKind::Name, "none",
        "Kubernetes node that this bot runs on. Its zone and region are added as labels if the \
         service account can read the Node object",
    );
    Routes = one(
        "routes", ValueKind::Other("on|off"), "on",
        "Trace routes to unreachable nodes, to one node per zone every hour, and for canary-bot \
         route. Also detect broken parallel links. Requires Linux, but no privileges",
    );
    Pulse = one(
        "pulse", ValueKind::Other("on|off"), "on",
        "Keep connections open to about three peers to detect brief interruptions, low packet \
         loss, dropped connections and idle timeouts. Also report why this host drops packets. \
         Requires Linux, but no privileges",
    );
    ApiAddress = one(
        "api-address", ValueKind::Other("ADDRESS"), "the listen address",
        "Address to listen on for the API",
    );
    ApiPort = one(
        "api-port", ValueKind::Other("PORT"), "8080",
        "Port to listen on for the API; 0 picks a free one",
    ).short('p');
    ApiTls = one(
        "api-tls", ValueKind::Other("on|off"), "off",
        "Serve the API over HTTPS, with a certificate that the bot issues itself unless you supply \
         one. Plain HTTP still works on the same host. Requires --tls shared. init turns it on for \
         a new mesh",
    );
    ApiCaKeyFile = one(
        "api-ca-key-file", ValueKind::Path, "derived from the mesh token",
        "File with the secret of the CA for --api-tls, which must be the same on every host. With \
         it, rotating the mesh token doesn't change the CA. init and join create it",
    );
    Token = many(
        "token", ValueKind::Token, "generated, printed on stdout",
        "Bearer token for the API. Prefer --token-file, because other users on the host can see \
         the command line",
    );
    TokenFile = one(
        "token-file", ValueKind::Path, "none",
        "File with API bearer tokens, one per line",
    );
    OperatorTokenFile = one(
        "operator-token-file", ValueKind::Path, "none",
        "File with operator tokens, one per line. These are API tokens that also allow \
         canary-bot silence, canary-bot forget and canary-bot alert test",
    );
    MetricsLevel = one(
        "metrics-level", ValueKind::Other("LEVEL"), "histograms",
        "Per-path detail in /metrics: off, pairs (counters and sums) or histograms. The number \
         of paths grows with the square of the node count. For large meshes, minimal is like \
         off, but only three bots report on each node",
    );
    MetricsPairsMax = one(
        "metrics-pairs-max", ValueKind::Number, "10000",
        "Maximum number of paths in /metrics/mesh. If there are more, the worst ones are kept. \
         Zone-to-zone metrics are always included",
    );
    MetricsPin = many(
        "metrics-pin", ValueKind::Pair, "none",
        "Path to include in /metrics/mesh ahead of all others",
    );
    Ui = one("ui", ValueKind::Other("on|off"), "on", "Serve the dashboard at / on the API port");
    DataDir = one(
        "data-dir", ValueKind::Path, "from systemd, or in ~/.local/state",
        "Directory for measurement history, open alerts and silences. Each bot needs its own. \
         XDG_STATE_HOME overrides ~/.local/state. If the directory is unusable, they're kept in \
         memory",
    );
    HistorySize = one(
        "history-size", ValueKind::Other("SIZE"), "256MB in a directory, 8MB in memory",
        "Maximum size of the history, such as 500MB. Old minutes go first, and their summaries \
         stay",
    );
    Network = many(
        "network", ValueKind::Network, "none",
        "Additional network to measure, such as storage=10.5.0.0/24 or ipv6=::/0. Hosts with no \
         address in it are skipped. Use the same networks on every node",
    );
    Reach = many(
        "reach", ValueKind::Rule, "all paths",
        "Paths that must work, such as 'role=spoke->role=hub', 'role=hub<->*' or 'same:zone'. \
         Each side is a label, a node or *. Bots don't connect over other paths. Add limits \
         after a #, as in #rtt=5ms&loss=0.1%. Use the same rules on every node",
    );
    Never = many(
        "never", ValueKind::Rule, "none",
        "Paths that must be blocked, such as 'tier=web->tier=db', or 'tier=web->tier=db:5432' \
         for a single port. Overrides --reach. A successful connection opens a critical incident",
    );
    Check = many(
        "check", ValueKind::Check, "none",
        "Service to check: an http or https URL, tcp:HOST:PORT, tls:HOST:PORT, grpc:HOST:PORT, \
         dns:NAME, ntp:HOST, ping:HOST, closed:HOST:PORT for a port that must not accept \
         connections, or host (this host's DNS servers and default gateways, plus the API server \
         in Kubernetes). Add options after a #, such as #name=shop&contains=Welcome&every=30s. Try \
         a check first with canary-bot probe CHECK",
    );
    RemoteWriteUrl = one(
        "remote-write-url", ValueKind::Url, "none",
        "Prometheus remote write URL to send metrics to, such as https://prometheus/api/v1/write",
    );
    RemoteWriteTokenFile = one(
        "remote-write-token-file", ValueKind::Path, "none",
        "File with credentials for --remote-write-url: a bearer token or USER:PASSWORD",
    );
    OtlpUrl = one(
        "otlp-url", ValueKind::Url, "none",
        "OTLP/HTTP URL to send metrics to, such as http://collector:4318/v1/metrics",
    );
    OtlpTokenFile = one(
        "otlp-token-file", ValueKind::Path, "none",
        "File with credentials for --otlp-url: a bearer token or USER:PASSWORD",
    );
    PushInterval = one("push-interval", ValueKind::Duration, "15s", "How often to send metrics");
    PushCaCertPath = many(
        "push-ca-cert-path", ValueKind::Path, "the system CAs",
        "PEM file with the CAs to trust when sending metrics or alerts over HTTPS, and for HTTPS \
         service checks",
    );
    AlertUrl = many(
        "alert-url", ValueKind::Url, "none",
        "Where to send alerts: an Alertmanager, such as http://alertmanager:9093, a mail server, \
         such as smtp://mail:587#to=ADDRESS, or a webhook. Slack, Mattermost, Teams, Discord, \
         Google Chat, Telegram, PagerDuty and ntfy get their native \
         formats. Add options after a #, as in #format=ntfy&token-file=PATH&page=URL or \
         #severity=critical&wait=2m. Use #name=oncall to name the receiver in lists, logs and \
         the dashboard. A webhook URL is a secret, so prefer the environment variable or the \
         configuration file",
    );
    AlertTokenFile = one(
        "alert-token-file", ValueKind::Path, "none",
        "File with credentials for the first --alert-url: a bearer token or USER:PASSWORD",
    );
    WatchdogUrl = one(
        "watchdog-url", ValueKind::Url, "none",
        "URL of a dead man's switch that pages you when pings stop, such as Healthchecks.io, \
         Uptime Kuma or Better Stack. One bot pings it every minute; set it to allow five \
         minutes without a ping. The URL is a secret, so prefer the environment variable or the \
         configuration file",
    );
    Tls = one(
        "tls", ValueKind::Other("MODE"), "depends on the certificates given",
        "TLS mode. none: plain text, even for the mesh token. edge: listen in plain text behind a \
         TLS-terminating proxy, and connect to other nodes over TLS. mutual: TLS with certificates \
         on both sides. shared: mutual TLS between bots, derived from the mesh token, with no \
         certificate files. By default, a CA alone selects edge, and a CA with a certificate and \
         key selects mutual",
    );
    PlainText = one(
        "plain-text", ValueKind::Other("USE"), "refuse",
        "Allow plain text between bots while you migrate a running mesh to --tls shared. send: \
         connect in plain text and accept both. accept: connect over TLS and accept both. \
         refuse: TLS only",
    );
    ClientAuth = one(
        "client-auth", ValueKind::Other("WHO"), "required",
        "Whether peers must present a certificate in mutual mode: required, optional or off. Use \
         optional while the mesh still has old (Go) bots",
    );
    CaCertPath = many(
        "ca-cert-path", ValueKind::Path, "none; with --tls edge the system CAs",
        "PEM file with the CAs to trust",
    );
    CaCert = one(
        "ca-cert", ValueKind::Other("BASE64"), "none",
        "CAs to trust, as base64-encoded PEM",
    );
    ServerCertPath = one(
        "server-cert-path", ValueKind::Path, "none",
        "PEM file with this bot's certificate chain, which it presents to other bots and API \
         clients",
    );
    ServerKeyPath = one(
        "server-key-path", ValueKind::Path, "none",
        "PEM file with the private key for this bot's certificate",
    );
    ServerCert = one(
        "server-cert", ValueKind::Other("BASE64"), "none",
        "This bot's certificate chain, as base64-encoded PEM",
    );
    ServerKey = one(
        "server-key", ValueKind::Other("BASE64"), "none",
        "Private key for this bot's certificate, as base64-encoded PEM. Prefer \
         --server-key-path, because other users on the host can see the command line",
    );
    MeshToken = many(
        "mesh-token", ValueKind::Token, "none",
        "Token that peers must present on the mesh port. If there are several, this bot sends \
         the first. Prefer --mesh-token-file",
    );
    MeshTokenFile = one(
        "mesh-token-file", ValueKind::Path, "none",
        "File with mesh tokens, one per line",
    );
    OpenMesh = switch(
        "open-mesh",
        "Trust every bot that can reach the mesh port, even to silence alerts. Without a mesh \
         token or required client certificates, a bot otherwise only shares members and \
         measurements",
    );
    ProxyAddress = many(
        "proxy-address", ValueKind::Other("ADDRESS[/BITS]"), "none",
        "Trusted proxies, which are exempt from per-address limits and may name the signed-in user",
    );
    ProbeInterval = of_core("probe-interval");
    ProbeTimeout = of_core("probe-timeout");
    ProbeRateMax = of_core("probe-rate-max");
    GossipInterval = of_core("gossip-interval");
    GossipFanout = of_core("gossip-fanout");
    GossipRateMax = of_core("gossip-rate-max");
    PublishInterval = of_core("publish-interval");
    JoinInterval = of_core("join-interval");
    RetainNodes = of_core("retain-nodes");
    RetainSamples = of_core("retain-samples");
    LogLevel = one(
        "log-level", ValueKind::Other("LEVEL"), "info",
        "Log level: error (act now), warn (check soon), info (mesh events), debug or trace (for \
         developers)",
    );
    LogFormat = one("log-format", ValueKind::Other("FORMAT"), "text", "Log format: text or json");
    Debug = switch("debug", "Same as --log-level debug");
    DebugGrpc = switch("debug-grpc", "Also log messages from the RPC and HTTP libraries");
    Config = one(
        "config", ValueKind::Path, "none",
        "TOML configuration file, with flag names as keys. Settings missing from NAME.toml are \
         read from NAME.auto.toml, which init and join write. Changes to checks, receivers, the \
         watchdog and reachability rules take effect without a restart",
    );
    AdminPublicKey = one(
        "admin-public-key", ValueKind::Other("KEY"), "none",
        "Public half of the key that signs the mesh file. This bot then takes checks, receivers \
         and reachability rules from canary-bot config apply. init and join set it in a new mesh, \
         and canary-bot config new-key creates one for an existing mesh",
    );
    DryRun = switch("dry-run", "Validate the configuration, report all errors and exit");
    MeshProtocol = one(
        "mesh-protocol", ValueKind::Other("PROTOCOL"), "auto",
        "Protocol between bots. auto: detect old (Go) bots and admit them. v2: refuse old bots. \
         v1: speak only the old protocol, for a single new bot in a mesh of old ones",
    );
    OriginalRateMax = of_core("original-rate-max");
    MetricsLegacy = one(
        "metrics-legacy", ValueKind::Other("on|off"), "on",
        "Also serve the metrics that old (Go) bots expose: node_count, plus rtt with \
         --metrics-level histograms",
    );
    CleanupNodes = switch(
        "cleanup-nodes",
        "Ignored; accepted for compatibility with old (Go) bots. Cleanup is always on",
    );
    CleanupSamples = switch(
        "cleanup-samples",
        "Ignored; accepted for compatibility with old (Go) bots. Cleanup is always on",
    );
}

/// Headings of the help. Each one stands before the setting with this key, and applies up to the next
/// heading.
const HEADINGS: &[(Key, &str)] = &[
    (Key::Target, "Mesh"),
    (Key::ApiAddress, "API"),
    (Key::DataDir, "History"),
    (Key::Network, "Networks and reachability rules"),
    (Key::Check, "Service checks"),
    (Key::RemoteWriteUrl, "Sending metrics"),
    (Key::AlertUrl, "Alerts"),
    (Key::Tls, "Security"),
    (Key::ProbeInterval, "Timing and limits"),
    (Key::LogLevel, "Logging"),
    (Key::Config, "Configuration"),
    (Key::MeshProtocol, "Compatibility with old bots (the original Go canary-bot)"),
];

impl Key {
    /// The setting with this flag or file key, for names that are only known at run time.
    pub fn named(name: &str) -> Option<Self> {
        FLAGS.iter().find(|flag| flag.name == name).map(|flag| flag.key)
    }

    pub fn flag(self) -> &'static Flag {
        &FLAGS[self as usize]
    }

    /// Whether the setting's value is a secret.
    pub fn is_secret(self) -> bool {
        matches!(
            self,
            Self::Token | Self::MeshToken | Self::ServerKey | Self::ServerCert | Self::CaCert
        )
    }

    /// Whether a running bot applies a change of this setting in its file.
    pub(crate) fn is_reloadable(self) -> bool {
        matches!(
            self,
            Self::Check
                | Self::AlertUrl
                | Self::WatchdogUrl
                | Self::Reach
                | Self::Never
                | Self::AdminPublicKey
        )
    }

    /// The possible values of a setting that has only a few; empty for any other setting.
    pub fn choices(self) -> &'static [&'static str] {
        match self {
            Self::Tls => &["none", "edge", "mutual", "shared"],
            Self::PlainText => &["refuse", "accept", "send"],
            Self::ClientAuth => &["required", "optional", "off"],
            Self::MetricsLevel => &["minimal", "off", "pairs", "histograms"],
            Self::Ui | Self::ApiTls | Self::MetricsLegacy | Self::Routes | Self::Pulse => {
                &["on", "off"]
            }
            Self::LogLevel => &["error", "warn", "info", "debug", "trace"],
            Self::LogFormat => &["text", "json"],
            Self::MeshProtocol => &["auto", "v1", "v2"],
            _ => &[],
        }
    }

    /// Advice for a value that is not one of a setting's choices.
    pub(crate) fn advice_on_choices(self) -> String {
        match self.choices() {
            [others @ .., last] if !others.is_empty() => {
                format!("choose {} or {last}", others.join(", "))
            }
            _ => unreachable!("the table lists no choices of --{self}"),
        }
    }
}

impl From<RuleKind> for Key {
    fn from(kind: RuleKind) -> Self {
        match kind {
            RuleKind::Reach => Self::Reach,
            RuleKind::Never => Self::Never,
        }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.flag().name)
    }
}

/// All settings with their headings, in the order of the help.
pub fn with_headings() -> impl Iterator<Item = (&'static str, &'static Flag)> {
    let mut heading = "";
    FLAGS.iter().map(move |flag| {
        heading = HEADINGS
            .iter()
            .find(|(first, _)| *first == flag.key)
            .map_or(heading, |(_, heading)| heading);
        (heading, flag)
    })
}

impl Flag {
    const fn short(self, short: char) -> Self {
        Self { short: Some(short), ..self }
    }

    /// Whether the default of a setting is a value, and not a description.
    pub fn has_default_value(&self) -> bool {
        !matches!(self.takes, FlagValues::Many)
            && !self.default.contains(' ')
            && self.default != "none"
    }

    /// An example value in the syntax of the file.
    pub fn example(&self) -> String {
        match (self.takes, self.has_default_value()) {
            // Most bots have one receiver.
            (FlagValues::Many, _) if self.kind != ValueKind::Url => {
                format!("[\"{}\"]", self.kind.placeholder())
            }
            (FlagValues::Switch, _) => self.default.to_owned(),
            (FlagValues::One, true) if self.default.parse::<f64>().is_ok() => {
                self.default.to_owned()
            }
            (FlagValues::One, true) => format!("\"{}\"", self.default),
            (FlagValues::One | FlagValues::Many, _) => format!("\"{}\"", self.kind.placeholder()),
        }
    }

    /// The variable that sets it.
    pub fn variable(&self) -> String {
        format!("MESH_{}", self.name.to_uppercase().replace('-', "_"))
    }

    /// The flag as an argument for clap. Its value remains text here, because it is validated
    /// together with the values of the other sources.
    pub fn arg(&self) -> Arg {
        let list = if self.takes == FlagValues::Many {
            ". Separate several values with commas, or repeat the flag"
        } else {
            ""
        };
        let (help, default, variable) = (self.help, self.default, self.variable());
        let range =
            self.range.map(|(min, max)| format!(" [from {min} to {max}]")).unwrap_or_default();
        let help = format!("{help}{list}{range} [default: {default}] [env: {variable}]");
        let arg =
            Arg::new(self.name).long(self.name).value_name(self.kind.placeholder()).help(help);
        let arg = match self.short {
            Some(short) => arg.short(short),
            None => arg,
        };
        match self.takes {
            FlagValues::One | FlagValues::Many => {
                arg.action(ArgAction::Append).allow_hyphen_values(true)
            }
            FlagValues::Switch => arg
                .action(ArgAction::Set)
                .overrides_with(self.name)
                .num_args(0..=1)
                .require_equals(true)
                .default_missing_value("true"),
        }
    }
}

/// Joins a switch and a value after it (`--debug true`) into one argument (`--debug=true`), as with
/// flags that take a value. Also joins a rule and the `-` that a shell leaves of an unquoted ` -> `,
/// so that the error is about the rule.
///
/// # Errors
///
/// Returns advice if a switch is followed by a value that is not a boolean.
pub fn joined(
    command: &Command,
    arguments: impl Iterator<Item = OsString>,
) -> Result<Vec<OsString>, String> {
    let mut joined: Vec<OsString> = Vec::new();
    for argument in arguments {
        if argument == "-"
            && ends_with_rule(&joined)
            && let Some(rule) = joined.last_mut()
        {
            rule.push(" -");
            continue;
        }
        let switch = joined.last().and_then(|last| last.to_str()).filter(|last| is_switch(last));
        let value = argument.to_str().filter(|value| !value.starts_with('-'));
        match (switch, value) {
            (Some(switch), Some(value)) if boolean(value).is_some() => {
                let one = format!("{switch}={value}");
                joined.pop();
                joined.push(one.into());
            }
            (Some(switch), Some(value))
                if !command.get_subcommands().any(|known| known.get_name() == value) =>
            {
                return Err(format!(
                    "canary-bot: {switch}: {value:?} is invalid: use true or false, as in \
                     {switch}=false"
                ));
            }
            _ => joined.push(argument),
        }
    }
    Ok(joined)
}

/// Whether the last argument is the value of `--reach` or `--never`.
fn ends_with_rule(arguments: &[OsString]) -> bool {
    let is_flag = |text: &str| matches!(text, "--reach" | "--never");
    let mut texts = arguments.iter().rev().map(|argument| argument.to_str().unwrap_or_default());
    let with_value = texts.next().and_then(|last| last.split_once('='));
    with_value.is_some_and(|(flag, _)| is_flag(flag)) || texts.next().is_some_and(is_flag)
}

fn is_switch(argument: &str) -> bool {
    let key = argument.strip_prefix("--").and_then(Key::named);
    key.is_some_and(|key| key.flag().takes == FlagValues::Switch)
}

/// A boolean in any of the spellings that Go or YAML accept.
pub fn boolean(text: &str) -> Option<bool> {
    match text.trim().to_ascii_lowercase().as_str() {
        "1" | "t" | "true" | "on" | "yes" => Some(true),
        "0" | "f" | "false" | "off" | "no" => Some(false),
        _ => None,
    }
}
