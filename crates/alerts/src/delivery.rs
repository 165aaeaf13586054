//! When requests leave this bot, and what follows from their results. The caller does the I/O.

pub(crate) mod outbox;
pub(crate) mod sender;
pub(crate) mod watchdog;
