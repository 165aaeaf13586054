//! Decides which notifications a bot sends, and when. It does no I/O and reads no clock.
//!
//! `README.md` explains the model, and [`Monitor`] is the entry point.

mod audit;
mod delivery;
mod down;
mod holds;
mod ledger;
mod mesh_id;
mod monitor;
mod notification;
mod notify;
mod published;
mod receivers;
mod resolve;
mod round;
mod routing;
mod scheduler;
#[cfg(test)]
mod tests;
mod types;

pub use audit::overview::{AlertOverview, AlertState, ReceiverState, UnsentFault};
pub use delivery::outbox::Receiver;
pub use delivery::sender::{Answer, Request, Undelivered};
pub use delivery::watchdog::{WatchdogCall, WatchdogState};
pub use down::Exception;
pub use holds::reason::{Decision, Reason, Wait};
pub use ledger::cover::Cover;
pub use ledger::labels::AlertLabels;
pub use monitor::Monitor;
pub use monitor::windows::Window;
pub use notification::{Length, MessageKind, Notification, Recipients, RoutedAlert};
pub use receivers::{AlertCounts, ReleasedAlerts};
pub use scheduler::AlertScheduler;
pub use types::component::Component;
pub use types::filter::{AlertFilter, ReceiverKind};
pub use types::selection::Selection;
pub use types::slot::RECEIVERS_MAX;
