//! Tests what an incident about a cut says of quorums.

use crate::support::{Lab, watch};
use canary_core::{Failure, Status};
use canary_insight::{Insight, Kind};

/// Eight hosts. Hosts 0 to 3 are in zone 0, which has the observer, and the others are in zone 1.
struct Mesh {
    lab: Lab,
    insight: Insight,
}

impl Mesh {
    fn with(members: &[usize]) -> Self {
        let mut lab = Lab::new(8, 2);
        members.iter().for_each(|host| lab.add_label(*host, "quorum", "etcd"));
        Self { lab, insight: Insight::new() }
    }

    /// Cuts these hosts from those, which stay visible through other nodes.
    fn cut(&mut self, these: &[usize], those: &[usize]) {
        watch(&mut self.lab, &mut self.insight, 5);
        for (a, b) in these.iter().flat_map(|a| those.iter().map(move |b| (*a, *b))) {
            self.lab.failing.extend([(a, b, Failure::Timeout), (b, a, Failure::Timeout)]);
        }
    }

    /// Cuts zone 1 off completely.
    fn lose_zone(&mut self) {
        watch(&mut self.lab, &mut self.insight, 5);
        (4..8).for_each(|host| self.lab.lose(host, Failure::Timeout));
    }

    /// The advice of the incident of this kind.
    fn advice(&mut self, kind: Kind) -> String {
        let report = watch(&mut self.lab, &mut self.insight, 30);
        let incident = report.open.iter().find(|incident| incident.kind == kind);
        let incident = incident.unwrap_or_else(|| panic!("{}", report.verdict));
        assert!(incident.text.summary.ends_with(&format!("{}.", incident.text.advice)));
        incident.text.advice.clone()
    }
}

#[test]
fn a_partition_names_the_side_that_has_the_majority() {
    for (members, expected) in [
        (&[1, 2, 5][..], "The etcd majority is on the zone 0 side (2 of 3 members)"),
        (&[1], "The etcd majority is on the zone 0 side (1 of 1 member)"),
        (&[1, 2, 5, 6], "Neither side has a majority of etcd (2 and 2 of 4 members)"),
        (
            &[1, 5, 6],
            "Only the side with host-0005 and host-0006 can have the etcd majority \
             (2 of 3 members), but this node can't confirm it",
        ),
        (&[], "stopped reporting are down. Start by checking whether those hosts are up"),
    ] {
        let mut mesh = Mesh::with(members);
        mesh.lose_zone();
        let advice = mesh.advice(Kind::Partition);
        assert!(advice.ends_with(expected), "{members:?}: {advice}");
    }
}

#[test]
fn a_member_whose_bot_has_left_counts_against_a_majority() {
    let mut mesh = Mesh::with(&[1, 2, 5]);
    mesh.lab.status[2] = Status::Left;
    mesh.lose_zone();
    let advice = mesh.advice(Kind::Partition);
    let expected = "Neither side is known to have a majority of etcd \
                    (1 and 1 of 3 members; no data from host-0002)";
    assert!(advice.ends_with(expected), "{advice}");
}

#[test]
fn a_dead_member_counts_against_a_majority() {
    let mut mesh = Mesh::with(&[1, 2, 5]);
    watch(&mut mesh.lab, &mut mesh.insight, 5);
    mesh.lab.lose(2, Failure::Refused);
    watch(&mut mesh.lab, &mut mesh.insight, 30);
    mesh.lose_zone();
    let advice = mesh.advice(Kind::Partition);
    assert!(advice.contains("Neither side is known to have a majority of etcd"), "{advice}");
}

#[test]
fn members_that_do_not_reach_each_other_are_no_majority() {
    let mut mesh = Mesh::with(&[1, 2, 5]);
    mesh.cut(&[1], &[2]);
    mesh.lose_zone();
    let advice = mesh.advice(Kind::Partition);
    assert!(advice.contains("Neither side is known to have a majority of etcd"), "{advice}");
}

#[test]
fn a_member_that_reaches_both_sides_counts_for_both() {
    for (members, expected) in [
        (&[1, 3, 5][..], "Both sides can still reach a majority of etcd"),
        (&[3, 5, 6], "All members of etcd are on the same side"),
        (&[1, 3, 5, 6, 7], "The etcd majority is on the zone 1 side (3 of 5 members)"),
        (
            &[1, 3, 5, 6],
            "A majority of etcd is still reachable from the zone 1 side (3 of 4 members)",
        ),
    ] {
        let mut mesh = Mesh::with(members);
        mesh.cut(&[0, 1, 2], &[4, 5, 6, 7]);
        let advice = mesh.advice(Kind::Partition);
        assert!(advice.ends_with(expected), "{members:?}: {advice}");
    }
}

#[test]
fn a_host_may_be_a_member_of_several_quorums() {
    let mut mesh = Mesh::with(&[2, 5]);
    mesh.lab.add_label(1, "quorum", "etcd+ceph+etcd");
    mesh.lab.add_label(6, "quorum", "ceph");
    mesh.lose_zone();
    let advice = mesh.advice(Kind::Partition);
    let expected = ". Neither side has a majority of ceph (1 and 1 of 2 members). \
                    The etcd majority is on the zone 0 side (2 of 3 members)";
    assert!(advice.ends_with(expected), "{advice}");
}

#[test]
fn an_unreachable_host_concerns_only_its_own_quorums() {
    let expected = "The etcd majority is on the side with host-0001 and host-0002 (2 of 3 members)";
    for (lost, is_said) in [(5, true), (6, false)] {
        let mut mesh = Mesh::with(&[1, 2, 5]);
        watch(&mut mesh.lab, &mut mesh.insight, 5);
        mesh.lab.lose(lost, Failure::Timeout);
        let advice = mesh.advice(Kind::NodeUnreachable);
        assert_eq!((advice.ends_with(expected), advice.contains("etcd")), (is_said, is_said));
    }
}

#[test]
fn the_way_in_stays_at_the_end() {
    let mut mesh = Mesh::with(&[1, 2, 7]);
    mesh.cut(&[0, 1, 2, 5, 6], &[7]);
    let advice = mesh.advice(Kind::Partition);
    assert!(advice.contains("The etcd majority is on "), "{advice}");
    let expected = "(2 of 3 members). You can still log in with `ssh -J host-0003 host-0007`";
    assert!(advice.ends_with(expected), "{advice}");
}

#[test]
fn a_bot_that_may_not_know_all_members_names_no_majority() {
    let mut mesh = Mesh::with(&[1, 2, 5]);
    mesh.lose_zone();
    assert!(mesh.advice(Kind::Partition).contains("majority"));
    let mut snapshot = mesh.lab.second();
    snapshot.unconfirmed = 2;
    let verdict = mesh.insight.assess(&snapshot).verdict;
    assert!(!verdict.contains("majority"), "{verdict}");
}
