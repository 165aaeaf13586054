//! Tests silences in a simulated mesh.

use canary_core::{CheckResult, CheckState, HostChecks, ServiceCheck, addresses};
use canary_insight::Group;
use canary_insight::silences::limits::{Excess, excess};
use canary_insight::silences::{Silence, is_passed_on};

use super::*;

impl Play {
    fn silence(&self, covers: &str, seconds: u64) -> Silence {
        let (from, covers) = (self.now().time, covers.split(' ').map(str::to_owned).collect());
        let (reason, by) = ("new uplink".to_owned(), "ann".to_owned());
        let until = from + Duration::from_secs(seconds);
        Silence { id: 1, covers, reason, by, from, until, ended: None, every: None }
    }

    fn silenced(&self) -> usize {
        let is_active = |silence: &Silence| silence.is_active(self.now().time);
        self.bots.iter().filter(|bot| bot.silences.all().iter().any(is_active)).count()
    }

    pub(crate) fn kinds(&mut self) -> Vec<MessageKind> {
        self.take().into_iter().map(|(_, kind)| kind).collect()
    }
}

#[test]
fn only_a_fault_that_outlasts_its_silence_or_began_before_it_causes_notifications() {
    let mut play = Play::new(6, false);
    let silence = play.silence("swan", 600);
    play.bots[5].silences.add(silence);
    for sees in [false, true, false, true] {
        play.show(sees);
        play.pass(140);
    }
    assert_eq!(play.kinds(), []);
    play.pass(140);
    assert_eq!(play.kinds(), [Opened]);
    let silence = Silence { id: 2, ..play.silence("*", 600) };
    play.bots[0].silences.add(silence);
    play.pass(10);
    play.show(false);
    play.pass(140);
    assert_eq!(play.kinds(), [Ended]);
}

#[test]
fn a_silence_and_its_end_cross_a_repaired_partition_and_outlive_their_author() {
    for author in 0..8 {
        let mut play = Play::new(8, false);
        let silence = play.silence("swan", 600);
        let ended = Silence { ended: Some((silence.from, "bob".to_owned())), ..silence.clone() };
        for (change, after) in [(silence, 8), (ended, 0)] {
            (0..8).for_each(|bot| play.bots[bot].side = Some(bot as u8 / 4));
            play.bots[author].silences.add(change);
            play.pass(3);
            assert_eq!(play.silenced(), 4);
            (play.bots[author].silences, play.bots[author].row) = Default::default();
            play.bots.iter_mut().for_each(|bot| bot.side = Some(0));
            play.pass(5);
            assert_eq!(play.silenced(), after, "set at {author}");
            let has_any = |bot: &&Bot| bot.silences.entry(&play.snapshot(0)).len() > 1;
            assert_eq!(play.bots.iter().filter(has_any).count(), 3);
        }
    }
}

#[test]
fn the_other_bots_correct_a_silence_that_was_restored_with_a_wrong_clock() {
    let mut play = Play::new(4, false);
    let silence = play.silence("swan", 600);
    play.bots[0].silences.add(silence.clone());
    play.pass(5);
    let stored = play.bots[1].silences.stored(play.now());
    play.pass(100);
    (play.bots[1].silences, play.bots[1].row) = Default::default();
    let behind = Now { wall: Wall::default(), ..play.now() };
    play.bots[1].silences.restore(&stored, behind);
    assert_ne!(play.bots[1].silences.all()[0], silence);
    play.pass(2);
    assert_eq!(play.bots[1].silences.all(), [silence]);
}

#[test]
fn a_silence_covers_an_incident_only_if_it_explains_all_of_it() {
    let play = Play::new(4, false);
    let group = |bots: &[usize]| Group {
        label: None,
        is_rest: false,
        nodes: bots.iter().copied().map(name).collect(),
    };
    let partition =
        |from, to| Culprit::Groups { from: group(from), to: group(to), both_ways: true };
    let path = Culprit::Path { source: name(0), target: name(1), both_ways: false };
    for (covers, culprit, is_planned) in [
        ("zone=b", Culprit::Node(name(1)), true),
        ("zone=b", Culprit::Node(name(2)), false),
        ("zone=b", path, true),
        ("zone=b", partition(&[0, 2], &[1, 3]), true),
        ("zone=b", partition(&[0, 1], &[2, 3]), false),
        ("bot-1", Culprit::Nodes(group(&[1, 3])), false),
        ("bot-1 bot-3", Culprit::Nodes(group(&[1, 3])), true),
        ("tcp:db:1", Culprit::Target("tcp:db:1".to_owned()), true),
        ("tcp:db:1", Culprit::Target("tcp:db:12".to_owned()), false),
        ("*", Culprit::Target("seed:8081".to_owned()), true),
    ] {
        let fault =
            IncidentState { culprit, ..IncidentState::clone(&incident(true, Severity::Critical)) };
        let mut report = report(play.now(), &[Arc::new(fault)], &[]);
        SilenceMarker::default().mark(
            &mut report,
            &[play.silence(covers, 3600)],
            &play.snapshot(0),
        );
        let expected = is_planned.then_some("new uplink (ann, until 01:02 UTC)");
        assert_eq!(
            report.open[0].silence.as_deref(),
            expected,
            "{covers}: {}",
            report.open[0].culprit
        );
    }
}

#[test]
fn the_author_of_a_silence_learns_that_another_bot_has_it() {
    for (bots, author) in [(1, 0), (2, 1), (8, 0), (8, 5)] {
        let mut play = Play::new(bots, false);
        let silence = play.silence("swan", 600);
        play.bots[author].silences.add(silence.clone());
        assert_eq!(is_passed_on(&silence, &play.snapshot(author)), bots == 1);
        play.pass(2);
        assert!(is_passed_on(&silence, &play.snapshot(author)));
    }
}

#[test]
fn an_expired_silence_does_not_return_with_a_bot_whose_clock_is_late() {
    // The number of bots, whether the others were off too, and whether someone ended the silence.
    for (bots, all_are_off, is_ended) in
        [(2, false, false), (2, false, true), (4, false, false), (3, true, false), (2, true, false)]
    {
        let mut play = Play::new(bots, false);
        let silence = play.silence("*", 600);
        play.bots[0].silences.add(silence.clone());
        play.pass(5);
        let early_file = play.bots[0].silences.stored(play.now());
        play.bots[0].side = None;
        if is_ended {
            let ended = Some((play.now().time, "bob".to_owned()));
            play.bots[1].silences.add(Silence { ended, ..silence });
        }
        play.pass(700);
        play.bots[0].ahead_seconds = -700;
        for bot in 0..bots {
            let own_file = play.bots[bot].silences.stored(play.now());
            let file = if bot == 0 || all_are_off { &early_file } else { &own_file };
            play.restart(bot, Vec::new());
            let now = play.now_of(bot);
            play.bots[bot].silences.restore(file, now);
        }
        assert_eq!(play.silenced(), 1);
        play.bots[0].side = Some(0);
        play.pass(4);
        assert_eq!(play.silenced(), 0, "{bots} {all_are_off} {is_ended}");
    }
}

#[test]
fn a_bot_whose_clock_is_ahead_ends_no_silence() {
    for (bots, ahead_seconds) in [(2, 3600), (3, 3600), (3, 300)] {
        let mut play = Play::new(bots, false);
        let silence = play.silence("*", 600);
        play.bots[0].silences.add(silence);
        play.pass(5);
        let file = play.bots[0].silences.stored(play.now());
        play.restart(0, Vec::new());
        play.bots[0].ahead_seconds = ahead_seconds;
        let now = play.now_of(0);
        play.bots[0].silences.restore(&file, now);
        play.pass(580);
        assert_eq!(play.silenced(), bots, "{ahead_seconds}");
    }
}

#[test]
fn an_incident_stays_silenced_after_its_silence_until_its_fault_shows_again() {
    for is_ended_by_hand in [false, true] {
        let mut play = Play::new(3, false);
        let mut silences = vec![play.silence("swan", if is_ended_by_hand { 600 } else { 60 })];
        let (mut marker, begin) = (SilenceMarker::default(), play.seconds);
        // The current second, the second of the last sign, and whether the incident is silenced.
        for (second, state, is_planned) in
            [(50, 50, true), (60, 55, true), (900, 55, true), (901, 900, false)]
        {
            play.seconds = begin + second;
            if is_ended_by_hand && second == 60 {
                silences[0].ended = Some((play.now().time, "bob".to_owned()));
            }
            let open = [incident(true, Severity::Critical)];
            let mut assessment = report(play.now(), &open, &[]);
            let last_sign = Wall::from_unix_millis((begin + state) * 1000);
            Arc::make_mut(&mut assessment.open[0]).last_sign = last_sign;
            marker.mark(&mut assessment, &silences, &play.snapshot(0));
            assert_eq!(assessment.open[0].silence.is_some(), is_planned, "{second}");
        }
    }
}

#[test]
fn a_silence_of_a_host_covers_its_checks_under_any_name_or_address() {
    // The check, the addresses that its name resolves to, and whether a silence of bot-1 covers it.
    for (check, found, is_planned) in [
        ("tcp:BOT-1.:5432", "", true),
        ("tcp:10.0.1.1:5432", "", true),
        ("https://db.example/", "10.0.0.1", true),
        ("https://db.example/", "10.0.0.1 10.0.1.1", true),
        ("https://db.example/", "10.0.0.1 10.0.0.2 10.0.1.1", false),
        ("https://db.example/", "10.0.0.9", false),
        ("tcp:172.17.0.1:5432", "", false),
    ] {
        let mut play = Play::new(3, false);
        let (check, now) = (check.parse::<ServiceCheck>().unwrap(), play.now());
        let notes = addresses::notes(found.split(' ').flat_map(str::parse).collect());
        let result = CheckResult {
            check: check.clone(),
            state: CheckState::Failed(Failure::Refused),
            since: now.time,
            at: now.time,
            status: None,
            expires: None,
            has_recovered: false,
        };
        for bot in 1..3 {
            let own = [[10, 0, 0, bot], [10, 0, 1, bot], [172, 17, 0, 1]].map(Into::into);
            let checks = HostChecks { results: vec![result.clone()], others: Vec::new() };
            let frame = Frame::new(1, Roster::new([]).id(), now.wall, &[])
                .with_checks(&checks, now.time)
                .with_entry(addresses::entry(&own).unwrap())
                .with_entry(RowEntry::of_checks(notes.iter().map(|note| (&check, note))).unwrap());
            let row = Row::new(Arc::new(frame), None, Duration::ZERO, now.time);
            play.bots[usize::from(bot)].row = Some(Arc::new(row));
        }
        let mut assessment = report(now, &[incident(true, play.severity)], &[]);
        let fault = Arc::make_mut(&mut assessment.open[0]);
        fault.kind = Kind::CheckFailed;
        fault.culprit = Culprit::Target(check.to_string());
        fault.checks = vec![check.clone()];
        let silences = [play.silence("bot-1", 600)];
        SilenceMarker::default().mark(&mut assessment, &silences, &play.snapshot(0));
        assert_eq!(assessment.open[0].silence.is_some(), is_planned, "{check} {found}");
    }
}

#[test]
fn a_reason_keeps_its_joiners_and_travels_without_invisible_characters() {
    let mut play = Play::new(2, false);
    let with = |reason: &str| Silence { reason: reason.to_owned(), ..play.silence("swan", 600) };
    assert!(!with("a\u{202e}b").has_valid_texts());
    let silence = with("می\u{200c}شود ❤\u{fe0f}\u{200d}🔥");
    play.bots[0].silences.add(silence.clone());
    play.pass(3);
    assert_eq!(play.bots[1].silences.all(), [silence]);
    let entry = String::from_utf8(play.bots[0].silences.entry(&play.snapshot(0))).unwrap();
    assert!(!entry.replace(['\t', '\n'], " ").contains(canary_core::is_invisible), "{entry}");
}

#[test]
fn the_most_silences_that_a_mesh_allows_reach_every_bot_and_so_do_their_ends() {
    let mut play = Play::new(5, false);
    let host = |number| format!("ip-10-0-{number:04}.eu-central-1.compute.internal");
    let of_hosts = |id: u32, hosts: std::ops::Range<u32>| Silence {
        id,
        covers: hosts.map(host).collect(),
        ..play.silence("swan", 600)
    };
    let mut all = Vec::from_iter((0..499).map(|id| of_hosts(id, id..id + 1)));
    all.push(of_hosts(499, 0..350));
    assert_eq!(excess(&all), None);
    assert_eq!(excess(all.iter().chain([&all[0]])), Some(Excess::Count));
    assert_eq!(excess([&all[499]; 4]), Some(Excess::Bytes));

    all.iter().for_each(|silence| play.bots[0].silences.add(silence.clone()));
    play.pass(3);
    let ended = Some((play.now().time, "ops".to_owned()));
    play.bots[4].silences.add(Silence { ended, ..all[7].clone() });
    play.pass(3);
    for bot in &play.bots {
        assert_eq!(bot.silences.all().iter().filter(|one| one.ended.is_none()).count(), 499);
    }
}

#[test]
fn a_file_of_silences_that_was_cut_short_or_changed_is_damaged() {
    let play = Play::new(1, false);
    let mut silences = Silences::default();
    silences.add(play.silence("db-12", 600));
    silences.add(Silence { id: 2, ..play.silence("db-34", 600) });
    let stored = silences.stored(play.now());
    assert!(Silences::default().restore(&stored, play.now()));
    assert!(!Silences::default().restore(&stored.replace("db-12", "db-13"), play.now()));

    let checksum = stored.lines().nth(2).unwrap();
    let of_last_release = stored.replace(&format!("{checksum}\n"), "");
    assert!(Silences::default().restore(&of_last_release, play.now()));

    // Up to its checksum, the file is an empty one of the last release.
    for length in (0..stored.len()).filter(|length| Some(*length) != stored.find(checksum)) {
        let mut restored = Silences::default();
        assert!(!restored.restore(&stored[..length], play.now()), "{length}");
        assert!(restored.all().iter().all(|silence| silences.all().contains(silence)), "{length}");
    }
}
