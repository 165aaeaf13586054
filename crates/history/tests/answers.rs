//! The answers to "was it the network?".

mod pulse;

use std::ops::Range;
use std::time::Duration;

use canary_core::{Failure, LatencyCode, NodeName, Wall};
use canary_history::{
    Answer, Change, Finding, History, Incident, IncidentKind, Latency, Minute, Question, Record,
    Row, Sample, Seconds, add, first_record, state_at,
};

/// 2026-12-22 02:40:00 UTC.
const BEGIN: Minute = Minute(29_965_120);
const MINUTES: i64 = 15;
const ACQUITTED: &str = "Not the network, as far as the probes can tell. They tested new TCP \
    connections to port 8081. They don't cover interruptions under 5 s, other ports or \
    throughput.";
const LIMITS: &str = "The probes tested new TCP connections to port 8081. They don't cover \
    interruptions under 5 s, other ports or throughput.";

fn code(micros: u64) -> LatencyCode {
    LatencyCode::encode(Duration::from_micros(micros))
}

fn healthy(micros: u64) -> Sample {
    let (median, worst) = (code(micros), code(micros * 3));
    let latency = Some(Latency { median, worst });
    Sample { attempts: 20, latency, ..Sample::default() }
}

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

/// The pair from `payments-7` to `db-1` in 15 minutes without a fault.
fn good() -> History {
    good_for(MINUTES)
}

fn good_for(minutes: i64) -> History {
    let samples = (0..minutes).map(|minute| (BEGIN.plus(minute), healthy(300))).collect();
    History { samples, ..History::default() }
}

fn at(seconds: u64) -> Wall {
    Wall::from_unix_millis(BEGIN.start().unix_millis() + seconds * 1_000)
}

fn change(seconds: u64, failure: Option<Failure>) -> Change {
    let (source, target) = (name("payments-7"), name("db-1"));
    Change { at: at(seconds), source, target, failure, is_accepted: false, failed_before: false }
}

/// The pair fails from 02:44:11 to 02:46:02.
fn broken(failure: Failure) -> History {
    let mut history = good();
    let failing = Some(failure);
    let all = Sample { attempts: 20, failures: 20, failure: failing, ..Sample::default() };
    history
        .samples
        .insert(BEGIN.plus(4), Sample { failures: 16, failure: failing, ..healthy(300) });
    history.samples.insert(BEGIN.plus(5), all);
    history.samples.insert(BEGIN.plus(6), Sample { failures: 1, ..healthy(300) });
    history.changes = vec![change(251, failing), change(362, None)];
    history
}

/// The host accepts connections, and its bot does not answer.
fn hanging() -> History {
    let mut history = broken(Failure::Timeout);
    let samples = history.samples.values_mut();
    samples.for_each(|sample| sample.is_accepted = sample.failure.is_some());
    history.changes[0].is_accepted = true;
    history
}

/// The opposite direction, while the bot of the target does not run from 02:44:11 to 02:46:02.
fn restarted() -> History {
    let mut history = good();
    history.samples.insert(BEGIN.plus(4), Sample { attempts: 4, ..healthy(300) });
    history.samples.remove(&BEGIN.plus(5));
    history
}

fn ask(there: &History, back: &History, incidents: &[Incident]) -> Finding {
    judge_period(at(0)..BEGIN.plus(MINUTES).start(), there, back, incidents)
}

fn judge_period(
    period: Range<Wall>,
    there: &History,
    back: &History,
    incidents: &[Incident],
) -> Finding {
    let (source, target) = (&name("payments-7"), &name("db-1"));
    let question = Question {
        baseline: Some(code(300)),
        port: Some(8081),
        ..Question::new(source, target, period)
    };
    canary_history::answer(&question, there, back, incidents)
}

fn incident(kind: IncidentKind, summary: &str) -> Incident {
    Incident { kind, since: at(251), until: Some(at(362)), summary: summary.to_owned() }
}

#[test]
fn the_first_sentence_says_whether_it_was_the_network() {
    let without = |minutes: Range<i64>| {
        let mut history = good();
        history.samples.retain(|minute, _| !minutes.contains(&i64::from(minute.0 - BEGIN.0)));
        history
    };
    let slow = |minutes: i64| {
        let mut history = good();
        for minute in 0..minutes {
            history.samples.insert(BEGIN.plus(minute), healthy(80_000));
        }
        history
    };
    let lossy = |losses: u16| {
        let mut history = good();
        history.samples.insert(BEGIN.plus(3), Sample { losses, ..healthy(300) });
        history
    };
    let partition =
        incident(IncidentKind::PathsFailing, "zone=a and zone=b do not reach each other.");
    let unreachable = incident(IncidentKind::NodeUnreachable, "db-1 has been unreachable.");
    let down = incident(IncidentKind::BotDown, "The bot of db-1 does not run.");
    let check = |there: History, back: History, incidents: &[Incident], sentence: &str| {
        let cause = match sentence {
            _ if sentence.starts_with("It was the network") => Answer::Network,
            _ if sentence.starts_with("Not the network") => Answer::NotNetwork,
            _ => Answer::Unknown,
        };
        let finding = ask(&there, &back, incidents);
        assert_eq!((finding.cause, &*finding.sentence), (cause, sentence));
    };
    let time = "from 02:44:11 to 02:46:02, for 1 min 51 s.";

    check(good(), good(), &[], ACQUITTED);
    let sentence = "Unknown: there's no data from payments-7 between 02:44 and 02:51.";
    check(without(4..11), without(4..11), &[], sentence);
    // The other direction was measured, and may work while this one fails.
    check(without(4..11), good(), &[], sentence);
    // The source measured the whole time.
    let sentence = "Unknown: payments-7 didn't probe db-1 between 02:45 and 02:51, because the \
        bot on db-1 was stopped at 02:44:10.";
    check(History { stops: vec![at(250)], ..without(5..11) }, without(4..11), &[], sentence);
    // After the stop, the target was measured again.
    let sentence = "Unknown: there's no data from payments-7 between 02:45 and 02:51.";
    check(History { stops: vec![at(70)], ..without(5..11) }, good(), &[], sentence);
    let sentence = "Unknown: there's no data from payments-7 between 02:40 and 02:55.";
    check(History::default(), History::default(), &[], sentence);

    // The restart of a bot does not hide a fault of the network.
    let sentence = format!("It was the network: db-1 couldn't reach payments-7 (timeout) {time}");
    let restart = History { starts: vec![at(606)], ..with_breaks(&[(600, 606, Failure::Refused)]) };
    check(restart, broken(Failure::Timeout), &[], &sentence);
    // A source without resources has measured nothing, but the other direction worked.
    let sentence = format!(
        "Not the network: payments-7 couldn't run probes, because it was short of file \
         descriptors, ports, memory or CPU time, {time} {LIMITS}"
    );
    check(broken(Failure::Local), good(), &[], &sentence);
    let sentence = format!("It was the network: payments-7 couldn't reach db-1 (timeout) {time}");
    check(broken(Failure::Timeout), good(), &[], &sentence);
    // If a switch fails, every bot considers its own host cut off.
    let cut_off = incident(IncidentKind::HostCutOff, "db-1 has been cut off.");
    check(broken(Failure::Timeout), good(), &[cut_off.clone(), unreachable.clone()], &sentence);
    check(broken(Failure::Timeout), good(), &[unreachable.clone(), cut_off.clone()], &sentence);

    // A fault counts even if other parts are not known.
    let sentence = "It was the network: zone=a and zone=b do not reach each other.";
    check(broken(Failure::Timeout), good(), std::slice::from_ref(&partition), sentence);
    check(broken(Failure::Timeout), good(), &[cut_off, partition.clone()], sentence);
    let sentence = "It was the network or the host: db-1 has been unreachable.";
    check(broken(Failure::Timeout), good(), &[unreachable], sentence);
    let sentence = format!("Not the network: The bot of db-1 does not run. {LIMITS}");
    check(broken(Failure::Refused), restarted(), &[down], &sentence);
    let sentence = format!(
        "Not the network: db-1 refused connections because its bot wasn't running, {time} {LIMITS}"
    );
    check(broken(Failure::Refused), restarted(), &[], &sentence);

    let hangs = format!("db-1 accepted connections, but its bot didn't respond, {time}");
    check(hanging(), restarted(), &[], &format!("Not the network: {hangs} {LIMITS}"));
    // The bot ran, so a filter may have dropped the data.
    check(hanging(), good(), &[], &format!("Unknown: {hangs}"));
    // Nothing is known about the rest of the time.
    let later = History { samples: hanging().samples.split_off(&BEGIN.plus(4)), ..hanging() };
    let sentence =
        format!("Unknown: there's no data from payments-7 between 02:40 and 02:44. {hangs}");
    check(later, History::default(), &[], &sentence);
    // A proxy answers like this if it does not reach the target.
    let sentence =
        format!("Unknown: db-1 didn't respond, but another server or a proxy did, {time}");
    check(broken(Failure::Protocol), good(), &[], &sentence);

    // An answer contradicts neither an incident nor its own figures.
    let sentence = "Unknown: the probes between payments-7 and db-1 show no fault, but there was \
        an incident: zone=a and zone=b do not reach each other.";
    check(good(), good(), &[partition], sentence);
    check(slow(1), good(), &[], ACQUITTED);
    assert_eq!(judge_period(at(0)..at(60), &slow(1), &good(), &[]).cause, Answer::Unknown);
    let sentence = "It was the network: payments-7 → db-1 was slower than normal for 4 min.";
    check(slow(4), good(), &[], sentence);
    check(lossy(2), good(), &[], ACQUITTED);
    let sentence = "It was the network: packets between payments-7 and db-1 were lost, with 9 \
        retransmissions in 20 probes between 02:43 and 02:44.";
    check(lossy(9), good(), &[], sentence);
}

#[test]
fn the_record_of_a_pair_begins_when_both_nodes_are_there() {
    let from = |minute: i64| {
        let mut history = good();
        history.samples = history.samples.split_off(&BEGIN.plus(minute));
        history
    };
    for (there, back, begun) in [(3, 3, Some(3)), (4, 3, Some(4)), (3, 9, Some(3)), (5, 3, None)] {
        let found = first_record(&from(there), &from(back));
        assert_eq!(found, begun.map(|begun| BEGIN.plus(begun).start()), "{there} {back}");
    }
    assert_eq!(first_record(&History::default(), &good()), None);
}

#[test]
fn a_minute_shows_the_state_at_every_second() {
    let history = broken(Failure::Timeout);
    let state = |seconds: u64| {
        let minute = Minute::of(at(seconds));
        let changes: Vec<_> =
            history.changes.iter().filter(|change| Minute::of(change.at) == minute).collect();
        state_at(&history.samples[&minute], None, &changes, at(seconds)).is_some()
    };
    let expected =
        [(239, false), (250, false), (251, true), (299, true), (361, true), (362, false)];
    for (seconds, is_failing) in expected {
        assert_eq!(state(seconds), is_failing, "{seconds}");
    }
}

#[test]
fn a_failure_keeps_its_kind_at_whatever_second_it_begins() {
    let timeout = Some(Failure::Timeout);
    for (begun, lasted) in (0..60).flat_map(|begun| [(begun, 10), (begun, 130)]) {
        let ended = begun + lasted;
        let mut history = good();
        history.changes = vec![change(begun, timeout), change(ended, None)];
        for (end, sample) in (60..).step_by(60).zip(history.samples.values_mut()) {
            // A timeout is known 3 s after its probe began.
            sample.failure = timeout.filter(|_| (begun + 3..=ended).contains(&end));
        }
        for second in 0..200 {
            let minute = Minute::of(at(second));
            let is_read =
                |change: &&Change| (minute.plus(-1)..=minute).contains(&Minute::of(change.at));
            let changes: Vec<_> = history.changes.iter().filter(is_read).collect();
            let previous = history.samples.get(&minute.plus(-1));
            let state = state_at(&history.samples[&minute], previous, &changes, at(second));
            let expected = timeout.filter(|_| (begun..ended).contains(&second));
            assert_eq!(state, expected, "at {second} s of {begun} to {ended}");
        }
    }
}

#[test]
fn a_pair_that_begins_to_fail_in_another_way_did_not_work_before() {
    let timeout = Change { failed_before: true, ..change(20, Some(Failure::Timeout)) };
    let changes = [&timeout, &change(50, None)];
    let sample = Sample { failures: 17, ..healthy(300) };
    let state = |seconds: u64| state_at(&sample, None, &changes, at(seconds)).is_some();
    assert_eq!([10, 30, 55].map(state), [true, true, false]);
}

/// A path that is measured every 3 s, as a probe sees it: the kernel sends the first packet again
/// after 1 s, and the probe gives up after 3 s. `is_lost` decides at the time in seconds whether a
/// packet or its answer is lost.
fn simulated(
    random: &mut fastrand::Rng,
    minutes: i64,
    is_lost: &mut dyn FnMut(&mut fastrand::Rng, f64) -> bool,
) -> History {
    let mut history = History::default();
    let phase = random.f64() * 3.0;
    for minute in 0..minutes {
        let mut sample = Sample::default();
        for probe in 0..20 {
            let begun = minute as f64 * 60.0 + phase + f64::from(probe) * 3.0 + random.f64() * 0.1;
            sample.attempts += 1;
            // The first packet, then the request.
            let (mut now, mut losses) = (begun, 0);
            let mut is_answered = true;
            for timeout in [1.0, 0.2] {
                let mut pause = timeout;
                while is_answered && is_lost(random, now) {
                    now += pause;
                    pause *= 2.0;
                    losses += 1;
                    is_answered = now - begun < 3.0;
                }
            }
            let failure = (!is_answered).then_some(Failure::Timeout);
            sample.failures += u16::from(failure.is_some());
            sample.failure = failure;
            // The kernel's counters are read after an answer. Every 20th probe has large packets,
            // whose losses do not count.
            let is_counted = is_answered && probe > 0;
            sample.losses += if is_counted { losses } else { 0 };
        }
        sample.latency = healthy(300).latency;
        history.samples.insert(BEGIN.plus(minute), sample);
    }
    history
}

#[test]
fn faults_of_the_size_that_is_called_noticeable_are_noticed() {
    const RUNS: usize = 1_000;
    let mut random = fastrand::Rng::with_seed(7);
    let ask = |history: &History, minutes: i64| {
        judge_period(at(0)..BEGIN.plus(minutes).start(), history, &good_for(minutes), &[])
    };
    // Around some of these lengths, one more loss is needed for a fault.
    for minutes in [1, 5, 7, 8, 10, 11, 15, 16, 60] {
        let healthy = simulated(&mut random, minutes, &mut |_, _| false);
        let noticeable = ask(&healthy, minutes).noticeable.unwrap();
        assert_eq!(noticeable.break_of, Duration::from_secs(5));
        let (mut breaks, mut losses, mut healthy) = (0, 0, 0);
        for _ in 0..RUNS {
            let begin = random.f64() * (minutes as f64 * 60.0 - 5.0);
            let end = begin + noticeable.break_of.as_secs_f64();
            let broken = simulated(&mut random, minutes, &mut |_, now| (begin..end).contains(&now));
            breaks += usize::from(ask(&broken, minutes).cause == Answer::Network);
            // Packets may be lost in one direction alone.
            let ratio = noticeable.loss_ratio;
            let lossy = simulated(&mut random, minutes, &mut |random, _| random.f64() < ratio);
            losses += usize::from(ask(&lossy, minutes).cause != Answer::NotNetwork);
            // A good network loses a packet in 10,000.
            let good = simulated(&mut random, minutes, &mut |random, _| random.f64() < 2e-4);
            healthy += usize::from(ask(&good, minutes).cause == Answer::NotNetwork);
        }
        let counts = format!("{breaks} breaks, {losses} losses, {healthy} healthy");
        // The share of a thousand runs varies by a percent.
        assert!(breaks >= 950 && losses >= 940, "{minutes} min: {counts}");
        assert!(healthy >= 999, "{minutes} min: {counts}");
    }
}

#[test]
fn a_pair_that_is_slow_from_the_first_day_on_is_found() {
    let mut history = good();
    for minute in 5..MINUTES {
        history.samples.insert(BEGIN.plus(minute), healthy(80_000));
    }
    let (source, target) = (&name("payments-7"), &name("db-1"));
    let question = Question::new(source, target, at(0)..BEGIN.plus(MINUTES).start());
    assert_eq!(canary_history::answer(&question, &history, &good(), &[]).cause, Answer::Network);
}

/// A history in which the pair failed during these periods, in seconds. Each is within one minute.
fn with_breaks(breaks: &[(u64, u64, Failure)]) -> History {
    let mut history = good();
    for (begun, ended, failure) in breaks {
        history.samples.insert(Minute::of(at(*begun)), Sample { failures: 2, ..healthy(300) });
        history.changes.extend([change(*begun, Some(*failure)), change(*ended, None)]);
    }
    history
}

#[test]
fn a_failure_that_began_before_the_period_counts_with_its_kind() {
    let restart = [(600, 606, Failure::Refused)];
    let silent = "It was the network: payments-7 couldn't reach db-1 (timeout) since before 02:40 \
        to 02:40:20.";
    let refused = &format!(
        "Not the network: db-1 refused connections because its bot wasn't running, since before \
         02:40 to 02:40:20. {LIMITS}"
    );
    for (failure, failures, later, sentence) in [
        // A dead node is probed rarely, so no probe of the period failed.
        (Failure::Timeout, 0, &[][..], silent),
        (Failure::Timeout, 6, &restart, silent),
        (Failure::Refused, 6, &[], refused),
    ] {
        let mut there = with_breaks(later);
        let before = Sample { failures: 9, failure: Some(failure), ..healthy(300) };
        there.samples.insert(BEGIN.plus(-1), before);
        there.samples.insert(BEGIN, Sample { failures, ..healthy(300) });
        there.changes.insert(0, change(20, None));
        there.starts = vec![at(20), at(606)];
        assert_eq!(ask(&there, &good(), &[]).sentence, sentence);
    }
}

#[test]
fn the_time_between_two_breaks_is_no_part_of_them() {
    let there = with_breaks(&[(70, 76, Failure::Timeout), (800, 805, Failure::Timeout)]);
    assert_eq!(
        ask(&there, &good(), &[]).sentence,
        "It was the network: payments-7 couldn't reach db-1 (timeout) 2 times from 02:41:10 to \
         02:53:25, for 11 s in total."
    );
}

#[test]
fn a_restart_does_not_explain_a_failure_at_another_time() {
    let mut there =
        History { starts: vec![at(606)], ..with_breaks(&[(600, 606, Failure::Refused)]) };
    there.samples.insert(BEGIN.plus(2), Sample { failures: 1, ..healthy(300) });
    assert_eq!(
        ask(&there, &good(), &[]).sentence,
        "It was the network: 1 of 20 probes from payments-7 to db-1 failed between 02:42 and 02:43."
    );
}

#[test]
fn a_firewall_that_refuses_connections_is_the_network() {
    assert_eq!(
        ask(&broken(Failure::Refused), &good(), &[]).sentence,
        "It was the network: payments-7 couldn't reach db-1 (refused, although its bot was \
         running) from 02:44:11 to 02:46:02, for 1 min 51 s."
    );
    let short = with_breaks(&[(251, 258, Failure::Refused)]);
    assert_eq!(ask(&short, &good(), &[]).cause, Answer::Network);
    // The bot of the target was restarted, or has no record of this time.
    let mut stopped = good();
    stopped.samples.get_mut(&BEGIN.plus(4)).unwrap().unmeasured =
        Seconds::of(BEGIN.plus(4), &(at(250)..at(257)));
    assert_eq!(ask(&short, &stopped, &[]).cause, Answer::NotNetwork);
    assert_eq!(ask(&short, &History::default(), &[]).cause, Answer::NotNetwork);
    let path = incident(IncidentKind::PathsFailing, "payments-7 does not reach db-1.");
    assert_eq!(ask(&short, &History::default(), &[path]).cause, Answer::Network);
}

#[test]
fn refusals_of_a_one_way_pair_acquit_the_network_only_if_the_target_started_again() {
    let (source, target) = (&name("payments-7"), &name("db-1"));
    let question = Question { is_one_way: true, ..Question::new(source, target, at(0)..at(900)) };
    for (starts, cause) in [(vec![], Answer::Unknown), (vec![at(361)], Answer::NotNetwork)] {
        let there = History { starts, ..broken(Failure::Refused) };
        let finding = canary_history::answer(&question, &there, &History::default(), &[]);
        assert_eq!(finding.cause, cause, "{}", finding.sentence);
    }
}

#[test]
fn a_restart_does_not_explain_refusals_that_last_much_longer() {
    let mut there = History { starts: vec![at(400)], ..good() };
    there.changes = vec![change(100, Some(Failure::Refused)), change(800, None)];
    let failing = there.samples.range_mut(BEGIN.plus(1)..BEGIN.plus(13));
    failing.for_each(|(_, sample)| sample.failure = Some(Failure::Refused));
    assert_eq!(ask(&there, &restarted(), &[]).cause, Answer::Network);
}

#[test]
fn a_failure_of_one_pair_is_the_network_if_all_others_reach_its_target() {
    let (source, target) = (&name("payments-7"), &name("db-1"));
    let question = Question {
        reached: vec![(target.clone(), at(266))],
        ..Question::new(source, target, at(0)..at(900))
    };
    for (there, back, cause) in [
        (hanging(), good(), Answer::Network),
        (broken(Failure::Refused), History::default(), Answer::Network),
        (broken(Failure::Tls), good(), Answer::Unknown),
    ] {
        assert_eq!(canary_history::answer(&question, &there, &back, &[]).cause, cause);
    }
}

#[test]
fn the_incidents_of_that_time_decide_what_the_probes_of_one_pair_cannot() {
    use IncidentKind::*;
    let with = |sample: Sample| {
        let mut history = good();
        history.samples.insert(BEGIN.plus(5), sample);
        history
    };
    let spike = Some(Latency { median: code(300), worst: code(400_000) });
    for (there, back, kind, cause) in [
        (with(Sample { latency: spike, ..healthy(300) }), good(), Degraded, Answer::Network),
        (good(), with(Sample { losses: 1, ..healthy(300) }), Degraded, Answer::Network),
        (good(), good(), Degraded, Answer::Unknown),
        (good(), good(), LargeLost, Answer::Network),
        (good(), good(), Check, Answer::Unknown),
        (good(), good(), Other, Answer::NotNetwork),
        (hanging(), good(), PathsFailing, Answer::Network),
        (broken(Failure::Tls), good(), PathsFailing, Answer::Network),
        (broken(Failure::Tls), broken(Failure::Reset), Host, Answer::NotNetwork),
        (broken(Failure::Timeout), broken(Failure::Local), NodeFailing, Answer::NotNetwork),
        (
            broken(Failure::Timeout),
            with_breaks(&[(300, 359, Failure::Local)]),
            NodeFailing,
            Answer::NotNetwork,
        ),
        (broken(Failure::Timeout), broken(Failure::Local), PathsFailing, Answer::Unknown),
        (broken(Failure::Dns), good(), PathsFailing, Answer::Unknown),
        (broken(Failure::Timeout), good(), Host, Answer::Network),
        (broken(Failure::Refused), restarted(), NodeFailing, Answer::Unknown),
        (with(healthy(80_000)), good(), Busy, Answer::Unknown),
    ] {
        let Finding { cause: found, sentence, .. } =
            ask(&there, &back, &[incident(kind, "So it was.")]);
        assert_eq!(found, cause, "{kind:?}: {sentence}");
    }
}

#[test]
fn the_baseline_loss_of_a_long_line_is_no_fault() {
    let mut random = fastrand::Rng::with_seed(9);
    for _ in 0..100 {
        let there = simulated(&mut random, 120, &mut |random, _| random.f64() < 0.02);
        let mut there = History { changes: Vec::new(), ..there };
        for (minute, _) in there.samples.iter().filter(|(_, sample)| sample.failures > 0) {
            let second = u64::from(minute.0 - BEGIN.0) * 60;
            there
                .changes
                .extend([change(second + 1, Some(Failure::Timeout)), change(second + 4, None)]);
        }
        there.samples.values_mut().for_each(|sample| sample.failure = None);
        let Finding { cause, sentence, .. } =
            judge_period(at(3_600)..at(7_200), &there, &good(), &[]);
        assert_ne!(cause, Answer::Network, "{sentence}");
    }
}

#[test]
fn the_time_of_a_break_does_not_depend_on_its_probes() {
    let Finding { failing, failed_at, .. } = ask_about(&broken(Failure::Timeout), 200, 260);
    assert_eq!((failing.as_secs(), failed_at < Some(at(260))), (9, true));
}

#[test]
fn a_longer_period_does_not_hide_lost_packets() {
    const DAY: i64 = 24 * 60;
    let lossy = incident(IncidentKind::Degraded, "Packets between payments-7 and db-1 are lost.");
    for (losses, incidents, cause) in [
        (8, vec![], Answer::Network),
        (2, vec![lossy], Answer::Network),
        (2, vec![], Answer::NotNetwork),
    ] {
        let sample = |minute| match minute {
            4..=6 => Sample { losses, ..healthy(300) },
            _ => healthy(300),
        };
        let samples = (0..DAY).map(|minute| (BEGIN.plus(minute), sample(minute))).collect();
        let there = History { samples, ..History::default() };
        let finding =
            judge_period(at(0)..BEGIN.plus(DAY).start(), &there, &good_for(DAY), &incidents);
        assert_eq!(finding.cause, cause, "{losses}");
    }
}

#[test]
fn loss_and_slowness_of_the_opposite_direction_count() {
    for (sample, words) in [
        (healthy(80_000), "db-1 → payments-7 was slower than normal for 3 min"),
        (Sample { losses: 5, ..healthy(300) }, "packets between db-1 and payments-7 were lost"),
    ] {
        let mut back = good();
        back.samples.extend((4..7).map(|minute| (BEGIN.plus(minute), sample)));
        let Finding { cause, sentence, .. } = ask(&good(), &back, &[]);
        assert!(cause == Answer::Network && sentence.contains(words), "{sentence}");
    }
}

#[test]
fn a_failure_that_only_a_copy_has_ends_when_it_ended() {
    let samples = vec![(name("db-1"), healthy(300))];
    let own = vec![Record::Row(Row { source: name("payments-7"), minute: BEGIN, samples })];
    let changes = [change(5, Some(Failure::Timeout)), change(12, None)];
    for (copied, expected) in [(&changes[..], &changes[..]), (&changes[1..], &[])] {
        let mut records = own.clone();
        add(&mut records, copied.iter().cloned().map(Record::Change).collect());
        assert_eq!(History::of(&records, &name("payments-7"), &name("db-1")).changes, expected);
    }
}

/// Asks about a period in seconds.
fn ask_about(there: &History, from: u64, to: u64) -> Finding {
    judge_period(
        at(from)..at(to),
        there,
        &good(),
        &[incident(IncidentKind::PathsFailing, "The mesh is split.")],
    )
}

#[test]
fn a_break_counts_only_for_a_period_that_it_overlaps() {
    // The pair fails from 251 s to 362 s, and its first probes after that lose packets.
    let mut there = broken(Failure::Timeout);
    there.samples.get_mut(&BEGIN.plus(6)).unwrap().losses = 4;
    for (from, to) in (180..480).flat_map(|from| [(from, from + 1), (from, from + 70)]) {
        let Finding { cause, sentence, failed_at, .. } = ask_about(&there, from, to);
        let overlaps = from < 362 && to > 251;
        assert_eq!(cause == Answer::Network, overlaps, "{from} to {to}: {sentence}");
        assert_eq!(failed_at.is_some(), overlaps, "{from} to {to}");
        assert!(failed_at.is_none_or(|failed| (at(251)..at(362)).contains(&failed)));
    }
}

#[test]
fn only_the_ways_of_failing_within_the_period_count() {
    // The host is silent for 19 s, and then refuses connections for 20 s.
    let mut there = with_breaks(&[(251, 290, Failure::Timeout)]);
    there.changes.insert(1, Change { failed_before: true, ..change(270, Some(Failure::Refused)) });
    there.starts.push(at(290));
    let cause = |from, to| judge_period(at(from)..at(to), &there, &good(), &[]).cause;
    assert_eq!([cause(255, 260), cause(275, 280)], [Answer::Network, Answer::NotNetwork]);
}

#[test]
fn other_pairs_are_compared_when_all_of_them_were_probed() {
    let short = with_breaks(&[(251, 257, Failure::Timeout)]);
    for (there, seconds) in [(broken(Failure::Timeout), 266), (short, 254)] {
        assert_eq!(ask(&there, &good(), &[]).failed_at, Some(at(seconds)));
    }
}

#[test]
fn seconds_without_a_result_are_unknown() {
    // The bot of the target is stopped from 02:44:44 to 02:45:54.
    let mut there = History { stops: vec![at(284)], ..good() };
    for (minute, sample) in &mut there.samples {
        sample.unmeasured = Seconds::of(*minute, &(at(283)..at(354)));
    }
    let stopped = |time: &str| {
        format!(
            "Unknown: payments-7 didn't probe db-1 between {time}, because the bot on db-1 was \
             stopped at 02:44:44."
        )
    };
    for (from, to, sentence) in [
        (240, 283, ACQUITTED.to_owned()),
        (300, 360, stopped("02:45:00 and 02:45:54")),
        (0, 900, stopped("02:44:43 and 02:45:54")),
        (354, 360, ACQUITTED.to_owned()),
    ] {
        assert_eq!(judge_period(at(from)..at(to), &there, &good(), &[]).sentence, sentence);
    }
}

#[test]
fn the_times_of_a_period_of_several_days_have_dates() {
    assert_eq!(
        ask_about(&good(), 0, 86_400).sentence,
        "Unknown: there's no data from payments-7 between 2026-12-22 02:55 and 2026-12-23 02:40."
    );
}

#[test]
fn the_answer_does_not_depend_on_the_order_of_the_two_nodes() {
    let stopped = || History { stops: vec![at(299)], ..restarted() };
    for (there, back, cause, words) in [
        (hanging(), restarted(), Answer::NotNetwork, "its bot didn't respond"),
        (broken(Failure::Refused), restarted(), Answer::NotNetwork, "its bot wasn't running"),
        (good(), restarted(), Answer::Unknown, "no data from"),
        (stopped(), restarted(), Answer::Unknown, "was stopped at"),
        (broken(Failure::Timeout), restarted(), Answer::Network, "timeout"),
    ] {
        for Finding { cause: found, sentence, .. } in
            [ask(&there, &back, &[]), ask(&back, &there, &[])]
        {
            assert!(found == cause && sentence.contains(words), "{words}: {sentence}");
        }
    }
}

#[test]
fn of_several_incidents_the_answer_quotes_the_one_that_lasted_longest() {
    let short = Incident { until: Some(at(260)), ..incident(IncidentKind::PathsFailing, "Short.") };
    let long = incident(IncidentKind::PathsFailing, "Long.");
    let finding = ask(&broken(Failure::Timeout), &good(), &[short, long]);
    assert_eq!(finding.sentence, "It was the network: Long. There was 1 more incident.");
}
