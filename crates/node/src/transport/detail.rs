//! Converts the details of a pair between the core's type and the generated one. Only the source of
//! the pair has them.

use std::time::Duration;

use canary_core::{Detail, Failure, KernelTiming, Lost, Timing, Wall};

use super::pb;

fn span(duration: Duration) -> pb::Span {
    pb::Span { ns: u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX) }
}

fn time_of(span: Option<pb::Span>) -> Option<Duration> {
    span.map(|span| Duration::from_nanos(span.ns))
}

/// Encodes details for the network.
pub(super) fn pack(detail: &Detail) -> pb::DescribeResponse {
    let optional = |duration: Option<Duration>| duration.map(span).into();
    let latest = detail.latest.map(|timing| pb::Timing {
        resolve: Some(span(timing.resolve)).into(),
        connect: Some(span(timing.connect)).into(),
        tls: optional(timing.tls),
        first_request: Some(span(timing.first_request)).into(),
        request: optional(timing.request),
        kernel_rtt: optional(timing.kernel.map(|kernel| kernel.rtt)),
        kernel_retransmissions: timing.kernel.map_or(0, |kernel| kernel.retransmissions),
        kernel_segments: timing.kernel.map_or(0, |kernel| kernel.segments),
    });
    let counted = |kind: &Failure| {
        Some((u32::from(kind.code()), *detail.failures.get(usize::from(kind.code()))?))
    };
    pb::DescribeResponse {
        latest: latest.into(),
        failing: optional(detail.failing_for),
        last_success_unix_ms: detail.last_success.map_or(0, Wall::unix_millis),
        successes: detail.successes,
        failures: Failure::ALL.iter().filter_map(counted).filter(|(_, count)| *count > 0).collect(),
        segments: detail.segments,
        retransmissions: detail.retransmissions,
        lost_to_target: detail.lost.to_target,
        lost_to_source: detail.lost.to_source,
    }
}

/// Decodes received details. Skips kinds of failure that only a later release has: this release
/// knows no more than their code.
pub(super) fn read(described: pb::DescribeResponse) -> Detail {
    let latest = described.latest.into_option().map(|timing| {
        let kernel = time_of(timing.kernel_rtt.into_option()).map(|rtt| KernelTiming {
            rtt,
            retransmissions: timing.kernel_retransmissions,
            segments: timing.kernel_segments,
        });
        let spent = |span: Option<pb::Span>| time_of(span).unwrap_or_default();
        let mut read = Timing::new(
            spent(timing.connect.into_option()),
            spent(timing.first_request.into_option()),
        );
        read.resolve = spent(timing.resolve.into_option());
        read.tls = time_of(timing.tls.into_option());
        read.request = time_of(timing.request.into_option());
        read.kernel = kernel;
        read
    });
    let mut failures = [0; Failure::ALL.len()];
    for (kind, count) in described.failures {
        if let Some(counted) = usize::try_from(kind).ok().and_then(|kind| failures.get_mut(kind)) {
            *counted = count;
        }
    }
    let last_success = Some(described.last_success_unix_ms)
        .filter(|millis| *millis > 0)
        .map(Wall::from_unix_millis);
    Detail {
        latest,
        failing_for: time_of(described.failing.into_option()),
        last_success,
        successes: described.successes,
        failures,
        segments: described.segments,
        retransmissions: described.retransmissions,
        lost: Lost { to_target: described.lost_to_target, to_source: described.lost_to_source },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_of_a_pair_are_transmitted_completely_and_unknown_ones_stay_unknown() {
        let kernel =
            Some(KernelTiming { rtt: Duration::from_nanos(7), retransmissions: 1, segments: 9 });
        let spent = Duration::from_micros;
        let mut timing = Timing::new(spent(3), spent(5));
        timing.tls = Some(spent(0));
        timing.kernel = kernel;
        let mut full = Detail {
            latest: Some(timing),
            last_success: Some(Wall::from_unix_millis(5)),
            ..Detail::default()
        };
        full.failures[3] = 4;
        (full.successes, full.segments, full.retransmissions) = (u64::MAX, 2, 1);
        full.lost = Lost { to_target: 1, to_source: u64::MAX };
        let failing = Detail { failing_for: Some(Duration::from_secs(3)), ..Detail::default() };
        for detail in [full, failing, Detail::default()] {
            assert_eq!(read(pack(&detail)), detail);
        }
        let later = pb::DescribeResponse {
            failures: [(11, 1), (u32::MAX, 2)].into_iter().collect(),
            ..Default::default()
        };
        assert_eq!(read(later), Detail::default());
    }
}
