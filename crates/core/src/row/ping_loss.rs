//! The packets that checks have lost lately.

use super::Row;
use super::cell::{Reader, put_varint};
use super::check_path::round_trips;
use super::entries::{RowEntry, Topic};
use crate::limits::SERVICE_CHECKS_MAX;
use crate::row::check_kind::CheckKind;
use crate::row::service_check::{CheckId, ServiceCheck};
use crate::util::time::Time;

/// How many requests got no answer.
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

/// The checks of a row that have lost packets.
pub(crate) fn losses(row: &Row) -> impl Iterator<Item = (CheckId, PingLoss)> {
    let mut reader = Reader(row.entry(Topic::PingLoss, Time::ZERO).unwrap_or_default().0);
    let all = std::iter::from_fn(move || {
        let id = CheckId::read(&mut reader)?;
        let lost = reader.varint().ok()?.try_into().ok()?;
        let sent = reader.varint().ok()?.try_into().ok()?;
        Some((id, PingLoss { lost, sent }))
    });
    all.take(SERVICE_CHECKS_MAX)
}

/// The share of its requests that the source of a row has lost. `None` if it does not count them.
pub fn ratio(row: &Row, check: &ServiceCheck) -> Option<f64> {
    let has_paths = row.entry(Topic::CheckPaths, Time::ZERO).is_some();
    if check.kind() != CheckKind::Ping && !(has_paths && round_trips(check) > 0) {
        return None;
    }
    let wanted = check.id();
    Some(losses(row).find(|(id, _)| *id == wanted).map_or(0.0, |(_, loss)| loss.ratio()))
}
