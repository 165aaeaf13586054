//! Copies the published rows of the nodes whose keeper this bot is.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{
    CellNews, FailureDetail, MemberView, NodeName, Row as Published, Snapshot, State, Version, Wall,
};

use super::presence::{has_not_left, is_current, is_interrupted, is_silent, others};
use super::track::{Clock, LATENCIES_MAX, Pace, ProbeResult, Tracks, read_baselines, to_row};
use crate::keepers::{Candidate, candidates, is_keeper};
use crate::sample::Sample;
use crate::segment::{Change, Row};

/// Two results of a pair are the same if their probes began within this time of each other. Bots
/// publish the age of a probe in steps of an eighth of a second, and messages need time.
const SAME_PROBE: Duration = Duration::from_millis(700);

#[derive(Debug, Default)]
pub(super) struct Copies {
    by_source: BTreeMap<NodeName, RowCopy>,
    /// The possible keepers and the nodes that needed one, as of the latest choice.
    candidates: Vec<Candidate>,
    nodes: Vec<Node>,
}

#[derive(Debug, PartialEq)]
struct Node {
    name: NodeName,
    is_present: bool,
}

impl Copies {
    pub(super) fn sources(&self) -> impl Iterator<Item = &NodeName> {
        self.by_source.keys()
    }

    pub(super) fn contains(&self, source: &NodeName) -> bool {
        self.by_source.contains_key(source)
    }

    pub(super) fn tracks_mut(&mut self) -> impl Iterator<Item = &mut Tracks> {
        self.by_source.values_mut().map(|copy| &mut copy.tracks)
    }

    /// The sources whose rows were missing for part of the current minute.
    pub(super) fn incomplete(&self, snapshot: &Snapshot) -> impl Iterator<Item = &NodeName> {
        self.by_source
            .iter()
            .filter(|(source, copy)| !copy.is_complete || !is_current(snapshot, source))
            .map(|(source, _)| source)
    }

    pub(super) fn set_complete(&mut self, is_complete: bool) {
        self.by_source.values_mut().for_each(|copy| copy.is_complete = is_complete);
    }

    pub(super) fn forget_departed(&mut self, snapshot: &Snapshot) {
        self.by_source.retain(|source, _| snapshot.member(source).is_some_and(has_not_left));
        self.nodes.retain(|node| snapshot.member(&node.name).is_some_and(has_not_left));
    }

    /// Decides whose rows this bot copies. `is_continuous` is false after a gap between snapshots.
    pub(super) fn choose(&mut self, snapshot: &Snapshot, is_continuous: bool) {
        let candidates = candidates(snapshot);
        let nodes: Vec<_> = others(snapshot)
            .map(|member| Node {
                name: member.record.name.clone(),
                is_present: member.status.is_present(),
            })
            .collect();
        if candidates == self.candidates && nodes == self.nodes {
            return;
        }
        let rules = &snapshot.rules;
        let me = Candidate::new(&snapshot.me, rules);
        let mut former = std::mem::take(&mut self.by_source);
        for MemberView { record, status, .. } in others(snapshot) {
            let copy = former.remove(&record.name);
            // A bot that is cut off is the only candidate. It must not copy the rows of all nodes
            // when they come back.
            let may_copy = status.is_present() || copy.is_some();
            if !may_copy || !is_keeper(&me, &Candidate::new(record, rules), &candidates, rules) {
                continue;
            }
            let was_known = self.nodes.binary_search_by(|node| node.name.cmp(&record.name)).is_ok();
            let mut new = RowCopy { instance: record.instance.0, ..RowCopy::default() };
            if is_continuous && !was_known && record.incarnation > snapshot.me.incarnation {
                // The node has only just joined, so nothing has been missed.
                new.contact = Contact::AwaitingFirstRow;
                new.is_complete = true;
            }
            self.by_source.insert(record.name.clone(), copy.unwrap_or(new));
        }
        // The rest have left the mesh, and are kept until their last minute is recorded.
        self.by_source.append(&mut former);
        self.candidates = candidates;
        self.nodes = nodes;
    }

    pub(super) fn read(&mut self, snapshot: &Snapshot, clock: Clock, changes: &mut Vec<Change>) {
        for (source, copy) in &mut self.by_source {
            copy.read(source, snapshot, clock, changes);
        }
    }

    /// The rows of the current minute that are fit to record, or only the `wanted` one.
    pub(super) fn rows(
        &self,
        wanted: Option<&NodeName>,
        snapshot: &Snapshot,
        clock: Clock,
        until: Wall,
    ) -> Vec<Row> {
        let mut rows = Vec::new();
        for (source, copy) in &self.by_source {
            let is_wanted = wanted.is_none_or(|wanted| wanted == source);
            let Some(member) = snapshot.member(source).filter(|_| is_wanted) else { continue };
            if is_silent(member, snapshot) && (copy.is_complete || !member.status.is_present()) {
                // The node may never return, and its own record would be lost with it.
                let clock = clock.back_to(member.row_holds_at);
                rows.push(to_row(source, &copy.tracks, snapshot, clock, clock.now.wall));
            } else if copy.is_complete && is_current(snapshot, source) {
                rows.push(to_row(source, &copy.tracks, snapshot, clock, until));
            }
        }
        rows
    }
}

/// The contact with a source, as of the previous snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Contact {
    AwaitingFirstRow,
    #[default]
    Established,
    Interrupted,
}

/// The copy of one node's row.
#[derive(Debug, Default)]
struct RowCopy {
    version: Version,
    instance: u64,
    /// The probes of the latest frame, plus the remainder that earlier frames left unassigned.
    attempts: u32,
    contact: Contact,
    /// Whether the row has been current for all of this minute. If not, the copy may lack failures,
    /// and is only recorded if the node is gone.
    is_complete: bool,
    tracks: Tracks,
}

impl RowCopy {
    fn read(
        &mut self,
        source: &NodeName,
        snapshot: &Snapshot,
        clock: Clock,
        changes: &mut Vec<Change>,
    ) {
        let is_current = is_current(snapshot, source);
        if self.contact == Contact::AwaitingFirstRow {
            if !is_current {
                return;
            }
            self.contact = Contact::Established;
        }
        self.is_complete &= is_current;
        let Some(member) = snapshot.member(source) else { return };
        let Some(row) = &member.row else { return };
        let instance = member.record.instance.0;
        if self.instance != instance {
            *self = Self { instance, ..Self::default() };
        }
        if is_interrupted(member, snapshot) {
            self.contact = Contact::Interrupted;
        } else if self.contact == Contact::Interrupted {
            // A row only has the latest results, so it lacks the failures of a brief partition.
            self.tracks.values_mut().for_each(|track| track.is_stalled = true);
            self.contact = Contact::Established;
        }
        if row.version() != self.version {
            self.read_news(member, row, snapshot, clock, changes);
        }
        read_baselines(row, &mut self.tracks);
    }

    /// Adds the results that are newer than `self.version`.
    fn read_news(
        &mut self,
        source: &MemberView,
        row: &Published,
        snapshot: &Snapshot,
        clock: Clock,
        changes: &mut Vec<Change>,
    ) {
        let Some(roster) = row.roster() else { return };
        let common_pace = common_pace(source, snapshot);
        let attempts_per_pair = self.share_attempts(row, roster.names().len());
        for news in row.news(self.version) {
            let Some(target) = roster.names().get(news.place) else { continue };
            let Some(result) = result_of(&news) else { continue };
            let track = match self.tracks.get_mut(target) {
                Some(track) => track,
                None => self.tracks.entry(target.clone()).or_default(),
            };
            if !news.is_patch {
                add_losses(&mut track.sample, &news);
            }
            let is_new = track.latest.is_none_or(|latest| result.at.since(latest.at) > SAME_PROBE);
            let differs = track.latest.is_none_or(|latest| latest.failure != result.failure);
            if !is_new && !differs {
                continue;
            }
            let has_failed = result.failure.is_some();
            let attempts =
                if news.is_patch || differs || has_failed { 1 } else { attempts_per_pair };
            track.sample.attempts = track.sample.attempts.saturating_add(attempts);
            track.sample.failures = track.sample.failures.saturating_add(has_failed.into());
            let had_failed = track.has_failed();
            let pace = common_pace
                .unwrap_or_else(|| Pace::of(snapshot, Some(source), snapshot.member(target)));
            if track.add(result, pace, clock) {
                changes.push(result.to_change(&source.record.name, target, had_failed, clock));
            }
        }
        self.version = row.version();
    }

    /// Divides the probes of a frame among its pairs, and returns the share of each. A frame has the
    /// losses of all probes since the previous frame, so all of those probes must count.
    fn share_attempts(&mut self, row: &Published, roster_len: usize) -> u16 {
        let targets = roster_len.saturating_sub(1).max(1) as u32;
        if row.frame().version() > self.version {
            self.attempts %= targets;
            self.attempts = self.attempts.saturating_add(row.attempts().map_or(0, |all| all.count));
        }
        (self.attempts / targets).clamp(1, LATENCIES_MAX as u32) as u16
    }
}

/// Without old (Go) bots, all targets are measured at the same pace. That saves a search per cell.
fn common_pace(source: &MemberView, snapshot: &Snapshot) -> Option<Pace> {
    let target = snapshot.members.first()?;
    let is_uniform = snapshot.members.iter().all(|member| member.takes_part);
    is_uniform.then(|| Pace::of(snapshot, Some(source), Some(target)))
}

fn result_of(news: &CellNews) -> Option<ProbeResult> {
    let (failure, latency) = match news.cell.state {
        State::Ok { total, .. } => (None, Some(total)),
        State::Failed(failure) => (Some(failure), None),
        State::Unknown => return None,
    };
    let is_accepted = news.note == Some(FailureDetail::Accepted);
    Some(ProbeResult { failure, is_accepted, latency, at: news.attempted })
}

/// Each frame has the retransmissions since the previous one.
fn add_losses(sample: &mut Sample, news: &CellNews) {
    sample.losses = sample.losses.saturating_add(news.cell.retransmissions.into());
    for (sum, lost) in sample.lost.iter_mut().zip([news.lost.to_target, news.lost.to_source]) {
        *sum = sum.saturating_add(u16::try_from(lost).unwrap_or(u16::MAX));
    }
}
