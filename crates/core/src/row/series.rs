//! The results of other kinds of probes than the main one, in a row.

use super::{CellView, Frame, Row, pack_all};
use crate::row::cell::{Cell, PackError};
use crate::row::columns::Cells;
use crate::row::section::kind;
use crate::row::section::lost::Lost;

fn section_of(probes: ProbeKind) -> u32 {
    kind::SERIES + u32::from(probes.number())
}

/// A kind of probe. Bots only measure [`Self::MAIN`]. The type exists for the library API:
/// [`Pair::series`](crate::Pair::series) and [`Row::series`](crate::Row::series) take it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProbeKind(u8);

impl ProbeKind {
    /// The kind that every node answers: a connection and a request. Only this kind shows whether a
    /// node is alive.
    pub const MAIN: Self = Self(0);

    /// Another kind. `number` identifies its cells on the wire.
    pub const fn new(number: u8) -> Self {
        Self(number)
    }

    /// Its number.
    pub const fn number(self) -> u8 {
        self.0
    }
}

impl Frame {
    /// Adds the results of other kinds of probes. Each kind has a cell for every name of the roster.
    /// The kinds must be in ascending order.
    #[must_use]
    pub fn with_series(self, series: impl IntoIterator<Item = (ProbeKind, Vec<Cell>)>) -> Self {
        let pack = |(kind, cells): (ProbeKind, Vec<Cell>)| (section_of(kind), pack_all(&cells));
        series.into_iter().map(pack).map(Some).fold(self, Self::and)
    }

    /// The kinds of probes for which the frame has cells, other than [`ProbeKind::MAIN`].
    pub fn kinds(&self) -> impl Iterator<Item = ProbeKind> + '_ {
        let numbers = self
            .carried
            .sections()
            .filter_map(|(kind, _)| u8::try_from(kind.checked_sub(kind::SERIES)?).ok());
        numbers.map(ProbeKind::new).filter(|kind| *kind != ProbeKind::MAIN)
    }

    /// The cells of another kind. `None` if there are none, or if they cannot be decoded.
    fn series(&self, kind: ProbeKind) -> Option<Vec<Cell>> {
        let packed = self.carried.get(section_of(kind))?;
        Cells::of(packed).ok()?.map(|cell| Ok(cell?.1)).collect::<Result<_, PackError>>().ok()
    }
}

impl Row {
    /// The cells of the latest frame for another kind of probe, each with its target. Empty if
    /// there are none that can be decoded.
    pub fn series(&self, kind: ProbeKind) -> Vec<CellView<'_>> {
        let (Some(roster), Some(cells)) = (&self.roster, self.frame.series(kind)) else {
            return Vec::new();
        };
        if cells.len() != roster.names().len() {
            return Vec::new();
        }
        let view = |(target, cell): (_, Cell)| CellView {
            target,
            cell,
            note: None,
            wall: self.frame.wall.back(cell.age()),
            lost: Lost::default(),
        };
        roster.names().iter().zip(cells).map(view).collect()
    }
}
