//! Finds wrong clocks. Reported times follow the clock that most nodes agree on.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{NodeName, Now, Row, Snapshot, Version, Wall};

use crate::model::limits::{CLOCK_WRONG, CLOCKS_MIN, REPORTED_LASTS_MIN};
use crate::types::facts::reported::Reported;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind};

/// A correction changes only if the measured offset differs from it by more than this. Rows have
/// timestamps in eighths of a second, and they take time to arrive.
const SAME_MILLIS: u64 = 1000;
/// A frame that was long under way makes its clock seem behind, by at most this much.
const DELAY_MILLIS_MAX: i64 = 30_000;
/// So many frames in a row must show that a right clock has fallen behind by less than that.
const LATE_FRAMES_MIN: u8 = 6;

/// The offsets of all clocks.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    /// How far most clocks are ahead of this host's; 0 while they agree.
    correction_millis: i64,
    /// The wrong clocks, compared with most others.
    wrong: Vec<ClockOffset>,
    /// Whether too few clocks agree to tell which are wrong.
    is_undecided: bool,
    /// An entry for each clock that was once right.
    late_frames: BTreeMap<NodeName, LateFrames>,
}

#[derive(Debug)]
struct ClockOffset {
    node: NodeName,
    ahead_millis: i64,
}

/// How many frames in a row have shown a wrong time.
#[derive(Debug)]
struct LateFrames {
    latest: Version,
    count: u8,
}

fn is_wrong(ahead_millis: i64) -> bool {
    Duration::from_millis(ahead_millis.unsigned_abs()) > CLOCK_WRONG
}

impl Clocks {
    /// Compares the clocks.
    pub(crate) fn read(&mut self, snapshot: &Snapshot) {
        if self.late_frames.len() > snapshot.members.len() {
            self.late_frames.retain(|name, _| snapshot.member(name).is_some());
        }
        let mut clocks = vec![ClockOffset { node: snapshot.me.name.clone(), ahead_millis: 0 }];
        for member in snapshot.present().filter(|member| member.takes_part) {
            let Some(row) = &member.row else { continue };
            let node = member.record.name.clone();
            let ahead_millis = self.ahead_millis(&node, row, snapshot.now);
            clocks.push(ClockOffset { node, ahead_millis });
        }
        clocks.sort_unstable_by_key(|clock| clock.ahead_millis);
        let all = clocks.len();
        let median = clocks[all / 2].ahead_millis;
        for clock in &mut clocks {
            clock.ahead_millis -= median;
        }
        clocks.retain(|clock| is_wrong(clock.ahead_millis));
        // If only two clocks differ, nothing shows which of them is wrong.
        self.is_undecided = all < CLOCKS_MIN || clocks.len() * 2 >= all;
        if self.is_undecided || !is_wrong(median) {
            self.correction_millis = 0;
        } else if self.correction_millis.abs_diff(median) > SAME_MILLIS {
            self.correction_millis = median;
        }
        self.wrong = if self.is_undecided { Vec::new() } else { clocks };
    }

    /// How far the clock of a node is ahead of this host's.
    fn ahead_millis(&mut self, node: &NodeName, row: &Row, now: Now) -> i64 {
        let ahead = row.clock_offset_millis(now);
        let frame = row.frame().version();
        if !is_wrong(ahead) {
            self.late_frames.insert(node.clone(), LateFrames { latest: frame, count: 0 });
        } else if let Some(late) = self.late_frames.get_mut(node) {
            if late.latest != frame {
                *late = LateFrames { latest: frame, count: late.count.saturating_add(1) };
            }
            if (-DELAY_MILLIS_MAX..0).contains(&ahead) && late.count < LATE_FRAMES_MIN {
                return 0;
            }
        }
        ahead
    }

    pub(super) fn is_undecided(&self) -> bool {
        self.is_undecided
    }

    /// The time by the clock that most nodes agree on.
    pub(crate) fn corrected(&self, now: Now) -> Now {
        let millis = now.wall.unix_millis().saturating_add_signed(self.correction_millis);
        Now { wall: Wall::from_unix_millis(millis), ..now }
    }

    /// Hosts whose clock is wrong.
    pub(super) fn findings(&self) -> impl Iterator<Item = Finding> {
        self.wrong.iter().map(|ClockOffset { node, ahead_millis }| {
            let problem = Reported::WrongClock { ahead_millis: *ahead_millis };
            Finding {
                key: Key::wrong_clock(node),
                lasts_min: REPORTED_LASTS_MIN,
                ..Finding::reported(Kind::ClockWrong, Culprit::Node(node.clone()), problem)
            }
        })
    }
}
