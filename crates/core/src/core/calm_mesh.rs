//! Changes between the full rate of probes and that of a calm mesh.

use super::Core;
use crate::context::members::Slot;
use crate::context::{Context, PartnerRows};
use crate::limits::CALM_PAIRS;
use crate::pair::Urgency;
use crate::row::entries::CalmEntry;
use crate::row::section::attempts::Flaw;

impl Core {
    /// Keeps the configured rate of probes in a calm mesh, too. A bot does that in any case if its
    /// interval or its rate is not the default.
    #[must_use]
    pub fn with_fixed_rate(mut self) -> Self {
        self.cx.calm_mesh.has_fixed_rate = true;
        self
    }

    /// Decides whether the mesh is calm. Runs once a second.
    pub(super) fn update_calm(&mut self, rows: &PartnerRows) {
        let Self { cx, schedule, publisher, gossip, .. } = self;
        let (takes_part, pairs) = (takes_part(cx), cx.members.present_known());
        let before = cx.pair_interval();
        let was_slower = !cx.calm_mesh.interval().is_zero();
        cx.calm_mesh.update(takes_part, pairs, rows.iter().map(|(_, row)| &**row), cx.now.time);
        let is_slower = !cx.calm_mesh.interval().is_zero();
        if is_slower != was_slower {
            schedule.stretch(cx.pair_interval().div_duration_f64(before), cx);
        }
        let entry = takes_part.then(|| cx.calm_mesh.entry(pairs, cx.now.time));
        publisher.publish_entry(CalmEntry::pack(entry), false, cx);
        gossip.zones.update(takes_part, &cx.members);
    }

    /// Handles a sign of trouble that all bots get.
    pub(super) fn end_calm(&mut self) {
        let Self { cx, schedule, .. } = self;
        let (before, full_interval) = (cx.pair_interval(), cx.full_interval());
        if cx.calm_mesh.trouble(full_interval, cx.now.time) {
            schedule.stretch(full_interval.div_duration_f64(before), cx);
        }
    }

    /// Looks for trouble in the result of a scheduled probe.
    pub(super) fn watch_for_trouble(&mut self, slot: Slot, flaw: Option<Flaw>, urgency: Urgency) {
        let Self { cx, publisher, .. } = self;
        let must_tell = takes_part(cx) && cx.calm_mesh.attempted(slot, flaw, cx.now.time);
        if must_tell {
            publisher.pair_changed(slot, Urgency::State, cx);
        }
        if must_tell || urgency == Urgency::State {
            self.end_calm();
        }
    }
}

/// Whether the mesh may be calm. With rules, a sign of trouble takes too long to reach all bots.
fn takes_part(cx: &Context) -> bool {
    cx.members.present_known() >= CALM_PAIRS && cx.members.rules().is_empty()
}
