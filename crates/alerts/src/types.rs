//! The small types and constants that every stage uses.

pub(crate) mod component;
pub(crate) mod filter;
pub(crate) mod ids;
pub(crate) mod limits;
pub(crate) mod selection;
pub(crate) mod slot;
