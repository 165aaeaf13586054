//! The kinds of entry that consist of an address and options, and the properties of each.

use canary_alerts::RECEIVERS_MAX;
use canary_core::limits::MESH_FILE_CHECKS_MAX;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, receiver, receiver_name};
use canary_mesh_file::{Document, Entry};
use canary_net::Definition;
use canary_net::options::{OptionSpec, Options};
use canary_net::origin::OriginError;
use canary_node::CheckSetting;

use crate::flags::Key;
use crate::{parse, windows};

/// What an entry configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    Check,
    Receiver,
    Watchdog,
    /// Only in the mesh file.
    Maintenance,
}

impl Subject {
    pub(crate) const ALL: [Self; 4] =
        [Self::Check, Self::Receiver, Self::Watchdog, Self::Maintenance];

    /// The name of its tables.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Receiver => "receiver",
            Self::Watchdog => "watchdog",
            Self::Maintenance => "maintenance",
        }
    }

    /// The setting that has it in the one-line form.
    pub(crate) fn key(self) -> Option<Key> {
        match self {
            Self::Check => Some(Key::Check),
            Self::Receiver => Some(Key::AlertUrl),
            Self::Watchdog => Some(Key::WatchdogUrl),
            Self::Maintenance => None,
        }
    }

    /// The kind of entry that a setting lists.
    pub fn of(key: Key) -> Option<Self> {
        Self::ALL.into_iter().find(|of| of.key() == Some(key))
    }

    /// The entries of this kind in a mesh file.
    pub(crate) fn entries(self, document: &Document) -> &[Entry] {
        match self {
            Self::Check => &document.checks,
            Self::Receiver => &document.receivers,
            Self::Watchdog => document.watchdog.as_slice(),
            Self::Maintenance => &document.windows,
        }
    }

    /// How many of them a bot can hold.
    pub(crate) fn count_max(self) -> usize {
        match self {
            Self::Check => MESH_FILE_CHECKS_MAX,
            Self::Receiver => RECEIVERS_MAX,
            Self::Watchdog => 1,
            Self::Maintenance => windows::WINDOWS_MAX,
        }
    }

    /// How messages name an entry, such as `check shop`.
    pub(crate) fn label(self, entry: &Entry) -> String {
        format!("{} {}", self.name(), entry.title).trim_end().to_owned()
    }

    /// The key of a table that has the address.
    pub(crate) fn address_key(self) -> &'static str {
        match self {
            Self::Check => "target",
            Self::Receiver | Self::Watchdog => "url",
            Self::Maintenance => "every",
        }
    }

    pub(crate) fn options(self, address: &str) -> Vec<OptionSpec> {
        match self {
            Self::Check => CheckSetting::options_of(address),
            Self::Receiver => receiver::OPTIONS.to_vec(),
            Self::Watchdog => Watchdog::OPTIONS.to_vec(),
            Self::Maintenance => windows::OPTIONS.to_vec(),
        }
    }

    /// Verifies a definition, and returns its title.
    pub(crate) fn title(self, definition: &Definition) -> Result<String, String> {
        Ok(match self {
            Self::Check => parse::check(definition)?.check().title().to_owned(),
            Self::Receiver => {
                let receiver =
                    AlertReceiver::new(definition).map_err(|error| no_url(definition, &error))?;
                receiver_name(&receiver).unwrap_or_else(|| receiver.url().to_string())
            }
            Self::Watchdog => {
                Watchdog::new(definition).map_err(|error| no_url(definition, &error))?;
                String::new()
            }
            Self::Maintenance => definition.options().last("reason").unwrap_or_default().to_owned(),
        })
    }
}

fn no_url(definition: &Definition, error: &OriginError) -> String {
    match error {
        OriginError::UserInfo => format!("{error}; put the credentials in a token-file"),
        OriginError::Form => {
            format!("invalid URL: {}", parse::why_no_url(definition.address().reveal(), error))
        }
        OriginError::Mail => format!("invalid URL: {error}"),
    }
}

/// The part of an entry that the bots use.
pub(crate) fn definition(entry: &Entry) -> Definition {
    let mut options = Options::default();
    for name in entry.options.keys() {
        entry.option(name).for_each(|value| options.push(name, value));
    }
    Definition::new(entry.address.text.reveal(), options)
}
