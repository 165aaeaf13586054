//! The past follows a renamed check, and stays the same when labels change.

use canary_core::{CheckEdit, CheckEdits, CheckLabels};
use canary_insight::silences::Schedule;
use canary_queries::stored::check_labels::LabelRecorder;
use canary_queries::stored::coverage::CoverageRecorder;

use super::*;

const ORDERS: &str = "tcp:10.0.0.9:5432#name=orders";
const OTHER_DB: &str = "tcp:10.0.0.8:5432#name=db";

/// Each check has its team. The first one is `orders` if `db` has been renamed.
fn settings(checks: &[(&str, &str)]) -> Arc<CheckLabels> {
    let mut settings = CheckLabels::default();
    for (check, team) in checks {
        let labels = Labels::new([("team".to_owned(), (*team).to_owned())]).unwrap();
        settings.add(&check.parse().unwrap(), &labels);
    }
    if checks[0].0 == ORDERS {
        let mut edits = CheckEdits::default();
        edits.add(CheckEdit { old: DB.parse().unwrap(), new: ORDERS.parse().unwrap() });
        settings.set_edits(Arc::new(edits));
    }
    Arc::new(settings)
}

fn monotonic(minute: i64) -> Time {
    Time::ZERO + Duration::from_secs(60 * (100 + minute).unsigned_abs())
}

fn silence(id: u32, covers: &str, minutes: Range<i64>) -> Silence {
    Silence {
        id,
        covers: vec![covers.to_owned()],
        reason: "work".to_owned(),
        by: "ops".to_owned(),
        from: monotonic(minutes.start),
        until: monotonic(minutes.end),
        ended: None,
        every: None,
    }
}

/// A bot that has recorded these silences, and the checks that it had from each minute on.
fn api_after(revisions: &[(i64, &[(&str, &str)])], silences: &[Silence]) -> Api {
    let (_, present) = revisions[revisions.len() - 1];
    let api = api_with(&Vec::from_iter(present.iter().map(|(check, _)| *check)));
    let (mut labels, mut coverage) = (LabelRecorder::default(), CoverageRecorder::default());
    let mut then = snapshot(1, REFUSED);
    then.settled = true;
    for minute in -40..0 {
        then.now = Now { time: monotonic(minute), wall: at(minute) };
        if let Some((_, checks)) = revisions.iter().find(|(from, _)| *from == minute) {
            then.check_labels = settings(checks);
        }
        let notes = coverage.observe(silences, &then).into_iter().chain(labels.observe(&then));
        api.mesh.past.lock().unwrap().extend(notes.map(Past::Event));
        for silence in silences.iter().filter(|silence| silence.from == then.now.time) {
            let shape = canary_queries::json::Silence::of(silence, then.now);
            api.note(minute, "silence_set", "silence", &serde_json::to_value(shape).unwrap());
        }
    }
    let mut shown = Snapshot::clone(&api.mesh.snapshot());
    shown.check_labels = then.check_labels;
    api.mesh.show(shown);
    api
}

impl Api {
    /// The seconds of downtime and of planned maintenance.
    async fn downtime(&self, sides: &str) -> [f64; 2] {
        let report = self.get(&format!("/api/v2/report?{sides}&{PERIOD}")).await;
        ["down_seconds", "planned_down_seconds"].map(|key| report[key].as_f64().unwrap())
    }
}

#[tokio::test]
async fn a_renamed_check_has_its_past_under_both_names_in_every_view() {
    for renamed in [-20, -5] {
        let api = api_after(&[(-40, &[(DB, "dba")]), (renamed, &[(ORDERS, "dba")])], &[]);
        api.measure("owl", DB, -40..renamed, -28..-26, FAILS);
        api.measure("owl", ORDERS, renamed..0, 0..0, WORKS);
        api.note(-26, "incident_closed", "incident", &incident(-28..-26, "owl", None));
        for sides in ["target=orders", "target=db", "source=owl&target=orders", "target=team=dba"] {
            assert_eq!(api.downtime(sides).await, [120.0, 0.0], "{sides}");
        }
        let all = api.get(&format!("/api/v2/report?target=all%20services&{PERIOD}")).await;
        let [report] = &all["services"].as_array().unwrap()[..] else { panic!("{all}") };
        assert_eq!((&report["target"], &report["measured_ratio"]), (&json!("orders"), &json!(1.0)));
        assert_eq!(report["incidents"].as_array().unwrap().len(), 1);
        assert!(report["note"].as_str().unwrap().contains("orders was called db"), "{report}");
        let past = api.get(&format!("/api/v2/history?source=owl&target=orders&{PERIOD}")).await;
        assert_eq!(past["measured"]["failing_seconds"], 120.0);
        let chart = api.get(&format!("/api/v2/chart?target=orders&{PERIOD}")).await;
        assert_eq!(chart["lines"][0]["points"].as_array().unwrap().len(), 20);
    }
}

#[tokio::test]
async fn a_new_check_with_a_former_name_starts_without_a_past() {
    let now = [(ORDERS, "dba"), (OTHER_DB, "dba")];
    let api = api_after(&[(-40, &[(DB, "dba")]), (-20, &now[..1]), (-15, &now)], &[]);
    api.measure("owl", DB, -40..-20, -28..-26, FAILS);
    api.measure("owl", ORDERS, -20..0, 0..0, WORKS);
    api.measure("owl", OTHER_DB, -15..0, 0..0, WORKS);
    for source in ["", "source=owl&"] {
        assert_eq!(api.downtime(&format!("{source}target=orders")).await, [120.0, 0.0]);
        assert_eq!(api.downtime(&format!("{source}target=db")).await, [0.0, 0.0]);
    }
}

#[tokio::test]
async fn a_silence_plans_what_it_covered_at_the_time() {
    // The outage lasts from -25 to -20, and the edit is made in the given minute.
    for (covers, team_before, edited, after, expected) in [
        ("team=dba", "web", -15, (DB, "dba"), [300.0, 0.0]),
        ("team=dba", "web", -23, (DB, "dba"), [300.0, 0.0]),
        ("team=dba", "web", -28, (DB, "dba"), [0.0, 300.0]),
        ("team=dba", "dba", -15, (DB, "web"), [0.0, 300.0]),
        ("team=dba", "dba", -23, (DB, "web"), [180.0, 120.0]),
        ("db", "dba", -23, (ORDERS, "web"), [0.0, 300.0]),
    ] {
        let revisions = [(-40, &[(DB, team_before)][..]), (edited, &[after])];
        let api = api_after(&revisions, &[silence(1, covers, -35..-2)]);
        api.measure("owl", DB, -40..if after.0 == DB { 0 } else { edited }, -25..-20, FAILS);
        if after.0 != DB {
            api.measure("owl", after.0, edited..0, -25..-20, FAILS);
        }
        assert_eq!(api.downtime("target=db").await, expected, "{covers} {edited} {after:?}");
    }
}

#[tokio::test]
async fn a_team_only_answers_for_the_time_in_which_a_check_had_its_label() {
    for later in [(DB, "dba"), ("tcp:10.0.0.7:80#name=shop", "dba")] {
        let api = api_after(&[(-40, &[(DB, "web")]), (-20, &[later])], &[]);
        api.measure("owl", DB, -40..-20, -28..-26, FAILS);
        api.measure("owl", later.0, -20..0, -15..-14, FAILS);
        assert_eq!(api.downtime("target=team=web").await, [120.0, 0.0], "{later:?}");
        assert_eq!(api.downtime("target=team=dba").await, [60.0, 0.0], "{later:?}");
    }
}

#[tokio::test]
async fn an_outage_across_two_windows_is_planned_if_their_file_was_applied_before_it() {
    for (applied, expected) in [(-45, [0.0, 600.0]), (-24, [600.0, 0.0])] {
        let every = Some(Schedule { text: "Sat, Sun 00:00".to_owned(), applied_at: at(applied) });
        let windows = [silence(1, "db", applied.max(-30)..-20), silence(2, "db", -20..-10)];
        let windows = windows.map(|silence| Silence { every: every.clone(), ..silence });
        let api = api_after(&[(-40, &[(DB, "dba")])], &windows);
        api.measure("owl", DB, -40..0, -25..-15, FAILS);
        assert_eq!(api.downtime("target=db").await, expected, "applied at {applied}");
    }
}
