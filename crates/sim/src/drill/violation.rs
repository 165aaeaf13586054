//! The ways in which the messages about a drill can be wrong.

use std::fmt;

use crate::trial::{Form, Score};

/// A kind of violation. [`scores`] says which of them break an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A host or check is down, and no page names it.
    Unnamed,
    /// The page that names it comes too late.
    NamedLate,
    /// An opening got no end.
    NoEnd,
    /// An id got more ends than openings.
    ExtraEnd,
    /// An opening got no end with its labels and the highest severity.
    OtherLabels,
    /// Two open alerts of one side cover the same impact.
    Duplicate,
    /// An end names a host or check that is down, or a check that never worked for long enough.
    ResolvedWhileDown,
    /// Lasting impact that is not silenced has no open alert.
    Untold,
    /// The last alert about a fault ended before the repair.
    EarlyEnd,
    /// A bot does not list an accepted message, although it has heard its sender since.
    NotListed,
    /// A bot lists a message that was not sent, or lists one twice.
    ListedUnsent,
    /// A receiver ignores a page, because bots without a data directory have left its id open.
    IdLeftOpen,
    /// An edit has moved a receiver, and all bots that knew its old form restarted before the end.
    OldFormForgotten,
    /// Only a smaller side still has a receiver's old form, and the old pager lacks its view.
    OldFormUntold,
    /// An alert was open long after the repair.
    Stuck,
    /// A page blames nothing that was broken.
    PageWithoutFault,
    /// A page is about a fault that was silenced.
    PageInSilence,
    /// The first page names healthy hosts, or only some of those with the fault.
    WrongHosts,
    /// A lasting cut got more than one further id, or one that flaps got any.
    AdditionalId,
    /// A fault got a further page after the end of its first one.
    PagedAgain,
    /// A fault got a further page after its repair.
    PageAfterRepair,
    /// A critical message is about a fault that is over.
    CriticalWhenOver,
    /// One side sent an open alert again, with the same severity.
    Repeated,
    /// An end names no host and no check.
    EndWithoutSubject,
}

impl Kind {
    /// The key under which it is counted.
    pub fn key(self) -> String {
        format!("{self:?}")
    }
}

/// A score for each kind of violation.
pub(super) fn scores() -> Vec<Score> {
    let invariants = [
        (Kind::Unnamed, "dead hosts and services never paged"),
        (Kind::NamedLate, "dead hosts and services paged too late"),
        (Kind::NoEnd, "alerts never resolved"),
        (Kind::ExtraEnd, "resolutions without an open alert"),
        (Kind::OtherLabels, "resolutions whose labels differ from the alert's"),
        (Kind::ResolvedWhileDown, "resolutions for something that's still down"),
        (Kind::Untold, "lasting impact without an open alert"),
        (Kind::EarlyEnd, "premature resolutions"),
        (Kind::NotListed, "delivered notifications that a bot doesn't list"),
        (Kind::ListedUnsent, "listed notifications that were never sent"),
    ];
    let others = [
        (Kind::Duplicate, "duplicate alerts"),
        (Kind::IdLeftOpen, "pages ignored because bots without a data directory left the id open"),
        (Kind::Stuck, "alerts that stay open long after the repair"),
        (Kind::PageWithoutFault, "pages without a fault"),
        (Kind::PageInSilence, "pages about a silenced fault"),
        (Kind::WrongHosts, "first pages that name healthy hosts, or too few"),
        (Kind::AdditionalId, "partitions with over two alerts (over one if flapping)"),
        (Kind::PagedAgain, "extra pages after the first was resolved"),
        (Kind::PageAfterRepair, "extra pages after the repair"),
        (Kind::CriticalWhenOver, "critical alerts for a fault that was already over"),
        (Kind::Repeated, "open alerts resent by one side of a partition"),
        (Kind::EndWithoutSubject, "resolutions that name no host or check"),
    ];
    let mut scores = Vec::new();
    scores.extend(invariants.map(|(kind, text)| count(kind, text).at_most(0.0)));
    scores.extend(others.map(|(kind, text)| count(kind, text)));
    scores
}

fn count(kind: Kind, text: &str) -> Score {
    Score::new(&kind.key(), Form::Count, text)
}

/// Something wrong in the messages that a receiver got.
#[derive(Clone, Debug)]
pub(super) struct Violation {
    /// The kind of mistake.
    pub(super) kind: Kind,
    /// In seconds since the bots started.
    pub(super) at: usize,
    /// The number of the receiver.
    pub(super) receiver: usize,
    /// The number of the fault that it concerns.
    pub(super) fault: Option<usize>,
    /// The first message of the alert, or the fault without one.
    pub(super) text: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at receiver #{}: {}", self.kind, self.receiver, self.text)
    }
}
