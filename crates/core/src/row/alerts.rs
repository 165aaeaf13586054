//! The alerts that a receiver already has, in a row.

use super::{Frame, Row};
use crate::row::section::alerts::SentAlerts;
use crate::row::section::kind;
use crate::util::time::Time;

impl Frame {
    /// Adds the alerts that a receiver already has. The frame is published at `now`.
    #[must_use]
    pub fn with_sent_alerts(self, alerts: Option<&SentAlerts>, now: Time) -> Self {
        let packed = alerts.map(|alerts| (kind::SENT_ALERTS, alerts.pack(now).into()));
        self.and(packed)
    }
}

impl Row {
    /// The alerts that a receiver has, as its source knew them when it published the frame. `None`
    /// if the source sends no alerts.
    pub fn sent_alerts(&self) -> Option<SentAlerts> {
        SentAlerts::unpack(self.frame.carried.get(kind::SENT_ALERTS)?, self.framed_at)
    }
}
