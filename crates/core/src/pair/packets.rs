//! The size of the packets of a probe.

/// The size of the packets of a probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Packets {
    /// As large as their content, which is small.
    #[default]
    Normal,
    /// The request fills one packet. If large packets are lost, the answer to a small request is
    /// reported, with
    /// [`FailureDetail::LargeLost`](crate::FailureDetail::LargeLost).
    Full,
    /// Like [`Packets::Full`], after large packets were lost. A single further loss shows that the
    /// fault persists.
    Again,
    /// Small packets only, even for data that would fill larger ones, because large packets are
    /// known to be lost.
    Small,
    /// Find the largest packet that arrives. This takes several seconds. The report is
    /// [`ProbeReport::Discarded`](crate::ProbeReport::Discarded), with
    /// [`FailureDetail::LargeLost`](crate::FailureDetail::LargeLost) if the size was found.
    Largest,
}

impl Packets {
    /// Whether the request fills a packet.
    pub(crate) fn are_large(self) -> bool {
        matches!(self, Self::Full | Self::Again)
    }
}
