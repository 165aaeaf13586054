//! How a revision of the mesh file gets to every bot.

use std::time::Duration;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Labels, MeshName};
use canary_insight::rollout::{self, Lag, Stamp};
use canary_mesh_file::{AdminKey, Document, Entry, Header, Revision, Value};
use canary_sim::mesh_file::Copies;
use canary_sim::{HostId, Link, World};

const SECOND: Duration = Duration::from_secs(1);

fn admin() -> AdminKey {
    AdminKey::new([1; 32])
}

struct Mesh {
    world: World,
    copies: Copies,
}

impl Mesh {
    fn new(nodes: usize) -> Self {
        let mut world = World::new(1, Config::default(), Link::default());
        world.add_bots(nodes);
        Self::of(world)
    }

    fn of(world: World) -> Self {
        let mut mesh = Self { world, copies: Copies::default() };
        for host in mesh.world.ids() {
            mesh.copies.start(&mut mesh.world, host, Some(admin().public()));
        }
        mesh.pass(30);
        mesh
    }

    fn pass(&mut self, seconds: u32) {
        self.copies.run(&mut self.world, SECOND * seconds);
    }

    /// Gives one bot a file of 200 checks.
    fn apply(&mut self, at: usize, key: &AdminKey) -> Stamp {
        let mut document = Document::default();
        for number in 0..200_u64 {
            let random = canary_core::stable_hash(number.to_le_bytes().into_iter());
            let address = Value::public(&format!("https://service-{random:x}.example.net/health"));
            document.checks.push(Entry { title: number.to_string(), address, ..Entry::default() });
        }
        let header = Header {
            mesh: MeshName::default(),
            number: self.copies.replica(HostId(at)).next_number(),
            signed_at: self.world.wall(),
            author: format!("somebody at {at}"),
        };
        let revision = Revision::sign(header, document, key).unwrap();
        self.copies.submit(&mut self.world, HostId(at), revision.reveal()).unwrap();
        revision.stamp()
    }

    fn holders(&mut self, stamp: Stamp) -> usize {
        let hosts = Vec::from_iter(self.world.running());
        hosts
            .into_iter()
            .filter(|host| self.copies.replica(*host).entry().stamp == Some(stamp))
            .count()
    }

    /// The seconds until this many bots have the revision.
    #[track_caller]
    fn spread(&mut self, stamp: Stamp, holders: usize, seconds_max: u32) -> u32 {
        for second in 0..=seconds_max {
            if self.holders(stamp) >= holders {
                return second;
            }
            self.pass(1);
        }
        panic!("only {} bots have it after {seconds_max} s", self.holders(stamp));
    }

    /// Why the peers of a bot don't run a revision, as that bot sees it.
    fn lags(&self, at: usize, stamp: Stamp) -> Vec<Lag> {
        let snapshot = self.world.snapshot(HostId(at)).unwrap();
        let peers = snapshot.nodes();
        peers
            .filter_map(|of| rollout::lag(of.row.as_deref(), of.status.is_present(), stamp))
            .collect()
    }
}

#[test]
#[ignore = "full tier: takes minutes"]
fn a_thousand_nodes_have_a_file_of_200_checks_within_30_seconds() {
    let mut mesh = Mesh::new(1000);
    let stamp = mesh.apply(500, &admin());
    let seconds = mesh.spread(stamp, 1000, 30);
    let size = mesh.copies.replica(HostId(0)).revision().unwrap().reveal().len();
    let sent = mesh.copies.bytes;
    assert!(sent < 2 * 1000 * size, "{sent} bytes in {seconds} s for a file of {size}");
}

#[test]
fn a_calm_mesh_makes_no_calls() {
    let mut mesh = Mesh::new(30);
    assert_eq!(mesh.copies.bytes, 0);
    let stamp = mesh.apply(3, &admin());
    mesh.spread(stamp, 30, 3);
    mesh.pass(10);
    assert_eq!(mesh.lags(3, stamp), []);
    let before = mesh.copies.bytes;
    mesh.pass(300);
    assert_eq!(mesh.copies.bytes, before);
}

#[test]
fn of_two_files_with_one_number_the_later_wins_everywhere_once_a_partition_heals() {
    let mut mesh = Mesh::new(10);
    (0..3).for_each(|host| mesh.world.put_on_island(HostId(host), 1));
    let earlier = mesh.apply(9, &admin());
    mesh.pass(1);
    let later = mesh.apply(0, &admin());
    assert_eq!(earlier.number, later.number);
    mesh.spread(earlier, 7, 10);
    mesh.spread(later, 3, 10);
    mesh.pass(120);
    assert_eq!(mesh.lags(9, earlier), [Lag::Down; 3]);
    (0..3).for_each(|host| mesh.world.put_on_island(HostId(host), 0));
    mesh.spread(later, 10, 60);
}

#[test]
fn a_bot_that_was_down_or_is_new_gets_the_file_without_the_bot_that_took_it() {
    let mut mesh = Mesh::new(6);
    mesh.world.crash(HostId(4));
    let stamp = mesh.apply(5, &admin());
    mesh.spread(stamp, 5, 5);
    mesh.world.crash(HostId(5));
    mesh.pass(60);
    mesh.world.start(HostId(4), &[HostId(0)]);
    let new = mesh.world.add("newcomer", &[HostId(1)]);
    for host in [HostId(4), new] {
        mesh.copies.start(&mut mesh.world, host, Some(admin().public()));
    }
    mesh.spread(stamp, 6, 10);
}

#[test]
fn it_crosses_a_firewall_that_only_lets_one_side_connect() {
    for (rule, at) in [("*->role=hub", 0), ("*->role=hub", 5), ("role=hub->*", 5)] {
        let rules = Rules::new([Rule::parse(RuleKind::Reach, rule).unwrap()]).unwrap();
        let mut world = World::new(1, Config::default(), Link::default());
        world.set_rules(rules.clone());
        for number in 0..8 {
            let role = if number == 0 { "hub" } else { "spoke" };
            let labels = Labels::new([("role".to_owned(), role.to_owned())]).unwrap();
            world.add_labelled(&format!("{role}{number}"), labels, &[HostId(0)]);
        }
        world.run(SECOND * 10);
        world.set_firewall(Some(rules));
        let mut mesh = Mesh::of(world);
        let stamp = mesh.apply(at, &admin());
        mesh.spread(stamp, 8, 15);
    }
}

#[test]
fn bots_with_a_new_key_keep_their_revision_and_ignore_the_leaked_key() {
    let (mut mesh, new) = (Mesh::new(6), AdminKey::new([2; 32]));
    let first = mesh.apply(0, &admin());
    mesh.spread(first, 6, 5);
    (0..5).for_each(|host| mesh.copies.start(&mut mesh.world, HostId(host), Some(new.public())));
    let forged = mesh.apply(5, &admin());
    mesh.pass(30);
    assert_eq!((mesh.holders(first), mesh.holders(forged)), (5, 1));
    let second = mesh.apply(0, &new);
    mesh.spread(second, 5, 5);
    mesh.pass(10);
    assert_eq!(mesh.lags(0, second), [Lag::OtherKey]);
    mesh.copies.replica(HostId(5)).set_key(Some(new.public()));
    mesh.spread(second, 6, 5);
}
