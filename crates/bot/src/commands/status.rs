//! `canary-bot status`.

pub(crate) mod acceptance;
pub(crate) mod wait;
