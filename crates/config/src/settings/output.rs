//! Settings for output: metrics, the page, and the log.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use canary_api::{Content, HistoryConfig, Metrics, MetricsLevel};
use canary_core::NodeName;
use canary_delivery::push::PushProtocol;
use canary_net::origin::{Origin, OriginError};
use canary_net::tls::{Material, Materials, Mode};

use super::{Destination, LogSettings, Parser};
use crate::certificate_expiry;
use crate::flags::Key;
use crate::parse::{self, time};
use crate::sources;
use crate::tokens::{Purpose, TokenSource};

/// The default size of a history on disk: weeks of 200 hosts.
pub(super) const HISTORY_DISK_BYTES: u64 = 256_000_000;
/// A smaller history would have only minutes of a large mesh.
const HISTORY_BYTES_MIN: u64 = 1_000_000;

impl Parser<'_> {
    pub(super) fn content(&mut self) -> Content {
        let (level, nodes_shared) = self.choice(Key::MetricsLevel, |value| match value {
            "minimal" => Some((MetricsLevel::Off, true)),
            "off" => Some((MetricsLevel::Off, false)),
            "pairs" => Some((MetricsLevel::Pairs, false)),
            "histograms" => Some((MetricsLevel::Histograms, false)),
            _ => None,
        });
        let legacy = self.choice(Key::MetricsLegacy, on_or_off);
        let page = self.choice(Key::Ui, on_or_off);
        let pairs_max = self.value(Key::MetricsPairsMax, |value| {
            parse::whole::<u32>(value).ok_or("use a whole number")
        });
        let metrics = Metrics { level, nodes_shared, legacy, pairs_max: pairs_max as usize };
        let pins = self.each(Key::MetricsPin, "use two node names, as in SOURCE/TARGET", |value| {
            let (source, target) =
                value.split_once('/').ok_or_else(|| "the / is missing".to_owned())?;
            let name = |text: &str| text.parse::<NodeName>().map_err(|error| error.to_string());
            Ok::<_, String>((name(source)?, name(target)?))
        });
        let history = self.history();
        Content { metrics, page, pins, history, ..Content::default() }
    }

    pub(super) fn routes(&mut self) -> bool {
        self.choice(Key::Routes, on_or_off)
    }

    pub(super) fn pulse(&mut self) -> bool {
        self.choice(Key::Pulse, on_or_off)
    }

    fn history(&mut self) -> HistoryConfig {
        let given = self.one(Key::DataDir, |path| match path.to_ascii_lowercase().as_str() {
            "false" | "true" | "off" | "no" | "null" => {
                Err("use a directory path, or remove the setting")
            }
            _ => Ok(PathBuf::from(path)),
        });
        // Systemd creates this directory for the service and names it in a variable.
        let of_service =
            || std::env::var("STATE_DIRECTORY").ok()?.split(':').next().map(Into::into);
        let directory =
            given.or_else(of_service).filter(|path: &PathBuf| !path.as_os_str().is_empty());
        let normal = match directory {
            Some(_) => HISTORY_DISK_BYTES,
            None => HistoryConfig::default().bytes_max,
        };
        let bytes_max = self.one(Key::HistorySize, |value| match parse::size(value) {
            Some(bytes) if bytes >= HISTORY_BYTES_MIN => Ok(bytes),
            Some(_) => Err("the minimum is 1MB"),
            None => Err("use a size such as 500MB or 2GiB"),
        });
        HistoryConfig {
            directory,
            bytes_max: bytes_max.unwrap_or(normal),
            ..HistoryConfig::default()
        }
    }

    /// The receivers of metrics.
    pub(super) fn destinations(&mut self) -> Vec<Destination> {
        const INTERVALS: RangeInclusive<Duration> =
            Duration::from_secs(1)..=Duration::from_secs(3600);
        let interval = self.value(Key::PushInterval, |value| match time(value) {
            Ok(interval) if INTERVALS.contains(&interval) => Ok(interval),
            Ok(_) => Err("must be between 1s and 1h".to_owned()),
            Err(error) => Err(error),
        });
        let mut destinations = Vec::new();
        for (protocol, url, file, normal) in [
            (
                PushProtocol::RemoteWrite,
                Key::RemoteWriteUrl,
                Key::RemoteWriteTokenFile,
                "/api/v1/write",
            ),
            (PushProtocol::Otlp, Key::OtlpUrl, Key::OtlpTokenFile, "/v1/metrics"),
        ] {
            let credentials = self.receiver_credentials(url, file);
            let Some((given, value)) = self.given(url) else { continue };
            match value.parse::<Origin>() {
                Ok(origin) => {
                    if origin.path().split('?').next() == Some("/") {
                        self.warnings.push(format!(
                            "{}: the URL has no path; most receivers expect {normal}",
                            given.origin
                        ));
                    }
                    self.warn_of_plain_text(file, &credentials, &origin);
                    destinations.push(Destination { protocol, origin, interval, credentials });
                }
                Err(error) => self.no_url(&given.origin, &value, &error, file),
            }
        }
        destinations
    }

    /// The credentials in `file` for the server at the setting `url`.
    pub(super) fn receiver_credentials(&mut self, url: Key, file: Key) -> TokenSource {
        let Some((given, path)) = self.given(file) else { return TokenSource::default() };
        let credentials = TokenSource {
            file: Some(path.into()),
            purpose: Purpose::Receiver,
            ..TokenSource::default()
        };
        if self.sources.get(url).is_none_or(|given| given.values.is_empty()) {
            self.problem(&given, format!("this has no effect without --{url}"));
        }
        match credentials.read() {
            Ok(loaded) => {
                self.warnings.extend(loaded.warnings);
                credentials
            }
            Err(error) => {
                self.problem(&given, error);
                TokenSource::default()
            }
        }
    }

    pub(super) fn warn_of_plain_text(
        &mut self,
        file: Key,
        credentials: &TokenSource,
        origin: &Origin,
    ) {
        if credentials.file.is_some() && origin.scheme() == "http" {
            self.warnings.push(format!(
                "--{file}: the credentials are sent to {origin} in plain text; use https"
            ));
        }
    }

    /// Reports a text that is no URL. It may contain a key, so the message does not repeat it.
    pub(super) fn no_url(
        &mut self,
        origin: &sources::Origin,
        value: &str,
        error: &OriginError,
        file: Key,
    ) {
        let why = match error {
            OriginError::UserInfo => format!("{error}; pass the credentials with --{file}"),
            OriginError::Form => format!("invalid URL: {}", parse::why_no_url(value, error)),
            OriginError::Mail => format!("invalid URL: {error}"),
        };
        self.problem_at(origin, why);
    }

    /// The authorities to trust at the receivers of metrics and alerts, and at checked URLs. They are
    /// only needed if a URL has `https`.
    pub(super) fn push_trust(&mut self, is_needed: bool) -> Materials {
        let paths = self.sources.get(Key::PushCaCertPath).cloned();
        let ca = paths
            .iter()
            .flat_map(|given| &given.values)
            .map(|path| Material::File(path.into()))
            .collect();
        let trust = Materials { mode: Mode::Edge, ca, ..Materials::default() };
        match (paths, is_needed) {
            (Some(given), _) if given.values.is_empty() => {
                self.problem(&given, "the path is empty; specify a file or remove the setting");
            }
            // The checks and receivers of a file can change at any time.
            (Some(_), false) if self.may_gain_entries() => {
                if let Err(error) = trust.load() {
                    self.unusable(&error);
                }
            }
            (Some(given), false) => {
                self.problem(
                    &given,
                    "no receiver or service check uses https; remove this setting or use an \
                     https URL",
                );
            }
            (_, false) => return Materials::default(),
            (_, true) => match trust.load() {
                Ok(set) => self.warnings.extend(certificate_expiry::warnings(&set)),
                Err(error) => self.unusable(&error),
            },
        }
        trust
    }

    fn may_gain_entries(&self) -> bool {
        self.sources.get(Key::AdminPublicKey).or(self.sources.get(Key::Config)).is_some()
            || self.sources.is_set_up
    }

    pub(super) fn log(&mut self) -> LogSettings {
        let is_level_given = self.sources.get(Key::LogLevel).is_some();
        let level = self.choice(Key::LogLevel, |value| value.parse().ok());
        let json = self.choice(Key::LogFormat, |value| match value {
            "text" => Some(false),
            "json" => Some(true),
            _ => None,
        });
        let debug = self.switch(Key::Debug);
        let libraries = self.switch(Key::DebugGrpc);
        let is_raised = !is_level_given && (debug || libraries);
        let level = if is_raised { tracing::Level::DEBUG } else { level };
        LogSettings { level, json, libraries }
    }
}

fn on_or_off(text: &str) -> Option<bool> {
    match text {
        "on" => Some(true),
        "off" => Some(false),
        _ => None,
    }
}
