//! Faults between two hosts, in one direction.

use std::time::Duration;

use canary_core::Attempt;

use super::whole_again;
use crate::stage::Stage;
use crate::world::HostId;

/// Whether an observer's own latest attempt to reach another host succeeded.
fn pair_ok(stage: &Stage, from: HostId, to: HostId) -> Option<bool> {
    let snapshot = stage.world.snapshot(from)?;
    let (latest, _) = snapshot.member(stage.world.name(to))?.pair.main().latest()?;
    Some(matches!(latest, Attempt::Ok(_)))
}

pub(super) fn two_of(stage: &mut Stage) -> (HostId, HostId) {
    let nodes = stage.world.len();
    let a = stage.rng.usize(..nodes);
    let b = (a + 1 + stage.rng.usize(..nodes - 1)) % nodes;
    (HostId(a), HostId(b))
}

pub(super) fn cut_one_way(stage: &mut Stage) {
    stage.settle();
    let (a, b) = two_of(stage);
    stage.cut(a, b);
    stage.run(Duration::from_secs(10) + stage.pair_interval() * 2);
    let (there, back) = (pair_ok(stage, a, b), pair_ok(stage, b, a));
    let both = there == Some(false) && back == Some(false);
    stage.found_that("packets cut one way fail both pairs", both, format!("{there:?} {back:?}"));
    stage.found_no_death("a node that others reach is alive to all");
    stage.repair(a, b);
    whole_again(stage);
}

pub(super) fn refuse_one_way(stage: &mut Stage) {
    stage.settle();
    let (a, b) = two_of(stage);
    stage.refuse(a, b);
    stage.run(Duration::from_secs(10) + stage.pair_interval() * 2);
    let (there, back) = (pair_ok(stage, a, b), pair_ok(stage, b, a));
    let fails = there == Some(false);
    stage.found_that("connections refused one way fail one pair", fails, format!("{there:?}"));
    let works = stage.setup.loss > 0.0 || back == Some(true);
    stage.found_that("and leave the other", works, format!("{back:?}"));
    stage.found_no_death("a node that others reach is alive to all");
    stage.repair(a, b);
    whole_again(stage);
}
