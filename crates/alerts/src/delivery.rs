//! Decides when requests leave this bot, and handles their results. The caller does the I/O.

pub(crate) mod deferred;
pub(crate) mod forms;
pub(crate) mod outbox;
pub(crate) mod sender;
pub(crate) mod watchdog;
