//! `canary-bot alert`.

pub(crate) mod list;
pub(crate) mod test;
