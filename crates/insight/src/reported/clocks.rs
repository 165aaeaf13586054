//! Finds wrong clocks. Reported times follow the clock that most nodes agree on.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{NodeName, Now, Row, Snapshot, Version, Wall, rounded_time};

use crate::incident::finding::Finding;
use crate::incident::{Culprit, Kind, Subkind};
use crate::limits::{CLOCK_WRONG, CLOCKS_MIN, HOLD_REPORTED};
use crate::text::Sentence;

/// A correction changes only if the measured offset differs from it by more than this. Rows have
/// timestamps in eighths of a second, and they take time to arrive.
const SAME_MILLIS: u64 = 1000;
/// A frame that was long under way makes its clock seem behind, by at most so many milliseconds.
/// So this many frames in a row must show that a right clock has fallen behind by less.
const DELAYED: (i64, u8) = (30_000, 6);

/// The offsets of all clocks.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    /// Milliseconds by which most clocks are ahead of this host's; 0 while they agree.
    behind: i64,
    /// Nodes with a wrong clock, and by how many milliseconds each clock is ahead of most others.
    wrong: Vec<(NodeName, i64)>,
    /// Whether too few clocks agree to tell which are wrong.
    is_undecided: bool,
    /// For each clock that was not behind: its latest frame, and in how many it has been since.
    late_frames: BTreeMap<NodeName, (Version, u8)>,
}

fn is_wrong(ahead: i64) -> bool {
    Duration::from_millis(ahead.unsigned_abs()) > CLOCK_WRONG
}

impl Clocks {
    /// Compares the clocks.
    pub(crate) fn read(&mut self, snapshot: &Snapshot) {
        if self.late_frames.len() > snapshot.members.len() {
            self.late_frames.retain(|name, _| snapshot.member(name).is_some());
        }
        let others = snapshot.present().filter(|member| member.takes_part).filter_map(|member| {
            let name = &member.record.name;
            Some((name, self.offset(name, member.row.as_ref()?, snapshot.now)))
        });
        let mut clocks: Vec<_> = std::iter::once((&snapshot.me.name, 0)).chain(others).collect();
        clocks.sort_unstable_by_key(|(_, ahead)| *ahead);
        let median = clocks[clocks.len() / 2].1;
        // If only two clocks differ, nothing shows which of them is wrong.
        let agree = clocks.iter().filter(|(_, ahead)| !is_wrong(ahead - median)).count();
        self.is_undecided = clocks.len() < CLOCKS_MIN || agree * 2 <= clocks.len();
        if self.is_undecided {
            (self.behind, self.wrong) = (0, Vec::new());
            return;
        }
        if !is_wrong(median) {
            self.behind = 0;
        } else if self.behind.abs_diff(median) > SAME_MILLIS {
            self.behind = median;
        }
        let wrong = clocks.iter().map(|(name, ahead)| ((*name).clone(), ahead - median));
        self.wrong = wrong.filter(|(_, ahead)| is_wrong(*ahead)).collect();
    }

    /// Milliseconds by which the clock of a node is ahead of this host's.
    fn offset(&mut self, name: &NodeName, row: &Row, now: Now) -> i64 {
        let (ahead, frame) = (row.clock_offset_millis(now), row.frame().version());
        if !is_wrong(ahead) {
            self.late_frames.insert(name.clone(), (frame, 0));
        } else if let Some((latest, count)) = self.late_frames.get_mut(name) {
            *count = count.saturating_add(u8::from(std::mem::replace(latest, frame) != frame));
            if (-DELAYED.0..0).contains(&ahead) && *count < DELAYED.1 {
                return 0;
            }
        }
        ahead
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.is_undecided
    }

    /// The time by the clock that most nodes agree on.
    pub(crate) fn corrected(&self, now: Now) -> Now {
        let millis = now.wall.unix_millis().saturating_add_signed(self.behind);
        Now { wall: Wall::from_unix_millis(millis), ..now }
    }

    /// Hosts whose clock is wrong.
    pub(crate) fn findings(&self) -> impl Iterator<Item = Finding> {
        self.wrong.iter().map(|(name, ahead)| {
            let by = rounded_time(Duration::from_millis(ahead.unsigned_abs()));
            let way = if *ahead > 0 { "ahead" } else { "behind" };
            let mut finding = Finding::reported(
                Kind::ObserverUnreliable,
                Culprit::Node(name.clone()),
                None,
                Sentence::new(
                    format!("the clock of {name} has been {by} {way}"),
                    "set it by NTP; times in its log and its samples are wrong",
                ),
                vec![format!("it is {by} {way} of the clock that most nodes agree on")],
                HOLD_REPORTED,
            );
            finding.key = format!("clock {name}");
            finding.subkind = Some(Subkind::ClockWrong);
            finding
        })
    }
}
