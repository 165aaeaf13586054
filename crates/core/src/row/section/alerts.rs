//! The alerts that a receiver already has, as bots publish them with their rows. So one bot sends
//! each alert, and the others know that they need not.

use std::time::Duration;

use crate::limits::SENT_ALERTS_MAX;
use crate::row::cell::{PackError, Reader, put_varint};
use crate::util::time::Time;

/// The alerts of one receiver, as far as a bot knows them. A bot that publishes this sends alerts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SentAlerts {
    /// Identifies the receiver. Bots with the same receiver share the work.
    pub receiver: u64,
    /// The alerts, in ascending order of their incidents.
    pub alerts: Vec<SentAlert>,
}

/// The latest message that a receiver got about one incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentAlert {
    /// The id of the incident.
    pub incident: u64,
    /// When the message was sent.
    pub at: Time,
    /// Whether the message opened the alert. If not, it ended the alert.
    pub is_open: bool,
    /// Whether the publishing bot still sees the incident.
    pub is_seen: bool,
}

const OPEN: u64 = 1;
const SEEN: u64 = 2;

/// The times of one message differ by less. A later message has made its alert more severe.
const SAME_MESSAGE: Duration = Duration::from_secs(15);

impl SentAlerts {
    /// Whether the states of all alerts are the same. The times may differ a little: each bot
    /// estimates them by its own clock.
    pub fn says_the_same(&self, other: &Self) -> bool {
        let said = |alert: &SentAlert| (alert.incident, alert.is_open, alert.is_seen);
        let mut both = self.alerts.iter().zip(&other.alerts);
        self.receiver == other.receiver
            && both.all(|(own, other)| own.at.max(other.at) <= own.at.min(other.at) + SAME_MESSAGE)
            && self.alerts.iter().map(said).eq(other.alerts.iter().map(said))
    }

    /// The packed form, for a row that is published at `now`. Alerts beyond [`SENT_ALERTS_MAX`] are
    /// left out.
    pub(crate) fn pack(&self, now: Time) -> Vec<u8> {
        let mut packed = self.receiver.to_le_bytes().to_vec();
        for alert in self.alerts.iter().take(SENT_ALERTS_MAX) {
            packed.extend(alert.incident.to_le_bytes());
            let age = u64::try_from(now.since(alert.at).as_millis()).unwrap_or(u64::MAX);
            let flags = u64::from(alert.is_open) * OPEN + u64::from(alert.is_seen) * SEEN;
            put_varint(&mut packed, age.min(u64::MAX >> 2) << 2 | flags);
        }
        packed
    }

    /// Reads the packed form of a row that was published at `published`.
    pub(crate) fn unpack(packed: &[u8], published: Time) -> Option<Self> {
        let mut reader = Reader(packed);
        let receiver = id(&mut reader).ok()?;
        let next = || {
            let (incident, state) = (id(&mut reader).ok()?, reader.varint().ok()?);
            Some(SentAlert {
                incident,
                at: published.back(Duration::from_millis(state >> 2)),
                is_open: state & OPEN != 0,
                is_seen: state & SEEN != 0,
            })
        };
        let alerts = std::iter::from_fn(next).take(SENT_ALERTS_MAX).collect();
        Some(Self { receiver, alerts })
    }
}

fn id(reader: &mut Reader<'_>) -> Result<u64, PackError> {
    let bytes = reader.take(8)?.try_into().map_err(|_| PackError::Short)?;
    Ok(u64::from_le_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_packed_is_read_again_and_nothing_else() {
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let alert = |incident, seconds, is_open, is_seen| SentAlert {
            incident,
            at: at(seconds),
            is_open,
            is_seen,
        };
        let alerts = vec![alert(7, 90, true, false), alert(u64::MAX, 10, false, true)];
        let sent = SentAlerts { receiver: 3, alerts };
        let packed = sent.pack(at(100));
        assert_eq!(SentAlerts::unpack(&packed, at(100)), Some(sent.clone()));
        for cut in 0..packed.len() {
            let read = SentAlerts::unpack(&packed[..cut], at(100));
            assert_eq!(read.is_some(), cut >= 8, "{cut}");
            assert!(read.is_none_or(|read| sent.alerts.starts_with(&read.alerts)), "{cut}");
        }
        let many = SentAlerts { alerts: vec![sent.alerts[0]; SENT_ALERTS_MAX + 1], ..sent };
        let read = SentAlerts::unpack(&many.pack(at(100)), at(100));
        assert_eq!(read.map(|read| read.alerts.len()), Some(SENT_ALERTS_MAX));
    }
}
