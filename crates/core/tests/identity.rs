//! Tests who owns an instance and a name, and to which mesh a node belongs. Messages from other
//! nodes must not change this.

use std::sync::Arc;

use crate::support::{
    admit, at, core, deliver, deliver_undrained, drain, edited, news_of, orders, record, refusals,
    with_members, with_records,
};
use canary_core::{
    CallError, CallId, Config, Core, Exchange, Failure, Incarnation, Instance, JoinAnswer, Output,
    Record, Refusal, Request, RequestId, Response, Target,
};

fn report_of(record: &Record) -> Exchange {
    with_records([news_of(record, 9)])
}

/// Another run of a node, at the address of `host`.
fn twin_of(node: &Record, host: &Record, incarnation: u64) -> Record {
    let (target, incarnation) = (host.target.clone(), Incarnation(incarnation));
    edited(node, |new| {
        new.target = target;
        new.incarnation = incarnation;
        new.instance = Instance(99);
    })
}

/// Returns a core that admitted `owl` and `liar`.
fn with_owl_and_liar() -> (Core, Arc<Record>, Arc<Record>) {
    let (mut core, [owl, liar]) = with_members(["owl", "liar"]);
    drain(&mut core);
    (core, owl, liar)
}

fn knows(core: &Core, name: &str) -> bool {
    core.snapshot(at(0)).member(&name.parse().unwrap()).is_some()
}

/// Returns the pending calls with their ids, targets and requests.
fn calls(core: &mut Core) -> Vec<(CallId, Target, Request)> {
    let outputs = orders(core);
    let call = |output| match output {
        Output::Call { id, target, request, .. } => Some((id, target, request)),
        _ => None,
    };
    outputs.filter_map(call).collect()
}

fn identify_of(core: &mut Core, target: &Target) -> Option<CallId> {
    calls(core)
        .into_iter()
        .find(|(_, at, request)| at == target && matches!(request, Request::Identify))
        .map(|(id, ..)| id)
}

/// Answers the pending join request of the core.
fn answer_join(core: &mut Core, answer: JoinAnswer, now: u64) {
    let join = calls(core).into_iter().find(|(.., request)| matches!(request, Request::Join(_)));
    core.handle_response(join.unwrap().0, Ok(Response::Join(answer)), at(now));
}

fn silent() -> Result<Response, CallError> {
    Err(CallError { failure: Failure::Timeout, detail: String::new() })
}

#[test]
fn an_instance_belongs_to_one_name() {
    let (mut core, owl, liar) = with_owl_and_liar();
    let ghost = edited(&record("ghost"), |new| new.instance = owl.instance);
    deliver(&mut core, &liar, report_of(&ghost), at(1));
    let zero = edited(&record("zero"), |new| new.instance = Instance(0));
    deliver(&mut core, &liar, report_of(&zero), at(1));
    assert!(!knows(&core, "ghost") && !knows(&core, "zero"));
    assert_eq!(refusals(&core, Refusal::InstanceTaken), 2);
    assert_eq!(core.record_of(owl.instance).unwrap().name, owl.name);
    // An earlier instance of a node also counts as taken.
    let next = edited(&owl, |new| {
        new.instance = Instance(77);
        new.incarnation = Incarnation(2);
    });
    core.handle_request(RequestId(5), Request::Join(Arc::new(next.clone())), at(2));
    let asked = identify_of(&mut core, &owl.target).unwrap();
    core.handle_response(asked, Ok(Response::Identify(Arc::new(next))), at(2));
    deliver(&mut core, &liar, report_of(&ghost), at(3));
    assert!(!knows(&core, "ghost"));
}

#[test]
fn a_node_that_answers_gets_its_instance_from_one_that_was_only_reported() {
    let (mut core, _, liar) = with_owl_and_liar();
    let duck = record("duck");
    let ghost = edited(&record("ghost"), |new| new.instance = duck.instance);
    deliver(&mut core, &liar, report_of(&ghost), at(1));
    assert!(knows(&core, "ghost"));
    admit(&mut core, &duck, at(2));
    assert!(knows(&core, "duck") && !knows(&core, "ghost"));
    assert_eq!(core.record_of(duck.instance).unwrap().name, duck.name);
}

#[test]
fn a_joiner_whose_instance_is_taken_must_choose_another() {
    let (mut core, ..) = with_owl_and_liar();
    let duck = record("duck");
    let thief = Arc::new(edited(&record("thief"), |new| new.instance = duck.instance));
    admit(&mut core, &thief, at(1));
    core.handle_request(RequestId(5), Request::Join(Arc::clone(&duck)), at(2));
    let asked = identify_of(&mut core, &duck.target).unwrap();
    core.handle_response(asked, Ok(Response::Identify(Arc::clone(&duck))), at(2));
    let answer = orders(&mut core).find_map(|output| match output {
        Output::Reply { response: Response::Join(answer), .. } => Some(answer),
        _ => None,
    });
    assert!(
        matches!(answer, Some(JoinAnswer::Outdated(incarnation)) if incarnation == duck.incarnation)
    );
}

#[test]
fn a_bot_whose_instance_is_claimed_takes_a_new_one_at_most_once_a_second() {
    let (mut core, _, liar) = with_owl_and_liar();
    for round in 0..20 {
        let ghost = edited(&record("ghost"), |new| new.instance = core.record().instance);
        let before = core.record().instance;
        deliver(&mut core, &liar, report_of(&ghost), at(round * 100));
        assert!(!knows(&core, "ghost"));
        let is_new = core.record().instance != before;
        assert_eq!(is_new, round == 0 || round == 10, "round {round}");
    }
}

#[test]
fn reports_of_others_cannot_take_the_name_of_a_living_node() {
    let (mut core, owl, liar) = with_owl_and_liar();
    let twin = twin_of(&owl, &liar, 2);
    deliver_undrained(&mut core, &liar, report_of(&twin), at(1));
    let asked = identify_of(&mut core, &owl.target).unwrap();
    core.handle_response(asked, Ok(Response::Identify(Arc::clone(&owl))), at(2));
    assert!(calls(&mut core).is_empty(), "the twin is not even asked");
    assert_eq!(core.record_of(owl.instance).unwrap().target, owl.target);
    assert_eq!(refusals(&core, Refusal::NameTaken), 1);
    // A seed that claims to be `owl` in its answer must not take the name either.
    core.handle_seeds(vec![liar.target.clone()], at(4000));
    core.handle_timeout(at(4000));
    answer_join(&mut core, JoinAnswer::Admitted(Arc::new(twin.clone())), 4001);
    assert_eq!(core.record_of(owl.instance).unwrap().target, owl.target);
    // When the old node no longer answers, the new one gets the name.
    let incumbent = identify_of(&mut core, &owl.target).unwrap();
    core.handle_response(incumbent, silent(), at(4002));
    let successor = identify_of(&mut core, &twin.target).unwrap();
    core.handle_response(successor, Ok(Response::Identify(Arc::new(twin.clone()))), at(4003));
    assert_eq!(core.record_of(twin.instance).unwrap().target, twin.target);
}

#[test]
fn a_node_keeps_its_name_in_its_next_incarnation() {
    let (mut core, owl, liar) = with_owl_and_liar();
    let twin = twin_of(&owl, &liar, 9);
    deliver_undrained(&mut core, &liar, report_of(&twin), at(1));
    let asked = identify_of(&mut core, &owl.target).unwrap();
    let next = Arc::new(edited(&owl, |new| {
        new.incarnation = Incarnation(2);
        new.instance = Instance(55);
    }));
    core.handle_response(asked, Ok(Response::Identify(Arc::clone(&next))), at(2));
    assert!(identify_of(&mut core, &twin.target).is_none(), "the twin is not asked");
    assert_eq!(core.record_of(next.instance).map(|record| &record.target), Some(&owl.target));
    // A node that gives up its name answers with the record of the new holder. The core then checks
    // that node.
    deliver_undrained(&mut core, &liar, report_of(&twin), at(4000));
    let asked = identify_of(&mut core, &owl.target).unwrap();
    core.handle_response(asked, Ok(Response::Identify(Arc::new(twin.clone()))), at(4001));
    assert!(identify_of(&mut core, &twin.target).is_some());
}

/// Returns a core that learned about another running node with its own name. Its peers answer with
/// these votes.
fn contest(votes: [canary_core::Answer; 2]) -> Core {
    let (mut core, _, liar) = with_owl_and_liar();
    admit(&mut core, &record("duck"), at(0));
    drain(&mut core);
    let me = core.record().clone();
    let twin = Arc::new(twin_of(&me, &liar, me.incarnation.next().0));
    deliver_undrained(&mut core, &liar, report_of(&twin), at(1));
    let asked = identify_of(&mut core, &twin.target).unwrap();
    core.handle_response(asked, Ok(Response::Identify(twin)), at(2));
    let asked: Vec<_> = calls(&mut core)
        .into_iter()
        .filter(|(_, _, request)| matches!(request, Request::IndirectProbe(_)))
        .collect();
    assert!(
        asked.len() == 2 && asked.iter().all(|(_, target, _)| *target != liar.target),
        "not the twin's own host"
    );
    for ((id, ..), vote) in asked.into_iter().zip(votes) {
        core.handle_response(id, Ok(Response::IndirectProbe(vote)), at(3));
    }
    core
}

#[test]
fn a_bot_yields_its_name_only_if_another_peer_confirms_the_other_holder() {
    use canary_core::Answer::{Reached, Unknown};
    let conflict = |core: &Core| core.snapshot(at(4)).name_conflict().is_some();
    assert!(!conflict(&contest([Unknown, Unknown])), "one peer's claim persuades that peer alone");
    assert!(conflict(&contest([Reached, Unknown])) && conflict(&contest([Reached, Reached])));
}

#[test]
fn a_node_that_is_too_busy_to_answer_keeps_its_name() {
    let (mut core, owl, liar) = with_owl_and_liar();
    let twin = Arc::new(twin_of(&owl, &liar, 9));
    core.handle_request(RequestId(9), Request::Join(Arc::clone(&twin)), at(1));
    let asked = identify_of(&mut core, &owl.target).unwrap();
    core.handle_response(asked, Ok(Response::Busy), at(2));
    let answers: Vec<_> = orders(&mut core).collect();
    assert!(
        matches!(answers[..], [Output::Reply { response: Response::Join(JoinAnswer::Busy), .. }]),
        "{answers:?}"
    );
}

#[test]
fn a_new_bot_gives_up_its_name_only_if_the_other_holder_answers() {
    let seed = record("seed");
    let holder = Arc::new(edited(&record("holder"), |new| new.name = "me".parse().unwrap()));
    let start = || {
        let mut core = core(Config::default());
        core.handle_seeds(vec![seed.target.clone()], at(0));
        core.handle_timeout(at(0));
        answer_join(&mut core, JoinAnswer::NameTaken(Arc::clone(&holder)), 1);
        let asked = identify_of(&mut core, &holder.target).unwrap();
        (core, asked)
    };
    let ends = |core: &mut Core| orders(core).any(|output| matches!(output, Output::NameTaken(_)));
    let (mut lied_to, asked) = start();
    lied_to.handle_response(asked, silent(), at(2));
    assert!(!ends(&mut lied_to));
    let (mut late, asked) = start();
    late.handle_response(asked, Ok(Response::Identify(Arc::clone(&holder))), at(2));
    assert!(ends(&mut late));
}

#[test]
fn meshes_with_different_names_never_merge() {
    let named = Config { mesh_name: "prod".parse().unwrap(), ..Config::default() };
    let mut core = core(named);
    let ours = Arc::new(edited(&record("owl"), |new| new.mesh = "prod".parse().unwrap()));
    admit(&mut core, &ours, at(0));
    drain(&mut core);
    let theirs = record("stranger");
    core.handle_request(RequestId(5), Request::Join(Arc::clone(&theirs)), at(1));
    let reply = core.poll_output();
    assert!(
        matches!(reply, Some(Output::Reply { response: Response::Join(JoinAnswer::OtherMesh(name)), .. }) if name.as_str() == "prod")
    );
    deliver(&mut core, &ours, report_of(&theirs), at(2));
    assert!(!knows(&core, "stranger"));
    assert_eq!(refusals(&core, Refusal::OtherMesh), 2);
}

#[test]
fn names_and_labels_have_no_invisible_characters() {
    for c in "\u{7f}\n\u{202e}\u{2066}\u{2028}\u{200b}\u{200d}\u{feff}\u{ad}\u{e0041}".chars() {
        assert!(format!("o{c}wl").parse::<canary_core::NodeName>().is_err(), "{c:?}");
        assert!(canary_core::Labels::new([("zone".to_owned(), format!("a{c}"))]).is_err(), "{c:?}");
    }
    for name in ["owl", "Eule-7", "\u{3b1}\u{3b2}", "\u{5d0}\u{5d1}", "host one", "\u{1f426}"] {
        assert!(name.parse::<canary_core::NodeName>().is_ok(), "{name}");
    }
}
