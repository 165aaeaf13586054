//! Finds the reason why a matrix is red.
//!
//! A single fault can make many pairs of the matrix red. [`Insight::assess`] reads a snapshot and
//! reports the fault as an [`IncidentState`]: its kind, its culprit, when it began, and a summary in
//! one sentence. This crate is pure: it opens no socket and reads no clock. The same snapshots in
//! the same order give the same assessment, whichever bot they come from.
//!
//! # The model
//!
//! A **cause** breaks a rectangle of the matrix, from some nodes to some nodes. It is a column (no
//! other node reaches a node), a row (a node reaches no other node), both, a block (groups that
//! share a label, or that fail alike), a single cell, or what all of them share. Each cause has a
//! price, the length of its description: naming one path of n² costs more than naming one node of n.
//! The explanation is the set of causes with the most evidence beyond their prices.
//!
//! There are two kinds of evidence:
//!
//! * **Pairs that fail each time**, or lose all large packets. Sources publish this at once. Each
//!   failure in a row supports a cause, and each working pair contradicts it.
//! * **Attempts that go wrong now and then**: they lose packets, fail, or are slow. Sources count
//!   them. A cause has a rate and one or more episodes, and its evidence is the likelihood of these
//!   counts against that of a healthy mesh with the other causes.
//!
//! An incident opens when its cause has enough evidence against chance, and leads all its rivals.
//! That lead is its confidence. It closes when the same test shows health. `model.rs` has the
//! parameters. A cause that applications do not feel opens no incident: `impact.rs` measures that.
//!
//! The kind of an incident also depends on the rows of the nodes concerned. A node that no other node
//! reaches is down if its row is silent. If its row advances, only its incoming connections are
//! broken.
//!
//! # The folders
//!
//! `insight.rs` has the five steps of an observation. Read it first.
//!
//! | folder | does |
//! |---|---|
//! | `read` | step 1: reads the rows into evidence |
//! | `find` | step 2: each source returns its findings |
//! | `refine` | step 3: adds holds and remarks |
//! | `track` | step 4: opens and closes incidents |
//! | `conclude` | step 5: applies the silences, and gives the verdict |
//! | `observer` | runs the steps for every network of a bot |
//! | `types` | the data that one step passes to the next |
//! | `model` | the parameters, the limits and the measure of impact |
//! | `wording` | makes all sentences |
//! | `format` | formats durations, percentages and lists, for all crates |

mod conclude;
mod find;
pub mod format;
mod insight;
mod model;
mod observer;
mod read;
mod refine;
mod track;
mod types;
mod wording;

pub use conclude::{absence, declared, rollout, setup, silences, storage};
pub use find::unassigned::Assignments;
pub use find::{cluster, links, pulse, reach, restarts, roll, service_check};
pub use insight::Insight;
pub use model::pace::pause_after;
pub use model::{COUNTING_WINDOW, STARTED_TOGETHER, expiry, impact, limits, recorded};
pub use observer::networks::{self, NetworkSetting};
pub use observer::{
    BASELINE_LOSS_FILE, Observation, Observer, ObserverInput, ObserverOutput, Restored,
};
pub use types::assessment::{
    Assessment, DependentCheck, NetworkState, NetworkView, WaitingFinding,
};
pub use types::clock;
pub use types::deliveries::{DeliveryEntry, ReceiverEdit};
pub use types::facts::Hold;
pub use types::facts::coverage::{Coverage, Sight};
pub use types::finding::{check_outage_id, outage_id};
pub use types::incident::{
    Change, Confidence, Course, Culprit, Cut, Delay, FailingService, Group, Id, Impairment,
    IncidentEvent, IncidentState, IncidentText, Kind, Pairs, PathSymptom, ServiceSymptom, Severity,
    Spread, SummaryParts, Way, packed,
};
pub use types::notifications::{Effect, HEADLINE_CHARS_MAX, INCIDENTS_MAX, NotificationRecord};
pub use types::output::{Latest, Output};
pub use wording::service_check::failure_text;
pub use wording::{Headline, Tense, on_network, route_text};
