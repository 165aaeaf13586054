//! Ids that bots of different releases must agree on. If one of these tests fails, the change breaks
//! meshes during an upgrade: don't update the expected value.

use canary_core::reach::{Rule, RuleKind};
use canary_core::{ServiceCheck, rendezvous, stable_hash};

#[test]
fn the_hash_never_changes() {
    assert_eq!(stable_hash("".bytes()), 0x8570_e254_d5cb_36d5);
    assert_eq!(stable_hash("db-1".bytes()), 0x4b40_cfe3_7ea7_0a1e);
    let [owl, duck] = ["owl", "duck"].map(|name| name.parse().unwrap());
    assert_eq!(rendezvous(&owl, &duck), 0x6ee8_41d4_d88a_1b98);
}

fn short_hash(text: &str) -> u32 {
    (stable_hash(text.bytes()) >> 32) as u32
}

#[test]
fn the_id_of_a_rule_is_the_hash_of_its_text() {
    for (kind, written, hashed) in [
        (RuleKind::Reach, "role=spoke->role=hub", "reach role=spoke->role=hub"),
        (RuleKind::Reach, "same:zone", "reach same:zone"),
        (
            RuleKind::Reach,
            "zone=a<->zone=b#rtt=5ms&loss=0.1%",
            "reach zone=a<->zone=b#rtt=5ms&loss=0.1%",
        ),
        (RuleKind::Never, "tier=web->tier=db:5432", "never tier=web->tier=db:5432"),
    ] {
        assert_eq!(Rule::parse(kind, written).unwrap().id().0, short_hash(hashed), "{written}");
    }
}

#[test]
fn the_id_of_a_check_is_the_hash_of_its_text() {
    for text in ["tcp:db:5432", "https://example.com/health", "dns:example.com"] {
        let id = text.parse::<ServiceCheck>().unwrap().id();
        assert_eq!(format!("{id:?}"), format!("CheckId({})", short_hash(text)), "{text}");
    }
}
