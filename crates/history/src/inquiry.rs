//! Judges the past of a pair, or of the path from a node to a service: which directions count, the
//! meaning of each incident, and the complete answer.
//!
//! An incident may include only some pairs between its nodes. Then `never_worked` and `many_pairs_fail`
//! count for a pair only if one of its probes failed. `limit_exceeded` then blames no pair: without a
//! fault in the record, the answer is unknown. An incident of a check counts only for the hosts that
//! have measured its fault.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::{Range, RangeInclusive};

use canary_core::check_path::target_name;
use canary_core::{CheckTarget, NodeName, ServiceCheck, Target, Wall};
use canary_insight::{Impairment, Kind};

use crate::answer::{Answer, CheckHistory, Finding, History, Incident, IncidentKind, Question};
use crate::answer::{answer, first_record};
use crate::minute::Minute;
use crate::needs::Needs;
use crate::segment::Record;
use crate::{seconds, when};

/// One node of the pair.
#[derive(Clone, Debug)]
pub struct Party {
    /// Its name.
    pub name: NodeName,
    /// Its address. `None` if the bot no longer knows it.
    pub address: Option<Target>,
}

/// The facts of a recorded incident that decide its meaning for the pair.
#[derive(Clone, Debug)]
pub struct Concern {
    /// `None` if a later release has recorded a kind that this one does not know.
    pub kind: Option<Kind>,
    /// Whether its culprit is a node of the pair, or a group with one.
    pub blames_party: bool,
    /// Whether its culprit is an address.
    pub blames_address: bool,
    /// Whether its sources and targets enclose the pair, in any direction.
    pub encloses_pair: bool,
    /// Whether they also enclose pairs that it is not about.
    pub is_scattered: bool,
    /// The checks that failed in it.
    pub checks: Vec<ServiceCheck>,
    /// The hosts for which they did. `None` if the record does not say.
    pub hosts: Option<BTreeSet<NodeName>>,
    /// How they were bad, if they worked.
    pub impairment: Option<Impairment>,
}

impl Concern {
    fn has_host(&self, host: &NodeName) -> bool {
        self.hosts.as_ref().is_none_or(|hosts| hosts.contains(host))
    }
}

/// The directions of a pair that the rules require.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Required {
    Neither,
    OneWay,
    BothWays,
}

/// A question about a pair, with all that the caller has found out so far.
#[derive(Debug)]
pub struct Inquiry {
    /// The node that measures.
    pub source: Party,
    /// The node that is measured.
    pub target: Party,
    /// The time that is judged.
    pub period: Range<Wall>,
    /// The record from the source to the target.
    pub there: History,
    /// The record of the opposite direction.
    pub back: History,
    /// The incidents and breaks that concern the pair.
    pub incidents: Vec<Incident>,
    /// For both nodes, the times in which the pulse would have found a short break.
    pub watched: [Vec<Range<Wall>>; 2],
    /// The record of the path, if the target is a service. It takes the place of `there`.
    pub service: Option<CheckHistory>,
    required: Required,
    /// Whether the period was shortened to the begin of the record.
    is_shortened: bool,
}

impl Inquiry {
    /// If the rules require only the opposite direction, the inquiry is about that one.
    pub fn new(mut source: Party, mut target: Party, period: Range<Wall>, needs: &Needs) -> Self {
        let excludes_there = needs.excludes(&source.name, &target.name);
        let excludes_back = needs.excludes(&target.name, &source.name);
        if excludes_there && !excludes_back {
            std::mem::swap(&mut source, &mut target);
        }
        let required = match (excludes_there, excludes_back) {
            (true, true) => Required::Neither,
            (false, false) => Required::BothWays,
            _ => Required::OneWay,
        };
        Self {
            source,
            target,
            period,
            there: History::default(),
            back: History::default(),
            incidents: Vec::new(),
            watched: Default::default(),
            service: None,
            required,
            is_shortened: false,
        }
    }

    /// An inquiry about the path to a service.
    pub fn about_service(source: Party, path: CheckHistory, period: Range<Wall>) -> Self {
        let name = path.check.title().parse().unwrap_or_else(|_| target_name(&path.check));
        let target = Party { name, address: None };
        Self { service: Some(path), ..Self::new(source, target, period, &Needs::default()) }
    }

    /// The record from the source to the node or the service.
    pub fn forward(&self) -> &History {
        self.service.as_ref().map_or(&self.there, |path| &path.network)
    }

    /// Whether the rules require any direction.
    pub fn is_required(&self) -> bool {
        self.required != Required::Neither
    }

    /// The source and the target.
    pub fn names(&self) -> [&NodeName; 2] {
        [&self.source.name, &self.target.name]
    }

    /// The minutes of the period.
    pub fn minutes(&self) -> RangeInclusive<Minute> {
        seconds::minutes(&self.period)
    }

    /// Takes the records of the required directions.
    pub fn read(&mut self, records: &[Record]) {
        if self.required != Required::Neither {
            self.there = History::of(records, &self.source.name, &self.target.name);
        }
        if self.required == Required::BothWays {
            self.back = History::of(records, &self.target.name, &self.source.name);
        }
    }

    /// A node that the bot does not know, if the pair has no record either.
    pub fn unknown_node(&self) -> Option<&NodeName> {
        let last = *self.minutes().end();
        let mut samples =
            self.forward().samples.range(..=last).chain(self.back.samples.range(..=last));
        let target = self.service.is_none().then_some(&self.target);
        let unknown = [&self.source].into_iter().chain(target).find(|of| of.address.is_none())?;
        samples.next().is_none().then_some(&unknown.name)
    }

    /// Leaves out the time before a new pair was measured, in which there was nothing to record.
    /// This is at most half of the period, because a short record says too little about it.
    pub fn begin_with_record(&mut self) {
        let Range { start, end } = self.period;
        let middle = end.back(end.since(start) / 2);
        let first = first_record(self.forward(), &self.back);
        if let Some(first) = first.filter(|first| start < *first && *first <= middle) {
            self.period.start = first;
            self.is_shortened = true;
        }
    }

    /// The meaning of an incident for the pair. `None` if it does not concern the pair.
    pub fn meaning(&self, concern: &Concern) -> Option<IncidentKind> {
        if self.required == Required::Neither {
            return None;
        }
        if let Some(path) = &self.service {
            return meaning_for_service(path, concern);
        }
        if concern.kind == Some(Kind::CheckFailed) {
            return self.meaning_of_checks(concern);
        }
        let kind = concern.kind.map_or(IncidentKind::Other, IncidentKind::of);
        // The incident of a host that only dials out may list none of its pairs.
        let is_silent = self.required == Required::OneWay && kind == IncidentKind::NodeUnreachable;
        let is_of_host = is_silent || matches!(kind, IncidentKind::Host | IncidentKind::Busy);
        match concern.encloses_pair || concern.blames_party && is_of_host {
            false => None,
            true if !concern.is_scattered => Some(kind),
            // It may be about other pairs, so it neither blames nor acquits this one.
            true if concern.kind.is_some_and(Kind::exceeds_limit) => Some(IncidentKind::LowLoss),
            true => self.has_failed().then_some(kind),
        }
    }

    fn meaning_of_checks(&self, concern: &Concern) -> Option<IncidentKind> {
        for check in &concern.checks {
            let is_service = check.kind().target() == CheckTarget::Port;
            let is_at_pair = self.source.serves(check) || self.target.serves(check);
            // Nothing here knows the address behind a name.
            let may_be_at_pair = is_at_pair || check.host().parse::<IpAddr>().is_err();
            let failed_for_party = concern.blames_party && may_be_at_pair;
            if is_service && (failed_for_party || concern.blames_address && is_at_pair) {
                return Some(IncidentKind::Check);
            }
        }
        concern.blames_party.then_some(IncidentKind::Other)
    }

    fn has_failed(&self) -> bool {
        let there = self.there.samples.range(self.minutes());
        let mut samples = there.chain(self.back.samples.range(self.minutes()));
        samples.any(|(_, sample)| sample.failures > 0 || sample.failure.is_some())
    }

    /// Judges the period. `reached` has the nodes of the pair that all other nodes reached at a
    /// time.
    pub fn judge(&self, reached: Vec<(NodeName, Wall)>) -> Finding {
        let period = seconds::period(self.period.start, self.period.end);
        let question = Question {
            watched: self.watched.clone(),
            baseline: self.forward().baseline(&self.minutes()),
            port: self.target.address.as_ref().map(Target::port),
            is_one_way: self.required == Required::OneWay,
            reached,
            ..Question::new(&self.source.name, &self.target.name, period)
        };
        match &self.service {
            Some(path) => path.answer(&question, &self.incidents),
            None => answer(&question, &self.there, &self.back, &self.incidents),
        }
    }

    /// Adds to a finding which directions and which time it is about.
    pub fn state_limits(&self, finding: &mut Finding, now: Wall) {
        let [source, target] = self.names();
        if self.required == Required::Neither {
            finding.cause = Answer::Unknown;
            finding.gaps.clear();
            finding.sentence = format!(
                "Unknown: the reachability rules don't require the path between {source} and {target}, so it isn't measured."
            );
        } else if self.required == Required::OneWay {
            finding.sentence +=
                &format!(" Only connections from {source} to {target} are required and measured.");
        }
        for sentence in self.service.iter().flat_map(CheckHistory::origins) {
            finding.sentence += &format!(" {sentence}");
        }
        let Range { start, end } = self.period;
        if self.is_shortened {
            let begin = when::clock(start, Minute::of(start).start() != start);
            finding.sentence += &format!(" The data starts at {begin}.");
        } else if !finding.gaps.is_empty() && when::date(end) != when::date(now) {
            finding.sentence += &format!(" The period starts on {}.", when::date(start));
        }
    }
}

/// An incident concerns a path if it has its check and a node whose measurements the record has, or if
/// all paths of the source lose packets.
fn meaning_for_service(path: &CheckHistory, concern: &Concern) -> Option<IncidentKind> {
    if concern.kind == Some(Kind::NodeLossy) {
        return concern.blames_party.then_some(IncidentKind::Degraded);
    }
    let own: Vec<_> = path.former.iter().chain([&path.check]).map(target_name).collect();
    let has_check = concern.checks.iter().any(|check| own.contains(&target_name(check)));
    let has_host = path.stand_ins.iter().chain([&path.source]).any(|host| concern.has_host(host));
    (has_check && has_host).then_some(match concern.impairment {
        Some(Impairment::Loss) => IncidentKind::Degraded,
        Some(Impairment::SlowPath) => IncidentKind::SlowCheck,
        Some(_) => IncidentKind::Check,
        None if concern.blames_party => IncidentKind::NodeFailing,
        None => IncidentKind::PathsFailing,
    })
}

impl Party {
    /// Whether a check has its address or its name.
    fn serves(&self, check: &ServiceCheck) -> bool {
        self.address.as_ref().is_some_and(|address| address.host() == check.host())
            || check.host().split('.').next() == Some(self.name.as_str())
    }
}
