//! Mistakes in the configuration of nodes, and violations of reachability rules.

use canary_core::{Client, Failure, RefusedFor, RefusedHost, Release, Secured, Target};
use canary_sim::World;

use super::mesh::{Mesh, ZONE_A, ZONE_B, delay, rules};
use super::{Scenario, scenario};

const DAY_SECONDS: u64 = 24 * 3600;
const TIERS: [&str; 3] = ["tier=web->tier=app", "tier=app->tier=db", "same:tier"];

pub(super) const ALL: &[Scenario] = &[
    scenario(
        "The clock on db-2 jumps 5 minutes ahead",
        |mesh| mesh.set("db-2", World::step_wall_clock, 300_000),
        |mesh| mesh.set("db-2", World::step_wall_clock, -300_000),
    ),
    scenario(
        "app-2 can't resolve the names of its peers",
        |mesh| mesh.tell("app-2", |core, now| core.handle_unresolved(Some(now.time))),
        |mesh| mesh.tell("app-2", |core, _| core.handle_unresolved(None)),
    ),
    scenario(
        "The certificate of web-3 has 14 days left",
        |mesh| install_certificate(mesh, 14 * DAY_SECONDS),
        |mesh| install_certificate(mesh, 90 * DAY_SECONDS),
    ),
    scenario(
        "The certificate of web-3 expires",
        |mesh| {
            install_certificate(mesh, 0);
            mesh.set("web-3", World::bar, Some(Failure::Tls));
        },
        |mesh| {
            install_certificate(mesh, 90 * DAY_SECONDS);
            mesh.set("web-3", World::bar, None);
        },
    ),
    scenario("db-2 restarts with the wrong mesh token", restart_with_wrong_token, |mesh| {
        mesh.tell("web-1 web-2", |core, now| core.handle_refused(Vec::new(), now));
        mesh.start("db-2");
    }),
    scenario(
        "One of the join targets of app-1 has a typo",
        |mesh| set_join_targets(mesh, ["10.1.0.11", "10.1.0.112"]),
        |mesh| set_join_targets(mesh, ["10.1.0.11", "10.1.0.12"]),
    ),
    scenario(
        "The new node web-4 can't reach any of its join targets",
        |mesh| {
            let host = mesh.add_host("web-4");
            mesh.world.put_on_island(host, 1);
            mesh.start("web-4");
        },
        |mesh| mesh.set("web-4", World::put_on_island, 0),
    ),
    scenario("A clone of app-1 starts under the same name", clone_host, |mesh| {
        let clone = mesh.world.ids().last().unwrap();
        mesh.bots.kill(&mut mesh.world, clone);
    }),
    scenario(
        "An upgrade stalls with two nodes left on the old version",
        |mesh| {
            run_release(mesh, "db-1 db-2", "0.4.2");
            run_release(mesh, "web-1 web-2 web-3 app-1 app-2", "0.5.0");
            mesh.pass_minutes(59);
        },
        |mesh| run_release(mesh, "db-1 db-2", "0.5.0"),
    ),
    scenario(
        "The Go bot on legacy-1 gets stuck",
        |mesh| {
            let host = mesh.add_host("legacy-1");
            mesh.world.start_old_bot(host, &[mesh.host("web-1")]);
            mesh.pass(60);
            mesh.world.old_bot_mut(host).stuck = true;
        },
        |mesh| mesh.world.start_old_bot(mesh.host("legacy-1"), &[mesh.host("web-1")]),
    ),
    scenario(
        "A new mesh starts behind firewalls that only allow connections to and from the web tier",
        |_| {},
        |mesh| mesh.world.set_firewall(None),
    )
    .with(|mesh| mesh.world.set_firewall(Some(rules(&["tier=web<->*"])))),
    scenario(
        "New firewall rules separate the tiers, and the bots have no matching reachability rules",
        |mesh| mesh.world.set_firewall(Some(rules(&TIERS))),
        |mesh| mesh.world.set_firewall(None),
    ),
    scenario(
        "A firewall change lets web-1 connect to db-2, which a reachability rule forbids",
        |mesh| mesh.world.set_firewall(Some(rules(&[&TIERS[..], &["web-1->db-2"]].concat()))),
        |mesh| mesh.world.set_firewall(Some(rules(&TIERS))),
    )
    .with(|mesh| {
        mesh.world.set_rules(rules(&[&TIERS[..], &["!tier=web->tier=db:5432"]].concat()));
        mesh.world.set_firewall(Some(rules(&TIERS)));
    }),
    scenario(
        "Round trips between the zones exceed the 2 ms that a reachability rule allows",
        |mesh| mesh.impair_both_ways(ZONE_A, ZONE_B, delay(1)),
        Mesh::heal,
    )
    .with(|mesh| mesh.world.set_rules(rules(&["zone=a<->zone=b#rtt=2ms", "same:zone"]))),
];

/// Gives web-3 a certificate that is valid for this many more seconds.
fn install_certificate(mesh: &mut Mesh, seconds: u64) {
    let expires = mesh.world.wall().unix_millis() / 1000 + seconds;
    // TLS 1.3 with X25519.
    let secured = Secured { version: 0x0304, group: 0x001d, expires };
    mesh.tell("web-3", |core, _| core.handle_secured(secured));
}

/// Tokens are checked by the daemon, so the join targets are told whom it would refuse.
fn restart_with_wrong_token(mesh: &mut Mesh) {
    mesh.stop("db-2");
    let address = mesh.world.target(mesh.host("db-2")).host().parse().unwrap();
    mesh.tell("web-1 web-2", |core, now| {
        let refused = RefusedHost {
            client: Client::of(address),
            is_proxy: false,
            why: RefusedFor::TokenWrong,
            since: now.time,
            node: Some("db-2".parse().unwrap()),
        };
        core.handle_refused(vec![refused], now);
    });
}

fn set_join_targets(mesh: &mut Mesh, addresses: [&str; 2]) {
    let targets = addresses.map(|address| Target::new(address, 8081).unwrap());
    mesh.tell("app-1", |core, now| core.handle_seeds(targets.to_vec(), now));
}

/// The clone is admitted because the original is paused for the copy.
fn clone_host(mesh: &mut Mesh) {
    let original = mesh.host("app-1");
    mesh.world.pause(original);
    mesh.pass(12);
    let clone = mesh.add_host("app-1");
    let seed = mesh.host("web-1");
    mesh.bots.start(&mut mesh.world, clone, &[seed]);
    mesh.pass(8);
    mesh.world.resume(original);
    mesh.pass(90);
}

/// Restarts bots with another release.
fn run_release(mesh: &mut Mesh, names: &str, version: &str) {
    for name in names.split(' ') {
        let host = mesh.host(name);
        let release = Release::new(version).unwrap();
        mesh.stop(name);
        let seeds = mesh.world.seeds_of(host);
        mesh.world.start_with(host, &seeds, |core| core.with_release(release));
        mesh.bots.attach(&mesh.world, host);
        mesh.pass(5);
    }
}
