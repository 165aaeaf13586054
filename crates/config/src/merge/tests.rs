use canary_core::{Incarnation, Instance, Labels, MeshName};
use canary_mesh_file::{Document, Entry};
use canary_net::Definition;

use super::*;
use crate::subject::Subject;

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

#[test]
fn a_bot_skips_the_entries_that_it_cannot_run_and_runs_the_others() {
    let document = Document {
        checks: entries(
            Subject::Check,
            &["udp:a:1", "tcp:b:1", "udp:c:1#from=hawk", "tcp:d:1#new=1"],
        ),
        receivers: entries(Subject::Receiver, &["https://chat/hush#format=new", "https://chat/b"]),
        reach: vec!["nonsense".into(), "a<->b".into()],
        ..Document::default()
    };
    let merged =
        Merged::new(Entries::default(), Entries::of(&document, Some(&node())), Some(&node()));
    assert_eq!(merged.checks, checks(&["tcp:b:1"]).checks);
    assert_eq!((merged.receivers.len(), merged.rules.all().len()), (1, 1));
    let skipped = [
        "the check udp:a:1",
        "the check tcp:d:1",
        "the receiver https://chat",
        "a reachability rule",
    ];
    assert_eq!(merged.problems.len(), skipped.len(), "{:?}", merged.problems);
    for (problem, what) in merged.problems.iter().zip(skipped) {
        assert!(problem.starts_with(&format!("skipping {what} in the mesh file: ")), "{problem}");
        assert!(!problem.contains("hush"), "{problem}");
    }
    assert!(crate::review::validate(&document).is_err());
}

#[test]
fn entries_beyond_a_limit_are_skipped_without_those_that_it_does_not_concern() {
    let mut lines =
        Vec::from_iter((0..257).map(|of| format!("http://a{of}/#matches=a{of}&from=hawk")));
    lines.extend(["http://b/#matches=b", "http://c/#matches=a1", "tcp:d:1"].map(str::to_owned));
    let hooks = Vec::from_iter((0..17).map(|of| format!("https://chat/{of}")));
    let (checks, receivers) = (entries(Subject::Check, &lines), entries(Subject::Receiver, &hooks));
    let loaded = Entries::of(&Document { checks, receivers, ..Document::default() }, Some(&node()));
    assert!(loaded.checks.iter().map(ToString::to_string).eq(["http://c/", "tcp:d:1"]));
    assert_eq!((loaded.receivers.len(), loaded.skipped.len()), (16, 2), "{:?}", loaded.skipped);
}

/// Entries as any release might have signed them.
fn entries(subject: Subject, lines: &[impl AsRef<str>]) -> Vec<Entry> {
    let definitions = lines.iter().map(|line| Definition::parse(line.as_ref()));
    let entries = definitions.map(|definition| crate::shown::entry(subject, &definition));
    entries
        .map(|mut entry| {
            if entry.title.is_empty() {
                entry.title = entry.address.shown.clone();
            }
            entry
        })
        .collect()
}
