//! Compares the output of commands with reviewed text. A server answers with reviewed responses of
//! the API.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;

use serde_json::{Map, Value, json};

use crate::support::{assert_exit, assert_golden, bot_command, stderr, stdout};

/// Returns a response that the API tests have reviewed.
fn reviewed(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../api/tests/golden");
    std::fs::read_to_string(folder.join(name)).unwrap()
}

/// The summary of an incident, which is also in the response of `/api/v2/incidents` below.
const SENTENCE: &str = "goose has been unreachable for all 2 others since 22:13:05 UTC (connection refused): the bot is down, the host is up.";
const INCIDENTS: &str = r#"{ "incidents": [{
    "id": "42db1d5849efdf34", "kind": "bot_down", "severity": "critical", "confidence": "high", "state": "open",
    "since": "2023-11-14T22:13:05.750Z", "opened_at": "2023-11-14T22:13:12.000Z", "closed_at": null, "reopened": 0,
    "culprit": { "type": "node", "node": "goose" },
    "pairs": { "sources": ["owl", "duck"], "targets": ["goose"], "both_ways": false, "explained": 2, "contradicting": 0 },
    "evidence": ["2 of 2 pairs are bad", "how they fail: 2 refused", "no results arrive from it; the mesh considers it dead"],
    "summary": "goose has been unreachable for all 2 others since 22:13:05 UTC (connection refused): the bot is down, the host is up."
}] }"#;

const EVENTS: &str = r#"{ "events": [
    { "sequence": 1, "at": "2023-11-14T22:13:00.000Z", "kind": "node_joined", "node": "goose", "failure": null, "incident": null, "text": null },
    { "sequence": 2, "at": "2023-11-14T22:13:05.750Z", "kind": "path_failed", "node": "goose", "failure": "refused", "incident": null, "text": "an attempt of this bot failed" },
    { "sequence": 3, "at": "2023-11-14T22:13:06.000Z", "kind": "mark", "node": null, "failure": null, "incident": null, "text": "kernel 6.12 on \u202erack 7" },
    { "sequence": 4, "at": "2023-11-14T22:13:02.000Z", "kind": "mark", "node": "duck", "failure": null, "incident": null, "text": "set at another bot" }
], "next_after": 4 }"#;

/// The verdict about a time without a record.
const UNRECORDED: &str = r#"{ "verdict": "There is no record of this time.", "healthy": false, "as_of": "2023-11-14T21:00:00.000Z",
    "node": "owl", "nodes": { "known": 0, "visible": 0 }, "pairs": { "ok": 0, "failed": 0, "unknown": 0 },
    "incidents": { "critical": 0, "warning": 0 }, "green": false, "isolated": false, "left": [],
    "coverage": { "expected_nodes": 0, "expected_pairs": 0, "measured_pairs": 0, "not_measured": { "no_record": 0 },
        "summary": "0 of 0 pairs have a record" } }"#;

/// Answers requests until the test ends. `answer` gets the method and the path, and returns the
/// status and the body.
fn serve_with(answer: fn(&str, &str) -> (u16, String)) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut lines =
                BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
            let request = lines.next().unwrap_or_default();
            lines.find(String::is_empty);
            let [method, path, _] = request.split(' ').collect::<Vec<_>>()[..] else { continue };
            let (status, body) = answer(method, path);
            let head = format!("HTTP/1.1 {status} \r\nContent-Length: {}", body.len());
            let _ = write!(stream, "{head}\r\nConnection: close\r\n\r\n{body}");
        }
    });
    url
}

fn serve() -> String {
    serve_with(|_, path| (200, of_this_release(path)))
}

fn of_this_release(path: &str) -> String {
    let verdict = reviewed("verdict.json")
        .replace("\"healthy\": true", "\"healthy\": false")
        .replace("\"severity\": null", "\"severity\": \"critical\"")
        .replace("\"critical\": 0", "\"critical\": 1")
        .replace("\"failed\": 1,\n    \"ok\": 2", "\"failed\": 2,\n    \"ok\": 1")
        .replace("1 of 12 paths is failing, and the cause isn't known yet.", SENTENCE)
        .replacen('{', r#"{ "quoted_incident": "42db1d5849efdf34","#, 1);
    // Simulates a proxy that serves the API under a subpath.
    let path = path.strip_prefix("/net/canary").unwrap_or(path);
    match path.split('?').next().unwrap() {
        "/api/v2/nodes" => reviewed("nodes.json"),
        "/api/v2/pairs" => {
            assert!(!path.contains("%E2%81"), "{path}");
            reviewed("pairs.json")
        }
        // Long names, as cloud providers assign them.
        "/api/v2/matrix" if path.ends_with("jitter") => reviewed("matrix.json")
            .replace("\"duck\"", "\"ip-10-0-1-34.eu-central-1.compute.internal\"")
            .replace("\"goose\"", "\"ip-10-0-2-34.eu-central-1.compute.internal\"")
            .replace("\"owl\"", "\"ip-10-0-3-34.eu-central-1.compute.internal\""),
        "/api/v2/matrix" if path.contains("at=") => reviewed("matrix-past.json"),
        "/api/v2/matrix" => reviewed("matrix.json"),
        "/api/v2/verdict" if path.contains("at=") => UNRECORDED.to_owned(),
        "/api/v2/verdict" => verdict,
        "/api/v2/incidents" if path.contains("at=") => r#"{ "incidents": [] }"#.to_owned(),
        "/api/v2/incidents" => INCIDENTS.to_owned(),
        "/api/v2/events" => EVENTS.to_owned(),
        "/api/v2/history" => reviewed("history.json"),
        "/api/v2/route" => reviewed("route.json"),
        "/api/v2/checks" => reviewed("checks.json"),
        "/api/v2/pulse" => pulse().to_string(),
        "/api/v2/silences" => r#"{ "silences": [], "ignored_by": [] }"#.to_owned(),
        "/livez" => "ok\n".to_owned(),
        other => panic!("{other} is asked"),
    }
}

/// The pulse of a bot in a pod. Only the last break belongs into `status`.
fn pulse() -> Value {
    let breaks = [
        ("cut", "21:00", "An old cut."),
        ("process_paused", "22:10", "A pause."),
        ("stalled", "22:11", "The first break of duck."),
        ("stalled", "22:12", "The second break of duck."),
    ];
    let breaks = breaks.map(|(kind, at, summary)| {
        json!({ "kind": kind, "at": format!("2023-11-14T{at}:00Z"), "length_seconds": 1,
            "location": { "scope": "node", "nodes": ["duck"] }, "summary": summary })
    });
    json!({ "is_beating": true, "summary": "owl holds connections to duck.", "idle_tests": [],
        "counters_problem": "They are hidden.", "watched_nodes": 2, "breaks": breaks, "facts": [] })
}

#[test]
fn status_names_repeated_breaks_as_the_page_does_and_only_once() {
    let url = serve_with(|_, path| {
        let kind = r#""group_lossy", "subkind": "short_breaks", "headline": "Short breaks""#;
        let body = of_this_release(path).replace("\"bot_down\"", kind);
        let parts = r#""parts": { "breaks": ["2023-11-14T22:12:00Z"] }, "evidence": ["The second break of duck","#;
        (200, body.replace(r#""evidence": ["2 of 2 pairs are bad","#, parts))
    });
    let text = stdout(&bot_command().args(["status", "--server", &url]).output().unwrap());
    assert!(text.contains("critical: Short breaks (short_breaks, high"), "{text}");
    assert_eq!(text.matches("break of duck").count(), 1, "{text}");
}

#[test]
fn a_report_begins_with_its_conclusion() {
    fn answer(path: &str, change: &dyn Fn(&mut Map<String, Value>)) -> (u16, String) {
        if !path.starts_with("/api/v2/report") {
            return (200, of_this_release(path));
        }
        let mut report: Map<_, _> = serde_json::from_str(&reviewed("report.json")).unwrap();
        report["pairs"] = json!(2);
        change(&mut report);
        (200, format!("event: report\ndata: {}\n\n", Value::Object(report)))
    }
    let report =
        |url: String| stdout(&bot_command().args(["report", "--server", &url]).output().unwrap());
    assert_golden("screen-report.txt", &report(serve_with(|_, path| answer(path, &|_| {}))));

    let sparse = report(serve_with(|_, path| {
        answer(path, &|report| {
            report.remove("worst_pair");
            report["availability_ratio"] = json!(1.0);
            report["measured_ratio"] = json!(0.0004);
        })
    }));
    assert!(sparse.starts_with("The network ") && !sparse.contains("worst path"), "{sparse}");
    let share = "100% of the measured time. There's data for 0.04% of the period.\n";
    assert!(sparse.contains(share), "{sparse}");
}

#[test]
fn incidents_lists_open_ones_first_and_then_the_newest() {
    let url = serve_with(|_, path| {
        assert!(path.ends_with("from=-24h"), "{path}");
        let mut answer: Value = serde_json::from_str(INCIDENTS).unwrap();
        let mut open = answer["incidents"][0].take();
        open["headline"] = json!("The bot on goose is down");
        let closed = |id: &str, minute: u8| {
            let mut incident = open.clone();
            incident["id"] = json!(id);
            incident["headline"] = json!("\u{202e}duck was unreachable");
            incident["since"] = json!(format!("2023-11-14T22:{minute}:00.000Z"));
            incident["closed_at"] = json!(format!("2023-11-14T22:{minute}:53.000Z"));
            incident
        };
        let older = closed("00000000000000aa", 10);
        let mut newer = closed("00000000000000bb", 20);
        newer["planned"] = json!("kernel update");
        (200, json!({ "incidents": [older, open, newer], "gaps": [] }).to_string())
    });

    let output = bot_command().args(["incidents", "--server", &url]).output().unwrap();

    assert_exit(&output, 0, &[]);
    assert_golden("screen-incidents.txt", &stdout(&output));
    assert_eq!(stderr(&output), "");
}

#[test]
fn incidents_says_when_there_are_none_and_keeps_that_out_of_scripts() {
    let url = serve_with(|_, _| (200, r#"{ "incidents": [], "gaps": [] }"#.to_owned()));
    for (flags, expected) in [
        (&[][..], "No incidents in the last 24 hours.\n"),
        (&["--state", "open", "--from", "-7d"], "No open incidents in this period.\n"),
        (&["--plain"], ""),
        (&["--json"], "[]\n"),
    ] {
        let arguments = ["incidents", "--server", &url];
        assert_eq!(stdout(&bot_command().args(arguments).args(flags).output().unwrap()), expected);
    }
}

/// Changes every object in a response.
fn edit(value: &mut Value, change: &dyn Fn(&mut Map<String, Value>)) {
    match value {
        Value::Object(object) => {
            object.values_mut().for_each(|value| edit(value, change));
            change(object);
        }
        Value::Array(values) => values.iter_mut().for_each(|value| edit(value, change)),
        _ => {}
    }
}

#[test]
fn a_missing_field_is_named_and_not_shown_as_zero() {
    let url = serve_with(|_, path| (200, of_this_release(path).replace("\"failed\":", "\"bad\":")));
    let output = bot_command().args(["status", "--server", &url]).output().unwrap();
    assert_exit(&output, 1, &["missing field `failed`", "query another one with --server"]);
    assert_eq!(stdout(&output), "");
}

#[test]
fn new_fields_and_words_of_a_newer_bot_break_no_command_and_are_passed_on() {
    let url = serve_with(|_, path| {
        let mut body = serde_json::from_str(&of_this_release(path)).unwrap();
        edit(&mut body, &|object| {
            let words = ["kind", "type", "state", "failure", "severity", "cause", "end"];
            for (_, word) in object.iter_mut().filter(|(key, _)| words.contains(&key.as_str())) {
                *word = "new_word".into();
            }
            if !object.is_empty() && object.values().any(|value| !value.is_number()) {
                object.insert("new_field".to_owned(), "1".into());
            }
        });
        (200, body.to_string())
    });
    let commands =
        "status,nodes,pairs,matrix,checks,events,top --once,history duck goose,route owl duck";
    for command in commands.split(',') {
        let run = |form: &[&str]| {
            let mut program = bot_command();
            let output = program
                .args(command.split(' '))
                .args(form)
                .args(["--server", &url])
                .output()
                .unwrap();
            assert_eq!(stderr(&output), "", "{command}");
            stdout(&output)
        };
        assert!(!run(&[]).is_empty() && run(&["--json"]).contains("new_field"), "{command}");
    }
}

/// The responses of a bot that has findings, but no incident.
fn without_incident(path: &str, is_green: bool, failed_checks: u32) -> (u16, String) {
    if path.starts_with("/api/v2/incidents") {
        let incidents: Value = serde_json::from_str(&reviewed("incidents.json")).unwrap();
        return (200, json!({ "incidents": [], "waiting": incidents["waiting"] }).to_string());
    }
    let mut verdict: Value = serde_json::from_str(&reviewed("verdict.json")).unwrap();
    verdict["green"] = is_green.into();
    verdict["checks"] = json!({ "ok": 0, "failed": failed_checks, "not_measured": 0 });
    (200, verdict.to_string())
}

#[test]
fn status_says_why_there_is_no_incident_yet_unless_all_is_well() {
    let pairs_fail = serve_with(|_, path| without_incident(path, false, 0));
    let check_fails = serve_with(|_, path| without_incident(path, true, 1));
    let all_is_well = serve_with(|_, path| without_incident(path, true, 0));
    for (url, is_said) in [(pairs_fail, true), (check_fails, true), (all_is_well, false)] {
        let text = stdout(&bot_command().args(["status", "--server", &url]).output().unwrap());
        assert!(text.ends_with("incidents  none\n"), "{text}");
        assert_eq!(text.contains("waiting    A possible target_unanswered"), is_said, "{text}");
    }
}

#[test]
fn commands_print_the_reviewed_text() {
    let url = serve();
    for (name, arguments, code) in [
        ("status", &["status"][..], 3),
        ("status-json", &["status", "--json"], 3),
        ("status-unrecorded", &["status", "--at", "21:00"], 5),
        ("pulse", &["pulse"], 0),
        ("nodes", &["nodes"], 0),
        ("nodes-plain", &["nodes", "--plain"], 0),
        ("pairs", &["pairs"], 0),
        ("pairs-plain", &["pairs", "--plain"], 0),
        ("matrix", &["matrix"], 0),
        ("matrix-past", &["matrix", "--at", "22:04:10"], 0),
        ("events", &["events"], 0),
        ("events-plain", &["events", "--plain"], 0),
        ("history", &["history", "duck", "goose"], 3),
        ("route", &["route", "owl", "duck"], 3),
        ("top", &["top", "--once"], 0),
        ("top-past", &["top", "--at", "yesterday", "21:00"], 0),
        ("check", &["check"], 0),
        ("check-json", &["check", "--json"], 0),
        ("top-json", &["top", "--json"], 0),
    ] {
        let output = bot_command().args(arguments).args(["--server", &url]).output().unwrap();
        let text = stdout(&output).replace(&url, "http://owl:8080");
        assert_eq!(output.status.code(), Some(code), "{name}: {text}{}", stderr(&output));
        // The output must have no control sequences and no invisible characters.
        assert!(!text.contains(['\x1b', '\u{202e}']), "{name}: {text:?}");
        assert_golden(&format!("screen-{name}.txt"), &text);
    }
}

#[test]
fn a_server_url_may_have_a_path_and_no_scheme() {
    let url = serve();
    let host = url.trim_start_matches("http://");
    for server in [
        format!("{url}/net/canary"),
        format!("{url}/net/canary/"),
        format!("{host}/net/canary"),
        host.to_owned(),
    ] {
        let mut command = bot_command();
        let output = command.args(["status", "--server", &server]).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.starts_with(SENTENCE), "{server}: {text}");
    }
}

/// A name that is copied from a web page can have invisible characters around it.
#[test]
fn a_node_is_found_by_a_name_with_invisible_signs() {
    let url = serve();
    let mut command = bot_command();
    command.args(["pairs", "--server", &url, "--source", " \u{2068}duck\u{2069}", "--plain"]);
    let output = command.output().unwrap();
    let asked = String::from_utf8(output.stdout).unwrap();
    assert!(asked.starts_with("duck\t"), "{asked}{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn every_column_of_a_matrix_has_a_name_of_its_own() {
    let url = serve();
    for command in [&["matrix"][..], &["top", "--once"]] {
        let mut program = bot_command();
        let output = program.args(command).args(["--metric", "jitter", "--server", &url]).output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        let head = text.lines().find(|line| line.starts_with("from \\ to")).unwrap();
        for own in ["1-34", "2-34", "3-34"] {
            assert_eq!(head.matches(own).count(), 1, "{own}: {text}");
        }
        assert!(text.contains("\nip-10-0-1-34.eu-central-1.compute.internal "), "{text}");
    }
}
