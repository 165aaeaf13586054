//! Reads the sections of the own frame from the pairs of this bot.

use std::time::Duration;

use super::Publisher;
use crate::context::Context;
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::identity::NodeName;
use crate::pair::series::Attempt;
use crate::row::cell::Cell;
use crate::row::section::failure_detail::FailureDetail;
use crate::row::section::lost::Lost;
use crate::row::section::reach::ReachOutcome;
use crate::row::section::slower::Slower;
use crate::util::time::Time;

impl Publisher {
    /// The own cells, in the order of the roster.
    pub(super) fn cells(&self, label: Time, cx: &Context) -> Vec<Cell> {
        // Both lists are sorted by name. One pass through both replaces a search for each name.
        let mut members = cx.members.by_name().peekable();
        let cell_of = |name: &NodeName| {
            while members.next_if(|(other, _)| *other < name).is_some() {}
            let slot = members
                .next_if(|(other, _)| *other == name)
                .map(|(_, slot)| slot)
                .filter(|slot| *slot != ME);
            // Leave out a node that left. With a failed cell, other bots would consider it missing.
            slot.and_then(|slot| cx.members.get(slot))
                .filter(|member| member.liveness.status() != Status::Left)
                .map(|member| member.pair.cell(label))
                .unwrap_or_default()
        };
        self.roster.names().iter().map(cell_of).collect()
    }

    /// Pairs of the own row that may be slower than usual. `None` until the baseline latency of at
    /// least half of the present members is known.
    pub(super) fn slower(&self, cx: &Context) -> Option<Vec<Slower>> {
        let is_measured = |member: &Member| member.is_present() && member.is_dialled;
        let present = || cx.members.others().filter(|(_, member)| is_measured(member));
        let known = present().filter(|(_, member)| member.pair.baseline().is_known()).count();
        if known == 0 || known * 2 < present().count() {
            return None;
        }
        let slower = |(slot, member): (Slot, &Member)| {
            let slowness = member.pair.baseline().slower()?;
            Some(Slower {
                place: self.index_of(slot)?,
                suspicion: slowness.cusum,
                baseline: slowness.baseline,
                delay: member.pair.delay(),
            })
        };
        let mut slower: Vec<_> = present().filter_map(slower).collect();
        slower.sort_unstable_by_key(|pair| pair.place);
        Some(slower)
    }

    /// The outcome of the rules, and the pairs whose cells do not show that they have worked.
    pub(super) fn reach(&self, cx: &Context) -> ReachOutcome {
        let mut worked = Vec::new();
        for (slot, member) in cx.members.others() {
            let has_worked = member.was_reached_before || member.pair.main().successes > 0;
            if has_worked && !matches!(member.pair.latest(), Some((Attempt::Ok(_), _))) {
                worked.extend(self.index_of(slot));
            }
        }
        worked.sort_unstable();
        ReachOutcome { digest: cx.members.rules().digest(), worked, never: self.never.clone() }
    }

    /// Details of our failures beyond their kinds, in the order of the roster.
    pub(super) fn details(&self, cx: &Context) -> Vec<(u32, FailureDetail)> {
        let detail =
            |(slot, member): (Slot, &Member)| Some((self.index_of(slot)?, member.pair.note()?));
        let mut details: Vec<_> = cx.members.others().filter_map(detail).collect();
        details.sort_unstable_by_key(|(index, _)| *index);
        details
    }

    /// Lost packets whose direction is known, in the order of the roster.
    pub(super) fn lost(&self, cx: &Context) -> Vec<(u32, Lost)> {
        let lost = |(slot, member): (Slot, &Member)| {
            let lost = Some(member.pair.lost_lately()).filter(|lost| !lost.is_none());
            Some((self.index_of(slot)?, lost?))
        };
        let mut lost: Vec<_> = cx.members.others().filter_map(lost).collect();
        lost.sort_unstable_by_key(|(index, _)| *index);
        lost
    }

    /// Replaces the member of each entry by its index, and its time by its age.
    pub(super) fn indexed<T>(
        &self,
        entries: impl Iterator<Item = (Slot, Time, T)>,
        now: Time,
    ) -> Vec<(u32, Duration, T)> {
        entries
            .filter_map(|(slot, at, entry)| Some((self.index_of(slot)?, now.since(at), entry)))
            .collect()
    }
}
