//! Every node tries a check in turn, and the service gets no more requests for it.

use std::time::Duration;

use canary_core::{Config, Failure, ServiceCheck};
use canary_insight::{Insight, Severity};
use canary_sim::{HostId, Link, World};

struct Mesh {
    world: World,
    check: ServiceCheck,
    hosts: usize,
    insight: Insight,
}

impl Mesh {
    fn new(hosts: usize, check: &str) -> Self {
        let check: ServiceCheck = check.parse().unwrap();
        let mut world = World::new(7, Config::default(), Link::default());
        for host in 0..hosts {
            let seeds = world.seeds_of(HostId(host));
            let id =
                world.add_labelled(&format!("h{host}"), canary_core::Labels::default(), &seeds);
            world.set_checks(id, vec![check.clone()]);
        }
        Self { world, check, hosts, insight: Insight::new() }
    }

    /// Returns the severity and the summary of each incident that's open at the end.
    fn pass(&mut self, seconds: u64) -> Vec<(Severity, String)> {
        let mut open = Vec::new();
        for _ in 0..seconds {
            self.world.run(Duration::from_secs(1));
            open = self.insight.assess(&self.world.snapshot(HostId(0)).unwrap()).open.clone();
        }
        open.iter().map(|incident| (incident.severity, incident.text.summary.clone())).collect()
    }

    /// The hosts that leave the check to others.
    fn spare_hosts(&self) -> Vec<HostId> {
        let checks = self.world.snapshot(HostId(0)).unwrap().checks();
        let mut hosts = Vec::from_iter((0..self.hosts).map(HostId));
        hosts.retain(|id| {
            checks[&self.check].others.iter().any(|of| of.name == *self.world.name(*id))
        });
        hosts
    }

    fn block(&mut self, hosts: &[HostId], failure: Option<Failure>) {
        for host in hosts {
            self.world.fail_service(*host, &self.check, failure);
        }
    }
}

#[test]
fn a_firewall_that_blocks_spare_hosts_is_found_within_a_round() {
    for (check, blocked, severity) in [
        ("tcp:10.0.0.9:5432", 1, Severity::Warning),
        ("tcp:10.0.0.9:5432", 2, Severity::Critical),
        ("http://10.0.0.9/", 1, Severity::Warning),
        ("ping:10.0.0.9", 1, Severity::Warning),
    ] {
        let mut mesh = Mesh::new(7, check);
        assert_eq!(mesh.pass(120), []);
        let spare = mesh.spare_hosts();
        assert_eq!(spare.len(), 4, "{check}");
        mesh.block(&spare[..blocked], Some(Failure::Timeout));
        let open = mesh.pass(80 + 50);
        let name = mesh.world.name(spare[0]).to_string();
        assert!(
            matches!(&open[..], [(of, text)] if *of == severity && text.contains(&name)),
            "{open:?}"
        );
        mesh.block(&spare, None);
        assert_eq!(mesh.pass(150), []);
        assert_eq!(mesh.spare_hosts(), spare, "{check}");
    }
}

#[test]
fn a_check_with_an_interval_stays_with_three_hosts() {
    let mut mesh = Mesh::new(7, "tcp:10.0.0.9:5432#every=10s");
    mesh.pass(120);
    mesh.block(&mesh.spare_hosts(), Some(Failure::Timeout));
    assert_eq!(mesh.pass(300), []);
}
