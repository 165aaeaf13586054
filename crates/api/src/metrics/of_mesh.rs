//! Metric families of the mesh, as this bot sees it.

use canary_core::reach::RuleKind;
use canary_core::{BUCKETS_SECONDS, Record, Snapshot, Status, Unmeasured};
use canary_insight::setup::{self, ProblemKind};
use canary_insight::silences::entries::Fault;
use canary_insight::silences::{Silence, covers_node};
use canary_insight::{Coverage, IncidentState, Kind, Severity};

use super::{Nodes, Scrape, counters, gauges, histograms};
use crate::Messages;
use crate::metrics::exposition::{Exposition, Kind as Type};
use crate::pair_matrix::pair_interval;

/// The maximum number of join targets that have series if bots share the series of nodes.
const FAILING_TARGETS_MAX: usize = 16;

/// The node count of old (Go) bots.
pub(super) fn legacy_count(snapshot: &Snapshot, out: &mut Exposition) {
    let count = snapshot.present().count() as f64;
    let help = "Known nodes that are alive or suspected, excluding this one.";
    gauges(out, "node_count", help, None, [(vec![], count)]);
}

pub(super) fn nodes_up(scrape: &Scrape, nodes: &Nodes, out: &mut Exposition) {
    let up = scrape.reported(nodes).map(|member| {
        let is_up = f64::from(u8::from(member.status.is_present()));
        (vec![("node", member.record.name.as_str())], is_up)
    });
    let help = "1 while a node is alive or suspected, 0 while it is dead.";
    gauges(out, "canary_mesh_node_up", help, None, up);
}

/// The address and the labels of every other node.
pub(super) fn node_infos(scrape: &Scrape, nodes: &Nodes, out: &mut Exposition) {
    let help = "Address and labels of every other node.";
    let mut family = out.family("canary_mesh_node_info", help, None, Type::Gauge);
    for member in scrape.reported(nodes) {
        let described = described(&member.record);
        let labels: Vec<_> =
            described.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        family.value(&labels, 1.0);
    }
}

/// Returns the name, address and labels of a node as labels of a series.
pub(super) fn described(record: &Record) -> Vec<(String, String)> {
    let mut labels = vec![
        ("node".to_owned(), record.name.as_str().to_owned()),
        ("address".to_owned(), record.target.to_string()),
    ];
    canary_delivery::labels::extend(&mut labels, record.labels.iter());
    labels
}

/// How many pairs are measured, and why the others are not.
pub(super) fn coverage(coverage: &Coverage, out: &mut Exposition) {
    gauges(
        out,
        "canary_mesh_expected_nodes",
        "Nodes that belong to the mesh, alive or dead, including this one.",
        None,
        [(vec![], coverage.nodes as f64)],
    );
    let measured = [("ok", coverage.ok), ("failed", coverage.failed)];
    let others = Unmeasured::ALL.map(|why| (why.as_str(), coverage.unmeasured(why)));
    let pairs = measured.into_iter().chain(others);
    gauges(
        out,
        "canary_mesh_pairs",
        "Paths between all expected nodes, by state: ok, failed, or the reason why the state is \
         unknown.",
        None,
        pairs.map(|(state, count)| (vec![("state", state)], count as f64)),
    );
}

/// How far the rules hold. A bot without rules does not have these families.
pub(super) fn rules(scrape: &Scrape, out: &mut Exposition) {
    if scrape.snapshot.rules.is_empty() {
        return;
    }
    let reach = &scrape.report.reach;
    let texts: Vec<_> = reach.rules.iter().map(|of| of.rule.to_string()).collect();
    let pairs = reach.rules.iter().zip(&texts).flat_map(|(of, text)| {
        let counts = [
            ("holding", of.holding),
            ("broken", of.broken),
            ("not_measured", of.not_measured()),
            ("untestable", of.untestable),
        ];
        counts.map(|(state, count)| {
            let kind = of.rule.kind().as_str();
            (vec![("kind", kind), ("rule", text.as_str()), ("state", state)], count as f64)
        })
    });
    let help = "Paths covered by each reach or never rule, by state: holding, broken, not_measured \
        or untestable; absent without reachability rules.";
    gauges(out, "canary_rule_pairs", help, None, pairs);
    let help = "Problems with the reachability rules, such as a rule that matches no node; absent \
        without rules.";
    gauges(out, "canary_rule_problems", help, None, [(vec![], reach.problems.len() as f64)]);
}

pub(super) fn setup(snapshot: &Snapshot, out: &mut Exposition) {
    let problems = setup::problems(snapshot);
    let nodes = |kind: ProblemKind| {
        let of_kind = problems.iter().filter(|problem| problem.kind == kind);
        let count: usize = of_kind.map(|problem| problem.nodes.len()).sum();
        (vec![("problem", kind.as_str())], count as f64)
    };
    let help = "Nodes with a setup problem, such as undelivered alerts or settings that have not \
        taken effect.";
    gauges(out, "canary_setup_problem_nodes", help, None, ProblemKind::ALL.map(nodes));
}

/// The open incidents: one series for every kind, so that alerts also have a history of zeros, and
/// one series for every open incident.
pub(super) fn incidents(scrape: &Scrape, out: &mut Exposition) {
    let Scrape { snapshot, report, .. } = scrape;
    let forbids = snapshot.rules.all().iter().any(|rule| rule.kind() == RuleKind::Never);
    let mut counts: Vec<(&str, Severity, f64)> = Vec::new();
    for kind in Kind::all().filter(|kind| kind.listed_subkind().is_none()) {
        let severity = match kind {
            Kind::ForbiddenConnection if !forbids => continue,
            Kind::ForbiddenConnection => Severity::Critical,
            _ => kind.severity(),
        };
        counts.push((kind.as_str(), severity, 0.0));
    }
    for incident in &report.open {
        let of = (incident.kind_name(), incident.severity);
        match counts.iter_mut().find(|(kind, severity, _)| (*kind, *severity) == of) {
            Some((.., count)) => *count += 1.0,
            None => counts.push((of.0, of.1, 1.0)),
        }
    }
    let counts = counts.iter().map(|(kind, severity, count)| {
        (vec![("kind", *kind), ("severity", severity.as_str())], *count)
    });
    gauges(
        out,
        "canary_incidents",
        "Open incidents that this bot reports, by kind and severity.",
        None,
        counts,
    );
    let infos: Vec<_> = report
        .open
        .iter()
        .map(|incident| (incident, incident.id.to_string(), culprit(incident) + &network(incident)))
        .collect();
    let infos = infos.iter().map(|(incident, id, culprit)| {
        let (kind, severity) = (incident.kind_name(), incident.severity.as_str());
        let mut labels = vec![
            ("id", id.as_str()),
            ("kind", kind),
            ("severity", severity),
            ("culprit", culprit.as_str()),
        ];
        // The main network has the incidents of all networks, so alerts leave these copies out.
        labels.extend(report.network.as_deref().map(|name| ("further_network", name)));
        (labels, 1.0)
    });
    gauges(
        out,
        "canary_incident_info",
        "One series per open incident, with its culprit; absent while none is open.",
        None,
        infos,
    );
}

/// Follows the culprit, so that no rule of Prometheus takes the host itself for unreachable.
fn network(incident: &IncidentState) -> String {
    incident.network.as_ref().map(|name| format!(" on the network {name}")).unwrap_or_default()
}

/// The silences, and the incidents and nodes that they cover.
pub(super) fn planned(scrape: &Scrape, out: &mut Exposition) {
    let Scrape { snapshot, report, silences, .. } = scrape;
    let active = || silences.iter().filter(|silence| silence.is_active(snapshot.now.time));
    let count = [(vec![], active().count() as f64)];
    gauges(out, "canary_silences", "Active silences.", None, count);
    let planned = report.open.iter().filter(|incident| incident.silence.is_some());
    let ids: Vec<_> = planned.map(|incident| incident.id.to_string()).collect();
    let ids = ids.iter().map(|id| (vec![("id", id.as_str())], 1.0));
    gauges(
        out,
        "canary_incident_planned",
        "One series per open incident that is silenced.",
        None,
        ids,
    );
    let everyone = 0..snapshot.members.len();
    let mut silenced = Vec::new();
    let mut warnings_silenced = Vec::new();
    // A host that was shut down for its maintenance has left, and Prometheus still tries to scrape it.
    let left = snapshot.nodes().filter(|member| member.status == Status::Left);
    let members = scrape.reported(&everyone).filter(|member| member.status != Status::Left);
    for node in members.chain(left).map(|member| &member.record).chain([&snapshot.me]) {
        let highest = Severity::ALL.into_iter().filter(|severity| {
            let fault = Fault::of_paths(*severity);
            let mut entries = active().flat_map(Silence::entries);
            entries.any(|entry| entry.covers(fault, &[]) && covers_node(entry.name, node))
        });
        let series = (vec![("node", node.name.as_str())], 1.0);
        match highest.max() {
            Some(Severity::Critical) => silenced.push(series),
            Some(Severity::Warning) => warnings_silenced.push(series),
            None => {}
        }
    }
    let help = "One series per node whose alerts are all silenced.";
    gauges(out, "canary_node_silenced", help, None, silenced);
    let help = "One series per node for which only warnings are silenced.";
    gauges(out, "canary_node_warnings_silenced", help, None, warnings_silenced);
}

/// The culprit as a label value. It is cut, because a group without a name can have a thousand
/// members.
fn culprit(incident: &IncidentState) -> String {
    const BYTES_MAX: usize = 256;
    let text = incident.culprit.to_string();
    if text.len() <= BYTES_MAX {
        return text;
    }
    let cut = (0..=BYTES_MAX).rev().find(|at| text.is_char_boundary(*at)).unwrap_or_default();
    format!("{}…", &text[..cut])
}

/// The clock offset of every node, estimated from the publication time and the age of its row.
pub(super) fn clock_offsets(scrape: &Scrape, nodes: &Nodes, out: &mut Exposition) {
    let present = scrape.reported(nodes).filter(|member| member.status.is_present());
    let offsets = present.filter_map(|member| {
        let offset = member.row.as_ref()?.clock_offset_millis(scrape.snapshot.now) as f64 / 1000.0;
        Some((vec![("node", member.record.name.as_str())], offset))
    });
    gauges(
        out,
        "canary_mesh_node_clock_offset",
        "How far a node's clock, which timestamps its samples, is ahead of this host's clock.",
        Some("seconds"),
        offsets,
    );
}

pub(super) fn row_ages(scrape: &Scrape, nodes: &Nodes, out: &mut Exposition) {
    let ages = scrape
        .reported(nodes)
        .filter(|member| member.status.is_present())
        .filter_map(|member| Some((member, member.row.as_ref()?)))
        .map(|(member, row)| {
            (
                vec![("source", member.record.name.as_str())],
                row.age(scrape.snapshot.now.time).as_secs_f64(),
            )
        });
    gauges(
        out,
        "canary_mesh_row_age",
        "Age of the latest results received from a node, measured from when it published them; \
         absent until the first results arrive.",
        Some("seconds"),
        ages,
    );
}

pub(super) fn mesh(scrape: &Scrape, out: &mut Exposition) {
    let snapshot = &scrape.snapshot;
    let in_state =
        |state: Status| snapshot.nodes().filter(|member| member.status == state).count() as f64;
    let states = [Status::Alive, Status::Suspect, Status::Dead, Status::Left];
    let members = states.map(|state| (vec![("state", state.as_str())], in_state(state)));
    gauges(out, "canary_mesh_members", "Other known nodes, by state.", None, members);
    let unproven = snapshot.unproven as f64;
    gauges(
        out,
        "canary_mesh_unproven_names",
        "Nodes reported by others that have not responded to this bot in their current \
         incarnation.",
        None,
        [(vec![], unproven)],
    );
    // A DNS name can list every host, so that each of them is a join target.
    let targets = snapshot.targets.iter();
    let targets: Vec<_> = if scrape.metrics.nodes_shared {
        targets.filter(|(_, up)| !up).take(FAILING_TARGETS_MAX).collect()
    } else {
        targets.collect()
    };
    let targets: Vec<_> = targets.iter().map(|(target, up)| (target.to_string(), *up)).collect();
    let up = targets
        .iter()
        .map(|(target, up)| (vec![("target", target.as_str())], f64::from(u8::from(*up))));
    gauges(
        out,
        "canary_mesh_target_up",
        "1 if the join target accepted this bot at the last attempt, otherwise 0.",
        None,
        up,
    );
    let failing = snapshot.join_problems.len() as f64;
    gauges(
        out,
        "canary_mesh_targets_failing",
        "Join targets that did not accept this bot at the last attempt.",
        None,
        [(vec![], failing)],
    );
    let labels =
        |messages: &Messages| vec![("kind", messages.kind), ("direction", messages.direction)];
    let messages =
        scrape.transport.messages.iter().map(|messages| (labels(messages), messages.count));
    counters(out, "canary_mesh_messages", "Messages between bots.", messages);
    let bytes = scrape.transport.messages.iter().map(|messages| (labels(messages), messages.bytes));
    counters(
        out,
        "canary_mesh_bytes",
        "Size of the messages between bots in bytes, excluding HTTP/2 framing.",
        bytes,
    );
    let traffic = scrape.transport.traffic;
    let by_zone = [("same", traffic.within_zone_bytes), ("other", traffic.between_zones_bytes)];
    counters(
        out,
        "canary_mesh_traffic_bytes",
        "Bytes sent and received on connections that this bot opened to other bots, including IP \
         and TCP headers.",
        by_zone.map(|(zone, bytes)| (vec![("peer_zone", zone)], bytes)),
    );
    let refused = snapshot.refusals.iter().map(|(refusal, count)| (refusal.as_str(), count));
    let of_ports = scrape.transport.refused.iter().chain(&scrape.refused_connections);
    let refused = refused.chain(of_ports.map(|(reason, count)| (reason.as_str(), *count)));
    let refused = refused.map(|(reason, count)| (vec![("reason", reason)], count));
    counters(
        out,
        "canary_mesh_refused",
        "Messages, connections and other work that was refused or skipped because of a limit, by reason; docs/security.md explains the reasons.",
        refused,
    );
    secured(scrape, out);
    let interval = |name, help, interval: std::time::Duration, out: &mut Exposition| {
        gauges(out, name, help, Some("seconds"), [(vec![], interval.as_secs_f64())]);
    };
    interval(
        "canary_probe_interval",
        "How often this bot probes each path, including delays caused by the rate limit and the \
         slowest path.",
        pair_interval(snapshot),
        out,
    );
    interval(
        "canary_mesh_publish_interval",
        "How often this bot publishes the results for all its paths.",
        snapshot.publish_interval,
        out,
    );
    let flag = |value: bool| f64::from(u8::from(value));
    gauges(
        out,
        "canary_mesh_isolated",
        "1 while this bot knows other nodes but receives nothing from them; its own network may be down.",
        None,
        [(vec![], flag(snapshot.isolated))],
    );
    gauges(
        out,
        "canary_mesh_name_conflict",
        "1 while this bot publishes nothing because another running node has its name.",
        None,
        [(vec![], flag(snapshot.name_conflict().is_some()))],
    );
    histograms(
        out,
        "canary_probe_schedule_delay",
        "How late probes started; long delays make this host's results less accurate.",
        Some("seconds"),
        &BUCKETS_SECONDS,
        [(vec![], &snapshot.schedule_delay)],
    );
}

/// The TLS version and key exchange of every node, as published in its row.
fn secured(scrape: &Scrape, out: &mut Exposition) {
    let snapshot = &scrape.snapshot;
    let everyone = 0..snapshot.members.len();
    let others = scrape.reported(&everyone).filter(|member| member.status.is_present());
    let others = others.map(|member| (&member.record.name, member.row.as_ref()));
    let rows = std::iter::once((&snapshot.me.name, snapshot.own_row.as_ref())).chain(others);
    let rows: Vec<_> = rows.collect();
    let reported: Vec<_> = rows
        .iter()
        .filter_map(|(name, row)| Some((name.as_str(), (*row)?.frame().secured()?)))
        .collect();
    let names: Vec<_> = reported
        .iter()
        .map(|(_, secured)| (secured.version_name(), secured.group_name()))
        .collect();
    let infos = reported.iter().zip(&names).map(|((node, _), (version, group))| {
        (vec![("node", *node), ("version", version.as_ref()), ("group", group.as_ref())], 1.0)
    });
    gauges(
        out,
        "canary_node_tls_info",
        "TLS version and key exchange group in each node's latest handshake with a peer.",
        None,
        infos,
    );
    let expiries =
        reported.iter().map(|(node, secured)| (vec![("node", *node)], secured.expires as f64));
    gauges(
        out,
        "canary_node_certificate_expiry_timestamp",
        "When each node's certificate expires or, if it has none, the earliest expiry among the \
         certificates that proxies recently presented to it.",
        Some("seconds"),
        expiries,
    );
    let lifetimes = rows.into_iter().filter_map(|(node, row)| {
        Some((vec![("node", node.as_str())], row?.certificate_lifetime()?.as_secs_f64()))
    });
    let help = "Total validity period of each node's certificate, if it has one.";
    gauges(out, "canary_node_certificate_lifetime", help, Some("seconds"), lifetimes);
}
