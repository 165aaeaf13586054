//! When an alert resolves: what it still covers, and the words of its resolution.

pub(crate) mod alertmanager;
pub(crate) mod recovery;
pub(crate) mod resolution;
pub(crate) mod stragglers;
pub(crate) mod symptoms;
pub(crate) mod tracker;
