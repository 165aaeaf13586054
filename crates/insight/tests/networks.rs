//! Tests how a bot lists the incidents of additional networks, and how bots agree on incidents.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::Monitor;
use canary_core::{Failure, Frame, Roster, Row, RowEntry, Status, Time, Topic, Wall};
use canary_insight::{Assessment, Change, NetworkSetting, Observation, Observer, Output};

use crate::support::Lab;

const STORAGE: &str = "storage";

/// Host 0 of a mesh of six.
struct Host {
    monitor: Monitor,
    observer: Observer,
    main: Lab,
    /// `None` if it has no address there.
    storage: Option<Lab>,
    /// The incidents that it lists in its row.
    entry: Vec<u8>,
}

impl Host {
    fn new(has_storage: bool) -> Self {
        Self::with_labs(Lab::new(6, 0), has_storage.then(|| Lab::new(6, 0)))
    }

    fn with_labs(main: Lab, storage: Option<Lab>) -> Self {
        let prefix = "10.5.0.0/24".to_owned();
        let setting = NetworkSetting { name: STORAGE.to_owned(), prefix, is_main: false };
        let mut host = Self {
            monitor: Monitor::new(&[]),
            observer: Observer::new(vec![setting]),
            main,
            storage,
            entry: Vec::new(),
        };
        host.pass(30);
        host
    }

    fn lab(&mut self, is_storage: bool) -> &mut Lab {
        if is_storage { self.storage.as_mut().unwrap() } else { &mut self.main }
    }

    fn second(&mut self) -> Observation {
        let main = self.main.second();
        let additional =
            self.storage.as_mut().map(|lab| (STORAGE.to_owned(), Arc::new(lab.second())));
        let observation =
            self.monitor.observe(&mut self.observer, &main, &BTreeMap::from_iter(additional));
        for output in self.monitor.take_outputs(main.now) {
            let Output::Entry { entry, .. } = output else { continue };
            if Some(&entry) == RowEntry::new(Topic::Incidents, Vec::new()).as_ref() {
                self.entry.clear();
            } else if let Some(packed) = incidents_in(entry) {
                self.entry = packed;
            }
        }
        observation
    }

    fn pass(&mut self, seconds: u64) -> Arc<Assessment> {
        for _ in 1..seconds {
            self.second();
        }
        self.second().main.assessment
    }

    /// Lets host 1 publish this entry.
    fn receive(&mut self, entry: &[u8]) {
        self.main.entries.insert(1, RowEntry::new(Topic::Incidents, entry.to_vec()).unwrap());
    }
}

fn incidents_in(entry: RowEntry) -> Option<Vec<u8>> {
    let frame = Frame::new(1, Roster::new([]).id(), Wall::default(), &[]).with_entry(entry);
    let row = Row::new(Arc::new(frame), None, Duration::ZERO, Time::ZERO);
    Some(row.entry(Topic::Incidents, Time::ZERO)?.0.to_vec())
}

/// Makes host 3 unreachable during these seconds.
fn lose_during(lab: &mut Lab, seconds: &Range<u64>, second: u64) {
    if seconds.contains(&second) {
        lab.lose(3, Failure::Timeout);
    } else if second == seconds.end && !seconds.is_empty() {
        lab.failing.clear();
        lab.status[3] = Status::Alive;
        lab.changed[3] = Some(lab.seconds + 1);
    }
}

#[test]
fn an_outage_is_listed_unless_the_main_network_explains_all_of_it() {
    // When host 3 is lost on the storage network and on the main one, and how many seconds after its
    // own network the main one lists that.
    for (story, on_storage, on_main, delay) in [
        ("only this network fails", 0..99, 0..0, Some(6)),
        ("the same for a moment", 0..7, 0..0, Some(6)),
        ("the main network notices a dead host later", 0..99, 8..99, None),
        ("the host is back on this network a little later", 0..44, 0..41, None),
        ("the host is back without this network", 0..99, 0..41, Some(57)),
        ("a short outage of the host", 0..7, 6..9, None),
    ] {
        let mut host = Host::new(true);
        let mut own_at = None;
        let mut listed_at = None;
        for second in 0..90 {
            lose_during(host.lab(true), &on_storage, second);
            lose_during(host.lab(false), &on_main, second);
            let Observation { main, additional } = host.second();
            if !additional[STORAGE].assessment.open.is_empty() {
                own_at.get_or_insert(second);
            }
            if main.assessment.incidents().any(|incident| incident.network.is_some()) {
                listed_at.get_or_insert(second);
            }
        }
        let own_at = own_at.unwrap();
        assert_eq!(listed_at.map(|at| at - own_at), delay, "{story}");
    }
}

#[test]
fn an_incident_has_the_same_id_and_times_in_its_own_network_and_in_the_main_one() {
    let mut host = Host::new(true);
    for second in 0..60 {
        lose_during(host.lab(true), &(0..30), second);
        host.second();
    }
    let Observation { main, additional } = host.second();
    let [listed] = &main.assessment.closed[..] else { panic!("{:?}", main.assessment.closed) };
    let own = &additional[STORAGE].assessment.closed[0];
    assert_eq!((listed.id, listed.since, listed.closed), (own.id, own.since, own.closed));
    let events = main.assessment.events.iter().map(|event| (event.sequence, event.change));
    assert_eq!(Vec::from_iter(events), [(1, Change::Opened), (2, Change::Closed)]);
    assert!(main.assessment.is_green, "{}", main.assessment.verdict);
}

#[test]
fn a_host_that_answers_on_an_additional_network_is_not_called_down() {
    let mut host = Host::new(true);
    host.main.lose(3, Failure::Timeout);
    let assessment = host.pass(30);
    let advice = "The host is up, and still responds on the storage network";
    assert_eq!(assessment.open[0].text.advice, advice);
    assert!(assessment.verdict.contains(advice), "{}", assessment.verdict);
}

#[test]
fn a_host_without_a_network_lists_its_incident_and_does_not_pass_it_on() {
    for clock_ahead in [0, 3600] {
        let mut member = Host::new(true);
        let mut outsider = Host::new(false);
        outsider.main.ahead.fill(clock_ahead);
        for second in 0..70 {
            lose_during(member.lab(true), &(0..40), second);
            let found = member.pass(1);
            outsider.receive(&member.entry);
            let taken = outsider.pass(1);
            assert!(outsider.entry.is_empty());
            if second == 30 {
                let mut expected = (*found.open[0]).clone();
                let shift = 1000 * clock_ahead;
                let outages =
                    expected.outages.iter_mut().flat_map(|of| [&mut of.start, &mut of.end]);
                let times = [&mut expected.since, &mut expected.opened, &mut expected.last_sign];
                for time in outages.chain(times) {
                    *time = Wall::from_unix_millis(time.unix_millis() + shift);
                }
                assert_eq!(taken.open, [Arc::new(expected)]);
                assert_eq!(taken.verdict, found.verdict);
            }
        }
        let end = outsider.pass(1);
        assert!(end.is_green && end.closed.len() == 1 && member.entry.is_empty(), "{end:?}");
    }
}

#[test]
fn a_host_that_is_cut_off_from_a_network_lists_the_incident_of_those_that_see_more() {
    // The others find hosts 0 and 5 behind a cut. Each of these two finds only itself.
    let mut member = Host::new(true);
    let mut cut_off = Host::new(true);
    for inside in [0, 5] {
        for outside in 1..5 {
            let both_ways =
                [(inside, outside, Failure::Timeout), (outside, inside, Failure::Timeout)];
            member.lab(true).failing.extend(both_ways);
        }
    }
    for peer in 1..6 {
        cut_off.lab(true).lose(peer, Failure::Timeout);
    }
    let found = member.pass(20);
    assert_ne!(cut_off.pass(20).open[0].id, found.open[0].id);
    cut_off.receive(&member.entry);
    let listed = cut_off.pass(2);
    assert_eq!(Vec::from_iter(listed.open.iter().map(|one| one.id)), [found.open[0].id]);
    assert!(listed.closed[0].is_replaced && cut_off.entry.is_empty());
}

#[test]
fn an_incident_that_was_taken_over_outlasts_the_absence_of_its_witnesses() {
    for status in [Status::Dead, Status::Left] {
        let mut member = Host::new(true);
        member.lab(true).lose(3, Failure::Timeout);
        let id = member.pass(20).open[0].id;
        let mut outsider = Host::new(false);
        outsider.receive(&member.entry);
        outsider.pass(5);
        outsider.main.status[1..].fill(status);
        outsider.main.entries.clear();
        assert!(outsider.pass(120).open.iter().any(|one| one.id == id && !one.seems_over));
        // After a restart, they need some time to find it again.
        outsider.main.status.fill(Status::Alive);
        outsider.main.changed.fill(Some(outsider.main.seconds));
        assert!(outsider.pass(40).open.iter().any(|one| one.id == id && !one.seems_over));
        assert!(outsider.pass(40).open.iter().all(|one| one.id != id));
    }
}

#[test]
fn a_damaged_entry_opens_no_incident() {
    let mut member = Host::new(true);
    member.lab(true).lose(3, Failure::Timeout);
    member.pass(20);
    let mut outsider = Host::new(false);
    for length in 0..member.entry.len() {
        outsider.receive(&member.entry[..length]);
        assert!(outsider.pass(1).open.is_empty(), "{length} bytes");
    }
    for position in 0..member.entry.len() {
        let mut entry = member.entry.clone();
        entry[position] = 0xff;
        outsider.receive(&entry);
        outsider.pass(1);
    }
}

/// A mesh whose round trips are long, so that a loss must last before it is an incident.
fn wan() -> Lab {
    let mut lab = Lab::new(6, 0);
    lab.ragged = true;
    lab
}

/// The seconds until a host opens the incident about a lossy path. Returns its later entry, too.
fn find_loss(is_storage: bool, others: &[u8]) -> (u64, Vec<u8>) {
    let mut host = Host::with_labs(wan(), Some(wan()));
    host.receive(others);
    host.lab(is_storage).lossy.extend([(1, 3), (3, 1)]);
    for second in 0..300 {
        let Observation { main, additional } = host.second();
        let view = if is_storage { &additional[STORAGE] } else { &main };
        if !view.assessment.open.is_empty() {
            host.pass(40);
            return (second, host.entry);
        }
    }
    panic!("no incident");
}

#[test]
fn a_bot_follows_another_one_that_has_seen_the_same_impact_for_longer() {
    for is_storage in [false, true] {
        let (alone, entry) = find_loss(is_storage, &[]);
        let (following, _) = find_loss(is_storage, &entry);
        assert!(following < alone, "{following} s and {alone} s");
    }
}
