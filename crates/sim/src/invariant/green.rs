//! Checks that a verdict says that all nodes reach each other only if this is true.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Attempt, NodeName, Snapshot, Status};
use canary_insight::Insight;

use crate::world::{HostId, World};

/// How often the verdicts are checked. A fault that a verdict hides lasts longer than this.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Bots whose verdict is read: the first, the last, and one between them.
const WATCHED: usize = 3;
/// The longest time from a fault to the end of a green verdict, in addition to two turns of the
/// pair. A row that does not arrive is detected after 20 s.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);
/// The turns after which a pair must have been measured, and how late they may be.
const TURNS: u32 = 3;
const LATE: Duration = Duration::from_secs(8);
/// The largest mesh that is checked. Larger ones have too many pairs for regular checks.
const NODES_MAX: usize = 100;

/// Compares the verdicts of a few bots with the results of the source of every pair.
#[derive(Debug, Default)]
pub struct Verdicts {
    looked_at: Duration,
    watched: BTreeMap<HostId, (u64, Insight)>,
    /// Pairs that do not work or were not measured, and since when. The time starts again when one
    /// of the two bots restarts, because it is unknown what happened in between.
    broken: BTreeMap<(HostId, HostId), ([u64; 2], Duration)>,
    lies: BTreeSet<String>,
}

impl Verdicts {
    /// Descriptions of green verdicts that were false.
    pub fn lies(&self) -> &BTreeSet<String> {
        &self.lies
    }

    /// Checks the verdicts, unless the latest check was recent. Each pair should be measured once
    /// in `pair_interval`.
    pub fn look(&mut self, world: &World, pair_interval: Duration) {
        let now = world.elapsed();
        if now < self.looked_at + CHECK_INTERVAL || world.len() > NODES_MAX {
            return;
        }
        self.looked_at = now;
        self.find_broken(world, pair_interval);
        let running: Vec<_> = world.running().filter(|id| world.runs_freely(*id)).collect();
        let indices = [0, running.len() / 2, running.len().saturating_sub(1)];
        if self.watched.len() < WATCHED {
            for id in indices.into_iter().filter_map(|index| running.get(index)) {
                self.watched.entry(*id).or_insert_with(|| (world.run_of(*id), Insight::new()));
            }
        }
        self.watched.retain(|id, (run, _)| running.contains(id) && world.run_of(*id) == *run);
        let noticed_within = NOTICED_WITHIN + pair_interval * 2;
        for (id, (_, insight)) in &mut self.watched {
            let Some(snapshot) = world.snapshot(*id) else { continue };
            if !insight.assess(&snapshot).is_green {
                continue;
            }
            let expected = expected(&snapshot);
            let lie = self.broken.iter().find(|((source, target), (_, since))| {
                now - *since > noticed_within
                    && expected.contains(world.name(*source))
                    && expected.contains(world.name(*target))
            });
            if let Some(((source, target), (_, since))) = lie {
                let (source, target) = (world.name(*source), world.name(*target));
                let (by, at) = (world.name(*id), now.as_secs_f64());
                let since = since.as_secs_f64();
                self.lies.insert(format!(
                    "{by} is green at {at:.0} s, and {source} -> {target} is broken or not measured since {since:.0} s"
                ));
            }
        }
    }

    /// Records since when pairs of known nodes have not worked, or have not been measured.
    fn find_broken(&mut self, world: &World, pair_interval: Duration) {
        let now = world.elapsed();
        let snapshots: BTreeMap<_, _> = world.running().zip(world.snapshots()).collect();
        let pairs = world.ids().flat_map(|source| world.ids().map(move |target| (source, target)));
        for (source, target) in pairs.filter(|(source, target)| source != target) {
            let works = snapshots
                .get(&source)
                .is_some_and(|snapshot| was_reached(snapshot, world.name(target), pair_interval));
            if works {
                self.broken.remove(&(source, target));
                continue;
            }
            let runs = [source, target].map(|id| world.run_of(id));
            let known = self.broken.entry((source, target)).or_insert((runs, now));
            if known.0 != runs {
                *known = (runs, now);
            }
        }
    }
}

/// The nodes that a bot expects, including itself. Another check tests whether it knows all nodes.
fn expected(snapshot: &Snapshot) -> BTreeSet<NodeName> {
    let others = snapshot.nodes().filter(|member| member.status != Status::Left);
    others.map(|member| &member.record.name).chain([&snapshot.me.name]).cloned().collect()
}

fn was_reached(source: &Snapshot, target: &NodeName, pair_interval: Duration) -> bool {
    let latest = source.member(target).and_then(|member| member.pair.main().latest());
    latest.is_some_and(|(attempt, begun)| {
        matches!(attempt, Attempt::Ok(_))
            && source.now.wall.since(begun) <= pair_interval * TURNS + LATE
    })
}
