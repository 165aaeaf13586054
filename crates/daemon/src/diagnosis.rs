//! Lets the monitor of one bot observe its snapshots, and logs each incident once.

mod driver;
mod former_receivers;
mod reports;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_api::Config;
use canary_core::Time;
use canary_insight::{Change, IncidentEvent, NetworkView, limits, pulse};
use canary_net::Alarm;
use canary_net::clock::cpu_time;
use canary_node::Reader;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;
use tracing::instrument::WithSubscriber as _;
use tracing::{info, warn};

pub(crate) use self::driver::Driver;
pub use self::reports::Explained;
use self::reports::Latest;
use crate::error::DaemonError;
use crate::networks::Additional;
use crate::threads::run_apart;

/// A problem of the rules is logged once it has lasted this long. Shorter ones are usual while bots
/// start, or get new rules one after the other.
const RULE_PROBLEM_LASTS_MIN: Duration = Duration::from_secs(30);

/// An observation may wait so long for the CPU. After that, the bot has stood still.
const CPU_WAIT_MAX: Duration = Duration::from_secs(5);

/// An observation begins so long before the tasks that read its report wake up.
const LEAD: Duration = Duration::from_millis(50);

/// Analyses the snapshots of the bot behind `reader`, on its own thread, until `stop`. If the thread
/// ends earlier, it has failed, and its latest report is outdated.
pub fn explain(
    reader: Reader,
    additional: Vec<Additional>,
    config: &Config,
    stop: CancellationToken,
) -> Result<(Explained, oneshot::Receiver<()>), DaemonError> {
    let driver = Arc::new(Driver::new(reader, additional, config));
    let mut observer = driver.new_observer();
    let first = Latest { observation: driver.observe(&mut observer), pause: Duration::ZERO };
    let (sender, latest) = watch::channel(first);
    let explained = Explained::new(Arc::clone(&driver), latest);
    let observing = async move {
        let mut log = Log::default();
        let mut pause = Duration::ZERO;
        let mut alarm = Alarm::default();
        while stop.run_until_cancelled(wait(&mut alarm, pause)).await.is_some() {
            let begun = Instant::now();
            let used_before = cpu_time();
            let observation = driver.observe(&mut observer);
            log.write(&observation.main);
            let used = cpu_time().saturating_sub(used_before);
            pause = canary_insight::pause_after(used, begun.elapsed());
            let took = begun.elapsed().min(used + CPU_WAIT_MAX);
            // A program that embeds the bot may drop the API without a `stop`.
            if sender.send(Latest { observation, pause: took + pause }).is_err() {
                break;
            }
        }
    };
    Ok((explained, run_apart("diagnosis", observing.with_current_subscriber())?))
}

async fn wait(alarm: &mut Alarm, pause: Duration) {
    if pause > limits::OBSERVE_INTERVAL {
        alarm.after(pause).await;
    } else {
        alarm.tick_ahead(limits::OBSERVE_INTERVAL, LEAD).await;
    }
}

/// Remembers which events, breaks and problems were logged.
#[derive(Debug, Default)]
struct Log {
    latest_event: u64,
    latest_break: u64,
    rule_problems: RuleProblems,
}

impl Log {
    fn write(&mut self, NetworkView { assessment, pulse }: &NetworkView) {
        for event in &assessment.events {
            if event.sequence > self.latest_event {
                self.latest_event = event.sequence;
                say(event);
            }
        }
        for problem in self.rule_problems.due(&assessment.reach.problems, assessment.now.time) {
            warn!("reachability rules: {problem}");
        }
        for found in pulse.breaks.iter().filter(|found| found.number > self.latest_break) {
            if found.kind != pulse::BreakKind::ProcessPaused {
                info!(kind = found.kind.as_str(), "brief interruption: {}", found.text);
            }
        }
        self.latest_break = pulse.breaks.last().map_or(0, |last| last.number);
    }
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
            info!(%id, kind, %culprit, %lasted, "incident resolved: {}", incident.text.summary);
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
