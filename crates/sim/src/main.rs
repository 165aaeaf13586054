//! `canary-sim`: runs scenarios on simulated meshes, and reports which promises were kept.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use canary_sim::drill::{self, Drill, STORIES, Story, past};
use canary_sim::figures::{Depth, Figures, SUITES, Suite};
use canary_sim::fingerprint;
use canary_sim::generate::brief::{self, ShortFaults};
use canary_sim::generate::fabric::{self, Fabric};
use canary_sim::generate::target::{self, Target};
use canary_sim::generate::{self, Case};
use canary_sim::hunt::hunt;
use canary_sim::large::hubs::{Hubs, SPOKES_MIN};
use canary_sim::large::zones::{HOSTS_MIN, Zones};
use canary_sim::scenario::{ALL, Scenario};
use canary_sim::score::{self, NamedFault};
use canary_sim::stage::{Observers, Setup, Stage};
use canary_sim::table::{self, LOSSES, detector};
use canary_sim::trial::{Detail, Sample};
use clap::Parser;

/// With the allocator of the system, a run takes a tenth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs scenarios on simulated meshes of the real cores, and exits with 1 when a promise is
/// broken.
#[derive(Debug, Parser)]
#[command(version)]
struct Args {
    /// How many bots start
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(2..=4000))]
    nodes: u64,
    /// Everything random follows from it
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Runs this many seeds, from --seed on
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Which scenario; may be repeated. All of them if not given
    #[arg(long)]
    scenario: Vec<String>,
    /// How long phases without end last, in simulated minutes
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// How often a bot publishes its whole row; 1h makes large meshes affordable where only members
    /// are looked at
    #[arg(long, default_value = "10s", value_parser = humantime::parse_duration)]
    publish_interval: Duration,
    /// Per cent of packets lost; none if not given, and 0, 1, 5 and 10 in turn for the detector's
    /// table
    #[arg(long)]
    loss: Option<f64>,
    /// Per cent of a core that each host gets in scenarios with little CPU time
    #[arg(long)]
    cpu: Option<f64>,
    /// How a tenth of the observers fares: healthy, pausing or starved; healthy if not given, and
    /// each in turn for the detector's table
    #[arg(long)]
    observers: Option<Observers>,
    /// Draws scenarios, sizes and seeds until this time is up, such as 10m
    #[arg(long, value_parser = humantime::parse_duration, conflicts_with = "scenario")]
    hunt: Option<Duration>,
    /// Prints rows of the detector's table for --nodes and --seeds
    #[arg(long, conflicts_with_all = ["scenario", "hunt"])]
    detector: bool,
    /// Breaks something in a settled mesh and scores what the bots say of it; --scenario chooses
    /// faults
    #[arg(long, conflicts_with_all = ["hunt", "detector"])]
    insight: bool,
    /// Draws this many cases from --seed on, and scores the incidents and messages of whole bots
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["scenario", "hunt", "detector", "insight"])]
    generate: Option<u64>,
    /// With --generate: leaves out the faults
    #[arg(long, requires = "generate")]
    healthy: bool,
    /// With --generate: gives the networks hubs, NAT or tiers, and the bots the rules for them
    #[arg(long, requires = "generate", conflicts_with = "brief")]
    shapes: bool,
    /// With --generate: plants a loss or a delay on the paths to the services instead
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "healthy", "pager", "fabrics"])]
    services: bool,
    /// With --generate: plants a loss near the impact thresholds instead
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "healthy", "pager", "fabrics", "services"])]
    mild_loss: bool,
    /// With --generate: puts the hosts behind lines like real ones
    #[arg(long, requires = "generate", conflicts_with = "brief")]
    messages: bool,
    /// With --generate: draws small companies and their faults, and judges what their pagers get
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "messages", "healthy", "shapes", "nodes_max"])]
    pager: bool,
    /// With --pager or --story: the search of the bots returns nothing
    #[arg(long)]
    undiagnosed: bool,
    /// With --pager or --story: adds a receiver with a filter, and only judges that one
    #[arg(long)]
    filtered: bool,
    /// With --pager: edits checks and receivers during the faults
    #[arg(long, requires = "pager", conflicts_with = "filtered")]
    edited: bool,
    /// With --generate: draws fabrics with a lossy link or router, and tests the judge of links without bots
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "messages", "healthy", "shapes", "nodes_max", "pager"])]
    fabrics: bool,
    /// With --generate: draws services with several addresses, errors and two latencies
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "messages", "healthy", "shapes", "nodes_max", "pager", "fabrics", "services", "mild_loss"])]
    targets: bool,
    /// With --generate: asks the bots of drills about their past, and judges the answers
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "messages", "healthy", "shapes", "nodes_max", "pager", "fabrics", "services", "mild_loss", "targets"])]
    past: bool,
    /// Plays a fixed story, or all, and judges what the pager gets; may be repeated
    #[arg(long, value_name = "NAME", conflicts_with_all = ["scenario", "hunt", "detector", "insight", "generate"])]
    story: Vec<String>,
    /// With --generate: prints every change of the diagnosis, to compare two builds
    #[arg(long, requires = "generate", conflicts_with = "brief")]
    transcript: bool,
    /// With --generate: plants short breaks, pauses and cut connections instead
    #[arg(long, requires = "generate")]
    brief: bool,
    /// With --brief: plants only breaks of a host that last so long, in a LAN of --nodes hosts
    #[arg(long, requires = "brief", value_parser = humantime::parse_duration)]
    length: Option<Duration>,
    /// With --generate: draws only cases with at most so many hosts
    #[arg(long, requires = "generate", value_parser = clap::value_parser!(u16).range(2..))]
    nodes_max: Option<u16>,
    /// Plays a mesh of --nodes hosts in three zones, which is calm or measures at the full rate
    #[arg(long, value_parser = ["calm", "full"], conflicts_with_all = ["scenario", "hunt", "detector", "insight", "generate", "story"])]
    zones: Option<String>,
    /// Plays two hubs with --nodes spokes, which are behind NAT or open to the hubs
    #[arg(long, value_parser = ["nat", "open"], conflicts_with_all = ["scenario", "hunt", "detector", "insight", "generate", "story", "zones"])]
    hubs: Option<String>,
    /// Plays the suites of the published figures, compares them with the committed results, and
    /// writes these and the manual. Run it as `cargo xtask figures`
    #[arg(long, conflicts_with_all = ["scenario", "hunt", "detector", "insight", "generate", "story", "zones", "hubs", "fingerprint", "seed", "script"])]
    figures: bool,
    /// With --figures: plays only this suite; may be repeated. --list names them
    #[arg(long, requires = "figures", value_name = "NAME", value_parser = Suite::named)]
    suite: Vec<Suite>,
    /// With --figures: draws the cases from a new seed, or from this one, for the figures of the README
    #[arg(long, requires = "figures", value_name = "SEED")]
    fresh: Option<Option<u32>>,
    /// With --figures: plays a part of each suite, writes nothing, and fails if an outcome differs
    #[arg(long, requires = "figures", conflicts_with = "fresh")]
    check: bool,
    /// With --check: plays only a quarter of those cases, as the short tier of CI does
    #[arg(long, requires = "check")]
    quick: bool,
    /// With --check: stores the outcomes of those cases instead of failing
    #[arg(long, requires = "check")]
    accept: bool,
    /// With --insight: nodes have no labels
    #[arg(long)]
    unlabelled: bool,
    /// Prints a hash of all that the cores put out in 50 short runs: builds that behave alike print
    /// the same
    #[arg(long, conflicts_with_all = ["scenario", "hunt", "detector", "insight"])]
    fingerprint: bool,
    /// Prints what is done and found, while it happens
    #[arg(long)]
    script: bool,
    /// Lists the scenarios, the stories and the suites
    #[arg(long)]
    list: bool,
}

fn main() -> ExitCode {
    match run(&Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "canary-sim: {error}");
            ExitCode::from(2)
        }
    }
}

fn run(args: &Args) -> Result<bool, Box<dyn std::error::Error>> {
    let mut out = std::io::stdout();
    let begun = Instant::now();
    let clock = move || begun.elapsed();
    if args.list {
        for scenario in ALL {
            writeln!(out, "{:<16} {}", scenario.name, scenario.about)?;
        }
        writeln!(out, "\nFor --story:")?;
        for story in STORIES {
            writeln!(out, "{:<26} {}", story.name, story.about)?;
        }
        writeln!(out, "\nFor --suite:\n{}", SUITES.map(|suite| suite.name).join(", "))?;
        return Ok(true);
    }
    if args.fingerprint {
        fingerprint::print(&mut out)?;
        return Ok(true);
    }
    if args.figures {
        return figures(args, &clock, &mut out);
    }
    // clap waives a required flag that conflicts with a given one.
    if args.check || args.quick || args.fresh.is_some() || !args.suite.is_empty() {
        return Err("--check, --quick, --fresh and --suite need --figures".into());
    }
    if (args.undiagnosed || args.filtered) && !args.pager && args.story.is_empty() {
        return Err("--undiagnosed and --filtered need --pager or --story".into());
    }
    if let Some(sample) = sample(args)? {
        if sample.trials.is_empty() {
            return Err("these arguments give no case to play".into());
        }
        let detail = match args {
            Args { transcript: true, .. } => Detail::Transcript,
            Args { script: true, .. } => Detail::Script,
            _ => Detail::Misses,
        };
        return Ok(sample.run(detail, &mut out)?);
    }
    let loss = args.loss.unwrap_or_default() / 100.0;
    if args.cpu.is_some_and(|cpu| !(0.1..=100.0).contains(&cpu)) {
        return Err("choose --cpu between 0.1 and 100".into());
    }
    if !(0.0..=0.5).contains(&loss) || !(0.1..=600.0).contains(&args.minutes) {
        return Err("choose --loss between 0 and 50, and --minutes between 0.1 and 600".into());
    }
    let setup = Setup {
        nodes: args.nodes as usize,
        seed: args.seed,
        loss,
        observers: args.observers.unwrap_or_default(),
        cpu: args.cpu.map(|cpu| cpu / 100.0),
        lasting: Duration::from_secs_f64(args.minutes * 60.0),
        publish_interval: args.publish_interval,
        prints_progress: args.script,
        hashes_outputs: false,
    };
    if let Some(time) = args.hunt {
        return Ok(hunt(args.seed, time, clock, &mut out)?);
    }
    let seeds = args.seed..args.seed + args.seeds;
    if args.detector {
        let kinds = args.observers.map_or_else(|| Observers::ALL.to_vec(), |only| vec![only]);
        let losses = args.loss.map_or_else(|| LOSSES.to_vec(), |_| vec![loss]);
        return Ok(detector(setup, &losses, &kinds, seeds, &mut out)?);
    }
    let named = args.scenario.iter().map(|name| {
        Scenario::named(name)
            .ok_or_else(|| format!("there is no scenario {name}; --list names them"))
    });
    let scenarios: Vec<Scenario> =
        if args.scenario.is_empty() { ALL.to_vec() } else { named.collect::<Result<_, _>>()? };
    let mut held = true;
    for scenario in scenarios {
        for seed in seeds.clone() {
            let started = clock();
            let stage: Stage = scenario.run(Setup { seed, ..setup });
            held &= table::print(&scenario, &stage, clock() - started, &mut out)?;
        }
    }
    Ok(held)
}

/// The files are those of the checkout in the current folder.
fn figures(
    args: &Args,
    clock: &dyn Fn() -> Duration,
    out: &mut impl Write,
) -> Result<bool, Box<dyn std::error::Error>> {
    let root = Path::new(".");
    if !root.join("crates/sim/figures").is_dir() {
        return Err("run `cargo xtask figures`, or run this in the root of a checkout".into());
    }
    let suites = if args.suite.is_empty() { SUITES.to_vec() } else { args.suite.clone() };
    let figures = Figures { root, suites, clock };
    if args.check {
        let depth = if args.quick { Depth::Quick } else { Depth::Normal };
        if args.accept {
            return figures.accept(depth, out).map(|()| true);
        }
        return figures.check(depth, out);
    }
    let fresh = args.fresh.map(|seed| seed.map_or_else(new_seed, u64::from));
    if let Some(seed) = fresh {
        writeln!(out, "fresh seeds from {seed}")?;
    }
    figures.write(fresh, out)?;
    Ok(true)
}

/// The present second is far from all fixed seeds, and no earlier run has had it.
fn new_seed() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

/// The trials that the arguments ask for. `None` if they ask for scenarios.
fn sample(args: &Args) -> Result<Option<Sample>, String> {
    let seed = args.seed;
    let nodes = args.nodes as usize;
    Ok(if !args.story.is_empty() {
        Some(drills(story_drills(args)?.into_iter(), args))
    } else if let Some(count) = args.generate {
        Some(generated(args, count))
    } else if args.insight {
        Some(named_faults(args)?)
    } else if let Some(rate) = &args.zones {
        if nodes < HOSTS_MIN {
            return Err(format!("--zones needs --nodes {HOSTS_MIN} or more"));
        }
        let mesh = Zones { hosts: nodes, is_calm: rate == "calm", seed };
        Some(Sample::new([mesh].into_iter(), mesh.scores()))
    } else if let Some(design) = &args.hubs {
        if nodes < SPOKES_MIN {
            return Err(format!("--hubs needs --nodes {SPOKES_MIN} or more"));
        }
        let mesh = Hubs { spokes: nodes, is_behind_nat: design == "nat", seed };
        Some(Sample::new([mesh].into_iter(), mesh.scores()))
    } else {
        None
    })
}

fn generated(args: &Args, count: u64) -> Sample {
    let seeds = (0..count).map(|number| args.seed.wrapping_add(number));
    if args.pager {
        return drills(seeds.map(if args.edited { Drill::draw_edited } else { Drill::draw }), args);
    }
    if args.past {
        return Sample::new(seeds.map(past::Questions::draw), past::scores());
    }
    if args.targets {
        return Sample::new(seeds.map(Target::draw), target::scores());
    }
    if args.fabrics {
        return Sample::new(seeds.map(Fabric::draw), fabric::scores());
    }
    let hosts_max = args.nodes_max.map_or(usize::MAX, usize::from);
    let cases = Case::draw_from(args.seed, hosts_max).take(count as usize);
    if args.brief {
        let length = args.length;
        let cases =
            cases.map(|of| if length.is_some() { of.resized(args.nodes as usize) } else { of });
        return Sample::new(cases.map(|case| ShortFaults { case, length }), brief::scores());
    }
    let cases = cases.map(|case| if args.healthy { case.healthy() } else { case });
    let cases = cases.map(|case| if args.shapes { case.shaped() } else { case });
    let cases = cases.map(|case| if args.services { case.with_impaired_services() } else { case });
    let cases = cases.map(|case| if args.mild_loss { case.with_mild_loss() } else { case });
    let cases = cases.map(|case| if args.messages { case.realistic() } else { case });
    Sample::new(cases, generate::scores())
}

fn drills(drills: impl Iterator<Item = Drill>, args: &Args) -> Sample {
    let drills = drills.map(|drill| if args.undiagnosed { drill.undiagnosed() } else { drill });
    if args.edited {
        return Sample::new(drills, drill::edited_scores());
    }
    if args.filtered {
        return Sample::new(drills.map(Drill::filtered), drill::filtered_scores());
    }
    Sample::new(drills, drill::scores())
}

/// Each chosen fault of the table with each seed.
fn named_faults(args: &Args) -> Result<Sample, String> {
    let mut faults = Vec::new();
    for name in &args.scenario {
        faults.push(score::all().find(|fault| fault.name == name).ok_or_else(|| {
            let known: Vec<_> = score::all().map(|fault| fault.name).collect();
            format!("there is no fault {name}; there are: {}", known.join(", "))
        })?);
    }
    if args.scenario.is_empty() {
        faults.extend(score::all().filter(|fault| !fault.is_long));
    }
    let nodes = args.nodes as usize;
    faults.retain(|fault| fault.fits(nodes));
    let mut trials = Vec::new();
    for fault in &faults {
        for number in 0..args.seeds {
            let seed = args.seed.wrapping_add(number);
            trials.push(NamedFault { fault, nodes, seed, labelled: !args.unlabelled });
        }
    }
    Ok(Sample::new(trials.into_iter(), score::scores(&faults)))
}

/// Each chosen story with each seed.
fn story_drills(args: &Args) -> Result<Vec<Drill>, String> {
    let mut stories = Vec::new();
    for name in &args.story {
        match Story::named(name) {
            Some(story) => stories.push(story),
            None if name == "all" => stories.extend(STORIES),
            None => return Err(format!("there is no story {name}; --list names them")),
        }
    }
    let mut drills = Vec::new();
    for story in stories {
        drills.extend((0..args.seeds).map(|number| story.drill(args.seed.wrapping_add(number))));
    }
    Ok(drills)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use clap::CommandFactory as _;

    /// `UPDATE_GOLDEN=1` writes the expected help again.
    #[test]
    fn the_help_reads_as_it_was_reviewed() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/help.txt");
        let help = super::Args::command().term_width(100).render_long_help().to_string();
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::create_dir_all(std::path::Path::new(file).parent().unwrap()).unwrap();
            std::fs::write(file, &help).unwrap();
        }
        assert_eq!(std::fs::read_to_string(file).unwrap_or_default(), help);
    }
}
