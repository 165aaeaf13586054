//! The published state of one pair, and its packed form.

use std::time::Duration;

use crate::row::latency_code::{JitterCode, LatencyCode};

/// Why a probe or a check failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Failure {
    /// The name could not be resolved.
    Dns,
    /// The host refused the connection: nothing listens at this port.
    Refused,
    /// The network reported that the host cannot be reached.
    Unreachable,
    /// Nothing answered in time.
    Timeout,
    /// The TLS handshake failed.
    Tls,
    /// The connection was closed or reset before the answer arrived.
    Reset,
    /// The server that answered does not speak our protocol.
    Protocol,
    /// The server that answered does not authorize this bot.
    Auth,
    /// Another node answered.
    Identity,
    /// The source could not carry out the probe, many times in a row. It lacks file descriptors,
    /// ports, memory or CPU time.
    Local,
    /// A port that should be closed accepted a connection.
    PortOpen,
    /// A device answers small pings, but not those of the configured size.
    TooLarge,
    /// The kind isn't known: a later release reported it, or the history has no record of it.
    Other,
}

impl Failure {
    /// All kinds that a probe of this release can end with, in the order of their codes.
    pub const ALL: [Self; 10] = [
        Self::Dns,
        Self::Refused,
        Self::Unreachable,
        Self::Timeout,
        Self::Tls,
        Self::Reset,
        Self::Protocol,
        Self::Auth,
        Self::Identity,
        Self::Local,
    ];

    /// Whether the other host answered. That proves that our own network works.
    pub const fn is_answer(self) -> bool {
        matches!(self, Self::Refused | Self::Identity | Self::Protocol | Self::Auth | Self::Tls)
    }

    /// Whether it shows at once that the node is not there: nothing listens at the address, or
    /// another node does.
    pub const fn is_refusal(self) -> bool {
        matches!(self, Self::Refused | Self::Identity)
    }

    /// Whether no bot answered. All other failures come from an answer, or from this host.
    pub const fn is_silence(self) -> bool {
        matches!(self, Self::Refused | Self::Unreachable | Self::Timeout | Self::Reset)
    }

    /// The code on the wire and in the history. The failures that belong to one kind of check share
    /// the code of `Other`, and the kind of the check tells them apart.
    pub const fn code(self) -> u8 {
        match self {
            Self::Dns => 0,
            Self::Refused => 1,
            Self::Unreachable => 2,
            Self::Timeout => 3,
            Self::Tls => 4,
            Self::Reset => 5,
            Self::Protocol => 6,
            Self::Auth => 7,
            Self::Identity => 8,
            Self::Local => 9,
            Self::PortOpen | Self::TooLarge | Self::Other => 13,
        }
    }

    /// The kind with this code; [`Failure::Other`] for a code that this release does not know.
    pub const fn from_code(code: u32) -> Self {
        match code {
            0 => Self::Dns,
            1 => Self::Refused,
            2 => Self::Unreachable,
            3 => Self::Timeout,
            4 => Self::Tls,
            5 => Self::Reset,
            6 => Self::Protocol,
            7 => Self::Auth,
            8 => Self::Identity,
            9 => Self::Local,
            _ => Self::Other,
        }
    }

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Dns => "dns",
            Self::Refused => "refused",
            Self::Unreachable => "unreachable",
            Self::Timeout => "timeout",
            Self::Tls => "tls",
            Self::Reset => "reset",
            Self::Protocol => "protocol",
            Self::Auth => "auth",
            Self::Identity => "identity",
            Self::Local => "local",
            Self::PortOpen | Self::TooLarge | Self::Other => "other",
        }
    }
}

/// Ages inside a row are counted in ticks of an eighth of a second.
pub(crate) const TICK: Duration = Duration::from_millis(125);

/// The published state of a pair: its latest attempt, and recent loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    /// How the latest attempt ended.
    pub state: State,
    /// Time from the attempt to the publication of the frame or patch with this cell, in ticks of
    /// 125 ms. 0 before the first attempt.
    pub age_ticks: u32,
    /// Share of failed attempts in the window, in 255ths. It is rounded up, so that a loss never
    /// shows as 0.
    pub loss: u8,
    /// Segments that the kernel retransmitted since the previous frame, during attempts that were
    /// answered. They show packet loss. 255 means 255 or more.
    pub retransmissions: u8,
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// Not attempted yet.
    #[default]
    Unknown,
    /// It was answered.
    Ok {
        /// Connect, TLS and first request.
        total: LatencyCode,
        /// The round trip of a request alone. `None` if it is not known.
        request: Option<LatencyCode>,
        /// Smoothed difference between successive totals. `None` before the second success.
        jitter: Option<JitterCode>,
    },
    /// It failed.
    Failed(Failure),
}

impl Cell {
    /// Time from the attempt to the publication of the frame or patch with this cell.
    pub fn age(&self) -> Duration {
        TICK * self.age_ticks
    }

    /// Share of failed attempts in the window, from 0 to 1.
    pub fn loss_ratio(&self) -> f64 {
        f64::from(self.loss) / 255.0
    }
}

/// Why packed bytes were refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PackError {
    /// They end inside a value.
    #[error("the packed data ends in the middle of a value")]
    Short,
    /// A tag or a flag is unknown.
    #[error("the packed data has an unknown tag")]
    Tag,
    /// A number does not fit.
    #[error("the packed data has a number out of range")]
    Range,
    /// There are more or fewer values than announced.
    #[error("the packed data has a different number of values than it declares")]
    Count,
    /// There are more bytes than allowed.
    #[error("the packed data is too long")]
    Long,
    /// Positions or names are not in ascending order.
    #[error("the packed data is not in ascending order")]
    Order,
}

/// Appends `value` as a LEB128 varint.
pub fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Bytes that [`put_varint`] takes for `value`.
pub(crate) fn varint_len(value: u64) -> usize {
    (64 - (value | 1).leading_zeros() as usize).div_ceil(7)
}

/// Reads from the front of packed bytes.
#[derive(Clone, Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    /// Reads one byte.
    #[inline]
    pub fn byte(&mut self) -> Result<u8, PackError> {
        let (first, rest) = self.0.split_first().ok_or(PackError::Short)?;
        self.0 = rest;
        Ok(*first)
    }

    /// Reads `len` bytes.
    #[inline]
    pub fn take(&mut self, len: usize) -> Result<&'a [u8], PackError> {
        let (head, rest) = self.0.split_at_checked(len).ok_or(PackError::Short)?;
        self.0 = rest;
        Ok(head)
    }

    pub(crate) fn u16(&mut self) -> Result<u16, PackError> {
        Ok(u16::from_le_bytes([self.byte()?, self.byte()?]))
    }

    /// Reads a LEB128 varint.
    #[inline]
    pub fn varint(&mut self) -> Result<u64, PackError> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 {
                return Err(PackError::Range);
            }
            value |= bits << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(PackError::Range)
    }
}

pub(crate) const TAG_UNKNOWN: u8 = 0;
pub(crate) const TAG_OK: u8 = 1;
const TAG_FAILED: u8 = 2;

/// The tag of a state.
pub(crate) fn tag_of(state: State) -> u8 {
    match state {
        State::Unknown => TAG_UNKNOWN,
        State::Ok { .. } => TAG_OK,
        State::Failed(kind) => TAG_FAILED + kind.code(),
    }
}

/// The state of a failed attempt with this tag. It is [`State::Unknown`] if the tag does not stand
/// for a failure.
pub(crate) fn failed_of(tag: u8) -> State {
    tag.checked_sub(TAG_FAILED)
        .map_or(State::Unknown, |code| State::Failed(Failure::from_code(code.into())))
}
