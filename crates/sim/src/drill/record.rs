//! The record of a played drill: the truth in each second, and the messages that each receiver got.

use std::ops::Range;
use std::sync::Arc;

use canary_insight::NotificationRecord;

use super::step::{Damage, Part};
use super::wiring::{Path, Paths};
use crate::bots::Message;

/// Times are seconds since the bots started.
#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    pub(super) faults: Vec<Fault>,
    /// One for each second.
    pub(super) moments: Vec<Arc<Moment>>,
    /// The seconds in which bots stopped, and neither a bot nor a file kept all that they knew.
    pub(super) memory_losses: Vec<usize>,
    /// For each receiver, in the order of their arrival.
    pub(super) messages: Vec<Vec<Message>>,
    /// The same with the messages whose senders have got the answer.
    pub(super) confirmed: Vec<Vec<Message>>,
    /// Those of all bots, before each step and at the end.
    pub(super) listings: Vec<Listing>,
    pub(super) stops: Vec<Stop>,
    pub(super) moves: Vec<Move>,
    /// Each step and each new incident in words, with its second.
    pub(super) steps: Vec<(usize, String)>,
}

/// An edit that makes a receiver lead to another pager.
#[derive(Clone, Copy, Debug)]
pub(super) struct Move {
    pub(super) at: usize,
    pub(super) from: usize,
    pub(super) to: usize,
}

/// The messages to one receiver that one bot has listed.
#[derive(Clone, Debug)]
pub(super) struct Listing {
    pub(super) at: usize,
    pub(super) host: usize,
    pub(super) receiver: usize,
    pub(super) messages: Vec<NotificationRecord>,
    /// The hosts that the bot knows nothing of, as after a restart without its files and its targets.
    pub(super) strangers: Vec<usize>,
}

/// One broken part, from its first damage to its repair.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub(super) part: Part,
    pub(super) began: usize,
    pub(super) repaired: usize,
    /// All paths that it has harmed at any time.
    pub(super) paths: Paths,
    /// Whether it has lost only some packets at any time.
    pub(super) was_lossy: bool,
    pub(super) has_flapped: bool,
    /// When it grew or shrank.
    pub(super) resized: Option<usize>,
    /// The end of the silence in which it began. Zero without one.
    pub(super) silenced_until: usize,
    /// The time in which only its warnings are silenced. An outage must still page.
    pub(super) warnings_silenced: Range<usize>,
}

/// The truth in one second.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    /// One for each fault that is not repaired.
    pub(super) impacts: Vec<ImpactedPaths>,
    /// For each host, a number that all hosts of its side of a cut share.
    pub(super) sides: Vec<usize>,
    /// For each receiver, the running bots whose messages it would accept.
    pub(super) senders: Vec<Vec<usize>>,
    /// The running bots that are neither paused nor starved.
    pub(super) free_bots: Vec<usize>,
    /// For each receiver, those of them that are not silenced, and that reach it without loss while it
    /// works.
    pub(super) witnesses: Vec<Vec<usize>>,
}

/// The paths that one fault harms.
#[derive(Clone, Debug)]
pub(super) struct ImpactedPaths {
    pub(super) fault: usize,
    pub(super) paths: Paths,
    pub(super) damage: Damage,
}

impl Moment {
    pub(super) fn impact_of(&self, fault: usize) -> Option<&ImpactedPaths> {
        self.impacts.iter().find(|impact| impact.fault == fault)
    }

    pub(super) fn is_impacted_by_other(&self, path: Path, fault: usize) -> bool {
        self.impacts.iter().any(|impact| impact.fault != fault && impact.paths.contains(&path))
    }

    pub(super) fn are_together(&self, one: usize, other: usize) -> bool {
        self.sides[one] == self.sides[other]
    }

    pub(super) fn side_size(&self, host: usize) -> usize {
        self.sides.iter().filter(|side| **side == self.sides[host]).count()
    }

    /// A bot of the largest side that reaches a receiver.
    pub(super) fn best_sender(&self, receiver: usize) -> Option<usize> {
        self.senders[receiver].iter().copied().max_by_key(|host| self.side_size(*host))
    }

    /// Whether the side of a host can find a fault of a path. A storage port cannot be told from its
    /// host while that is cut off.
    pub(super) fn shows(&self, path: Path, host: usize) -> bool {
        match path {
            Path::Main(one, other) => {
                self.are_together(host, one) || self.are_together(host, other)
            }
            Path::Storage(one, other) => {
                self.are_together(host, one) && self.are_together(host, other)
            }
            Path::Check(source, _) => self.are_together(host, source),
        }
    }
}

impl Fault {
    pub(super) fn new(part: Part, began: usize, silenced_until: usize) -> Self {
        Self {
            part,
            began,
            repaired: usize::MAX,
            paths: Paths::new(),
            was_lossy: false,
            has_flapped: false,
            resized: None,
            silenced_until,
            warnings_silenced: 0..0,
        }
    }

    /// Whether a path can show this fault. A fault of the network counts by its pairs, although
    /// checks fail with them.
    pub(super) fn counts(&self, path: Path) -> bool {
        path.is_check() == self.part.is_service()
    }
}

impl Record {
    pub(super) fn moment(&self, second: usize) -> &Moment {
        &self.moments[second.min(self.moments.len() - 1)]
    }

    /// Whether bots have lost their memory between two seconds.
    pub(super) fn has_memory_loss(&self, from: usize, until: usize) -> bool {
        self.memory_losses.iter().any(|second| (from..=until).contains(second))
    }
}

/// The end of a run of a bot. Its times are seconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stop {
    pub(super) host: usize,
    pub(super) at: usize,
    /// When it published the latest row that another running bot has.
    pub(super) heard_at: usize,
}
