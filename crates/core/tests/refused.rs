//! Tests that a bot lists refused hosts in its row, and that its snapshot has the reason why a
//! target does not admit it.

use crate::support::{Mock, at, core, drain, run, well, with_members};
use canary_core::{
    CallError, Client, Config, Failure, JoinAnswer, MeshName, Output, RefusedFor, RefusedHost,
    Request, Response,
};

fn refused(address: &str, since: u64) -> RefusedHost {
    RefusedHost {
        client: Client::of(address.parse().unwrap()),
        is_proxy: false,
        why: RefusedFor::TokenWrong,
        since: at(since).time,
        node: Some("web-2".parse().unwrap()),
    }
}

#[test]
fn refused_hosts_are_published_at_once_and_again_only_after_a_change() {
    let (mut core, _) = with_members(["owl"]);
    run(&mut core, 20, 20_000, |output, _| well(output));
    let row = |core: &canary_core::Core, now| core.snapshot(at(now)).own_row.unwrap();
    let before = row(&core, 20_000).frame().version();
    assert_eq!(row(&core, 20_000).refused(), []);
    let hosts = vec![refused("10.66.1.12", 10_000)];
    core.handle_refused(hosts.clone(), at(20_000));
    run(&mut core, 20_020, 22_000, |output, _| well(output));
    let published = row(&core, 22_000);
    assert!(published.frame().version() > before);
    let [host] = &published.refused()[..] else { panic!("{:?}", published.refused()) };
    let late = host.since.since(at(10_000).time);
    assert!(late.as_secs() < 1 && (&host.node, host.why) == (&hosts[0].node, hosts[0].why));
    core.handle_refused(hosts, at(22_000));
    drain(&mut core);
    run(&mut core, 22_020, 23_000, |output, _| well(output));
    assert_eq!(row(&core, 23_000).frame().version(), published.frame().version());
    core.handle_refused(Vec::new(), at(23_000));
    run(&mut core, 23_020, 25_000, |output, _| well(output));
    assert_eq!(row(&core, 25_000).refused(), []);
}

#[test]
fn a_target_that_does_not_admit_this_bot_has_a_failure_and_a_start_time() {
    let answers = [
        (Err(Failure::Refused), Some(Failure::Refused)),
        (Err(Failure::Auth), Some(Failure::Auth)),
        (Ok(JoinAnswer::OtherMesh(MeshName::default())), None),
    ];
    for (answer, expected) in answers {
        let mut core = core(Config::default());
        core.handle_seeds(vec!["owl:8081".parse().unwrap()], at(1000));
        run(&mut core, 1000, 30_000, |output, _| match (output, &answer) {
            (Output::Call { request: Request::Join(_), .. }, Ok(answer)) => {
                Mock::Call(Ok(Response::Join(answer.clone())))
            }
            (Output::Call { .. }, Err(failure)) => {
                Mock::Call(Err(CallError { failure: *failure, detail: String::new() }))
            }
            _ => Mock::Nothing,
        });
        let failures = core.snapshot(at(30_000)).join_failures;
        let [failing] = &failures[..] else { panic!("{failures:?}") };
        assert_eq!(failing.failure, expected);
        assert_eq!(failing.since, at(1000).time, "it began with the first call");
    }
}
