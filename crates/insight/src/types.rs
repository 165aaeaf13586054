//! The data that one step passes to the next.
//!
//! A source puts its [`facts`] into a [`finding`], which may have a [`cause`] in the matrix. The
//! tracker makes an [`incident`] of it. The [`assessment`] has all incidents and the verdict.

pub(crate) mod assessment;
pub(crate) mod cause;
pub mod clock;
pub(crate) mod deliveries;
pub(crate) mod facts;
pub(crate) mod finding;
pub(crate) mod incident;
pub(crate) mod notifications;
pub(crate) mod output;
pub(crate) mod revision;
