//! The ways in which the messages about a drill can be wrong.

use std::fmt;

/// A kind of violation. The first six break one of the three invariants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// An opening got no end.
    NoEnd,
    /// An id got more ends than openings.
    ExtraEnd,
    /// An opening got no end with its labels and the highest severity.
    OtherLabels,
    /// Two open alerts of one side cover the same harm.
    Duplicate,
    /// Lasting harm that is not silenced has no open alert.
    Untold,
    /// The last alert about a fault ended before the repair.
    EarlyEnd,
    /// An alert was open long after the repair.
    Stuck,
    /// A page blames nothing that was broken.
    PageWithoutFault,
    /// A page is about a fault that was silenced.
    PageInSilence,
    /// The first page names healthy hosts, or only some of those with the fault.
    WrongHosts,
    /// A lasting cut got more than one further id, or one that flaps got any.
    FurtherId,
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
    /// All kinds.
    pub const ALL: [Self; 16] = [
        Self::NoEnd,
        Self::ExtraEnd,
        Self::OtherLabels,
        Self::Duplicate,
        Self::Untold,
        Self::EarlyEnd,
        Self::Stuck,
        Self::PageWithoutFault,
        Self::PageInSilence,
        Self::WrongHosts,
        Self::FurtherId,
        Self::PagedAgain,
        Self::PageAfterRepair,
        Self::CriticalWhenOver,
        Self::Repeated,
        Self::EndWithoutSubject,
    ];

    /// The invariant that it breaks.
    pub fn invariant(self) -> Option<&'static str> {
        match self {
            Self::NoEnd | Self::ExtraEnd | Self::OtherLabels => Some("each opening gets one end"),
            Self::Duplicate => Some("one harm has one open alert"),
            Self::Untold | Self::EarlyEnd => Some("lasting harm has an open alert"),
            _ => None,
        }
    }
}

/// Something wrong in the messages that a receiver got.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The kind of mistake.
    pub kind: Kind,
    /// In seconds since the bots started.
    pub at: usize,
    /// The number of the receiver.
    pub receiver: usize,
    /// The number of the fault that it concerns.
    pub fault: Option<usize>,
    /// The first message of the alert, or the fault without one.
    pub text: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "=> {:?} at #{}: {}", self.kind, self.receiver, self.text)
    }
}
