//! The API port: its start, routes, tokens and refusals.

pub(crate) mod auth;
mod https;
mod networks;
pub(crate) mod parts;
pub(crate) mod refusals;
pub(crate) mod request_counts;
pub(crate) mod routes;
pub(crate) mod serve;
mod turns;
