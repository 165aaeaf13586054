//! The memory of a bot: records what the bots measured, and answers questions about the past.
//!
//! This crate is pure. It opens no file and no socket and reads no clock. The caller passes
//! snapshots, and implements [`Files`] if the records should outlive the process.
//!
//! * [`Recorder`] turns snapshots into [`Record`]s: once a minute a row for each source, and every
//!   change of state with its time. A bot records its own row, and copies the rows of the nodes
//!   whose [keeper](keepers) it is.
//! * [`Store`] keeps the records in files of an hour. It adds them to hourly and daily
//!   [`Summary`]s, and answers each query from the coarsest data that can.
//! * [`read`] and [`Writer`] define the [format](segment) of such a file. A bot answers others in
//!   the same format.
//! * [`answer`] decides for one pair whether the network was the cause of a problem. An [`Inquiry`]
//!   applies the rules and the recorded incidents to that question.
//! * [`CheckHistory`] is the record of the path to a service. It gets the same inquiry and sums.
//! * [`Quality`] sums up how good the network was, from a summary of each source. A pair counts
//!   during the [`stays`] of both of its nodes.
//!
//! A second without a record is unknown. Nothing in this crate fills such gaps.

mod answer;
mod chart;
mod gather;
mod inquiry;
mod keepers;
mod members;
mod minute;
mod needs;
mod networks;
mod pack;
mod partial_minutes;
mod planned;
mod quality;
mod recorder;
mod sample;
mod seconds;
mod segment;
mod spans;
mod spread;
mod stays;
mod store;
mod summary;
mod totals;
pub mod when;
mod worst_pair;
mod zones;

pub use answer::{
    Answer, BASELINE_MINUTES, CheckHistory, Finding, History, Incident, IncidentKind, Noticeable,
    Question, answer, first_record, former_address, state_at,
};
pub use chart::{Bands, Latencies, Step, Steps};
pub use gather::{Moving, add, lacking, missing, moved, moved_cell, packed, packed_latest};
pub use inquiry::{Concern, Inquiry, Party};
pub use keepers::{Candidate, candidates, is_keeper, keepers, zone};
pub use members::Members;
pub use minute::{Cell, DAY, HOUR, Minute, clipped, divided};
pub use needs::Needs;
pub use networks::{NetworkAnswer, weigh_networks};
pub use planned::{Maintenance, Outage, Planned};
pub use quality::{Breaks, Figures, Quality};
pub use recorder::{NODES_EVERY, Recorder};
pub use sample::{Latency, Sample, lost_share, round_trip_loss};
pub use seconds::{Seconds, cell, gaps, minutes, period};
pub use segment::{
    Change, FormatError, MAGIC, Nodes, Ran, Record, Row, Spreads, StoredEvent, StoredRow, Visitor,
    Wanted, Writer, latest_members, read,
};
pub use spans::{Spans, Times};
pub use spread::Spread;
pub use stays::{NodeList, stays};
pub use store::{
    DAYS_RESTORED, Extent, Files, HOURS_RESTORED, Memory, ReadError, RecentFiles, Size, Store,
    Unread,
};
pub use summary::{CELLS_MAX, Counts, Selection, Series, Stats, Summary, Tally, Timeline};
pub use totals::Totals;
pub use worst_pair::Trouble;
pub use zones::{ZoneFigures, Zones};
