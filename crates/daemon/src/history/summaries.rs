//! Puts a summary together from the bots that have its parts.

use canary_core::MemberView;
use canary_history::{Cell, DAY, HOUR, Selection, Summary, divided};
use canary_node::RecallError;

use super::keeper::Order;
use super::{Archive, KEEPERS_ASKED, can_ask, copies};

/// The minutes around a restart are missing everywhere, so nobody else is asked for so few.
const RESTART_MINUTES: u32 = 2;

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
        let holders = Vec::from_iter(first.chain(others));
        let (mut summary, mut lacking) = (Summary::default(), cells.clone());
        for holder in holders {
            if lacking.is_empty() {
                break;
            }
            let part = selection.with_cells(lacking);
            let found = match holder {
                Holder::This => self.order(|reply| Order::Sum(part.clone(), 0, reply)).await,
                Holder::Peer(member) => {
                    let answer = self.request_summary(member, &part).await;
                    answer.map_err(|error| failure = Some(error)).ok()
                }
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
}

enum Holder<'a> {
    This,
    Peer(&'a MemberView),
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
