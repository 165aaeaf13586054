//! Asks the history about the past of a case, and compares its answers with the planted faults.

use std::time::Duration;

use canary_core::{EventKind, Instance, NodeName, Wall};
use canary_history::{
    Answer, Finding, History, Incident as Known, IncidentKind, Question, Record, Recorder, answer,
    minutes,
};
use canary_insight::IncidentState;

use super::case::{Case, Location, Pattern, Planted};
use super::truth::name;
use crate::world::{Effect, HostId, World};

/// A case without a fault has questions about so many pairs.
const HEALTHY_PAIRS: usize = 2;

/// The run of a bot, with the number of its events that were read.
type Run = (Instance, Recorder, u64);

/// The records of the hosts that the questions are about.
#[derive(Debug)]
pub(super) struct Past {
    /// Each pair, with the fault that affects it.
    pairs: Vec<([usize; 2], Option<Planted>)>,
    hosts: Vec<(HostId, Option<Run>)>,
    records: Vec<Record>,
    events: Vec<(Wall, EventKind)>,
    /// The last time of the warm-up, and of the case.
    times: (Wall, Wall),
}

/// One answer, and whether the fault of its pair is one that it calls noticeable.
#[derive(Debug)]
pub(super) struct Asked {
    pub(super) finding: Finding,
    pub(super) is_noticeable: bool,
}

impl Past {
    pub(super) fn new(case: &Case) -> Self {
        let rng = &mut fastrand::Rng::with_seed(case.seed ^ 0x7061_7374);
        let all = || (0..case.hosts()).flat_map(|a| (0..case.hosts()).map(move |b| [a, b]));
        let mut pair = |location| {
            let is_hit =
                |[a, b]: &[usize; 2]| case.covers(location, *a, *b) && case.requires(*a, *b);
            rng.choice(all().filter(is_hit).collect::<Vec<_>>())
        };
        let faults = case.faults.iter().map(|fault| (fault.location, Some(*fault)));
        let healthy = [(Location::Everywhere, None); HEALTHY_PAIRS].into_iter();
        let asked = faults.chain(healthy.filter(|_| case.faults.is_empty()));
        let pairs: Vec<_> = asked.filter_map(|(at, fault)| Some((pair(at)?, fault))).collect();
        let is_asked = |host: &usize| pairs.iter().any(|(pair, _)| pair.contains(host));
        let hosts = (0..case.hosts()).filter(is_asked).map(|host| (HostId(host), None)).collect();
        Self { pairs, hosts, records: Vec::new(), events: Vec::new(), times: Default::default() }
    }

    /// Lets each host record its own measurements. `at` counts from the end of the warm-up.
    pub(super) fn observe(&mut self, world: &World, at: Duration) {
        self.times = (world.wall().back(at), world.wall());
        for (host, run) in &mut self.hosts {
            let Some(snapshot) = world.snapshot(*host) else { continue };
            let instance = snapshot.me.instance;
            run.take_if(|(known, ..)| *known != instance);
            let (_, recorder, read) = run.get_or_insert_with(|| (instance, Recorder::default(), 0));
            let is_own = |record: &Record| record.source() == Some(&snapshot.me.name);
            self.records.extend(recorder.observe(&snapshot).into_iter().filter(is_own));
            for event in snapshot.events.since(*read) {
                *read = event.sequence + 1;
                self.events.push((event.wall, event.kind.clone()));
            }
        }
    }

    /// Asks about the time of each fault, or about all of a case without one.
    pub(super) fn ask(&self, case: &Case, incidents: &[&IncidentState]) -> Vec<Asked> {
        let after = |time: Duration| {
            Wall::from_unix_millis(self.times.0.unix_millis() + time.as_millis() as u64)
        };
        let ask = |(pair, fault): &([usize; 2], Option<Planted>)| {
            let names = pair.map(|host| name(host).parse::<NodeName>().expect("names are valid"));
            let [source, target] = &names;
            let period = match fault {
                Some(fault) => after(fault.begins)..after(fault.ends),
                // The last minute is not recorded yet.
                None => self.times.0..self.times.1.back(Duration::from_secs(60)),
            };
            let (there, back) = (self.history(source, target), self.history(target, source));
            let known = incidents.iter().filter(|incident| {
                let has = |from, to| {
                    incident.pairs.sources.contains(from) && incident.pairs.targets.contains(to)
                };
                has(source, target) || has(target, source)
            });
            let known = known.map(|incident| Known {
                kind: IncidentKind::of(incident.kind),
                since: incident.since,
                until: incident.closed,
                summary: incident.text.summary.clone(),
            });
            let baseline = there.baseline(&minutes(&period));
            let is_one_way = !case.requires(pair[1], pair[0]);
            let question =
                Question { baseline, is_one_way, ..Question::new(source, target, period) };
            let finding = answer(&question, &there, &back, &known.collect::<Vec<_>>());
            let is_noticeable = fault.is_some_and(|fault| is_noticeable(case, &fault, &finding));
            Asked { finding, is_noticeable }
        };
        self.pairs.iter().map(ask).collect()
    }

    fn history(&self, source: &NodeName, target: &NodeName) -> History {
        let times = |kind: EventKind| {
            let mut times: Vec<_> =
                self.events.iter().filter(|(_, of)| *of == kind).map(|(at, _)| *at).collect();
            times.sort_unstable();
            times
        };
        History {
            stops: times(EventKind::Left(target.clone())),
            starts: times(EventKind::Restarted(target.clone())),
            ..History::of(&self.records, source, target)
        }
    }
}

/// Whether a fault is at least as large as the smallest one that the answer calls noticeable.
fn is_noticeable(case: &Case, fault: &Planted, finding: &Finding) -> bool {
    let lasts = match fault.pattern {
        Pattern::Periodic(on, _) => Duration::from_secs(on),
        Pattern::Steady | Pattern::Once => fault.ends - fault.begins,
    };
    let share = case.share(fault.location) * fault.duty();
    finding.noticeable.is_some_and(|smallest| match fault.effect {
        _ if case.is_total(fault) => lasts >= smallest.break_of,
        Some(Effect::Drop(loss)) => loss * share >= smallest.loss_ratio,
        _ => false,
    })
}

impl Asked {
    pub(super) fn is(&self, answer: Answer) -> bool {
        self.finding.cause == answer
    }
}
