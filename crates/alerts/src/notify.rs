//! What needs a notification: the failures that no open alert covers.

pub(crate) mod alertmanager;
pub(crate) mod candidates;
mod compose;
pub(crate) mod consequences;
pub(crate) mod late;
pub(crate) mod missed;
pub(crate) mod new_failures;
pub(crate) mod reasons;
pub(crate) mod reminders;
pub(crate) mod sender_order;
pub(crate) mod storm;
