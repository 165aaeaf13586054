//! The options after the `#` of a check.

use std::time::Duration;

use canary_net::options::{OptionSpec, OptionValue};
use percent_encoding::percent_decode_str;

/// The default timeout, and the longest one. The next result must come before the last one is too old.
const TIMEOUT: Duration = Duration::from_secs(5);
const TIMEOUT_MAX: Duration = Duration::from_secs(20);

/// The option that [`Options::timeout`] reads.
pub(super) const TIMEOUT_OPTION: OptionSpec = OptionSpec::new(
    "timeout",
    OptionValue::Text,
    "How long an attempt may take, up to 20s. Default: 5s",
);
/// The option that [`Options::server_name`] reads.
pub(super) const SERVER_NAME: OptionSpec = OptionSpec::new(
    "server-name",
    OptionValue::Text,
    "Host name to ask for and verify, if it isn't the one in the target",
);

/// Names and percent-decoded values, in the order in which they were given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Options(Vec<(String, String)>);

impl Options {
    /// Reads a fragment that may have the `known` options.
    pub(super) fn parse(
        fragment: &str,
        known: &[OptionSpec],
        is_url: bool,
    ) -> Result<Self, String> {
        let mut options = Vec::new();
        for option in fragment.split(['&', '#']).filter(|option| !option.is_empty()) {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            let is_known = known.iter().any(|spec| spec.is_called(name));
            if !option.contains('=') {
                let start = option.split([':', ' ']).next().unwrap_or_default();
                if start != option && known.iter().any(|spec| spec.name == start) {
                    return Err(format!("the option {start} needs an =; use {start}=VALUE"));
                }
                // As in an address that was copied from a browser: `#/login`.
                if is_url && (options.is_empty() || option.starts_with('/')) {
                    options.extend((!is_known).then(|| (name.to_owned(), String::new())));
                    continue;
                }
                if !is_known && !options.is_empty() {
                    let why = "an option has no =; write & in a value as %26, and # as %23";
                    return Err(why.to_owned());
                }
            }
            if !is_known {
                return Err(canary_net::options::unknown(name, known));
            }
            if value.is_empty() {
                return Err(format!("the option {name} needs a value; use {name}=VALUE"));
            }
            let value = percent_decode_str(value).decode_utf8_lossy().into_owned();
            options.push((name.to_owned(), value));
        }
        Ok(Self(options))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.iter().filter(move |(given, _)| *given == name).map(|(_, value)| value)
    }

    /// Removes an option, and returns its values.
    pub(super) fn take(&mut self, name: &str) -> Vec<String> {
        self.0.extract_if(.., |(given, _)| given == name).map(|(_, value)| value).collect()
    }

    /// Reads the last value of an option. `advice` says which values are valid.
    pub(super) fn read<T>(
        &self,
        name: &str,
        advice: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.all(name).last() else { return Ok(None) };
        parse(value).map(Some).ok_or_else(|| format!("invalid {name}; use {advice}"))
    }

    pub(super) fn switch(&self, name: &str) -> Result<Option<bool>, String> {
        self.read(name, &format!("{name}=on or {name}=off"), |value| match value {
            "on" => Some(true),
            "off" => Some(false),
            _ => None,
        })
    }

    pub(super) fn timeout(&self) -> Result<Duration, String> {
        let given = self.read("timeout", "a duration of up to 20s, such as timeout=10s", |value| {
            canary_core::parse_duration(value)
                .filter(|time| !time.is_zero() && *time <= TIMEOUT_MAX)
        });
        Ok(given?.unwrap_or(TIMEOUT))
    }

    /// The host name that the certificate must have, if it isn't the one that the check connects to.
    pub(super) fn server_name(&self) -> Result<Option<String>, String> {
        self.read("server-name", "a host name, such as server-name=shop.example.net", |value| {
            Some(url::Host::parse(value).ok()?.to_string())
                .filter(|name| super::host::is_name(name))
        })
    }
}
