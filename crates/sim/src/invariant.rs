//! Checks of the state of a mesh. They read only snapshots, and what the scenario did.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Attempt, MemberView, NodeName, Row, Snapshot, State, Status, Version};

use crate::world::{HostId, World};

mod green;

pub use green::Verdicts;

/// Whether every running bot knows exactly the other running bots, as alive or suspected.
pub fn all_know_all(world: &World) -> bool {
    incomplete_view(world, None).is_none()
}

/// A running bot that does not know exactly the other running bots; `None` if all do. `before` is
/// the result of the previous call. It is checked first, because a check of all bots of a large
/// mesh takes seconds.
pub fn incomplete_view(world: &World, before: Option<HostId>) -> Option<HostId> {
    let mut running: Vec<_> = world.running().map(|id| world.name(id)).collect();
    running.sort_unstable();
    before.into_iter().chain(world.running()).find(|id| {
        let others = running.iter().copied().filter(|name| *name != world.name(*id));
        world.snapshot(*id).is_some_and(|snapshot| {
            !snapshot.membership().map(|member| &member.record.name).eq(others)
        })
    })
}

/// Describes which running bots a bot does not know, and which bots it lists although they do not
/// run.
pub fn gap(world: &World, of: HostId) -> String {
    const NAMES: usize = 8;
    let mut running = world.running_names();
    running.remove(world.name(of));
    let known: BTreeSet<_> = world.snapshot(of).map_or_else(BTreeSet::new, |snapshot| {
        snapshot.membership().map(|member| member.record.name.clone()).collect()
    });
    let list = |names: Vec<&NodeName>| {
        let first: Vec<_> = names.iter().take(NAMES).map(|name| name.as_str()).collect();
        format!("{} ({})", names.len(), first.join(", "))
    };
    let lacks = list(running.difference(&known).collect());
    let besides = list(known.difference(&running).collect());
    format!("{} lacks {lacks}, and holds {besides} that do not run", world.name(of))
}

/// Whether every running bot has a successful sample of every pair of running bots.
pub fn full_matrix(world: &World) -> bool {
    Matrix::default().full(world)
}

/// Checks matrices. Each version of a row is checked only once, no matter how many bots have it.
#[derive(Debug, Default)]
pub struct Matrix {
    /// Whether packets are lost. Then a pair whose latest attempt failed also counts as known.
    lossy: bool,
    running: BTreeSet<NodeName>,
    /// Whether a row has a success for every running bot, by instance and version.
    whole: BTreeMap<(u64, Version), bool>,
}

impl Matrix {
    /// Creates an instance that has not checked anything yet.
    pub fn new(lossy: bool) -> Self {
        Self { lossy, ..Self::default() }
    }

    /// Whether every running bot has a successful sample of every pair of running bots.
    pub fn full(&mut self, world: &World) -> bool {
        let running = world.running_names();
        if running != self.running {
            self.running = running;
            self.whole.clear();
        }
        world.snapshots().all(|snapshot| self.holds_all(&snapshot))
    }

    fn holds_all(&mut self, snapshot: &Snapshot) -> bool {
        let others = snapshot
            .members
            .iter()
            .filter(|member| self.running.contains(&member.record.name))
            .collect::<Vec<_>>();
        others.len() + 1 == self.running.len()
            && others.iter().all(|member| match member.pair.main().latest() {
                Some((Attempt::Ok(_), _)) => true,
                Some(_) => self.lossy,
                None => false,
            })
            && others.iter().all(|member| {
                member.row.as_ref().is_some_and(|row| self.whole(member.record.instance.0, row))
            })
    }

    fn whole(&mut self, instance: u64, row: &Row) -> bool {
        let (running, lossy) = (&self.running, self.lossy);
        *self.whole.entry((instance, row.version())).or_insert_with(|| {
            let cells = row.cells();
            let held = |state| match state {
                State::Ok { .. } => true,
                State::Failed(_) => lossy,
                State::Unknown => false,
            };
            let measured =
                cells.iter().filter(|view| held(view.cell.state) && running.contains(view.target));
            measured.count() + 1 == running.len()
        })
    }
}

/// How many running bots are suspected, counted once for each running bot that suspects them.
pub fn false_suspicions(world: &World) -> usize {
    let running = world.running_names();
    let members = world.snapshots().flat_map(|snapshot| snapshot.members);
    let suspected = members.filter(|member| member.status == Status::Suspect);
    suspected.filter(|member| running.contains(&member.record.name)).count()
}

/// Describes for a person why the mesh is incomplete: the first few missing parts.
pub fn lacks(world: &World) -> String {
    let running = world.running_names();
    let mut lacks = Vec::new();
    // The bot that lacks most comes first.
    let mut snapshots: Vec<_> = world.snapshots().collect();
    snapshots.sort_by_key(|snapshot| snapshot.membership().count());
    for snapshot in &snapshots {
        let me = &snapshot.me.name;
        if snapshot.members.is_empty() || !snapshot.join_problems.is_empty() {
            lacks.push(format!(
                "{me} is {:?}, {} members, problems {:?}",
                snapshot.standing,
                snapshot.members.len(),
                snapshot.join_problems
            ));
        }
        if snapshot.name_conflict().is_some() {
            lacks.push(format!("{me} yielded its name"));
        }
        for name in running.iter().filter(|name| *name != me) {
            let Some(member) = snapshot.member(name) else {
                lacks.push(format!("{me} does not know {name}"));
                continue;
            };
            if !member.status.is_present() {
                lacks.push(format!("{me} holds {name} for {}", member.status.as_str()));
            }
            let Some(row) = &member.row else {
                lacks.push(format!("{me} has no row of {name}"));
                continue;
            };
            let cells = row.cells();
            let measured = cells.iter().filter(|view| matches!(view.cell.state, State::Ok { .. }));
            let measured: BTreeSet<_> = measured.map(|view| view.target).collect();
            if let Some(target) =
                running.iter().find(|target| *target != name && !measured.contains(*target))
            {
                let source = snapshots.iter().find(|source| source.me.name == *name);
                let why = source.and_then(|source| source.member(target)).map(|own| {
                    let measured_at = own.pair.main().latest().map(|(_, wall)| wall);
                    (own.status.as_str(), own.proven, measured_at)
                });
                let interval = source.map(|source| source.pair_interval);
                lacks.push(format!(
                    "{me} has no {name} -> {target}, where it is {why:?}, measured every {interval:.1?}, now {}",
                    world.wall()
                ));
            }
        }
        let ended = snapshot.membership().filter(|member| !running.contains(&member.record.name));
        lacks.extend(ended.map(|member| format!("{me} still lists {}", member.record.name)));
    }
    let count = lacks.len();
    lacks.truncate(4);
    format!("{count} lacks: {}", lacks.join("; "))
}

/// Whether no running bot, except for `name` itself, lists `name` as present.
pub fn dropped_by_all(world: &World, name: &NodeName) -> bool {
    let mut members = world.running().filter_map(|id| world.member(id, name));
    members.all(|member| !member.status.is_present())
}

/// Whether all running bots consider another running bot alive, at its present target.
pub fn alive_to_all(world: &World, of: HostId) -> bool {
    let is_alive = |member: MemberView| {
        member.status == Status::Alive && member.record.target == *world.target(of)
    };
    let mut others = world.running().filter(|id| *id != of);
    others.all(|id| world.member(id, world.name(of)).is_some_and(is_alive))
}

/// Whether every running bot knows all others, and has a successful sample of every pair.
pub fn is_settled(world: &World) -> bool {
    all_know_all(world) && full_matrix(world)
}

/// Checks that a bot misses exactly the nodes that crashed. Otherwise, the error names both.
pub fn misses(world: &World, id: HostId) -> Result<(), String> {
    misses_but(world, id, &BTreeSet::new())
}

fn misses_but(world: &World, id: HostId, ambiguous: &BTreeSet<NodeName>) -> Result<(), String> {
    let but = |names: BTreeSet<NodeName>| names.difference(ambiguous).cloned().collect::<Vec<_>>();
    let (misses, crashed) = (but(world.misses(id)), but(world.crashed()));
    if misses == crashed {
        return Ok(());
    }
    Err(format!("{} misses {misses:?}, and {crashed:?} crashed", world.name(id)))
}

/// Describes a running bot that misses other nodes than those that crashed; `None` if there is
/// none.
pub fn wrongly_missing(world: &World, ambiguous: &BTreeSet<NodeName>) -> Option<String> {
    world.running().find_map(|id| misses_but(world, id, ambiguous).err())
}

/// Pairs of running bots that can reach each other, if the first one considers the second one dead.
/// `reachable` returns which pairs can.
pub fn false_deaths(
    world: &World,
    reachable: impl Fn(HostId, HostId) -> bool,
) -> Vec<(HostId, HostId)> {
    let ids: Vec<_> = world.running().collect();
    let mut deaths = Vec::new();
    for observer in &ids {
        let Some(snapshot) = world.snapshot(*observer) else { continue };
        for observed in
            ids.iter().filter(|observed| *observed != observer && reachable(*observer, **observed))
        {
            let status = snapshot.member(world.name(*observed)).map(|member| member.status);
            if matches!(status, Some(Status::Dead | Status::Left)) {
                deaths.push((*observer, *observed));
            }
        }
    }
    deaths
}

/// Whether no latency anywhere is above the probe timeout.
pub fn no_bogus_latency(world: &World, probe_timeout: Duration) -> bool {
    // A code is exact to 0.05%, so a latency at the timeout may read as slightly above it.
    let longest = probe_timeout.mul_f64(1.0005);
    world.snapshots().all(|snapshot| {
        let own = snapshot.members.iter().all(|member| match member.pair.main().latest() {
            Some((Attempt::Ok(timing), _)) => timing.total() <= longest,
            _ => true,
        });
        own && snapshot.members.iter().filter_map(|member| member.row.as_ref()).all(|row| {
            row.cells().iter().all(|view| match view.cell.state {
                State::Ok { total, .. } => total.decode() <= longest,
                State::Unknown | State::Failed(_) => true,
            })
        })
    })
}

/// The age of the oldest row of a running node at any running bot; `None` while a row is missing.
pub fn oldest_row(world: &World) -> Option<Duration> {
    let running = world.running_names();
    let mut oldest = Duration::ZERO;
    for snapshot in world.snapshots() {
        for member in snapshot.members.iter().filter(|member| running.contains(&member.record.name))
        {
            oldest = oldest.max(member.row.as_ref()?.age(snapshot.now.time));
        }
    }
    Some(oldest)
}

/// The longest time since a running bot last began to measure a node that it considers present;
/// `None` while one was never measured. Addresses that never answered are left out, because bots
/// rarely dial them.
pub fn longest_unmeasured(world: &World) -> Option<Duration> {
    let mut longest = Duration::ZERO;
    for snapshot in world.snapshots() {
        for member in snapshot.present().filter(|member| member.proven) {
            let (_, begun) = member.pair.main().latest()?;
            longest = longest.max(snapshot.now.wall.since(begun));
        }
    }
    Some(longest)
}

/// How many probes each running bot has finished. This shows which bots hang.
pub fn probes_ended(world: &World) -> BTreeMap<HostId, u64> {
    let ended = |snapshot: Snapshot| {
        let pairs = snapshot.members.iter().map(|member| member.pair.main());
        pairs.map(|pair| pair.successes + pair.failures.iter().sum::<u64>()).sum()
    };
    world.running().filter_map(|id| Some((id, ended(world.snapshot(id)?)))).collect()
}
