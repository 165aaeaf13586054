//! Plays bots that stop for a restart, and checks which of them the mesh misses.

use std::time::Duration;

use canary_core::{Config, Labels, RowEntry, Topic};
use canary_insight::restarts::Restarts;
use canary_insight::{Insight, Severity};
use canary_sim::{HostId, Link, World};

const STEP: Duration = Duration::from_secs(5);
/// The wait for a node, and the time until its incident opens.
const OVERDUE_MINUTES: u32 = 17;

/// The parts of a bot beside its core.
#[derive(Default)]
struct Bot {
    insight: Insight,
    restarts: Restarts,
    stored: Vec<u8>,
    open: Vec<String>,
}

struct Mesh {
    world: World,
    bots: Vec<Bot>,
}

impl Mesh {
    /// Four bots, which are called `a` to `d`.
    fn started() -> (Self, [HostId; 4]) {
        let mut world = World::new(3, Config::default(), Link::default());
        let ids = ["a", "b", "c", "d"].map(|name| world.add_stopped(name, Labels::default()));
        let mut mesh = Self { world, bots: ids.map(|_| Bot::default()).into() };
        ids.into_iter().for_each(|id| mesh.start(id));
        (mesh, ids)
    }

    fn settled() -> (Self, [HostId; 4]) {
        let (mut mesh, ids) = Self::started();
        mesh.run(1);
        (mesh, ids)
    }

    fn start(&mut self, id: HostId) {
        self.world.start(id, &Vec::from_iter(self.world.ids().take(2)));
        let stored = std::mem::take(&mut self.bots[id.0]).stored;
        self.bots[id.0].restarts.restore(&stored, self.world.snapshot(id).unwrap().now.time);
    }

    fn stop_for_restart(&mut self, id: HostId) {
        let entry = RowEntry::new(Topic::Returning, vec![1]).unwrap();
        self.world.tell(id, |core, now| core.handle_entry(entry, false, now));
        self.world.leave(id);
    }

    fn run(&mut self, minutes: u32) {
        for _ in 0..u64::from(minutes) * 60 / STEP.as_secs() {
            self.world.run(STEP);
            for id in self.world.ids() {
                let Some(snapshot) = self.world.snapshot(id) else { continue };
                let bot = &mut self.bots[id.0];
                bot.restarts.observe(&snapshot);
                bot.stored = bot.restarts.pack(snapshot.now.time);
                let entry = RowEntry::new(Topic::Restarts, bot.stored.clone()).unwrap();
                self.world.tell(id, |core, now| core.handle_entry(entry, false, now));
                let open = bot.insight.assess(&snapshot).open;
                assert!(open.iter().all(|incident| incident.severity == Severity::Warning));
                bot.open =
                    open.iter().map(|of| format!("{} {}", of.kind_name(), of.culprit)).collect();
            }
        }
    }

    #[track_caller]
    fn assert_open(&self, expected: &[&str]) {
        for id in self.world.running() {
            assert_eq!(self.bots[id.0].open, expected, "on {}", self.world.name(id));
        }
    }
}

#[test]
fn a_bot_that_meant_to_come_back_is_missed_until_it_does_and_one_that_stopped_is_not() {
    let (mut mesh, [.., c, d]) = Mesh::settled();
    mesh.world.leave(c);
    mesh.stop_for_restart(d);
    mesh.run(14);
    mesh.assert_open(&[]);
    mesh.run(3);
    mesh.assert_open(&["node_not_back d"]);
    mesh.start(d);
    mesh.run(2);
    mesh.assert_open(&[]);
}

#[test]
fn a_bot_that_came_back_and_then_stopped_is_not_missed_by_one_that_was_off() {
    let (mut mesh, [_, _, c, d]) = Mesh::settled();
    mesh.stop_for_restart(d);
    mesh.run(1);
    mesh.world.leave(c);
    mesh.start(d);
    mesh.run(1);
    mesh.world.leave(d);
    mesh.run(OVERDUE_MINUTES);
    mesh.start(c);
    mesh.run(OVERDUE_MINUTES);
    mesh.assert_open(&[]);
}

#[test]
fn a_bot_is_missed_after_all_others_have_rebooted_until_it_is_forgotten() {
    for is_together in [false, true] {
        let (mut mesh, [a, b, c, d]) = Mesh::settled();
        mesh.stop_for_restart(d);
        mesh.run(1);
        for wave in [a, b, c].chunks(if is_together { 3 } else { 1 }) {
            wave.iter().for_each(|id| mesh.stop_for_restart(*id));
            mesh.run(1);
            for id in wave {
                // Bots that reboot one by one need no disk.
                mesh.bots[id.0].stored.retain(|_| is_together);
                mesh.start(*id);
            }
            mesh.run(1);
        }
        mesh.run(OVERDUE_MINUTES);
        mesh.assert_open(&["node_not_back d"]);
        assert!(mesh.bots[a.0].restarts.forget(&"d".parse().unwrap()));
        mesh.run(2);
        mesh.assert_open(&[]);
    }
}

#[test]
fn a_bot_that_restarts_while_the_mesh_forms_is_expected_by_all_that_know_it() {
    for millis in (100..3000).step_by(100) {
        let (mut mesh, [others @ .., d]) = Mesh::started();
        mesh.world.run(Duration::from_millis(millis));
        mesh.stop_for_restart(d);
        mesh.world.run(Duration::from_secs(2));
        for id in others {
            let snapshot = mesh.world.snapshot(id).unwrap();
            let Some(member) = snapshot.member(mesh.world.name(d)) else { continue };
            let row = member.row.as_ref();
            let returns = row.and_then(|row| row.entry(Topic::Returning, snapshot.now.time));
            assert!(returns.is_some(), "after {millis} ms, on {}", mesh.world.name(id));
        }
    }
}
