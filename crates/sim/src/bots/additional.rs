//! An additional network of the hosts.

use std::collections::BTreeSet;

use crate::world::{HostId, World};

/// An additional network. It is a world of its own, in which each host has the same number as in the
/// main one.
#[derive(Debug)]
pub struct AdditionalNetwork {
    /// As in `--network`.
    pub name: String,
    /// Its hosts need addresses as their targets. [`Bots`](super::Bots) starts their cores, and lets time pass.
    pub world: World,
    /// The hosts that have an address in it.
    pub hosts: BTreeSet<HostId>,
}
