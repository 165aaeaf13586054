//! A resolution has the hosts and the length of its own fault.

use canary_core::Failure;
use canary_sim::bots::{Behaviour, Bots, Message, Pager};
use canary_sim::{Effect, Impairment};

use super::teams::printer;
use super::{Mesh, database};

const HOSTS: &str = "a1 a2 a3 b1 b2 c1 c2";

impl Mesh {
    /// Drops this share of the packets on the uplink of zone b.
    fn lose_at_b(&mut self, share: f64, has_services: bool) {
        let mut is_in_b = Vec::from_iter(
            self.world.ids().map(|of| self.world.name(of).as_str().starts_with('b')),
        );
        is_in_b.push(has_services);
        let packets = is_in_b.iter().map(|one| is_in_b.iter().map(|other| one != other).collect());
        let loss =
            Impairment { packets: packets.collect(), effect: Effect::Drop(share), share: 1.0 };
        self.world.impair(Vec::from_iter((share > 0.0).then_some(loss)));
    }
}

fn start(seed: u64) -> Mesh {
    let bots = Bots::new(vec![
        Pager::new(seed, Behaviour::Chat),
        Pager::new(seed + 100, Behaviour::Forgetful),
    ]);
    let mut mesh = Mesh::boot(HOSTS, bots, seed).with_checks(&[database(), printer()]);
    mesh.pass(120);
    mesh
}

fn show(what: &str, mesh: &mut Mesh, seconds: u64) {
    eprintln!("  [{}] {what}", mesh.world.elapsed().as_secs());
    let all: Vec<Message> = mesh.pass(seconds);
    for m in all {
        eprintln!(
            "      {} {:?} {:?} by {:?} {}: {} || \
         {}",
            m.arrived.as_secs(),
            m.alert.kind,
            m.alert.severity,
            m.sender,
            m.alert.incident.id,
            m.alert.headline,
            m.alert.details(m.wall)
        );
    }
}

#[test]
fn scratch() {
    for seed in 1..5 {
        eprintln!("N2 {seed}");
        let mut mesh = start(seed);
        mesh.lose_at_b(0.08, false);
        show("lose", &mut mesh, 270);
        mesh.lose_at_b(0.0, false);
        show("repair", &mut mesh, 240);
        mesh.lose_at_b(1.0, false);
        show("cut", &mut mesh, 284);
        mesh.lose_at_b(0.0, false);
        show("repair", &mut mesh, 90);
        mesh.kill("c2");
        show("die c2", &mut mesh, 200);
        mesh.repair("c2");
        show("repair", &mut mesh, 500);
        eprintln!("N3 {seed}");
        let mut mesh = start(seed);
        mesh.set_database(Some(Failure::Refused));
        mesh.lose_at_b(0.08, false);
        show("both", &mut mesh, 65);
        mesh.set_database(None);
        show("db back", &mut mesh, 90);
        mesh.lose_at_b(0.0, false);
        show("repair", &mut mesh, 500);
        eprintln!("N4 {seed}");
        let mut mesh = start(seed);
        mesh.lose_at_b(0.05, true);
        show("lose", &mut mesh, 360);
        mesh.lose_at_b(0.0, true);
        show("repair", &mut mesh, 40);
        mesh.set_checks_failing(&[printer()], Some(Failure::Timeout));
        show("printer", &mut mesh, 180);
        mesh.set_checks_failing(&[printer()], None);
        show("repair", &mut mesh, 500);
    }
}
