//! Tests of `/metrics`, `/metrics/mesh` and their reference page.

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{BothEnds, KernelTiming, Secured};
use canary_net::Definition;

use super::*;

#[tokio::test]
async fn metrics_of_the_mesh_show_all_pairs_or_the_worst_and_zones_always() {
    let ask = async |api: &Api| api.text("/metrics/mesh").await;
    let whole = ask(&Api::new()).await;
    golden_text("metrics-mesh.txt", whole.clone());
    let with = |pairs_max| Content {
        metrics: crate::Metrics { pairs_max, ..crate::Metrics::default() },
        ..Content::default()
    };
    let starting = |text: &str, start: &str| -> Vec<_> {
        text.lines().filter(|line| line.starts_with(start)).map(str::to_owned).collect()
    };
    let of_pairs = |text: &str| starting(text, "canary_mesh_pair_");
    let zones = |text: &str| starting(text, "canary_mesh_zone_");
    let worst = ask(&Api::showing(with(1))).await;
    let ups = starting(&worst, "canary_mesh_pair_up");
    assert_eq!(ups, ["canary_mesh_pair_up{source=\"duck\",target=\"goose\"} 0.0"]);
    assert_eq!(zones(&worst), zones(&whole));
    let pins = vec![("duck".parse().unwrap(), "owl".parse().unwrap())];
    let pinned = ask(&Api::showing(Content { pins, ..with(1) })).await;
    let lines = of_pairs(&pinned);
    assert!(
        !lines.is_empty()
            && lines.iter().all(|line| line.contains("{source=\"duck\",target=\"owl\"}")),
        "{lines:?}"
    );
    let none = ask(&Api::showing(with(0))).await;
    assert!(
        of_pairs(&none).is_empty() && zones(&none) == zones(&whole) && none.ends_with("# EOF\n")
    );
}

#[tokio::test]
async fn metrics_of_the_bot_have_the_reviewed_text() {
    let api = Api::new();
    let accept = "text/plain;version=0.0.4";
    let asked = request("/metrics").header(header::ACCEPT, accept).body(Body::empty()).unwrap();
    let text = text_of(api.ask(asked).await).await;
    // The values of the process metrics differ in every run.
    let line = |line: &str| match line.rsplit_once(' ') {
        Some((series, _)) if series.starts_with("process_") => format!("{series} …\n"),
        _ => format!("{line}\n"),
    };
    golden_text("metrics.txt", text.lines().map(line).collect());
}

/// Returns the series of one family in `/metrics`, without the name of the family.
async fn lines(mesh: Snapshot, family: &str) -> Vec<String> {
    let api = Api::new();
    api.mesh.show(mesh);
    let text = api.text("/metrics").await;
    text.lines().filter_map(|line| line.strip_prefix(family)).map(str::to_owned).collect()
}

fn duck(mesh: &mut Snapshot) -> &mut MemberView {
    mesh.members.iter_mut().find(|member| member.record.name.as_str() == "duck").unwrap()
}

#[tokio::test]
async fn labels_of_a_node_are_shown_though_their_names_are_taken() {
    let mut mesh = snapshot(0, REFUSED);
    let labels = [("address", "rack 7"), ("a-b", "1"), ("a.b", "2"), ("node", "worker")];
    let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let labels = Labels::new(labels).unwrap();
    let member = duck(&mut mesh);
    let mut new = Record::clone(&member.record);
    new.labels = labels;
    member.record = Arc::new(new);
    let infos = lines(mesh, "canary_mesh_node_info{node=\"duck\",").await;
    assert_eq!(
        infos,
        [
            "address=\"192.0.2.1:8081\",a_b=\"1\",label_a_b=\"2\",label_address=\"rack 7\",label_node=\"worker\"} 1.0"
        ]
    );
}

/// Returns by how many bots each node is reported at the level `minimal`. `is_present` tells
/// whether the first node sees the second one alive.
async fn reporters(count: usize, is_present: fn(usize, usize) -> bool) -> Vec<usize> {
    let mut reporters = vec![0; count];
    for me in 0..count {
        let mut mesh = snapshot(0, REFUSED);
        let node = duck(&mut mesh).clone();
        let named = |index: usize| record(&format!("node-{index:02}"));
        mesh.me = named(me);
        mesh.targets = (0..count).map(|index| (named(index).target.clone(), index > 40)).collect();
        let status = |other| if is_present(me, other) { Status::Alive } else { Status::Dead };
        let others = (0..count).filter(|other| *other != me);
        let member = |other| {
            let mut member = node.clone();
            member.record = named(other);
            member.status = status(other);
            member
        };
        mesh.members = others.map(member).collect();
        let metrics = crate::Metrics {
            level: crate::MetricsLevel::Off,
            nodes_shared: true,
            ..crate::Metrics::default()
        };
        let api = Api::showing(Content { metrics, ..Content::default() });
        api.mesh.show(mesh);
        let text = api.text("/metrics").await;
        assert!(
            text.lines().filter(|line| line.starts_with("canary_mesh_target_up{")).count() < 20
        );
        for (index, reporters) in reporters.iter_mut().enumerate() {
            let of_node =
                |family: &str| text.contains(&format!("{family}{{node=\"node-{index:02}\""));
            *reporters += usize::from(of_node("canary_mesh_node_up"));
            assert_eq!(of_node("canary_mesh_node_up"), of_node("canary_mesh_node_info"));
        }
    }
    reporters
}

#[tokio::test]
async fn three_bots_report_each_node_at_the_lowest_level() {
    assert_eq!(reporters(60, |_, _| true).await, [3; 60]);
    // Each half considers the other one dead. Both halves report all nodes.
    assert_eq!(reporters(60, |one, other| one % 2 == other % 2).await, [6; 60]);
    // Each bot considers all others dead.
    assert_eq!(reporters(60, |_, _| false).await, [32; 60]);
}

#[tokio::test]
async fn a_pair_is_measured_no_more_often_than_it_answers() {
    let mut mesh = snapshot(0, REFUSED);
    mesh.pair_interval = Duration::from_millis(200);
    let took = |connect| Attempt::Ok(Timing::new(connect, Duration::ZERO));
    for (millis, interval) in [(10, "0.2"), (500, "0.6")] {
        let attempt = (took(Duration::from_millis(millis)), mesh.now);
        duck(&mut mesh).pair = Arc::new(Pair::measured([attempt]));
        let shown = lines(mesh.clone(), "canary_probe_interval_seconds ").await;
        assert_eq!(shown, [interval], "{millis} ms");
    }
}

/// Probes of a pair whose way to the target takes 10 ms longer in the end.
fn slow_to_target() -> impl Iterator<Item = Attempt> {
    [0; 20].into_iter().chain([10_000; 2]).map(|transit_micros: u32| {
        let request = Duration::from_micros(1000 + u64::from(transit_micros));
        let mut timing = Timing::new(request, request);
        timing.request = Some(request);
        timing.both_ends = Some(BothEnds { transit_micros, ..BothEnds::default() });
        Attempt::Ok(timing)
    })
}

#[tokio::test]
async fn only_a_slow_pair_has_a_delay_for_each_direction() {
    let mut mesh = snapshot(1, REFUSED);
    assert_eq!(lines(mesh.clone(), "canary_probe_delay_seconds{").await, [""; 0]);
    duck(&mut mesh).pair = Arc::new(Pair::measured(slow_to_target().map(|one| (one, mesh.now))));
    let shown = lines(mesh, "canary_probe_delay_seconds{target=\"duck\",direction=").await;
    let there: f64 = shown[0].strip_prefix("\"to_target\"} ").unwrap().parse().unwrap();
    assert!((there - 0.01).abs() < 1e-4, "{shown:?}");
    assert_eq!(shown[1..], ["\"to_source\"} 0.0"]);
}

/// Generates the reference of metrics from the served metrics: each family with its type, labels
/// and help.
#[tokio::test]
async fn the_reference_of_metrics_is_what_is_served() {
    let (protocol, interval) = (PushProtocol::Otlp, Duration::from_secs(15));
    let receiver = "http://collector:4318/v1/metrics".parse().unwrap();
    let push =
        Push { protocol, receiver, interval, credentials: Live::default(), tls: Live::default() };
    let alerts = Some(
        canary_delivery::alerts::AlertReceiver::new(&Definition::parse("http://alertmanager:9093"))
            .unwrap(),
    );
    let api = Api::showing(Content { pushes: vec![push], alerts, ..Content::default() });
    // Labels are read from series. So this bot needs a certificate, a lost packet, a slow pair and
    // an open incident, and it has to answer a request and send metrics.
    let mut lossy = Timing::new(Duration::from_secs(1), Duration::ZERO);
    lossy.request = Some(Duration::ZERO);
    lossy.kernel = Some(KernelTiming { retransmissions: 1, ..KernelTiming::default() });
    lossy.both_ends = Some(BothEnds { handshake_retransmissions: 1, ..BothEnds::default() });
    for second in 1..120 {
        let mut mesh = snapshot(second, REFUSED);
        let secured = Secured { version: 0x0304, group: 29, expires: 2_000_000_000 };
        let frame = Frame::new(1, Roster::new([]).id(), mesh.now.wall, &[]);
        let checks = service_check::of_one_bot(mesh.now);
        let frame = frame.with_secured(Some(secured)).with_checks(&checks, mesh.now.time);
        let frame = Arc::new(frame);
        let rules = Arc::new(Rules::new(Rule::parse(RuleKind::Reach, "*<->*")).unwrap());
        let row = Row::new(frame, None, Duration::ZERO, mesh.now.time);
        mesh.rules = rules;
        mesh.own_row = Some(Arc::new(row));
        let attempts = slow_to_target().chain([Attempt::Ok(lossy)]);
        duck(&mut mesh).pair = Arc::new(Pair::measured(attempts.map(|one| (one, mesh.now))));
        api.mesh.show(mesh);
    }
    api.pushes[0].last_success.store(1, Ordering::Relaxed);
    assert!(!api.mesh.report().open.is_empty());
    api.get("/api/v2/verdict").await;
    let mut text = REFERENCE_INTRODUCTION.to_owned();
    let at_level = async |level| {
        let metrics = crate::Metrics { level, ..crate::Metrics::default() };
        Api::showing(Content { metrics, ..Content::default() }).text("/metrics").await
    };
    let all = at_level(crate::MetricsLevel::Histograms).await;
    let pairs = at_level(crate::MetricsLevel::Pairs).await;
    let off = at_level(crate::MetricsLevel::Off).await;
    let level = |family: &str| {
        let is_in = |served: &str| served.contains(&format!("# TYPE {family} "));
        match (is_in(&all), is_in(&pairs), is_in(&off)) {
            (true, false, _) => "`histograms`",
            (true, _, false) => "`pairs`",
            _ => "",
        }
    };
    for (path, about) in [
        (
            "/metrics",
            "The bot's own paths, its view of the mesh, and its own health. Scrape this on every bot.",
        ),
        ("/metrics/mesh", "The latest values for all paths in the mesh. Scrape this on one bot."),
    ] {
        let served = api.text(path).await;
        text.push_str(&format!(
            "\n## `{path}`\n\n{about}\n\n| Metric | Type | Labels | Level | Description |\n|---|---|---|---|---|\n"
        ));
        for line in served.lines() {
            let Some((family, help)) =
                line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' '))
            else {
                continue;
            };
            let kind = served
                .lines()
                .find_map(|line| line.strip_prefix(&format!("# TYPE {family} ")))
                .unwrap();
            let series = served.lines().filter(|line| {
                line.starts_with(family) && line[family.len()..].starts_with(['{', '_'])
            });
            let labels: std::collections::BTreeSet<_> = series
                .filter_map(|line| line.split_once('{')?.1.rsplit_once('}'))
                .flat_map(|(labels, _)| {
                    labels.split(',').filter_map(|label| Some(label.split_once("=\"")?.0))
                })
                .filter(|label| !["le", "zone"].contains(label))
                .chain(labels_without_series(family).iter().copied())
                .collect();
            let labels: Vec<_> = labels.into_iter().map(|label| format!("`{label}`")).collect();
            text.push_str(&format!(
                "| `{family}{}` | {kind} | {} | {} | {help} |\n",
                if kind == "counter" { "_total" } else { "" },
                labels.join(", "),
                level(family)
            ));
        }
    }
    golden_text("../../../../docs/reference/metrics.md", text);
}

const REFERENCE_INTRODUCTION: &str = "\
# Metrics

Every bot serves these metrics on its API port. The [Prometheus guide](../guides/prometheus.md)
shows how to scrape them, and has example queries. This page is generated from the code.

A metric with an entry under Level is only served if `--metrics-level` is at least that level. Some
series have more labels than the tables show:

- `canary_mesh_node_info` and `canary_node_info` carry the node's own labels. If a label's name is
  already taken, it gets the prefix `label_`.
- The series of a named service check have a `name` label.
- An incident on an [additional network](../guides/networks.md) has a `further_network` label.

In the descriptions, an *incarnation* is one run of a bot, and a *culprit* is where a fault lies.
The [pulse](../guides/pulse.md) is the set of long-lived connections that detects brief
interruptions.
";

/// The labels of the families that have no series in the mesh of the reference.
fn labels_without_series(family: &str) -> &'static [&'static str] {
    match family {
        "canary_incident_planned" => &["id"],
        "canary_node_silenced"
        | "canary_node_warnings_silenced"
        | "canary_node_certificate_lifetime_seconds" => &["node"],
        "canary_check_loss_ratio" | "canary_check_error_ratio" => &["check"],
        "canary_check_phase_seconds" => &["check", "phase"],
        _ => &[],
    }
}
