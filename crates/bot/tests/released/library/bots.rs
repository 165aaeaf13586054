//! Starting a bot, and asking it.

use super::*;

#[test]
fn a_program_can_run_bots() {
    let _: &str = canary_bot::VERSION;
    let _ = |reader: Reader,
             listener: TcpListener,
             guard: Guard,
             content: Content,
             stop: CancellationToken| {
        task::<()>(canary_bot::serve_api(reader, listener, guard, content, stop));
    };
    let _ = |bot: &Bot, count: usize| {
        task(bot.wait_for(move |mesh: &Snapshot| mesh.members.len() == count));
    };

    traits! { Bot: Debug }
    let _: fn(NodeName) -> Builder = Bot::builder;
    let _: fn(&Bot) -> SocketAddr = Bot::address;
    let _: fn(&Bot) -> Arc<Snapshot> = Bot::snapshot;
    let _: fn(&Bot) -> watch::Receiver<Arc<Snapshot>> = Bot::watch;
    let _ =
        |bot: &Bot, done: fn(&Snapshot) -> bool| task::<Option<Arc<Snapshot>>>(bot.wait_for(done));
    let _: fn(&Bot) -> Reader = Bot::reader;
    let _ = |bot: &mut Bot| task::<End>(bot.ended());
    let _ = |bot: Bot| task::<End>(bot.leave());

    traits! { Builder: Clone, Debug }
    let _: fn(Builder, SocketAddr) -> Builder = Builder::listen;
    let _: fn(Builder, Target) -> Builder = Builder::target;
    let _: fn(Builder, &str) -> Builder = Builder::host;
    let _: fn(Builder, Labels) -> Builder = Builder::labels;
    let _: fn(Builder, Seed) -> Builder = Builder::seed;
    let _: fn(Builder, bool) -> Builder = Builder::names_decide;
    let _: fn(Builder, bool) -> Builder = Builder::restores;
    let _: fn(Builder, bool) -> Builder = Builder::routes;
    let _: fn(Builder, Config) -> Builder = Builder::config;
    let _: fn(Builder, Guard) -> Builder = Builder::guard;
    let _: fn(Builder, Protocol) -> Builder = Builder::protocol;
    let _: fn(Builder, Vec<Check>, Live<Set>) -> Builder = Builder::checks;
    let _ = |builder: Builder| task::<Result<Bot, StartError>>(builder.start());
    let _ = |builder: Builder, targets: &[Target], failures_max: usize| {
        task::<Result<Vec<WayBack>, StartError>>(builder.ways_back(targets, failures_max));
    };

    frozen_enum! { Check: Host, Dns(String), Tcp(Target), Closed(Target), Http(Box<Origin>) }
    traits! { Check: Clone, Debug, Eq, FromStr<Err = CheckError> }
    let _: fn(&Check) -> bool = Check::is_secure;
    let _: fn(&[Check]) -> Result<(), ChecksError> = Check::verify_all;

    frozen_enum! { CheckError:
        Form, Name, Target(TargetError), Url(OriginError), Text(CheckTextError),
        Forbidden(Forbidden),
    }
    traits! { CheckError: Clone, Eq, Error }

    frozen_enum! { ChecksError: Many { count: usize }, Alike(String) }
    traits! { ChecksError: Clone, Eq, Error }

    frozen_enum! { DescribeError: OldBot(NodeName), Busy, Unanswered(NodeName, String) }
    traits! { DescribeError: Clone, Eq, Error }

    frozen_struct! { Described: detail: Detail, age: Duration }
    traits! { Described: Clone, Debug, PartialEq }

    frozen_enum! { Direction: In, Out }
    traits! { Direction: Copy, Debug, Eq }
    let _: [Direction; 2] = Direction::ALL;
    let _: fn(Direction) -> &'static str = Direction::as_str;

    frozen_enum! { End: Left, NameTaken(Arc<Record>), Failed }
    traits! { End: Clone, Debug }

    frozen_enum! { Forbidden: Metadata, Loopback, NoHost }
    traits! { Forbidden: Copy, Eq, Error }

    frozen_enum! { canary_node::Kind:
        Probe, Identify, Join, Exchange, IndirectProbe, Describe, History, Route,
    }
    traits! { canary_node::Kind: Copy, Debug, Eq }
    let _: [canary_node::Kind; 8] = canary_node::Kind::ALL;
    let _: fn(canary_node::Kind) -> &'static str = canary_node::Kind::as_str;

    frozen_struct! { Mark: node: NodeName, text: String, age: Duration }
    traits! { Mark: Clone, Debug, Eq }

    has_fields! { NodeStats: traffic: Arc<Traffic>, port: Arc<Stats> }
    traits! { NodeStats: Clone, Debug }
    let _: fn(&NodeStats) -> Vec<(String, u64)> = NodeStats::by_reason;

    frozen_enum! { Protocol: Auto, V1, V2 }
    traits! { Protocol: Copy, Debug, Default, Eq, FromStr<Err = &'static str> }

    traits! { Reader: Clone, Debug }
    let _: fn(&Reader) -> Arc<Snapshot> = Reader::snapshot;
    let _: fn(&Reader) -> Duration = Reader::snapshot_age;
    let _ = |reader: &Reader, source: &MemberView, target: &NodeName| {
        task::<Result<Described, DescribeError>>(reader.describe(source, target));
    };
    let _: fn(&Reader) -> bool = Reader::is_over;
    let _: fn(&Reader, Arc<dyn Historian>) = Reader::answer_from;
    let _ = |reader: &Reader, member: &MemberView, request: Recall| {
        task::<Result<Vec<u8>, RecallError>>(reader.recall(member, request));
    };
    let _ = |reader: &Reader, member: &MemberView, mark: Mark| {
        task::<Result<(), RecallError>>(reader.mark(member, mark));
    };
    let _ = |reader: &Reader, source: NodeName, target: NodeName| {
        task::<Result<Route, NoTrace>>(reader.route(source, target));
    };
    let _ = |reader: &Reader, name: NodeName, by: String| {
        task::<Result<(), NotRemoved>>(reader.remove(name, by));
    };
    let _: fn(&Reader, MemberList) = Reader::restore;
    let _: fn(&Reader, SentAlerts) -> bool = Reader::publish_sent_alerts;
    let _: fn(&Reader) -> &NodeStats = Reader::stats;

    frozen_struct! { Recall:
        source: NodeName, target: Option<NodeName>, minutes: (u32, u32), now: Wall, notes: bool,
    }
    traits! { Recall: Clone, Debug, Eq }

    frozen_enum! { RecallError: None(NodeName), Unanswered(NodeName, String) }
    traits! { RecallError: Clone, Eq, Error }

    frozen_enum! { Seed: Fixed(Target), Dns(Target) }
    traits! { Seed: Clone, Debug, Eq, FromStr<Err = TargetError>, Display }

    frozen_enum! { StartError:
        Config(Vec<ConfigError>), Listen { address: SocketAddr, source: io::Error },
        Target { address: SocketAddr, source: TargetError }, Random(_),
    }
    traits! { StartError: Error }

    traits! { Traffic: Debug, Default }
    let _: fn(&Traffic, canary_node::Kind, Direction) -> u64 = Traffic::messages;
    let _: fn(&Traffic, canary_node::Kind, Direction) -> u64 = Traffic::bytes;

    frozen_enum! { WayBack:
        Works, Fails(String), Refused(String), OtherMesh(MeshName), NameTaken(Target),
    }
    traits! { WayBack: Clone, Debug, Eq }
}

#[test]
fn a_program_can_answer_from_its_own_history() {
    #[derive(Debug)]
    struct Empty;

    impl Historian for Empty {
        fn recall(&self, _: Recall) -> Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send>> {
            Box::pin(std::future::ready(None))
        }

        fn mark(&self, _: Mark) -> bool {
            false
        }
    }

    let _: Arc<dyn Historian> = Arc::new(Empty);
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    let _: fn(Builder, Vec<CheckSetting>, Live<Set>) -> Builder = Builder::check_settings;
    let _: fn(Builder, Vec<ServiceCheck>) -> Builder = Builder::checks_worked;
    let _: fn(Builder, bool) -> Builder = Builder::fixed_rate;
    let _: fn(Builder, watch::Receiver<Platform>) -> Builder = Builder::platform;
    let _: fn(Builder, bool) -> Builder = Builder::pulse;
    let _: fn(Builder, bool) -> Builder = Builder::remove_unlisted;
    let _: fn(Builder, Rules) -> Builder = Builder::rules;
    let _: fn(Builder, bool) -> Builder = Builder::same_seeds;
    let _ = |builder: Builder, networks: &[(&str, IpAddr)]| {
        task::<Result<(Bot, Vec<Bot>), StartError>>(builder.start_with_networks(networks));
    };
    let _: fn(Builder, bool) -> Builder = Builder::wait_for_stored_members;

    let _: fn(&Reader, Vec<Arc<Record>>, &Labels) = Reader::call_roll;
    let _: fn(&Reader, RowEntry, bool) -> bool = Reader::publish_entry;
    let _: fn(&Reader) = Reader::test_idle_timeout;

    let _: fn(&RefusedClients, IpAddr, RefusedFor) = RefusedClients::record;

    traits! { Meter: Debug, Default }
    let _: fn(&Meter) -> u64 = Meter::between_zones;
    let _: fn(&Meter) -> Duration = Meter::elapsed;
    let _: fn(&Meter) -> u64 = Meter::within_zone;

    let _: fn(&NodeStats) -> &Meter = NodeStats::meter;
}
