//! Step 2: each source returns its findings, the problems that it sees now.
//!
//! The sources are [`reported`], [`diagnosis`], [`restarts`], [`reach`], [`service_check`],
//! [`unassigned`], [`cluster`], [`pulse`] and [`networks`]. The diagnosis uses [`search`] and [`route`]. [`links`]
//! finds the place of a loss.

pub mod cluster;
pub(crate) mod diagnosis;
pub mod links;
pub(crate) mod networks;
pub(crate) mod published;
pub mod pulse;
pub mod reach;
pub(crate) mod reported;
pub mod restarts;
pub mod roll;
mod route;
mod search;
pub mod service_check;
pub(crate) mod unassigned;
