//! How a reader passes on the records of a segment.

use canary_core::NodeName;

use super::{Record, Row, StoredSample};
use crate::minute::Minute;

/// Takes the records of a segment.
pub trait Visitor {
    /// Takes any record.
    fn record(&mut self, record: Record);

    /// Takes a row. Making a [`Row`] of it takes several times as long as reading it.
    fn row(&mut self, row: StoredRow<'_>) {
        self.record(Record::Row(row.to_row()));
    }

    /// Whether it builds a summary. It then gets empty rows and the spreads of latencies, too.
    fn sums_up(&self) -> bool {
        false
    }
}

impl<F: FnMut(Record)> Visitor for F {
    fn record(&mut self, record: Record) {
        self(record);
    }
}

/// A row in the order of its segment.
#[derive(Clone, Copy, Debug)]
pub struct StoredRow<'a> {
    pub(crate) source: &'a NodeName,
    /// The minute.
    pub minute: Minute,
    /// The names of the segment.
    pub(crate) names: &'a [NodeName],
    pub(crate) samples: &'a [StoredSample],
}

impl StoredRow<'_> {
    /// The row as a record has it.
    pub fn to_row(self) -> Row {
        let named = self.samples.iter().map(|of| (self.names[of.target].clone(), of.to_sample()));
        let mut samples: Vec<_> = named.collect();
        samples.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        Row { source: self.source.clone(), minute: self.minute, samples }
    }
}
