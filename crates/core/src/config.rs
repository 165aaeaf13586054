//! The settings of the core. One table defines their fields, defaults, ranges and help texts.

use std::time::Duration;

use crate::identity::MeshName;

/// The kind of value that a setting has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A time, such as `3s`.
    Time,
    /// A number, such as `50` or `0.5`.
    Number,
    /// A whole number.
    Count,
}

/// The description of one setting, for a command line.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Its name, in lower case with dashes.
    pub name: &'static str,
    /// The kind of its value.
    pub kind: Kind,
    /// Its default, in the form in which an operator writes it.
    pub default: &'static str,
    /// The smallest and the largest allowed value, in the same form.
    pub range: (&'static str, &'static str),
    /// One line of help.
    pub help: &'static str,
}

/// Why a [`Config`] is invalid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ConfigError {
    /// A duration is outside its range.
    #[error("{name}: {}", self.why())]
    Duration {
        /// The setting.
        name: &'static str,
        /// The given value.
        value: Duration,
        /// The smallest allowed value, as the table of settings spells it.
        min: &'static str,
        /// The largest allowed value.
        max: &'static str,
    },
    /// A number is outside its range.
    #[error("{name}: {}", self.why())]
    Number {
        /// The setting.
        name: &'static str,
        /// The given value.
        value: f64,
        /// The smallest allowed value.
        min: f64,
        /// The largest allowed value.
        max: f64,
    },
}

impl ConfigError {
    /// The setting that is outside its range.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Duration { name, .. } | Self::Number { name, .. } => name,
        }
    }

    /// The problem and how to fix it, without the name of the setting.
    pub fn why(&self) -> String {
        match self {
            Self::Duration { value, min, max, .. } => {
                format!("{} is out of range; use a value from {min} to {max}", spelled(*value))
            }
            Self::Number { value, min, max, .. } => {
                format!("{value} is out of range; use a value from {min} to {max}")
            }
        }
    }
}

/// A value of a setting, of its [`Kind`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value {
    /// The value of a [`Kind::Time`].
    Time(Duration),
    /// The value of a [`Kind::Number`] or a [`Kind::Count`].
    Number(f64),
}

/// Parses a number of the table.
const fn number(text: &str) -> f64 {
    let (bytes, mut at, mut value, mut unit) = (text.as_bytes(), 0, 0.0, 1.0);
    let mut is_fraction = false;
    while at < bytes.len() {
        match bytes[at] {
            digit @ b'0'..=b'9' => {
                value = value * 10.0 + (digit - b'0') as f64;
                unit *= if is_fraction { 10.0 } else { 1.0 };
            }
            b'.' => is_fraction = true,
            b'_' => {}
            _ => panic!("a number of the table of settings has digits and a point"),
        }
        at += 1;
    }
    value / unit
}

/// Parses a time of the table: a whole number, followed by `ms`, `s` or `h`.
const fn time(text: &str) -> Duration {
    let (bytes, mut at, mut value) = (text.as_bytes(), 0, 0);
    while bytes[at].is_ascii_digit() {
        value = value * 10 + (bytes[at] - b'0') as u64;
        at += 1;
    }
    match (bytes.len() - at, bytes[at]) {
        (2, b'm') => Duration::from_millis(value),
        (1, b's') => Duration::from_secs(value),
        (1, b'h') => Duration::from_secs(value * 3600),
        _ => panic!("a time of the table of settings is in ms, s or h"),
    }
}

/// A time as an operator would write it.
fn spelled(value: Duration) -> String {
    if value.subsec_nanos() == 0 { format!("{}s", value.as_secs()) } else { format!("{value:?}") }
}

fn in_time(
    name: &'static str,
    value: Duration,
    min: &'static str,
    max: &'static str,
) -> Option<ConfigError> {
    (!(time(min)..=time(max)).contains(&value)).then_some(ConfigError::Duration {
        name,
        value,
        min,
        max,
    })
}

fn in_number(name: &'static str, value: f64, min: &str, max: &str) -> Option<ConfigError> {
    let (min, max) = (number(min), number(max));
    (!(min..=max).contains(&value)).then_some(ConfigError::Number { name, value, min, max })
}

/// The code that differs between the kinds of settings.
macro_rules! by_kind {
    (type Time) => {
        Duration
    };
    (type Number) => {
        f64
    };
    (type Count) => {
        u64
    };
    (read Time $text:literal) => {
        time($text)
    };
    (read Number $text:literal) => {
        number($text)
    };
    (read Count $text:literal) => {
        number($text) as u64
    };
    (check Time $name:literal $value:expr, $min:literal $max:literal) => {
        in_time($name, $value, $min, $max)
    };
    (check Number $name:literal $value:expr, $min:literal $max:literal) => {
        in_number($name, $value, $min, $max)
    };
    (check Count $name:literal $value:expr, $min:literal $max:literal) => {
        in_number($name, $value as f64, $min, $max)
    };
    (set Time $field:expr, $value:expr) => {
        if let Value::Time(value) = $value {
            $field = value
        }
    };
    (set Number $field:expr, $value:expr) => {
        if let Value::Number(value) = $value {
            $field = value
        }
    };
    (set Count $field:expr, $value:expr) => {
        if let Value::Number(value) = $value {
            $field = value as u64
        }
    };
}

macro_rules! settings {
    ($($(#[$doc:meta])* $field:ident: $kind:ident, $name:literal = $default:literal in $min:literal..=$max:literal, $help:literal;)*) => {
        /// Intervals, rates and retention of one bot. The defaults suit 3 to 2,000 hosts.
        #[derive(Clone, Debug, PartialEq)]
        pub struct Config {
            /// The mesh that this bot belongs to. It never joins bots of another mesh.
            pub mesh_name: MeshName,
            $($(#[$doc])* pub $field: by_kind!(type $kind),)*
            /// Makes callers end a literal with `..Default::default()`, so that fields can be added.
            #[doc(hidden)]
            pub _non_exhaustive: (),
        }

        impl Default for Config {
            fn default() -> Self {
                Self {
                    mesh_name: MeshName::default(),
                    $($field: by_kind!(read $kind $default),)*
                    _non_exhaustive: (),
                }
            }
        }

        impl Config {
            /// All settings but the name of the mesh, in the order of a help text.
            pub const SETTINGS: &[Setting] =
                &[$(Setting { name: $name, kind: Kind::$kind, default: $default, range: ($min, $max), help: $help },)*];

            /// Sets the setting with this name; a value of another kind, or for another name,
            /// changes nothing.
            pub fn set(&mut self, name: &str, value: Value) {
                match name {
                    $($name => by_kind!(set $kind self.$field, value),)*
                    _ => {}
                }
            }

            /// All invalid settings at once. Empty if the configuration is valid.
            pub fn problems(&self) -> Vec<ConfigError> {
                [$(by_kind!(check $kind $name self.$field, $min $max),)*].into_iter().flatten().collect()
            }
        }
    };
}

settings! {
    /// How often each pair is measured while the budget allows it. Shorter finds faults sooner and
    /// costs probes.
    probe_interval: Time, "probe-interval" = "3s" in "100ms"..="24h", "How often to probe each path. The rate limit can lengthen this interval. A healthy mesh of more than 50 nodes also probes less often, unless you set this or the rate limit";
    /// No probe outlives this, and no reported latency is above it.
    probe_timeout: Time, "probe-timeout" = "3s" in "100ms"..="60s", "How long to wait for a response before a probe counts as failed";
    /// Probes per second of this bot, at most. It bounds the cost in a large mesh by stretching the
    /// pair interval, which is shown.
    probe_rate_max: Number, "probe-rate-max" = "50" in "0.1"..="10000", "Maximum number of probes per second. In a large mesh, the bot probes each path less often to stay within this limit";
    /// Probes per second that all bots together send to one old (Go) bot, for which each probe is
    /// expensive. The core gets this limit through [`OutsideGossip`](crate::OutsideGossip).
    original_rate_max: Number, "original-rate-max" = "5" in "0.1"..="10000", "Maximum number of probes per second that all new bots together send to one old (Go) bot";
    /// Every interval this bot exchanges digests with `gossip_fanout` others.
    gossip_interval: Time, "gossip-interval" = "1s" in "100ms"..="60s", "How often to exchange gossip digests with other nodes";
    /// Exchanges per gossip interval.
    gossip_fanout: Count, "gossip-fanout" = "2" in "1"..="16", "Number of nodes to exchange digests with in each gossip interval. A medium-sized mesh uses half as many while it is healthy";
    /// Bytes per second that gossip may send. It stretches the publish interval, which is shown.
    gossip_rate_max: Count, "gossip-rate-max" = "256000" in "10000"..="1000000000", "Maximum number of bytes per second that gossip sends";
    /// How often the whole own row is published; changes of state travel at once.
    publish_interval: Time, "publish-interval" = "10s" in "1s"..="24h", "How often to publish all of this bot's samples. State changes are published immediately";
    /// Longest pause between two attempts to join at a target that is not busy, in a small mesh.
    join_interval: Time, "join-interval" = "3s" in "100ms"..="600s", "Maximum time between attempts to join the mesh through a join target. The bot waits longer if the target is busy, or if the mesh has more than 60 nodes";
    /// How long a dead node is expected to come back. Friday's outage must not be forgotten on
    /// Saturday.
    retain_nodes: Time, "retain-nodes" = "168h" in "60s"..="8784h", "How long a dead node's incident stays open, and how long the bot keeps trying to reach it. Use `canary-bot forget` to remove the node sooner";
    /// How long a row is kept without news of it.
    retain_samples: Time, "retain-samples" = "24h" in "60s"..="8784h", "How long to keep a node's samples after its last update. Samples from dead nodes are not listed";
}
