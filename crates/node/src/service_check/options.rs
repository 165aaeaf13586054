//! Verifies the options of a check, and reads those that several kinds have.

use std::time::Duration;

use canary_net::options::{self, OptionSpec, OptionValue};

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

/// Options that the check's kind takes, each with a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Options(options::Options);

impl Options {
    /// Refuses options that aren't among the `known` ones.
    pub(super) fn new(
        given: &options::Options,
        known: &[OptionSpec],
        is_url: bool,
    ) -> Result<Self, String> {
        let mut all = options::Options::default();
        for (name, value) in given.written() {
            let is_known = known.iter().any(|spec| spec.is_called(name));
            if value.is_none() {
                let start = name.split([':', ' ']).next().unwrap_or_default();
                if start != name && known.iter().any(|spec| spec.name == start) {
                    return Err(format!("the option {start} needs an =; use {start}=VALUE"));
                }
                let is_first = all.iter().next().is_none();
                // As in an address that was copied from a browser: `#/login`.
                if is_url && (is_first || name.starts_with('/')) {
                    if !is_known {
                        all.push_bare(name);
                    }
                    continue;
                }
                if !is_known && !is_first {
                    let why = "an option has no =; write & in a value as %26, and # as %23";
                    return Err(why.to_owned());
                }
            }
            if !is_known {
                return Err(options::unknown(name, known));
            }
            let Some(value) = value.filter(|value| !value.is_empty()) else {
                return Err(format!("the option {name} needs a value; use {name}=VALUE"));
            };
            all.push(name, value);
        }
        Ok(Self(all))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter()
    }

    pub(super) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.all(name)
    }

    /// Removes an option, and returns its values.
    pub(super) fn take(&mut self, name: &str) -> Vec<String> {
        self.0.take(name)
    }

    /// Reads the last value of an option. `advice` says which values are valid.
    pub(super) fn read<T>(
        &self,
        name: &str,
        advice: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.0.last(name) else { return Ok(None) };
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
