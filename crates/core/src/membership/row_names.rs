//! Learns missing nodes from the rows of others. Bots of the first release do not report nodes that
//! died more than ten minutes ago, but their rows still list them.

use std::sync::Arc;
use std::time::Duration;

use super::Membership;
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::{Context, PartnerRows, ROWS_READ_MAX};
use crate::identity::{Incarnation, Instance, Labels, NodeName, Record, Target};
use crate::limits::UNPROVEN_FORGET_AFTER;
use crate::row::cell::State;
use crate::util::hash::stable_hash;

/// How long others have to report a node before its name is taken from their rows.
const REPORT_WAIT: Duration = Duration::from_secs(10);
/// How many names are taken from one roster in a second.
const NAMES_MAX: usize = 8;

impl Membership {
    /// Adds missing nodes that two others measure without success, and of which no bot reports more
    /// than the name. Runs once a second.
    pub(crate) fn learn_names_from_rows(&mut self, rows: &PartnerRows, cx: &mut Context) {
        let now = cx.now;
        if now.time.since(self.expected.started()) < REPORT_WAIT {
            return;
        }
        let rows = &rows[..rows.len().min(ROWS_READ_MAX)];
        let mut rosters: Vec<_> = rows.iter().filter_map(|(_, row)| row.roster()).collect();
        rosters.sort_unstable_by_key(|roster| roster.id());
        rosters.dedup_by_key(|roster| roster.id());
        rosters.retain(|roster| !self.expected.is_known(roster.id()));
        for roster in rosters {
            // A node that died before it ever answered this bot is as good as unknown.
            let is_held =
                |member: &Member| member.known || member.liveness.status() != Status::Dead;
            let is_unknown = |name: &&NodeName| {
                let held = cx.members.named(name).and_then(|slot| cx.members.get(slot));
                !held.is_some_and(is_held)
                    && **name != cx.record().name
                    && !self.expected.has_forgotten(name)
            };
            let unknown: Vec<_> =
                roster.names().iter().filter(is_unknown).take(NAMES_MAX).collect();
            if unknown.is_empty() {
                self.expected.record_known(roster.id());
                continue;
            }
            let needed = if cx.members.present() < 2 { 1 } else { 2 };
            let is_missed = |name: &&&NodeName| {
                let fails = rows.iter().filter_map(|(_, row)| row.cell_of(name));
                fails.filter(|cell| matches!(cell.state, State::Failed(_))).count() >= needed
            };
            let missed: Vec<_> =
                unknown.iter().filter(is_missed).map(|name| (*name).clone()).collect();
            missed.into_iter().for_each(|name| self.expect_name(name, cx));
        }
    }

    /// Adds a missing node of which only the name is known.
    fn expect_name(&mut self, name: NodeName, cx: &mut Context) {
        let now = cx.now;
        let record = Arc::new(Record {
            mesh: cx.record().mesh.clone(),
            // Derived from the name, so that all bots use the same instance.
            instance: Instance(stable_hash(name.as_str().bytes()).max(1)),
            name,
            target: Target::unknown(),
            labels: Labels::default(),
            incarnation: Incarnation(0),
        });
        self.expect_absent(record, now.time.back(UNPROVEN_FORGET_AFTER), cx);
    }
}
