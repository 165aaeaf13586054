//! The suites of the published figures: their cases, seeds and sizes.

use crate::drill::{self, Drill, STORIES, past};
use crate::generate::brief::{self, ShortFaults};
use crate::generate::fabric::{self, Fabric};
use crate::generate::target::{self, Target};
use crate::generate::{self, Case};
use crate::large::{hubs, zones};
use crate::score::{self, NamedFault};
use crate::trial::{Sample, Score};

/// In a larger mesh, not every host could run a whole bot.
const HOSTS_MAX: usize = 20;

/// A fixed number of cases that are scored together.
#[derive(Clone, Copy, Debug)]
pub struct Suite {
    /// For the command line and the files.
    pub name: &'static str,
    /// The seed of its first case.
    pub(super) seed: u64,
    /// Whether another seed gives other meshes and faults, and not only another timing.
    pub(super) is_drawn: bool,
    /// How many of its first cases `--check` plays.
    pub(super) checked: usize,
    cases: fn(u64) -> Sample,
}

/// All suites. Those that are fast come first.
pub const SUITES: [Suite; 16] = [
    Suite {
        name: "stories",
        seed: 1,
        is_drawn: false,
        // A test plays them all, and compares their outcomes too.
        checked: 0,
        cases: |seed| Sample::new(STORIES.iter().map(|story| story.drill(seed)), drill::scores()),
    },
    Suite { name: "crash-and-cut", seed: 1, is_drawn: false, checked: 4, cases: crashes_and_cuts },
    Suite {
        name: "fabrics",
        seed: 920_000,
        is_drawn: true,
        checked: 100,
        cases: |seed| Sample::new((seed..seed + 1_000).map(Fabric::draw), fabric::scores()),
    },
    Suite {
        name: "pulse",
        seed: 1,
        is_drawn: true,
        checked: 8,
        cases: |seed| {
            let cases = Case::draw_from(seed, HOSTS_MAX).take(25);
            Sample::new(cases.map(|case| ShortFaults { case, length: None }), brief::scores())
        },
    },
    Suite {
        name: "drills",
        seed: 700_000,
        is_drawn: true,
        checked: 80,
        cases: |seed| Sample::new((seed..seed + 400).map(Drill::draw), drill::scores()),
    },
    Suite {
        name: "filtered",
        seed: 740_000,
        is_drawn: false,
        checked: 40,
        cases: |seed| {
            let drills = (seed..seed + 300).map(|seed| Drill::draw(seed).filtered());
            Sample::new(drills, drill::filtered_scores())
        },
    },
    Suite {
        name: "edits",
        seed: 760_000,
        is_drawn: false,
        checked: 40,
        cases: |seed| {
            Sample::new((seed..seed + 300).map(Drill::draw_edited), drill::edited_scores())
        },
    },
    Suite {
        name: "past",
        seed: 770_000,
        is_drawn: true,
        checked: 30,
        cases: |seed| Sample::new((seed..seed + 200).map(past::Questions::draw), past::scores()),
    },
    Suite {
        name: "services",
        seed: 440_000,
        is_drawn: true,
        checked: 10,
        cases: |seed| generated(seed, 30, Case::with_impaired_services),
    },
    Suite {
        name: "targets",
        seed: 660_000,
        is_drawn: true,
        checked: 30,
        cases: |seed| Sample::new((seed..seed + 150).map(Target::draw), target::scores()),
    },
    Suite {
        name: "mild-loss",
        seed: 550_000,
        is_drawn: true,
        checked: 20,
        cases: |seed| generated(seed, 30, |case| case.with_mild_loss().realistic()),
    },
    Suite {
        name: "shapes",
        seed: 320_000,
        is_drawn: true,
        checked: 12,
        cases: |seed| generated(seed, 80, Case::shaped),
    },
    Suite {
        name: "steady",
        seed: 180_000,
        is_drawn: true,
        checked: 25,
        cases: |seed| generated(seed, 150, |case| case),
    },
    Suite {
        name: "lines",
        seed: 880_001,
        is_drawn: true,
        checked: 25,
        cases: |seed| generated(seed, 250, Case::realistic),
    },
    Suite { name: "zones", seed: 1, is_drawn: false, checked: 1, cases: zones::sample },
    Suite { name: "hubs", seed: 1, is_drawn: false, checked: 1, cases: hubs::sample },
];

fn generated(seed: u64, size: usize, change: fn(Case) -> Case) -> Sample {
    Sample::new(Case::draw_from(seed, HOSTS_MAX).take(size).map(change), generate::scores())
}

fn crashes_and_cuts(first_seed: u64) -> Sample {
    let faults = score::all().filter(|fault| ["crash", "zone cut"].contains(&fault.name));
    let faults: Vec<_> = faults.collect();
    let mut trials = Vec::new();
    for seed in first_seed..first_seed + 5 {
        trials.extend(faults.iter().map(|fault| NamedFault {
            fault,
            nodes: 5,
            seed,
            labelled: true,
        }));
    }
    Sample::new(trials.into_iter(), score::scores(&faults))
}

impl Suite {
    /// The suite with this name.
    ///
    /// # Errors
    ///
    /// If there is none. The text lists all names.
    pub fn named(name: &str) -> Result<Self, String> {
        SUITES.into_iter().find(|suite| suite.name == name).ok_or_else(|| {
            let names = SUITES.map(|suite| suite.name).join(", ");
            format!("there is no suite {name}; there are: {names}")
        })
    }

    /// Its cases, from a seed on.
    pub fn sample(&self, seed: u64) -> Sample {
        (self.cases)(seed)
    }

    pub(super) fn scores(&self) -> Vec<Score> {
        self.sample(self.seed).scores
    }
}
