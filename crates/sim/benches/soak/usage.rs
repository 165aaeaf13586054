//! The resources that the mesh holds, and how far they may grow.

use std::fmt;

use canary_core::Snapshot;

use crate::heap;
use crate::history::HISTORY_BYTES;
use crate::mesh::Mesh;

struct Resource {
    name: &'static str,
    read: fn(&Mesh) -> usize,
    max: usize,
    /// By how many per cent a figure may exceed the highest one of the first days.
    growth_max: usize,
}

const RESOURCES: [Resource; 7] = [
    Resource {
        name: "heap (kB)",
        read: |mesh| {
            let files: usize = mesh.archives.iter().map(|archive| archive.disk.bytes()).sum();
            (heap::bytes() - files) / 1000
        },
        // With full lists, the mesh holds about 3,600 kB. Single readings are up to 400 kB higher.
        max: 4_500,
        growth_max: 5,
    },
    Resource {
        name: "members",
        read: |mesh| most_in_snapshots(mesh, |snapshot| snapshot.members.len()),
        max: 20,
        growth_max: 10,
    },
    Resource {
        name: "ended runs",
        read: |mesh| most_in_snapshots(mesh, |snapshot| snapshot.ended.len()),
        // Two runs end in each round, and are kept for the retention of nodes.
        max: 150,
        growth_max: 10,
    },
    Resource {
        name: "rows",
        read: |mesh| {
            most_in_snapshots(mesh, |snapshot| {
                snapshot.members.iter().filter(|member| member.row.is_some()).count()
            })
        },
        max: 20,
        growth_max: 10,
    },
    Resource {
        name: "incidents",
        read: |mesh| most(mesh.assessments().map(|of| of.open.len() + of.closed.len())),
        max: 20,
        growth_max: 50,
    },
    Resource {
        name: "gossip (B/s)",
        read: |mesh| (mesh.world.gossip_bytes() / mesh.world.elapsed().as_secs()) as usize,
        max: 1_000,
        growth_max: 10,
    },
    Resource {
        name: "stored (B)",
        read: |mesh| most(mesh.archives.iter().map(|archive| archive.disk.bytes())),
        max: HISTORY_BYTES as usize,
        growth_max: 5,
    },
];

fn most(figures: impl Iterator<Item = usize>) -> usize {
    figures.max().unwrap_or_default()
}

fn most_in_snapshots(mesh: &Mesh, count: fn(&Snapshot) -> usize) -> usize {
    mesh.world.snapshots().map(|snapshot| count(&snapshot)).max().unwrap_or_default()
}

/// The highest figure of each resource in some time.
#[derive(Clone, Copy, Default)]
pub(crate) struct Usage([usize; RESOURCES.len()]);

impl Usage {
    pub(crate) fn heading() -> String {
        RESOURCES.map(|resource| format!("{:>13}", resource.name)).concat()
    }

    pub(crate) fn add(&mut self, mesh: &Mesh) {
        for (resource, figure) in RESOURCES.iter().zip(&mut self.0) {
            *figure = (resource.read)(mesh).max(*figure);
        }
    }

    /// Describes each figure that is beyond its limit, or has grown too far since the first days.
    pub(crate) fn excesses(&self, first_days: &Self) -> Vec<String> {
        let mut excesses = Vec::new();
        for (at, resource) in RESOURCES.iter().enumerate() {
            let limit = resource.max.min(first_days.0[at] * (100 + resource.growth_max) / 100);
            if self.0[at] > limit {
                excesses.push(format!("{}: {}, limit {limit}", resource.name, self.0[at]));
            }
        }
        excesses
    }
}

impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|figure| write!(f, "{figure:13}"))
    }
}
