//! Step 5: marks the planned incidents, and gives the verdict with the problems beside it.

pub mod absence;
pub mod declared;
pub(crate) mod networks;
pub(crate) mod reboots;
pub mod rollout;
pub mod setup;
pub mod silences;
pub mod storage;
pub(crate) mod verdict;
