//! Traces of routes, and source ports that fail, in a row. Both share one section, because 0.5.0
//! passes on only a few.

pub(crate) mod ecmp_ports;
pub(crate) mod flow_counts;
pub(crate) mod trace;

use std::time::Duration;

use super::{Frame, Row};
use crate::limits::ROUTE_ENTRIES_MAX;
use crate::row::cell::{Reader, put_varint};
use crate::row::section::kind;
use crate::util::time::Time;
use ecmp_ports::{FailingPorts, PortShare};
use trace::{DatedTrace, Trace};

/// The kinds of entries.
const TRACE: u8 = 1;
const PORTS: u8 = 2;

impl Frame {
    /// Adds traces of routes, and pairs in which the same source ports fail every time. Each has
    /// the index of its cell and its age.
    #[must_use]
    pub fn with_routes(
        self,
        traces: &[(u32, Duration, &Trace)],
        ports: &[(u32, Duration, PortShare)],
    ) -> Self {
        let traces = traces.iter().map(|(index, age, trace)| (*index, *age, TRACE, trace.pack()));
        let ports = ports
            .iter()
            .map(|(index, age, share)| (*index, *age, PORTS, vec![share.tried, share.failed]));
        let mut packed = Vec::new();
        for (index, age, kind, body) in ports.chain(traces).take(ROUTE_ENTRIES_MAX) {
            let mut entry = vec![kind];
            put_varint(&mut entry, index.into());
            put_varint(&mut entry, age.as_secs());
            entry.extend(body);
            put_varint(&mut packed, entry.len() as u64);
            packed.extend(entry);
        }
        self.and((!packed.is_empty()).then(|| (kind::ROUTES, packed.into())))
    }
}

impl Row {
    /// Traces of its source about present faults. A trace that reached its target was made during
    /// the fault, unless a later one has the same ports. Empty until the roster has arrived.
    pub fn routes(&self, now: Time) -> Vec<DatedTrace> {
        let names = self.roster.as_ref().map_or(&[][..], |roster| roster.names());
        let dated = |(index, age, body): (usize, Duration, &[u8])| {
            let (target, age) =
                (names.get(index)?.clone(), age.saturating_add(self.frame_age(now)));
            Some(DatedTrace { target, age, trace: Trace::unpack(body)? })
        };
        self.route_entries(TRACE).filter_map(dated).collect()
    }

    /// Pairs in which the same source ports fail every time.
    pub fn failing_ports(&self) -> impl Iterator<Item = FailingPorts> + '_ {
        self.route_entries(PORTS).filter_map(|(index, lasting, body)| match *body {
            [tried, failed, ..] if failed < tried => {
                Some(FailingPorts { place: index, lasting, share: PortShare { tried, failed } })
            }
            _ => None,
        })
    }

    /// The index, the age and the rest of each entry of one kind, up to the first malformed one.
    fn route_entries(&self, wanted: u8) -> impl Iterator<Item = (usize, Duration, &[u8])> {
        let mut reader = Reader(self.frame.carried.get(kind::ROUTES).unwrap_or_default());
        let entries = std::iter::from_fn(move || {
            let length = usize::try_from(reader.varint().ok()?).ok()?;
            reader.take(length).ok().map(Reader)
        });
        entries.take(ROUTE_ENTRIES_MAX).filter_map(move |mut entry| {
            entry.byte().ok().filter(|kind| *kind == wanted)?;
            let index = usize::try_from(entry.varint().ok()?).ok()?;
            Some((index, Duration::from_secs(entry.varint().ok()?), entry.0))
        })
    }
}
