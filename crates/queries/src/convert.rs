//! The boundary between typed values and their JSON shapes.

pub mod event;
mod headline;
pub mod incident;
pub mod silence;
