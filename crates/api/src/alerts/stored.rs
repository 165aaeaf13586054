//! Keeps the open alerts of one receiver in the data directory. After a restart of all bots, none is
//! sent again, each gets its end, and a delivery that failed is still reported.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::stable_hash;
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Id, IncidentState, OpenAlerts};
use serde::{Deserialize, Serialize};

use super::receiver::AlertReceiver;
use super::share::{self, Share};
use crate::json::Incident;

/// The contents of the file.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Stored {
    /// See [`OpenAlerts`].
    witnesses: Vec<u64>,
    /// The incident of each open alert, if this bot has seen it.
    open: BTreeMap<u64, Option<Incident>>,
    /// The whole ids of these incidents, where there are several receivers.
    #[serde(default)]
    ids: Vec<u64>,
    /// The code of the failure of the latest delivery, or 0.
    #[serde(default)]
    failure: u16,
}

/// The name of the file. It stays the same if other receivers are added or removed.
pub(super) fn file(receiver: &AlertReceiver) -> String {
    let key = receiver.url.option("token-file").unwrap_or_default();
    format!("alerts-{:016x}", receiver.id() ^ stable_hash(key.bytes()))
}

impl Stored {
    /// A damaged file has no alerts.
    pub(super) fn parse(text: &str, share: Share) -> Self {
        let stored: Self = serde_json::from_str(text).unwrap_or_default();
        // The receiver may have another share now.
        let renumber = |(id, incident): (u64, Option<Incident>)| {
            let described = incident.as_ref().and_then(|of| u64::from_str_radix(&of.id, 16).ok());
            let listed = stored.ids.iter().copied().find(|whole| share::is_same(*whole, id));
            (share.id(Id(described.or(listed).unwrap_or(id))).0, incident)
        };
        let open = stored.open.into_iter().map(renumber).collect();
        Self { open, ..stored }
    }

    /// The text of the file.
    pub(super) fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    pub(super) fn failure(&self) -> Option<DeliveryFailure> {
        DeliveryFailure::of_code(self.failure)
    }

    /// Returns whether it has changed.
    pub(super) fn set_failure(&mut self, failure: Option<DeliveryFailure>) -> bool {
        let code = failure.map_or(0, DeliveryFailure::code);
        std::mem::replace(&mut self.failure, code) != code
    }

    /// The whole id of the incident of an open alert.
    pub(super) fn whole_id(&self, alert: u64) -> Option<Id> {
        self.ids.iter().copied().find(|whole| share::is_same(*whole, alert)).map(Id)
    }

    /// Finds the whole ids of the open alerts among `known` ones. Returns whether any is new.
    pub(super) fn learn_ids(&mut self, known: impl Iterator<Item = Id>) -> bool {
        let is_open = |id: u64| self.open.keys().any(|alert| share::is_same(id, *alert));
        self.ids.retain(|id| is_open(*id));
        let before = self.ids.len();
        if before < self.open.len() {
            let described = self.open.values().flatten();
            let described = described.filter_map(|of| u64::from_str_radix(&of.id, 16).ok());
            self.ids.extend(described.chain(known.map(|id| id.0)).filter(|id| is_open(*id)));
            self.ids.sort_unstable();
            self.ids.dedup();
        }
        self.ids.len() > before
    }

    pub(super) fn alerts(&self) -> OpenAlerts {
        OpenAlerts {
            incidents: self.open.keys().copied().map(Id).collect(),
            witnesses: self.witnesses.clone(),
        }
    }

    /// Returns whether the alerts have changed.
    pub(super) fn update(
        &mut self,
        mut alerts: OpenAlerts,
        incidents: &[Arc<IncidentState>],
        share: Share,
    ) -> bool {
        alerts.incidents.retain(|id| share.id(*id) == *id);
        // A bot that is cut off now has had witnesses of the alerts from before.
        let are_old = alerts.incidents.iter().all(|id| self.open.contains_key(&id.0));
        if alerts.witnesses.is_empty() && !alerts.incidents.is_empty() && are_old {
            alerts.witnesses.clone_from(&self.witnesses);
        }
        let mut has_changed = alerts != self.alerts();
        let mut before = std::mem::take(&mut self.open);
        for id in alerts.incidents {
            let mut incident = before.remove(&id.0).flatten();
            if incident.is_none() {
                let mut known = incidents.iter();
                incident = known.find(|one| share.id(one.id) == id).map(|one| Incident::of(one));
                has_changed |= incident.is_some();
            }
            self.open.insert(id.0, incident);
        }
        self.witnesses = alerts.witnesses;
        has_changed
    }

    /// Adds the stored description to an incident that no bot knows any more.
    pub(super) fn describe(&self, orphan: &mut IncidentState) {
        if let Some(Some(stored)) = self.open.get(&orphan.id.0) {
            stored.describe(orphan);
        } else if let Some(id) = self.whole_id(orphan.id.0) {
            orphan.id = id;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use canary_core::Wall;
    use canary_insight::{Culprit, MessageKind, Subkind};

    use super::*;
    use crate::alerts::message;

    #[test]
    fn the_end_of_a_stored_alert_has_the_id_and_the_headline_of_its_incident() {
        let now = Wall::from_unix_millis(1_700_000_000_000);
        let blank = message::test(MessageKind::Ended, &"owl".parse().unwrap(), now).incident;
        let incident = Arc::new(IncidentState {
            id: Id(0xabcd),
            subkind: Some(Subkind::CheckFailed),
            culprit: Culprit::Target("tcp:db:5432".to_owned()),
            since: Wall::from_unix_millis(1_600_000_000_000),
            ..IncidentState::clone(&blank)
        });
        let share = Share { group: 1, number: Some(2) };
        let id = share.id(incident.id);
        let alerts = OpenAlerts { incidents: vec![id], witnesses: vec![7] };
        let (mut stored, open) = (Stored::default(), [Arc::clone(&incident)]);
        assert!(stored.update(alerts.clone(), &open, share));
        let text = stored.text();
        assert!(!stored.update(alerts.clone(), &[], share));
        let cut_off = OpenAlerts { witnesses: Vec::new(), ..alerts.clone() };
        assert!(!stored.update(cut_off, &[], share), "the witnesses stay");

        let restored = Stored::parse(&text, share);
        assert_eq!(restored.alerts(), alerts);
        let mut orphan = IncidentState { id, ..IncidentState::clone(&blank) };
        restored.describe(&mut orphan);
        assert_eq!((orphan.id, orphan.since), (incident.id, incident.since));
        assert_eq!(Incident::of(&orphan).headline, "A check failed: tcp:db:5432");
        assert_eq!(Stored::parse(&text[1..], share).alerts().incidents, []);
        let only_receiver = Share { group: 2, number: None };
        assert_eq!(Stored::parse(&text, only_receiver).alerts().incidents, [incident.id]);
    }
}
