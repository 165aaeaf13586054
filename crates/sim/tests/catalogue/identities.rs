//! Pins what other releases, stored files and receivers know an incident by: its id and its kind.
//!
//! If one of these tests fails, bots of different releases would page twice for one fault, or
//! misread each other's alerts. Add lines for a new kind, but never change one.

use std::collections::BTreeSet;

use canary_core::{Reader, Wall};
use canary_insight::{Id, IncidentState, packed};
use canary_queries::json::Incident;

use super::EXAMPLES;

/// The incidents of all scenarios: the id of each, and then its line in [`FORMS`].
const IDENTITIES: &str = include_str!("../golden/identities.txt");

/// The two packed names of every kind, and then `kind` and `subkind` in JSON.
const FORMS: &str = "\
bot_down/ bot_down/
node_unreachable/ node_unreachable/
host_cut_off/ host_cut_off/
inbound_broken/ inbound_broken/
outbound_broken/ outbound_broken/
partition/ partition/
one_way/ one_way/
path_failing/ path_failing/
node_lossy/ node_lossy/
group_lossy/ group_lossy/
path_lossy/ path_lossy/
node_slow/ node_slow/
group_slow/ group_slow/
path_slow/ path_slow/
observer_unreliable/ observer_unreliable/
certificate_expiring/ certificate_expiring/
name_conflict/ name_conflict/
target_unanswered/ target_unanswered/
version_skew/ version_skew/
original_stuck/ original_stuck/
target_unanswered/node_refused node_refused/
target_unanswered/check_failed check_failed/
target_unanswered/forbidden_connection forbidden_connection/
target_unanswered/node_not_back node_not_back/
observer_unreliable/clock_wrong clock_wrong/
observer_unreliable/names_not_resolved names_not_resolved/
partition/names_not_resolved names_not_resolved/
one_way/names_not_resolved names_not_resolved/
host_cut_off/large_packets_lost large_packets_lost/
inbound_broken/large_packets_lost large_packets_lost/
outbound_broken/large_packets_lost large_packets_lost/
partition/large_packets_lost large_packets_lost/
one_way/large_packets_lost large_packets_lost/
path_failing/large_packets_lost large_packets_lost/
inbound_broken/no_new_connections inbound_broken/no_new_connections
inbound_broken/certificate_expired inbound_broken/certificate_expired
inbound_broken/host_exhausted inbound_broken/host_exhausted
outbound_broken/host_exhausted outbound_broken/host_exhausted
path_failing/never_worked path_failing/never_worked
partition/many_pairs_fail partition/many_pairs_fail
group_lossy/limit_exceeded group_lossy/limit_exceeded
group_slow/limit_exceeded group_slow/limit_exceeded
node_lossy/address_conflict node_lossy/address_conflict
node_lossy/some_connections_fail node_lossy/some_connections_fail
group_lossy/some_connections_fail group_lossy/some_connections_fail
path_lossy/some_connections_fail path_lossy/some_connections_fail
node_lossy/short_breaks node_lossy/short_breaks
group_lossy/short_breaks group_lossy/short_breaks
path_lossy/short_breaks path_lossy/short_breaks
node_lossy/connections_cut node_lossy/connections_cut
group_lossy/connections_cut group_lossy/connections_cut
path_lossy/connections_cut path_lossy/connections_cut
node_lossy/machine_paused node_lossy/machine_paused
group_lossy/machine_paused group_lossy/machine_paused
path_lossy/machine_paused path_lossy/machine_paused
node_lossy/beats_lost node_lossy/beats_lost
group_lossy/beats_lost group_lossy/beats_lost
path_lossy/beats_lost path_lossy/beats_lost
node_lossy/transfers_slow node_lossy/transfers_slow
group_lossy/transfers_slow group_lossy/transfers_slow
path_lossy/transfers_slow path_lossy/transfers_slow
";

/// An incident's line in [`FORMS`].
fn forms(incident: &IncidentState) -> String {
    let mut bytes = Vec::new();
    packed::put_kind(&mut bytes, incident.kind);
    let mut reader = Reader(&bytes);
    let first = packed::read_text(&mut reader).unwrap();
    let second = packed::read_text(&mut reader).unwrap();
    assert!(reader.0.is_empty());
    let Incident { kind, subkind, .. } = Incident::of(incident);
    format!("{first}/{second} {kind}/{}", subkind.unwrap_or_default())
}

/// The incident that a bot reads from packed names such as `partition/many_pairs_fail`.
fn unpacked(names: &str) -> IncidentState {
    let mut bytes = Vec::new();
    for name in names.split('/') {
        bytes.push(name.len() as u8);
        bytes.extend(name.bytes());
    }
    let kind = packed::read_kind(&mut Reader(&bytes)).unwrap();
    IncidentState { kind, ..IncidentState::unknown(Id(1), Wall::default()) }
}

#[test]
fn every_kind_keeps_its_packed_names_and_its_json() {
    for line in FORMS.lines() {
        let (names, _) = line.split_once(' ').unwrap();
        assert_eq!(forms(&unpacked(names)), line);
    }
}

#[test]
fn the_subkind_of_a_later_release_is_left_out() {
    assert_eq!(forms(&unpacked("partition/newer")), "partition/ partition/");
}

#[test]
fn the_incidents_of_the_catalogue_keep_their_ids_and_kinds() {
    let mut found = BTreeSet::new();
    for message in EXAMPLES.iter().flatten().flat_map(|example| &example.messages) {
        for incident in message.alert.members.iter().chain([&message.alert.incident]) {
            found.insert(format!("{} {}", incident.id, forms(incident)));
        }
    }
    let pinned = BTreeSet::from_iter(IDENTITIES.lines().map(str::to_owned));
    let changed = Vec::from_iter(&pinned - &found);
    assert!(changed.is_empty(), "no scenario produces {changed:#?} any more");
    let new = Vec::from_iter(&found - &pinned);
    assert!(new.is_empty(), "add these lines to golden/identities.txt:\n{}\n", new.join("\n"));
}
