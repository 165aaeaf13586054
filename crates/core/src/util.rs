//! Small types that know nothing about a mesh.

pub(crate) mod duration;
pub(crate) mod hash;
pub(crate) mod histogram;
pub mod joiners;
pub mod one_line;
pub(crate) mod priority_queue;
pub(crate) mod secret;
pub(crate) mod sorted_map;
pub(crate) mod time;
pub(crate) mod token_bucket;
