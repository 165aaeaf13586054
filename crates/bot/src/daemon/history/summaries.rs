//! Puts a summary together from the bots that have its parts.

use std::collections::BTreeSet;

use canary_core::MemberView;
use canary_history::{Cell, DAY, HOUR, Minute, Selection, Summary, Wanted, clipped, divided};
use canary_insight::rollout::predates_mesh_file;
use canary_node::RecallError;

use super::keeper::Order;
use super::{Archive, KEEPERS_ASKED, can_ask, copies};

/// The minutes around a restart are missing everywhere, so nobody else is asked for so few.
const RESTART_MINUTES: u32 = 2;
/// Bots without summaries keep at most so many minutes that a query may ask for.
const MINUTES_OF_OLDER_BOTS: u32 = 32 * DAY;

impl Archive {
    /// Sums up the measurements of a node. The node itself has the best record. This bot and the
    /// node's other keepers fill its gaps.
    pub(crate) async fn summarize(&self, selection: &Selection) -> Summary {
        self.try_summarize(selection).await.unwrap_or_default()
    }

    /// The same, but it fails if it found nothing because a bot didn't respond.
    pub(super) async fn try_summarize(
        &self,
        selection: &Selection,
    ) -> Result<Summary, RecallError> {
        let mut failure = None;
        let (snapshot, Selection { source, cells, .. }) = (self.reader.snapshot(), selection);
        let origin = snapshot.member(source).filter(|member| can_ask(&snapshot, member));
        let is_live = origin.is_some() || *source == snapshot.me.name;
        // The keepers change with the mesh, so some of them may have no copies.
        let asked = if origin.is_some() { KEEPERS_ASKED / 2 } else { KEEPERS_ASKED };
        let others = copies(&snapshot, source).into_iter().take(asked).map(Holder::Peer);
        let first = origin.map(Holder::Peer).into_iter().chain([Holder::This]);
        let mut holders = Vec::from_iter(first.chain(others));
        let (mut summary, mut lacking) = (Summary::default(), cells.clone());
        while !holders.is_empty() && !lacking.is_empty() {
            let part = selection.with_cells(lacking);
            let found = match holders.remove(0) {
                Holder::This => self.order(|reply| Order::Sum(part.clone(), 0, reply)).await,
                Holder::Peer(member) => {
                    let answer = self.request_summary(member, &part).await;
                    if matches!(answer, Err(RecallError::None(_))) {
                        holders.push(Holder::WithoutSummaries(member));
                    }
                    answer.map_err(|error| failure = Some(error)).ok()
                }
                Holder::WithoutSummaries(member) => self.sum_up_rows(member, &part).await.ok(),
            };
            summary.add(cells, found.unwrap_or_default(), &part.cells);
            lacking = summary.lacking(cells, if is_live { RESTART_MINUTES } else { 0 });
        }
        match failure {
            Some(error @ RecallError::Unanswered(..)) if summary.ran.is_empty() => Err(error),
            _ => Ok(summary),
        }
    }

    /// Requests a summary, in as many parts as it takes to keep each response short enough.
    pub(super) async fn request_summary(
        &self,
        member: &MemberView,
        selection: &Selection,
    ) -> Result<Summary, RecallError> {
        // A 0.5.0 bot would count the unknown call as a malformed message.
        if member.row.as_deref().is_some_and(predates_mesh_file) {
            return Err(RecallError::None(member.record.name.clone()));
        }
        let (mut summary, mut parts) = (Summary::default(), vec![selection.cells.clone()]);
        while let Some(cells) = parts.pop() {
            let part = selection.with_cells(cells);
            let packed = self.reader.summarize(member, part.pack()).await?;
            if let Some(found) = Summary::unpack(&packed, &part.cells) {
                summary.add(&selection.cells, found, &part.cells);
                continue;
            }
            let Some([earlier, later]) = halves(&part.cells).filter(|_| packed.is_empty()) else {
                let why = "its summary is unreadable or too long".to_owned();
                return Err(RecallError::Unanswered(member.record.name.clone(), why));
            };
            parts.extend([later, earlier]);
        }
        Ok(summary)
    }

    /// Sums up the rows of a 0.5.0 bot, so that reports are complete while a mesh is upgraded.
    async fn sum_up_rows(
        &self,
        member: &MemberView,
        selection: &Selection,
    ) -> Result<Summary, RecallError> {
        let (source, (first, last)) = (&selection.source, selection.wanted().minutes.into_inner());
        let oldest =
            Minute::of(self.reader.snapshot().now.wall).plus(-i64::from(MINUTES_OF_OLDER_BOTS));
        let listing =
            Wanted { events: false, ..Wanted::events_of(source, first.max(oldest)..=last) };
        let rows = self.request(member, source, &listing).await?;
        let hours: BTreeSet<_> = rows.iter().map(|row| row.minute().floor(HOUR)).collect();
        let mut summary = Summary::default();
        for hour in hours {
            let part = selection.with_cells(clipped(&selection.cells, &hour.cell(HOUR)));
            if !part.cells.is_empty() {
                let records = self.request(member, source, &part.wanted()).await?;
                summary.add(&selection.cells, Summary::of(&part, records), &part.cells);
            }
        }
        Ok(summary)
    }
}

#[derive(Clone, Copy)]
enum Holder<'a> {
    This,
    Peer(&'a MemberView),
    WithoutSummaries(&'a MemberView),
}

/// Divides cells between two requests. `None` if they're within one hour.
fn halves(cells: &[Cell]) -> Option<[Vec<Cell>; 2]> {
    let [cell] = cells else {
        let (earlier, later) = cells.split_at(cells.len() / 2);
        return Some([earlier.to_vec(), later.to_vec()]);
    };
    let length = if cell.end.0 - cell.start.0 > DAY { DAY } else { HOUR };
    let middle = divided(cell, length).nth(divided(cell, length).count() / 2)?.start;
    (middle > cell.start).then(|| [cell.start..middle, middle..cell.end].map(|half| vec![half]))
}
