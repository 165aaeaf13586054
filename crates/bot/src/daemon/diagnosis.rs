//! Analyses the snapshots of one bot, and logs each incident once.

mod networks;
mod reports;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::Time;
use canary_insight::{Change, IncidentEvent, Insight, assess, limits, pulse};
use canary_net::Alarm;
use canary_net::clock::cpu_time;
use canary_node::Reader;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::networks::Networks;
pub(crate) use self::reports::Explained;
use self::reports::Reports;
use crate::daemon::networks::Further;
use crate::daemon::silences::Maintenance;

/// A problem of the rules is logged once it has lasted this long. Shorter ones are usual while bots
/// start, or get new rules one after the other.
const RULE_PROBLEM_LASTS_MIN: Duration = Duration::from_secs(30);

/// Analyses the snapshots of the bot behind `reader`, in its own task, until `stop`. If the task
/// ends earlier, it has failed, and its latest report is outdated.
pub(crate) fn explain(
    reader: Reader,
    further: Vec<Further>,
    stop: CancellationToken,
) -> (Explained, JoinHandle<()>) {
    let mut insight = Insight::new();
    let snapshot = reader.snapshot();
    let mut first = assess(&mut insight, &snapshot);
    // A row that lists sent alerts must have the entry of silences, or it looks like an older release.
    let mut maintenance = Maintenance::default();
    maintenance.follow(&reader, &snapshot, &mut first);
    let maintenance = Arc::new(Mutex::new(maintenance));
    let (mut networks, of_networks) = Networks::new(further, &snapshot, &first, &maintenance);
    let (reports, mut explained) = Reports::new(first, &maintenance);
    explained.networks = of_networks;
    let task = tokio::spawn(async move {
        let mut said = 0;
        let mut rule_problems = RuleProblems::default();
        let mut pause = Duration::ZERO;
        let mut alarm = Alarm::default();
        loop {
            let waited = async {
                match pause > limits::OBSERVE_INTERVAL {
                    true => alarm.after(pause).await,
                    false => alarm.tick(limits::OBSERVE_INTERVAL).await,
                }
            };
            if stop.run_until_cancelled(waited).await.is_none() {
                return;
            }
            let (begun, used) = (Instant::now(), cpu_time());
            let snapshot = reader.snapshot();
            if let Some(former) = reports.take_former() {
                insight.resume(former, snapshot.now);
            }
            let mut report = assess(&mut insight, &snapshot);
            canary_net::lock(&maintenance).follow(&reader, &snapshot, &mut report);
            let silences = || canary_net::lock(&maintenance).silences.all();
            networks.follow(&reader, &snapshot, &mut report, silences, pause);
            for event in report.events.iter().filter(|event| event.sequence > said) {
                say(event);
            }
            for problem in rule_problems.due(&report.reach.problems, snapshot.now.time) {
                warn!("rules: {problem}");
            }
            let logged = reports.latest_break();
            for found in insight.pulse().breaks.iter().filter(|found| {
                found.number > logged && found.kind != pulse::BreakKind::ProcessPaused
            }) {
                info!(kind = found.kind.as_str(), "break: {}", found.text);
            }
            pause = canary_insight::pause_after(cpu_time().saturating_sub(used), begun.elapsed());
            said = report.events.last().map_or(said, |event| event.sequence);
            reports.publish(report, insight.pulse(), pause);
        }
    });
    (explained, task)
}

/// The current problems of the rules, each with its begin until it is logged.
#[derive(Debug, Default)]
struct RuleProblems(BTreeMap<String, Option<Time>>);

impl RuleProblems {
    /// The problems to log now. One that ends and comes back is logged again.
    fn due<'a>(&mut self, current: &'a [String], now: Time) -> Vec<&'a String> {
        self.0.retain(|problem, _| current.contains(problem));
        let mut due = Vec::new();
        for problem in current {
            let since = self.0.entry(problem.clone()).or_insert(Some(now));
            if since.take_if(|since| now.since(*since) >= RULE_PROBLEM_LASTS_MIN).is_some() {
                due.push(problem);
            }
        }
        due
    }
}

/// Logs one line for each change of an incident, no matter how many pairs are affected.
fn say(event: &IncidentEvent) {
    let incident = &event.incident;
    let (id, kind, culprit, severity) =
        (incident.id, incident.kind_name(), &incident.culprit, incident.severity.as_str());
    let (confidence, pairs) = (incident.confidence.as_str(), incident.pairs.explained);
    match event.change {
        Change::Opened | Change::Changed => {
            let evidence = incident.text.evidence.join("; ");
            warn!(%id, kind, %culprit, severity, confidence, pairs, evidence, "incident: {}", incident.text.summary);
        }
        Change::Closed => {
            let ended = incident.closed.unwrap_or(event.at).unix_millis();
            let lasted = ended.saturating_sub(incident.since.unix_millis()) / 1000;
            let lasted = humantime::format_duration(Duration::from_secs(lasted));
            info!(%id, kind, %culprit, %lasted, "incident over: {}", incident.text.summary);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_of_the_rules_is_logged_once_after_it_has_lasted() {
        let (start, mut problems) = (canary_net::clock::now().time, RuleProblems::default());
        let current = ["A rule matches no node.".to_owned()];
        // The second, and how many problems exist and are logged then.
        let steps = [(0, 1, 0), (20, 0, 0), (21, 1, 0), (50, 1, 0), (51, 1, 1), (99, 1, 0)];
        for (second, existing, logged) in steps {
            let due = problems.due(&current[..existing], start + Duration::from_secs(second));
            assert_eq!(due.len(), logged, "after {second} s");
        }
    }
}
