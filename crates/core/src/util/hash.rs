//! A hash that is the same on every machine and in every release.

use crate::identity::{Instance, NodeName};

/// 64-bit FNV-1a with a final mix.
pub fn stable_hash(bytes: impl Iterator<Item = u8>) -> u64 {
    let mut hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    hash ^= hash >> 32;
    hash.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// Stands for all runs of the node with this name, where a table has only instances. Another value
/// than that of a node of which only the name is known.
pub(crate) fn all_runs(name: &NodeName) -> Instance {
    Instance(stable_hash([0xff].into_iter().chain(name.as_str().bytes())).max(1))
}

/// The weight of `chooser` for `chosen` in rendezvous hashing. It looks random, but every bot
/// computes the same value.
pub fn rendezvous(chooser: &NodeName, chosen: &NodeName) -> u64 {
    stable_hash(chooser.as_str().bytes().chain([0xff]).chain(chosen.as_str().bytes()))
}
