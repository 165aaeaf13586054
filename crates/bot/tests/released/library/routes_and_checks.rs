//! Traces of routes, and checks of services.

use super::*;

#[test]
fn a_program_can_read_routes_and_checks() {
    traits! { CheckId: Copy, Debug, Ord, Hash }

    has_variants! { CheckKind: Gateway, NameServer, ApiServer, Dns, Tcp, Closed, Http, Other }
    traits! { CheckKind: Copy, Debug, Ord, Hash }
    let _: fn(CheckKind) -> &'static str = CheckKind::as_str;

    frozen_struct! { CheckResult:
        check: ServiceCheck, state: CheckState, since: Time, at: Time, status: Option<u16>,
        expires: Option<Wall>, has_recovered: bool,
    }
    traits! { CheckResult: Clone, Debug, Eq }

    frozen_enum! { CheckState: Unmeasured, Ok(Option<Duration>), Failed(Failure) }
    traits! { CheckState: Copy, Debug, Default, Eq }
    let _: fn(CheckState) -> bool = CheckState::is_failed;

    traits! { CheckTextError: Copy, Eq, Error }

    frozen_struct! { CheckedBy: results: Vec<(Arc<Record>, CheckResult)>, others: Vec<Arc<Record>> }
    traits! { CheckedBy: Clone, Debug, Default }

    frozen_struct! { DatedTrace: target: NodeName, age: Duration, trace: Trace }
    traits! { DatedTrace: Clone, Debug, Eq }

    frozen_struct! { FailingPorts: place: usize, lasting: Duration, share: PortShare }
    traits! { FailingPorts: Clone, Debug, Eq }

    frozen_struct! { Flow: source_port: u16, target: SocketAddr }
    traits! { Flow: Copy, Debug, Eq }

    frozen_struct! { Hop: address: IpAddr, rtt: Duration }
    traits! { Hop: Copy, Debug, Eq }

    frozen_struct! { HostChecks: results: Vec<CheckResult>, others: Vec<CheckId> }
    traits! { HostChecks: Clone, Debug, Default, Eq }

    frozen_enum! { NoTrace: Off, Unsupported, Busy, UnknownTarget, Failed(String) }
    traits! { NoTrace: Clone, Eq, Error }
    let _: fn(&NoTrace) -> (u32, &str) = NoTrace::code;
    let _: fn(u32, String) -> NoTrace = NoTrace::from_code;

    frozen_struct! { PortShare: tried: u8, failed: u8 }
    traits! { PortShare: Copy, Debug, Eq }

    frozen_struct! { Route: now: DatedTrace, before: Option<DatedTrace> }
    traits! { Route: Clone, Debug, Eq }

    traits! { ServiceCheck: Clone, Debug, Ord, Hash, FromStr<Err = CheckTextError>, Display }
    let _: fn(&ServiceCheck) -> &str = ServiceCheck::as_str;
    let _: fn(&ServiceCheck) -> CheckKind = ServiceCheck::kind;
    let _: fn(&ServiceCheck) -> &str = ServiceCheck::service;
    let _: fn(&ServiceCheck) -> &str = ServiceCheck::host;
    let _: fn(&ServiceCheck) -> bool = ServiceCheck::is_of_one_host;
    let _: fn(&ServiceCheck) -> CheckId = ServiceCheck::id;

    frozen_struct! { Trace:
        flow: Flow, is_of_failure: bool, others_work: bool, hops: Vec<Option<Hop>>, end: TraceEnd,
    }
    traits! { Trace: Clone, Debug, Eq }
    let _: fn(&Trace) -> bool = Trace::has_arrived;
    let _: fn(&Trace) -> Option<IpAddr> = Trace::last_router;
    let _: fn(&Trace) -> usize = Trace::answered_hops;
    let _: fn(&Trace) -> Vec<u8> = Trace::pack;
    let _: fn(&[u8]) -> Option<Trace> = Trace::unpack;

    frozen_enum! { TraceEnd: Reached, Refused, Rejected(IpAddr), Unreachable(IpAddr), Loop, Silent }
    traits! { TraceEnd: Copy, Debug, Eq }
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    has_variants! { CheckKind: DnsPod, KubeProxy, Node, NodePort, Ping, Service }

    frozen_struct! { CheckNote:
        address: Option<IpAddr>, lifetime: Option<Duration>, reason: Option<String>,
    }
    traits! { CheckNote: Clone, Debug, Default, Eq }

    let _: fn(&ServiceCheck, &str) -> bool = ServiceCheck::is_called;
    let _: fn(&ServiceCheck) -> bool = ServiceCheck::is_of_cluster;
    let _: fn(&ServiceCheck) -> Option<&str> = ServiceCheck::name;
    let _: fn(&ServiceCheck) -> Option<NodeName> = ServiceCheck::node;
    let _: fn(&ServiceCheck) -> &str = ServiceCheck::title;
    let _: fn(&ServiceCheck) -> &str = ServiceCheck::without_name;

    let _: fn(&Check) -> Result<Vec<String>, String> = Check::review;

    traits! { CheckSetting:
        Clone, Debug, Display, Eq, From<Check>, FromStr<Err = CheckSettingError>,
    }
    let _: fn(&CheckSetting) -> Option<&Check> = CheckSetting::check;
    let _: fn(&CheckSetting) -> bool = CheckSetting::is_ping;
    let _: fn(&[CheckSetting]) -> Result<(), ChecksError> = CheckSetting::verify_all;

    has_variants! { CheckSettingError: Check(CheckError), Host, Name, Option, Size }
    traits! { CheckSettingError: Clone, Eq, Error, From<CheckError> }
}
