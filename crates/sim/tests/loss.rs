//! Plays heavy packet loss in small companies, also after other faults, and checks the culprit.

use std::sync::Arc;
use std::time::Duration;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Labels};
use canary_insight::{Assessment, IncidentState, Insight, Kind, Tense};
use canary_sim::{Clock, Effect, HostId, Impairment, Line, Link, World};

const FLAT: &[&str] = &[];
const HUBS: &[&str] = &["role=hub<->*"];
const NAT: &[&str] = &["*->role=hub"];
const TIERS: &[&str] = &["tier=c->tier=b", "tier=b->tier=a", "same:tier"];

struct Company {
    world: World,
    insights: Vec<Insight>,
    latest: Vec<Assessment>,
    /// Each incident of each bot, as it was when it opened.
    opened: Vec<(HostId, Arc<IncidentState>)>,
}

impl Company {
    /// The first letter of a host is its site. The hubs are `a1` and `a2`.
    fn new(hosts: &str, rules: &[&str], wan_millis: u64, has_zones: bool, seed: u64) -> Self {
        let mut world = World::new(seed, Config::default(), Link::default());
        world.start_pulses(seed);
        let stated = rules.iter().map(|text| Rule::parse(RuleKind::Reach, text).unwrap());
        let stated = Rules::new(stated).unwrap();
        world.set_rules(stated.clone());
        world.set_firewall((!rules.is_empty()).then_some(stated));
        for site in 0..3 {
            world.add_uplink(Line::LOCAL.longer_by(Duration::from_millis(wan_millis) / 2), site);
        }
        let mut insights = Vec::new();
        for name in hosts.split(' ') {
            let site = &name[..1];
            let mut labels = Vec::from_iter(has_zones.then_some(("zone", site)));
            if rules == TIERS {
                labels = vec![("tier", site)];
            } else if rules != FLAT {
                labels.push(("role", if ["a1", "a2"].contains(&name) { "hub" } else { "spoke" }));
            }
            let labels = labels.iter().map(|(key, value)| (key.to_string(), value.to_string()));
            let id = world.add_stopped(name, Labels::new(labels).unwrap());
            world.set_uplink(id, "abc".find(site).unwrap());
            insights.push(Insight::new());
        }
        for id in world.ids() {
            let target = if rules == TIERS && world.name(id).as_str() >= "c" { "b1" } else { "a1" };
            let seeds: Vec<_> =
                world.ids().filter(|id| world.name(*id).as_str() == target).collect();
            world.start(id, &seeds);
        }
        let mut company = Self { world, insights, latest: Vec::new(), opened: Vec::new() };
        company.pass(60);
        company
    }

    /// From now on, the link of a host or of a site loses so many per cent in each direction.
    fn lose(&mut self, place: &str, percent: u32) -> &mut Self {
        let names = self.world.ids().map(|id| self.world.name(id).as_str());
        let inside: Vec<_> = names.map(|name| name.starts_with(place)).chain([false]).collect();
        let packets = inside.iter().map(|from| inside.iter().map(|to| from != to).collect());
        let effect = Effect::Drop(f64::from(percent) / 100.0);
        self.world.impair(vec![Impairment { packets: packets.collect(), effect, share: 1.0 }]);
        self
    }

    fn pass(&mut self, seconds: u64) -> &mut Self {
        for _ in 0..seconds {
            self.world.run(Duration::from_secs(1));
            self.latest.clear();
            for id in self.world.running() {
                let assessment = self.insights[id.0].assess(&self.world.snapshot(id).unwrap());
                let new = assessment.open.iter().filter(|open| open.opened == assessment.now.wall);
                self.opened.extend(new.map(|incident| (id, Arc::clone(incident))));
                self.latest.push(assessment);
            }
        }
        self
    }

    fn flap(&mut self, place: &str) -> &mut Self {
        for _ in 0..4 {
            self.lose(place, 100).pass(15).lose(place, 0).pass(15);
        }
        self
    }

    /// Asserts that all bots blame a new loss on this culprit, and that they open no other incident.
    #[track_caller]
    fn assert_new_loss(&mut self, place: &str, percent: u32, culprit: &str) {
        let began = self.world.wall();
        self.opened.clear();
        self.lose(place, percent).pass(50);
        for (host, incident) in &self.opened {
            let summary = &incident.text.summary;
            assert_eq!(incident.culprit.to_string(), culprit, "{host:?}: {summary}");
            assert!(began.since(incident.since).as_secs() < 5, "{host:?}: {summary}");
        }
        for assessment in &self.latest {
            // The incident of a link that has flapped waits for its return.
            let present = assessment.open.iter().filter(|incident| !incident.seems_over);
            assert_eq!(present.count(), 1, "{}", assessment.verdict);
        }
    }
}

#[test]
fn the_flaps_of_an_uplink_do_not_choose_the_culprit_of_a_later_loss() {
    for pause in [15, 105] {
        let mut company = Company::new("a1 a2 a3 b1 b2 c1 c2 c3", TIERS, 0, false, 1);
        company.flap("a").pass(pause).assert_new_loss("c2", 20, "c2");
    }
}

#[test]
fn a_repaired_uplink_is_not_blamed_for_the_loss_of_a_host_behind_it() {
    let mut company = Company::new("a1 a2 a3 b1 b2", FLAT, 0, true, 1);
    company.lose("b", 30).pass(80).lose("b", 0).pass(40).assert_new_loss("b2", 30, "b2");
}

#[test]
fn a_loss_that_returns_after_minutes_begins_again() {
    let mut company = Company::new("a1 a2 b1 b2 c1 c2", HUBS, 20, true, 1);
    company.lose("c", 40).pass(80).lose("c", 0).pass(120);
    company.assert_new_loss("c", 40, "role=hub <-> zone=c");
}

#[test]
fn a_link_that_returns_with_a_loss_is_soon_a_finding_again() {
    let mut company = Company::new("a1 a2 b1 b2 b3", NAT, 10, true, 1);
    company.lose("a", 100).pass(65).lose("a", 20).pass(26);
    for assessment in &company.latest {
        let waiting = assessment.waiting.iter().map(|finding| finding.kind);
        assert_eq!(Vec::from_iter(waiting), [Kind::GroupLossy]);
    }
}

#[test]
fn a_cut_is_named_by_the_side_that_is_lost() {
    for (hosts, has_zones, sides) in [
        ("a1 a2 a3 b1 b2", true, "Zone b and zone a"),
        ("a1 a2 a3 b1 b2 b3", true, "Zone b and zone a"),
        ("a1 a2 a3 b1 b2 b3", false, "3 nodes (b1, b2 and b3) and the other 3 nodes"),
    ] {
        let mut company = Company::new(hosts, FLAT, 0, has_zones, 1);
        company.lose("b", 100).pass(30);
        let incident = &company.latest[0].open[0];
        let (headline, text) = (incident.headline(Tense::Present), &incident.text);
        assert!(headline.starts_with(&format!("{sides} are cut off")), "{headline}");
        let named = text.summary.strip_prefix("Connections between ").unwrap();
        assert!(named.find('b') < named.find(" and "), "{}", text.summary);
    }
}

#[test]
fn a_loss_is_quoted_as_a_range_at_first_and_then_near_its_true_rate() {
    let percents = |summary: &str| -> Vec<f64> {
        let rates = summary.split(" of packets").next().unwrap().split(' ');
        rates.filter_map(|word| word.strip_suffix('%')?.parse().ok()).collect()
    };
    for percent in [8, 20] {
        let mut company = Company::new("a1 a2 a3 b1 b2 b3", FLAT, 0, true, 1);
        for id in company.world.ids() {
            company.world.set_clock(id, Clock { ahead_micros: 0, drift_ppm: 0 });
        }
        company.pass(30).lose("b", percent).pass(400);
        let first = percents(&company.opened[0].1.text.summary);
        assert!(matches!(first[..], [low, high] if high <= 2.0 * low), "{first:?}");
        let summary = &company.latest[0].open[0].text.summary;
        let error = percents(summary)[0] / f64::from(percent) - 1.0;
        assert!(error.abs() <= 0.15 && summary.contains("in each direction"), "{summary}");
    }
}
