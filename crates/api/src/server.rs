//! The API port: routes, tokens, refusals and the state that handlers share.

pub(crate) mod auth;
pub(crate) mod refusals;
pub(crate) mod request_counts;
pub(crate) mod routes;
pub(crate) mod serve;
