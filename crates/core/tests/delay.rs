//! Tests whether a delay is found on the way that has it, or on none.

use std::time::Duration;

use canary_core::{Attempt, BothEnds, Failure, KernelTiming, Pair, Timing};
use fastrand::Rng;

use crate::support::at;

/// Probes after which the baseline latency is known.
const WARM_UP: u64 = 20;
/// Probes in a minute.
const MINUTE: u64 = 20;

/// How one probe differs from the usual ones. Times are in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Change {
    there: f64,
    back: f64,
    /// How far the clock of the target has jumped.
    clock: f64,
    /// How long the target needs to answer.
    busy: f64,
    is_retransmitted: bool,
    fails: bool,
}

fn ways(there: f64, back: f64) -> Change {
    Change { there, back, ..Change::default() }
}

/// The delays there and back in whole milliseconds, after this many probes that follow the warm-up.
/// Each way usually takes 0.5 to 0.7 ms.
fn found(probes: u64, drift_ppm: i32, change: impl Fn(u64) -> Change) -> Option<(u32, u32)> {
    let mut rng = Rng::with_seed(probes);
    let attempts = (0..WARM_UP + probes).map(|probe| {
        let change = probe.checked_sub(WARM_UP).map(&change).unwrap_or_default();
        let [there, back] = [change.there, change.back].map(|more| 0.5 + 0.2 * rng.f64() + more);
        let millis = probe * 3000;
        // The arrival times wrap around.
        let ahead = 4_294_960.0 + change.clock + millis as f64 * f64::from(drift_ppm) / 1e6;
        let time = |millis: f64| Duration::from_secs_f64(millis / 1000.0);
        let mut timing = Timing::new(time(there + back), time(there + back + change.busy));
        timing.request = Some(time(there + back));
        timing.kernel = Some(KernelTiming {
            retransmissions: change.is_retransmitted.into(),
            ..KernelTiming::default()
        });
        timing.both_ends = Some(BothEnds {
            transit_micros: ((there + ahead) * 1000.0) as u64 as u32,
            ..BothEnds::default()
        });
        let failure = Attempt::Failed(Failure::Timeout);
        (if change.fails { failure } else { Attempt::Ok(timing) }, at(millis))
    });
    let delay = Pair::measured(attempts).delay()?;
    Some(((delay.to_target_micros + 500) / 1000, (delay.to_source_micros + 500) / 1000))
}

type Script = fn(u64) -> Change;

#[test]
fn a_delay_is_found_on_its_way_for_as_long_as_it_lasts() {
    let table: [(&str, Script, _); 9] = [
        ("there", |_| ways(10.0, 0.0), (10, 0)),
        ("back", |_| ways(0.0, 10.0), (0, 10)),
        ("both", |_| ways(20.0, 40.0), (20, 40)),
        ("it grows", |probe| ways(if probe < 9 { 10.0 } else { 30.0 }, 0.0), (30, 0)),
        ("the other way follows", |probe| ways(20.0, if probe < 9 { 0.0 } else { 20.0 }), (20, 20)),
        ("outliers", |probe| ways(10.0, if probe % 5 == 4 { 100.0 } else { 0.0 }), (10, 0)),
        (
            "an outlier on one way follows one on the other way",
            |probe| match probe % 10 {
                3 => ways(15.0, 0.0),
                4 => ways(10.0, 5.0),
                _ => ways(10.0, 0.0),
            },
            (10, 0),
        ),
        (
            "lost packets",
            |probe| match probe % 5 {
                4 => Change { is_retransmitted: true, ..ways(10.0, 200.0) },
                _ => ways(10.0, 0.0),
            },
            (10, 0),
        ),
        ("a short restart", |probe| Change { fails: probe == 9, ..ways(10.0, 0.0) }, (10, 0)),
    ];
    for (case, script, (there, back)) in table {
        for (minutes, drift_ppm) in [(1, -200), (1, 200), (60, -200), (60, 0), (60, 200)] {
            let found = found(minutes * MINUTE, drift_ppm, script);
            let is_near = |found: u32, real: u32| found.abs_diff(real) <= real / 10;
            assert!(
                found.is_some_and(|found| is_near(found.0, there) && is_near(found.1, back)),
                "{case}, {minutes} min, {drift_ppm} ppm: {found:?}"
            );
        }
    }
}

#[test]
fn no_direction_is_named_if_it_is_not_clear() {
    fn from(probe: u64, first: u64, millis: f64) -> f64 {
        if probe < first { 0.0 } else { millis }
    }
    let table: [(&str, Script); 10] = [
        ("nothing changed", |_| Change::default()),
        ("the delay is over", |probe| ways(10.0 - from(probe, 9, 10.0), 0.0)),
        ("the pair fails", |probe| Change { fails: probe >= 9, ..ways(10.0, 0.0) }),
        ("it grows as slowly as clocks drift", |probe| ways(probe as f64 * 0.2, 0.0)),
        ("it began in a long break", |probe| Change { fails: probe < 9, ..ways(10.0, 0.0) }),
        ("the target rebooted", |probe| Change { clock: from(probe, 9, 7e5), ..ways(10.0, 0.0) }),
        ("a clock jumped by the delay", |probe| Change {
            clock: from(probe, 9, -10.0),
            ..ways(10.0, 0.0)
        }),
        ("it changed its way in a break", |probe| Change {
            fails: (2..9).contains(&probe),
            ..ways(10.0 - from(probe, 9, 10.0), from(probe, 9, 10.0))
        }),
        ("the target is busy", |_| Change { busy: 100.0, ..ways(5.0, 0.0) }),
        ("single outliers", |probe| ways(if probe % 2 == 0 { 50.0 } else { 0.0 }, 0.0)),
    ];
    for (case, script) in table {
        for drift_ppm in [-200, 0, 200] {
            for probes in (10..200).step_by(7) {
                let found = found(probes, drift_ppm, script);
                assert_eq!(found, None, "{case}, {probes} probes, {drift_ppm} ppm");
            }
        }
    }
}

#[test]
fn a_delay_that_has_become_the_baseline_does_not_count_for_the_next_one() {
    let script = |probe| ways(10.0, if probe < 150 * MINUTE { 0.0 } else { 30.0 });
    assert_eq!(found(150 * MINUTE, 100, script), None);
    assert_eq!(found(151 * MINUTE, 100, script), Some((0, 30)));
}

#[test]
fn a_random_delay_is_never_found_on_the_other_way_even_if_clocks_drift_too_fast() {
    let mut named = 0;
    for seed in 0..10_000 {
        let mut rng = Rng::with_seed(seed);
        let (size, ramp, varies) = (3.0 + 40.0 * rng.f64(), rng.u64(1..4).pow(4), rng.f64());
        let script = |probe: u64| {
            let chance = Rng::with_seed(seed << 32 | probe).f64();
            let grown = ((probe + 1) as f64 / ramp as f64).min(1.0);
            ways(size * grown * (1.0 + varies * chance), 0.0)
        };
        let found = found(rng.u64(2..300), rng.i32(-500..=500), script);
        assert!(found.is_none_or(|(there, _)| there > 0), "seed {seed}: {found:?}");
        named += usize::from(found.is_some());
    }
    assert!(named > 1000, "{named}");
}
