//! How many pairs are measured, and the state of the mesh in one sentence.
//!
//! The verdict that all nodes reach each other requires that every pair was measured in its latest
//! turns, and works.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Status, Target, Unmeasured, Wall, rounded_time};
use fixedbitset::FixedBitSet;

use crate::diagnosis::ended::EndedCauses;
use crate::evidence::empty;
use crate::evidence::matrix::{Index, Matrix, NodeState};
use crate::incident::{Culprit, Incident, Kind, Subkind};
use crate::reported::alone;
use crate::text;

/// How much of the mesh a bot sees.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sight {
    /// Expected nodes, including this one.
    pub nodes: usize,
    /// Nodes whose rows advance, including this one. Only the results of these nodes are known.
    pub visible: usize,
    /// Pairs of visible nodes with others that work.
    pub ok: usize,
    /// Such pairs that fail.
    pub failed: usize,
    /// Such pairs whose state is unknown.
    pub unknown: usize,
}

/// All pairs of the expected nodes, by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// Expected nodes, including the one that observes.
    pub nodes: usize,
    /// Pairs that were measured in their latest turns, and work.
    pub ok: usize,
    /// Pairs that fail.
    pub failed: usize,
    /// Pairs that are not measured, in the order of [`Unmeasured::ALL`].
    unmeasured: [usize; Unmeasured::ALL.len()],
}

impl Coverage {
    /// The number of all pairs. Each direction counts.
    pub fn pairs(&self) -> usize {
        self.nodes * self.nodes.saturating_sub(1)
    }

    /// Pairs whose state is unknown for this reason.
    pub fn unmeasured(&self, why: Unmeasured) -> usize {
        self.unmeasured[why as usize]
    }

    /// Pairs whose state is unknown.
    pub fn not_measured(&self) -> usize {
        self.unmeasured.iter().sum()
    }

    /// The same pairs after their successes have become too old.
    pub(crate) fn outdated(mut self) -> Self {
        self.unmeasured[Unmeasured::Old as usize] += std::mem::take(&mut self.ok);
        self
    }

    /// A summary in plain words, such as `18 of 20 pairs are measured; the others: 2 not yet`.
    pub fn summary(&self) -> String {
        let pairs = self.pairs();
        if pairs == 0 {
            return "no other node is known".to_owned();
        }
        if self.not_measured() == 0 {
            return format!("all {} are measured", text::count(pairs, "pair"));
        }
        let words = |why| match why {
            Unmeasured::SourceDead => "from unreachable nodes",
            Unmeasured::SourceSilent => "from nodes whose results do not arrive",
            Unmeasured::SourceBusy => "not measured again in time",
            Unmeasured::Never => "not yet",
            Unmeasured::Old => "with outdated results",
        };
        let of = |why| match self.unmeasured(why) {
            0 => None,
            count => Some(format!("{count} {}", words(why))),
        };
        let reasons: Vec<_> = Unmeasured::ALL.into_iter().filter_map(of).collect();
        let measured = pairs - self.not_measured();
        format!("{measured} of {pairs} pairs are measured; the others: {}", reasons.join(", "))
    }
}

/// The numbers from which the verdict is made.
#[derive(Debug, Default)]
pub(crate) struct Counted {
    pub(crate) sight: Sight,
    pub(crate) coverage: Coverage,
    /// Failed pairs whose cause has ended. They have not been measured since.
    over: usize,
    /// Other failed pairs that no open incident explains.
    unexplained: usize,
    /// Pairs of visible nodes that are not measured, if no open incident blames either node.
    missing: usize,
    /// Nodes with pairs that are not measured, by reason.
    sources: [Vec<NodeName>; Unmeasured::ALL.len()],
}

impl Counted {
    pub(crate) fn of(matrix: &Matrix, ended: &EndedCauses, open: &[Arc<Incident>]) -> Self {
        let (mut expected, mut present) = (empty(matrix), empty(matrix));
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected) {
            expected.set(index, true);
            present.set(index, node.status.is_present());
        }
        let explained = Explained::of(matrix, open);
        let (mut others, mut others_present) = (expected.clone(), present.clone());
        others.difference_with(&explained.blamed);
        others_present.difference_with(&explained.blamed);
        let nodes = expected.count_ones(..);
        let mut counted = Self::default();
        (counted.sight.nodes, counted.coverage.nodes) = (nodes, nodes);
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected) {
            let row = Row::of(node, &expected, &present);
            let unmeasured: usize = row.unmeasured.iter().sum();
            let coverage = &mut counted.coverage;
            coverage.ok += row.ok;
            coverage.failed += row.failed;
            for (position, count) in row.unmeasured.into_iter().enumerate() {
                coverage.unmeasured[position] += count;
                if count > 0 {
                    counted.sources[position].push(node.name().clone());
                }
            }
            if !node.is_heard {
                continue;
            }
            let sight = &mut counted.sight;
            sight.visible += 1;
            sight.ok += row.ok;
            sight.failed += row.failed;
            sight.unknown += unmeasured;
            if unmeasured > 0 && !explained.blamed.contains(index) {
                let row = Row::of(node, &others, &others_present);
                counted.missing += row.unmeasured.iter().sum::<usize>();
            }
            if row.failed == 0 {
                continue;
            }
            let failing = node.row_data.failing.iter().map(|failing| (failing, true));
            let large_lost = node.row_data.large_lost.iter().map(|failing| (failing, false));
            for (failing, may_be_over) in failing.chain(large_lost) {
                if !expected.contains(failing.target as usize) {
                    continue;
                }
                let is_over = may_be_over && ended.is_outdated(index, failing);
                let is_explained = explained.fails(index, failing.target as usize);
                counted.over += usize::from(is_over);
                counted.unexplained += usize::from(!is_over && !is_explained);
            }
        }
        counted.sources.iter_mut().for_each(|names| names.sort_unstable());
        counted
    }

    fn sources(&self, why: Unmeasured) -> &[NodeName] {
        &self.sources[why as usize]
    }
}

/// The pairs of one source with expected nodes.
#[derive(Debug, Default)]
struct Row {
    ok: usize,
    failed: usize,
    unmeasured: [usize; Unmeasured::ALL.len()],
}

impl Row {
    /// Counts the results of [`canary_core::unmeasured`] over all pairs, without a call for each.
    fn of(node: &NodeState, expected: &FixedBitSet, present: &FixedBitSet) -> Self {
        let mut row = Self::default();
        let others = expected.count_ones(..) - 1;
        if let Some(why) = node.row_state.unmeasured() {
            row.unmeasured[why as usize] = others;
            return row;
        }
        let row_data = &node.row_data;
        let known = row_data.known.intersection_count(expected);
        let known_present = row_data.known.intersection_count(present);
        let mut failed_present = 0;
        for failing in row_data.failing.iter().chain(&row_data.large_lost) {
            row.failed += usize::from(expected.contains(failing.target as usize));
            failed_present += usize::from(present.contains(failing.target as usize));
        }
        let overdue = row_data.overdue.intersection_count(present);
        row.ok = known_present.saturating_sub(failed_present + overdue);
        row.unmeasured[Unmeasured::SourceBusy as usize] = overdue;
        row.unmeasured[Unmeasured::Never as usize] = others.saturating_sub(known);
        row.unmeasured[Unmeasured::Old as usize] =
            (known - known_present).saturating_sub(row.failed - failed_present);
        row
    }
}

/// The nodes and pairs that open incidents explain.
struct Explained {
    /// Nodes that an open incident blames.
    blamed: FixedBitSet,
    /// Sources and targets of the pairs that each incident explains.
    blocks: Vec<(FixedBitSet, FixedBitSet)>,
}

impl Explained {
    fn of(matrix: &Matrix, open: &[Arc<Incident>]) -> Self {
        let set = |names: &[NodeName]| {
            let mut set = empty(matrix);
            set.extend(names.iter().filter_map(|name| matrix.index(name)));
            set
        };
        let (mut blamed, mut blocks) = (empty(matrix), Vec::new());
        // A service outside the mesh explains nothing about pairs.
        let is_of_mesh = |incident: &&Arc<Incident>| incident.subkind != Some(Subkind::CheckFailed);
        for incident in open.iter().filter(is_of_mesh) {
            match &incident.culprit {
                Culprit::Node(node) => blamed.extend(matrix.index(node)),
                Culprit::Nodes(group) => blamed.union_with(&set(&group.nodes)),
                Culprit::Path { source, target, .. } => {
                    blamed.extend([source, target].into_iter().filter_map(|end| matrix.index(end)));
                }
                Culprit::Groups { from, to, .. } => {
                    blamed.union_with(&set(&from.nodes));
                    blamed.union_with(&set(&to.nodes));
                }
                Culprit::Target(_) => {}
            }
            let pairs = &incident.pairs;
            let (from, to) = (set(&pairs.sources), set(&pairs.targets));
            if pairs.both_ways {
                blocks.push((to.clone(), from.clone()));
            }
            blocks.push((from, to));
        }
        Self { blamed, blocks }
    }

    fn fails(&self, source: Index, target: Index) -> bool {
        self.blocks.iter().any(|(from, to)| from.contains(source) && to.contains(target))
    }
}

/// The verdict if there is no problem.
pub(crate) fn green_text(counted: &Counted) -> String {
    format!("All {} nodes reach each other.", counted.coverage.nodes)
}

/// The verdict of a bot that has not read new results for this long.
pub(crate) fn outdated_text(age: Duration) -> String {
    format!(
        "No fault is known, but the results are {} old: this bot was paused or had no CPU time.",
        rounded_time(age)
    )
}

/// Describes problems and unknown pairs in one sentence; `None` if every pair works and no incident
/// is open.
pub(crate) fn problem_text(
    open: &[Arc<Incident>],
    counted: &Counted,
    snapshot: &Snapshot,
) -> Option<String> {
    let sight = counted.sight;
    let Some(first) = open.first() else { return without_incident(counted, snapshot) };
    let (mut text, mentioned) =
        down_together(open, snapshot.now.wall).unwrap_or_else(|| (first.summary.clone(), 1));
    match open.len() - mentioned {
        0 => {}
        1 => text.push_str(" There is 1 more incident."),
        more => text.push_str(&format!(" There are {more} more incidents.")),
    }
    if counted.unexplained > 0 {
        text.push_str(&match counted.unexplained {
            1 => " 1 other pair fails; the cause is not known yet.".to_owned(),
            many => format!(" {many} other pairs fail; the cause is not known yet."),
        });
    } else if counted.missing > 0 {
        text.push_str(&format!(" {} not measured.", are(counted.missing, "other pair")));
    }
    // The reader already knows that a node which is down is not visible.
    let down = open
        .iter()
        .filter(|incident| match incident.kind {
            Kind::BotDown | Kind::NodeUnreachable => true,
            Kind::OriginalStuck => matches!(incident.culprit, Culprit::Node(_)),
            _ => false,
        })
        .count();
    if sight.nodes - sight.visible > down {
        text.push_str(&format!(
            " From here {} of {} nodes are visible.",
            sight.visible, sight.nodes
        ));
    }
    Some(text)
}

/// One sentence for several nodes that are down, and how many incidents it covers; `None` if
/// something else is worse.
fn down_together(open: &[Arc<Incident>], now: Wall) -> Option<(String, usize)> {
    let is_down =
        |incident: &&Arc<Incident>| matches!(incident.kind, Kind::BotDown | Kind::NodeUnreachable);
    let down: Vec<_> = open.iter().filter(is_down).collect();
    if down.len() < 2 || !open.first().is_some_and(|first| is_down(&first)) {
        return None;
    }
    let mut names: Vec<_> = down
        .iter()
        .filter_map(|incident| match &incident.culprit {
            Culprit::Node(name) => Some(name.clone()),
            _ => None,
        })
        .collect();
    names.sort_unstable();
    let since = down.iter().map(|incident| incident.since).min()?;
    let is_known = down.iter().all(|incident| incident.kind == Kind::BotDown);
    let what = if is_known { "down" } else { "down or cut off" };
    let (number, names, since) = (down.len(), text::list(&names), text::clock(since, now));
    Some((format!("{number} nodes are {what}: {names}, the first since {since}."), number))
}

fn without_incident(counted: &Counted, snapshot: &Snapshot) -> Option<String> {
    let Counted { coverage, over, unexplained, .. } = counted;
    let pairs = text::count(coverage.pairs(), "pair");
    if coverage.nodes < 2 {
        return Some(alone::waiting(snapshot));
    }
    if *unexplained > 0 {
        let fail = if *unexplained == 1 { "fails" } else { "fail" };
        return Some(format!("{unexplained} of {pairs} {fail} now; the cause is not known yet."));
    }
    let dead = snapshot.nodes().filter(|member| member.status == Status::Dead);
    let dead: Vec<_> = dead.map(|member| member.record.name.clone()).collect();
    match &dead[..] {
        [] => {}
        [one] => return Some(format!("{one} is dead; the cause is not known yet.")),
        _ => return Some(format!("{} are dead; the cause is not known yet.", text::list(&dead))),
    }
    let missing = coverage.not_measured();
    if missing > 0 {
        let verb = if missing == 1 { "is" } else { "are" };
        let why = why_not_measured(counted);
        return Some(format!(
            "No fault is known, but {missing} of {pairs} {verb} not measured{why}."
        ));
    }
    if *over > 0 {
        let have = if *over == 1 { "has" } else { "have" };
        return Some(format!(
            "No fault is known now, but {over} of {pairs} {have} not been measured since the latest one."
        ));
    }
    let nodes = coverage.nodes;
    if !snapshot.settled {
        return Some(format!(
            "No fault is known among {nodes} nodes; {} has just started and asks the others which \
             nodes are missing.",
            snapshot.me.name
        ));
    }
    if snapshot.unconfirmed > 0 {
        let are = if snapshot.unconfirmed == 1 { "is" } else { "are" };
        return Some(format!(
            "No fault is known among {nodes} nodes; {} that others name {are} not known here yet.",
            text::count(snapshot.unconfirmed, "node")
        ));
    }
    // The target may be a node that this bot does not know. After a minute an incident reports it.
    let is_member =
        |target: &Target| snapshot.members.iter().any(|member| member.record.target == *target);
    let (target, _) =
        snapshot.targets.iter().find(|(target, is_in)| !is_in && !is_member(target))?;
    Some(format!(
        "The {nodes} known nodes reach each other, but the target {target} has not admitted this bot \
         yet."
    ))
}

/// The most frequent reason, after `… are not measured`.
fn why_not_measured(counted: &Counted) -> String {
    let most = Unmeasured::ALL.into_iter().max_by_key(|why| counted.coverage.unmeasured(*why));
    let Some(why) = most else { return String::new() };
    let names = text::list(counted.sources(why));
    match why {
        Unmeasured::Never => " yet".to_owned(),
        Unmeasured::SourceBusy => format!(" in time by {names}"),
        Unmeasured::Old => format!(": new results of {names} are missing"),
        Unmeasured::SourceSilent | Unmeasured::SourceDead => {
            format!(": nothing arrives from {names}")
        }
    }
}

fn are(count: usize, one: &str) -> String {
    format!("{} {}", text::count(count, one), if count == 1 { "is" } else { "are" })
}
