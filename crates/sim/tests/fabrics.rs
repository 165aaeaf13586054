//! Which link or router the bots name in generated fabrics.

use std::collections::BTreeSet;

use canary_insight::links::Unplaced;
use canary_sim::generate::fabric::{self, Answers, Balancing, Fabric, Lossy, Switch, search};
use canary_sim::trial::{Detail, Sample};

const LEAF: Switch = Switch::Leaf(2);
const SPINE: Switch = Switch::Spine(1);
const UP: Lossy = Lossy::Wire { from: LEAF, to: SPINE };
const DOWN: Lossy = Lossy::Wire { from: SPINE, to: LEAF };

/// Four racks and two spines. One link loses 12%.
fn normal() -> Fabric {
    Fabric {
        seed: 1,
        leaves: 4,
        spines: 2,
        rack_size: 2,
        has_labels: true,
        answers: Answers::Inbound,
        hides_spines: false,
        balancing: Balancing::ByFlow,
        silent: BTreeSet::new(),
        baseline_loss: 0.0,
        lossy: vec![UP, DOWN],
        loss: 0.12,
    }
}

#[test]
fn the_named_part_is_as_small_as_the_flows_allow() {
    let table = [
        (normal(), "Link([10.1.0.21, 10.1.0.22])"),
        (Fabric { lossy: vec![UP], ..normal() }, "Link([10.1.0.21, 10.1.0.22])"),
        (Fabric { lossy: vec![DOWN], ..normal() }, "Link([10.1.0.21, 10.1.0.22])"),
        (Fabric { balancing: Balancing::Symmetric, ..normal() }, "Link([10.1.0.21, 10.1.0.22])"),
        (Fabric { answers: Answers::Loopback, ..normal() }, "Link([10.1.0.2, 10.1.0.5])"),
        (
            Fabric { lossy: vec![Lossy::Router(SPINE)], ..normal() },
            "Router([10.1.0.6, 10.1.0.14, 10.1.0.22, 10.1.0.30])",
        ),
        (
            Fabric { lossy: vec![Lossy::Router(LEAF)], ..normal() },
            "Gateway([10.0.2.1, 10.1.0.17, 10.1.0.21])",
        ),
        (
            Fabric { leaves: 2, lossy: vec![Lossy::Router(SPINE)], ..normal() },
            "Stretch { routers: [10.0.0.1, 10.1.0.6, 10.1.0.13], has_hosts: false }",
        ),
    ];
    for (fabric, expected) in table {
        let outcome = search(&fabric);
        let [(_, found)] = &outcome.named[..] else { panic!("{fabric:?}: {outcome:?}") };
        assert_eq!(format!("{:?}", found.part), expected, "{fabric:?}");
        assert!((0.08..0.16).contains(&found.loss), "{fabric:?}: {found:?}");
    }
}

#[test]
fn a_link_that_also_loses_many_packets_of_traces_is_named() {
    assert_goals((1..=20).map(|seed| Fabric { seed, loss: 0.5, ..normal() }));
}

#[test]
fn no_part_is_named_if_the_flows_do_not_show_it() {
    let other_link = Lossy::Wire { from: Switch::Leaf(0), to: Switch::Spine(0) };
    let table = [
        (Fabric { silent: [SPINE].into(), ..normal() }, Unplaced::SilentRouters),
        (Fabric { silent: [LEAF].into(), ..normal() }, Unplaced::SilentRouters),
        (Fabric { balancing: Balancing::ByPacket, ..normal() }, Unplaced::ChangingRoutes),
        (Fabric { lossy: vec![UP, DOWN, other_link], ..normal() }, Unplaced::NoSinglePart),
        (Fabric { lossy: Vec::new(), baseline_loss: 0.05, ..normal() }, Unplaced::NoDifference),
        (Fabric { lossy: vec![Lossy::Cable(0)], rack_size: 1, ..normal() }, Unplaced::OwnNetwork),
        (Fabric { leaves: 1, lossy: vec![Lossy::Cable(0)], ..normal() }, Unplaced::NoRouters),
    ];
    for (fabric, why) in table {
        let outcome = search(&fabric);
        assert!(outcome.named.is_empty(), "{fabric:?}: {outcome:?}");
        assert_eq!(outcome.unplaced, Some(why), "{fabric:?}");
    }
}

#[test]
fn behind_hidden_hops_a_router_is_named_only_for_its_own_loss() {
    for seed in 1..=10 {
        for lossy in [vec![UP, DOWN], vec![UP], vec![DOWN], vec![Lossy::Router(LEAF)]] {
            let is_of_router = matches!(lossy[0], Lossy::Router(_));
            let fabric = Fabric { seed, leaves: 3, hides_spines: true, lossy, ..normal() };
            let outcome = search(&fabric);
            assert_eq!(outcome.named.len(), usize::from(is_of_router), "{fabric:?}: {outcome:?}");
        }
    }
}

#[test]
fn generated_fabrics_reach_the_goals() {
    assert_goals((1..=100).map(Fabric::draw));
}

fn assert_goals(fabrics: impl Iterator<Item = Fabric>) {
    let mut printed = Vec::new();
    let are_reached = Sample::new(fabrics, fabric::scores()).run(Detail::Misses, &mut printed);
    assert!(matches!(are_reached, Ok(true)), "{}", String::from_utf8_lossy(&printed));
}
