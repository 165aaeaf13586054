//! Plays meshes with rules behind firewalls that enforce them, and checks what the bots say.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Failure, Labels, NodeName, Status, Target};
use canary_insight::reach::{LabelledNode, suggest};
use canary_insight::{Assessment, Change, Insight, Severity};
use canary_sim::{HostId, Link, World};

const TIERS: &str = "tier=web->tier=app, tier=app->tier=db, same:tier";

/// Reads rules. Those that begin with `!` are never rules.
fn rules(text: &str) -> Rules {
    let rule = |text: &str| match text.trim().strip_prefix('!') {
        Some(text) => Rule::parse(RuleKind::Never, text).unwrap(),
        None => Rule::parse(RuleKind::Reach, text).unwrap(),
    };
    Rules::new(text.split(',').filter(|text| !text.is_empty()).map(rule)).unwrap()
}

/// The label of a node is its name without the number: `hub1` has `role=hub` and `tier=hub`.
fn labels(name: &str) -> Labels {
    let kind = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let key = if ["web", "app", "db"].contains(&kind) { "tier" } else { "role" };
    Labels::new([(key.to_owned(), kind.to_owned())]).unwrap()
}

struct Mesh {
    world: World,
    insights: Vec<Insight>,
    latest: Vec<Option<Assessment>>,
}

impl Mesh {
    /// Bots with these rules, behind a firewall that lets only the pairs of `design` pass.
    fn new(names: &str, stated: &str, design: Option<&str>) -> Self {
        let mut world = World::new(7, Config::default(), Link::default());
        world.set_rules(rules(stated));
        world.set_firewall(design.map(rules));
        let mut mesh = Self { world, insights: Vec::new(), latest: Vec::new() };
        names.split_whitespace().for_each(|name| mesh.add(name));
        mesh
    }

    /// A mesh whose rules state its design, after its start.
    fn settled(names: &str, stated: &str) -> Self {
        let mut mesh = Self::new(names, stated, Some(stated));
        mesh.run(60);
        mesh.assert_green();
        mesh
    }

    fn add(&mut self, name: &str) {
        let id = self.add_stopped(name, labels(name));
        self.world.start(id, &self.world.seeds_of(id));
    }

    fn add_stopped(&mut self, name: &str, labels: Labels) -> HostId {
        self.insights.push(Insight::new());
        self.latest.push(None);
        self.world.add_stopped(name, labels)
    }

    fn id(&self, name: &str) -> HostId {
        self.world.ids().find(|id| self.world.name(*id).as_str() == name).unwrap()
    }

    fn restart(&mut self, name: &str) {
        let id = self.id(name);
        self.insights[id.0] = Insight::new();
        self.world.start(id, &self.world.seeds_of(id));
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.world.run(Duration::from_secs(1));
            for id in self.world.ids() {
                let snapshot = self.world.snapshot(id);
                self.latest[id.0] = snapshot.map(|now| self.insights[id.0].assess(&now));
            }
        }
    }

    fn on(&self, name: &str) -> &Assessment {
        self.latest[self.id(name).0].as_ref().unwrap()
    }

    /// The kind and the culprit of each open incident on a bot.
    fn open(&self, name: &str) -> Vec<String> {
        let open = self.on(name).open.iter();
        open.map(|incident| {
            let kind = incident.kind.as_str();
            format!("{kind} {}", incident.culprit)
        })
        .collect()
    }

    /// How many incidents a bot has ever opened.
    fn opened(&self, name: &str) -> usize {
        self.on(name).events.iter().filter(|event| event.change == Change::Opened).count()
    }

    fn assert_green(&self) {
        for report in self.latest.iter().flatten() {
            assert!(report.is_green, "{}", report.verdict);
        }
    }

    fn assert_says(&self, name: &str, words: &str) {
        let verdict = &self.on(name).verdict;
        assert!(verdict.contains(words), "{name}: {verdict}");
    }

    fn deny(&mut self, from: &str, to: &str, how: Option<Failure>) {
        for source in from.split(' ') {
            for target in to.split(' ') {
                self.world.deny(self.id(source), self.id(target), how);
            }
        }
    }
}

const HUBS: &str = "hub1 hub2 spoke1 spoke2 spoke3 spoke4";
const SIX: &str = "db1 db2 app1 app2 web1 web2";

#[test]
fn healthy_shapes_are_green_and_no_bot_dials_a_pair_that_is_not_required() {
    let many: Vec<_> = (1..=60).map(|number| format!("spoke{number}")).collect();
    let many = format!("hub1 hub2 {}", many.join(" "));
    for (names, stated, pairs) in [
        (HUBS, "role=hub<->*", 18),
        (HUBS, "*->role=hub", 10),
        (HUBS, "role=spoke->role=hub", 8),
        ("hub1 spoke1", "spoke1->hub1", 1),
        ("spoke1 spoke2 spoke3 hub1", "hub1->*", 3),
        (SIX, TIERS, 14),
        ("db1 app1 web1", TIERS, 2),
        (&many, "*->role=hub", 122),
    ] {
        let mut mesh = Mesh::settled(names, stated);
        mesh.run(200);
        mesh.assert_green();
        for name in names.split(' ') {
            assert_eq!((mesh.opened(name), mesh.on(name).coverage.ok), (0, pairs), "{stated}");
            let snapshot = mesh.world.snapshot(mesh.id(name)).unwrap();
            assert_eq!(snapshot.present().count() + 1, mesh.world.len(), "{stated}");
        }
        assert_eq!(mesh.world.dropped_by_firewall(), 0, "{stated}");
    }
}

#[test]
fn every_bot_names_a_dead_spoke_within_20_seconds_whether_or_not_the_hubs_dial_it() {
    for stated in ["role=hub<->*", "*->role=hub", "role=spoke->role=hub"] {
        let mut mesh = Mesh::settled(HUBS, stated);
        mesh.world.silence(mesh.id("spoke4"), true);
        mesh.run(20);
        for name in ["hub1", "hub2", "spoke1"] {
            assert_eq!(mesh.open(name), ["node_unreachable spoke4"], "{stated}, {name}");
        }
        mesh.assert_says("spoke4", "cut off from hub1 and hub2 (role hub)");
        mesh.run(100);
        mesh.world.silence(mesh.id("spoke4"), false);
        mesh.run(40);
        mesh.assert_green();
        HUBS.split(' ').for_each(|name| assert_eq!(mesh.opened(name), 1, "{stated}, {name}"));
    }
}

#[test]
fn a_host_that_only_dials_out_and_dies_right_after_its_start_is_named_as_soon() {
    let mut mesh = Mesh::settled(HUBS, "*->role=hub");
    for name in ["spoke5", "spoke6", "spoke7"] {
        mesh.add(name);
        mesh.run(2);
        mesh.world.silence(mesh.id(name), true);
        mesh.run(20);
        let open = mesh.open("hub1");
        assert!(open.iter().any(|incident| incident.contains(name)), "{name}: {open:?}");
        mesh.world.silence(mesh.id(name), false);
        mesh.run(60);
    }
}

#[test]
fn each_spoke_says_that_it_is_cut_off_from_the_hubs_if_both_die() {
    for stated in ["role=hub<->*", "*->role=hub"] {
        let mut mesh = Mesh::settled(HUBS, stated);
        (0..2).for_each(|hub| mesh.world.crash(HostId(hub)));
        for seconds in [20, 100] {
            mesh.run(seconds);
            assert_eq!(mesh.open("spoke3"), ["host_cut_off spoke3"]);
            mesh.assert_says("spoke3", "cut off from hub1 and hub2 (role hub)");
        }
        mesh.restart("hub1");
        mesh.restart("hub2");
        mesh.run(50);
        mesh.assert_green();
        assert_eq!((mesh.opened("spoke3"), mesh.opened("hub1")), (1, 0), "{stated}");
    }
}

#[test]
fn large_zones_that_only_their_gateways_connect_stay_green() {
    let stated = "same:zone, gateway-a<->gateway-b";
    let mut mesh = Mesh::new("", stated, Some(stated));
    for zone in ["a", "b"] {
        let labels = Labels::new([("zone".to_owned(), zone.to_owned())]).unwrap();
        let gateway = mesh.add_stopped(&format!("gateway-{zone}"), labels.clone());
        mesh.world.start(gateway, &[HostId(0)]);
        for number in 1..70 {
            let id = mesh.add_stopped(&format!("{zone}{number}"), labels.clone());
            mesh.world.start(id, &[gateway]);
        }
    }
    mesh.world.run(Duration::from_secs(60));
    let (observer, mut insight) = (mesh.id("a1"), Insight::new());
    for _ in 0..120 {
        mesh.world.run(Duration::from_secs(1));
        let report = insight.assess(&mesh.world.snapshot(observer).unwrap());
        assert!(report.is_green, "{}", report.verdict);
    }
}

#[test]
fn nodes_behind_a_dead_one_have_no_incident_of_their_own() {
    let stated = "n2->n1, n3->n2, n4->n3, n5->n4, n6->n5, n7->n6, n8->n7";
    let mut mesh = Mesh::new("n1", stated, Some(stated));
    for number in 1..8 {
        let id = mesh.add_stopped(&format!("n{}", number + 1), Labels::default());
        mesh.world.start(id, &[HostId(number - 1)]);
    }
    mesh.run(60);
    mesh.world.crash(mesh.id("n3"));
    mesh.run(90);
    assert_eq!(mesh.open("n8"), ["bot_down n3"]);
    assert_eq!(mesh.opened("n8"), 1);
}

#[test]
fn the_goodbye_of_the_only_hub_reaches_all_spokes_and_resolves_no_incident() {
    let spokes: Vec<_> = (1..=40).map(|number| format!("spoke{number}")).collect();
    let mut mesh = Mesh::settled(&format!("hub1 {}", spokes.join(" ")), "*->role=hub");
    mesh.world.crash(mesh.id("spoke40"));
    mesh.run(30);
    mesh.world.leave(mesh.id("hub1"));
    mesh.run(60);
    for spoke in &spokes[..39] {
        assert_eq!(mesh.open(spoke), ["node_unreachable spoke40"], "{spoke}");
        assert_eq!(mesh.opened(spoke), 1, "{spoke}");
    }
}

#[test]
fn a_namesake_of_a_host_that_only_dials_out_does_not_dial_it() {
    let mut mesh = Mesh::settled(HUBS, "*->role=hub");
    let namesake = mesh.add_stopped("spoke1", labels("spoke1"));
    mesh.world.start(namesake, &[mesh.id("hub1")]);
    mesh.run(60);
    assert_eq!(mesh.world.dropped_by_firewall(), 0);
    let verdict = &mesh.latest[namesake.0].as_ref().unwrap().verdict;
    assert!(verdict.contains("the name spoke1 is already used by a running node"), "{verdict}");
}

#[test]
fn a_hub_that_returns_as_a_spoke_leaves_no_failing_pair() {
    let mut mesh = Mesh::new(HUBS, "role=hub<->*", None);
    mesh.run(60);
    let hub = mesh.id("hub2");
    mesh.world.crash(hub);
    mesh.run(1);
    let spoke = mesh.add_stopped("hub2", labels("spoke"));
    mesh.world.move_to(spoke, mesh.world.target(hub).clone());
    mesh.world.start(spoke, &[mesh.id("hub1")]);
    mesh.run(120);
    mesh.assert_green();
    assert_eq!(mesh.opened("hub1"), 0);
}

#[test]
fn spokes_say_why_they_see_no_other_node_after_the_only_hub_left() {
    let mut mesh = Mesh::settled("hub1 spoke1 spoke2", "*->role=hub");
    mesh.world.leave(mesh.id("hub1"));
    mesh.run(60);
    mesh.assert_says("spoke1", "spoke1 is cut off from spoke2, because hub1 left");
    assert!(!mesh.on("spoke1").is_green);
    mesh.restart("hub1");
    mesh.run(30);
    mesh.assert_green();
    assert_eq!(mesh.opened("spoke1"), 0);
}

#[test]
fn hosts_that_only_dial_out_may_have_the_same_address() {
    let stated = "*->role=hub, !role=spoke->role=spoke";
    let mut mesh = Mesh::new("hub1 hub2", stated, Some(stated));
    for name in ["spoke1", "spoke2"] {
        let id = mesh.world.add_stopped(name, labels(name));
        mesh.world.move_to(id, "192.168.1.10:8081".parse::<Target>().unwrap());
        mesh.insights.push(Insight::new());
        mesh.latest.push(None);
        mesh.restart(name);
    }
    mesh.run(60);
    mesh.assert_green();
    mesh.assert_says("hub1", "2 forbidden paths can't be tested");

    mesh.world.crash(mesh.id("spoke1"));
    mesh.run(60);
    assert_eq!(mesh.open("hub2"), ["node_unreachable spoke1"]);
    mesh.assert_says("hub2", "spoke1 (192.168.1.10) has been silent");
    mesh.restart("spoke1");
    mesh.run(40);
    mesh.assert_green();
}

#[test]
fn a_quick_restart_of_a_host_that_only_dials_out_is_no_incident() {
    let mut mesh = Mesh::settled(HUBS, "*->role=hub");
    mesh.world.crash(mesh.id("spoke2"));
    mesh.run(1);
    mesh.restart("spoke2");
    mesh.run(60);
    mesh.assert_green();
    HUBS.split(' ').for_each(|name| assert_eq!(mesh.opened(name), 0, "{name}"));
}

#[test]
fn a_host_that_dials_no_other_one_can_say_goodbye() {
    let mut mesh = Mesh::settled("db1 app1 app2 web1", TIERS);
    mesh.world.leave(mesh.id("db1"));
    mesh.run(40);
    let db = mesh.world.member(mesh.id("web1"), &"db1".parse().unwrap()).unwrap();
    assert_eq!((db.status, mesh.opened("web1")), (Status::Left, 0));
}

#[test]
fn a_broken_path_to_one_hub_kills_no_node() {
    let mut mesh = Mesh::settled(HUBS, "*->role=hub");
    mesh.world.cut(mesh.id("spoke1"), mesh.id("hub2"), true);
    mesh.run(120);
    for name in HUBS.split(' ') {
        assert_eq!(mesh.open(name), ["path_failing spoke1 -> hub2"], "{name}");
        assert_eq!(mesh.opened(name), 1, "{name}");
    }
}

#[test]
fn both_sides_of_a_cut_between_tiers_have_the_same_incident() {
    let mut mesh = Mesh::settled(SIX, TIERS);
    mesh.deny("app1 app2", "db1 db2", Some(Failure::Timeout));
    mesh.run(30);
    for name in SIX.split(' ') {
        assert_eq!(mesh.open(name), ["partition tier=db <-> rest"], "{name}");
        assert_eq!(mesh.opened(name), 1, "{name}");
    }
}

#[test]
fn a_forbidden_connection_is_critical_until_a_living_target_is_closed_again() {
    let stated = format!("{TIERS}, !tier=web->tier=db:5432");
    let mut mesh = Mesh::settled(SIX, &stated);
    mesh.assert_says("db1", "4 forbidden paths are blocked");
    mesh.world.set_firewall(Some(rules(&format!("{TIERS}, web1->db2"))));
    mesh.run(30);
    mesh.assert_says("db1", "web1 has been able to connect to db2 since");
    mesh.assert_says("db1", "(port 5432). That violates");
    assert_eq!(mesh.on("db1").open[0].severity, Severity::Critical);

    mesh.world.silence(mesh.id("db2"), true);
    mesh.run(90);
    assert!(mesh.open("app1").contains(&"forbidden_connection web1 -> db2".to_owned()));
    let never = &mesh.on("app1").reach.rules[3];
    assert_eq!((never.holding, never.broken, never.not_measured()), (2, 1, 1));

    mesh.world.set_firewall(Some(rules(TIERS)));
    mesh.world.silence(mesh.id("db2"), false);
    mesh.run(60);
    mesh.assert_green();
}

#[test]
fn a_forbidden_connection_stays_open_while_its_nodes_restart() {
    let mut mesh = Mesh::settled(SIX, &format!("{TIERS}, !tier=web->tier=db"));
    mesh.world.set_firewall(Some(rules(&format!("{TIERS}, web1->db2"))));
    mesh.run(40);
    for name in ["db2", "web1"] {
        mesh.world.leave(mesh.id(name));
        mesh.run(90);
        mesh.restart(name);
        mesh.run(60);
    }
    let changes: Vec<_> = mesh.on("app1").events.iter().map(|event| event.change).collect();
    assert!(!changes.contains(&Change::Closed), "{changes:?}");
    assert_eq!(mesh.open("app1"), ["forbidden_connection web1 -> db2"]);
}

#[test]
fn a_second_node_at_the_address_of_a_target_ends_no_breach() {
    let mut mesh = Mesh::settled(HUBS, "*->role=hub, !role=hub->role=spoke");
    mesh.world.set_firewall(Some(rules("*->role=hub, hub1->spoke1, hub1->spoke9")));
    mesh.run(60);
    let twin = mesh.add_stopped("spoke9", labels("spoke9"));
    mesh.world.move_to(twin, mesh.world.target(mesh.id("spoke1")).clone());
    mesh.world.start(twin, &[mesh.id("hub1")]);
    mesh.run(120);
    assert_eq!(mesh.open("hub2"), ["forbidden_connection hub1 -> spoke1"]);
}

#[test]
fn a_never_rule_alone_leaves_all_other_pairs_required() {
    let mesh = Mesh::settled(SIX, "!tier=web->tier=db");
    mesh.assert_says("web1", "All 26 required paths among 6 nodes work, and 4 forbidden paths");
}

#[test]
fn pairs_that_never_worked_are_one_incident_that_hides_no_death() {
    let mut mesh = Mesh::new(HUBS, "", Some("role=hub<->*"));
    mesh.run(120);
    for name in HUBS.split(' ') {
        mesh.assert_says(name, "12 of 30 paths have never worked");
        mesh.assert_says(name, "This affects connections among role=spoke");
        assert_eq!((mesh.opened(name), mesh.on(name).open[0].severity), (1, Severity::Warning));
    }
    let died = mesh.world.wall();
    mesh.world.silence(mesh.id("spoke4"), true);
    mesh.run(20);
    for name in ["hub1", "spoke1"] {
        assert_eq!(mesh.open(name)[0], "node_unreachable spoke4");
        assert!(died.since(mesh.on(name).open[0].since) < Duration::from_secs(10));
        assert_eq!(mesh.opened(name), 2);
    }
    mesh.world.silence(mesh.id("spoke4"), false);
    mesh.world.set_firewall(None);
    mesh.run(90);
    mesh.assert_green();
    assert_eq!(mesh.opened("hub1"), 2);
}

#[test]
fn one_cause_of_pairs_that_never_worked_is_named_and_says_so() {
    let mut mesh = Mesh::new(SIX, "", Some("!tier=web->tier=app"));
    mesh.run(90);
    for name in SIX.split(' ') {
        assert_eq!(mesh.open(name), ["one_way tier=web -> tier=app"], "{name}");
        mesh.assert_says(name, "haven't worked since their bots started");
        assert_eq!(mesh.opened(name), 1);
    }
}

#[test]
fn many_failing_pairs_without_a_cause_are_one_incident_that_hides_no_death() {
    let mut mesh = Mesh::new(SIX, "", None);
    mesh.run(60);
    mesh.world.set_firewall(Some(rules(TIERS)));
    mesh.run(17);
    mesh.assert_says("db1", "16 of 30 paths have been failing");
    mesh.run(200);
    mesh.assert_says("db1", "between tier=web and tier=db");
    mesh.world.crash(mesh.id("app2"));
    mesh.run(20);
    assert!(mesh.open("db1").iter().any(|incident| incident.ends_with(" app2")));
    mesh.world.set_firewall(None);
    mesh.restart("app2");
    mesh.run(90);
    mesh.assert_green();
    assert_eq!(mesh.opened("db1"), 2);
}

#[test]
fn a_pattern_outlasts_the_outage_of_a_source_and_ends_when_few_pairs_are_left() {
    let mut mesh = Mesh::new(SIX, "", None);
    mesh.run(60);
    mesh.world.set_firewall(Some(rules(TIERS)));
    mesh.run(100);
    let is_pattern = |open: Vec<String>| open.len() == 1 && open[0].starts_with("many_pairs_fail");
    mesh.world.silence(mesh.id("web1"), true);
    mesh.run(40);
    mesh.world.silence(mesh.id("web1"), false);
    mesh.run(200);
    for name in ["db1", "web1"] {
        assert!(is_pattern(mesh.open(name)), "{name}: {:?}", mesh.open(name));
    }
    mesh.world.set_firewall(None);
    mesh.deny("web1", "db1", Some(Failure::Timeout));
    mesh.run(120);
    assert_eq!(mesh.open("db1"), ["path_failing web1 -> db1"]);
    mesh.world.set_firewall(Some(rules(TIERS)));
    mesh.run(30);
    assert!(mesh.open("db1")[0].starts_with("many_pairs_fail"), "{:?}", mesh.open("db1"));
}

#[test]
fn only_a_lasting_excess_of_a_limit_is_a_warning() {
    let normal = Link::default();
    let slow = Link { delay: Duration::from_micros(1200), ..normal };
    let lossy = Link { loss: 0.008, ..normal };
    for (limit, link, words) in [("rtt=2ms", slow, "Round trips"), ("loss=0.1%", lossy, "packets")]
    {
        let mut mesh = Mesh::settled(HUBS, &format!("role=hub<->*#{limit}"));
        mesh.world.set_link(link);
        mesh.run(20);
        mesh.world.set_link(normal);
        mesh.run(400);
        assert_eq!(mesh.opened("hub1"), 0, "{limit}");

        mesh.world.set_link(link);
        mesh.run(300);
        mesh.assert_says("spoke1", words);
        mesh.assert_says("spoke1", &format!("#{limit}'"));
        assert_eq!(mesh.on("spoke1").open[0].severity, Severity::Warning);
        mesh.world.set_link(normal);
        mesh.run(180);
        mesh.assert_green();
        assert_eq!(mesh.opened("spoke1"), 1, "{limit}");
    }
}

#[test]
fn mistakes_in_the_rules_are_reported() {
    let mut mesh = Mesh::new(HUBS, "role=hub<->*, !role=spok->role=hub", None);
    mesh.run(40);
    mesh.assert_says("hub1", "has no effect: no node matches role=spok");

    mesh.world.set_rules(rules("role=hub<->*"));
    mesh.world.leave(mesh.id("spoke2"));
    mesh.run(2);
    mesh.restart("spoke2");
    mesh.run(40);
    mesh.assert_says("hub1", "spoke2 has different reachability rules from hub1");

    let mut mesh = Mesh::new(HUBS, "same:role", None);
    mesh.run(120);
    mesh.assert_says("spoke1", "The reachability rules split the mesh");
    assert_eq!((mesh.on("spoke1").is_green, mesh.opened("spoke1")), (false, 0));
}

#[test]
fn a_suggestion_has_few_rules_and_requires_exactly_the_pairs_that_work() {
    for (names, design, expected) in [
        (HUBS, "role=hub<->role=spoke, role=hub->role=hub", "role=hub<->*"),
        (HUBS, "role=spoke->role=hub, hub1<->hub2", "*->role=hub"),
        (SIX, TIERS, "same:tier, tier=app->tier=db, tier=web->tier=app"),
        (HUBS, "*->role=hub, spoke1<->spoke3", "*->role=hub, spoke1<->spoke3"),
        (HUBS, "*<->*", "*<->*"),
    ] {
        let mesh = Mesh::new(names, "", None);
        let records: Vec<_> = mesh.world.snapshots().map(|snapshot| snapshot.me).collect();
        let nodes =
            records.iter().map(|node| LabelledNode { name: &node.name, labels: &node.labels });
        let design = rules(design);
        let works =
            |source: usize, target: usize| design.requires(&records[source], &records[target]);
        let found = suggest(&nodes.collect::<Vec<_>>(), works);
        let texts: BTreeSet<_> = found.rules.iter().map(ToString::to_string).collect();
        assert_eq!(Vec::from_iter(texts).join(", "), expected);
        let found = Rules::new(found.rules).unwrap();
        let required = |rules: &Rules| -> Vec<(&NodeName, &NodeName)> {
            let pairs =
                records.iter().flat_map(|one| records.iter().map(move |other| (one, other)));
            let pairs = pairs.filter(|(one, other)| one != other && rules.requires(one, other));
            pairs.map(|(one, other)| (&one.name, &other.name)).collect()
        };
        assert_eq!(required(&found), required(&design));
    }
}
