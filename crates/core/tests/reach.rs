//! Tests the text of rules, the pairs that they decide, and the admission of hosts that only dial
//! out.

use std::sync::Arc;

use crate::support::{at, core, edited, orders, record};
use canary_core::limits::WAY_BACK_INCARNATION;
use canary_core::reach::RuleKind::{self, Never, Reach};
use canary_core::reach::{Need, Rule, Rules};
use canary_core::{
    Config, Incarnation, JoinAnswer, Labels, Output, Record, Request, RequestId, Response,
};

fn rules(given: &[(RuleKind, &str)]) -> Rules {
    Rules::new(given.iter().map(|(kind, text)| Rule::parse(*kind, text).unwrap())).unwrap()
}

fn node(name: &str, tier: &str) -> Record {
    let labels = Labels::new([("tier".to_owned(), tier.to_owned())]).unwrap();
    edited(&record(name), |new| new.labels = labels)
}

#[test]
fn the_spellings_of_a_rule_have_one_text() {
    let table = [
        (Reach, " role = spoke -> role = hub ", "role=spoke->role=hub"),
        (Reach, "role=hub <- *", "*->role=hub"),
        (Reach, "owl ↔ jay", "owl<->jay"),
        (Reach, "same: zone", "same:zone"),
        (Reach, "a<->b # loss = 0.1% & rtt = 0.005s", "a<->b#rtt=5ms&loss=0.1%"),
        (Reach, "a->b#rtt=250us", "a->b#rtt=0.25ms"),
        (Never, "tier=web → tier=db : 5432", "tier=web->tier=db:5432"),
        (Never, "same:tier:22", "same:tier:22"),
    ];
    for (kind, written, text) in table {
        let rule = Rule::parse(kind, written).unwrap();
        assert_eq!(rule.to_string(), text);
        assert_eq!(Rule::parse(kind, text), Ok(rule));
    }
}

#[test]
fn a_malformed_rule_is_refused_with_its_cause_and_an_example() {
    let table = [
        (Reach, "role=spoke-", "put the rule in quotes"),
        (Reach, "role=hub", "no arrow"),
        (Reach, "a->b->c", "more than one arrow"),
        (Reach, "->b", "is empty"),
        (Reach, "web-*->db", "must be a single KEY=VALUE label"),
        (Reach, "a->b:80", "only a never rule"),
        (Reach, "a->b#rtt=5", "must be rtt=TIME"),
        (Reach, "a->b#loss=100%", "must be rtt=TIME"),
        (Reach, "a->b#rtt=1ms&rtt=2ms", "set twice"),
        (Never, "a->b#rtt=5ms", "only a reach rule"),
        (Never, "a->b:0", "is not a port"),
        (Never, "a->b:65536", "is not a port"),
        (Never, "a->b:5432-5440", "a separate rule for each"),
        (Never, "a->b:53/udp", "a separate rule for each"),
        (Never, "3306", "a separate rule for each"),
        (Never, "a\u{200b}->b", "invisible"),
    ];
    for (kind, written, cause) in table {
        let error = Rule::parse(kind, written).unwrap_err().to_string();
        assert!(error.contains(cause) && error.contains("write a rule like '"), "{error}");
    }
}

#[test]
fn a_never_rule_wins_and_leaves_the_other_pairs_as_they_are() {
    use Need::{Forbidden, NotRequired, Required};
    let (web, web2, db) = (node("web1", "web"), node("web2", "web"), node("db1", "db"));
    // The pairs are web to db, db to web, and web to web.
    let table: [(&[_], _); 8] = [
        (&[], [Required, Required, Required]),
        (&[(Reach, "tier=web->tier=db")], [Required, NotRequired, NotRequired]),
        (&[(Reach, "db1<->*")], [Required, Required, NotRequired]),
        (&[(Reach, "same:tier")], [NotRequired, NotRequired, Required]),
        (&[(Reach, "same:zone")], [NotRequired, NotRequired, NotRequired]),
        (&[(Never, "tier=web->tier=db")], [Forbidden, Required, Required]),
        (&[(Never, "tier=web->tier=db:5432")], [Required, Required, Required]),
        (&[(Reach, "db1<->*"), (Never, "*->db1:8081")], [Forbidden, Required, NotRequired]),
    ];
    for (given, expected) in table {
        let rules = rules(given);
        let need = |(source, target)| rules.need(&rules.role(source), &rules.role(target));
        assert_eq!([(&web, &db), (&db, &web), (&web, &web2)].map(need), expected, "{given:?}");
    }
}

#[test]
fn the_order_of_rules_does_not_change_their_digest() {
    let (one, other) = ((Reach, "a->b"), (Never, "b->a"));
    assert_eq!(rules(&[one, other]).digest(), rules(&[other, one, one]).digest());
    assert_ne!(rules(&[one]).digest(), rules(&[(Never, "a->b")]).digest());
}

/// The answer of a hub to a spoke that asks to join. `None` if it dials the spoke first.
fn answer_of_hub(spoke: Record, has_credentials: bool) -> Option<JoinAnswer> {
    let mut hub = core(Config::default()).with_rules(rules(&[(Reach, "*->me")]), has_credentials);
    hub.handle_request(RequestId(1), Request::Join(Arc::new(spoke)), at(0));
    orders(&mut hub).find_map(|output| match output {
        Output::Reply { response: Response::Join(answer), .. } => Some(answer),
        _ => None,
    })
}

#[test]
fn only_credentials_admit_a_host_without_a_call_to_it() {
    let spoke = node("spoke", "web");
    assert!(matches!(answer_of_hub(spoke.clone(), true), Some(JoinAnswer::Admitted(_))));
    assert!(answer_of_hub(spoke.clone(), false).is_none());
    let tester = edited(&spoke, |new| new.incarnation = Incarnation(WAY_BACK_INCARNATION));
    assert!(matches!(answer_of_hub(tester, true), Some(JoinAnswer::Unreachable(_))));
}
