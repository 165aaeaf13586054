//! `canary-sim`: runs scenarios on simulated meshes, and reports which promises were kept.

use std::io::Write;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use canary_sim::drill::{self, Drill, STORIES, Story};
use canary_sim::generate::fabric::{self, Fabric};
use canary_sim::generate::{self, Case, Detail};
use canary_sim::hunt::hunt;
use canary_sim::scenario::{ALL, Scenario};
use canary_sim::stage::{Observers, Setup, Stage};
use canary_sim::table::{self, LOSSES, detector};
use canary_sim::{fingerprint, score};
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
    /// Draws this many cases, one for each seed from --seed on, and scores the diagnosis of their
    /// faults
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
    /// With --generate: puts the hosts behind lines like real ones, and scores the messages that
    /// would be sent
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "script"])]
    messages: bool,
    /// With --generate: draws small companies and their faults, and judges what their pagers get
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "messages", "healthy", "shapes", "nodes_max"])]
    pager: bool,
    /// With --generate: draws fabrics with a lossy link or router, and scores the part that is named
    #[arg(long, requires = "generate", conflicts_with_all = ["brief", "transcript", "messages", "healthy", "shapes", "nodes_max", "pager", "script"])]
    fabrics: bool,
    /// Plays a fixed story, or all, and judges what the pager gets; may be repeated
    #[arg(long, value_name = "NAME", conflicts_with_all = ["scenario", "hunt", "detector", "insight", "generate"])]
    story: Vec<String>,
    /// With --generate: prints every change of every report and alert, to compare two builds
    #[arg(long, requires = "generate", conflicts_with = "brief")]
    transcript: bool,
    /// With --generate: plants short breaks, pauses and cut connections instead
    #[arg(long, requires = "generate")]
    brief: bool,
    /// With --brief: plants only breaks of a host that last so long, in a LAN of --nodes hosts
    #[arg(long, requires = "brief", value_parser = humantime::parse_duration)]
    length: Option<Duration>,
    /// With --generate: skips cases with more hosts than this
    #[arg(long, requires = "generate")]
    nodes_max: Option<usize>,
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
    /// Lists the scenarios and the stories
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
            writeln!(out, "{:<18} {}", story.name, story.about)?;
        }
        return Ok(true);
    }
    if args.fingerprint {
        fingerprint::print(&mut out)?;
        return Ok(true);
    }
    if !args.story.is_empty() {
        let scores = drill::run(story_drills(args)?.into_iter(), args.script, &mut out)?;
        return Ok(scores.violations.is_empty());
    }
    if let Some(count) = args.generate {
        if args.pager {
            let drills = (0..count).map(|number| Drill::draw(args.seed.wrapping_add(number)));
            return Ok(drill::run(drills, args.script, &mut out)?.are_good());
        }
        if args.fabrics {
            let fabrics = (0..count).map(|number| Fabric::draw(args.seed.wrapping_add(number)));
            return Ok(fabric::run(fabrics, &mut out)?.are_good());
        }
        let cases = (0..count).map(|number| Case::draw(args.seed.wrapping_add(number)));
        let cases = cases.filter(|case| args.nodes_max.is_none_or(|max| case.hosts() <= max));
        if args.brief {
            let sized = |case: Case| {
                if args.length.is_some() { case.resized(args.nodes as usize) } else { case }
            };
            return Ok(generate::brief::run(cases.map(sized), args.length, &mut out)?);
        }
        let cases = cases.map(|case| if args.healthy { case.healthy() } else { case });
        let cases = cases.map(|case| if args.shapes { case.shaped() } else { case });
        let cases = cases.map(|of| if args.services { of.with_impaired_services() } else { of });
        if args.messages {
            return Ok(generate::messages::run(cases.map(Case::realistic), &mut out)?.are_good());
        }
        let detail = match args {
            Args { transcript: true, .. } => Detail::Transcript,
            Args { script: true, .. } => Detail::Script,
            _ => Detail::Misses,
        };
        return Ok(generate::run(cases, detail, &mut out)?.are_good());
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
    if args.insight {
        let unknown = |name: &&String| score::all().all(|fault| fault.name != **name);
        if let Some(name) = args.scenario.iter().find(unknown) {
            let known: Vec<_> = score::all().map(|fault| fault.name).collect();
            return Err(format!("there is no fault {name}; there are: {}", known.join(", ")).into());
        }
        return Ok(table::insight(
            args.nodes as usize,
            seeds,
            !args.unlabelled,
            &args.scenario,
            args.script,
            clock,
            &mut out,
        )?);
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
