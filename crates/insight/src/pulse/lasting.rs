//! Finds faults of held connections that last: lost beats, failing bursts and idle timeouts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::pulse::{BEAT, Bursts, ZONE};
use canary_core::{Snapshot, Time};

use super::findings::{Explanations, finding};
use super::locate::{Located, Locations, Trials};
use super::sources::{Count, Edge, Mesh};
use super::view::{FactKind, Location};
use super::words;
use crate::incident::finding::{Finding, wall};
use crate::incident::{Confidence, Subkind};
use crate::model::MODEL;
use crate::search::fit::{Fit, TimedCount};
use crate::text::{Sentence, count, list};

/// A lower loss is not reported: it harms few programs, and the window is too short for it.
const LOSS_MIN: f64 = 0.002;
/// From this loss on, the probes find the cause, and single packets no longer count as passing.
const LOSS_OF_PROBES: f64 = 0.02;
/// A burst is slow if it takes so many times as long as most do, which is at least this time.
const SLOW: (u32, Duration) = (10, Duration::from_micros(500));
/// The most causes of each kind.
const CAUSES_MAX: usize = 4;
/// The probes say more about a fault that both can see, so they get this time to name it.
const PROBES_FIRST: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Symptom {
    Loss,
    BurstsFail,
    BurstsSlow,
}

/// A fault that lasts.
#[derive(Debug)]
pub(super) struct Lasting {
    symptom: Symptom,
    located: Located,
    since: Option<Time>,
    /// Whether it may open an incident now.
    is_due: bool,
}

/// The faults that no incident of the probes explains. Those found `before` need less evidence.
pub(super) fn find(
    locations: &Locations<'_>,
    explanations: &Explanations,
    before: &[Lasting],
    snapshot: &Snapshot,
) -> Vec<Lasting> {
    let mesh = locations.mesh;
    let explained: Vec<_> = mesh
        .direct
        .iter()
        .map(|edge| explanations.until(edge.ends.map(|node| mesh.name(node))))
        .collect();
    let counts = |edge: usize| {
        let since = explained[edge];
        mesh.direct[edge].counts.iter().filter(move |count| count.period.start > since)
    };
    let losses = (0..mesh.direct.len()).map(|edge| {
        let (bad, all) = sum(counts(edge));
        Trials { bad, all, chance: MODEL.pulse_by_chance_min }
    });
    let losses: Vec<_> = losses.collect();
    let mut times: Vec<_> = mesh.direct.iter().filter_map(burst_time).collect();
    times.sort_unstable();
    let slow = times.get(times.len() / 4).map_or(SLOW.1, |usual| SLOW.1.max(*usual)) * SLOW.0;
    let bursts = |is_bad: &dyn Fn(&Edge<'_>) -> bool| {
        let trial = |(index, edge): (usize, &Edge<'_>)| {
            let (lost, beats) = sum(edge.counts.iter().rev().take(Bursts::COUNT));
            let loss = lost / beats.max(1.0);
            // Bursts from the time of an incident belong to it.
            let has_result = mesh.is_open(edge)
                && loss < LOSS_OF_PROBES
                && counts(index).count() >= edge.counts.len().min(Bursts::COUNT);
            let by_loss = (loss * Bursts::PACKETS as f64).powi(Bursts::COUNT as i32);
            Trials::one(has_result.then(|| is_bad(edge)), by_loss.max(MODEL.pulse_by_chance_min))
        };
        mesh.direct.iter().enumerate().map(trial).collect()
    };
    let mut found = Vec::new();
    for (symptom, trials) in [
        (Symptom::BurstsFail, bursts(&|edge| edge.connection.bursts == Bursts::Fail)),
        (Symptom::BurstsSlow, bursts(&|edge| burst_time(edge) > Some(slow))),
        (Symptom::Loss, losses),
    ] {
        for mut located in causes(locations, trials) {
            let is_known = before
                .iter()
                .any(|of| (of.symptom, &of.located.location) == (symptom, &located.location));
            let (mut since, mut is_due) = (None, true);
            let is_clear = if symptom == Symptom::Loss {
                let all = located.edges.iter().flat_map(|edge| counts(*edge));
                let Some((begun, rate)) = present_loss(all.clone()) else { continue };
                // A healthy network may lose as much on all connections.
                is_due = located.contrast >= MODEL.opens
                    && goes_on(all, located.rate_elsewhere, snapshot);
                (since, located.rate) = (Some(begun), rate);
                rate >= LOSS_MIN && located.lead >= MODEL.lead_sure
            } else {
                located.rate >= 1.0 - MODEL.misfit_max
            };
            if is_known || is_clear && located.value >= MODEL.opens {
                found.push(Lasting { symptom, located, since, is_due });
            }
        }
    }
    found
}

fn burst_time(edge: &Edge<'_>) -> Option<Duration> {
    if let Bursts::Take(excess) = edge.connection.bursts { Some(excess) } else { None }
}

/// The lost beats, and all beats.
fn sum<'a>(counts: impl Iterator<Item = &'a Count>) -> (f64, f64) {
    counts.fold((0.0, 0.0), |(lost, all), count| (lost + count.lost, all + count.beats))
}

/// The best causes, each given the earlier ones. A cause that fits only some of its connections,
/// such as one of several parallel links, ends the list: any node could be blamed for a part of it.
fn causes(locations: &Locations<'_>, mut trials: Vec<Trials>) -> impl Iterator<Item = Located> {
    let next = move || {
        let located = locations.best(&trials, true).filter(|located| located.is_even)?;
        // A shared cause is the background of further ones. The connections of any other cause are
        // left out, because they would hide such a background.
        let is_shared = matches!(located.location, Location::Everywhere | Location::Between(_));
        let chance = (located.rate * MODEL.unevenness).min(1.0 - MODEL.misfit_max);
        for edge in &located.edges {
            trials[*edge] =
                if is_shared { Trials { chance, ..trials[*edge] } } else { Trials::default() };
        }
        Some(located)
    };
    std::iter::from_fn(next).take(CAUSES_MAX)
}

/// The begin and the rate of a loss. `None` if it was a single moment, or is over.
fn present_loss<'a>(counts: impl Iterator<Item = &'a Count> + Clone) -> Option<(Time, f64)> {
    let lossy = || counts.clone().filter(|count| count.lost > 0.0).map(|count| &count.period);
    let (first, last) = (lossy().min_by_key(|of| of.end)?, lossy().max_by_key(|of| of.start)?);
    let (lost, beats) = sum(counts.clone().filter(|count| count.period.end >= first.end));
    let (_, clean) = sum(counts.clone().filter(|count| count.period.start > last.start));
    let rate = lost / (beats - clean);
    let is_over = clean * rate >= MODEL.closes;
    (last.start >= first.end + MODEL.lasts && !is_over).then_some((first.start, rate))
}

/// Whether the test of the probes finds a loss beyond `chance` that goes on. The beats of one second
/// count as one attempt, so that the rates are those of probes.
fn goes_on<'a>(counts: impl Iterator<Item = &'a Count>, chance: f64, snapshot: &Snapshot) -> bool {
    let beat = BEAT.as_secs_f64();
    let attempts = counts.map(|count| TimedCount {
        at: count.period.end,
        bad: count.lost,
        all: count.beats * beat,
    });
    let chance = MODEL.pulse_by_chance_max.min(chance / beat);
    let fit = Fit::from_counts(attempts, chance, snapshot.publish_interval, snapshot.now.time);
    fit.nats >= MODEL.opens && fit.goes_on()
}

impl Lasting {
    /// The subject, the verb in the present and in the present perfect, and the advice.
    fn words(&self) -> (String, [&'static str; 2], &'static str) {
        let way = words::way(&self.located.location, self.located.direction);
        match self.symptom {
            Symptom::Loss => (
                format!("about {} % of the packets {way}", words::percent(self.located.rate)),
                ["are lost", "have been lost"],
                "look at the links and queues there",
            ),
            Symptom::BurstsFail => (
                format!("bursts {way}"),
                ["lose packets", "have lost packets"],
                "single packets arrive, but transfers will crawl; look for a shaper, a small queue or wrong offload settings",
            ),
            Symptom::BurstsSlow => (
                format!("bursts {way}"),
                [
                    "take over ten times as long as others",
                    "have taken over ten times as long as others",
                ],
                "transfers will be slow; look at the speed of the link, and for a shaper",
            ),
        }
    }

    pub(super) fn fact(&self) -> (FactKind, Location, String) {
        let (mut subject, [verb, _], advice) = self.words();
        subject[..1].make_ascii_uppercase();
        let kind = if self.symptom == Symptom::Loss { FactKind::Loss } else { FactKind::Bursts };
        (kind, self.located.location.clone(), format!("{subject} {verb}: {advice}."))
    }

    /// `None` for a little loss and for narrow links between zones, where both are normal.
    pub(super) fn finding(&self, snapshot: &Snapshot) -> Option<Finding> {
        let Located { location, direction, edges, .. } = &self.located;
        let records = || snapshot.nodes().map(|member| &member.record).chain([&snapshot.me]);
        let is_host = matches!(location, Location::Node(name) if {
            let zone = records().find(|record| record.name == *name)?.labels.value(ZONE);
            zone.is_none() || records().filter(|record| record.labels.value(ZONE) == zone).count() > 1
        });
        let subkind = match self.symptom {
            Symptom::Loss if is_host => Subkind::BeatsLost,
            Symptom::BurstsSlow if is_host => Subkind::TransfersSlow,
            Symptom::BurstsFail => Subkind::TransfersSlow,
            _ => return None,
        };
        let (subject, [_, verb], advice) = self.words();
        let way = words::way(location, *direction);
        let mut found = Finding {
            since: self.since.map(|since| wall(since, snapshot.now)),
            evidence: vec![format!(
                "the pulse measures this on {} {way}",
                count(edges.len(), "path")
            )],
            unchanged_for: PROBES_FIRST,
            is_due: self.is_due,
            ..finding(
                subkind,
                location,
                Sentence::new(format!("{subject} {verb}"), advice),
                snapshot,
            )
        };
        if self.located.lead < MODEL.lead_sure {
            found.doubt(Confidence::Medium, "another cause is possible, but less likely");
        }
        Some(found)
    }
}

/// One fact for each timeout, with the zones or nodes between which it was found.
pub(super) fn idle_timeouts(mesh: &Mesh<'_>) -> Vec<(FactKind, Location, String)> {
    let mut found: BTreeMap<_, (BTreeSet<_>, BTreeSet<_>)> = BTreeMap::new();
    for edge in mesh.direct.iter().chain(&mesh.through_service).filter(|edge| mesh.is_open(edge)) {
        let Some(dropped) = edge.connection.idle.dropped else { continue };
        let [from, to] = edge.ends.map(|node| &mesh.nodes[node].record);
        let way = match (from.labels.value(ZONE), to.labels.value(ZONE)) {
            _ if edge.connection.is_service => "through Services".to_owned(),
            (Some(from), Some(to)) if from != to => format!("from zone {from} to zone {to}"),
            _ => format!("from {} to {}", from.name, to.name),
        };
        let (ways, nodes) = found.entry((dropped, edge.connection.idle)).or_default();
        ways.insert(way);
        nodes.insert(from.name.clone());
    }
    let facts = found.into_iter().map(|((dropped, limit), (ways, nodes))| {
        let text = words::idle_text(&list(&Vec::from_iter(ways)), limit);
        (FactKind::IdleTimeout(dropped), Location::Group(None, Vec::from_iter(nodes)), text)
    });
    facts.collect()
}
