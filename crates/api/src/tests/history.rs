//! The past: a pair, the matrix of a minute, incidents and events of a period.

use canary_history::{
    Change, Latency, Minute, Nodes, Record as Past, Row as PastRow, Sample, Seconds, StoredEvent,
};
use canary_insight::Id;

use super::*;

/// The time of the answering bot: 2023-11-14 22:13:20 UTC.
const NOW: Wall = Wall::from_unix_millis(1_700_000_000_000);

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

pub(super) fn ago(seconds: u64) -> Wall {
    NOW.back(Duration::from_secs(seconds))
}

fn sample(failures: u16, failure: Option<Failure>) -> Sample {
    let code = |micros| LatencyCode::encode(Duration::from_micros(micros));
    let latency = Some(Latency { median: code(400), worst: code(900) });
    Sample { attempts: 20, failures, latency, failure, ..Sample::default() }
}

/// An incident with all the fields that every release stores. `fields` replace the defaults.
pub(super) fn stored_incident(fields: Value) -> Value {
    let mut incident = serde_json::json!({
        "id": "00000000000000aa", "kind": "path_failing", "subkind": null, "severity": "warning",
        "confidence": "high", "state": "closed", "since": "2023-11-14T22:03:30.000Z",
        "opened_at": "2023-11-14T22:03:40.000Z", "closed_at": "2023-11-14T22:05:10.000Z",
        "culprit": { "type": "path", "source": "duck", "target": "goose", "both_ways": false },
        "pairs": { "sources": ["duck"], "targets": ["goose"], "both_ways": false, "explained": 1, "contradicting": 0 },
        "evidence": ["1 of 1 pairs is bad"], "summary": "duck did not reach goose.", "advice": "", "reopened": 0,
    });
    incident.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    incident
}

/// The record of an event with these fields.
pub(super) fn stored(at: Wall, mut event: Value) -> Past {
    event["at"] = canary_queries::json::time(at).into();
    Past::Event(StoredEvent { at, text: event.to_string() })
}

/// An API whose records begin 40 minutes ago. The duck did not reach the goose from 22:03:30 to
/// 22:05:10, and the row of the goose has a gap of five minutes.
pub(super) fn api() -> Api {
    let api = Api::new();
    let incident = stored_incident(serde_json::json!({}));
    let event = |at: Wall, kind: &str, text: Option<&str>| {
        let incident = text.is_none().then_some(&incident);
        let event = serde_json::json!({
            "sequence": at.unix_millis(), "kind": kind,
            "text": text, "incident": incident,
        });
        stored(at, event)
    };
    let all = ["duck", "goose", "owl"];
    let nodes = all.map(|node| (name(node), Status::Alive)).to_vec();
    let mut records = vec![Past::Nodes(Nodes { at: ago(2_400), nodes })];
    let last = Minute::of(NOW);
    for minute in (0..40).rev().map(|ago| last.plus(-ago)) {
        if minute.0.is_multiple_of(10) {
            let nodes = all.map(|node| (name(node), Status::Alive)).to_vec();
            records.push(Past::Nodes(Nodes { at: minute.start(), nodes }));
        }
        for source in all {
            if source == "goose" && (8..13).contains(&(last.0 - minute.0)) {
                continue;
            }
            let targets = all.into_iter().filter(|target| *target != source);
            let of_pair = |target: &str| match (source, target, last.0 - minute.0) {
                ("duck", "goose", 10) => sample(10, Some(Failure::Timeout)),
                ("duck", "goose", 9) => sample(20, Some(Failure::Timeout)),
                ("duck", "goose", 8) => sample(3, None),
                _ => sample(0, None),
            };
            let samples = targets.map(|target| (name(target), of_pair(target))).collect();
            records.push(Past::Row(PastRow { source: name(source), minute, samples }));
        }
    }
    for (seconds, failure) in [(590, Some(Failure::Timeout)), (490, None)] {
        let (source, target) = (name("duck"), name("goose"));
        records.push(Past::Change(Change {
            at: ago(seconds),
            source,
            target,
            failure,
            is_accepted: false,
            failed_before: false,
        }));
    }
    records.push(event(ago(580), "incident_opened", None));
    records.push(event(ago(700), "mark", Some("deploy 118")));
    *api.mesh.past.lock().unwrap() = records;
    api
}

#[tokio::test]
async fn answers_about_the_past_have_the_reviewed_shape() {
    let api = api();
    for (name, path) in [
        ("history.json", "/api/v2/history?source=duck&target=goose&from=22:00&to=22:08&step=2m"),
        ("matrix-past.json", "/api/v2/matrix?at=22:04:10"),
        ("report.json", "/api/v2/report?source=zone=east&target=goose&from=21:30&to=22:10"),
        ("verdict-past.json", "/api/v2/verdict?at=22:04:10"),
    ] {
        golden(name, &api.get(path).await);
    }
    let answer = |path: &'static str| async {
        let history = api.get(path).await;
        history["answer"].as_str().unwrap().to_owned()
    };
    let healthy = answer("/api/v2/history?source=duck&target=owl&from=-20m").await;
    let acquitted = "Not the network, as far as the probes can tell. They tested new TCP \
        connections to port 8081. They don't cover interruptions under 5 s, other ports or \
        throughput.";
    assert_eq!(healthy, acquitted);
    // Without a begin, the request is not about the time before the first record.
    let new = answer("/api/v2/history?source=duck&target=owl").await;
    assert_eq!(new, format!("{acquitted} The data starts at 21:34."));
    let early = answer("/api/v2/history?source=duck&target=owl&from=21:30&to=21:40").await;
    assert!(early.starts_with("Unknown: there's no data from duck between 21:30 and"), "{early}");
}

#[tokio::test]
async fn the_baseline_is_that_from_before_the_period() {
    let api = Api::new();
    let last = Minute::of(NOW);
    // The duck reached the owl in 0.4 ms, and needs 80 ms since half an hour.
    let row = |ago: i64| {
        let code = |micros| LatencyCode::encode(Duration::from_micros(micros));
        let median = code(if ago < 30 { 80_000 } else { 400 });
        let latency = Some(Latency { median, worst: median });
        let sample = Sample { attempts: 20, latency, ..Sample::default() };
        let samples = vec![(name("owl"), sample)];
        Past::Row(PastRow { source: name("duck"), minute: last.plus(-ago), samples })
    };
    *api.mesh.past.lock().unwrap() = (0..90).rev().map(row).collect();
    for (period, cause) in [("from=-45m&to=-35m", "not_network"), ("from=-20m", "network")] {
        let path = format!("/api/v2/history?source=duck&target=owl&{period}");
        let history = api.get(&path).await;
        let baseline = history["usual_seconds"].as_f64().unwrap();
        assert!((baseline - 0.0004).abs() < 0.00001, "{period}: {baseline}");
        assert_eq!(history["cause"], cause, "{period}: {}", history["answer"]);
    }
}

#[tokio::test]
async fn a_period_selects_incidents_and_events() {
    let api = api();
    for (query, count) in
        [("at=22:04", 1), ("at=22:06", 0), ("from=22:05&to=22:10", 1), ("to=22:01", 0)]
    {
        let found = api.get(&format!("/api/v2/incidents?{query}")).await;
        assert_eq!(found["incidents"].as_array().unwrap().len(), count, "{query}: {found:#}");
    }
    // The records of this bot begin at 21:34.
    let found = api.get("/api/v2/incidents?from=21:20").await;
    let gap =
        serde_json::json!({ "from": "2023-11-14T21:20:00.000Z", "to": "2023-11-14T21:34:00.000Z" });
    assert_eq!(found["gaps"], serde_json::json!([gap]));
    let events = api.get("/api/v2/events?from=-15m").await;
    let kinds: Vec<_> =
        events["events"].as_array().unwrap().iter().map(|event| event["kind"].clone()).collect();
    assert_eq!(kinds, ["mark", "incident_opened"]);
}

#[tokio::test]
async fn without_a_record_of_incidents_no_earlier_time_is_green() {
    let api = api();
    let count = |found: &Value, key: &str| found[key].as_array().unwrap().len();
    for (replaced, incidents, gaps) in
        [(&[][..], 1, 0), (&["owl"][..], 1, 0), (&["owl", "duck", NAMES[3]][..], 0, 1)]
    {
        *api.mesh.replaced.lock().unwrap() = replaced.to_vec();
        let found = api.get("/api/v2/incidents?at=22:04&state=open").await;
        assert_eq!(
            count(&api.get("/api/v2/incidents?at=22:04&state=closed").await, "incidents"),
            0
        );
        for ignored in ["from=22:00", "to=22:05"] {
            api.refuses(&format!("/api/v2/incidents?at=22:04&{ignored}"), 400, "leave out").await;
        }
        assert_eq!((count(&found, "incidents"), count(&found, "gaps")), (incidents, gaps));
        let verdict = api.get("/api/v2/verdict?at=21:40").await;
        assert_eq!(verdict["green"], gaps == 0, "{verdict:#}");
        let sentence = verdict["verdict"].as_str().unwrap();
        assert_eq!(sentence.contains("weren't recorded"), gaps > 0, "{sentence}");
    }
}

#[tokio::test]
async fn an_incident_that_a_run_did_not_close_ends_with_that_run() {
    let api = api();
    (1..30).for_each(|second| api.mesh.show(snapshot(second, REFUSED)));
    let open = api.get("/api/v2/incidents?state=open").await;
    let again = &open["incidents"][0]["id"];
    assert!(again.is_string(), "{open:#}");
    // The first run of the owl ends at 21:50, and the next one begins ten minutes later.
    let mut records = std::mem::take(&mut *api.mesh.past.lock().unwrap());
    let stopped = Minute::of(ago(1_400))..Minute::of(ago(800));
    records.retain(|record| match record {
        Past::Row(row) => row.source != name("owl") || !stopped.contains(&row.minute),
        Past::Event(_) => false,
        _ => true,
    });
    let started = [ago(2_400), ago(800)].map(|at| at.unix_millis() * 1_000);
    let incident = stored_incident(serde_json::json!({
        "id": again, "kind": "bot_down", "severity": "critical", "since": "2023-11-14T21:44:50.000Z",
        "opened_at": "2023-11-14T21:45:00.000Z", "closed_at": null, "summary": "heron was down.",
        "state": "open", "culprit": { "type": "node", "node": "heron" },
        "pairs": { "sources": [], "targets": [], "both_ways": false, "explained": 0, "contradicting": 0 },
    }));
    let events = [
        serde_json::json!({ "sequence": started[0], "kind": "incident_opened", "incident": incident }),
        serde_json::json!({ "sequence": started[1], "kind": "node_joined", "node": "duck" }),
    ];
    for (at, event) in [ago(1_700), ago(800)].into_iter().zip(events) {
        records.push(stored(at, event));
    }
    *api.mesh.past.lock().unwrap() = records;
    for (query, count) in
        [("at=21:47", 1), ("from=21:52&to=21:58", 0), ("at=22:05", 0), ("from=21:40&to=22:05", 1)]
    {
        let found = api.get(&format!("/api/v2/incidents?{query}")).await;
        assert_eq!(found["incidents"].as_array().unwrap().len(), count, "{query}: {found:#}");
    }
}

#[tokio::test]
async fn a_node_whose_bot_was_stopped_is_the_reason_for_a_gap() {
    let api = api();
    let mut records = std::mem::take(&mut *api.mesh.past.lock().unwrap());
    for record in &mut records {
        if let Past::Row(row) = record
            && (15..20).contains(&(Minute::of(NOW).0 - row.minute.0))
        {
            row.samples.retain(|(target, _)| *target != name("owl"));
        }
    }
    let stopped = Minute::of(NOW).plus(-20).start();
    let event = serde_json::json!({ "sequence": 1, "kind": "node_left", "node": "owl" });
    records.push(stored(stopped, event));
    *api.mesh.past.lock().unwrap() = records;
    let history = api.get("/api/v2/history?source=duck&target=owl&from=-30m").await;
    assert_eq!(
        history["answer"],
        "Unknown: duck didn't probe owl between 21:54 and 21:59, because the bot on owl was \
         stopped at 21:53:00."
    );
}

#[tokio::test]
async fn a_stored_incident_is_sent_whole_also_with_the_words_of_a_newer_release() {
    let api = api();
    let newer =
        serde_json::json!({ "kind": "flood", "culprit": { "type": "river", "name": "Elbe" } });
    for incident in [serde_json::json!({}), newer].map(stored_incident) {
        let event =
            serde_json::json!({ "sequence": 1, "kind": "incident_closed", "incident": incident });
        *api.mesh.past.lock().unwrap() = vec![stored(ago(300), event)];
        let sent = &api.get("/api/v2/events?from=-1h").await["events"][0]["incident"];
        for (key, value) in incident.as_object().unwrap() {
            assert_eq!(sent.get(key), Some(value), "{key}");
        }
    }
}

#[tokio::test]
async fn a_stored_incident_gets_a_headline_in_the_right_tense() {
    use serde_json::json;
    let api = api();
    let node = json!({ "type": "node", "node": "{is}" });
    let group = |label: Option<&str>, is_rest| json!({ "label": label, "is_rest": is_rest, "nodes": ["a", "b", "c", "d"] });
    let groups = |from| json!({ "type": "groups", "from": from, "to": group(Some("zone=fra"), false), "both_ways": true });
    let nodes = json!({ "type": "nodes", "group": group(None, false) });
    let shared = |label: Option<&str>| {
        let all = group(label, label.is_none());
        json!({ "type": "groups", "from": all, "to": all, "both_ways": true })
    };
    for (fields, headline) in [
        (json!({}), "duck couldn't connect to goose"),
        (json!({ "closed_at": null }), "duck can't connect to goose"),
        (
            json!({ "subkind": "some_connections_fail" }),
            "Some connections from duck to goose were failing",
        ),
        (
            json!({ "kind": "group_lossy", "summary": "about 10 % of the packets from zone=a (4 nodes) to zone=b (2 nodes) have been lost since 22:03:30 UTC: look." }),
            "About 10 % of the packets from zone a to zone b were lost",
        ),
        (
            json!({ "kind": "outbound_broken", "subkind": "host_exhausted", "culprit": node }),
            "{is} was short of file descriptors, ports or other resources",
        ),
        (
            json!({ "kind": "names_not_resolved", "culprit": shared(None) }),
            "DNS lookups for connections on all paths were failing",
        ),
        (json!({ "subkind": "newer" }), "duck couldn't connect to goose"),
        (json!({ "kind": "newer" }), "duck did not reach goose."),
        (json!({ "kind": "bot_down", "culprit": node }), "The bot on {is} was down"),
        (
            json!({ "kind": "clock_wrong", "culprit": nodes }),
            "The clock on a, b, c and 1 more was wrong",
        ),
        (
            json!({ "culprit": groups(group(None, true)) }),
            "The other 4 nodes and zone fra couldn't reach each other",
        ),
        (
            json!({ "kind": "group_slow", "culprit": groups(group(Some("zone=1"), false)) }),
            "Connections between zone 1 and zone fra were slow",
        ),
        (
            json!({ "kind": "group_lossy", "culprit": shared(None) }),
            "Packets on all paths were being lost",
        ),
        (
            json!({ "kind": "partition", "culprit": shared(Some("zone=*")) }),
            "Connections between all zones were failing",
        ),
        (
            json!({ "kind": "group_slow", "culprit": shared(Some("zone=*")) }),
            "Connections between all zones were slow",
        ),
    ] {
        let event = json!({ "sequence": 1, "kind": "incident_changed", "incident": stored_incident(fields) });
        *api.mesh.past.lock().unwrap() = vec![stored(ago(300), event)];
        let events = api.get("/api/v2/events?from=-1h").await;
        assert_eq!(events["events"][0]["incident"]["headline"], headline);
    }
}

#[tokio::test]
async fn pages_of_recorded_events_have_each_event_once() {
    let api = api();
    // The mark of another bot arrived last, and is older than the other events.
    let event = |sequence: u64, at: Wall| {
        let event = serde_json::json!({ "sequence": sequence, "kind": "mark", "text": "deploy" });
        stored(at, event)
    };
    let events = [event(1, ago(300)), event(2, ago(200)), event(3, ago(400))];
    *api.mesh.past.lock().unwrap() = events.to_vec();
    let (mut pages, mut after) = (Vec::new(), 0);
    loop {
        let path = format!("/api/v2/events?from=-1h&limit=2&after={after}");
        let page = api.get(&path).await;
        let events = page["events"].as_array().unwrap().iter();
        let page_of: Vec<_> = events.map(|event| event["sequence"].as_u64().unwrap()).collect();
        if page_of.is_empty() {
            break;
        }
        pages.push(page_of);
        after = page["next_after"].as_u64().unwrap();
    }
    assert_eq!(pages, [vec![1, 2], vec![3]]);
    let all = api.get("/api/v2/events?from=-1h").await;
    assert_eq!(all["events"][0]["sequence"], 3, "the oldest comes first: {all:#}");
}

#[tokio::test]
async fn the_packed_matrix_of_the_past_is_the_same_as_the_other_form() {
    let api = api();
    let json = api.get("/api/v2/matrix?at=22:04:10").await;
    let packed = api.packed("/api/v2/matrix?at=22:04:10").await;
    let length = u32::from_le_bytes(packed[4..8].try_into().unwrap()) as usize;
    let head: Value = serde_json::from_slice(&packed[8..8 + length]).unwrap();
    assert_eq!(head["nodes"], json["nodes"]);
    // The duck comes first: itself, the goose that times out, the owl.
    let row = &packed[8 + length..];
    assert_eq!(row[..7], [0, 0, 0, 0, 0x40, 2 + Failure::Timeout.code(), 1]);
    assert_eq!(row.len(), 3 * (4 + 3 * 3));
}

#[tokio::test]
async fn a_wrong_request_about_the_past_is_refused_with_the_remedy() {
    let api = api();
    for (path, status, words) in [
        ("matrix?at=soon", 400, "yesterday 10:42"),
        ("matrix?at=2030-01-01", 400, "in the future"),
        ("matrix?at=-1h&metric=jitter", 400, "choose total or loss"),
        ("history?source=duck&target=duck", 400, "does not measure itself"),
        ("history?source=duck&target=nobody&from=-1h", 404, "/api/v2/nodes lists them"),
        ("history?source=duck&target=owl&from=-5m&to=-1h", 400, "starts at"),
        // It is 23:13 in Berlin.
        ("history?source=duck&target=owl&from=22:50&to=23:10", 400, "as in 22:50+01:00"),
        ("events?from=22:50", 400, "yesterday 22:50"),
        ("history?source=duck&target=owl&from=-90d", 400, "31 days"),
        ("history?source=duck&target=owl&from=22:05&to=22:00", 400, "swap the two"),
        ("report?source=zone=north", 404, "no node or check had the label"),
        ("report?source=duck&target=duck", 400, "same node"),
        ("report?month=yesterday", 400, "is not a valid month"),
        ("report?month=2023-11&to=now", 400, "either a month"),
        ("history?source=duck&target=owl&step=x", 400, "1m, 15m or 1h"),
    ] {
        api.refuses(&format!("/api/v2/{path}"), status, words).await;
    }
}

#[test]
fn incidents_that_were_open_when_the_last_run_ended_are_known_to_the_next_one() {
    let event = |started: u64, number: u64, id: &str, closed: Option<&str>| {
        let incident = stored_incident(serde_json::json!({ "id": id, "closed_at": closed }));
        let at = ago(1_000 - started - number);
        let sequence = (1_700_000_000_000 + started * 1_000) * 1_000 + number;
        let event = serde_json::json!({ "sequence": sequence, "kind": "incident_changed", "incident": incident });
        stored(at, event)
    };
    let over = Some("2023-11-14T22:05:10.000Z");
    let mut records = vec![
        event(0, 0, "00000000000000aa", None),
        event(60, 0, "00000000000000bb", None),
        event(60, 1, "ff000000000000cc", None),
        event(60, 2, "00000000000000bb", over),
    ];
    let since = Wall::from_unix_millis(1_699_999_410_000);
    let [of_first, of_second] = [0xaa, 0xff00_0000_0000_00cc].map(|id| (Id(id), since));
    let open = |records: &[Past]| -> Vec<_> {
        canary_queries::stored::events::open_at_end(records, NOW).into_iter().collect()
    };
    // The second run was too short to find the incident of the first one again.
    assert_eq!(open(&records), [of_first, of_second]);
    let minute = Minute::of(ago(700));
    records.push(Past::Row(PastRow { source: name("duck"), minute, samples: Vec::new() }));
    assert_eq!(open(&records), [of_second]);
}

#[tokio::test]
async fn the_rest_of_this_minute_is_not_in_the_past() {
    let verdict = api().get("/api/v2/verdict?at=2023-11-14T22:13:50Z").await;
    assert_eq!(verdict["as_of"], "2023-11-14T22:13:20.000Z");
}

#[tokio::test]
async fn a_row_cannot_make_an_earlier_matrix_large_or_green() {
    let api = Api::new();
    let row = |source: &str, targets: Vec<NodeName>| {
        let samples = targets.into_iter().map(|target| (target, sample(0, None))).collect();
        Past::Row(PastRow { source: name(source), minute: Minute::of(ago(300)), samples })
    };
    // There is no list of nodes, and the duck invents some.
    let invented = (0..5_000).map(|number| name(&format!("a{number}"))).chain([name("goose")]);
    let rows = vec![row("duck", invented.collect()), row("owl", vec![name("goose")])];
    *api.mesh.past.lock().unwrap() = rows;
    let verdict = api.get("/api/v2/verdict?at=-5m").await;
    assert_eq!(verdict["nodes"]["known"], 2 + 1_000);
    assert_eq!(verdict["pairs"]["ok"], 1_000 + 1, "both rows have the goose");

    let rows = vec![row("duck", vec![name("duck")]), row("owl", vec![name("duck")])];
    *api.mesh.past.lock().unwrap() = rows;
    let verdict = api.get("/api/v2/verdict?at=-5m").await;
    assert_eq!(verdict["green"], false, "{verdict:#}");
}

#[tokio::test]
async fn an_earlier_matrix_has_the_pairs_that_were_slower_than_its_baseline_then() {
    let api = api();
    let baseline = LatencyCode::encode(Duration::from_micros(100));
    for record in api.mesh.past.lock().unwrap().iter_mut() {
        if let Past::Row(row) = record
            && row.source == name("owl")
            && row.minute == Minute::of(ago(1_200))
        {
            row.samples[1].1.baseline = Some(baseline);
        }
    }
    let slower = serde_json::json!({
        "target": "goose", "usual_seconds": baseline.decode().as_secs_f64(),
    });
    for (at, expected) in [("-20m", vec![slower]), ("-19m", vec![])] {
        let matrix = api.get(&format!("/api/v2/matrix?at={at}")).await;
        assert_eq!(matrix["rows"][2]["slower"], Value::Array(expected), "{at}");
    }
    let packed = api.packed("/api/v2/matrix?at=-20m").await;
    assert_eq!(packed[packed.len() - 10..][..8], [2, 0, 0, 0, 1, 0, 0, 0]);
}

#[tokio::test]
async fn a_failure_has_its_kind_in_the_minute_in_which_it_ends() {
    let api = api();
    for (at, state) in [("22:03:29", "ok"), ("22:05:05", "timeout"), ("22:05:10", "ok")] {
        let matrix = api.get(&format!("/api/v2/matrix?at={at}")).await;
        assert_eq!(matrix["rows"][0]["states"][1], state, "{at}");
    }
    let history = api.get("/api/v2/history?source=duck&target=goose&from=22:05&to=22:06").await;
    assert_eq!(history["cause"], "network");
}

/// Changes the samples for which `is_chosen` is true, by source and target.
fn unmeasure(api: &Api, period: std::ops::Range<Wall>, is_chosen: fn(&str, &str) -> bool) {
    for record in api.mesh.past.lock().unwrap().iter_mut() {
        let Past::Row(row) = record else { continue };
        for (target, sample) in &mut row.samples {
            if is_chosen(row.source.as_str(), target.as_str()) {
                sample.unmeasured = Seconds::of(row.minute, &period);
            }
        }
    }
}

#[tokio::test]
async fn a_bot_that_was_stopped_for_a_part_of_a_minute_is_not_green_then() {
    let api = api();
    // From 21:50:44 to 21:51:54.
    unmeasure(&api, ago(1_356)..ago(1_286), |source, target| source == "duck" || target == "duck");
    for (at, unknown) in [("21:50:43", 0), ("21:50:44", 4), ("21:51:20", 4), ("21:51:54", 0)] {
        let verdict = api.get(&format!("/api/v2/verdict?at={at}")).await;
        assert_eq!(verdict["pairs"]["unknown"], unknown, "{at}");
        assert_eq!(verdict["green"], unknown == 0, "{at}");
    }
    let history = api.get("/api/v2/history?source=owl&target=duck&from=21:51&to=21:52").await;
    assert_eq!(history["cause"], "unknown");
    assert_eq!(history["gaps"][0]["to"], "2023-11-14T21:51:54.000Z");
}

#[tokio::test]
async fn an_incident_is_not_shown_while_its_pairs_worked_or_nothing_was_measured() {
    let api = api();
    for record in api.mesh.past.lock().unwrap().iter_mut() {
        if let Past::Event(stored) = record {
            stored.text = stored.text.replace("22:03:30.000Z", "22:02:00.000Z");
        }
    }
    // No bot ran from 22:04:20 to 22:04:40.
    unmeasure(&api, ago(540)..ago(520), |_, _| true);
    for (at, open) in [("22:02:05", 0), ("22:03:35", 1), ("22:04:30", 0), ("22:04:50", 1)] {
        let found = api.get(&format!("/api/v2/incidents?at={at}")).await;
        assert_eq!(found["incidents"].as_array().unwrap().len(), open, "{at}");
        assert_eq!(found["gaps"].as_array().unwrap().len(), usize::from(at == "22:04:30"), "{at}");
        let verdict = api.get(&format!("/api/v2/verdict?at={at}")).await;
        assert_eq!(verdict["incidents"]["warning"], open, "{at}");
    }
}

#[tokio::test]
async fn a_node_that_measured_or_was_reached_was_not_dead() {
    let api = api();
    for record in api.mesh.past.lock().unwrap().iter_mut() {
        if let Past::Nodes(list) = record {
            list.nodes[1].1 = Status::Dead;
        }
    }
    // At 22:04 the goose has no row, and only the owl reaches it.
    for at in ["21:50", "22:04"] {
        let matrix = api.get(&format!("/api/v2/matrix?at={at}")).await;
        assert_eq!(matrix["nodes"][1]["state"], "alive", "{at}");
    }
    unmeasure(&api, ago(600)..ago(500), |source, _| source == "owl");
    assert_eq!(api.get("/api/v2/matrix?at=22:04").await["nodes"][1]["state"], "dead");
}

#[tokio::test]
async fn a_low_loss_without_an_incident_prevents_the_acquittal_of_its_paths() {
    let summary = "About 0.5% of the packets are lost: look at the links and queues there.";
    let doubt = "Unknown: the probes between duck and owl show no fault, but there was an \
        incident: about 0.5% of the packets are lost: look at the links and queues there.";
    for (scope, nodes, from, is_affected) in [
        ("everywhere", &[][..], "-20m", true),
        ("node", &["owl"], "-20m", true),
        ("node", &["goose"], "-20m", false),
        ("everywhere", &[], "-4m", false),
    ] {
        let (api, [since, until]) = (api(), [ago(900), ago(600)].map(canary_queries::json::time));
        let note = serde_json::json!({ "pulse": {
            "kind": "loss", "location": { "scope": scope, "nodes": nodes },
            "since": since, "until": until, "summary": summary,
        } });
        api.mesh.past.lock().unwrap().push(stored(ago(600), note));
        let past = api.get(&format!("/api/v2/history?source=duck&target=owl&from={from}")).await;
        let answer = past["answer"].as_str().unwrap();
        let is_acquitted = answer.starts_with("Not the network");
        assert_eq!((answer == doubt, is_acquitted), (is_affected, !is_affected), "{answer}");
    }
}

#[tokio::test]
async fn a_new_route_is_one_notice_of_its_pairs_in_history_and_report() {
    let summary = "The round trip between duck and owl has been about 200 ms instead of 170 ms.";
    let api = api();
    // A second bot has started later, and has recorded the same change.
    for (since, until) in [(900, 600), (700, 300)] {
        let note = serde_json::json!({ "pulse": {
            "kind": "latency", "since": canary_queries::json::time(ago(since)), "until": canary_queries::json::time(ago(until)),
            "location": { "scope": "sides", "nodes": ["duck"], "other_nodes": ["owl"] }, "summary": summary,
        } });
        api.mesh.past.lock().unwrap().push(stored(ago(until), note));
    }
    let report = api.get("/api/v2/report?source=owl&target=duck&from=-20m").await;
    let [notice] = &report["notices"].as_array().unwrap()[..] else { panic!("{report}") };
    assert_eq!(
        [&notice["since"], &notice["until"]],
        [900, 300].map(|at| canary_queries::json::time(ago(at))).each_ref()
    );
    let other = api.get("/api/v2/report?source=goose&target=duck&from=-20m").await;
    assert_eq!(other["notices"], serde_json::json!([]));

    let past = api.get("/api/v2/history?source=duck&target=owl&from=-20m").await;
    let answer = past["answer"].as_str().unwrap();
    assert_eq!(answer.matches("200 ms instead of 170 ms").count(), 1, "{answer}");
    assert!(!answer.starts_with("Not the network"), "{answer}");
}

#[tokio::test]
async fn history_and_report_list_an_incident_once_if_bots_differ_in_its_times() {
    let api = api();
    let incident = stored_incident(serde_json::json!({
        "since": "2023-11-14T22:00:00.000Z", "opened_at": "2023-11-14T22:04:00.000Z",
        "closed_at": "2023-11-14T22:04:30.000Z",
    }));
    let event = serde_json::json!({
        "sequence": ago(530).unix_millis(), "kind": "incident_closed", "incident": incident,
    });
    api.mesh.past.lock().unwrap().push(stored(ago(530), event));
    for command in ["history", "report"] {
        let past = api.get(&format!("/api/v2/{command}?source=duck&target=goose&from=-20m")).await;
        let [one] = &past["incidents"].as_array().unwrap()[..] else { panic!("{past}") };
        let times = [&one["since"], &one["closed_at"]];
        assert_eq!(times, ["2023-11-14T22:00:00.000Z", "2023-11-14T22:05:10.000Z"], "{command}");
    }
}
