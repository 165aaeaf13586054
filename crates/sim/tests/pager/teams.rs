//! A receiver with `only` or `except` hears about its own part, and the promise holds for that
//! part.

use canary_alerts::MessageKind::{Ended, Opened};
use canary_alerts::Selection;
use canary_core::{Config, Failure, Labels, ServiceCheck};
use canary_sim::bots::{Behaviour, Bots, Pager};
use canary_sim::{Link, World};

use super::{Mesh, check, database, headlines, texts};

const HOSTS: &str = "a1 a2 a3 b1 b2 c1 c2";

pub(super) fn printer() -> ServiceCheck {
    check("ping:10.3.0.40#name=printer")
}

fn selection(only: &str, except: &str) -> Selection {
    let [only, except] =
        [only, except].map(|of| of.split_whitespace().map(str::to_owned).collect());
    Selection { only, except }
}

/// The first receiver has the selection, and the second hears about everything.
fn start(behaviour: Behaviour, selection: Selection) -> Mesh {
    let mut team = Pager::new(0, behaviour);
    team.selection = selection;
    let bots = Bots::new(vec![team, Pager::new(1, Behaviour::Chat)]);
    let mut mesh = Mesh::start(HOSTS, bots).with_checks(&[database(), printer()]);
    mesh.give_to(&database(), "dba");
    mesh.give_to(&printer(), "office");
    mesh
}

impl Mesh {
    pub(super) fn give_to(&mut self, check: &ServiceCheck, team: &str) {
        self.world.label_check(check, &Labels::new([("team".into(), team.into())]).unwrap());
    }

    fn fail_from(&mut self, names: &str, check: &ServiceCheck, failure: Option<Failure>) {
        for name in names.split(' ') {
            self.world.fail_service(self.host(name), check, failure);
        }
    }
}

#[test]
fn a_team_hears_of_its_database_and_its_recovery_whatever_the_printer_does() {
    for (only, except) in [("team=dba", ""), ("database", ""), ("", "team=office"), ("", "printer")]
    {
        let mut mesh = start(Behaviour::Chat, selection(only, except));
        mesh.set_checks_failing(&[database(), printer()], Some(Failure::Timeout));
        assert_eq!(headlines(&mesh.pass(90)), ["database is down"], "{only}{except}");
        assert_eq!(mesh.reasons("a1"), ["filtered"]);
        mesh.set_database(None);
        assert_eq!(headlines(&mesh.pass(70)), ["database is back up"]);
        mesh.set_checks_failing(&[printer()], None);
        assert_eq!(mesh.kinds_by_receiver(120), [vec![], vec![Opened, Ended]]);
    }
}

#[test]
fn a_team_is_told_if_its_database_dies_with_hosts_that_it_does_not_hear_about() {
    for hosts in ["b1", "b1 b2"] {
        let mut mesh = start(Behaviour::CriticalOnly, selection("team=dba", ""));
        mesh.kill(hosts);
        mesh.set_database(Some(Failure::Timeout));
        let pages = texts(&mesh.pass(75));
        assert!(matches!(&pages[..], [page] if page.contains("database")), "{pages:?}");
        mesh.set_database(None);
        assert_eq!(headlines(&mesh.pass(70)), ["database is back up"], "{hosts}");
    }
}

#[test]
fn hosts_match_by_name_or_label_and_resolve_without_waiting_for_others() {
    for (only, except) in [("zone=b", ""), ("b1", ""), ("", "zone=c"), ("zone=b zone=c", "c1")] {
        let mut mesh = start(Behaviour::CriticalOnly, selection(only, except));
        mesh.kill("b1 c1");
        let pages = mesh.pass(70);
        assert!(matches!(headlines(&pages)[..], [page] if page.contains("b1")), "{only}{except}");
        mesh.repair("b1");
        assert_eq!(headlines(&mesh.pass(70)), ["b1 is reachable again"], "{only}{except}");
        mesh.repair("c1");
        assert!(mesh.pass(120).is_empty());
    }
}

#[test]
fn a_path_matches_by_either_end() {
    for (only, except, pages) in
        [("a1", "", 1), ("zone=b", "", 1), ("zone=c", "", 0), ("", "b1", 0), ("", "c1", 1)]
    {
        let mut mesh = start(Behaviour::Chat, selection(only, except));
        let [one, other] = ["a1", "b1"].map(|name| mesh.host(name));
        mesh.world.cut(one, other, true);
        mesh.world.cut(other, one, true);
        let [team, all] = &mesh.kinds_by_receiver(120)[..] else { panic!() };
        assert_eq!((team.len(), all.len()), (pages, 1), "only {only}, except {except}");
    }
}

#[test]
fn a_check_matches_a_zone_only_if_it_fails_nowhere_else() {
    for (hosts, expected) in [("b1 b2", vec![Opened, Ended]), ("c1 c2", vec![]), (HOSTS, vec![])] {
        let mut mesh = start(Behaviour::Chat, selection("zone=b", ""));
        mesh.fail_from(hosts, &printer(), Some(Failure::Timeout));
        let mut kinds = mesh.kinds_by_receiver(100).remove(0);
        mesh.fail_from(hosts, &printer(), None);
        kinds.extend(mesh.kinds_by_receiver(120).remove(0));
        assert_eq!(kinds, expected, "{hosts}");
    }
}

#[test]
fn a_zone_that_stays_down_after_the_others_have_recovered_is_told() {
    let mut mesh = start(Behaviour::Chat, selection("zone=b", ""));
    mesh.fail_from(HOSTS, &printer(), Some(Failure::Timeout));
    assert!(mesh.pass(100).is_empty());
    mesh.fail_from("a1 a2 a3 c1 c2", &printer(), None);
    assert_eq!(mesh.pass(90).len(), 1);
}

#[test]
fn an_open_alert_keeps_its_check_if_the_filter_or_the_label_changes() {
    for changes_label in [false, true] {
        let mut mesh = start(Behaviour::CriticalOnly, selection("team=dba", ""));
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.pass(70).len(), 1);
        if changes_label {
            mesh.give_to(&database(), "office");
        } else {
            mesh.bots.pagers[0].selection = selection("team=office", "");
            mesh.world.ids().for_each(|host| mesh.bots.reload(host));
        }
        assert!(mesh.pass(400).is_empty());
        mesh.restart();
        assert!(mesh.pass(400).is_empty());
        mesh.set_database(None);
        assert_eq!(headlines(&mesh.pass(70)), ["database is back up"]);
    }
}

#[test]
fn a_bot_that_does_not_know_the_labels_of_a_check_sends() {
    let unknown = check("tcp:10.0.0.7:443#name=shop");
    for (only, except, pages) in [("team=dba", "", 1), ("", "team=web", 1), ("database", "", 0)] {
        let mut mesh = start(Behaviour::Chat, selection(only, except));
        for host in ["c1", "c2"].map(|name| mesh.host(name)) {
            mesh.world.set_checks(host, vec![unknown.clone()]);
        }
        assert!(mesh.pass(90).is_empty());
        mesh.set_checks_failing(std::slice::from_ref(&unknown), Some(Failure::Refused));
        assert_eq!(mesh.pass(90).len(), pages, "only {only}, except {except}");
    }
}

#[test]
fn editing_or_removing_a_failing_check_tells_no_other_team() {
    let slower = check("ping:10.3.0.40#every=20s&name=printer");
    for edited in [Some(slower), Some(check("ping:10.3.0.40#name=plotter")), None] {
        let mut mesh = start(Behaviour::Chat, selection("team=dba", ""));
        let failing = Vec::from_iter(edited.iter().cloned().chain([printer()]));
        mesh.set_checks_failing(&failing, Some(Failure::Timeout));
        assert_eq!(mesh.kinds_by_receiver(90), [vec![], vec![Opened]]);
        let mut checks = vec![database()];
        if let Some(edited) = &edited {
            mesh.give_to(edited, "office");
            checks.push(edited.clone());
        }
        mesh.roll_out_checks(0, &checks);
        assert_eq!(headlines(&mesh.pass(200)), [""; 0], "{edited:?}");
    }
}

#[test]
fn a_storm_elsewhere_does_not_delay_a_team() {
    let mut mesh = start(Behaviour::CriticalOnly, selection("team=dba", ""));
    for host in ["a3", "b2", "c2"] {
        mesh.kill(host);
        assert!(mesh.pass(70).is_empty());
    }
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(mesh.pass(60).len(), 1);
}

#[test]
fn a_silence_covers_checks_by_their_label() {
    let mut mesh = start(Behaviour::Chat, Selection::default());
    mesh.silence("team=office");
    mesh.set_checks_failing(&[printer()], Some(Failure::Timeout));
    assert!(mesh.pass(120).is_empty());
    mesh.set_database(Some(Failure::Timeout));
    assert_eq!(headlines(&mesh.pass(120)), ["database is down"]);
}

#[test]
fn alertmanager_gets_each_check_under_its_own_labels_and_resolves_it_alone() {
    let mut mesh = start(Behaviour::Forgetful, Selection::default());
    mesh.set_checks_failing(&[database(), printer()], Some(Failure::Timeout));
    mesh.pass(70);
    assert_eq!(mesh.routed(), ["team=dba", "team=office"]);
    mesh.restart();
    mesh.pass(100);
    mesh.set_database(None);
    mesh.pass(130);
    assert_eq!(mesh.routed(), ["team=dba resolved", "team=office"]);
}

#[test]
fn a_go_bot_in_the_mesh_does_not_take_the_labels_off_a_check() {
    let world = World::new(1, Config::default(), Link::default()).with_old_bots();
    let bots = Bots::new(vec![Pager::new(0, Behaviour::Forgetful)]);
    let mut mesh = Mesh::boot_in(world, HOSTS, bots);
    mesh.give_to(&database(), "dba");
    let go_bot = mesh.world.add_stopped("go", Labels::default());
    mesh.world.start_old_bot(go_bot, &[mesh.host("a1")]);
    mesh.pass(60);
    let snapshot = mesh.world.snapshot(mesh.host("a1")).unwrap();
    assert!(snapshot.present().any(|node| !node.takes_part && node.row.is_some()));

    mesh.fail_from(HOSTS, &database(), Some(Failure::Timeout));
    mesh.pass(70);
    assert_eq!(mesh.routed(), ["team=dba"]);
}

#[test]
fn a_team_with_many_checks_resolves_alone_in_alertmanager_and_keeps_its_own_text() {
    let own = Vec::from_iter((1..=6).map(|n| check(&format!("tcp:10.0.0.9:543{n}#name=pg{n}"))));
    let cart = check("tcp:10.0.0.9:80#name=cart");
    let all = [&own[..], std::slice::from_ref(&cart)].concat();
    let bots = Bots::new(vec![Pager::new(0, Behaviour::Forgetful)]);
    let mut mesh = Mesh::start(HOSTS, bots).with_checks(&all);
    for check in &all {
        mesh.give_to(check, if *check == cart { "web" } else { "dba" });
    }
    mesh.set_checks_failing(&all, Some(Failure::Timeout));
    mesh.pass(70);
    let routed = &mesh.bots.pagers[0].confirmed.last().unwrap().alert.routed;
    let has_cart = routed.iter().map(|of| of.incident.text.summary.contains("cart"));
    assert_eq!(Vec::from_iter(has_cart), [false, true]);
    mesh.set_checks_failing(&own, None);
    mesh.pass(130);
    assert_eq!(mesh.routed(), ["team=dba resolved", "team=web"]);
}

#[test]
fn a_team_gets_the_times_of_its_own_check_on_a_shared_server() {
    let cart = check("tcp:10.0.0.9:80#name=cart");
    let mut team = Pager::new(0, Behaviour::Chat);
    team.selection = selection("database", "");
    let bots = Bots::new(vec![team, Pager::new(1, Behaviour::Chat)]);
    let mut mesh = Mesh::start(HOSTS, bots).with_checks(&[database(), cart.clone()]);
    mesh.set_checks_failing(&[cart], Some(Failure::Timeout));
    assert!(mesh.pass(600).is_empty());
    let failed_at = mesh.world.wall();
    mesh.set_database(Some(Failure::Timeout));
    let opened = mesh.pass(100);
    assert!(opened[0].alert.incident.since >= failed_at, "{:?}", texts(&opened));
    mesh.set_database(None);
    let ended = texts(&mesh.pass(70));
    assert!(matches!(&ended[..], [text] if text.contains("lasted 1 minute")), "{ended:?}");
}

impl Mesh {
    /// The labels of checks in the latest notification.
    fn routed(&self) -> Vec<String> {
        let mut all = Vec::new();
        for routed in &self.bots.pagers[0].confirmed.last().unwrap().alert.routed {
            let labels =
                routed.labels.of_checks.iter().map(|(key, value)| format!("{key}={value}"));
            all.push(labels.collect::<String>() + if routed.is_over { " resolved" } else { "" });
        }
        all
    }
}
