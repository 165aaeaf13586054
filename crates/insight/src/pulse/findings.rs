//! Joins the pulse to the incidents: repeated breaks become one, and counters add to all.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::pulse::Counter;
use canary_core::{NodeName, Now, Snapshot, Time};

use super::sources::{DatedRise, PulseSources};
use super::view::{Break, BreakKind, Location};
use super::words;
use crate::incident::finding::{Finding, key};
use crate::incident::{Culprit, Group, Id, Incident, Kind, Pairs, Subkind};
use crate::limits::{CLOSED_MAX, NAMES_LISTED};
use crate::model::{Layer, MODEL};
use crate::text::Sentence;

/// So many breaks within this time are an incident. A failover and its way back are only two.
const REPEATS: (usize, Duration) = (3, Duration::from_secs(1800));
/// A fault may begin this long before a probe or a reading of the counters shows it.
const UNNOTICED: Duration = Duration::from_secs(30);

/// The recent incidents of the probes, and when each fault lasted.
#[derive(Debug, Default)]
pub(super) struct Explanations {
    incidents: BTreeMap<Id, (Arc<Incident>, Range<Time>)>,
    now: Time,
}

fn is_of_pulse(subkind: Option<Subkind>) -> bool {
    use Subkind::*;
    matches!(
        subkind,
        Some(ShortBreaks | ConnectionsCut | MachinePaused | BeatsLost | TransfersSlow)
    )
}

fn includes(pairs: &Pairs, [one, other]: [&NodeName; 2]) -> bool {
    let has = |from, to| {
        pairs.sources.binary_search(from).is_ok() && pairs.targets.binary_search(to).is_ok()
    };
    has(one, other) || has(other, one)
}

impl Explanations {
    pub(super) fn update(&mut self, open: &[Arc<Incident>], now: Now) {
        self.now = now.time;
        for incident in open.iter().filter(|of| of.pairs.explained > 0 && !is_of_pulse(of.subkind))
        {
            let since = now.time.back(now.wall.since(incident.since) + UNNOTICED);
            let since = self.incidents.get(&incident.id).map_or(since, |(_, known)| known.start);
            self.incidents.insert(incident.id, (Arc::clone(incident), since..now.time));
        }
        let kept = if self.incidents.len() > CLOSED_MAX { UNNOTICED } else { REPEATS.1 };
        self.incidents.retain(|_, (_, period)| now.time.since(period.end) < kept);
    }

    /// Until when an incident has explained the faults of a pair.
    pub(super) fn until(&self, pair: [&NodeName; 2]) -> Time {
        let recent =
            self.incidents.values().filter(|(_, period)| self.now.since(period.end) < MODEL.window);
        recent
            .filter(|(of, _)| includes(&of.pairs, pair))
            .map(|(_, period)| period.end)
            .max()
            .unwrap_or_default()
    }

    pub(super) fn replace(&self, finding: &Finding) -> bool {
        let mut open = self.incidents.values().filter(|(_, period)| period.end == self.now);
        is_of_pulse(finding.subkind)
            && open
                .any(|(of, _)| Pairs { both_ways: true, ..of.pairs.clone() }.cover(&finding.pairs))
    }

    /// The incidents that include most pairs of a break, at its time.
    fn of(&self, found: &Break) -> impl Iterator<Item = Id> {
        let all = self.incidents.values().filter(|(incident, period)| {
            let included =
                found.pairs.iter().filter(|pair| includes(&incident.pairs, pair.each_ref()));
            period.contains(&found.time)
                && included.count() as f64 >= MODEL.most * found.pairs.len() as f64
        });
        all.map(|(incident, _)| incident.id)
    }
}

/// A finding with the key that the probes give to a loss there, so that both are one incident.
pub(super) fn finding(
    subkind: Subkind,
    location: &Location,
    sentence: Sentence,
    snapshot: &Snapshot,
) -> Finding {
    let named = location.nodes().to_vec();
    let all = snapshot.nodes().filter(|of| of.expected).map(|of| &of.record).chain([&snapshot.me]);
    let mut rest: Vec<_> =
        all.map(|of| of.name.clone()).filter(|name| named.binary_search(name).is_err()).collect();
    rest.sort_unstable();
    let groups = |from, to| Culprit::Groups { from, to, both_ways: true };
    let (kind, culprit, sources, targets) = match location.clone() {
        Location::Node(name) => (Kind::NodeLossy, Culprit::Node(name), named, rest),
        Location::Path([source, target]) => {
            let culprit =
                Culprit::Path { source: source.clone(), target: target.clone(), both_ways: true };
            (Kind::PathLossy, culprit, vec![source], vec![target])
        }
        Location::Group(label, nodes) => {
            let others = Group { label: None, is_rest: true, nodes: rest.clone() };
            (Kind::GroupLossy, groups(Group { label, is_rest: false, nodes }, others), named, rest)
        }
        Location::Between(_) | Location::Everywhere => {
            let label = location.label();
            let all = Group { is_rest: label.is_none(), label, nodes: rest.clone() };
            (Kind::GroupLossy, groups(all.clone(), all), rest.clone(), rest)
        }
    };
    let explained = match sources == targets {
        true => sources.len() * sources.len().saturating_sub(1),
        false => 2 * sources.len() * targets.len(),
    };
    Finding {
        key: key(Layer::Lossy, &culprit),
        subkind: Some(subkind),
        pairs: Pairs { sources, targets, both_ways: true, explained, contradicting: 0 },
        ..Finding::reported(kind, culprit, None, sentence, Vec::new(), Duration::ZERO)
    }
}

/// The findings about breaks that repeat. One lasts until two further breaks are overdue at the
/// time that is `judged`.
pub(super) fn of_repeats<'a>(
    breaks: impl Iterator<Item = &'a Arc<Break>>,
    explanations: &Explanations,
    judged: Time,
    snapshot: &Snapshot,
) -> Vec<Finding> {
    let mut series: BTreeMap<_, Vec<&Break>> = BTreeMap::new();
    for found in breaks.filter(|of| judged.since(of.time) < REPEATS.1 * 2) {
        // The nodes of a label may change.
        let label = found.location.label();
        let unlabelled = label.is_none().then_some(&found.location);
        series.entry((found.kind, label, unlabelled)).or_default().push(found);
    }
    let goes_on = |series: &[&Break]| {
        series.last_chunk::<{ REPEATS.0 }>().is_some_and(|[first, .., last]| {
            let span = last.time.since(first.time);
            span <= REPEATS.1 && judged.since(last.time) < span.max(MODEL.lasts)
        })
    };
    let of_series = |mut series: Vec<&Break>| {
        let last = *series.last().filter(|_| goes_on(&series))?;
        let subkind = match last.kind {
            BreakKind::Stalled => Subkind::ShortBreaks,
            BreakKind::Cut | BreakKind::ServiceCut => Subkind::ConnectionsCut,
            BreakKind::MachinePaused => Subkind::MachinePaused,
            BreakKind::Partial | BreakKind::ProcessPaused => return None,
        };
        let mut found = finding(subkind, &last.location, words::of_repeats(last), snapshot);
        // Breaks continue an incident about the same culprit, and are the evidence of any other.
        let outage = key(Layer::Failing, &found.culprit);
        let own = [Id::of(&outage), Id::of(&found.key)];
        series.retain(|of| {
            last.time.since(of.time) <= REPEATS.1 && explanations.of(of).all(|id| own.contains(&id))
        });
        if series.iter().any(|of| explanations.of(of).any(|id| id == own[0])) {
            found.key = outage;
        }
        found.since = Some(series.first()?.at);
        found.evidence = series
            .iter()
            .rev()
            .take(REPEATS.0)
            .map(|of| of.text.trim_end_matches('.').to_owned())
            .collect();
        goes_on(&series).then_some(found)
    };
    series.into_values().filter_map(of_series).collect()
}

/// Adds a finding of the pulse. Of two with one key, the tracker keeps the first that is due.
pub(super) fn add(own: &Finding, all: &mut Vec<Finding>) {
    // To the probes, repeated breaks look like a steady loss, and pauses like a broken link.
    let is_of_breaks = !matches!(own.subkind, Some(Subkind::BeatsLost | Subkind::TransfersSlow));
    let is_same =
        |other: &Finding| is_of_breaks && other.cause.is_some() && other.culprit == own.culprit;
    all.retain(|other| {
        !(is_same(other)
            && other.kind == own.kind
            && (other.subkind.is_none() || own.subkind == Some(Subkind::MachinePaused)))
    });
    for other in all.iter_mut().filter(|other| is_same(other)) {
        other.evidence.extend(own.evidence.iter().cloned());
    }
    all.push(own.clone());
}

/// Adds the counters that rose on the blamed hosts since the fault began.
pub(super) fn add_counters(finding: &mut Finding, sources: &PulseSources, now: Now) {
    let nodes: Vec<_> = match &finding.culprit {
        _ if finding.pairs.explained == 0 => return,
        Culprit::Node(name) => vec![name],
        Culprit::Path { source, target, .. } => vec![source, target],
        Culprit::Groups { from, to, .. } => {
            if from.is_rest { to } else { from }.nodes.iter().collect()
        }
        Culprit::Nodes(_) | Culprit::Target(_) => return,
    };
    let since = finding.since.unwrap_or(now.wall).back(UNNOTICED);
    let sources = || nodes.iter().filter_map(|name| sources.get(name));
    let rises =
        sources().flat_map(|source| source.rises.values().map(|rise| (&source.record.name, rise)));
    for (name, DatedRise { rise, since: begun, .. }) in
        rises.filter(|(_, rise)| rise.until >= since).take(NAMES_LISTED)
    {
        finding.evidence.push(format!("{name}: {}", words::rise(rise)));
        // A counter hardly explains the fault if it rose long before, or counts for any program.
        let is_common = matches!(
            rise.counter,
            Counter::ListenQueue | Counter::ReversePath | Counter::ConntrackRace
        );
        if nodes.len() == 1 && !is_common && *begun >= since {
            finding.sentence.prepend(&words::rise(rise));
        }
    }
    if let [name] = nodes[..]
        && sources().any(|source| source.are_counters_hidden)
    {
        finding
            .evidence
            .push(format!("the counters of {name} are not visible to a pod without hostNetwork"));
    }
}
