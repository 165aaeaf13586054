//! The past of one pair, and whether the network was the cause of a problem.

pub(crate) mod episodes;
pub(crate) mod layout;
pub(crate) mod past;
pub(crate) mod pulse;
pub(crate) mod questions;
pub(crate) mod report;
pub(crate) mod silences;
pub(crate) mod stored_events;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use canary_core::{CheckKind, LatencyCode, NodeName, ServiceCheck, Snapshot, Wall};
use canary_history::{
    Answer, Finding, History, Incident as Known, IncidentKind, Minute, Question, Record, Sample,
    USUAL_MINUTES, Wanted, first_record, when,
};
use canary_insight::Subkind;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::Problem;
use super::response::answer;
use super::views::{time, word};
use crate::Recalled;
use crate::json::{
    Culprit, Event, Gap, Incident, NoticeableFault, OrNewer, Others, PairChanged, PairHistory,
    PastMeasured, Point, Unanswered,
};
use crate::state::Api;
use episodes::{Episode, View};
use layout::Layout;
use past::{FOLLOWED_FOR, OPEN_BEFORE, Past, away, followed, minutes, node, period_of, unknown};
use pulse::PastPulse;
use questions::{Questions, Reading, days};

/// The period if the request names none.
const USUAL_PERIOD: Duration = Duration::from_secs(3600);
/// Without a step, a response has about this many points.
const POINTS: u32 = 720;
/// Two marks with one text are the same if their times differ by less than this.
const SAME_MARK: Duration = Duration::from_secs(5);
/// Up to so many minutes, an answer has the incidents as both nodes saw them. In a longer period,
/// those of the target would take much memory and add little.
const BOTH_VIEWS_MAX: u32 = 7 * 24 * 60;
/// An answer has the labels and rules of this last part of its period, which saves reading it twice.
const LAYOUT_OF_LAST: Duration = Duration::from_secs(24 * 3600);
/// The most points that a request may ask for.
const POINTS_MAX: u32 = 10_000;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// The node that measures.
    source: String,
    /// The node that is measured.
    target: String,
    /// The begin of the period, such as `02:40`, `yesterday 02:40`, `-2h` or RFC 3339. Times
    /// without an offset are UTC. Default: an hour before the end, or the first record of the pair
    /// if that is in the first half of this hour. It may be a range, such as `02:40-02:55`.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of the period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
    /// The time from one point to the next, in whole minutes, such as `5m`. Default: short enough
    /// for about 720 points.
    #[cfg_attr(test, param(example = "1m"))]
    step: Option<String>,
}

/// The past of one pair, and whether the network was the cause of a problem.
///
/// The bot combines its own records with those of the source, and with copies of other bots if the
/// source does not answer. `answer` begins with "Not the network", "It was the network" or
/// "Unknown". If the rules require only the opposite direction, the response is about that one, and
/// has `source` and `target` swapped.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/history",
    params(Filter),
    responses(
        (status = 200, body = PairHistory),
        (status = 404, body = Problem, content_type = "application/problem+json", description = "No node has this name, now or in the record."),
        super::views::Refusals
    )
))]
pub(super) async fn history(
    State(api): State<Arc<Api>>,
    State(questions): State<Questions>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, Problem> {
    let Query(Filter { source, target, from, to, step }) = filter?;
    let now = api.source.snapshot().now.wall;
    let period = period_of(from.as_deref(), to.as_deref(), USUAL_PERIOD, now)?;
    let count = count(period);
    let step = step.map(|text| step_of(&text, count)).transpose()?;
    let name = |text: &str| text.parse::<NodeName>().map_err(|_| unknown(text));
    let (source, target) = (name(&source)?, name(&target)?);
    if source == target {
        let detail = "source and target are the same node; a node does not measure itself";
        return Err(Problem::bad_request(detail));
    }
    let asked = Asked { source, target, period, step, is_whole: from.is_some() || to.is_some() };
    let work = |reading| async move {
        let (view, events) = asked.answer(&reading).await?;
        drop(events);
        Ok(answer(&headers, &view))
    };
    questions.ask(days(period), work).await
}

fn count(period: (Wall, Wall)) -> u32 {
    let span = minutes(period);
    span.end().0 - span.start().0 + 1
}

/// A question about a pair.
pub(super) struct Asked {
    pub(super) source: NodeName,
    pub(super) target: NodeName,
    pub(super) period: (Wall, Wall),
    /// The minutes from one point to the next. `None` for the usual number of points.
    pub(super) step: Option<u32>,
    /// Whether the period stays as it is if the record begins later.
    pub(super) is_whole: bool,
}

impl Asked {
    /// Returns the answer, and the events that both nodes and this bot have recorded.
    pub(super) async fn answer(
        self,
        reading: &Reading,
    ) -> Result<(PairHistory, Vec<Record>), Problem> {
        let Self { mut source, mut target, period, step, is_whole } = self;
        let snapshot = reading.source.snapshot();
        let last_part =
            canary_history::period(period.0.max(period.1.back(LAYOUT_OF_LAST)), period.1);
        let layout = Layout::read(reading, last_part).await;
        let needs = layout.needs();
        if needs.excludes(&source, &target) && !needs.excludes(&target, &source) {
            std::mem::swap(&mut source, &mut target);
        }
        let is_required = !needs.excludes(&source, &target);
        let is_one_way = is_required && needs.excludes(&target, &source);
        let (now, span) = (snapshot.now.wall, minutes(period));
        let last = span.end().plus(FOLLOWED_FOR).min(Minute::of(now));
        let wanted = |source: &NodeName, target: &NodeName, events| Wanted {
            minutes: span.start().plus(-USUAL_MINUTES)..=last,
            source: Some(source.clone()),
            target: Some(target.clone()),
            events,
            nodes: false,
        };
        let (mut there, mut back) = tokio::join!(
            reading.recall(wanted(&source, &target, true)),
            reading.recall(wanted(&target, &source, count(period) <= BOTH_VIEWS_MAX)),
        );
        let mut records = std::mem::take(&mut there.records);
        records.append(&mut back.records);
        let history = |from, to| match needs.excludes(from, to) {
            true => History::default(),
            false => History::of(&records, from, to),
        };
        let mut histories = (history(&source, &target), history(&target, &source));
        let has_record = |of: &History| of.samples.range(..=span.end()).next().is_some();
        if let Some(name) =
            [&source, &target].into_iter().find(|name| node(&snapshot, name).is_none())
            && !has_record(&histories.0)
            && !has_record(&histories.1)
        {
            return Err(unknown(name.as_str()));
        }
        // Before a new pair was measured, there was nothing to record. But a short record says too
        // little about the period.
        let middle = period.1.back(period.1.since(period.0) / 2);
        let first = first_record(&histories.0, &histories.1);
        let first = first.filter(|first| !is_whole && period.0 < *first && *first <= middle);
        let period = (first.unwrap_or(period.0), period.1);
        // Earlier releases record nothing while an incident stays as it is.
        if last < Minute::of(now) {
            let earlier = span.start().plus(-OPEN_BEFORE)..=span.start().plus(-USUAL_MINUTES - 1);
            records.append(
                &mut reading.recall(Wanted::events_of(&snapshot.me.name, earlier)).await.records,
            );
        }
        let has_failed = [&histories.0, &histories.1].iter().any(|of| {
            let mut samples = of.samples.range(minutes(period));
            samples.any(|(_, sample)| sample.failures > 0 || sample.failure.is_some())
        });
        let kind = |episode: &Episode| {
            let kind = kind_for(episode, [&source, &target], is_one_way, &snapshot, &layout);
            match episode.scattered() {
                _ if !is_required || episode.incident.network.is_some() => None,
                // It may be about other pairs, so it neither blames nor acquits this one.
                Some(Subkind::LimitExceeded) => kind.and(Some(IncidentKind::LowLoss)),
                Some(_) => kind.filter(|_| has_failed),
                None => kind,
            }
        };
        let is_wanted = |episode: &Episode| episode.overlaps(period) && kind(episode).is_some();
        let view = View::Of([source.as_str(), target.as_str()]);
        let incidents = followed(reading, &mut records, period.1, view, is_wanted).await;
        records.retain(|record| matches!(record, Record::Event(_)));
        records.shrink_to_fit();
        let marks = read_events(
            &records,
            period,
            &snapshot.me.name,
            [(&target, &mut histories.0), (&source, &mut histories.1)],
        );
        let known = |episode @ Episode { since, until, included, .. }: &Episode| {
            let (since, until) = (included[0].unwrap_or(*since), included[1].or(*until));
            Some(Known { kind: kind(episode)?, since, until, summary: episode.sentence() })
        };
        let mut known: Vec<_> = incidents.iter().filter_map(known).collect();
        let (sides, asked) = (
            [&source, &target].map(|name| [name.clone()].into()),
            canary_history::period(period.0, period.1),
        );
        let pulse =
            PastPulse::of((&records, &reading.source.pulse()), sides.each_ref(), &asked, &layout);
        if known.is_empty() {
            known.extend(pulse.latency_change());
        }
        known.extend(pulse.incidents());
        let span = minutes(period);
        let mut question = Question {
            watched: [&source, &target].map(|name| pulse.watched(name)),
            usual: histories.0.usual(&span),
            port: node(&snapshot, &target).map(|node| node.target.port()),
            is_one_way,
            ..Question::new(&source, &target, asked)
        };
        let mut finding = canary_history::answer(&question, &histories.0, &histories.1, &known);
        let (mut others, mut reverse_others) = (None, None);
        if let Some(at) = finding.failed_at {
            let past = Past::measured(reading, at).await;
            let ways = [(&source, &target), (&target, &source)];
            let [to_target, to_source] = ways.map(|(from, to)| Others::of(&past, from, to));
            let reached = [(&target, &to_target), (&source, &to_source)].into_iter();
            let reached = reached.filter(|(_, of)| of.reached_target > 0 && of.missed_target == 0);
            question.reached = reached.map(|(name, _)| (name.clone(), at)).collect();
            if finding.cause != Answer::Network {
                finding = canary_history::answer(&question, &histories.0, &histories.1, &known);
            }
            (others, reverse_others) = (Some(to_target), Some(to_source));
        }
        pulse.remark(&mut finding.sentence);
        if !is_required {
            (finding.cause, finding.gaps) = (Answer::Unknown, Vec::new());
            finding.sentence = format!(
                "Unknown: the pair of {source} and {target} is not required in either direction, so it is not measured."
            );
        } else if is_one_way {
            finding.sentence +=
                &format!(" Only connections from {source} to {target} are required and measured.");
        }
        let step = step.unwrap_or_else(|| count(period).div_ceil(POINTS));
        let begins = first.map(|first| when::clock(first, Minute::of(first).start() != first));
        let view = PairHistory {
            source: source.to_string(),
            target: target.to_string(),
            from: time(period.0),
            to: time(period.1),
            cause: finding.cause.as_str().to_owned(),
            answer: match begins {
                Some(begins) => format!("{} The record begins at {begins}.", finding.sentence),
                None if !finding.gaps.is_empty() && when::date(period.1) != when::date(now) => {
                    format!("{} The period begins on {}.", finding.sentence, when::date(period.0))
                }
                None => finding.sentence.clone(),
            },
            measured: PastMeasured::of(&finding),
            usual_seconds: seconds(finding.usual),
            noticeable: finding.noticeable.map(|noticeable| NoticeableFault {
                break_seconds: noticeable.break_of.as_secs_f64(),
                loss_ratio: noticeable.loss_ratio,
            }),
            gaps: finding.gaps.iter().map(Gap::of).collect(),
            others,
            reverse_others,
            changes: changes(&histories, period),
            incidents: incidents.into_iter().map(|episode| episode.incident).collect(),
            pulse_facts: pulse.facts(),
            breaks: pulse.breaks.into_iter().map(|(_, found)| found).collect(),
            marks,
            away: away(&snapshot, [&source, &target]),
            step_seconds: u64::from(step) * 60,
            points: points(&histories.0, &span, step),
            reverse_points: points(&histories.1, &span, step),
            // Earlier records are only needed for the usual latency.
            unanswered: match finding.gaps.is_empty() {
                true => Vec::new(),
                false => unanswered(there),
            },
        };
        Ok((view, records))
    }
}

/// Adds to each direction when the bot of its target stopped and started. Returns the marks of the
/// period.
fn read_events(
    records: &[Record],
    (from, to): (Wall, Wall),
    me: &NodeName,
    mut ways: [(&NodeName, &mut History); 2],
) -> Vec<Event> {
    let mut marks = Vec::new();
    for (at, event) in stored_events::events(records) {
        let way = ways.iter_mut().find(|(name, _)| event.node.as_deref() == Some(name.as_str()));
        match (event.kind.as_str(), way) {
            ("mark", _) if (from..=to).contains(&at) => marks.push((at, event)),
            ("node_left", Some((_, history))) => history.stops.push(at),
            ("node_restarted", Some((_, history))) => history.starts.push(at),
            _ => {}
        }
    }
    let readers = [me.as_str(), ways[0].0.as_str(), ways[1].0.as_str()];
    for (_, history) in ways {
        history.stops.sort_unstable();
        history.starts.sort_unstable();
    }
    // Other bots have the same mark with a time by their own clocks.
    marks.sort_by(|(at, mark), (then, other)| (&mark.text, at).cmp(&(&other.text, then)));
    let same = marks
        .chunk_by(|(at, one), (next, other)| one.text == other.text && next.since(*at) < SAME_MARK);
    let distinct = |same: &'_ [(Wall, Event)]| {
        // A mark names the bot at which it was set, except in the record of that bot.
        let copies: BTreeMap<_, _> =
            same.iter().filter_map(|of| Some((of.1.node.as_deref()?, of))).collect();
        let own = same.iter().filter(|(_, mark)| mark.node.is_none());
        let own: BTreeMap<_, _> = own.map(|of| (of.1.sequence, of)).collect();
        let copies_of_own = copies.keys().filter(|node| readers.contains(node)).count();
        copies
            .into_values()
            .chain(own.into_values().skip(copies_of_own))
            .cloned()
            .collect::<Vec<_>>()
    };
    let mut marks: Vec<_> = same.flat_map(distinct).collect();
    marks.sort_by_key(|(at, _)| *at);
    marks.into_iter().map(|(_, mark)| mark).collect()
}

fn step_of(text: &str, minutes: u32) -> Result<u32, Problem> {
    let step = when::period(text).map_err(|_| {
        Problem::bad_request(format!(
            "{text:?} is no length of time; write a step such as 1m, 15m or 1h"
        ))
    })?;
    let step = u32::try_from(step.as_secs() / 60).unwrap_or(u32::MAX).max(1);
    if minutes.div_ceil(step) > POINTS_MAX {
        let detail = format!("that is more than {POINTS_MAX} points; choose a longer step");
        return Err(Problem::bad_request(detail));
    }
    Ok(step)
}

/// The meaning of an incident for a pair. `None` if it does not concern the pair.
fn kind_for(
    episode: &Episode,
    pair: [&NodeName; 2],
    is_one_way: bool,
    snapshot: &Snapshot,
    layout: &Layout,
) -> Option<IncidentKind> {
    let incident = &episode.incident;
    let subkind = incident.known_subkind();
    let is_of_pair = |name: &String| pair.iter().any(|own| own.as_str() == name);
    let is_blamed = match &incident.culprit {
        OrNewer::Known(Culprit::Node { node }) => is_of_pair(node),
        OrNewer::Known(Culprit::Nodes { group }) => group.nodes.iter().any(is_of_pair),
        _ => false,
    };
    if subkind == Some(Subkind::CheckFailed) {
        return check_for(incident, is_blamed, pair, snapshot);
    }
    let kind = IncidentKind::of(incident.known_kind(), subkind);
    // A cause between all groups of a label lists all nodes, and spares the pairs within a group.
    let is_spared = matches!(&incident.culprit, OrNewer::Known(Culprit::Groups { from, .. })
    if from.label.as_deref().and_then(|label| label.strip_suffix("=*")).is_some_and(|key| {
        let [one, other] = pair.map(|name| layout.node(name, episode.since)?.labels.value(key));
        one.is_some() && one == other
    }));
    // The incident of a host that only dials out may list none of its pairs.
    let is_silent = is_one_way && kind == IncidentKind::NodeUnreachable;
    let is_of_host =
        is_blamed && (is_silent || matches!(kind, IncidentKind::Host | IncidentKind::Busy));
    (is_of_host || episode.concerns(pair[0].as_str(), pair[1].as_str()) && !is_spared)
        .then_some(kind)
}

/// The same for a check that failed. `is_blamed` is true if it failed for a host of the pair, and
/// worked for others.
fn check_for(
    incident: &Incident,
    is_blamed: bool,
    pair: [&NodeName; 2],
    snapshot: &Snapshot,
) -> Option<IncidentKind> {
    // Each line of the evidence begins with a check.
    let checks = incident.evidence.iter().filter_map(|line| line.split(' ').next());
    let checks = checks.filter(|word| word.contains(':')).filter_map(|word| word.parse().ok());
    let checks: Vec<ServiceCheck> = checks.collect();
    let is_at_pair = |check: &ServiceCheck| {
        pair.iter().any(|name| {
            node(snapshot, name).is_some_and(|node| node.target.host() == check.host())
                || check.host().split('.').next() == Some(name.as_str())
        })
    };
    let is_for_all = matches!(incident.culprit, OrNewer::Known(Culprit::Target { .. }));
    let may_be_at_pair = |check: &ServiceCheck| {
        let is_service = matches!(check.kind(), CheckKind::Tcp | CheckKind::Http);
        // Nothing here knows the address behind a name.
        let is_named = check.host().parse::<IpAddr>().is_err();
        is_service && ((is_blamed || is_for_all) && is_at_pair(check) || is_blamed && is_named)
    };
    match checks.iter().any(may_be_at_pair) {
        true => Some(IncidentKind::Check),
        false => is_blamed.then_some(IncidentKind::Other),
    }
}

fn seconds(time: Option<Duration>) -> Option<f64> {
    time.map(|time| time.as_secs_f64())
}

fn changes((there, back): &(History, History), (from, to): (Wall, Wall)) -> Vec<PairChanged> {
    let mut changes: Vec<_> = there.changes.iter().chain(&back.changes).collect();
    changes.retain(|change| (from..=to).contains(&change.at));
    changes.sort_unstable();
    let changed = |change: &canary_history::Change| PairChanged {
        at: time(change.at),
        source: change.source.to_string(),
        target: change.target.to_string(),
        failure: change.failure.map(word),
    };
    changes.into_iter().map(changed).collect()
}

fn points(history: &History, span: &std::ops::RangeInclusive<Minute>, step: u32) -> Vec<Point> {
    let mut steps: BTreeMap<u32, Vec<Sample>> = BTreeMap::new();
    for (minute, sample) in history.samples.range(span.clone()) {
        steps.entry((minute.0 - span.start().0) / step).or_default().push(*sample);
    }
    let point = |(number, samples): (u32, Vec<Sample>)| {
        let failing = samples.iter().filter(|sample| sample.is_failed()).count();
        let is_troubled =
            samples.iter().any(|sample| sample.failures > 0 || sample.failure.is_some());
        let state = match (failing, is_troubled) {
            (failing, _) if failing == samples.len() => "failed",
            (_, true) => "mixed",
            _ => "ok",
        };
        let latencies = || samples.iter().filter_map(|sample| sample.latency);
        let mut medians: Vec<_> = latencies().map(|latency| latency.median).collect();
        medians.sort_unstable();
        let worst = latencies().map(|latency| latency.worst);
        let sum = |part: fn(&Sample) -> u16| samples.iter().map(part).fold(0, u16::saturating_add);
        Point {
            at: time(span.start().plus(i64::from(number * step)).start()),
            state: state.to_owned(),
            failure: samples.iter().rev().find_map(|sample| sample.failure).map(word),
            median_seconds: seconds(
                medians.get(medians.len() / 2).copied().map(LatencyCode::decode),
            ),
            worst_seconds: seconds(worst.max().map(LatencyCode::decode)),
            attempts: sum(|sample| sample.attempts),
            failures: sum(|sample| sample.failures),
            retransmissions: sum(|sample| sample.losses),
        }
    };
    steps.into_iter().map(point).collect()
}

fn unanswered(there: Recalled) -> Vec<Unanswered> {
    let each = |(node, why): (NodeName, String)| Unanswered { node: node.to_string(), why };
    there.unanswered.into_iter().map(each).collect()
}

impl PastMeasured {
    fn of(finding: &Finding) -> Self {
        Self {
            attempts: finding.attempts,
            failures: finding.failures,
            failing_seconds: seconds(Some(finding.failing)),
            retransmissions: finding.losses,
            median_seconds: seconds(finding.median),
            worst_seconds: seconds(finding.worst),
        }
    }
}

impl Others {
    fn of(past: &Past, source: &NodeName, target: &NodeName) -> Self {
        let index = |name| past.nodes.iter().position(|(known, _)| known == name);
        let (from, to) = (index(source), index(target));
        let mut others = Self {
            at: time(past.at),
            reached_target: 0,
            missed_target: 0,
            reached_by_source: 0,
            missed_by_source: 0,
        };
        for (row, cells) in past.rows.iter().enumerate() {
            for (column, cell) in cells.iter().flatten().enumerate() {
                let count = match cell.state {
                    _ if Some(row) == from && Some(column) == to => continue,
                    Some(None) if Some(column) == to => &mut others.reached_target,
                    Some(Some(_)) if Some(column) == to => &mut others.missed_target,
                    Some(None) if Some(row) == from => &mut others.reached_by_source,
                    Some(Some(_)) if Some(row) == from => &mut others.missed_by_source,
                    _ => continue,
                };
                *count += 1;
            }
        }
        others
    }
}
