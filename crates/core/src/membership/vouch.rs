//! Living nodes that never answered this bot. If a known member reaches such a node, the path from
//! this bot is broken, and that must be visible.

use tracing::info;

use super::Membership;
use crate::context::counters::EventKind;
use crate::context::members::Slot;
use crate::context::{Context, Fact, PartnerRows, ROWS_READ_MAX};
use crate::limits::VOUCHED_MIN;
use crate::row::cell::State;

/// How many names are searched for in the rows at a time.
const VOUCHERS_SOUGHT_MAX: usize = 8;

impl Membership {
    /// Marks nodes as known that this bot failed to reach twice in a row, and that a known member
    /// reaches. Runs once a second.
    pub(crate) fn find_vouchers(&self, rows: &PartnerRows, cx: &mut Context) {
        if cx.members.present() == cx.members.present_known() {
            return;
        }
        let unknown = cx.members.others().filter(|(_, member)| {
            !member.known && member.is_present() && member.pair.failed_again()
        });
        let mut candidates: Vec<_> = unknown.map(|(slot, _)| slot).collect();
        // Choose other nodes each time, so that nodes without an answer do not delay the rest.
        cx.rng.shuffle(&mut candidates);
        for slot in candidates.into_iter().take(VOUCHERS_SOUGHT_MAX) {
            // A malicious member can claim that it reaches any node. So the number of nodes that
            // are accepted this way never exceeds the number of nodes that answered, or
            // `VOUCHED_MIN` if that is more.
            let known =
                cx.members.others().filter(|(_, member)| member.known && !member.vouched).count();
            let vouched = cx.members.others().filter(|(_, member)| member.vouched).count();
            if vouched >= known.max(VOUCHED_MIN) {
                return;
            }
            if is_reached_by_others(slot, rows, cx) {
                cx.members.vouch(slot);
                cx.report_vouched(slot);
                if let Some(member) = cx.members.get(slot) {
                    let (name, target) = (member.record.name.clone(), &member.record.target);
                    info!(
                        node = %name, %target, labels = %member.record.labels,
                        "a new node joined; other nodes can reach it, but this bot can't"
                    );
                    cx.record_event(EventKind::Joined(name));
                }
                cx.add(Fact::NamesChanged);
            }
        }
    }
}

fn is_reached_by_others(slot: Slot, rows: &PartnerRows, cx: &Context) -> bool {
    let Some(name) = cx.members.get(slot).map(|member| &member.record.name) else {
        return false;
    };
    let mut cells = rows.iter().take(ROWS_READ_MAX).filter_map(|(_, row)| row.cell_of(name));
    cells.any(|cell| matches!(cell.state, State::Ok { .. }))
}
