//! Tests the decisions without a cluster, and the requests against a mock of the API server.

#![allow(clippy::unwrap_used)]

use canary_core::{NodeName, Now, Time, Wall};
use canary_insight::cluster::{Phase, State};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::census::{Node, Roll, asks, pause};
use super::*;

fn object(json: Value) -> Object {
    serde_json::from_value(json).unwrap()
}

/// An API server that sends each of these answers once, and replaces the token after each. Returns
/// the result of `ask`, and the requests.
async fn answers<T>(
    answers: &[(u16, Value)],
    ask: impl AsyncFnOnce(&Api) -> T,
) -> (T, Vec<String>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let token = std::env::temp_dir().join(format!("canary-account-{}", address.port()));
    std::fs::write(&token, "token-0").unwrap();
    let api = Api { url: format!("http://{address}"), token, ca: "ca.crt".into() };
    let serving = async {
        let mut requests = Vec::new();
        for (status, body) in answers {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut bytes = vec![0; 1024];
            let length = stream.read(&mut bytes).await.unwrap();
            requests.push(String::from_utf8_lossy(&bytes[..length]).into_owned());
            std::fs::write(&api.token, format!("token-{}", requests.len())).unwrap();
            let length = body.to_string().len();
            let answer = format!(
                "HTTP/1.1 {status} Test\r\nRetry-After: 2\r\nContent-Length: {length}\r\n\r\n{body}"
            );
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
        requests
    };
    let both = tokio::join!(ask(&api), serving);
    std::fs::remove_file(&api.token).unwrap();
    both
}

#[tokio::test]
async fn the_labels_of_the_node_are_read_from_an_api_server_that_is_busy_or_starts() {
    let node = json!({"metadata": {"labels": {"topology.kubernetes.io/zone": "eu-1a", "topology.kubernetes.io/region": "", "other": "x"}}});
    let read = async |api: &Api| first_labels(api, "node/1", &Labels::default()).await;
    for busy in [429, 500, 503] {
        let (labels, asked) = answers(&[(busy, json!({})), (200, node.clone())], read).await;
        assert_eq!(labels.unwrap().iter().collect::<Vec<_>>(), [("zone", "eu-1a")]);
        assert!(asked[1].starts_with("GET /api/v1/nodes/node%2F1 HTTP/1.1\r\n"), "{asked:?}");
    }
    let why = answers(&[(403, json!({}))], read).await.0.unwrap_err();
    assert!(why.contains("allow the service account to get nodes"), "{why}");
}

#[tokio::test]
async fn a_list_is_read_whole_with_the_latest_token_or_not_at_all() {
    let page = |name, next| {
        (200, json!({"metadata": {"continue": next}, "items": [{"metadata": {"name": name}}]}))
    };
    let list = async |api: &Api| {
        api.list(("/nodes", None), |node| Some(node.metadata.name), |_| false).await
    };
    let begun = std::time::Instant::now();
    let (names, asked) = answers(&[page("a", "x/y"), (429, json!({})), page("b", "")], list).await;
    assert_eq!(names.unwrap(), ["a", "b"]);
    assert!(begun.elapsed() >= Duration::from_secs(2), "it did not follow Retry-After");
    assert!(asked[2].starts_with("GET /nodes?limit=200&continue=x%2Fy "), "{asked:?}");
    assert!(asked[2].contains("Bearer token-2"), "{asked:?}");
    for (status, problem) in [(410, Problem::Unavailable), (403, Problem::Forbidden)] {
        let (names, _) = answers(&[page("a", "x"), (status, json!({}))], list).await;
        assert_eq!(names.unwrap_err().problem, problem);
    }
}

#[test]
fn a_daemon_set_is_meant_for_the_nodes_that_it_selects_and_tolerates() {
    let node = |taint: &str| {
        let taints = json!([{"key": taint, "value": "yes", "effect": "NoSchedule"}]);
        object(
            json!({"metadata": {"name": "n1", "labels": {"os": "linux", "cores": "8"}}, "spec": {"taints": taints}}),
        )
    };
    let rule = |key, operator, value| {
        let terms = json!([{}, {"matchExpressions": [{"key": key, "operator": operator, "values": [value]}]}]);
        json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}})
    };
    let fault = "node.kubernetes.io/not-ready";
    for (spec, taint, is_meant) in [
        (json!({}), fault, true),
        (json!({}), "gpu", false),
        (json!({"tolerations": [{"operator": "Exists"}]}), "gpu", true),
        (json!({"tolerations": [{"key": "gpu", "value": "yes"}]}), "gpu", true),
        (json!({"tolerations": [{"key": "gpu", "value": "no"}]}), "gpu", false),
        (json!({"tolerations": [{"operator": "Exists", "effect": "NoExecute"}]}), "gpu", false),
        (json!({"nodeSelector": {"os": "windows"}}), fault, false),
        (rule("os", "In", "linux"), fault, true),
        (rule("os", "NotIn", "linux"), fault, false),
        (rule("type", "NotIn", "virtual-kubelet"), fault, true),
        (rule("type", "Exists", ""), fault, false),
        (rule("cores", "Gt", "4"), fault, true),
        (rule("cores", "Lt", "4"), fault, false),
    ] {
        assert_eq!(
            object(json!({"spec": spec})).spec.is_meant_for(&node(taint)),
            is_meant,
            "{spec} {taint}"
        );
    }
}

#[test]
fn three_bots_ask_and_a_mesh_in_parts_asks_no_more_than_a_whole_one() {
    let names: Vec<NodeName> = (0..200).map(|index| format!("n{index}").parse().unwrap()).collect();
    assert_eq!(names.iter().filter(|me| asks(me, names.iter())).count(), 3);
    assert_eq!(
        [pause(4, 4, 4), pause(4, 1, 4), pause(2000, 2000, 2000), pause(2000, 4, 4)]
            .map(|pause| pause.as_secs()),
        [20, 20, 60, 60]
    );
    assert_eq!(pause(2000, 1, 2000), pause(2000, 2000, 2000) * 2000);
}

#[test]
fn a_node_without_a_bot_is_overdue_later_if_it_is_added_or_drained() {
    let at = |seconds| Now {
        time: Time::ZERO + Duration::from_secs(seconds),
        wall: Wall::from_unix_millis(seconds * 1000),
    };
    for (ready, is_drained, seconds, phase, state) in [
        ("True", false, 60, Phase::Waiting, State::Unknown),
        ("True", false, 120, Phase::Overdue, State::Unknown),
        ("Unknown", false, 120, Phase::Overdue, State::NotReady),
        ("False", false, 120, Phase::Excused, State::NotReady),
        ("Unknown", true, 500, Phase::Excused, State::NotReady),
        ("Unknown", true, 700, Phase::Overdue, State::NotReady),
    ] {
        let node = object(json!({
            "metadata": {"creationTimestamp": "1970-01-01T00:00:00Z"},
            "spec": {"unschedulable": is_drained},
            "status": {"conditions": [{"type": "Ready", "status": ready}]},
        }));
        let mut roll = Roll::default();
        roll.replace([("n4".parse().unwrap(), Node::of(&node, at(0).wall))].into());
        roll.see(|_| false, at(0).time);
        assert_eq!(roll.has_expired(at(60).time, at(seconds).time), seconds > 100);
        assert!(!roll.has_expired(at(100).time, at(seconds).time), "one list is enough");
        let census = roll.census(&[], at(seconds));
        assert_eq!(
            (census.missing[0].phase, census.missing[0].state),
            (phase, state),
            "{ready} {seconds}"
        );
        roll.see(|_| true, at(seconds).time);
        assert_eq!(roll.census(&[], at(seconds)).lacking, 0);
    }
}
