//! Draws the edits that an operator makes to checks and receivers while something is broken.

use fastrand::Rng;

use super::company::Company;
use super::draw::pick;
use super::step::{Change, Damage, Edit, Part, Step};

/// Gives a drill devices to check, and often an outage of one.
pub(super) fn add_services(company: &mut Company, steps: &mut Vec<Step>, rng: &mut Rng) {
    company.devices.get_or_insert(0);
    if broken_waits(steps).is_empty() || rng.bool() {
        let part = Part::Device(pick(rng, &company.device_services()));
        steps.extend([Step::Settle(15), Step::Break(part, Damage::Total)]);
        steps.extend([Step::Wait(rng.usize(65..=240)), Step::Repair(part)]);
    }
}

/// Adds one to three edits, and a pager for each receiver that moves.
pub(super) fn add(company: &mut Company, steps: &mut Vec<Step>, rng: &mut Rng) {
    // A team's receiver has to stay the last one, so it never moves.
    let team = company.team.and_then(|_| company.receivers.pop());
    let movable = company.receivers.len();
    let mut edits = Vec::new();
    for _ in 0..rng.usize(1..=3) {
        let number = rng.usize(..movable + usize::from(team.is_some()));
        let change = pick(rng, &[Change::Secret, Change::Server, Change::NameAndPath]);
        let moves_to = (number < movable && rng.bool()).then_some(company.receivers.len());
        company.receivers.extend(moves_to.map(|_| company.receivers[number]));
        edits.push((number, change, moves_to));
    }
    let last = company.receivers.len();
    company.receivers.extend(team);
    for (number, change, moves_to) in edits {
        let number = if number < movable { number } else { last };
        insert(steps, rng, |_, _| Edit::Receiver { number, change, moves_to });
    }
    for _ in 0..rng.usize(1..=3) {
        insert(steps, rng, |broken, rng| of_check(broken, company, rng));
    }
}

/// Edits a check that fails by itself, or else any.
fn of_check(broken: &[Part], company: &Company, rng: &mut Rng) -> Edit {
    let mut services = company.device_services();
    if services.iter().any(|service| broken.contains(&Part::Device(*service))) {
        services.retain(|service| broken.contains(&Part::Device(*service)));
    }
    let service = pick(rng, &services);
    pick(rng, &[Edit::CheckName(service), Edit::CheckTarget(service)])
}

/// Splits a wait in which something is broken.
fn insert(steps: &mut Vec<Step>, rng: &mut Rng, edit: impl FnOnce(&[Part], &mut Rng) -> Edit) {
    let waits = broken_waits(steps);
    let BrokenWait { index, seconds, ref parts } = waits[rng.usize(..waits.len())];
    let before = rng.usize(..=seconds);
    let split = [Step::Wait(before), Step::Edit(edit(parts, rng)), Step::Wait(seconds - before)];
    steps.splice(index..=index, split);
}

struct BrokenWait {
    index: usize,
    seconds: usize,
    parts: Vec<Part>,
}

fn broken_waits(steps: &[Step]) -> Vec<BrokenWait> {
    let mut parts = Vec::new();
    let mut waits = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        match *step {
            Step::Break(part, _) => parts.push(part),
            Step::Repair(part) => parts.retain(|broken| *broken != part),
            Step::Wait(seconds @ 1..) if !parts.is_empty() => {
                waits.push(BrokenWait { index, seconds, parts: parts.clone() });
            }
            _ => {}
        }
    }
    waits
}
