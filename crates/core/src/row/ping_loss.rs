//! The packets that the devices of ping checks have lost lately.

use super::Row;
use super::cell::{Reader, put_varint};
use super::entries::{RowEntry, Topic};
use crate::row::service_check::{CheckKind, ServiceCheck};
use crate::util::time::Time;

/// How many echo requests got no answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PingLoss {
    /// The requests without an answer.
    pub lost: u32,
    /// All requests.
    pub sent: u32,
}

impl PingLoss {
    /// The share of the lost requests, from 0 to 1.
    pub fn ratio(self) -> f64 {
        f64::from(self.lost) / f64::from(self.sent.max(self.lost).max(1))
    }
}

impl std::iter::Sum for PingLoss {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self {
            lost: sum.lost.saturating_add(one.lost),
            sent: sum.sent.saturating_add(one.sent),
        })
    }
}

/// The entry of a row. It leaves out the checks without loss.
pub fn entry<'a>(all: impl Iterator<Item = (&'a ServiceCheck, PingLoss)>) -> Option<RowEntry> {
    let mut packed = Vec::new();
    for (check, loss) in all.filter(|(_, loss)| loss.lost > 0) {
        packed.extend(check.id().to_bytes());
        put_varint(&mut packed, loss.lost.into());
        put_varint(&mut packed, loss.sent.into());
    }
    RowEntry::new(Topic::PingLoss, packed)
}

/// The share of its requests that the source of a row has lost. `None` if the check is no ping.
pub fn ratio(row: &Row, check: &ServiceCheck) -> Option<f64> {
    if check.kind() != CheckKind::Ping {
        return None;
    }
    let mut reader = Reader(row.entry(Topic::PingLoss, Time::ZERO).unwrap_or_default().0);
    let wanted = check.id().to_bytes();
    let mut find = || loop {
        let id = reader.take(wanted.len()).ok()?;
        let lost = reader.varint().ok()?.try_into().ok()?;
        let sent = reader.varint().ok()?.try_into().ok()?;
        if id == wanted {
            return Some(PingLoss { lost, sent });
        }
    };
    Some(find().unwrap_or_default().ratio())
}
