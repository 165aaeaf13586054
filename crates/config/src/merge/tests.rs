use canary_core::{Incarnation, Instance, Labels, MeshName};
use canary_net::Definition;

use super::*;

/// Don't update this text: bots of different releases would report that their checks differ.
#[test]
fn the_digest_of_checks_never_changes() {
    let checks = ["tcp:db:5432#name=db", "https://shop/health"].map(|text| text.parse().unwrap());
    let hashed = "https://shop/health {}\ntcp:db:5432#name=db";
    assert_eq!(checks_digest(&checks), stable_hash(hashed.bytes()) as u32);
}

fn node() -> Record {
    let (name, target) = ("owl".parse().unwrap(), "owl:8081".parse().unwrap());
    Record::new(MeshName::default(), name, target, Labels::default(), Incarnation(1), Instance(1))
}

fn checks(lines: &[&str]) -> Entries {
    Entries {
        checks: lines.iter().map(|line| line.parse().unwrap()).collect(),
        ..Entries::default()
    }
}

fn receivers(lines: &[&str]) -> Entries {
    let receivers = lines
        .iter()
        .map(|line| AlertReceiver::new(&Definition::parse(line)).unwrap().identified(None));
    Entries { receivers: receivers.collect(), ..Entries::default() }
}

#[test]
fn a_check_in_both_places_counts_once_and_the_local_one_wins_a_conflict() {
    // The local check, the one in the file, what runs, and whether that is reported.
    for (local, mesh, expected, is_overridden) in [
        ("tcp:db:1#name=db", "tcp:db:1#name=db", &["tcp:db:1#name=db"][..], false),
        ("tcp:db:1", "tcp:db:1#name=db", &["tcp:db:1#name=db"], false),
        ("tcp:db:1#name=db", "tcp:db:1", &["tcp:db:1#name=db"], false),
        ("tcp:db:1#name=db", "tcp:db:2#name=db", &["tcp:db:1#name=db"], true),
        ("tcp:db:1#name=a", "tcp:db:1#name=b", &["tcp:db:1#name=a", "tcp:db:1#name=b"], false),
        (
            "http://a/1#hide=path&name=a",
            "http://a/2#hide=path&name=a",
            &["http://a/1#hide=path&name=a"],
            true,
        ),
        ("tcp:db:1#name=db&from=hawk", "tcp:db:2#name=db", &["tcp:db:2#name=db"], false),
    ] {
        let merged = Merged::new(checks(&[local]), checks(&[mesh]), Some(&node()));
        assert_eq!(merged.checks, checks(expected).checks);
        assert_eq!(!merged.overridden.is_empty(), is_overridden, "{local} and {mesh}");
    }
}

#[test]
fn a_receiver_in_both_places_counts_once_and_the_local_one_wins_a_conflict() {
    for (local, mesh, count, is_overridden) in [
        ("https://chat/a", "https://chat/a#name=ops", 1, false),
        ("https://chat/a#severity=critical", "https://chat/a#name=ops", 1, true),
        ("https://chat/a#name=ops", "https://chat/b#name=ops", 1, true),
        ("https://chat/a", "https://chat/b", 2, false),
    ] {
        let merged = Merged::new(receivers(&[local]), receivers(&[mesh]), Some(&node()));
        let outcome = (merged.receivers.len(), !merged.overridden.is_empty());
        assert_eq!(outcome, (count, is_overridden), "{local} and {mesh}");
        assert!(merged.receivers[0].has_destination_of(&receivers(&[local]).receivers[0]));
    }
}

#[test]
fn a_label_is_no_part_of_a_check_and_a_local_copy_gets_those_of_the_file() {
    for local in
        ["tcp:db:1#name=db", "tcp:db:1", "tcp:db:2#name=db", "tcp:db:1#name=db&label=os=bsd"]
    {
        let mesh = checks(&["tcp:db:1#name=db&label=team=dba"]);
        let merged = Merged::new(checks(&[local]), mesh, Some(&node()));
        let [check] = &merged.checks[..] else { panic!("{local}") };
        assert!(merged.check_labels.has_label("team=dba", check.check()), "{local}");
        assert_eq!(merged.overridden.is_empty(), local.contains("db:1"), "{local}");
    }
}

#[test]
fn without_a_receiver_for_everything_the_filters_are_ignored() {
    let team = "https://chat/a#only=team=dba";
    for (mesh, is_filtered) in [(&["https://chat/b"][..], true), (&[], false)] {
        let merged = Merged::new(receivers(&[team]), receivers(mesh), Some(&node()));
        assert_eq!(!merged.receivers[0].selection().is_everything(), is_filtered);
        assert_eq!(merged.problems.is_empty(), is_filtered);
    }
}
