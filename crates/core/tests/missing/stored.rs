//! Tests the members that a bot stored before it was restarted, and which of them are missing.

use std::sync::Arc;
use std::time::Duration;

use super::{HOUR, events, listed, next_run, silent_for};
use crate::support::{
    Mock, admit, answer_timed, at, core, deliver, drain, edited, fails, peer_of, record, run, well,
};
use canary_core::{
    Config, Core, EventKind, Exchange, ExpectedNode, Failure, JoinAnswer, LatencyCode, MemberList,
    Output, Record, Request, Response, Status,
};

fn stored(node: &Arc<Record>, silence: Duration) -> ExpectedNode {
    ExpectedNode { record: Arc::clone(node), silence, baseline: None }
}

/// Returns a core that stored these nodes before it was restarted.
pub(super) fn restarted(nodes: &[&Arc<Record>], silence: Duration) -> Core {
    let mut core = core(Config::default()).awaiting_stored();
    let expected = nodes.iter().map(|node| stored(node, silence)).collect();
    core.handle_stored(MemberList { expected, ended: Vec::new() }, at(0));
    drain(&mut core);
    core
}

#[test]
fn a_host_that_stays_down_after_all_bots_were_restarted_is_missing() {
    let (owl, goose) = (record("owl"), record("goose"));
    let mut core = restarted(&[&owl, &goose], HOUR * 30);
    admit(&mut core, &next_run(&owl), at(10));
    let mock = |output: &Output, _| match peer_of(output).is_none_or(|peer| peer.name == goose.name)
    {
        true => fails(output, Failure::Timeout),
        false => well(output),
    };
    run(&mut core, 20, 9_000, mock);
    let snapshot = core.snapshot(at(9_000));
    assert_eq!(listed(&core, &goose, 9_000), None, "it may still start");
    assert!(!snapshot.settled, "this bot claims nothing before it knows");
    run(&mut core, 9_000, 16_000, mock);
    let snapshot = core.snapshot(at(16_000));
    assert!(snapshot.settled);
    assert_eq!(listed(&core, &goose, 16_000), Some(Status::Dead));
    assert_eq!(listed(&core, &owl, 16_000), Some(Status::Alive));
    let since = snapshot.member(&goose.name).unwrap().since;
    assert_eq!(at(0).time.since(since), HOUR * 30);
    assert!(events(&core).contains(&EventKind::Missing(goose.name.clone())));
    // The next run gets the same list from this one.
    let list = snapshot.member_list();
    let silences = list.expected.iter().map(|node| (&node.record.name, node.silence));
    let silences: Vec<_> = silences.collect();
    let silent = HOUR * 30 + Duration::from_secs(16);
    assert_eq!(silences, [(&goose.name, silent), (&owl.name, Duration::ZERO)]);
}

#[test]
fn a_stored_node_that_a_peer_mentions_is_missing_unless_it_ran_since_the_restart() {
    let (owl, goose) = (record("owl"), record("goose"));
    let returned = next_run(&goose);
    for (what, mentioned, age, expected) in [
        ("the peer stored it too", &goose, 15, Some(Status::Dead)),
        ("it ran all the time", &goose, 1, None),
        ("it was restarted just before this bot", &returned, 15, None),
    ] {
        let mut core = restarted(&[&owl, &goose], Duration::from_secs(5));
        let owl = next_run(&owl);
        admit(&mut core, &owl, at(10));
        let mock = |output: &Output, _| match peer_of(output) {
            Some(peer) if peer.name == owl.name => well(output),
            _ => fails(output, Failure::Refused),
        };
        run(&mut core, 20, 9_500, mock);
        deliver(&mut core, &owl, silent_for(mentioned, Duration::from_secs(age)), at(9_500));
        run(&mut core, 9_500, 12_000, mock);
        assert_eq!(listed(&core, &goose, 12_000), expected, "{what}");
    }
}

#[test]
fn stored_nodes_that_do_not_belong_to_the_mesh_any_more_are_not_missing() {
    let goose = record("goose");
    let other_mesh = edited(&goose, |new| new.mesh = "staging".parse().unwrap());
    let own_name = edited(&goose, |new| new.name = "me".parse().unwrap());
    let in_a_minute = Duration::from_secs(60);
    for (what, node, silence) in [
        ("the list is of another mesh", Arc::new(other_mesh), in_a_minute),
        ("the list is of another host", Arc::new(own_name), in_a_minute),
        ("the list is older than nodes are retained", Arc::clone(&goose), HOUR * 169),
    ] {
        let mut core = restarted(&[&node], silence);
        assert!(core.snapshot(at(1)).settled, "{what}");
        run(&mut core, 20, 16_000, |output, _| fails(output, Failure::Timeout));
        assert_eq!(core.snapshot(at(16_000)).nodes().count(), 0, "{what}");
    }
    // It left before this bot was restarted.
    let mut core = core(Config::default());
    let ended = vec![(goose.instance, HOUR)];
    let expected = vec![stored(&goose, HOUR)];
    core.handle_stored(MemberList { expected, ended }, at(0));
    run(&mut core, 20, 16_000, |output, _| fails(output, Failure::Timeout));
    assert_eq!(core.snapshot(at(16_000)).nodes().count(), 0);
    assert_eq!(core.snapshot(at(16_000)).member_list().ended.len(), 1);
}

#[test]
fn a_member_that_ran_all_the_time_knows_better_than_the_stored_list() {
    let (owl, goose) = (record("owl"), record("goose"));
    let mut core = restarted(&[&owl, &goose], Duration::from_secs(5));
    admit(&mut core, &owl, at(10));
    assert!(!core.snapshot(at(10)).settled);
    // The owl misses no node: the goose left while this bot did not run.
    let agrees = |output: &Output, _| match output {
        Output::Call { request: Request::Exchange(sent), .. } => {
            let (from, to, missing_digest) = (sent.to, sent.from, sent.missing_digest);
            let answer = Exchange { from, to, missing_digest, ..Exchange::default() };
            Mock::Call(Ok(Response::Exchange(Box::new(answer))))
        }
        output => well(output),
    };
    run(&mut core, 20, 3_000, agrees);
    assert!(core.snapshot(at(3_000)).settled);
    run(&mut core, 3_000, 16_000, agrees);
    assert_eq!(listed(&core, &goose, 16_000), None);
}

#[test]
fn bots_whose_join_targets_stay_down_find_each_other_again() {
    let (owl, goose) = (record("owl"), record("goose"));
    let mut core = restarted(&[&owl, &goose], Duration::from_secs(60));
    core.handle_seeds(vec![goose.target.clone()], at(1));
    let returned = next_run(&owl);
    run(&mut core, 20, 16_000, |output, _| match output {
        Output::Call { target, request: Request::Join(_), .. } if *target == owl.target => {
            Mock::Call(Ok(Response::Join(JoinAnswer::Admitted(Arc::clone(&returned)))))
        }
        output if peer_of(output).is_some_and(|peer| peer.name == owl.name) => well(output),
        output => fails(output, Failure::Timeout),
    });
    assert_eq!(listed(&core, &owl, 16_000), Some(Status::Alive));
    assert_eq!(listed(&core, &goose, 16_000), Some(Status::Dead));
    assert!(!events(&core).contains(&EventKind::Missing(owl.name.clone())));
}

#[test]
fn a_bot_whose_join_target_has_a_new_address_joins_at_a_stored_node() {
    let (owl, former) = (record("owl"), record("former"));
    let mut core = core(Config::default()).awaiting_stored().with_same_targets();
    let expected = vec![stored(&owl, Duration::from_secs(60))];
    core.handle_stored(MemberList { expected, ended: Vec::new() }, at(0));
    core.handle_seeds(vec![former.target.clone()], at(1));
    run(&mut core, 20, 16_000, |output, _| match output {
        Output::Call { target, request: Request::Join(_), .. } if *target == owl.target => {
            Mock::Call(Ok(Response::Join(JoinAnswer::Admitted(Arc::clone(&owl)))))
        }
        output if peer_of(output).is_some_and(|peer| peer.name == owl.name) => well(output),
        output => fails(output, Failure::Timeout),
    });
    assert_eq!(listed(&core, &owl, 16_000), Some(Status::Alive));
}

#[test]
fn a_renamed_host_replaces_the_stored_one_and_a_host_that_moved_there_does_not() {
    let (owl, goose) = (record("owl"), record("goose"));
    for (name, status) in [("swan", Status::Left), ("owl", Status::Dead)] {
        let mut core = restarted(&[&owl, &goose], Duration::from_secs(60));
        let heir = edited(&next_run(&record(name)), |new| new.target = goose.target.clone());
        let heir = Arc::new(heir);
        admit(&mut core, &heir, at(10));
        run(&mut core, 20, 16_000, |output, _| match peer_of(output) {
            Some(peer) if peer.name == heir.name => well(output),
            Some(_) => fails(output, Failure::Identity),
            None => fails(output, Failure::Timeout),
        });
        assert_eq!(listed(&core, &goose, 16_000), Some(status), "{name}");
    }
}

#[test]
fn a_path_that_is_slow_after_a_restart_is_slower_than_its_baseline() {
    let owl = record("owl");
    let mut core = core(Config::default());
    let baseline = Some(LatencyCode::encode(Duration::from_millis(2)));
    let expected = vec![ExpectedNode { baseline, ..stored(&owl, Duration::ZERO) }];
    core.handle_stored(MemberList { expected, ended: Vec::new() }, at(0));
    admit(&mut core, &next_run(&owl), at(10));
    let first_request = Duration::from_millis(80);
    run(&mut core, 20, 40_000, |output, _| match output {
        Output::Probe { peer, .. } => {
            Mock::Probe(answer_timed(peer, |timing| timing.first_request = first_request)).after(80)
        }
        output => well(output),
    });
    let row = core.snapshot(at(40_000)).own_row.unwrap();
    let slower = row.frame().slower().unwrap();
    assert_eq!(slower.iter().map(|pair| Some(pair.baseline)).collect::<Vec<_>>(), [baseline]);
}

#[test]
fn a_bot_that_moved_to_another_mesh_leaves_the_stored_nodes_alone() {
    let (owl, heron, crane) = (record("owl"), record("heron"), record("crane"));
    for answers_from in [0, 14_000] {
        let mut core = restarted(&[&heron, &crane], Duration::from_secs(60));
        core.handle_seeds(vec![owl.target.clone()], at(1));
        run(&mut core, 20, 40_000, |output, now| match output {
            Output::Call { target, .. } if *target != owl.target => panic!("{output:?}"),
            output if now < answers_from => fails(output, Failure::Timeout),
            Output::Call { request: Request::Join(_), .. } => {
                Mock::Call(Ok(Response::Join(JoinAnswer::Admitted(Arc::clone(&owl)))))
            }
            output => well(output),
        });
        let snapshot = core.snapshot(at(40_000));
        let nodes: Vec<_> = snapshot.nodes().map(|member| &member.record.name).collect();
        assert_eq!(nodes, [&owl.name], "its target answers after {answers_from} ms");
        assert!(snapshot.settled);
    }
}

#[test]
fn a_peer_that_never_reports_its_missing_nodes_does_not_overrule_the_stored_list() {
    let (owl, goose) = (record("owl"), record("goose"));
    let mut core = restarted(&[&owl, &goose], HOUR * 8);
    admit(&mut core, &owl, at(10));
    // The owl sends no hash of missing nodes.
    run(&mut core, 20, 16_000, |output, _| match peer_of(output) {
        Some(peer) if peer.name == owl.name => well(output),
        _ => fails(output, Failure::Timeout),
    });
    assert_eq!(listed(&core, &goose, 16_000), Some(Status::Dead));
}
