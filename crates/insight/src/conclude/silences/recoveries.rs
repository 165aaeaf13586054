//! Ends an acknowledgement entry by entry, so that it never covers the next outage.
//!
//! A silence never changes, so the end of one entry travels as an ended silence of its own, whose id
//! every bot derives in the same way. Any bot may decide that an entry has recovered: if it's wrong,
//! people get a reminder, whereas waiting for agreement could lose a page.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{Snapshot, Time, stable_hash};

use super::entries::{self, Entry};
use super::victims::{Victim, Victims};
use super::{Silence, Silences};
use crate::types::assessment::Assessment;
use crate::types::incident::Course;

/// An entry has recovered once no incident has had its fault for this long. That bridges a change
/// of the culprit, and is over before the alert can resolve.
const QUIET_MIN: Duration = Duration::from_secs(15);
/// A bot that has never seen the fault may have just started, and packet loss takes minutes to find.
const UNSEEN_MAX: Duration = Duration::from_secs(300);
/// Stands in place of the person who ended a silence.
const ENDED_BY_RECOVERY: &str = "the recovery";

/// The id of the ended silence that stands for the end of an entry.
fn end_id(silence: &Silence, position: usize) -> u32 {
    let words = [silence.id, position as u32];
    stable_hash(words.into_iter().flat_map(u32::to_le_bytes)) as u32
}

/// When each entry counts as recovered unless its fault shows again, by the id of its end.
#[derive(Debug, Default)]
pub struct Recoveries(BTreeMap<u32, Time>);

impl Recoveries {
    /// Ends whatever has recovered. `unrecovered` lists the hosts and checks that would keep an
    /// alert open. It's only called if there's an acknowledgement.
    pub fn update(
        &mut self,
        silences: &mut Silences,
        assessment: &Assessment,
        snapshot: &Snapshot,
        unrecovered: impl FnOnce(&Victims<'_>) -> Vec<Victim>,
    ) {
        let now = snapshot.now.time;
        let before = std::mem::take(&mut self.0);
        let active = silences.known.values().filter(|silence| silence.is_active(now));
        let active = Vec::from_iter(active.filter(|of| of.lasts_until_recovery()).cloned());
        if active.is_empty() {
            return;
        }
        let victims = Victims::new(snapshot);
        let unrecovered = unrecovered(&victims);
        let current =
            assessment.open.iter().filter(|of| !of.seems_over || of.course != Course::Outage);
        let diagnosed = Vec::from_iter(current.flat_map(|of| victims.of_incident(of)));
        for silence in active {
            let mut recovered = Vec::new();
            let mut has_fault = false;
            for (id, entry) in silences.lasting_entries(&silence) {
                let mut due = before.get(&id).copied().unwrap_or(now + UNSEEN_MAX);
                if due > now + QUIET_MIN && victims.works(entry, !diagnosed.is_empty()) {
                    due = now + QUIET_MIN;
                }
                if diagnosed.iter().any(|victim| victims.is_fault_of(victim, entry)) {
                    due = now + QUIET_MIN;
                } else if unrecovered.iter().any(|victim| victims.is_fault_of(victim, entry)) {
                    due = due.min(now + QUIET_MIN);
                } else if now >= due {
                    recovered.push(id);
                    continue;
                }
                has_fault = true;
                self.0.insert(id, due);
            }
            let ended = Some((now, ENDED_BY_RECOVERY.to_owned()));
            for id in if has_fault { recovered } else { vec![silence.id] } {
                let (covers, ended) = (Vec::new(), ended.clone());
                silences.add(Silence { id, covers, ended, ..silence.clone() });
            }
        }
    }
}

impl Silences {
    /// Like [`Self::all`], but acknowledgements lack the entries that have recovered.
    pub fn in_force(&self) -> Vec<Silence> {
        let mut all = self.all();
        for silence in all.iter_mut().filter(|of| of.ended.is_none() && of.lasts_until_recovery()) {
            let mut recovered = Vec::from_iter(entries::positioned(&silence.covers).map(|of| of.0));
            recovered.retain(|position| self.known.contains_key(&end_id(silence, *position)));
            for position in recovered.into_iter().rev() {
                silence.covers.remove(position);
            }
        }
        all
    }

    /// The entries that haven't recovered, each with the id of its end.
    fn lasting_entries<'a>(&self, silence: &'a Silence) -> Vec<(u32, Entry<'a>)> {
        let all = entries::positioned(&silence.covers);
        let all = all.map(|(position, entry)| (end_id(silence, position), entry));
        all.filter(|(id, _)| !self.known.contains_key(id)).collect()
    }
}
