//! Names, and the settings of a bot and of its API.

use super::*;

#[test]
fn a_program_can_configure_bots() {
    has_variants! { AlertProtocol: Alertmanager, Webhook }
    traits! { AlertProtocol: Copy, Debug, Eq }

    traits! { AlertReceiver: Clone, Debug }
    let _: fn(&str) -> Result<AlertReceiver, OriginError> = AlertReceiver::new;
    let _: fn(AlertReceiver, Live<Tokens>, Live<Set>) -> AlertReceiver = AlertReceiver::secured;
    let _: fn(&AlertReceiver) -> &Origin = AlertReceiver::url;
    let _: fn(&AlertReceiver) -> AlertProtocol = AlertReceiver::protocol;
    let _ = |alert_receiver: &AlertReceiver, mesh: &MeshName, node: &NodeName, version: &str| {
        task::<Result<Vec<String>, String>>(alert_receiver.test(mesh, node, version));
    };

    frozen_struct! { Config:
        mesh_name: MeshName, probe_interval: Duration, probe_timeout: Duration, probe_rate_max: f64,
        original_rate_max: f64, gossip_interval: Duration, gossip_fanout: u64, gossip_rate_max: u64,
        publish_interval: Duration, join_interval: Duration, retain_nodes: Duration,
        retain_samples: Duration,
    }
    traits! { Config: Clone, Debug, PartialEq, Default }
    let _: &[Setting] = Config::SETTINGS;
    let _: fn(&mut Config, &str, Value) = Config::set;
    let _: fn(&Config) -> Vec<ConfigError> = Config::problems;

    frozen_enum! { ConfigError:
        Duration { name: &'static str, value: Duration, min: &'static str, max: &'static str },
        Number { name: &'static str, value: f64, min: f64, max: f64 },
    }
    traits! { ConfigError: Clone, PartialEq, Error }
    let _: fn(&ConfigError) -> &'static str = ConfigError::name;
    let _: fn(&ConfigError) -> String = ConfigError::why;

    frozen_struct! { Content:
        metrics: Metrics, operators: Live<Tokens>, page: bool, pins: Vec<(NodeName, NodeName)>,
        pushes: Vec<Push>, alerts: Option<AlertReceiver>, history: HistoryConfig,
    }
    traits! { Content: Clone, Debug, Default }

    frozen_struct! { HistoryConfig: directory: Option<PathBuf>, bytes_max: u64 }
    traits! { HistoryConfig: Clone, Debug, Eq, Default }

    frozen_enum! { canary_core::Kind: Time, Number, Count }
    traits! { canary_core::Kind: Copy, Debug, Eq }

    frozen_enum! { LabelError: Many, Key, Value }
    traits! { LabelError: Clone, Eq, Error }

    traits! { Labels: Clone, Debug, Default, Eq, Display }
    let _: fn([(String, String); 1]) -> Result<Labels, LabelError> = Labels::new;
    let _ = |labels: &Labels| items::<(&str, &str)>(labels.iter());
    let _: fn(&Labels) -> bool = Labels::is_empty;
    let _: for<'a> fn(&'a Labels, &str) -> Option<&'a str> = Labels::value;

    traits! { MeshName: Clone, Debug, Default, Ord, Hash, FromStr<Err = MeshNameError>, Display }
    let _: fn(&MeshName) -> &str = MeshName::as_str;

    traits! { MeshNameError: Clone, Eq, Error }

    frozen_struct! { Metrics:
        level: MetricsLevel, nodes_shared: bool, legacy: bool, pairs_max: usize,
    }
    traits! { Metrics: Copy, Debug, Eq, Default }

    frozen_enum! { MetricsLevel: Off, Pairs, Histograms }
    traits! { MetricsLevel: Copy, Debug, Default, Ord }

    frozen_enum! { NameError: Empty, Long(usize), Characters }
    traits! { NameError: Clone, Eq, Error }

    traits! { NodeName: Clone, Debug, Ord, Hash, FromStr<Err = NameError>, Display }
    let _: fn(&NodeName) -> &str = NodeName::as_str;

    frozen_struct! { Push:
        protocol: PushProtocol, receiver: Origin, interval: Duration, credentials: Live<Tokens>,
        tls: Live<Set>,
    }
    traits! { Push: Clone, Debug }

    frozen_enum! { PushProtocol: RemoteWrite, Otlp }
    traits! { PushProtocol: Copy, Debug, Eq }
    let _: fn(PushProtocol) -> &'static str = PushProtocol::as_str;

    frozen_struct! { Setting:
        name: &'static str, kind: canary_core::Kind, default: &'static str,
        range: (&'static str, &'static str), help: &'static str,
    }
    traits! { Setting: Copy, Debug }

    traits! { Target: Clone, Debug, Ord, Hash, FromStr<Err = TargetError>, Display }
    let _: fn(&str, u16) -> Result<Target, TargetError> = Target::new;
    let _: fn() -> Target = Target::unknown;
    let _: fn(&Target) -> bool = Target::is_unknown;
    let _: fn(&Target) -> &str = Target::host;
    let _: fn(&Target) -> u16 = Target::port;

    frozen_enum! { TargetError: Scheme, PortMissing, Port, Host }
    traits! { TargetError: Clone, Eq, Error }

    frozen_enum! { Value: Time(Duration), Number(f64) }
    traits! { Value: Copy, Debug, PartialEq }
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    has_variants! { AlertProtocol: Discord, GoogleChat, Mattermost, Ntfy, PagerDuty, Slack, Teams }

    let _ = |receiver: &AlertReceiver| items::<&AlertReceiver>(receiver.all());
    let _: fn(AlertReceiver, AlertReceiver) -> AlertReceiver = AlertReceiver::and;
    let _: fn(&AlertReceiver, bool) -> Result<Vec<String>, String> = AlertReceiver::review;
}
