//! Keeps the open alerts of one receiver in the data directory. After a restart of all bots, none is
//! sent again, and each gets its end.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{Reader, Wall, put_varint};

use super::scheduler::OpenAlerts;
use super::share::{self, Share};
use crate::types::incident::{Id, IncidentState, packed};

/// The contents of the file.
#[derive(Debug, Default)]
pub(super) struct Stored {
    /// See [`OpenAlerts`].
    witnesses: Vec<u64>,
    /// The incident of each open alert. It may have only its whole id.
    open: BTreeMap<Id, IncidentState>,
}

impl Stored {
    pub(super) fn new(incidents: Vec<IncidentState>, share: Share) -> Self {
        let open = incidents.into_iter().map(|one| (share.id(one.id), one)).collect();
        Self { witnesses: Vec::new(), open }
    }

    pub(super) fn read(reader: &mut Reader<'_>, share: Share) -> Option<Self> {
        let count = reader.varint().ok()?;
        let witnesses = (0..count).map_while(|_| reader.varint().ok()).collect();
        let incidents = std::iter::from_fn(|| read_incident(reader)).collect();
        Some(Self { witnesses, ..Self::new(incidents, share) })
    }

    pub(super) fn pack(&self, out: &mut Vec<u8>) {
        put_varint(out, self.witnesses.len() as u64);
        self.witnesses.iter().for_each(|witness| put_varint(out, *witness));
        for incident in self.open.values() {
            put_varint(out, incident.id.0);
            put_varint(out, incident.since.unix_millis());
            packed::put_kind(out, incident.kind, incident.subkind);
            packed::put_severity(out, incident.severity);
            packed::put_culprit(out, &incident.culprit, usize::MAX);
            packed::put_text(out, incident.network.as_deref().unwrap_or_default());
            packed::put_text(out, &incident.text.summary);
        }
    }

    pub(super) fn whole_id(&self, alert: u64) -> Option<Id> {
        Some(self.open.get(&Id(alert))?.id)
    }

    /// Finds the whole ids of the open alerts among `known` ones.
    pub(super) fn learn_ids(&mut self, known: impl Iterator<Item = Id>) {
        for whole in known {
            for incident in self.open.values_mut().filter(|one| share::is_same(one.id.0, whole.0)) {
                incident.id = whole;
            }
        }
    }

    pub(super) fn alerts(&self) -> OpenAlerts {
        let incidents = self.open.keys().copied().collect();
        OpenAlerts { incidents, witnesses: self.witnesses.clone() }
    }

    pub(super) fn update(
        &mut self,
        mut alerts: OpenAlerts,
        all: &[Arc<IncidentState>],
        share: Share,
    ) {
        alerts.incidents.retain(|id| share.id(*id) == *id);
        // A bot that is cut off now has had witnesses of the alerts from before.
        let are_old = alerts.incidents.iter().all(|id| self.open.contains_key(id));
        if !alerts.witnesses.is_empty() || alerts.incidents.is_empty() || !are_old {
            self.witnesses = alerts.witnesses;
        }
        let mut before = std::mem::take(&mut self.open);
        for id in alerts.incidents {
            let unknown = IncidentState::unknown(id, Wall::default());
            let mut incident = before.remove(&id).unwrap_or(unknown);
            if incident.since == Wall::default()
                && let Some(seen) = all.iter().find(|one| share.id(one.id) == id)
            {
                incident = IncidentState::clone(seen);
            }
            self.open.insert(id, incident);
        }
    }

    /// Adds the stored description to an incident that no bot knows any more.
    pub(super) fn describe(&self, orphan: &mut IncidentState) {
        let Some(stored) = self.open.get(&orphan.id) else { return };
        orphan.id = stored.id;
        if stored.since != Wall::default() {
            let summary = format!("{} {}", stored.text.summary, orphan.text.summary);
            *orphan = IncidentState { closed: orphan.closed, ..stored.clone() };
            orphan.text.summary = summary;
        }
    }
}

fn read_incident(reader: &mut Reader<'_>) -> Option<IncidentState> {
    let id = Id(reader.varint().ok()?);
    let mut incident = IncidentState::unknown(id, Wall::from_unix_millis(reader.varint().ok()?));
    (incident.kind, incident.subkind) = packed::read_kind(reader)?;
    incident.severity = packed::read_severity(reader)?;
    incident.culprit = packed::read_culprit(reader)?;
    incident.network = packed::read_optional_text(reader)?;
    incident.text.parts.network.clone_from(&incident.network);
    packed::read_text(reader)?.clone_into(&mut incident.text.summary);
    Some(incident)
}
