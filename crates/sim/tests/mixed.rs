//! Tests meshes of new bots and old (Go) bots with fixed seeds. New bots act as hosts for old ones.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{Config, NodeName, State, Status};
use canary_sim::{HostId, Link, World};

struct Mesh {
    world: World,
    seed: u64,
    new: Vec<HostId>,
    old: Vec<HostId>,
    /// The names of all nodes.
    all: BTreeSet<NodeName>,
}

impl Mesh {
    /// Starts a mesh. The first ten new bots are the join targets of the old bots.
    fn start(seed: u64, new: usize, old: usize) -> Self {
        let mut world = World::new(seed, Config::default(), Link::default()).with_old_bots();
        let new: Vec<_> =
            (0..new).map(|number| world.add(&format!("ours-{number:02}"), &[HostId(0)])).collect();
        let seeds = &new[..new.len().min(10)];
        let old = (0..old).map(|number| world.add_old_bot(&format!("old-{number}"), seeds));
        let old = old.collect();
        let all = world.ids().map(|id| world.name(id).clone()).collect();
        Self { world, seed, new, old, all }
    }

    /// Starts a mesh, and runs it until all new bots know all nodes.
    fn settled(seed: u64, new: usize, old: usize) -> Self {
        let mut mesh = Self::start(seed, new, old);
        mesh.wait(30, "all know all", Self::all_know_all);
        mesh
    }

    fn run(&mut self, seconds: u64) {
        self.world.run(Duration::from_secs(seconds));
    }

    /// Runs until `done`, and fails if that takes longer than `seconds`.
    #[track_caller]
    fn wait(&mut self, seconds: u64, what: &str, done: impl Fn(&Self) -> bool) {
        let end = self.world.elapsed() + Duration::from_secs(seconds);
        while !done(self) {
            assert!(self.world.elapsed() < end, "seed {}: not in {seconds} s: {what}", self.seed);
            self.world.run(Duration::from_millis(50));
        }
    }

    /// Whether each new bot has exactly all other nodes.
    fn all_know_all(&self) -> bool {
        self.new.iter().all(|id| {
            let others = self.all.iter().filter(|name| *name != self.world.name(*id));
            let snapshot = self.world.snapshot(*id).unwrap();
            snapshot.present().map(|member| &member.record.name).eq(others)
        })
    }

    /// Whether a new bot has a result for each pair from an old bot to another node.
    fn has_whole_row(&self, observer: HostId, old_bot: HostId) -> bool {
        let member = self.world.member(observer, self.world.name(old_bot));
        member.and_then(|member| member.row).is_some_and(|row| {
            let measured = row.cells().into_iter().filter(|view| view.cell.state != State::Unknown);
            measured.count() >= self.all.len() - 1
        })
    }

    fn pairs(&self) -> usize {
        self.all.len() * (self.all.len() - 1)
    }

    #[track_caller]
    fn assert_no_old_bot_died(&self) {
        for id in &self.old {
            let name = self.world.name(*id);
            assert!(!self.world.old_bot(*id).died, "{name} was asked while it joined");
        }
    }
}

#[test]
fn all_bots_know_all_nodes_and_have_all_pairs() {
    for seed in 1..=3 {
        let mut mesh = Mesh::settled(seed, 12, 4);
        // An old bot measures one node every 3 s.
        mesh.wait(400, "rows of old bots are whole", |mesh| {
            mesh.new.iter().all(|new| mesh.old.iter().all(|old| mesh.has_whole_row(*new, *old)))
        });
        mesh.wait(60, "old bots have all pairs", |mesh| {
            mesh.old.iter().all(|id| mesh.world.old_bot(*id).pairs().len() == mesh.pairs())
        });
        for id in &mesh.old {
            let known = &mesh.world.old_bot(*id).nodes;
            assert_eq!(known.len(), mesh.all.len() - 1, "seed {seed}: {id:?} knows {known:?}");
        }
        mesh.assert_no_old_bot_died();
    }
}

#[test]
fn a_dead_old_bot_is_dead_to_all_and_alive_again_when_it_is_back() {
    let mut mesh = Mesh::settled(4, 10, 3);
    mesh.run(60);
    let victim = mesh.old[1];
    let all_see = |mesh: &Mesh, status| {
        let member = |id: &HostId| mesh.world.member(*id, mesh.world.name(victim));
        mesh.new.iter().all(|id| member(id).is_some_and(|member| member.status == status))
    };

    mesh.world.pause(victim);
    mesh.wait(15, "it is dead after a pause", |mesh| all_see(mesh, Status::Dead));
    mesh.run(30);
    mesh.world.resume(victim);
    mesh.wait(30, "it is alive after the pause", |mesh| all_see(mesh, Status::Alive));

    mesh.world.crash(victim);
    mesh.wait(15, "it is dead after a crash", |mesh| all_see(mesh, Status::Dead));
    mesh.run(30);
    mesh.world.start_old_bot(victim, &mesh.new[..3]);
    mesh.wait(30, "it is alive after the crash", |mesh| all_see(mesh, Status::Alive));
    mesh.assert_no_old_bot_died();
}

#[test]
fn when_the_host_of_an_old_bot_dies_another_publishes_its_row() {
    let mut mesh = Mesh::settled(5, 6, 3);
    mesh.run(60);
    // Four of six hosts crash, so each old bot loses at least one of its two hosts.
    mesh.new.drain(2..).for_each(|id| mesh.world.crash(id));
    mesh.run(30);
    for observer in mesh.new.clone() {
        for old_bot in mesh.old.clone() {
            let version = |Mesh { world, .. }: &Mesh| {
                world.member(observer, world.name(old_bot)).map(|member| member.version)
            };
            let before = version(&mesh);
            mesh.wait(30, "a new row arrives", |mesh| version(mesh) > before);
        }
    }
    mesh.assert_no_old_bot_died();
}

#[test]
fn a_stuck_old_bot_is_known_to_all_and_asked_by_few() {
    for seed in 6..=8 {
        let mut mesh = Mesh::settled(seed, 30, 2);
        mesh.run(30);
        mesh.old.iter().for_each(|id| mesh.world.old_bot_mut(*id).stuck = true);
        mesh.run(600);
        let held: Vec<_> = mesh.old.iter().map(|id| mesh.world.old_bot(*id).held).collect();
        assert!(held.iter().all(|held| *held <= 10), "seed {seed}: {held:?} calls are held");
        let expected: Vec<_> = mesh.old.iter().map(|id| mesh.world.target(*id)).collect();
        for snapshot in mesh.world.snapshots() {
            let stuck = Vec::from_iter(snapshot.stuck());
            assert_eq!(stuck, expected, "seed {seed}: as {} sees it", snapshot.me.name);
        }
        assert!(mesh.all_know_all(), "seed {seed}");
    }
}

#[test]
fn one_bot_logs_a_stuck_old_bot_although_several_call_it_at_once() {
    for seed in 1..=5 {
        let mut mesh = Mesh::settled(seed, 5, 1);
        mesh.world.old_bot_mut(mesh.old[0]).stuck = true;
        mesh.run(200);
        assert_eq!(mesh.world.old_bot(mesh.old[0]).logged_stuck, 1, "seed {seed}");
    }
}

#[test]
fn a_rolling_upgrade_from_old_bots_loses_no_node() {
    let mut mesh = Mesh::settled(9, 4, 6);
    mesh.run(40);
    while !mesh.old.is_empty() {
        mesh.assert_no_old_bot_died();
        let id = mesh.old.remove(0);
        mesh.world.crash(id);
        mesh.run(2);
        mesh.world.start(id, &mesh.new[..2]);
        mesh.new.push(id);
        mesh.wait(60, &format!("all know all after the upgrade of {id:?}"), Mesh::all_know_all);
    }
}

#[test]
fn an_old_bot_that_answers_joins_slowly_gets_all_samples_and_few_calls() {
    let mut mesh = Mesh::start(11, 8, 2);
    for id in &mesh.old {
        mesh.world.old_bot_mut(*id).joins_take = Duration::from_millis(1500);
    }
    mesh.wait(60, "all know all", Mesh::all_know_all);
    mesh.run(120);
    let before: Vec<_> = mesh.old.iter().map(|id| mesh.world.old_bot(*id).joins).collect();
    mesh.run(300);
    let (now, new_bots) = (mesh.world.wall().unix_millis() / 1000, mesh.world.running_names());
    for (id, before) in mesh.old.iter().zip(before) {
        let old_bot = mesh.world.old_bot(*id);
        assert_eq!(old_bot.nodes.len(), mesh.all.len() - 1);
        let of_new_bots =
            old_bot.pairs().into_iter().filter(|((from, _), _)| new_bots.contains(*from));
        let age = now - of_new_bots.map(|(_, at)| at).min().unwrap();
        assert!(age <= 40, "its oldest sample of a new bot is {age} s old");
        let asked = old_bot.joins - before;
        assert!(asked <= 30, "it was asked {asked} times in 300 s");
    }
}

#[test]
fn an_old_bot_that_answers_joins_too_late_gets_each_sample_once() {
    let mut mesh = Mesh::start(18, 8, 1);
    let id = mesh.old[0];
    mesh.world.old_bot_mut(id).joins_take = Duration::from_secs(4);
    mesh.wait(60, "all know all", Mesh::all_know_all);
    mesh.run(180);
    let before = mesh.world.old_bot(id).samples_pushed;
    mesh.run(300);
    let sent = mesh.world.old_bot(id).samples_pushed - before;
    // Two hosts send two samples of each pair whenever its row is published, which is every 10 s.
    // They send their own pairs slightly more often.
    let pairs = mesh.pairs();
    let most = 2 * 2 * pairs * 300 / 9;
    assert!(sent > pairs && sent <= most, "{sent} samples of {pairs} pairs, {most} at most");
}

#[test]
fn an_old_bot_that_restarts_at_once_is_left_alone_while_it_joins() {
    for seed in 12..=17 {
        let mut mesh = Mesh::start(seed, 6, 2);
        // A target that does not answer makes the join of the old bot take longer.
        let nowhere = mesh.world.add_old_bot("nowhere", &[]);
        mesh.world.silence(nowhere, true);
        mesh.wait(30, "all know all", Mesh::all_know_all);
        let id = mesh.old[0];
        for pause in [0, 700, 1400, 2900] {
            mesh.run(45);
            mesh.world.crash(id);
            mesh.world.run(Duration::from_millis(pause));
            mesh.world.start_old_bot(id, &[nowhere, mesh.new[0]]);
            mesh.run(20);
            mesh.assert_no_old_bot_died();
            mesh.wait(40, &format!("all know all after {pause} ms"), |mesh| {
                mesh.all_know_all() && mesh.world.old_bot(id).nodes.len() + 1 >= mesh.all.len()
            });
        }
    }
}

#[test]
fn equal_seeds_give_equal_runs() {
    let fingerprint = || {
        let mut mesh = Mesh::start(10, 6, 3);
        mesh.run(60);
        mesh.world.fingerprint()
    };
    assert_eq!(fingerprint(), fingerprint());
}
