//! Pins the texts behind incident ids. If one of these tests fails, bots of different releases would
//! page twice for one fault: don't update the expected text.
#![allow(clippy::unwrap_used)]

use super::*;
use crate::find::service_check::culprit_of;
use crate::types::incident::Group;

fn node(name: &str) -> NodeName {
    name.parse().unwrap()
}

fn label(label: &str) -> Group {
    Group { label: Some(label.to_owned()), is_rest: false, nodes: vec![node("a1")] }
}

fn between(from: Group, to: Group, both_ways: bool) -> Culprit {
    Culprit::Groups { from, to, both_ways }
}

#[test]
fn the_text_of_a_culprit_never_changes() {
    let two = Group::of(vec![node("a1"), node("a2")]);
    let rest = Group { is_rest: true, ..two.clone() };
    let [source, target] = ["a1", "b1"].map(node);
    let path = Culprit::Path { source: source.clone(), target: target.clone(), both_ways: false };
    for (culprit, text) in [
        (Culprit::Node(node("a1")), "a1"),
        (Culprit::Nodes(two.clone()), "a1,a2"),
        (Culprit::Nodes(label("zone=a")), "zone=a"),
        (path, "a1 -> b1"),
        (Culprit::Path { source, target, both_ways: true }, "a1 <-> b1"),
        (between(label("zone=a"), label("zone=b"), false), "zone=a -> zone=b"),
        (between(two, rest.clone(), true), "a1,a2 <-> rest"),
        (between(label("zone=*"), label("zone=*"), true), "zone=* <-> zone=*"),
        (between(rest.clone(), rest, true), "all <-> all"),
        (Culprit::Target("db:5432".to_owned()), "db:5432"),
    ] {
        assert_eq!(culprit.to_string(), text);
    }
}

#[test]
fn the_text_behind_an_incident_id_never_changes() {
    let a1 = &node("a1");
    let culprit = &Culprit::Node(a1.clone());
    let check = &"tcp:db:5432".parse().unwrap();
    let releases = ["0.3.0", "0.4.0"].map(|text| Release::new(text).unwrap());
    for (key, text) in [
        (Key::pairs(Layer::Failing, culprit), "failing a1"),
        (Key::pairs(Layer::Large, culprit), "large a1"),
        (Key::pairs(Layer::Lossy, culprit), "lossy a1"),
        (Key::pairs(Layer::Slow, culprit), "slow a1"),
        (Key::kind(Kind::CertificateExpiring, culprit), "certificate_expiring a1"),
        (Key::pattern(Kind::NeverWorked), "never_worked"),
        (Key::rule_loss(RuleId(7)), "rule loss 7"),
        (Key::rule_rtt(RuleId(7)), "rule rtt 7"),
        (Key::rule_never(RuleId(7)), "rule never 7"),
        (Key::island(&Extent::All, None), "all alone "),
        (Key::island(&Extent::Unheard, Some(a1)), "unheard a1"),
        (Key::busy_host(a1), "observer a1"),
        (Key::wrong_clock(a1), "clock a1"),
        (Key::expired_certificate(a1), "certificate_expired a1"),
        (Key::not_back(a1), "node_not_back a1"),
        (Key::refused_host(culprit), "node_refused a1"),
        (Key::unresolved_names(), "names"),
        (Key::version_skew(culprit, releases.iter()), "version_skew a1 0.3.0 0.4.0"),
        (Key::checks(check), "checks tcp:db:5432"),
        (Key::impaired(Impairment::Loss, check), "lossy checks tcp:db:5432"),
        (Key::impaired(Impairment::SlowPath, check), "slow checks tcp:db:5432"),
        (Key::impaired(Impairment::SlowAnswer, check), "late checks tcp:db:5432"),
        (Key::impaired(Impairment::SlowLookUp, check), "slowly resolved checks tcp:db:5432"),
        (Key::impaired(Impairment::Errors, check), "unreliable checks tcp:db:5432"),
        (Key::impaired(Impairment::DeadAddress, check), "partly dead checks tcp:db:5432"),
        (Key::name_servers(), "checks name-server"),
        (Key::way_to_name_servers(), "checks way to name-server"),
        (Key::nodes_without_bot(), "nodes without a bot"),
        (Key::pod_network(), "failing network of the pods"),
    ] {
        assert_eq!(key.text, text);
        assert_eq!(key.id(), Id(stable_hash(text.bytes())), "{text}");
    }
}

#[test]
fn the_names_of_kinds_never_change() {
    let kinds = Vec::from_iter(Kind::all().filter(|kind| kind.is_plain()).map(Kind::as_str));
    assert_eq!(
        kinds.join(" "),
        "bot_down node_unreachable host_cut_off inbound_broken outbound_broken partition \
         one_way path_failing node_lossy group_lossy path_lossy node_slow group_slow \
         path_slow observer_unreliable certificate_expiring name_conflict target_unanswered \
         version_skew original_stuck"
    );
    // New kinds go at the end of this list.
    let details = Vec::from_iter(Kind::all().filter_map(Kind::detail));
    assert_eq!(
        details.join(" "),
        "node_refused large_packets_lost clock_wrong names_not_resolved no_new_connections \
         some_connections_fail address_conflict certificate_expired check_failed \
         host_exhausted short_breaks connections_cut machine_paused beats_lost transfers_slow \
         never_worked many_pairs_fail forbidden_connection limit_exceeded node_not_back"
    );
}

#[test]
fn an_additional_network_changes_an_id_by_the_hash_of_its_name() {
    assert_eq!(Id(0).translate("storage"), Id(stable_hash("storage".bytes())));
}

#[test]
fn the_culprit_of_many_checks_never_changes() {
    let checks: Vec<ServiceCheck> =
        (1..=9).map(|number| format!("tcp:db:{number}#name=db{number}").parse().unwrap()).collect();
    assert_eq!(culprit_of(&checks[..2]).to_string(), "db1, db2");
    assert_eq!(culprit_of(&checks).to_string(), "db1, db2, db3 and 6 more");
}
