//! The way from a fault to a person, with whole bots.

mod edits;
mod keys;
mod late;
mod lengths;
mod maintenance;
mod old_faults;
mod quiet;
mod receiver_edits;
mod receiver_lists;
mod reminders;
mod renames;
mod resolutions;
mod restricted;
mod storms;
mod stragglers;
mod teams;

use std::collections::BTreeSet;
use std::time::Duration;

use canary_alerts::{AlertOverview, MessageKind};
use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Core, Failure, Labels, ServiceCheck};
use canary_insight::silences::{EVERYTHING, Silence};
use canary_sim::bots::{Behaviour, Bots, Condition, Message, Pager, Watchdog};
use canary_sim::generate::Case;
use canary_sim::trial::{Detail, Outcome, Trial};
use canary_sim::{HostId, Impairment, Link, World};

/// Bots that check a database, and have one receiver.
struct Mesh {
    world: World,
    bots: Bots,
}

fn database() -> ServiceCheck {
    "tcp:10.0.0.9:5432#name=database".parse().unwrap()
}

fn check(text: &str) -> ServiceCheck {
    text.parse().unwrap()
}

fn pager(wait: u64) -> Bots {
    let mut pager = Pager::new(0, Behaviour::CriticalOnly);
    pager.wait = Duration::from_secs(wait);
    Bots::new(vec![pager])
}

impl Mesh {
    /// The first letter of each name is its zone.
    fn boot(names: &str, bots: Bots, seed: u64) -> Self {
        Self::boot_in(World::new(seed, Config::default(), Link::default()), names, bots)
    }

    fn boot_in(mut world: World, names: &str, mut bots: Bots) -> Self {
        for name in names.split(' ') {
            let labels = Labels::new([("zone".to_owned(), name[..1].to_owned())]).unwrap();
            let host = world.add_stopped(name, labels);
            world.set_checks(host, vec![database()]);
            bots.give_directory(host);
            bots.start(&mut world, host, &[HostId(0)]);
        }
        Self { world, bots }
    }

    /// The same after a healthy minute.
    fn start(names: &str, bots: Bots) -> Self {
        let mut mesh = Self::boot(names, bots, 1);
        assert!(mesh.pass(60).is_empty());
        mesh
    }

    /// The messages of the next seconds.
    fn pass(&mut self, seconds: u64) -> Vec<Message> {
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
        std::mem::take(&mut self.bots.pagers[0].messages)
    }

    fn host(&self, name: &str) -> HostId {
        self.world.ids().find(|host| self.world.name(*host).as_str() == name).unwrap()
    }

    /// The hosts lose their power.
    fn kill(&mut self, names: &str) {
        for name in names.split(' ') {
            let host = self.host(name);
            self.bots.kill(&mut self.world, host);
            self.world.put_on_island(host, 1);
        }
    }

    /// The hosts keep running, and reach only those on the same island.
    fn put_on_island(&mut self, names: &str, island: u32) {
        for name in names.split(' ') {
            self.world.put_on_island(self.host(name), island);
        }
    }

    fn repair(&mut self, names: &str) {
        for name in names.split(' ') {
            let host = self.host(name);
            self.world.put_on_island(host, 0);
            self.bots.start(&mut self.world, host, &[HostId(0)]);
        }
    }

    /// All bots that run crash, and start again with their files.
    fn restart(&mut self) {
        let hosts = Vec::from_iter(self.world.running());
        for host in &hosts {
            self.bots.kill(&mut self.world, *host);
        }
        for host in hosts {
            self.bots.start(&mut self.world, host, &[HostId(0)]);
        }
    }

    /// Restarts some bots one at a time, each with a changed core.
    fn restart_with(&mut self, names: &str, change: impl Fn(Core) -> Core) {
        for name in names.split(' ') {
            let host = self.host(name);
            self.bots.stop(&mut self.world, host);
            self.pass(2);
            self.world.start_with(host, &[HostId(0), HostId(1)], &change);
            self.bots.attach(&self.world, host);
            self.pass(15);
        }
    }

    fn overview(&mut self, name: &str) -> AlertOverview {
        let host = self.host(name);
        self.bots.monitor(host).unwrap().alert_overview(&self.world.snapshot(host).unwrap())
    }

    /// The reasons of the faults that a bot lists as not sent.
    fn reasons(&mut self, name: &str) -> Vec<&'static str> {
        self.overview(name).receivers[0].unsent.iter().map(|fault| fault.reason.name()).collect()
    }

    fn watchdog(&mut self) -> &mut Watchdog {
        self.bots.watchdog.get_or_insert_default()
    }

    /// The callers of the watchdog in the next seconds.
    fn callers(&mut self, seconds: u64) -> Vec<HostId> {
        let before = self.watchdog().calls.len();
        self.pass(seconds);
        self.watchdog().calls[before..].iter().map(|(_, host)| *host).collect()
    }

    fn set_database(&mut self, failure: Option<Failure>) {
        self.set_checks_failing(&[database()], failure);
    }

    /// Gives all hosts these checks, and lets them work for a while.
    fn with_checks(mut self, checks: &[ServiceCheck]) -> Self {
        for host in self.world.ids() {
            self.world.set_checks(host, checks.to_vec());
        }
        assert!(self.pass(90).is_empty());
        self
    }

    fn set_checks_failing(&mut self, checks: &[ServiceCheck], failure: Option<Failure>) {
        for host in self.world.ids() {
            for check in checks {
                self.world.fail_service(host, check, failure);
            }
        }
    }

    fn silence(&mut self, covers: &str) {
        self.silence_for(covers, Duration::from_secs(3600));
    }

    fn silence_for(&mut self, covers: &str, length: Duration) {
        self.add_silence(vec![covers.to_owned()], length);
    }

    fn add_silence(&mut self, covers: Vec<String>, length: Duration) {
        let from = self.world.snapshot(HostId(0)).unwrap().now.time;
        self.bots.monitor(HostId(0)).unwrap().add_silence(Silence {
            id: 1,
            covers,
            reason: "planned work".to_owned(),
            by: "an operator".to_owned(),
            from,
            until: from + length,
            ended: None,
            every: None,
        });
        self.pass(5);
    }
}

fn pages_about_database(messages: &[Message]) -> usize {
    let pages = messages.iter().filter(|message| message.is_page);
    pages.filter(|page| page.alert.incident.text.summary.contains("database")).count()
}

#[test]
fn an_alert_names_a_check_that_fails_at_any_time_after_a_cut() {
    for hosts in ["a1 b1 b2", "a1 a2 a3 b1 b2"] {
        for (wait, failure) in
            [(10, Failure::Refused), (10, Failure::Timeout), (30, Failure::Timeout)]
        {
            for gap in (0..40).step_by(3) {
                let mut mesh = Mesh::start(hosts, pager(wait));
                mesh.kill("b1 b2");
                mesh.pass(gap);
                mesh.set_database(Some(failure));
                let case = format!("{hosts}: {failure:?} after {gap} s, with a wait of {wait} s");
                // The check may need 15 s to find the fault.
                let pages = pages_about_database(&mesh.pass(15 + wait + 30));
                let alerts = mesh.overview("a1").receivers.remove(0).alerts;
                let joined =
                    alerts.iter().filter(|alert| alert.joined.contains("database")).count();
                assert_eq!(pages + joined, 1, "{case}");
                // It may only join if it had no turn between the cut and its own failure.
                assert!(joined == 0 || gap <= 11, "{case}");
                assert!(mesh.pass(60).is_empty(), "{case}");
            }
        }
    }
}

#[test]
fn the_page_of_a_check_follows_its_wait_closely_and_so_does_its_end() {
    let mut times = Vec::new();
    for seed in 0..12 {
        let mut mesh = Mesh::boot("a1 a2 a3", pager(30), seed);
        mesh.pass(60 + seed);
        mesh.set_database(Some(Failure::Refused));
        let page = (1..90).find(|_| !mesh.pass(1).is_empty()).unwrap();
        mesh.pass(10 + seed);
        mesh.set_database(None);
        let end = (1..90).find(|_| !mesh.pass(1).is_empty()).unwrap();
        times.push((page, end));
    }
    // The first measurement of a change may take 11 s, and so may the one that proves a recovery.
    assert!(times.iter().all(|(page, _)| (30..=45).contains(page)), "{times:?}");
    assert!(times.iter().all(|(_, end)| (25..=48).contains(end)), "{times:?}");
}

#[test]
fn the_silence_of_a_site_covers_a_check_only_if_it_has_not_worked_since_the_cut() {
    for (gap, pages) in [(0, 0), (18, 1), (22, 1), (26, 1), (30, 1)] {
        let mut mesh = Mesh::start("a1 a2 a3 b1 b2", pager(30));
        mesh.silence("zone=b");
        mesh.kill("b1 b2");
        mesh.pass(gap);
        mesh.set_database(Some(Failure::Timeout));
        assert_eq!(pages_about_database(&mesh.pass(75)), pages, "after {gap} s");
    }
}

#[test]
fn an_alert_keeps_its_length_and_ends_in_time_if_the_clock_is_set() {
    const HOUR_MILLIS: i64 = 3_600_000;
    for (hosts, hours) in [("a1", -2), ("a1", 240), ("a1 a2 a3", -2), ("a1 a2 a3", 240)] {
        let mut mesh = Mesh::start(hosts, pager(30));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(60).len(), 1);
        for host in mesh.world.ids() {
            mesh.world.step_wall_clock(host, hours * HOUR_MILLIS);
        }
        assert!(mesh.pass(60).is_empty(), "{hosts}, {hours} h");
        mesh.set_database(None);
        let ends = mesh.pass(60);
        assert_eq!(ends.len(), 1, "{hosts}, {hours} h");
        let incident = &ends[0].alert.incident;
        let lasted = incident.closed.unwrap().since(incident.since).as_secs();
        assert!((100..140).contains(&lasted), "{hosts}, {hours} h: {lasted} s");
    }
}

fn alertmanager() -> Bots {
    Bots::new(vec![Pager::new(0, Behaviour::Forgetful)])
}

/// The labels `node/zone` of each alert of a message. Those that have ended early have a `-` in front.
fn places(message: &Message) -> String {
    let all = message.alert.routed.iter().map(|routed| {
        let sign = if routed.is_over { "-" } else { "" };
        format!("{sign}{}/{}", routed.labels.node, routed.labels.zone)
    });
    Vec::from_iter(all).join(" ")
}

#[test]
fn an_alertmanager_gets_each_victim_under_its_own_labels_until_the_end() {
    for (hosts, dead, failure, expected) in [
        ("a1 a2 a3", "a3", None, "a3/a"),
        ("a1 a2 a3", "a3", Some(Failure::Timeout), "/ a3/a"),
        ("a1 a2 a3 b1 c1", "b1 c1", None, "b1/b c1/c"),
        ("a1 a2 a3 b1 b2", "b1 b2", Some(Failure::Timeout), "/ b1/b b2/b"),
        // The survivor cannot tell which side suffers.
        ("a1 b1 b2 c1", "b1 b2 c1", None, "/a /b /c"),
    ] {
        let mut mesh = Mesh::start(hosts, alertmanager());
        mesh.kill(dead);
        mesh.pass(3);
        mesh.set_database(failure);
        assert_eq!(Vec::from_iter(mesh.pass(90).iter().map(places)), [expected], "{dead}");
        mesh.restart();
        assert!(mesh.pass(400).is_empty(), "{dead}");
        mesh.repair(dead);
        mesh.set_database(None);
        assert_eq!(Vec::from_iter(mesh.pass(120).iter().map(places)), [expected], "{dead}");
    }
}

#[test]
fn the_labels_of_a_victim_that_recovers_before_the_others_end_first() {
    let mut mesh = Mesh::start("a1 a2 a3 b1 c1", alertmanager());
    mesh.kill("b1 c1");
    mesh.set_database(Some(Failure::Refused));
    mesh.pass(90);
    mesh.repair("b1");
    mesh.set_database(None);
    assert!(mesh.pass(120).is_empty());
    assert_eq!(places(mesh.bots.pagers[0].confirmed.last().unwrap()), "-/ -b1/b c1/c");
}

#[test]
fn each_raise_of_a_warning_has_a_new_number_which_its_end_has_too() {
    let mut mesh =
        Mesh::start("a1 a2 a3 a4", Bots::new(vec![Pager::new(0, Behaviour::IgnoresOpen)]));
    let mut numbers = BTreeSet::new();
    for _ in 0..2 {
        mesh.world.set_way_of(HostId(3), Some(Link { loss: 0.1, ..Link::default() }));
        let warning = mesh.pass(180).remove(0).alert;
        mesh.kill("a4");
        let raise = mesh.pass(90).remove(0).alert;
        assert!(warning.raises.is_empty() && raise.incident.id == warning.incident.id);
        mesh.restart();
        mesh.pass(60);
        mesh.world.set_way_of(HostId(3), None);
        mesh.repair("a4");
        let end = mesh.pass(700).remove(0).alert;
        assert_eq!((end.kind, &end.raises), (MessageKind::Ended, &raise.raises));
        numbers.extend(raise.raises);
    }
    assert_eq!(numbers.len(), 2);
}

#[test]
fn a_fault_without_a_message_keeps_its_reason_after_the_repair() {
    type Fault = fn(&mut Mesh);
    let cases: [(&[&str], u64, Fault); 5] = [
        (&[], 90, |mesh| mesh.set_database(Some(Failure::Refused))),
        (&["waiting"], 20, |mesh| mesh.set_database(Some(Failure::Refused))),
        (&["below_severity"], 90, |mesh| {
            mesh.world.fail_service(HostId(1), &database(), Some(Failure::Timeout));
        }),
        (&["silenced"], 90, |mesh| {
            mesh.silence(EVERYTHING);
            mesh.set_database(Some(Failure::Refused));
        }),
        (&["failed"], 120, |mesh| {
            mesh.bots.pagers[0].condition = Condition::Failing;
            mesh.set_database(Some(Failure::Refused));
        }),
    ];
    for (reasons, seconds, fault) in cases {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        fault(&mut mesh);
        mesh.pass(seconds);
        assert_eq!(mesh.reasons("a1"), reasons);
        mesh.set_database(None);
        mesh.pass(300);
        for name in ["a1", "a2", "a3"] {
            assert_eq!(mesh.reasons(name), reasons, "{name}");
        }
    }
}

#[test]
fn one_bot_calls_the_watchdog_and_the_next_takes_over_within_two_minutes() {
    let mut mesh = Mesh::start("a1 a2 a3 a4 a5 a6", pager(30));
    mesh.silence(EVERYTHING);
    let faults: [fn(&mut Mesh, HostId); 4] = [
        |mesh, caller| mesh.bots.kill(&mut mesh.world, caller),
        |mesh, caller| mesh.watchdog().unrouted.extend([caller]),
        |mesh, caller| mesh.world.pause(caller),
        |mesh, _| mesh.restart(),
    ];
    for fault in faults {
        let callers = mesh.callers(300);
        assert!((4..=5).contains(&callers.len()), "{callers:?}");
        assert!(callers.iter().all(|caller| *caller == callers[0]), "{callers:?}");
        fault(&mut mesh, callers[0]);
    }
    assert!(mesh.callers(300).len() >= 4);
    let calls = &mesh.watchdog().calls;
    assert!(calls.windows(2).all(|two| (two[1].0 - two[0].0).as_secs() < 120), "{calls:?}");
}

#[test]
fn the_calls_of_the_watchdog_stop_only_while_no_bot_can_deliver_a_page() {
    for condition in [Condition::Failing, Condition::Down, Condition::Working] {
        let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
        mesh.bots.pagers[0].condition = condition;
        mesh.bots.pagers[0].unrouted.extend([HostId(0), HostId(1)]);
        assert_eq!(mesh.callers(600).len(), 10, "{condition:?}");
        mesh.kill("a4");
        assert!(mesh.callers(345).len() >= 5, "{condition:?}");
        assert_eq!(mesh.callers(900).is_empty(), condition != Condition::Working, "{condition:?}");
        mesh.bots.pagers[0].condition = Condition::Working;
        assert!(!mesh.callers(120).is_empty(), "{condition:?}");
    }
}

#[test]
fn the_only_bot_with_a_way_out_calls_the_watchdog_again_after_one_failure() {
    let names = Vec::from_iter((0..20).map(|number| format!("a{number}")));
    let mut mesh = Mesh::start(&names.join(" "), pager(30));
    let caller = mesh.callers(20)[0];
    mesh.watchdog().unrouted = mesh.world.ids().collect();
    assert_eq!(mesh.callers(60), []);
    mesh.watchdog().unrouted.remove(&caller);
    assert_eq!(mesh.callers(60), [caller]);
}

/// The first results of the other bots count for the diagnosis before they make the check down.
#[test]
fn a_check_that_fails_from_the_start_gets_one_page() {
    for (hosts, wait) in [("a1 a2", 5), ("a1 a2", 10), ("a1 b1", 10), ("a1 b1 c1", 5)] {
        for seed in 0..10 {
            let mut mesh = Mesh::boot(hosts, pager(wait), seed);
            mesh.set_database(Some(Failure::Refused));
            let pages = mesh.pass(90);
            let sent =
                Vec::from_iter(pages.iter().map(|of| (of.sent, of.sender, &of.alert.headline)));
            assert_eq!(pages.len(), 1, "{hosts}, a wait of {wait} s, seed {seed}: {sent:?}");
        }
    }
}

#[test]
fn faults_that_come_and_go_beside_a_refused_page_are_named_and_do_not_reset_the_watchdog() {
    let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
    mesh.bots.pagers[0].condition = Condition::Failing;
    mesh.kill("a2");
    mesh.callers(60);
    mesh.set_database(Some(Failure::Refused));
    mesh.pass(120);
    mesh.set_database(None);
    mesh.pass(60);
    // For a moment, the others are one half of a cut.
    mesh.kill("a1");
    mesh.pass(15);
    mesh.repair("a1");
    mesh.pass(90);
    assert_eq!(mesh.callers(120), []);
    // a1 has restarted since, so only the others can name the database.
    let restarted = mesh.host("a1");
    mesh.bots.pagers[0].unrouted.extend([restarted]);
    mesh.bots.pagers[0].condition = Condition::Working;
    let pages = texts(&mesh.pass(120));
    let [page] = &pages[..] else { panic!("{pages:?}") };
    assert!(page.starts_with("a2 is unreachable."), "{page}");
    assert!(page.contains("since recovered: database."), "{page}");
}

#[test]
fn the_silence_of_a_site_covers_no_check_that_failed_before_the_cut_began_or_grew() {
    for (earlier, later) in [(None, "b1 b2 b3"), (Some("b1 b2"), "b3")] {
        for gap in [20, 30, 60] {
            let mut mesh = Mesh::start("a1 a2 a3 a4 b1 b2 b3", pager(120));
            mesh.silence("zone=b");
            if let Some(hosts) = earlier {
                mesh.kill(hosts);
                mesh.pass(100);
            }
            mesh.set_database(Some(Failure::Timeout));
            mesh.pass(gap);
            mesh.kill(later);
            assert_eq!(pages_about_database(&mesh.pass(165 - gap)), 1, "{later} after {gap} s");
        }
    }
}

#[test]
fn late_packets_of_a_host_that_never_answers_do_not_begin_its_wait_again() {
    for second in 25..33 {
        let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
        let host = HostId(3);
        mesh.bots.pagers[0].unrouted.insert(host);
        mesh.world.deny_inbound(host, Some(Failure::Timeout));
        mesh.world.put_on_island(host, 1);
        let mut pages = mesh.pass(second);
        mesh.world.put_on_island(host, 0);
        pages.extend(mesh.pass(2));
        mesh.world.put_on_island(host, 1);
        pages.extend(mesh.pass(58 - second));
        assert_eq!(pages.len(), 1, "after {second} s");
    }
}

#[test]
fn three_outages_delay_the_end_of_an_alert_unless_they_were_planned() {
    for is_planned in [false, true] {
        let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
        if is_planned {
            mesh.silence_for("a4", Duration::from_secs(330));
        }
        for _ in 0..2 {
            mesh.kill("a4");
            mesh.pass(60);
            mesh.repair("a4");
            mesh.pass(150);
        }
        mesh.kill("a4");
        assert_eq!(mesh.pass(60).len(), 1);
        mesh.repair("a4");
        assert_eq!(mesh.pass(60).len(), usize::from(is_planned));
        assert_eq!(mesh.pass(270).len(), usize::from(!is_planned));
    }
}

#[test]
fn a_server_that_becomes_slow_with_a_loss_between_hosts_is_named() {
    let mut mesh = Mesh::start("a1 a2 a3 b1 b2 b3", Bots::with_chat());
    let shop: ServiceCheck = "http://10.0.0.8/#name=shop".parse().unwrap();
    for host in mesh.world.ids() {
        mesh.world.set_checks(host, vec![shop.clone()]);
    }
    mesh.pass(300);
    // The index after the hosts stands for the services.
    let crosses = |from: usize, to: usize| from.max(to) < 6 && from / 3 != to / 3;
    let packets = (0..7).map(|from| (0..7).map(|to| crosses(from, to)).collect()).collect();
    let effect = canary_sim::Effect::Drop(0.1);
    mesh.world.impair(vec![Impairment { packets, effect, share: 1.0 }]);
    mesh.world.slow_service(&shop, Some(Duration::from_secs(2)));
    let messages = mesh.pass(240);
    let headlines = headlines(&messages);
    assert!(matches!(headlines[..], [_, second] if second.contains("shop")), "{headlines:?}");
}

/// The database is at the site of the hubs. When they return, zone c gets the old results of zone b.
#[test]
fn old_results_from_behind_a_repaired_cut_page_only_if_the_check_still_fails() {
    for seed in 0..12 {
        for rest in [None, Some(Failure::Timeout)] {
            let mut world = World::new(seed, Config::default(), Link::default());
            let rule = Rule::parse(RuleKind::Reach, "zone=a<->*").unwrap();
            world.set_rules(Rules::new([rule]).unwrap());
            let mut mesh = Mesh::boot_in(world, "a1 a2 b1 b2 c1", pager(30));
            let hubs = [mesh.host("a1"), mesh.host("a2")];
            let zone_b = [mesh.host("b1"), mesh.host("b2")];
            mesh.bots.pagers[0].unrouted.extend(zone_b.into_iter().chain(hubs));
            mesh.pass(60);
            mesh.set_database(Some(Failure::Timeout));
            for hub in hubs {
                mesh.world.put_on_island(hub, 1);
                mesh.world.fail_service(hub, &database(), None);
            }
            mesh.pass(80 + seed);
            mesh.set_database(rest);
            for hub in hubs {
                mesh.world.put_on_island(hub, 0);
            }
            let pages = pages_about_database(&mesh.pass(60));
            assert_eq!(pages > 0, rest.is_some(), "seed {seed}: {rest:?}");
        }
    }
}

/// All paths among 14 hosts fail for 17 of every 44 seconds, so every sender has always just returned.
#[test]
fn the_senders_of_a_mesh_that_flaps_keep_their_turns() {
    let case = Case::draw_from(880_102, 20).next().unwrap().realistic();
    let Outcome { tally, misses, .. } = case.play(Detail::Script);
    assert!(matches!(tally.numbers("messages"), [1..=3, 1..=3]), "{misses:#?}");
}

#[test]
fn the_alert_about_a_second_outage_begins_with_that_outage() {
    for failure in [Failure::Refused, Failure::Timeout] {
        for pause in [0, 5, 40] {
            let mut mesh = Mesh::start("a1 a2 a3 a4", pager(30));
            mesh.set_database(Some(failure));
            mesh.pass(48);
            mesh.set_database(None);
            let is_resolved = (0..45).any(|_| !mesh.pass(1).is_empty());
            assert!(is_resolved, "{failure:?}");
            mesh.pass(pause);
            let began = mesh.world.wall();
            mesh.set_database(Some(failure));
            let page = mesh.pass(60).into_iter().find(|message| message.is_page).unwrap();
            let incident = page.alert.incident;
            assert!(began.since(incident.since).as_secs() < 5, "{}", incident.text.summary);
        }
    }
}

/// The checks behind the gateway recover a little later, each at its next attempt.
#[test]
fn a_check_behind_a_lost_gateway_only_gets_an_alert_if_it_outlasts_that_fault() {
    let gateway = check("gateway:10.0.0.1");
    for (phase, outlasts) in (0..20).map(|phase| (phase, phase % 5 == 0)) {
        let chat = Bots::new(vec![Pager::new(0, Behaviour::Chat)]);
        let mesh = Mesh::start("a1 a2 a3 a4 a5 a6 a7", chat);
        let mut mesh = mesh.with_checks(&[gateway.clone(), database()]);
        let host = mesh.host("a2");
        mesh.pass(phase);
        mesh.world.fail_service(host, &gateway, Some(Failure::Timeout));
        assert_eq!(mesh.pass(70 + phase % 7).len(), 1, "phase {phase}");
        mesh.world.fail_service(host, &gateway, None);
        mesh.world.fail_service(host, &database(), outlasts.then_some(Failure::Timeout));
        let sent = texts(&mesh.pass(120));
        let is_reported = sent.iter().any(|text| text.starts_with("database is unreachable"));
        assert_eq!(is_reported, outlasts, "phase {phase}: {sent:#?}");
    }
}

/// Its first timeout may be taken for a firewall that limits the faster rate.
#[test]
fn a_service_that_dies_soon_after_a_loss_began_pages_in_time() {
    for seconds in (4..48).step_by(4) {
        let mut mesh = Mesh::start("a1 a2 a3", pager(30));
        // The index after the hosts stands for the services.
        let packets = (0..4).map(|from| (0..4).map(|to| to.max(from) == 3).collect()).collect();
        let effect = canary_sim::Effect::Drop(0.3);
        mesh.world.impair(vec![Impairment { packets, effect, share: 1.0 }]);
        mesh.pass(seconds);
        mesh.set_database(Some(Failure::Timeout));
        assert_eq!(mesh.pass(60).len(), 1, "after {seconds} s");
    }
}

/// Meshes in which ax and ay are cut off. No label joins them, and only they reach the receiver.
fn meshes_with_a_cut() -> impl Iterator<Item = Mesh> {
    ["a1 a2 a3 a4", "a1 a2 a3 a4 a5 a6 a7 a8 a9"].into_iter().map(|others| {
        let mut mesh = Mesh::start(&format!("{others} ax ay"), pager(30));
        let others = Vec::from_iter(others.split(' ').map(|name| mesh.host(name)));
        mesh.bots.pagers[0].unrouted.extend(others);
        mesh.put_on_island("ax ay", 2);
        mesh
    })
}

/// All that a person reads in a notification.
fn text(message: &Message) -> String {
    format!("{}. {}", message.alert.headline, message.alert.details(message.wall))
}

fn texts(messages: &[Message]) -> Vec<String> {
    messages.iter().map(text).collect()
}

fn headlines(messages: &[Message]) -> Vec<&str> {
    messages.iter().map(|message| message.alert.headline.as_str()).collect()
}

#[test]
fn a_bot_behind_a_cut_blames_its_last_neighbour_when_that_dies() {
    for mut mesh in meshes_with_a_cut() {
        assert_eq!(mesh.pass(120).len(), 1);
        mesh.kill("ay");
        let messages = mesh.pass(60);
        let headlines = headlines(&messages);
        assert!(matches!(headlines[..], [only] if only.starts_with("ay ")), "{headlines:?}");
    }
}

#[test]
fn the_end_of_a_cut_does_not_call_a_host_repaired_that_is_dead_behind_it() {
    for mut mesh in meshes_with_a_cut() {
        mesh.pass(10);
        mesh.kill("ay");
        mesh.pass(90);
        mesh.put_on_island("ax", 0);
        mesh.bots.pagers[0].unrouted.clear();
        let mut ends = mesh.pass(120);
        ends.retain(|message| message.alert.kind == MessageKind::Ended);
        let headlines = headlines(&ends);
        assert!(matches!(headlines[..], [only] if !only.starts_with("ay ")), "{headlines:?}");
    }
}

#[test]
fn a_bot_that_loses_many_hosts_beside_an_old_cut_blames_itself() {
    let mut mesh = Mesh::start("a1 a2 a3 a4 c1 c2 c3 b1 b2", pager(30));
    mesh.put_on_island("b1 b2", 2);
    mesh.pass(120);
    mesh.put_on_island("a2", 3);
    let mut messages = mesh.pass(60);
    messages.retain(|message| message.sender == mesh.host("a2"));
    let headlines = headlines(&messages);
    assert!(matches!(headlines[..], [only] if only.starts_with("a2 ")), "{headlines:?}");
}
