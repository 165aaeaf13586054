//! Tests the decisions without a cluster, and the requests against a mock of the API server.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use canary_core::Snapshot;
use canary_core::{NodeName, Now, Time, Wall};
use canary_insight::cluster::{Entry, Phase, State};
use canary_node::Bot;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::census::{Node, Pod, Roll, asks, pause};
use super::*;

fn object(json: Value) -> Object {
    serde_json::from_value(json).unwrap()
}

fn at(seconds: u64) -> Now {
    let time = Time::ZERO + Duration::from_secs(seconds);
    Now { time, wall: Wall::from_unix_millis(seconds * 1000) }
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
    let begun = Instant::now();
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
        roll.replace([("n4".parse().unwrap(), Node::of(&node, None, at(0).wall))].into());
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

/// A Node that was created at the time 0.
fn node(name: &str, ready: &str, taint: &str) -> Value {
    json!({
        "metadata": {"name": name, "creationTimestamp": "1970-01-01T00:00:00Z"},
        "spec": {"taints": [{"key": taint}]},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    })
}

/// A pod that was created with its node, and whose container is in this state.
fn pod(node: &str, state: &str, reason: &str) -> Value {
    json!({
        "metadata": {"name": format!("bot-{node}"), "creationTimestamp": "1970-01-01T00:00:01Z"},
        "spec": {"nodeName": node},
        "status": {"containerStatuses": [{"state": {state: {"reason": reason}}}]},
    })
}

/// The phase of a node without a bot after a list at this time.
fn phase_after(roll: &mut Roll, node: Node, pod: Value, seconds: u64) -> Phase {
    let name: NodeName = "n4".parse().unwrap();
    roll.replace([(name.clone(), node)].into());
    roll.see(|_| false, at(seconds).time);
    roll.pods = Some([(name, Pod::of(&object(pod)))].into());
    roll.note_delays(at(seconds));
    roll.census(&[], at(seconds)).missing[0].phase
}

#[test]
fn a_node_is_only_delayed_while_kubernetes_reports_that_it_works_on_it() {
    let deleted = "ToBeDeletedByClusterAutoscaler";
    for (ready, [taint_first, taint], has_had_bot, reason, expected) in [
        ("True", ["", ""], false, "ContainerCreating", Phase::Delayed),
        ("True", ["", ""], false, "ImagePullBackOff", Phase::Delayed),
        ("False", ["", ""], false, "ContainerCreating", Phase::Delayed),
        ("True", ["", ""], false, "CrashLoopBackOff", Phase::Overdue),
        ("Unknown", ["", ""], false, "Pulling", Phase::Overdue),
        ("True", ["", ""], true, "Pulling", Phase::Delayed),
        ("True", ["", ""], true, "ContainerCreating", Phase::Overdue),
        ("True", ["", ""], true, "ImagePullBackOff", Phase::Overdue),
        ("Unknown", [deleted, deleted], true, "", Phase::Delayed),
        ("Unknown", ["", deleted], true, "", Phase::Overdue),
    ] {
        let bot_seen = has_had_bot.then_some(at(900).wall);
        let mut roll = Roll::default();
        let mut list = |taint, seconds| {
            let node = Node::of(&object(node("n4", ready, taint)), bot_seen, at(seconds).wall);
            phase_after(&mut roll, node, pod("n4", "waiting", reason), seconds)
        };
        list(taint_first, 1000);
        assert_eq!(list(taint, 9000), expected, "{ready} {taint} {has_had_bot} {reason}");
    }
}

#[test]
fn a_bot_gets_time_to_join_after_its_image_has_come() {
    let mut roll = Roll::default();
    for (seconds, state, expected) in [
        (0, "waiting", Phase::Waiting),
        (300, "waiting", Phase::Delayed),
        (450, "running", Phase::Delayed),
        (600, "running", Phase::Overdue),
    ] {
        let node = Node::of(&object(node("n4", "True", "")), None, at(seconds).wall);
        let phase = phase_after(&mut roll, node, pod("n4", state, "Pulling"), seconds);
        assert_eq!(phase, expected, "{seconds}");
    }
}

#[tokio::test]
async fn a_failed_request_gives_no_advice_about_bots() {
    let get = async |api: &Api| api.get::<Object>("/nodes").await.unwrap_err().why;
    let (unreadable, _) = answers(&[(200, json!("text"))], get).await;
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let url = format!("http://{}", closed.local_addr().unwrap());
    let (refused, _) = answers(&[], async |api| get(&Api { url, ..api.clone() }).await).await;
    for why in [unreadable, refused] {
        assert!(why.contains("API server") && !why.contains("bot"), "{why}");
    }
}

/// Runs the work of a bot in a DaemonSet. Its API server has this CA, and these lists by the last
/// word of their paths. It forbids all others. Never returns.
async fn run_watch(bot: &Bot, ca: &str, lists: &Value, platform: &Sender<Platform>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let file = std::env::temp_dir().join(format!("canary-account-{}", address.port()));
    std::fs::write(&file, ca).unwrap();
    let _removal = Removal(file.clone());
    let api = Api { url: format!("http://{address}"), token: file.clone(), ca: file };
    let serving = async {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut bytes = vec![0; 1024];
            let length = stream.read(&mut bytes).await.unwrap();
            let request = String::from_utf8_lossy(&bytes[..length]);
            let kind = request.split([' ', '?']).nth(1).unwrap().rsplit('/').next().unwrap();
            let status = if kind == "bots" || lists[kind].is_array() { 200 } else { 403 };
            let template = json!({"spec": {"tolerations": [{"operator": "Exists"}]}});
            let counts = json!({"desiredNumberScheduled": lists["desired"].as_u64().unwrap_or(0)});
            let spec = json!({"template": template});
            let body =
                json!({"metadata": {}, "spec": spec, "status": counts, "items": lists[kind]});
            let length = body.to_string().len();
            let answer =
                format!("HTTP/1.1 {status} Test\r\nContent-Length: {length}\r\n\r\n{body}");
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    };
    let set = DaemonSet {
        namespace: "canary".to_owned(),
        name: "bots".to_owned(),
        address: None,
        service: None,
        node_port: None,
        dns: Some("kube-system/kube-dns".to_owned()),
    };
    let dns = DnsPods::default();
    let watch = Watch::new(api.clone(), set.clone(), bot.reader());
    tokio::join!(serving, watch.run(&dns, platform), dns.follow(&api, &set, platform));
}

/// Removes a file at the end of a test.
struct Removal(std::path::PathBuf);

impl Drop for Removal {
    fn drop(&mut self) {
        std::fs::remove_file(&self.0).unwrap();
    }
}

/// Runs `work` until `done` has a result.
async fn until<T>(done: impl Future<Output = T>, work: impl Future) -> T {
    tokio::select! {
        result = timeout(Duration::from_secs(60), done) => result.unwrap(),
        _ = work => unreachable!("the work has ended"),
    }
}

fn own_entry(snapshot: &Snapshot) -> Entry {
    let row = snapshot.own_row.as_ref();
    row.and_then(|row| Entry::of(row, snapshot.now.time)).unwrap_or_default()
}

async fn start(name: &str) -> Bot {
    Bot::builder(name.parse().unwrap()).start().await.unwrap()
}

#[tokio::test]
async fn a_stopped_node_is_still_expected_if_its_bot_died_without_a_goodbye() {
    let stopped = "node.cloudprovider.kubernetes.io/shutdown";
    let nodes = [node("n1", "True", ""), node("n2", "Unknown", stopped)];
    let lists = json!({"nodes": nodes, "pods": [], "events": []});
    let (bot, platform) = (start("n1").await, Sender::default());
    let seed = bot.address().to_string().parse().unwrap();
    let other = Bot::builder("n2".parse().unwrap()).seed(seed).start().await.unwrap();
    bot.wait_for(|now| now.present().count() == 1).await.unwrap();
    drop(other);
    bot.wait_for(|now| now.present().count() == 0).await.unwrap();
    let counted = bot.wait_for(|now| own_entry(now).census.is_some());
    let snapshot = until(counted, run_watch(&bot, "ca", &lists, &platform)).await.unwrap();
    let census = own_entry(&snapshot).census.unwrap();
    assert_eq!((census.expected, census.missing[0].phase), (2, Phase::Waiting));
}

#[tokio::test]
async fn the_census_leaves_out_stopped_nodes_and_names_pulls_and_hidden_dns_pods() {
    let stopped = "node.cloudprovider.kubernetes.io/shutdown";
    let lists = json!({
        "nodes": [node("n1", "True", ""), node("n2", "Unknown", stopped), node("n3", "True", stopped), node("n4", "True", "")],
        "pods": [pod("n3", "waiting", "ContainerCreating"), pod("n4", "waiting", "ContainerCreating")],
        "events": [{"involvedObject": {"name": "bot-n4"}}],
    });
    let (bot, platform) = (start("n1").await, Sender::default());
    let counted = bot.wait_for(|now| own_entry(now).census.is_some_and(|one| one.hides_dns_pods));
    let snapshot = until(counted, run_watch(&bot, "ca", &lists, &platform)).await.unwrap();
    let census = own_entry(&snapshot).census.unwrap();
    let missing = census.missing.iter().map(|one| format!("{} {}", one.node, one.reason));
    assert_eq!(missing.collect::<Vec<_>>(), ["n3 ContainerCreating", "n4 Pulling"]);
    assert_eq!(census.expected, 3);
}

#[tokio::test]
async fn the_pods_of_cluster_dns_are_read_without_a_list_of_the_nodes() {
    let lists = json!({"endpointslices": [{
        "ports": [{"protocol": "UDP", "port": 53}],
        "endpoints": [{"addresses": ["127.0.0.1"], "nodeName": "n2"}],
    }]});
    let (bot, platform) = (start("n1").await, Sender::<Platform>::default());
    let mut changes = platform.subscribe();
    let read = changes.wait_for(|known| known.parts.iter().any(dns::is_pod));
    until(read, run_watch(&bot, "ca", &lists, &platform)).await.unwrap();
}

#[tokio::test]
async fn bots_of_one_cluster_with_different_authorities_link_their_identities() {
    let lists = json!({"nodes": [node("n1", "True", ""), node("n2", "True", "")], "pods": []});
    let first = start("n1").await;
    let seed = first.address().to_string().parse().unwrap();
    let second = Bot::builder("n2".parse().unwrap()).seed(seed).start().await.unwrap();
    let platform = Sender::default();
    let both = async {
        tokio::join!(
            run_watch(&first, "old", &lists, &platform),
            run_watch(&second, "new", &lists, &platform)
        )
    };
    let linked = first.wait_for(|now| {
        let rows = now.nodes().filter_map(|node| node.row.as_ref()).chain(&now.own_row);
        rows.filter_map(|row| Entry::of(row, now.now.time)).any(|entry| entry.aliases.len() == 1)
    });
    until(linked, both).await.unwrap();
}

#[tokio::test]
async fn a_bot_follows_each_change_of_the_labels_of_its_node() {
    let platform = Sender::<Platform>::default();
    let builder = Bot::builder("n1".parse().unwrap()).platform(platform.subscribe());
    let bot = builder.start().await.unwrap();
    for zone in ["a", "b"] {
        let labels = Labels::new(vec![("zone".to_owned(), zone.to_owned())]).unwrap();
        platform.send_modify(|platform| platform.labels = Some(labels));
        let changed = bot.wait_for(|now| now.me.labels.value("zone") == Some(zone));
        until(changed, std::future::pending::<()>()).await.unwrap();
    }
}

#[tokio::test]
async fn a_node_without_a_pod_is_expected_only_while_kubernetes_wants_more_pods() {
    let nodes = ["n1", "n2", "n3"].map(|name| node(name, "True", ""));
    let pods = [pod("n1", "running", ""), pod("n2", "waiting", "CrashLoopBackOff")];
    for (desired, expected) in [(2, &["n2"][..]), (3, &["n2", "n3"])] {
        let lists = json!({"nodes": nodes, "pods": pods, "desired": desired});
        let bot = start("n1").await;
        let counted = bot.wait_for(|now| own_entry(now).census.is_some());
        let platform = Sender::default();
        let snapshot = until(counted, run_watch(&bot, "ca", &lists, &platform)).await.unwrap();
        let census = own_entry(&snapshot).census.unwrap();
        let missing: Vec<_> = census.missing.iter().map(|one| one.node.as_str()).collect();
        assert_eq!(missing, expected);
    }
}

#[test]
fn a_graceful_shutdown_is_at_most_delayed_until_the_kubelet_is_back() {
    let mut roll = Roll::default();
    for (seconds, ready, message, expected) in [
        (1000, "False", "node is shutting down", Phase::Excused),
        (1200, "Unknown", "Kubelet stopped posting node status.", Phase::Excused),
        (2000, "Unknown", "Kubelet stopped posting node status.", Phase::Delayed),
        (2100, "False", "network plugin is not ready", Phase::Waiting),
        (2300, "False", "network plugin is not ready", Phase::Overdue),
    ] {
        let mut listed = node("n4", ready, "");
        listed["status"]["conditions"][0]["message"] = message.into();
        let node = Node::of(&object(listed), Some(at(900).wall), at(seconds).wall);
        let phase = phase_after(&mut roll, node, pod("n4", "terminated", "Completed"), seconds);
        assert_eq!(phase, expected, "{seconds}");
    }
}

#[test]
fn a_pod_that_goes_missing_does_not_bring_back_the_nodes_that_need_none() {
    let mut roll = Roll::default();
    for (wanted, with_pod, expected) in
        [(2, "n1 n2", "n1 n2"), (2, "n1", "n1 n2"), (3, "n1", "n1 n2 n3")]
    {
        let mut nodes = BTreeMap::new();
        for name in ["n1", "n2", "n3"] {
            let listed = object(node(name, "True", ""));
            nodes.insert(name.parse().unwrap(), Node::of(&listed, None, at(1000).wall));
        }
        roll.replace(nodes);
        roll.see(|_| false, at(1000).time);
        roll.drop_unwanted(
            wanted,
            &with_pod.split(' ').map(|name| name.parse().unwrap()).collect(),
        );
        assert_eq!(Vec::from_iter(roll.nodes.keys().map(NodeName::as_str)).join(" "), expected);
    }
}
