//! Tests the API port with clients that the bot does not trust.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use crate::support::pki::Directory;
use crate::support::{
    Bot, Plan, Sample, TOKEN, assert_contains, beside_others, bot_command, eventually, get,
    get_json, get_with, mesh, mesh_of, plans, plans_with, secs, stderr, stdout, wait_patiently,
};

#[test]
fn the_metrics_level_sets_the_detail_of_each_pair() {
    let _turn = beside_others();
    let mut plans = plans(3);
    plans[0].add(&["--metrics-level", "off", "--metrics-legacy", "off"]);
    plans[1].add(&["--metrics-level", "pairs"]);
    let bots = mesh_of(&plans);
    let has = |bot: &Bot, name: &str| !bot.series(name).is_empty();
    for (name, off, pairs, histograms) in [
        ("canary_mesh_members", true, true, true),
        ("canary_probes_total", false, true, true),
        ("canary_probe_phase_duration_seconds_sum", false, true, true),
        ("canary_probe_duration_seconds_bucket", false, false, true),
        ("rtt_bucket", false, false, true),
        ("node_count", false, true, true),
    ] {
        let found = [0, 1, 2].map(|bot| has(&bots[bot], name));
        assert_eq!(found, [off, pairs, histograms], "{name}");
    }
}

#[test]
fn api_v1_answers_in_the_format_of_old_bots() {
    let _turn = beside_others();
    let bots = mesh(3);
    let nodes = get_json(bots[1].api(), "/api/v1/nodes").unwrap();
    assert_eq!(
        nodes,
        serde_json::json!({ "nodes": ["bot-01", "bot-00", "bot-02"] }),
        "the bot itself comes first"
    );
    let samples = bots[1].samples();
    assert_eq!(samples.len(), 3 * 2 * 2);
    for sample in &samples {
        let shape = sample.ts.replace(|c: char| c.is_ascii_digit(), "0");
        assert_eq!(shape, "0000-00-00 00:00:00 +0000 UTC");
        assert!(sample.ts.ends_with(" +0000 UTC"), "{}", sample.ts);
        assert!(sample.nanos.is_some_and(|nanos| nanos > 1_000), "{sample:?}");
    }
    let kinds: BTreeSet<_> = samples.iter().map(|sample| sample.kind.as_str()).collect();
    assert_eq!(kinds, BTreeSet::from(["rtt_request", "rtt_total"]));
    // A response without samples leaves out the list, as in proto3 JSON.
    let mut lonely = plans(1).remove(0);
    lonely.seeds.clear();
    let lonely = lonely.start();
    eventually!(secs(5), || lonely.nodes().is_some());
    assert_eq!(get(lonely.api(), "/api/v1/samples").unwrap().body, "{}");
}

#[test]
fn a_failed_pair_is_nan_and_counted() {
    let _turn = beside_others();
    // Short timeouts make probes fail before the node is considered dead.
    let mut bots =
        mesh_of(&plans_with(3, &["--probe-timeout", "200ms", "--probe-interval", "300ms"]));
    let victim = bots.pop().unwrap();
    victim.signal("STOP");
    let timeouts = || probes(&bots[0], victim.name(), "timeout");
    let mut counted = None;
    let failed = wait_patiently(secs(3), || {
        counted = timeouts().or(counted);
        bots[0].has_sample(bots[1].name(), victim.name(), false) && counted >= Some(1.0)
    });
    assert!(failed.is_some(), "every bot serves that the pair failed; counted {counted:?}");
    // The samples of a dead node disappear. Its series stay and continue to count, because alerts
    // use them.
    eventually!(secs(30), || {
        metric(&bots[0], "canary_mesh_members", &[("state", "dead")]) == Some(1.0)
    });
    assert_eq!(metric(&bots[0], "canary_mesh_node_up", &[("node", victim.name())]), Some(0.0));
    let at_death = timeouts().expect("its series are there");
    eventually!(
        secs(60),
        || timeouts().is_some_and(|count| count > at_death),
        "the outage goes on"
    );
    let legacy = metric(&bots[0], "rtt_count", &[("to", victim.name())]);
    assert_eq!(legacy, None, "the series of old bots vanish with the node");
    let is_of_victim = |sample: &Sample| sample.to == victim.name() || sample.from == victim.name();
    assert!(!bots[0].samples().iter().any(is_of_victim));
}

#[test]
fn a_healthy_mesh_has_a_verdict_and_no_incidents_at_every_bot_and_status_says_so() {
    let _turn = beside_others();
    let bots = mesh(3);
    for bot in &bots {
        let is_well = || bot.sentence() == "All 3 nodes can reach each other.";
        eventually!(secs(5), is_well, "{}", bot.verdict());
        let verdict = bot.verdict();
        assert_eq!(
            (&verdict["healthy"], &verdict["severity"], &verdict["node"]),
            (&true.into(), &serde_json::Value::Null, &bot.name().into())
        );
        let pairs = serde_json::json!({ "ok": 6, "degraded": 0, "failed": 0, "unknown": 0 });
        assert_eq!(verdict["pairs"], pairs);
        assert_eq!(verdict["nodes"], serde_json::json!({ "known": 3, "visible": 3 }));
        assert_eq!(
            get_json(bot.api(), "/api/v2/incidents").unwrap(),
            serde_json::json!({ "incidents": [] })
        );
        let labels = [("kind", "bot_down"), ("severity", "critical")];
        assert_eq!(metric(bot, "canary_incidents", &labels), Some(0.0));
    }
    for query in ["?state=broken", "?since=yesterday"] {
        let answer = get(bots[0].api(), &format!("/api/v2/incidents{query}")).unwrap();
        assert_eq!(answer.status, 400, "{query}: {}", answer.body);
        assert_contains(&answer.headers, &["application/problem+json"]);
    }
    let status = |token: &str| {
        let (directory, server) = (Directory::new(), format!("http://{}", bots[0].api()));
        let file = directory.write("token", token);
        let arguments = ["status", "--server", &server, "--token-file", &file];
        let output = bot_command().args(arguments).output().unwrap();
        (output.status.code(), stdout(&output) + &stderr(&output))
    };
    let (code, said) = status(TOKEN);
    assert_eq!(code, Some(0), "{said}");
    assert!(said.starts_with("All 3 nodes can reach each other.\n"), "{said}");
    assert!(said.ends_with("incidents  none\n"), "{said}");
    let (code, said) = status("another-token");
    assert!(code == Some(1) && !said.contains("another-token"), "{said}");
    assert_contains(&said, &["pass a different one with --token-file"]);
}

#[test]
fn everything_but_the_health_paths_wants_a_token() {
    let _turn = beside_others();
    let bot = lone_bot();
    for path in ["/api/v2/verdict", "/api/v2/stream", "/api/v2/no/such/path"] {
        let answer = get_with(bot.api(), path, "Authorization: Bearer nonsense\r\n").unwrap();
        assert_eq!(answer.status, 401, "{path}: {answer:?}");
        assert_contains(&answer.headers, &["application/problem+json", "www-authenticate: bearer"]);
    }
    for path in ["/api/v1/samples", "/api/v1/nodes", "/version", "/no/such/path"] {
        let answer = get_with(bot.api(), path, "").unwrap();
        assert_eq!(
            (answer.status, answer.body.as_str()),
            (401, r#"{"code":16,"message":"no token provided"}"#),
            "{path}"
        );
        assert_contains(&answer.headers, &["www-authenticate: bearer"]);
        let answer = get_with(bot.api(), path, "Authorization: Bearer nonsense\r\n").unwrap();
        assert_eq!(
            (answer.status, answer.body.as_str()),
            (401, r#"{"code":16,"message":"auth failed"}"#),
            "{path}"
        );
    }
    let answer = get_with(bot.api(), "/metrics", "").unwrap();
    assert_eq!((answer.status, answer.body.trim()), (401, "Unauthorized"));
    for path in ["/", "/openapi.json", "/livez", "/readyz"] {
        assert_eq!(get_with(bot.api(), path, "").unwrap().status, 200, "{path}");
    }
    assert_eq!(get(bot.api(), "/no/such/path").unwrap().status, 404);
    assert_eq!(get_json(bot.api(), "/version").unwrap()["version"], env!("CARGO_PKG_VERSION"));
}

fn lone_bot() -> Bot {
    let bot = plans(1).remove(0).start();
    let is_ready = || get_with(bot.api(), "/readyz", "").is_ok_and(|answer| answer.status == 200);
    eventually!(secs(5), is_ready);
    bot
}

/// Returns how many probes of a target had this result.
fn probes(bot: &Bot, target: &str, result: &str) -> Option<f64> {
    metric(bot, "canary_probes_total", &[("target", target), ("result", result)])
}

/// Returns the value of one series in `/metrics`.
fn metric(bot: &Bot, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
    let has_labels = |series: &str| {
        let mut labels = labels.iter().map(|(key, value)| format!("{key}=\"{value}\""));
        labels.all(|label| series.contains(&label))
    };
    let found = bot
        .series(name)
        .into_iter()
        .find(|(series, _)| series.split('{').next() == Some(name) && has_labels(series));
    found.map(|(_, value)| value)
}

#[test]
fn every_path_accepts_a_request_for_each_type_that_it_documents() {
    let _turn = beside_others();
    let bots = mesh(2);
    let document = get_json(bots[0].api(), "/openapi.json").unwrap();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let types = methods["get"]["responses"]["200"]["content"].as_object();
        for (accept, _) in types.into_iter().flatten() {
            let path = path.replace(['{', '}'], "");
            let head = format!("Host: bot\r\nAuthorization: Bearer {TOKEN}\r\nAccept: {accept}");
            let mut stream = TcpStream::connect(bots[0].api()).unwrap();
            write!(stream, "GET {path} HTTP/1.1\r\n{head}\r\n\r\n").unwrap();
            let mut status = [0; 12];
            stream.read_exact(&mut status).unwrap();
            assert_ne!(&status, b"HTTP/1.1 406", "{path} as {accept}");
        }
    }
}

#[test]
fn metrics_hold_the_whole_table_and_the_two_families_of_old_bots() {
    let _turn = beside_others();
    let bots = mesh(3);
    let answer = get(bots[0].api(), "/metrics").unwrap();
    assert_contains(
        &answer.headers,
        &["content-type: application/openmetrics-text; version=1.0.0"],
    );
    assert!(answer.body.ends_with("# EOF\n"));
    let explained = include_str!("../../../../docs/security.md");
    let refused = "canary_mesh_refused_total{reason=\"";
    let reasons =
        answer.body.lines().filter_map(|line| line.strip_prefix(refused)?.split('"').next());
    let unexplained: Vec<_> =
        reasons.filter(|reason| !explained.contains(&format!("`{reason}`"))).collect();
    assert!(unexplained.is_empty(), "docs/security.md does not explain {unexplained:?}");
    assert!(answer.body.contains(&format!("{refused}mesh_idle")), "no reason was looked at");
    for (family, kind) in [
        ("canary_probe_duration_seconds", "histogram"),
        ("canary_probe_phase_duration_seconds", "summary"),
        ("canary_probes", "counter"),
        ("canary_probe_last_success_timestamp_seconds", "gauge"),
        ("canary_probe_schedule_delay_seconds", "histogram"),
        ("canary_mesh_members", "gauge"),
        ("canary_mesh_messages", "counter"),
        ("canary_mesh_bytes", "counter"),
        ("canary_mesh_traffic_bytes", "counter"),
        ("canary_mesh_refused", "counter"),
        ("canary_mesh_row_age_seconds", "gauge"),
        ("canary_api_requests", "counter"),
        ("canary_api_request_duration_seconds", "histogram"),
        ("canary_build_info", "gauge"),
        ("canary_node_info", "gauge"),
        ("process_cpu_seconds", "counter"),
        ("process_resident_memory_bytes", "gauge"),
        ("rtt", "histogram"),
        ("node_count", "gauge"),
    ] {
        assert!(answer.body.contains(&format!("# TYPE {family} {kind}\n")), "{family} {kind}");
        assert!(answer.body.contains(&format!("# HELP {family} ")), "{family}");
    }
    let families: Vec<_> =
        answer.body.lines().filter_map(|line| line.strip_prefix("# TYPE ")).collect();
    assert_eq!(families.len(), families.iter().collect::<BTreeSet<_>>().len(), "each family once");
    assert_eq!(metric(&bots[0], "node_count", &[]), Some(2.0));
    for bound in [
        "0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1.0", "2.5", "5.0", "10.0", "+Inf",
    ] {
        let labels = [("type", "rtt_total"), ("to", "bot-01"), ("le", bound)];
        assert!(metric(&bots[0], "rtt_bucket", &labels).is_some(), "{bound}");
    }
    // Counters exist before the first event.
    assert_eq!(probes(&bots[0], "bot-02", "identity"), Some(0.0));
    assert!(probes(&bots[0], "bot-02", "success") >= Some(1.0));
}

/// Whether the other side has closed the connection. A timeout does not count.
fn closed(stream: &mut TcpStream) -> bool {
    match stream.read(&mut [0; 1]) {
        Ok(read) => read == 0,
        Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
    }
}

#[test]
fn slow_and_greedy_clients_are_limited_and_the_bot_recovers_from_them() {
    let _turn = beside_others();
    let bots = mesh(3);
    // The connections send nothing, never finish their headers, or never read the response.
    let request =
        format!("GET /metrics HTTP/1.1\r\nHost: bot\r\nAuthorization: Bearer {TOKEN}\r\n\r\n");
    let mut greedy = Vec::new();
    for kind in 0..300 {
        let Ok(mut stream) = TcpStream::connect(bots[0].api()) else { continue };
        stream.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
        let _ = match kind % 3 {
            0 => Ok(()),
            1 => stream.write_all(b"GET /api/v1/samples HTTP/1.1\r\nHost: bot\r\nX-Slow: "),
            _ => stream.write_all(request.repeat(200).as_bytes()),
        };
        greedy.push(stream);
    }
    // The bot closes the connections above the limit per address.
    let is_limited = || {
        greedy.retain_mut(|stream| !closed(stream));
        greedy.len() <= 128
    };
    // Sooner than the time limit for headers, which would close them too.
    eventually!(secs(15), is_limited, "{} are open", greedy.len());
    greedy.truncate(100);
    // It first renders thousands of pages for the greedy clients, which delays other clients.
    let successes = || probes(&bots[0], "bot-01", "success");
    let mut before = None;
    let has_recovered = || {
        before = successes();
        before.is_some() && bots[0].lists_count(2)
    };
    eventually!(secs(30), has_recovered, "the bot does not answer");
    let before = before.unwrap();
    eventually!(secs(10), || successes() >= Some(before + 2.0), "it goes on measuring");
    let long = format!("X-Long: {}\r\n", "a".repeat(100_000));
    assert!(get_with(bots[0].api(), "/livez", &long).map_or(true, |answer| answer.status == 431));
    assert_eq!(bots[0].nodes().map(|known| known.len()), Some(2));
}

#[test]
fn a_name_without_addresses_is_a_target_that_does_not_admit() {
    let _turn = beside_others();
    let plan = Plan { seeds: vec!["dns:no.invalid:80".to_owned()], ..plans(1).remove(0) };
    let bot = plan.start();
    let failing = || metric(&bot, "canary_mesh_targets_failing", &[]) == Some(1.0);
    eventually!(secs(20), failing);
    bot.wait_for_log(secs(20), "no.invalid");
}

#[test]
fn no_token_is_in_a_log_whatever_is_logged() {
    let _turn = beside_others();
    let flags = ["--mesh-token", "of-the-mesh-and-nobodys", "--debug-grpc", "--log-level", "trace"];
    let mut bots = mesh_of(&plans_with(2, &flags));
    assert_eq!(get(bots[0].api(), "/api/v1/samples").unwrap().status, 200);
    for bot in &mut bots {
        let log = bot.log();
        assert!(log.contains("frame=Headers"), "the libraries log nothing: {log}");
        assert!(!log.contains(TOKEN) && !log.contains("of-the-mesh-and-nobodys"), "{log}");
    }
}
