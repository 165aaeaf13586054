//! Queries to other bots that do not pass through the core, because their answers may need time.

pub(crate) mod history;
pub(crate) mod pair_details;
