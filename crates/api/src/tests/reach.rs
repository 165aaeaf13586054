//! A mesh with rules: pairs that are not required, now and in the past.

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_history::Record as Past;
use serde_json::json;

use super::history::{ago, stored, stored_incident};
use super::*;

/// The duck must reach the west, and the goose must not reach the owl. The rows and the records
/// still have all pairs, as those of bots with other rules do.
fn with_rules(api: Api) -> Api {
    let rules = [(RuleKind::Reach, "zone=east->zone=west"), (RuleKind::Never, "goose->owl")];
    let rules = Rules::new(rules.map(|(kind, text)| Rule::parse(kind, text).unwrap())).unwrap();
    let mut mesh = snapshot(0, REFUSED);
    mesh.rules = Arc::new(rules);
    api.mesh.show(mesh);
    api
}

fn api() -> Api {
    with_rules(history::api())
}

#[tokio::test]
async fn pairs_that_are_not_required_have_a_state_and_no_result() {
    let api = api();
    for (state, count) in [("not_required", 8), ("forbidden", 1), ("unknown", 0), ("ok", 2)] {
        let list = api.get(&format!("/api/v2/pairs?state={state}")).await;
        assert_eq!(list["pairs"].as_array().unwrap().len(), count, "{state}");
    }
    let pair = api.get("/api/v2/pairs/owl/duck").await;
    assert_eq!([&pair["state"], &pair["reverse"]["state"]], ["not_required", "ok"]);
    assert!(["rtt_seconds", "not_measured", "detail"].iter().all(|key| pair[key].is_null()));
    let duck = api.get("/api/v2/nodes/duck").await;
    assert_eq!(duck["reached"]["state"], "not_required");
    assert_eq!(
        duck["inbound"],
        json!({ "ok": 0, "failed": 0, "unknown": 0, "stale": 0, "not_required": 3 })
    );
    golden("reach.json", &api.get("/api/v2/reach?source=goose&target=owl").await);
}

#[tokio::test]
async fn the_matrix_shows_the_rules_now_and_at_an_earlier_time() {
    let api = api();
    let now = api.get("/api/v2/matrix").await;
    assert_eq!(
        now["rows"][2]["states"],
        json!(["not_required", "not_required", "self", "forbidden"])
    );
    // The row of the goose has no record at that time.
    let past = api.get("/api/v2/matrix?at=22:04:10").await;
    assert_eq!(past["rows"][1]["states"], json!(["not_required", "self", "forbidden"]));
    assert_eq!(past["rows"][2]["values"], json!([null, null, null]));
    let packed = api.packed("/api/v2/matrix").await;
    let goose = packed.windows(4).position(|states| states == [0x41, 0x41, 0x40, 0x42]);
    assert!(goose.is_some());
    let verdict = api.get("/api/v2/verdict?at=22:02:10").await;
    assert_eq!(verdict["verdict"], "All 2 required paths among 3 nodes worked.");
    assert_eq!((&verdict["green"], &verdict["nodes"]["visible"]), (&json!(true), &json!(3)));
}

#[tokio::test]
async fn metrics_have_no_series_for_pairs_that_are_not_required() {
    let api = api();
    let own = api.text("/metrics").await;
    assert!(!own.contains("target=\"duck\"") && !own.contains("to=\"duck\""), "{own}");
    assert!(
        own.contains("canary_incidents{kind=\"forbidden_connection\",severity=\"critical\"} 0")
    );
    assert!(
        own.contains("canary_rule_pairs{kind=\"never\",rule=\"goose->owl\",state=\"broken\"} 0")
    );
    let mesh = api.text("/metrics/mesh").await;
    assert!(mesh.contains("source=\"duck\"") && !mesh.contains("source=\"owl\""), "{mesh}");
    assert!(!mesh.contains("source_zone=\"west\""), "{mesh}");
}

#[tokio::test]
async fn the_history_answers_from_the_required_direction() {
    let api = api();
    let only = "the opposite direction, other ports or throughput. Only connections from duck to \
        goose are required and measured.";
    // The row of the goose has a gap in this period.
    for pair in ["source=duck&target=goose", "source=goose&target=duck"] {
        let history = api.get(&format!("/api/v2/history?{pair}&from=21:50&to=22:03")).await;
        assert_eq!([&history["cause"], &history["source"]], ["not_network", "duck"], "{history}");
        assert!(history["answer"].as_str().unwrap().ends_with(only), "{}", history["answer"]);
    }
    let neither = api.get("/api/v2/history?source=owl&target=goose").await;
    let answer = neither["answer"].as_str().unwrap();
    assert!(answer.contains("rules don't require the path between"), "{answer}");
    assert_eq!((&neither["cause"], &neither["gaps"]), (&json!("unknown"), &json!([])));
}

#[tokio::test]
async fn the_silence_of_a_host_that_only_dials_out_is_explained_by_its_incident() {
    let api = api();
    let incident = stored_incident(json!({
        "id": "00000000000000bb", "kind": "node_unreachable", "culprit": { "type": "node", "node": "duck" },
        "pairs": { "sources": [], "targets": [], "both_ways": false, "explained": 0, "contradicting": 0 },
    }));
    {
        let mut records = api.mesh.past.lock().unwrap();
        records.retain(|of| of.source().is_none_or(|source| source.as_str() != "duck"));
        records.push(stored(
            ago(580),
            json!({ "sequence": 1, "kind": "incident_opened", "incident": incident }),
        ));
    }
    let history = api.get("/api/v2/history?source=duck&target=owl&from=22:00&to=22:08").await;
    let answer = history["answer"].as_str().unwrap();
    assert!(answer.starts_with("It was the network or the host: duck"), "{answer}");
}

#[tokio::test]
async fn a_report_counts_only_required_pairs() {
    let api = api();
    // The heron and the last node did not belong to the mesh in this period.
    let all = api.get("/api/v2/report?from=21:40&to=22:00").await;
    assert_eq!((&all["pairs"], &all["directions"][0]["attempts"]), (&json!(2), &json!(800)));
    let pair = api.get("/api/v2/report?source=owl&target=duck&from=21:40&to=22:00").await;
    assert_eq!([&pair["availability_ratio"], &pair["measured_ratio"]], [1.0, 1.0]);
    assert_eq!(pair["directions"][0]["not_required"], true);
    api.refuses("/api/v2/report?source=owl&target=goose", 400, "require no path").await;
}

#[tokio::test]
async fn a_pair_that_worked_is_not_blamed_for_the_pairs_around_it() {
    for (kind, subkind, cause) in [
        ("path_failing", "never_worked", "not_network"),
        ("partition", "many_pairs_fail", "not_network"),
        ("group_slow", "limit_exceeded", "unknown"),
    ] {
        let api = history::api();
        let incident = stored_incident(json!({
            "kind": kind, "subkind": subkind,
            "pairs": { "sources": ["duck", "goose"], "targets": ["goose", "owl"], "both_ways": false, "explained": 2, "contradicting": 0 },
        }));
        let event = json!({ "sequence": 1, "kind": "incident_opened", "incident": incident });
        api.mesh.past.lock().unwrap().retain(|record| !matches!(record, Past::Event(_)));
        api.mesh.past.lock().unwrap().push(stored(ago(580), event));
        let worked = api.get("/api/v2/history?source=duck&target=owl&from=22:00&to=22:08").await;
        assert_eq!(worked["cause"], cause, "{subkind}: {}", worked["answer"]);
        let failed = api.get("/api/v2/history?source=duck&target=goose&from=22:00&to=22:08").await;
        assert_eq!(failed["cause"], "network", "{subkind}");
        assert_eq!(failed["incidents"].as_array().unwrap().len(), 1, "{subkind}");
    }
}
