//! The measurements of one pair.

use super::*;

#[test]
fn a_program_can_read_pairs() {
    frozen_enum! { Attempt: Ok(Timing), Failed(Failure) }
    traits! { Attempt: Copy, Debug, Eq }

    frozen_struct! { BothEnds:
        handshake_retransmissions: u32, peer_retransmissions: u32, transit_micros: u32,
    }
    traits! { BothEnds: Copy, Debug, Default, Eq }

    frozen_struct! { Delay: to_target_micros: u32, to_source_micros: u32 }
    traits! { Delay: Copy, Debug, Eq }
    let _: fn(Delay) -> Duration = Delay::to_target;
    let _: fn(Delay) -> Duration = Delay::to_source;

    frozen_struct! { Detail:
        latest: Option<Timing>, failing_for: Option<Duration>, last_success: Option<Wall>,
        successes: u64, failures: [u64; 10], segments: u64, retransmissions: u64, lost: Lost,
    }
    traits! { Detail: Clone, Debug, Default, PartialEq }

    frozen_enum! { Failure:
        Dns, Refused, Unreachable, Timeout, Tls, Reset, Protocol, Auth, Identity, Local, Other,
    }
    traits! { Failure: Copy, Debug, Ord, Hash }
    let _: [Failure; 10] = Failure::ALL;
    let _: fn(Failure) -> bool = Failure::is_answer;
    let _: fn(Failure) -> bool = Failure::is_refusal;
    let _: fn(Failure) -> bool = Failure::is_silence;
    let _: fn(Failure) -> u8 = Failure::code;
    let _: fn(u32) -> Failure = Failure::from_code;
    let _: fn(Failure) -> &'static str = Failure::as_str;

    frozen_struct! { Histogram: buckets: [u64; 17], sum_seconds: f64 }
    traits! { Histogram: Copy, Debug, Default, PartialEq }
    let _: fn(&mut Histogram, Duration) = Histogram::observe;
    let _: fn(&Histogram) -> u64 = Histogram::count;

    frozen_struct! { KernelTiming: rtt: Duration, retransmissions: u32, segments: u32 }
    traits! { KernelTiming: Copy, Debug, Default, Eq }

    frozen_struct! { Lost: to_target: u64, to_source: u64 }
    traits! { Lost: Copy, Debug, Default, Eq, AddAssign }

    traits! { Native: Clone, Debug, Default, PartialEq }
    let _: fn(&mut Native, Duration) = Native::observe;
    let _: fn(&Native) -> &[(i32, u64)] = Native::buckets;

    traits! { Pair: Clone, Debug, Default }
    let _: fn([(Attempt, Now); 1]) -> Pair = Pair::measured;
    let _: fn(&Pair) -> &Series = Pair::main;
    let _: fn(&Pair, ProbeKind) -> Option<&Series> = Pair::series;
    let _: fn(&Pair, Time) -> Detail = Pair::detail;
    let _: fn(&Pair) -> Option<(Attempt, Wall)> = Pair::latest;
    let _: fn(&Pair) -> Option<FailureDetail> = Pair::note;
    let _: fn(&Pair) -> Option<Delay> = Pair::delay;
    let _: fn(&Pair) -> Lost = Pair::lost;
    let _: fn(&Pair) -> Lost = Pair::lost_lately;
    let _: fn(&Pair) -> Option<Time> = Pair::failing_since;

    traits! { ProbeKind: Copy, Debug, Ord, Hash }
    let _: ProbeKind = ProbeKind::MAIN;
    let _: fn(u8) -> ProbeKind = ProbeKind::new;
    let _: fn(ProbeKind) -> u8 = ProbeKind::number;

    has_fields! { Series:
        last_success: Option<Wall>, successes: u64, failures: [u64; 10], total: Histogram,
        request: Histogram, native_total: Native, native_request: Native, phases: [Summary; 4],
        segments: u64, retransmissions: u64,
    }
    traits! { Series: Clone, Debug, Default }
    let _: fn(&Series) -> Option<(Attempt, Wall)> = Series::latest;
    let _: fn(&Series) -> u32 = Series::sent_again;
    let _: fn(&Series) -> (u32, u32) = Series::loss;
    let _: fn(&Series) -> Option<Duration> = Series::jitter;

    frozen_struct! { Summary: sum_seconds: f64, count: u64 }
    traits! { Summary: Copy, Debug, Default, PartialEq }
    let _: fn(&mut Summary, Duration) = Summary::observe;

    frozen_struct! { Timing:
        resolve: Duration, connect: Duration, tls: Option<Duration>, first_request: Duration,
        request: Option<Duration>, kernel: Option<KernelTiming>, both_ends: Option<BothEnds>,
    }
    traits! { Timing: Copy, Debug, Default, Eq }
    let _: fn(&Timing) -> Duration = Timing::total;
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    let _: fn(&Pair) -> Option<LatencyCode> = Pair::usual_total;
}
