//! Reads the definition of a check: its kind, the options that all kinds share, and the text by which all bots
//! know it.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use canary_core::check_path::UP_ONLY;
use canary_core::limits::{CHECK_INTERVALS, SERVICE_CHECK_BYTES_MAX, SERVICE_CHECKS_MAX};
use canary_core::reach::{Side, read_limits};
use canary_core::{CheckKind, Labels, Record, Secret, ServiceCheck, one_line, stable_hash};
use canary_net::options::{OptionSpec, OptionValue};
use canary_net::{Definition, files, outbound};

use super::host::NAME_SERVERS_MAX;
use super::options::Options;
use super::probe::{Kind, Probe, TlsUse};
use super::{closed, grpc, ntp, ping, record, tcp, tls, url};

/// Every kind that people can configure, apart from `host`.
const KINDS: [Kind; 8] = [
    record::KIND,
    ping::KIND,
    tcp::KIND,
    tls::KIND,
    grpc::KIND,
    ntp::KIND,
    closed::KIND,
    url::KIND,
];
/// The options of all those kinds. `host` only takes the first, and `closed:` the first four.
const COMMON_OPTIONS: [OptionSpec; 7] = [
    OptionSpec::new(
        "from",
        OptionValue::List,
        "The nodes that run it, by name or as KEY=VALUE. Any one has to match. Default: all",
    ),
    OptionSpec::new("name", OptionValue::Text, "Its name in alerts, reports and the dashboard"),
    OptionSpec::new(
        "label",
        OptionValue::List,
        "Its labels, as KEY=VALUE, for receivers, silences, reports and metrics",
    ),
    OptionSpec::new("every", OptionValue::Text, "How often to run it, from 2s to 5m. Default: 10s"),
    OptionSpec::new("rtt", OptionValue::Text, "Warn if the round trip takes longer, such as 20ms"),
    OptionSpec::new("loss", OptionValue::Text, "Warn if more packets are lost, such as 1%"),
    OptionSpec::new(
        "judge",
        OptionValue::Choice(&["up"]),
        "Only alert on failures, not on latency or packet loss",
    ),
];
/// The places that `host` takes: for a gateway, an API server and the name servers. Further gateways
/// take places that are free.
const HOST_CHECKS_MAX: usize = 2 + NAME_SERVERS_MAX;
/// A URL that's too long for a row is known by this many bytes and a hash.
const LONG_URL_KEPT: usize = 100;

/// Why a text is not a valid check, and how to correct it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CheckError(String);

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
    /// Two checks have the same text, because it lacks the query and most options.
    #[error(
        "two checks differ only in their query or options, and both are shown as {0}; give each a #name=NAME"
    )]
    Alike(String),
}

/// A check with its name and options.
#[derive(Clone)]
pub struct CheckSetting {
    text: ServiceCheck,
    /// `None` for `host`, which stands for the services that the host relies on.
    probe: Option<Arc<dyn Probe>>,
    /// The target as it was written. The text leaves out its query, and perhaps its path.
    address: Secret,
    options: Options,
    /// The nodes that run it. Empty for all.
    from: Vec<Side>,
    labels: Labels,
}

impl PartialEq for CheckSetting {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
            && self.query() == other.query()
            && self.hidden_path() == other.hidden_path()
            && self.own_options() == other.own_options()
            && self.from == other.from
            && self.labels == other.labels
    }
}

impl Eq for CheckSetting {}

impl FromStr for CheckSetting {
    type Err = CheckError;

    fn from_str(text: &str) -> Result<Self, CheckError> {
        Self::new(&Definition::parse(text))
    }
}

impl fmt::Display for CheckSetting {
    /// The text by which all bots know it. It has no query, which may contain a key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl fmt::Debug for CheckSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

fn kind_of(text: &str) -> Option<&'static Kind> {
    let text = text.to_ascii_lowercase();
    KINDS.iter().find(|kind| kind.schemes.iter().any(|scheme| text.starts_with(scheme)))
}

impl CheckSetting {
    /// The check that a target and its options define.
    ///
    /// # Errors
    ///
    /// If either is invalid.
    pub fn new(definition: &Definition) -> Result<Self, CheckError> {
        Self::read(definition).map_err(CheckError)
    }

    fn read(definition: &Definition) -> Result<Self, String> {
        let (address, target) = (definition.address().clone(), definition.address().reveal());
        let known = Self::options_of(target);
        if target.eq_ignore_ascii_case("host") {
            let mut options = Options::new(definition.options(), &known, false)?;
            let from = take_from(&mut options)?;
            let (text, labels) = (published("host", "")?, Labels::default());
            return Ok(Self { text, probe: None, address, options, from, labels });
        }
        if canary_net::definition::has_login(target) {
            return Err(canary_net::origin::OriginError::UserInfo.to_string());
        }
        let kind = kind_of(target).ok_or_else(|| {
            format!("it is not a valid check; use host, {}", KINDS.map(|kind| kind.form).join(", "))
        })?;
        let mut options = Options::new(definition.options(), &known, target.contains("://"))?;
        let from = take_from(&mut options)?;
        let labels = take_labels(&mut options)?;
        let probe = (kind.parse)(target, &options)?;
        let text = published(&probe.identity(), &common_options(&options)?.join("&"))?;
        Ok(Self { text, probe: Some(probe), address, options, from, labels })
    }

    fn query(&self) -> &str {
        self.address.reveal().split_once('?').unwrap_or_default().1
    }

    fn hidden_path(&self) -> Option<&Secret> {
        self.options.all("hide").any(|part| part == "path").then_some(&self.address)
    }

    /// Tells apart most targets that have the same text. It's too short to reveal a secret.
    pub fn hidden_digest(&self) -> u16 {
        let hidden = self.hidden_path().map_or(self.query(), Secret::reveal);
        if hidden.is_empty() { 0 } else { stable_hash(hidden.bytes()) as u16 }
    }

    /// Whether both go to the same place, however it's spelled and whatever they expect there. Pings
    /// of two sizes count as two places, because they may get different results.
    pub fn has_target_of(&self, other: &Self) -> bool {
        self.target() == other.target()
            && self.query() == other.query()
            && self.options.all("size").eq(other.options.all("size"))
    }

    /// The target in its one spelling, without the query.
    fn target(&self) -> String {
        let address = self.address.reveal();
        let bare =
            kind_of(address).and_then(|kind| (kind.parse)(address, &Options::default()).ok());
        bare.map_or_else(|| address.to_ascii_lowercase(), |probe| probe.identity())
    }

    /// The options that a check of this target takes. For an invalid target, those of every kind.
    pub fn options_of(target: &str) -> Vec<OptionSpec> {
        match kind_of(target) {
            _ if target.eq_ignore_ascii_case("host") => COMMON_OPTIONS[..1].to_vec(),
            Some(kind) if kind.form == closed::KIND.form => COMMON_OPTIONS[..4].to_vec(),
            Some(kind) => [&COMMON_OPTIONS, kind.options].concat(),
            None => COMMON_OPTIONS
                .iter()
                .chain(KINDS.iter().flat_map(|of| of.options))
                .copied()
                .collect(),
        }
    }

    /// The nodes that run it. Empty for all.
    pub fn from(&self) -> &[Side] {
        &self.from
    }

    /// Its labels.
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Whether this node runs it.
    pub fn runs_on(&self, node: &Record) -> bool {
        self.from.is_empty() || self.from.iter().any(|side| side.has(node))
    }

    /// Whether both make the same requests and judge them alike, whatever their names, the order of
    /// their options, and the places of their files. This may read those files.
    pub fn does_the_same_as(&self, other: &Self) -> bool {
        self.text.without_name() == other.text.without_name()
            && self.query() == other.query()
            && self.hidden_path() == other.hidden_path()
            && self.comparable_options() == other.comparable_options()
    }

    fn comparable_options(&self) -> Vec<(&str, String)> {
        let mut options = Vec::new();
        for (name, value) in self.own_options() {
            if !name.ends_with("-file") {
                options.push((name, value.to_owned()));
                continue;
            }
            let contents = files::read_named(value, outbound::FILE_BYTES_MAX).unwrap_or_default();
            options.push((name, files::lossy_text(&contents).replace("\r\n", "\n").trim().into()));
        }
        options.sort_unstable();
        options
    }

    /// Whether a text starts like a check, which it may still fail to be.
    pub fn has_scheme(text: &str) -> bool {
        kind_of(text).is_some()
    }

    /// The check as all bots know it.
    pub fn check(&self) -> &ServiceCheck {
        &self.text
    }

    pub(super) fn probe(&self) -> Option<&Arc<dyn Probe>> {
        self.probe.as_ref()
    }

    /// Whether it's `host`.
    pub fn is_host(&self) -> bool {
        self.probe.is_none()
    }

    /// Whether it sends ping.
    pub fn is_ping(&self) -> bool {
        self.text.kind() == CheckKind::Ping
    }

    /// Whether it needs CAs to trust.
    pub fn tls(&self) -> TlsUse {
        self.probe.as_ref().map_or(TlsUse::Never, |probe| probe.tls())
    }

    /// A text that's the same on all hosts that have the same check, wherever its files are. It must
    /// not change between releases.
    pub fn compared_text(&self) -> String {
        let is_url = self.text.kind() == CheckKind::Http;
        let options = if is_url { self.options.iter().collect() } else { self.own_options() };
        let options =
            BTreeMap::from_iter(options.into_iter().filter(|(name, _)| !name.ends_with("-file")));
        if is_url || !options.is_empty() { format!("{self} {options:?}") } else { self.to_string() }
    }

    /// The options that its text lacks.
    fn own_options(&self) -> Vec<(&str, &str)> {
        let published = one_line::options(self.text.as_str());
        let names = Vec::from_iter(published.filter_map(|option| option.split('=').next()));
        self.options.iter().filter(|(name, _)| !names.contains(name)).collect()
    }

    /// Verifies the files that it names, and returns warnings.
    ///
    /// # Errors
    ///
    /// If a file can't be used. The text says why.
    pub fn review(&self) -> Result<Vec<String>, String> {
        let mut warnings = self.probe.as_ref().map_or(Ok(Vec::new()), |probe| probe.review())?;
        let limit = self.options.iter().find(|(name, _)| ["rtt", "loss"].contains(name));
        if let Some((limit, _)) = limit.filter(|_| self.options.all("judge").next().is_some()) {
            warnings
                .push(format!("{self}: {limit} has no effect with {UP_ONLY}; remove one of them"));
        }
        Ok(warnings)
    }

    /// Verifies that a bot can have all of these checks.
    pub fn verify_all(settings: &[Self]) -> Result<(), ChecksError> {
        let mut texts = BTreeMap::new();
        for setting in settings {
            if *texts.entry(&setting.text).or_insert(setting) != setting {
                return Err(ChecksError::Alike(setting.to_string()));
            }
        }
        let has_host = settings.iter().any(Self::is_host);
        let count = texts.len() + if has_host { HOST_CHECKS_MAX - 1 } else { 0 };
        if count > SERVICE_CHECKS_MAX { Err(ChecksError::Many { count }) } else { Ok(()) }
    }
}

/// `from` says where a check runs, and is no part of what it is.
fn take_from(options: &mut Options) -> Result<Vec<Side>, String> {
    let sides = options.take("from").into_iter().map(|text| Side::parse(&text));
    let advice = "invalid from; use a node's name or one label, such as from=zone=a";
    sides.collect::<Option<_>>().ok_or_else(|| advice.to_owned())
}

/// Labels say whose a check is, and are no part of what it is either.
fn take_labels(options: &mut Options) -> Result<Labels, String> {
    let mut labels = BTreeMap::new();
    for text in options.take("label") {
        let Some(Side::Label(key, value)) = Side::parse(&text) else {
            return Err("invalid label; use one KEY=VALUE each, such as label=team=dba".to_owned());
        };
        if labels.insert(key.clone(), value.clone()).is_some_and(|other| other != value) {
            return Err(format!("the label {key} has two values; keep one"));
        }
    }
    Labels::new(labels).map_err(|error| error.to_string())
}

/// The common options as they're published. All spellings must give one check, and the name is last.
fn common_options(options: &Options) -> Result<Vec<String>, String> {
    let every = options.read("every", "2s to 5m, such as every=30s", |value| {
        let interval =
            canary_core::parse_duration(value).filter(|of| CHECK_INTERVALS.contains(of))?;
        Some(format!("every={}s", interval.as_secs_f64().ceil()))
    })?;
    let mut all = Vec::from_iter(every);
    for (name, advice) in [
        ("judge", UP_ONLY),
        ("loss", "a share below 100%, such as loss=1%"),
        ("rtt", "a time of up to 60s, such as rtt=20ms"),
    ] {
        all.extend(options.read(name, advice, |value| {
            let option = format!("{name}={value}");
            (option == UP_ONLY || read_limits(&option).is_some()).then_some(option)
        })?);
    }
    let advice = "only letters, digits and the characters - _ . /, as in #name=printer-2";
    all.extend(options.read("name", advice, |name| {
        let mut signs = name.chars();
        let is_plain =
            signs.all(|sign| !sign.is_ascii() || sign.is_alphanumeric() || "-_./".contains(sign));
        is_plain.then(|| format!("name={name}"))
    })?);
    Ok(all)
}

/// Joins what a check measures and its common options. Every row has this text, so a long URL is cut.
fn published(identity: &str, options: &str) -> Result<ServiceCheck, String> {
    let separator = match (options, identity.contains('#')) {
        ("", _) => "",
        (_, true) => "&",
        (_, false) => "#",
    };
    let mut text = format!("{identity}{separator}{options}");
    if text.len() > SERVICE_CHECK_BYTES_MAX && identity.contains("://") {
        let kept = identity.char_indices().take_while(|(at, _)| *at < LONG_URL_KEPT);
        let kept: String = kept.map(|(_, sign)| sign).collect();
        text = format!("{kept}...{:08x}{separator}{options}", stable_hash(identity.bytes()) as u32);
    }
    text.parse().map_err(|error| format!("{error}"))
}
