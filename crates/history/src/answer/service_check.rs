//! Answers whether the network between a node and a service was the cause of a problem. The counts
//! get the tests of a pair. The times of the server are recorded apart, so it can be named instead.

use std::time::Duration;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{CheckKind, Failure, LatencyCode, check_path, is_slow};
use canary_insight::format;
use canary_insight::recorded::is_slow_answer;

use super::record::Fault;
use super::{
    Answer, CheckHistory, Finding, History, Incident, IncidentKind, Question, breaks, counts, spell,
};
use crate::sample::Sample;
use crate::seconds::minutes;
use crate::spans::{later, overlap};

impl CheckHistory {
    /// Answers a question about its path.
    pub(crate) fn answer(&self, question: &Question<'_>, incidents: &[Incident]) -> Finding {
        let span = minutes(&question.period);
        let packets = check_path::round_trips(&self.check).into();
        let mut finding = Finding::measured(question, &self.network, packets);
        if finding.median.is_none() {
            finding.median = self.server.median(&span).map(LatencyCode::decode);
            finding.worst = self.server.worst(&span).map(LatencyCode::decode);
            finding.baseline = self.server.baseline(&span).map(LatencyCode::decode);
        }
        let incidents: Vec<_> =
            incidents.iter().filter(|of| of.overlaps(&question.period)).collect();
        let faults = [
            self.lost_packets(question, &finding, &incidents),
            self.failures(question, &finding, &incidents),
            self.slow_path(question, &incidents),
            self.dead_address(question),
            self.late_large_packets(question),
            self.slow_look_up(question),
            self.slow_server(question),
        ];
        let faults: Vec<_> = faults.into_iter().flatten().collect();
        (finding.cause, finding.sentence) = self.conclude(question, &finding, &faults, &incidents);
        finding
    }

    fn conclude(
        &self,
        question: &Question<'_>,
        finding: &Finding,
        faults: &[Fault],
        incidents: &[&Incident],
    ) -> (Answer, String) {
        let Question { source, target, .. } = question;
        let quoted = incidents.first().map(|of| format!(" There was an incident: {}", of.summary));
        let quoted = quoted.unwrap_or_default();
        if let Some(Fault { words, .. }) = faults.iter().find(|of| of.cause == Answer::Network) {
            let sentence = format!(
                "It was the network{words}.{quoted} A check can't tell in which direction."
            );
            return (Answer::Network, sentence);
        }
        let unknown = faults.iter().find(|fault| fault.cause == Answer::Unknown);
        let is_own_outage =
            unknown.is_none() && !finding.failing.is_zero() && self.stand_ins.is_empty();
        if let Some(fault) = faults.first().filter(|_| is_own_outage && !finding.gaps.is_empty()) {
            let sentence = format!(
                "It was the service: {}.{quoted} {source} didn't check it {}, so the network \
                 isn't cleared for that time.",
                fault.words,
                spell(question, &finding.gaps)
            );
            return (Answer::NotNetwork, sentence);
        }
        let doubt = match unknown {
            Some(fault) => Some(fault.words.clone()),
            None if !finding.gaps.is_empty() => {
                Some(format!("{source} didn't check {target} {}", spell(question, &finding.gaps)))
            }
            None if faults.is_empty()
                && incidents.iter().any(|of| self.may_have_missed(of, question)) =>
            {
                Some(format!("the checks from {source} show no fault"))
            }
            // A firewall may have blocked only this node.
            None if !self.stand_ins.is_empty() => {
                let cause = faults.first().map(|fault| format!(", although {}", fault.words));
                let cause = cause.unwrap_or_default();
                Some(format!(
                    "other nodes saw no network fault{cause}, but that doesn't clear {source}"
                ))
            }
            None => None,
        };
        if let Some(doubt) = doubt {
            return (Answer::Unknown, format!("Unknown: {doubt}.{quoted}"));
        }
        let cause = match faults.first() {
            Some(fault) => format!(": {}.{quoted} The check tested", fault.words),
            None => ", as far as the check can tell. It tested".to_owned(),
        };
        let missed = finding.noticeable.map_or_else(String::new, |noticeable| {
            let seconds = noticeable.break_of.as_secs();
            if noticeable.loss_ratio >= 1.0 {
                return format!("interruptions under {seconds} s, packet loss, ");
            }
            let loss = format::percent((noticeable.loss_ratio * 100.0).ceil(), 0);
            format!("interruptions under {seconds} s, packet loss under {loss}, ")
        });
        let tested = self.tested();
        let has_large =
            self.check.as_str().starts_with("https:") || self.check.as_str().contains("#size=");
        let large = if has_large { "" } else { ", large packets" };
        let sentence = format!(
            "Not the network{cause} {tested}. It doesn't cover {missed}other ports{large} or throughput."
        );
        (Answer::NotNetwork, sentence)
    }

    /// The times of an outage are those of all its checks and hosts. Those of this path are exact to an
    /// interval, unless they may be in another record.
    fn may_have_missed(&self, incident: &Incident, question: &Question<'_>) -> bool {
        let period = &question.period;
        let around = period.start.back(CHECK_INTERVAL)..later(period.end, CHECK_INTERVAL);
        let is_outage =
            matches!(incident.kind, IncidentKind::PathsFailing | IncidentKind::NodeFailing);
        !is_outage
            || !self.failing(&around).is_empty()
            || self.is_mixed() && !self.network.has_changed_in(incident)
    }

    /// Whether other nodes or addresses have filled its gaps.
    fn is_mixed(&self) -> bool {
        !self.stand_ins.is_empty() || !self.former.is_empty()
    }

    fn tested(&self) -> String {
        let service = self.check.service();
        match self.check.kind() {
            CheckKind::Gateway => format!("pings to {service}"),
            CheckKind::Tcp => format!("new TCP connections to {service}"),
            kind => format!("{} {service}", kind.profile().attempts),
        }
    }

    /// The failures that weigh most against the network.
    fn failures(
        &self,
        question: &Question<'_>,
        finding: &Finding,
        incidents: &[&Incident],
    ) -> Option<Fault> {
        if finding.failing.is_zero() {
            return None;
        }
        let Question { source, target, period, .. } = question;
        let worst = breaks::failures(period, &self.network)
            .min_by_key(|(failure, is_accepted)| (!is_silence(*failure), *is_accepted));
        let (failure, is_accepted) = worst.unzip();
        let mut length = format::length(finding.failing);
        // Each failure stands for a whole interval.
        if check_path::stretch(&self.check) > 1 {
            length =
                format!("about {length}, in {} of {} attempts", finding.failures, finding.attempts);
        }
        Some(match failure {
            Some(Failure::Dns) => {
                let words = format!("DNS lookups of {target} failed for {length}");
                Fault::counted(words, Answer::Unknown)
            }
            Some(Failure::Timeout) if is_accepted == Some(true) => {
                let words = format!(
                    "{target} accepted connections from {source}, but didn't respond for {length}. The server probably hung, although a path that drops large packets would look the same"
                );
                Fault::counted(words, Answer::Unknown)
            }
            Some(failure) if is_silence(failure) => {
                let words =
                    format!(" or the server: {source} got no response from {target} for {length}");
                Fault::counted(words, Answer::Network)
            }
            Some(Failure::Other) | None => {
                Fault::counted(format!("{target} failed for {length}"), Answer::Unknown)
            }
            Some(Failure::Refused | Failure::Reset)
                if has(incidents, IncidentKind::NodeFailing) =>
            {
                let words = format!(
                    "{target} refused connections from {source} for {length} but accepted others, which suggests a firewall"
                );
                Fault::counted(words, Answer::Unknown)
            }
            Some(Failure::Refused | Failure::Reset) => {
                let words = format!(
                    "{target}, or a firewall in front of it, refused connections from {source} for {length}"
                );
                Fault::counted(words, Answer::NotNetwork)
            }
            Some(_) => {
                let words = format!("{target} returned errors for {length}");
                Fault::counted(words, Answer::NotNetwork)
            }
        })
    }

    /// One host has few measurements. An incident had those of all hosts, so any loss during it confirms it.
    fn lost_packets(
        &self,
        question: &Question<'_>,
        finding: &Finding,
        incidents: &[&Incident],
    ) -> Option<Fault> {
        let Question { source, target, .. } = question;
        let Finding { losses, attempts, .. } = finding;
        let counted = counts::losses(question, &self.network);
        let mut of_loss = incidents.iter().filter(|of| of.kind == IncidentKind::Degraded);
        let has_incident =
            of_loss.any(|of| self.losses(&overlap(&of.span(), &question.period)) > 0);
        if !has_incident && counted.as_ref()?.cause != Answer::Network {
            return counted;
        }
        let rival = match self.check.kind() {
            CheckKind::Ping => "ping rate limiting",
            CheckKind::Ntp => "rate limiting",
            CheckKind::Dns | CheckKind::DnsAtServer | CheckKind::NameServer => {
                "a DNS server that drops queries"
            }
            _ => "a full accept queue",
        };
        let mut words = format!(
            ", or {rival}: packets between {source} and {target} were lost ({losses} in {attempts} attempts)"
        );
        if !finding.failing.is_zero() {
            words += &format!(", and {target} failed for {}", format::length(finding.failing));
        }
        Some(Fault::counted(words, Answer::Network))
    }

    fn slow_path(&self, question: &Question<'_>, incidents: &[&Incident]) -> Option<Fault> {
        // A gateway answers when it has nothing else to do.
        let counted = counts::slowness(question, &self.network).filter(|_| {
            self.check.kind() != CheckKind::Gateway && !self.has_two_round_trips(question)
        })?;
        // Each node and each address has its own baseline round trip.
        let mut samples = self.network.samples.range(minutes(&question.period));
        if self.is_mixed() && samples.all(|(_, sample)| sample.baseline.is_none()) {
            return None;
        }
        if counted.cause != Answer::Network && !has(incidents, IncidentKind::SlowCheck) {
            return Some(counted);
        }
        let Question { source, target, .. } = question;
        let words = format!(": round trips between {source} and {target} took longer than normal");
        Some(Fault::counted(words, Answer::Network))
    }

    /// Whether the source found no minute slow, and many of the fast minutes have had round trips as
    /// long as those of the others.
    fn has_two_round_trips(&self, question: &Question<'_>) -> bool {
        let span = minutes(&question.period);
        let samples = self.network.samples.range(span.clone()).map(|(_, sample)| sample);
        let Some(longest) = samples.clone().filter_map(|of| of.latency).map(|of| of.median).max()
        else {
            return false;
        };
        let all = self.network.before(&span).chain(samples.clone()).filter_map(|of| of.latency);
        let fast = all.filter(|latency| is_slow(longest, latency.median));
        let (mixed, pure): (Vec<_>, Vec<_>) = fast.partition(|of| !is_slow(longest, of.worst));
        mixed.len() > pure.len() && samples.into_iter().all(|sample| sample.baseline.is_none())
    }

    fn dead_address(&self, question: &Question<'_>) -> Option<Fault> {
        let Question { source, target, .. } = question;
        let count = marked(question, &self.look_up)?;
        let words = format!(
            "one address of {target} was unreachable from {source} in {count}. The cause may be that server or the network"
        );
        Some(Fault::counted(words, Answer::Unknown))
    }

    fn late_large_packets(&self, question: &Question<'_>) -> Option<Fault> {
        counts::losses(question, &self.server)?;
        let count = marked(question, &self.server)?;
        let words = format!(
            "large packets from {} arrived late in {count}. The cause may be the server or packet loss",
            question.target
        );
        Some(Fault::counted(words, Answer::Unknown))
    }

    fn slow_look_up(&self, question: &Question<'_>) -> Option<Fault> {
        let slowness = slowness(question, &self.look_up)?;
        let words = format!(
            "DNS lookups of {} were slow {slowness}. The cause may be a DNS server or the network",
            question.target
        );
        Some(Fault::counted(words, Answer::Unknown))
    }

    fn slow_server(&self, question: &Question<'_>) -> Option<Fault> {
        let span = minutes(&question.period);
        let words = format!(
            "{} was slow to respond {}",
            question.target,
            slowness(question, &self.server)?
        );
        match self.network.median(&span) {
            Some(_) => Some(Fault::counted(words, Answer::NotNetwork)),
            None => {
                let words = format!("{words}. The cause may be the server or the network");
                Some(Fault::counted(words, Answer::Unknown))
            }
        }
    }
}

fn has(incidents: &[&Incident], kind: IncidentKind) -> bool {
    incidents.iter().any(|incident| incident.kind == kind)
}

fn is_silence(failure: Failure) -> bool {
    matches!(failure, Failure::Timeout | Failure::Unreachable)
}

/// The measurements of a period that a record has as `losses`, in words. `None` if there are none.
fn marked(question: &Question<'_>, history: &History) -> Option<String> {
    let samples = history.samples.range(minutes(&question.period)).map(|(_, sample)| sample);
    let marked: u64 = samples.clone().map(|sample| u64::from(sample.losses)).sum();
    let all: u64 = samples.map(|sample| u64::from(sample.attempts)).sum();
    (marked > 0).then(|| format!("{marked} of {all} attempts"))
}

/// The time and the number of the slow minutes of a period, in words. `None` if there are none.
fn slowness(question: &Question<'_>, history: &History) -> Option<String> {
    let samples = history.samples.range(minutes(&question.period));
    let mut slow: Vec<_> = samples.filter_map(|(_, sample)| slow_answer(sample)).collect();
    slow.sort_unstable();
    Some(format!("({} ms) for {} min", slow.get(slow.len() / 2)?.as_millis(), slow.len()))
}

/// The median time of the answers of a minute, if people feel it.
fn slow_answer(sample: &Sample) -> Option<Duration> {
    let baseline = sample.baseline?.decode();
    sample.median().filter(|took| is_slow_answer(*took, baseline))
}
