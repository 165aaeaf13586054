//! `canary-bot config`.

pub(crate) mod apply;
pub(crate) mod proposal;
pub(crate) mod show;
