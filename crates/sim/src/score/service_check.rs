//! Faults of services outside the mesh. Most of them make several checks fail, and the bots must
//! only report the cause.

use std::time::Duration;

use canary_core::{Failure, ServiceCheck};
use canary_insight::Kind;

use super::expect::{self, Act, Expect, Fault};
use super::faults::DOWN;
use super::{Blame, Mesh, Outcome, Scorer, play};
use crate::world::HostId;

/// The kind of all incidents about checks.
const CHECK: &[Kind] = &[Kind::CheckFailed];

const NAME_SERVERS: [&str; 2] = ["name-server:10.0.0.2", "name-server:10.0.0.3"];
const NAME: &str = "dns:db.example";
const DATABASE: &str = "tcp:db.example:5432";
const PAGE: &str = "https://pay.example/health";
const QUEUE: &str = "tcp:10.0.0.9:5672";
const CLOSED: &str = "closed:10.0.0.9:23";
const OTHERS: [&str; 2] = ["api-server:10.96.0.1:443", "http://10.0.0.10/"];

/// By then each bot has left the checks to three of its zone, and their first results have expired.
const SHARED_AFTER: Duration = Duration::from_secs(50);
/// A timeout is known after a pause of 10 s and two attempts of 5 s. Then the other bots measure
/// the service. These are turns of 3 s.
const TURNS: u32 = 9;

/// The gateway of a zone.
fn gateway(zone: usize) -> String {
    format!("gateway:10.{}.0.1", zone + 1)
}

fn parsed(text: &str) -> ServiceCheck {
    text.parse().expect("the checks of the simulator are valid")
}

/// The ten checks of a host in this zone.
pub fn ten_checks(zone: usize) -> Vec<ServiceCheck> {
    let named = [NAME, DATABASE, PAGE, QUEUE, CLOSED].into_iter().chain(NAME_SERVERS).chain(OTHERS);
    named.map(parsed).chain([parsed(&gateway(zone))]).collect()
}

impl Scorer {
    /// Tests a fault in a new mesh whose bots have ten checks; `None` if it makes no sense in a
    /// mesh of this size.
    pub fn play_with_checks(&self, fault: &Fault) -> Option<Outcome> {
        fault.fits(self.nodes).then(|| {
            let config = (fault.config)();
            let mut mesh = Mesh::settled(self.nodes, self.seed, self.labelled, fault);
            add_checks(&mut mesh);
            play(&mut mesh, fault, &config)
        })
    }
}

fn add_checks(mesh: &mut Mesh) {
    for id in mesh.all_but(&[]) {
        mesh.world.set_checks(id, ten_checks(mesh.zones[id.0]));
    }
    mesh.world.run(SHARED_AFTER);
}

/// Adds the checks, and chooses a host and the last zone.
fn choose(mesh: &mut Mesh, expect: &mut Expect) {
    add_checks(mesh);
    expect.chosen = vec![mesh.any()];
    let inside = mesh.zone(last_zone(mesh));
    expect.groups = (inside.clone(), mesh.all_but(&inside));
}

fn last_zone(mesh: &Mesh) -> usize {
    mesh.zones.last().copied().unwrap_or_default()
}

fn fail(mesh: &mut Mesh, hosts: &[HostId], checks: &[&str], how: Failure) {
    for check in checks {
        hosts.iter().for_each(|id| mesh.world.fail_service(*id, &parsed(check), Some(how)));
    }
}

/// These services fail for all hosts, and are to blame together.
fn fail_for_all(mesh: &mut Mesh, expect: &mut Expect, checks: &[&str], how: Failure) {
    fail(mesh, &mesh.all_but(&[]), checks, how);
    expect.blames.push((Blame::Service(checks.join(", ")), CHECK));
}

/// These services fail for the chosen host.
fn fail_for_one(mesh: &mut Mesh, expect: &mut Expect, checks: &[&str]) {
    fail(mesh, &[expect.first()], checks, Failure::Timeout);
    expect.blame_first(CHECK);
}

fn cut_zone(mesh: &mut Mesh, expect: &Expect, island: u32) {
    expect.groups.0.iter().for_each(|id| mesh.world.put_on_island(*id, island));
}

fn repair(mesh: &mut Mesh, expect: &mut Expect) {
    mesh.world.repair_services();
    cut_zone(mesh, expect, 0);
    if mesh.world.snapshot(expect.first()).is_none() {
        mesh.world.start(expect.first(), &[HostId(0), HostId(1), HostId(2)]);
    }
}

const fn fault(name: &'static str, act: Act) -> Fault {
    // The bots keep their checks after the repair.
    Fault { turns: TURNS, ..expect::fault(name, choose, act, repair) }
}

const fn with_causes(causes: usize, fault: Fault) -> Fault {
    Fault { causes, ..fault }
}

pub(super) const ALL: &[Fault] = &[
    fault("service refuses", |mesh, expect| {
        fail_for_all(mesh, expect, &[DATABASE], Failure::Refused);
    }),
    fault("service silent", |mesh, expect| fail_for_all(mesh, expect, &[PAGE], Failure::Timeout)),
    fault("closed port open", |mesh, expect| {
        fail_for_all(mesh, expect, &[CLOSED], Failure::PortOpen);
    }),
    fault("name removed", |mesh, expect| fail_for_all(mesh, expect, &[NAME], Failure::Dns)),
    fault("one name server down", |mesh, expect| {
        fail_for_all(mesh, expect, &NAME_SERVERS[..1], Failure::Timeout);
    }),
    fault("all name servers down", |mesh, expect| {
        fail_for_all(mesh, expect, &NAME_SERVERS, Failure::Timeout);
    }),
    fault("name servers lost, host", |mesh, expect| fail_for_one(mesh, expect, &NAME_SERVERS)),
    fault("name servers lost, zone", |mesh, expect| {
        fail(mesh, &expect.groups.0, &NAME_SERVERS, Failure::Timeout);
        if mesh.labelled {
            expect.blames.push((Blame::Nodes(expect.groups.0.clone()), CHECK));
        } else {
            expect.blames.push((Blame::Service(NAME_SERVERS.join(", ")), CHECK));
        }
    }),
    fault("gateway lost, host", |mesh, expect| {
        let gateway = gateway(mesh.zones[expect.first().0]);
        fail_for_one(mesh, expect, &[&gateway]);
    }),
    fault("gateway of a zone down", |mesh, expect| {
        let gateway = gateway(last_zone(mesh));
        fail_for_all(mesh, expect, &[&gateway], Failure::Unreachable);
    }),
    fault("zone cut from all services", |mesh, expect| {
        cut_zone(mesh, expect, 1);
        expect.blame_groups(&[Kind::Partition]);
    }),
    with_causes(
        2,
        fault("crash and service", |mesh, expect| {
            mesh.world.crash(expect.first());
            expect.blame_first(DOWN);
            fail_for_all(mesh, expect, &[QUEUE], Failure::Refused);
        }),
    ),
    with_causes(
        2,
        fault("name server and service", |mesh, expect| {
            fail_for_all(mesh, expect, &NAME_SERVERS[..1], Failure::Timeout);
            fail_for_all(mesh, expect, &[DATABASE], Failure::Refused);
        }),
    ),
    with_causes(
        0,
        fault("service away for 0.5 s", |mesh, _| {
            fail(mesh, &mesh.all_but(&[]), &[DATABASE, QUEUE], Failure::Refused);
            mesh.run(Duration::from_millis(500));
            mesh.world.repair_services();
        }),
    ),
];
