//! Decides which bots store the measurements of a node besides the node itself.
//!
//! All bots that know the same nodes choose the same keepers, so a bot knows which others to ask
//! about the past of a node that does not answer.
//!
//! In a large mesh with rules, the keepers of a node are among the nodes that it must reach. They
//! receive its results first, and other bots can connect to them.

use std::cmp::Reverse;

use canary_core::pulse::ZONE;
use canary_core::reach::{Need, Role, Rules};
use canary_core::{Labels, MemberView, NodeName, Record, Snapshot, rendezvous};

/// The least number of keepers of each node. One of them is in another zone, if there is one.
const KEEPERS_MIN: usize = 3;
/// A bot stores the pairs of at least this many nodes times nodes, if the mesh has them. So in a
/// mesh of up to 40 nodes, every bot stores all pairs and answers alone. 200 nodes have 8 keepers
/// each.
const PAIRS: usize = 1_600;
/// A bot with at most so many other nodes copies all of them.
pub(crate) const COPIES_ALL_MAX: usize = PAIRS.isqrt() - 1;

/// A node whose measurements are stored, or a bot that can store those of others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its name.
    pub name: NodeName,
    zone: Option<String>,
    role: Role,
}

impl Candidate {
    /// A node that the mesh knows.
    pub fn new(node: &Record, rules: &Rules) -> Self {
        let zone = zone(&node.labels).map(str::to_owned);
        Self { name: node.name.clone(), zone, role: rules.role(node) }
    }

    /// The node with this name. If the mesh has forgotten its labels, it gets the role of this bot,
    /// which can ask no other keepers.
    pub fn named(name: &NodeName, snapshot: &Snapshot) -> Self {
        let rules = &snapshot.rules;
        match snapshot.member(name) {
            Some(member) => Self::new(&member.record, rules),
            None if *name == snapshot.me.name => Self::new(&snapshot.me, rules),
            None => Self { name: name.clone(), zone: None, role: rules.role(&snapshot.me) },
        }
    }
}

/// The present bots of this program, sorted by name.
pub fn candidates(snapshot: &Snapshot) -> Vec<Candidate> {
    let takes_part = |member: &&MemberView| member.takes_part;
    let others = snapshot.present().filter(takes_part).map(|member| &member.record);
    let mut all: Vec<_> = others
        .chain([&snapshot.me])
        .map(|record| Candidate::new(record, &snapshot.rules))
        .collect();
    all.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    all
}

/// Returns a test for the candidates among which the keepers of `source` are chosen.
fn eligible(
    source: &Candidate,
    candidates: &[Candidate],
    rules: &Rules,
) -> impl Fn(&&Candidate) -> bool + Copy {
    let is_other = move |other: &Candidate| other.name != source.name;
    let is_reached =
        move |other: &Candidate| rules.need(&source.role, &other.role) == Need::Required;
    let is_limited = !rules.is_empty()
        && count(candidates) < candidates.len()
        && candidates.iter().any(|other| is_reached(other) && is_other(other));
    move |other: &&Candidate| (!is_limited || is_reached(other)) && is_other(other)
}

/// The bots that store the measurements of `source`, the best first.
pub fn keepers<'a>(
    source: &Candidate,
    candidates: &'a [Candidate],
    rules: &Rules,
) -> Vec<&'a NodeName> {
    let (count, zone) = (count(candidates), source.zone.as_deref());
    let mut weighed: Vec<_> = candidates
        .iter()
        .filter(eligible(source, candidates, rules))
        .map(|Candidate { name, zone, .. }| {
            (Reverse(rendezvous(name, &source.name)), name, zone.as_deref())
        })
        .collect();
    let elsewhere = || weighed.iter().filter(|(.., other)| *other != zone);
    // If the whole zone fails, a copy remains elsewhere. But a few nodes elsewhere cannot store the
    // rows of all others.
    let have_room = elsewhere().count() * 4 * count >= candidates.len();
    let best_elsewhere = elsewhere().min().copied().filter(|_| have_room);
    if weighed.len() > count {
        weighed.select_nth_unstable(count);
        weighed.truncate(count);
    }
    weighed.sort_unstable();
    if let Some((last, elsewhere)) = weighed.last_mut().zip(best_elsewhere) {
        *last = elsewhere.max(*last);
    }
    weighed.into_iter().map(|(_, name, _)| name).collect()
}

/// Whether `bot` is one of the [`keepers`] of `source`. For most sources a few candidates show that it
/// is not, so a bot finds its sources without weighing all pairs of the mesh.
pub fn is_keeper(
    bot: &Candidate,
    source: &Candidate,
    candidates: &[Candidate],
    rules: &Rules,
) -> bool {
    let is_eligible = eligible(source, candidates, rules);
    if !is_eligible(&bot) {
        return false;
    }
    let weight = rendezvous(&bot.name, &source.name);
    let others = candidates.iter().filter(is_eligible);
    let better = others.filter(|candidate| rendezvous(&candidate.name, &source.name) > weight);
    let is_among_best = better.clone().nth(count(candidates) - 1).is_none();
    let is_there = |candidate: &Candidate| candidate.zone == source.zone;
    let is_best_elsewhere = || !is_there(bot) && better.clone().all(is_there);
    (is_among_best || is_best_elsewhere())
        && keepers(source, candidates, rules).contains(&&bot.name)
}

/// How many keepers each node has.
fn count(candidates: &[Candidate]) -> usize {
    KEEPERS_MIN.max(PAIRS / candidates.len().max(1))
}

/// The zone of a node.
pub fn zone(labels: &Labels) -> Option<&str> {
    labels.value(ZONE)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn mesh(nodes: usize) -> Vec<Candidate> {
        let zone = |number: usize| Some(if number % 10 == 7 { "b" } else { "a" }.to_owned());
        (0..nodes)
            .map(|number| Candidate {
                name: format!("node-{number:03}").parse().unwrap(),
                zone: zone(number),
                role: Role::default(),
            })
            .collect()
    }

    #[test]
    fn a_bot_knows_whose_keeper_it_is() {
        for mesh in [2, 40, 150].map(mesh) {
            for source in &mesh {
                let keepers = keepers(source, &mesh, &Rules::NONE);
                for bot in &mesh {
                    let is_listed = keepers.contains(&&bot.name);
                    assert_eq!(is_keeper(bot, source, &mesh, &Rules::NONE), is_listed);
                }
            }
        }
    }

    #[test]
    fn small_meshes_store_everything_and_large_ones_share_the_work() {
        for (nodes, count) in [(2, 1), (10, 9), (40, 39), (200, 8), (1_000, 3)] {
            let mesh = mesh(nodes);
            let mut load = vec![0; nodes];
            for source in &mesh {
                let source = Candidate { zone: Some("a".to_owned()), ..source.clone() };
                let keepers = keepers(&source, &mesh, &Rules::NONE);
                assert_eq!(keepers.len(), count, "{nodes}");
                assert!(!keepers.contains(&&source.name));
                for keeper in keepers {
                    load[mesh.iter().position(|node| node.name == *keeper).unwrap()] += 1;
                }
            }
            // The nodes of the smaller zone store more, because each row has a copy there.
            let (b, a): (Vec<_>, Vec<_>) = (0..nodes).partition(|number| number % 10 == 7);
            let most = |numbers: Vec<usize>| numbers.into_iter().map(|number| load[number]).max();
            assert!(most(a) <= Some(4 * count + 4), "{nodes}");
            assert!(most(b) <= Some(4 * count + 40), "{nodes}");
        }
    }

    #[test]
    fn hubs_keep_their_spokes_unless_every_bot_stores_everything() {
        use canary_core::reach::{Rule, RuleKind};
        use canary_core::{Incarnation, Instance, MeshName, Target};

        let rules = Rules::new(Rule::parse(RuleKind::Reach, "role=spoke->role=hub")).unwrap();
        let node = |number: usize| {
            let role = if number < 2 { "hub" } else { "spoke" };
            let record = Record::new(
                MeshName::default(),
                format!("{role}-{number}").parse().unwrap(),
                Target::new("192.0.2.1", 8081).unwrap(),
                Labels::new([("role".to_owned(), role.to_owned())]).unwrap(),
                Incarnation(1),
                Instance(1),
            );
            Candidate::new(&record, &rules)
        };
        for (nodes, of_spoke, of_hub) in [(40, 39, 39), (41, 2, 39), (1_002, 2, 3)] {
            let mesh: Vec<_> = (0..nodes).map(node).collect();
            let (hubs, spokes) = mesh.split_at(2);
            assert_eq!(keepers(&hubs[0], &mesh, &rules).len(), of_hub, "{nodes}");
            for spoke in spokes {
                assert_eq!(keepers(spoke, &mesh, &rules).len(), of_spoke, "{nodes}");
                assert!(hubs.iter().all(|hub| is_keeper(hub, spoke, &mesh, &rules)), "{nodes}");
            }
            assert_eq!(is_keeper(&spokes[0], &spokes[1], &mesh, &rules), nodes == 40);
        }
    }

    #[test]
    fn one_keeper_is_in_another_zone() {
        let mesh = mesh(300);
        for source in mesh.iter().filter(|source| source.zone.as_deref() == Some("a")) {
            let keepers = keepers(source, &mesh, &Rules::NONE);
            let of = |name: &NodeName| mesh.iter().find(|node| node.name == *name).unwrap();
            assert!(keepers.iter().any(|name| of(name).zone.as_deref() == Some("b")));
        }
    }
}
