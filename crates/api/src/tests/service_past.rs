//! The past of a service: its names, its incidents and its silences. Times are minutes before now.

mod edits;

use std::ops::Range;

use canary_core::check_path::target_name;
use canary_core::{CheckResult, CheckState, HostChecks};
use canary_history::{Change, Minute, Record as Past, Row as PastRow, Sample};
use serde_json::json;

use super::history::{ago, stored, stored_incident};
use super::*;

const DB: &str = "tcp:10.0.0.9:5432#name=db";
const WORKS: Sample = Sample {
    attempts: 6,
    failures: 0,
    losses: 0,
    lost: [0; 2],
    latency: None,
    failure: None,
    is_accepted: false,
    baseline: None,
    unmeasured: canary_history::Seconds::NONE,
};
const FAILS: Sample = Sample { failures: 6, failure: Some(Failure::Timeout), ..WORKS };
/// The minutes from -30 to -10.
const PERIOD: &str = "from=21:43&to=22:03";

fn at(minute: i64) -> Wall {
    Minute::of(ago(0)).plus(minute).start()
}

fn time(minute: i64) -> String {
    canary_queries::json::time(at(minute))
}

/// The owl measures these checks now. The goose is in its zone.
fn api_with(checks: &[&str]) -> Api {
    let api = Api::new();
    let mut shown = snapshot(1, REFUSED);
    let (now, roster) = (shown.now, Roster::new([]));
    let results = checks.iter().map(|text| CheckResult {
        check: text.parse().unwrap(),
        state: CheckState::Ok(None),
        since: now.time,
        at: now.time,
        status: None,
        expires: None,
        has_recovered: false,
    });
    let checks = HostChecks { results: results.collect(), others: Vec::new() };
    let frame = Frame::new(1, roster.id(), now.wall, &[]).with_checks(&checks, now.time);
    shown.own_row =
        Some(Arc::new(Row::new(Arc::new(frame), Some(roster), Duration::ZERO, now.time)));
    api.mesh.show(shown);
    api
}

impl Api {
    /// Records the path to a check or a node, which works except in the `odd` minutes.
    fn measure(
        &self,
        host: &str,
        check: &str,
        minutes: Range<i64>,
        odd: Range<i64>,
        sample: Sample,
    ) {
        let source: NodeName = host.parse().unwrap();
        let target = if NAMES.contains(&check) {
            check.parse().unwrap()
        } else {
            target_name(&check.parse().unwrap())
        };
        let mut past = self.mesh.past.lock().unwrap();
        let mut state = None;
        for minute in minutes {
            let sample @ Sample { failure, .. } =
                if odd.contains(&minute) { sample } else { WORKS };
            let (source, target, at) = (source.clone(), target.clone(), at(minute));
            let samples = vec![(target.clone(), sample)];
            past.push(Past::Row(PastRow {
                source: source.clone(),
                minute: Minute::of(at),
                samples,
            }));
            if std::mem::replace(&mut state, failure) != failure {
                past.push(Past::Change(Change {
                    at,
                    source,
                    target,
                    failure,
                    is_accepted: false,
                    failed_before: false,
                }));
            }
        }
    }

    fn note(&self, minute: i64, kind: &str, field: &str, value: &Value) {
        let event =
            json!({ "sequence": at(minute).unix_millis() * 1_000, "kind": kind, field: value });
        self.mesh.past.lock().unwrap().push(stored(at(minute), event));
    }

    async fn about(&self, route: &str, source: &str) -> Value {
        self.get(&format!("/api/v2/{route}?source={source}&target=db&{PERIOD}")).await
    }
}

/// An incident whose evidence names no check.
fn incident(minutes: Range<i64>, host: &str, fault: Option<&str>) -> Value {
    stored_incident(json!({
        "kind": "check_failed", "culprit": { "type": "target", "target": "db" },
        "since": time(minutes.start), "opened_at": time(minutes.start), "closed_at": time(minutes.end),
        "pairs": { "sources": [], "targets": [], "both_ways": false, "explained": 0, "contradicting": 0 },
        "services": { "checks": [DB], "nodes": [host] }, "parts": { "service_fault": fault },
    }))
}

#[tokio::test]
async fn a_neighbour_fills_only_the_gaps_of_a_host() {
    let api = api_with(&[DB]);
    api.measure("owl", DB, -40..0, 0..0, WORKS);
    api.measure("goose", DB, -20..-17, -20..-18, FAILS);
    let unconnected = api.about("report", "goose").await;
    assert!(unconnected["measured_ratio"].as_f64() < Some(0.2), "{unconnected}");
    api.measure("goose", "owl", -40..0, 0..0, WORKS);
    let report = api.about("report", "goose").await;
    assert_eq!([&report["down_seconds"], &report["measured_ratio"]], [120.0, 1.0], "{report}");
    let past = api.about("history", "goose").await;
    assert_eq!([&past["cause"], &past["source"]], ["network", "goose"], "{past}");
    assert_eq!(past["measured"]["failing_seconds"], 120.0);
    assert_eq!(api.about("report", "zone=west").await["any_down_seconds"], 120);
}

#[tokio::test]
async fn a_neighbour_can_blame_the_network_but_never_clears_a_host() {
    for (own, failing, cause) in [
        (0..0, 0..0, "unknown"),
        (-40..-20, 0..0, "unknown"),
        (0..0, -25..-20, "network"),
        (-40..0, 0..0, "not_network"),
    ] {
        let api = api_with(&[DB]);
        api.measure("owl", DB, -40..0, failing, FAILS);
        api.measure("goose", "owl", -40..0, 0..0, WORKS);
        api.measure("goose", DB, own, 0..0, WORKS);
        let past = api.about("history", "goose").await;
        assert_eq!(past["cause"], cause, "{past}");
    }
}

#[tokio::test]
async fn outages_of_hosts_one_after_the_other_add_up() {
    let api = api_with(&[DB]);
    api.measure("owl", DB, -40..0, -25..-20, FAILS);
    api.measure("goose", DB, -40..0, -20..-15, Sample { failure: Some(Failure::Refused), ..FAILS });
    let report = api.about("report", "zone=west").await;
    assert_eq!([&report["down_seconds"], &report["any_down_seconds"]], [300.0, 600.0], "{report}");
}

#[tokio::test]
async fn an_incident_counts_only_for_its_hosts_and_its_time() {
    for (host, lossy, cause, listed) in
        [("owl", -18, "network", 1), ("owl", -28, "unknown", 1), ("duck", -18, "not_network", 0)]
    {
        let api = api_with(&[DB]);
        api.measure("owl", DB, -40..0, lossy..lossy + 1, Sample { losses: 1, ..WORKS });
        api.note(-15, "incident_closed", "incident", &incident(-20..-15, host, Some("loss")));
        let past = api.about("history", "owl").await;
        assert_eq!(past["cause"], cause, "{past}");
        assert_eq!(api.about("report", "owl").await["incidents"].as_array().unwrap().len(), listed);
        api.text("/api/v2/incidents/db/export").await;
    }
}

#[tokio::test]
async fn only_a_silence_from_before_an_outage_makes_it_planned() {
    for (began, set, down, planned) in
        [(-20, -22, 0.0, 300.0), (-20, -18, 300.0, 0.0), (-35, -33, 900.0, 0.0)]
    {
        let api = api_with(&[DB]);
        api.measure("owl", DB, -40..0, began..-15, FAILS);
        let silence = json!({
            "id": "1", "covers": ["db"], "reason": "upgrade", "by": "ops", "state": "active",
            "from": time(set), "until": time(0),
        });
        api.note(set, "silence_set", "silence", &silence);
        let mut incident = incident(began..-15, "owl", None);
        incident["planned"] = "upgrade".into();
        api.note(-15, "incident_closed", "incident", &incident);
        let report = api.about("report", "owl").await;
        assert_eq!([&report["down_seconds"], &report["planned_down_seconds"]], [down, planned]);
        assert_eq!(report["incidents"][0]["planned"].is_string(), set < began, "{report}");
    }
}

#[tokio::test]
async fn the_past_follows_a_name_through_two_addresses() {
    let api = api_with(&[DB]);
    api.measure("owl", "tcp:10.0.0.7:5432#name=db", -40..-24, -28..-26, FAILS);
    api.measure("owl", "tcp:10.0.0.8:5432#name=db", -24..-14, 0..0, WORKS);
    api.measure("owl", DB, -14..0, 0..0, WORKS);
    let report = api.about("report", "zone=west").await;
    assert_eq!([&report["down_seconds"], &report["measured_ratio"]], [120.0, 1.0], "{report}");
    let note = report["note"].as_str().unwrap();
    assert!(note.contains("db pointed to tcp:10.0.0.7:5432"), "{report}");
}

#[tokio::test]
async fn an_ambiguous_name_gets_the_choices() {
    let api = api_with(&[DB, "ping:10.0.0.9#name=db", "ping:10.0.0.3#name=duck"]);
    for route in ["history", "report", "route"] {
        let path = format!("/api/v2/{route}?source=owl&target=db");
        api.refuses(&path, 400, &format!("ping:10.0.0.9#name=db, {DB}")).await;
    }
    assert_eq!(api.get("/api/v2/history?source=owl&target=tcp:10.0.0.9:5432").await["check"], DB);
    let past = api.get("/api/v2/history?source=owl&target=duck").await;
    assert!(past["answer"].as_str().unwrap().ends_with("use ping:10.0.0.3#name=duck."));
}

#[tokio::test]
async fn the_loss_of_a_report_includes_failed_measurements() {
    let api = api_with(&[DB]);
    api.measure(
        "owl",
        DB,
        -40..0,
        -40..0,
        Sample { failures: 2, losses: 6, lost: [6, 0], ..WORKS },
    );
    assert_eq!(api.about("report", "owl").await["directions"][0]["loss_ratio"], 0.75);
    assert_eq!(api.about("history", "owl").await["points"][0]["packet_loss_ratio"], 0.75);
}

#[tokio::test]
async fn an_incident_that_the_next_run_finds_again_has_one_length() {
    let api = api_with(&[DB]);
    let mut open = incident(-25..0, "owl", Some("loss"));
    open["closed_at"] = Value::Null;
    api.note(-24, "incident_opened", "incident", &open);
    api.note(-22, "node_joined", "node", &"duck".into());
    api.note(-15, "incident_closed", "incident", &incident(-20..-15, "owl", Some("loss")));
    let report = api.about("report", "owl").await;
    let [whole] = &report["incidents"].as_array().unwrap()[..] else { panic!("{report}") };
    assert_eq!([&whole["since"], &whole["closed_at"]], [&time(-25), &time(-15)]);
}

#[tokio::test]
async fn the_chart_of_a_service_has_the_loss_and_the_failures_of_each_step() {
    let api = api_with(&[DB]);
    api.measure("owl", DB, -40..-20, -25..-24, Sample { losses: 2, ..WORKS });
    api.measure("owl", DB, -18..0, -15..-14, FAILS);
    let chart = api.get(&format!("/api/v2/chart?target=db&{PERIOD}")).await;
    let points = chart["lines"][0]["points"].as_array().unwrap();
    let point = |minute| points.iter().find(|point| point["at"] == time(minute));
    assert_eq!((points.len(), point(-19)), (18, None), "{chart}");
    // A quarter of the round trips lost a packet, which is what ping would report.
    assert_eq!(point(-25).unwrap()["packet_loss_ratio"], 0.25);
    assert_eq!([-25, -15].map(|at| &point(at).unwrap()["failure_ratio"]), [0.0, 1.0]);
}

#[tokio::test]
async fn the_failure_ratio_of_a_chart_counts_probes() {
    let api = api_with(&[DB]);
    api.measure("owl", DB, -40..0, -15..-14, Sample { attempts: 8, failures: 2, ..FAILS });
    let chart = api.get(&format!("/api/v2/chart?target=db&{PERIOD}")).await;
    let points = chart["lines"][0]["points"].as_array().unwrap();
    let point = points.iter().find(|point| point["at"] == time(-15));
    assert_eq!(point.unwrap()["failure_ratio"], 0.25, "{chart}");
}

#[tokio::test]
async fn the_chart_of_a_pair_puts_lost_answers_on_the_way_back() {
    let api = api_with(&[]);
    api.measure("owl", "duck", -40..0, -30..-29, Sample { losses: 8, lost: [0, 8], ..WORKS });
    api.measure("duck", "owl", -40..0, 0..0, WORKS);
    let chart = api.get(&format!("/api/v2/chart?source=owl&target=duck&{PERIOD}")).await;
    let losses = [0, 1].map(|way| chart["lines"][way]["points"][0]["packet_loss_ratio"].as_f64());
    assert_eq!(losses, [Some(0.0), canary_history::lost_share(8, 12.0)]);
    let month = api.get("/api/v2/chart?source=owl&target=duck&from=-31d").await;
    assert_eq!(month["step_seconds"], 2 * 3600);
}

const INCIDENT: &str = "/api/v2/incidents/00000000000000aa";

fn path_incident(kind: &str, minutes: Range<i64>) -> Value {
    stored_incident(json!({
        "kind": kind,
        "culprit": { "type": "path", "source": "owl", "target": "duck", "both_ways": true },
        "since": time(minutes.start), "opened_at": time(minutes.start), "closed_at": time(minutes.end),
        "pairs": { "sources": ["owl"], "targets": ["duck"], "both_ways": true, "explained": 2, "contradicting": 0 },
    }))
}

#[tokio::test]
async fn the_chart_and_the_export_of_a_loss_start_with_the_lossy_direction() {
    for (lost, direction) in [([8, 0], "owl → duck"), ([0, 8], "duck → owl")] {
        let api = api_with(&[]);
        api.measure("owl", "duck", -40..0, -25..-20, Sample { losses: 8, lost, ..WORKS });
        api.measure("duck", "owl", -40..0, 0..0, WORKS);
        api.note(-20, "incident_closed", "incident", &path_incident("path_lossy", -25..-20));

        let chart = api.get(&format!("{INCIDENT}/chart")).await;
        assert_eq!(chart["metrics"], json!(["loss", "latency"]));
        assert_eq!(chart["lines"][0]["label"], direction);
        let html = text_of(api.send(request(&format!("{INCIDENT}/export"))).await).await;
        for part in [direction, "<h3>Packet loss</h3>", ">0%</span>", "Time (UTC)"] {
            assert!(html.contains(part), "{part}: {html}");
        }
    }
}

#[tokio::test]
async fn the_time_labels_of_an_export_stay_inside_the_plot_wherever_the_period_ends() {
    for end in -25..-20 {
        let api = api_with(&[]);
        api.measure("owl", "duck", -60..0, -30..end, Sample { losses: 8, ..WORKS });
        api.note(end, "incident_closed", "incident", &path_incident("path_lossy", -30..end));

        let html = text_of(api.send(request(&format!("{INCIDENT}/export"))).await).await;
        let labels = html.split("<span class=\"x\" style=\"left:").skip(1);
        let positions = labels.map(|rest| rest.split('%').next().unwrap().parse().unwrap());
        let rightmost: f64 = positions.reduce(f64::max).unwrap();
        assert!(rightmost <= 92.0, "a label is at {rightmost}%");
    }
}

#[tokio::test]
async fn an_export_names_no_source_until_the_measurements_show_the_loss() {
    let api = api_with(&[]);
    api.note(-20, "incident_closed", "incident", &path_incident("path_lossy", -25..-20));
    let html = text_of(api.send(request(&format!("{INCIDENT}/export"))).await).await;
    assert!(html.contains("Affected host") && !html.contains("Source"), "{html}");
}

#[tokio::test]
async fn an_incident_is_charted_in_the_metric_that_shows_its_fault() {
    for (incident, metric) in [
        (path_incident("path_failing", -25..-20), "failures"),
        (path_incident("path_slow", -25..-20), "latency"),
        (incident(-25..-20, "owl", None), "failures"),
    ] {
        let api = api_with(&[DB]);
        api.note(-20, "incident_closed", "incident", &incident);
        let chart = api.get(&format!("{INCIDENT}/chart")).await;
        assert_eq!(chart["metrics"][0], metric, "{incident}");
    }
}

#[tokio::test]
async fn a_service_has_hourly_bars_and_an_hour_without_data_has_no_availability() {
    let api = api_with(&[DB]);
    api.measure("owl", DB, -73..0, -43..-28, FAILS);
    let report = api.get("/api/v2/report?target=db&from=20:00&to=22:10").await;
    let bars = report["bars"].as_array().unwrap();
    let availability = Vec::from_iter(bars.iter().map(|bar| bar["availability_ratio"].as_f64()));
    assert_eq!(availability, [None, Some(0.75), Some(1.0)], "{report:#}");
}
