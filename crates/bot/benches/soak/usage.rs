//! The resources that bots hold, and how far they may grow.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use crate::mesh::{HISTORY_BYTES, LASTING, Mesh};
use crate::support::{Bot, get, secs, wait_at_rest};

/// Each figure is the least in this time, which leaves out probes under way. An idle thread of a
/// pool ends after ten seconds.
const WATCHED: Duration = secs(12);

struct Resource {
    name: &'static str,
    read: fn(&Mesh, &Bot) -> u64,
    max: u64,
    /// The limit of the growth since the end of the first round.
    growth_max: u64,
    /// Each later round adds this to that limit, because bots keep events and records by design.
    growth_per_round: u64,
}

const RESOURCES: [Resource; 5] = [
    Resource {
        name: "memory (kB)",
        // The pages of the program itself come and go with the load of the machine.
        read: |_, bot| bot.memory_kb("RssAnon") + bot.memory_kb("VmSwap"),
        max: 24_000,
        growth_max: 2_000,
        growth_per_round: 200,
    },
    Resource {
        name: "descriptors",
        read: |_, bot| entries(bot, "fd"),
        max: 120,
        // The peers of the pulse change with the names in the mesh, and their connections with them.
        growth_max: 20,
        growth_per_round: 0,
    },
    Resource {
        name: "threads",
        read: |_, bot| entries(bot, "task"),
        max: 20,
        growth_max: 4,
        growth_per_round: 0,
    },
    Resource {
        name: "series",
        read: |_, bot| series(bot, "/metrics") + series(bot, "/metrics/mesh"),
        max: 2_000,
        // A node has about 150.
        growth_max: 80,
        growth_per_round: 0,
    },
    Resource {
        name: "disk (kB)",
        read: |mesh, bot| bytes_below(&mesh.data_directory(bot.name())) / 1000,
        // The history, and the small files beside it.
        max: HISTORY_BYTES / 1000 + 100,
        growth_max: 0,
        growth_per_round: 100,
    },
];

fn entries(bot: &Bot, folder: &str) -> u64 {
    std::fs::read_dir(format!("/proc/{}/{folder}", bot.pid())).unwrap().count() as u64
}

/// A bot that does not answer is beyond every limit.
fn series(bot: &Bot, path: &str) -> u64 {
    let Ok(answer) = get(bot.api(), path) else { return u32::MAX.into() };
    answer.body.lines().filter(|line| !line.starts_with('#')).count() as u64
}

fn bytes_below(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_below(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.len()),
    }
}

/// For each resource, the figure of each bot.
#[derive(Clone)]
pub(crate) struct Usage(Vec<Vec<u64>>);

impl Usage {
    pub(crate) fn of(mesh: &Mesh) -> Self {
        let mut least = vec![vec![u64::MAX; mesh.bots.len()]; RESOURCES.len()];
        wait_at_rest(WATCHED, 30, || {
            for (resource, figures) in RESOURCES.iter().zip(&mut least) {
                for (bot, figure) in mesh.bots.iter().zip(figures) {
                    *figure = (resource.read)(mesh, bot).min(*figure);
                }
            }
            false
        });
        Self(least)
    }

    /// Describes each figure that is beyond its limit at the end of this round.
    pub(crate) fn excesses(&self, first: &Self, round: u32) -> Vec<String> {
        let mut excesses = Vec::new();
        for (at, resource) in RESOURCES.iter().enumerate() {
            let growth_max = resource.growth_max + resource.growth_per_round * u64::from(round - 1);
            for (bot, figure) in self.0[at].iter().enumerate() {
                let mut limit = resource.max;
                if bot < LASTING {
                    limit = limit.min(first.0[at][bot] + growth_max);
                }
                if *figure > limit {
                    let (name, host) = (resource.name, bot + 1);
                    excesses.push(format!("{name} of host {host}: {figure}, limit {limit}"));
                }
            }
        }
        excesses
    }
}

impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (resource, figures) in RESOURCES.iter().zip(&self.0) {
            let figures: Vec<_> = figures.iter().map(|figure| format!("{figure:7}")).collect();
            writeln!(f, "       {:12}{}", resource.name, figures.concat())?;
        }
        Ok(())
    }
}
