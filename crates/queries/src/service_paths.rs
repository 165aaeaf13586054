//! The paths from some nodes to services, as their summaries show them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use canary_core::check_path::{self, look_up_name, server_name, target_name};
use canary_core::{CheckTarget, NodeName, ServiceCheck, Snapshot, Wall};
use canary_history::{Cell, Selection, Series, Spans, Stats, Summary, Timeline, Times};
use futures_util::{StreamExt as _, stream};

use crate::reading::Reading;
use crate::service_check::measuring;
use crate::service_name::Service;
use crate::stored::episodes::{Episode, parse_all};

/// So many nodes sum up their measurements at the same time.
pub(crate) const AT_ONCE: usize = 8;
/// A node that measured for so long while no chosen one did was chosen then.
const TURN_MIN: Duration = Duration::from_secs(3600);
/// A line of a chart has at most so many nodes.
const SOURCES_MAX: usize = 64;
/// The names of the targets that stand for services start with one of these.
const PREFIXES: [&str; 2] = ["check:", "server:"];

/// What one node has measured of one service.
#[derive(Debug)]
pub(crate) struct Path {
    pub(crate) source: NodeName,
    /// Its failures and losses, and the round trips of the network.
    pub(crate) network: Series,
    pub(crate) server: Series,
    pub(crate) look_up: Series,
}

/// The paths to one service.
#[derive(Debug, Default)]
pub(crate) struct Paths {
    /// From the nodes that were chosen to measure it.
    pub(crate) chosen: Vec<Path>,
    /// From those that only did so at their start and during faults.
    pub(crate) others: Vec<Path>,
    /// The other forms under which it was measured.
    pub(crate) former: Vec<ServiceCheck>,
}

/// The series of services, by target and source.
#[derive(Debug, Default)]
pub(crate) struct ServicePaths {
    series: BTreeMap<NodeName, BTreeMap<NodeName, Series>>,
    /// The check of each target that has one.
    checks: BTreeMap<NodeName, ServiceCheck>,
}

/// Selects the targets of all services.
pub(crate) fn all_targets() -> Vec<String> {
    PREFIXES.map(|prefix| format!("*{prefix}")).into()
}

/// Selects the targets of one service, and perhaps some more.
fn targets_of(service: &Service) -> Vec<String> {
    let mut targets = Vec::from_iter(service.names.iter().map(|name| format!("*name={name}")));
    for check in service.forms.iter().filter(|form| !service.has_name_of(form)) {
        let names = [target_name(check), server_name(check)].into_iter().chain(look_up_name(check));
        targets.extend(names.map(|name| name.to_string()));
    }
    targets
}

/// Whether a target may stand for a service. That is much quicker to tell than whether it does.
pub(crate) fn may_be_service(target: &NodeName) -> bool {
    PREFIXES.iter().any(|prefix| target.as_str().starts_with(prefix))
}

impl ServicePaths {
    /// Reads one service. In a large mesh, the nodes that incidents blame come first, and then
    /// those that measure it now.
    pub(crate) async fn of(
        reading: &Reading,
        service: &Service,
        nodes: impl Iterator<Item = &NodeName>,
        cells: &[Cell],
        episodes: &[&Episode],
    ) -> Self {
        let now = measuring(&service.check, &reading.source.snapshot());
        let blamed: BTreeSet<NodeName> = parse_all(
            episodes.iter().flat_map(|of| of.incident.blamed_nodes()).take(SOURCES_MAX / 4),
        );
        let mut nodes = Vec::from_iter(nodes.cloned());
        nodes.sort_by_key(|name| (!blamed.contains(name), !now.contains(name)));
        if cells.len() > 1 {
            nodes.truncate(SOURCES_MAX);
        }
        let mut selections = Vec::new();
        for source in nodes {
            selections.push(Selection::new(source, targets_of(service), cells.to_vec()));
        }
        let asking = stream::iter(selections)
            .map(|of| async { (of.source.clone(), reading.summarize(of).await) });
        let (mut asking, mut paths) = (asking.buffer_unordered(AT_ONCE), Self::default());
        while let Some((source, summary)) = asking.next().await {
            summary
                .series
                .into_iter()
                .for_each(|(target, series)| paths.add(&source, target, series));
        }
        paths
    }

    /// Takes the services out of a summary, each with the sum of its cells.
    pub(crate) fn take_totals(&mut self, source: &NodeName, summary: &mut Summary) {
        let all = std::mem::take(&mut summary.series).into_iter();
        let (services, nodes) = all.partition(|(target, _)| may_be_service(target));
        summary.series = nodes;
        for (target, series) in services {
            self.add(source, target, Series { cells: vec![series.total()], ..series });
        }
    }

    fn add(&mut self, source: &NodeName, target: NodeName, series: Series) {
        if !self.series.contains_key(&target) {
            self.checks.extend(check_path::of_target(&target).map(|check| (target.clone(), check)));
        }
        join(self.series.entry(target).or_default().entry(source.clone()).or_default(), &series);
    }

    /// The services that people had set up or that had an incident, sorted by name.
    pub(crate) fn services(&self, episodes: &[Episode], snapshot: &Snapshot) -> Vec<Service> {
        let affected = episodes.iter().flat_map(|of| &of.affected.checks);
        let affected: BTreeSet<_> = affected.filter(|check| check_path::has_path(check)).collect();
        let mut all: BTreeMap<_, _> =
            affected.into_iter().map(|of| (target_name(of), of)).collect();
        let of_people = self.checks.iter().filter(|(_, check)| is_set_by_people(check));
        all.extend(of_people.map(|(target, check)| (target.clone(), check)));
        let present = Vec::from_iter(snapshot.checks().into_keys());
        let mut by_name: BTreeMap<&str, Vec<&ServiceCheck>> = BTreeMap::new();
        for check in &present {
            for form in snapshot.check_labels.earlier_forms(check) {
                all.entry(target_name(form)).and_modify(|known| *known = check);
            }
        }
        for check in &present {
            all.entry(target_name(check)).and_modify(|known| *known = check);
            if let Some(name) = check.name() {
                by_name.entry(name).or_default().push(check);
            }
        }
        let mut services = BTreeMap::new();
        for check in all.into_values() {
            let namesakes = check.name().and_then(|name| by_name.get(name));
            let namesakes = namesakes.map_or(&[][..], Vec::as_slice);
            let is_by_name = check.name().is_some() && namesakes.len() <= 1;
            let check = namesakes.first().copied().filter(|_| is_by_name).unwrap_or(check);
            let key = (check.title(), (!is_by_name).then(|| target_name(check)));
            services.insert(key, Service::new(check, is_by_name, snapshot));
        }
        services.into_values().collect()
    }

    /// The other forms of a service that have measurements here.
    pub(crate) fn former(&self, service: &Service) -> Vec<ServiceCheck> {
        let own = target_name(&service.check);
        let others = self.checks.iter().filter(|(target, _)| **target != own);
        let former = others.filter(|(target, check)| service.had_target(target, check));
        former.map(|(_, check)| check.clone()).collect()
    }

    /// The paths to a service from some nodes, each of which has its time in the mesh.
    pub(crate) fn to(&self, service: &Service, nodes: &Times) -> Paths {
        let former = self.former(service);
        let mut all: BTreeMap<&NodeName, [Series; 3]> = BTreeMap::new();
        for check in [&service.check].into_iter().chain(&former) {
            let targets = [Some(target_name(check)), Some(server_name(check)), look_up_name(check)];
            for (part, target) in targets.iter().enumerate() {
                let sources = target.as_ref().and_then(|target| self.series.get(target));
                for (source, series) in sources.into_iter().flatten() {
                    if nodes.contains_key(source) {
                        join(&mut all.entry(source).or_default()[part], series);
                    }
                }
            }
        }
        let lengths = all.values().map(|[network, ..]| network.timeline.measured().length());
        let longest = lengths.max().unwrap_or_default();
        let mut paths = Paths { former, ..Paths::default() };
        for (source, [network, server, look_up]) in all {
            let stay = nodes[source].periods().reduce(|first, later| first.start..later.end);
            let Range { start, end }: Range<Wall> = stay.unwrap_or_default();
            let is_chosen =
                network.timeline.measured().length() * 2 > longest.min(end.since(start));
            let group = if is_chosen { &mut paths.chosen } else { &mut paths.others };
            group.push(Path { source: source.clone(), network, server, look_up });
        }
        paths.add_earlier_turns();
        paths
    }
}

impl Paths {
    /// A check may have moved to other nodes during a long period.
    fn add_earlier_turns(&mut self) {
        let mut covered = Timeline::default();
        self.chosen.iter().for_each(|path| covered.fill(&path.network.timeline));
        for other in std::mem::take(&mut self.others) {
            let own = other.network.timeline.measured();
            if own.length() >= own.and(&covered.measured()).length() + TURN_MIN {
                covered.fill(&other.network.timeline);
                self.chosen.push(other);
            } else {
                self.others.push(other);
            }
        }
    }

    /// Counts other nodes as chosen if they had an outage of their own. They only measured during
    /// faults, so the best chosen node stands in for the rest of their time.
    pub(crate) fn add_victims(&mut self, check: &ServiceCheck) {
        let failing = Vec::from_iter(self.chosen.iter().map(|of| of.network.timeline.failing()));
        let known =
            Spans::new(failing.iter().flat_map(Spans::periods), check_path::result_max(check));
        let best = self.chosen.iter().zip(&failing).min_by_key(|(_, failing)| failing.length());
        let best = best.map(|(path, _)| path.network.timeline.clone()).unwrap_or_default();
        for mut other in std::mem::take(&mut self.others) {
            if other.network.timeline.failing().periods().any(|own| !known.cover(&own)) {
                other.network.timeline.fill(&best);
                self.chosen.push(other);
            }
        }
    }
}

/// Adds a series of other times with the same cells.
fn join(sum: &mut Series, other: &Series) {
    sum.timeline.fill(&other.timeline);
    sum.cells.resize_with(other.cells.len().max(sum.cells.len()), Stats::default);
    sum.cells.iter_mut().zip(&other.cells).for_each(|(sum, other)| sum.add(other));
}

fn is_set_by_people(check: &ServiceCheck) -> bool {
    check.kind().reaches_host() || check.kind().target() == CheckTarget::Name
}
