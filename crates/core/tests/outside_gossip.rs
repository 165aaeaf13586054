//! Tests nodes that do not take part in gossip: how often they are measured, and what current bots
//! report about them.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::support::{
    Mock, admit, at, core_with_old, deliver, record, run, well, with_frame, with_roster,
};
use canary_core::{Core, Frame, JoinAnswer, Output, PendingJoin, Request, Response, Roster, Wall};

fn mesh(bots: usize, probe_rate_max: f64) -> Core {
    let mut core = core_with_old(probe_rate_max);
    for (number, name) in
        (1..).zip((0..bots).map(|number| format!("bot-{number}")).chain(["old".to_owned()]))
    {
        // The number of joins per second is limited.
        admit(&mut core, &record(&name), at(100 * number));
    }
    core
}

/// Returns the number of probes by name, while all nodes answer.
fn probes(core: &mut Core, from: u64, until: u64) -> BTreeMap<String, usize> {
    let mut probes = BTreeMap::new();
    run(core, from, until, |output, _| {
        if let Output::Probe { peer, .. } = output {
            *probes.entry(peer.name.as_str().to_owned()).or_default() += 1;
        }
        well(output)
    });
    probes
}

#[test]
fn all_bots_together_limit_the_probes_of_a_node_outside_gossip() {
    // Each of 30 bots sends its share of five probes per second to the old bot, which is one probe
    // every 6 s. Current bots are measured every 3 s.
    let mut core = mesh(29, 5.0);
    let seen = probes(&mut core, 3000, 603_000);
    assert!((90..=100).contains(&seen["old"]), "{seen:?}");
    assert!((190..=210).contains(&seen["bot-7"]), "{seen:?}");
    let interval = core.snapshot(at(603_000)).member(&record("old").name).unwrap().interval;
    assert!((6.0..6.5).contains(&interval.as_secs_f64()), "{interval:?}");
    // In a mesh with three current bots, the old bot may be measured as often as the others.
    let seen = probes(&mut mesh(2, 5.0), 3000, 603_000);
    assert!((190..=210).contains(&seen["old"]), "{seen:?}");
    let seen = probes(&mut mesh(2, 0.1), 3000, 603_000);
    assert!((17..=20).contains(&seen["old"]), "{seen:?}");
}

#[test]
fn results_from_and_to_a_node_outside_gossip_stay_valid_for_longer() {
    let snapshot = mesh(29, 1.0).snapshot(at(3000));
    let [bot, old] = ["bot-0", "old"].map(|name| snapshot.member(&record(name).name));
    let seconds = |source, target| snapshot.success_valid_for(source, target).as_secs();
    assert_eq!([seconds(None, bot), seconds(bot, None)], [14; 2]);
    assert!(seconds(bot, old) > 3 * 30, "it is measured every 30 s");
    assert_eq!(seconds(old, bot), 60 * 30);
}

#[test]
fn a_node_outside_gossip_is_reported_as_stuck_until_it_measures() {
    let (bot, old) = (record("bot-0"), record("old"));
    let mut core = mesh(1, 5.0);
    let roster = Roster::new(["me", "bot-0", "old"].map(|name| name.parse().unwrap()));
    let row = |source: &canary_core::Record, pending: Vec<PendingJoin>| {
        let frame =
            Frame::new(1, roster.id(), Wall::from_unix_millis(1 << 40), &[Default::default(); 3])
                .with_pending(pending);
        with_frame(source, frame)
    };
    let waits =
        |target: &canary_core::Target| PendingJoin { target: target.clone(), unanswered: 1 };
    // A bot that takes part in gossip is never stuck, even if another bot claims it.
    let pending = [&old.target, &record("me").target, &bot.target].map(waits).into();
    deliver(&mut core, &bot, row(&bot, pending), at(3000));
    deliver(&mut core, &bot, with_roster(&roster), at(3000));
    assert_eq!(core.snapshot(at(3000)).stuck().into_iter().collect::<Vec<_>>(), [&old.target]);
    deliver(&mut core, &bot, row(&old, Vec::new()), at(4000));
    assert!(core.snapshot(at(4000)).stuck().is_empty(), "it measures");
    assert_eq!(core.snapshot(at(35_000)).stuck().len(), 1, "no more");
}

#[test]
fn a_target_that_defers_a_join_is_rarely_asked_and_its_reason_is_reported() {
    let mut core = core_with_old(5.0);
    core.handle_seeds(vec![record("old").target.clone()], at(0));
    let mut asked = Vec::new();
    run(&mut core, 0, 60_000, |output, now| match output {
        Output::Call { request: Request::Join(_), .. } => {
            asked.push(now);
            let (why, pause) = ("restart it", Some(Duration::from_secs(15)));
            Mock::Call(Ok(Response::Join(JoinAnswer::Deferred { why, pause })))
        }
        _ => Mock::Nothing,
    });
    assert_eq!(asked.len(), 4, "{asked:?}");
    let problems = core.snapshot(at(60_000)).join_problems;
    assert_eq!(problems[0].1, "restart it");
}
