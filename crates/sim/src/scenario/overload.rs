//! Many hosts with little CPU time. After a disturbance, bots must not keep each other busy.

use std::time::Duration;

use super::HEALED;
use crate::stage::{Load, Stage};
use crate::world::HostId;

/// The share of a core that each host gets, unless the setup has another one.
const SHARE: f64 = 0.05;
/// The longest time from a common start until every bot knows every bot.
const FORMED: Duration = Duration::from_secs(120);
/// How long the switch is gone, and how long all bots stand still.
const SWITCH_GONE: Duration = Duration::from_secs(60);
const PAUSED: Duration = Duration::from_secs(20);
/// The most CPU time a minute after a disturbance, as a multiple of that at rest.
const CALM: f64 = 1.2;
/// The most probes at rest, as a multiple of those a minute after a disturbance.
const PROBES_SPARED: f64 = 1.5;

/// Limits the CPU time of all hosts, or gives them as much as they need.
fn limit_cpu(stage: &mut Stage, is_limited: bool) {
    let share = is_limited.then_some(stage.setup.cpu.unwrap_or(SHARE));
    stage.write(format!("share of a core for each host: {share:?}"));
    stage.world.ids().for_each(|id| stage.world.limit_cpu(id, share));
}

/// All bots start at once.
pub(super) fn start(stage: &mut Stage) {
    limit_cpu(stage, true);
    // As long as hosts have little CPU time, bots that answer late may be considered dead for a
    // while.
    stage.excuse_all();
    let known = stage.wait_known(FORMED * 2);
    stage.found("every bot knows every bot", known, FORMED);
    stage.write("started".to_owned());
    stage.excuse_all();
    stage.calm_down();
    let load = stage.load();
    stage.excuse_all();
    limit_cpu(stage, false);
    stage.calm_down();
    let at_rest = stage.average_load();
    found_calm(stage, load, at_rest);
}

/// The switch between all hosts restarts.
pub(super) fn switch(stage: &mut Stage) {
    disturb(stage, SWITCH_GONE, Stage::silence, Stage::unsilence);
}

/// All bots stand still, as on virtual machines that are moved.
pub(super) fn pause(stage: &mut Stage) {
    disturb(stage, PAUSED, Stage::pause, Stage::resume);
}

/// Disturbs all hosts of a mesh at rest at the same time.
fn disturb(
    stage: &mut Stage,
    lasting: Duration,
    begin: fn(&mut Stage, HostId),
    end: fn(&mut Stage, HostId),
) {
    stage.settle();
    // A new bot publishes its first whole rows at longer intervals than later.
    stage.run(stage.world.publish_interval());
    limit_cpu(stage, true);
    let at_rest = stage.average_load();
    stage.world.ids().for_each(|id| begin(stage, id));
    stage.run(lasting);
    stage.world.ids().for_each(|id| end(stage, id));
    let known = stage.wait_known(HEALED * 4);
    stage.found("one mesh again", known, HEALED);
    stage.calm_down();
    let load = stage.load();
    found_calm(stage, load, at_rest);
    limit_cpu(stage, false);
}

fn found_calm(stage: &mut Stage, load: Load, at_rest: Load) {
    // If packets are always lost, the load varies too much for a comparison.
    if stage.setup.loss > 0.0 {
        return;
    }
    let times = load.cpu / at_rest.cpu;
    stage.found_number("CPU time a minute later against that at rest", times, CALM, "times");
    // Bots that have given up most of their probes are not calm, although they need little time.
    let times = at_rest.probes / load.probes;
    stage.found_number(
        "probes at rest against those a minute later",
        times,
        PROBES_SPARED,
        "times",
    );
}
