//! Counters of sent and received messages.

use std::sync::atomic::{AtomicU64, Ordering};

/// The purpose of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A measurement.
    Probe,
    /// Requests the identity of a node.
    Identify,
    /// Requests admission to the mesh.
    Join,
    /// Gossip.
    Exchange,
    /// Asks a peer to probe another node.
    IndirectProbe,
    /// Requests the details of a pair from its source.
    Describe,
    /// Requests recorded measurements, or sends a mark.
    History,
    /// Requests the route to a node.
    Route,
    /// Compares or transfers the mesh file.
    MeshFile,
}

/// The direction of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From a peer to this bot.
    In,
    /// From this bot to a peer.
    Out,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 9] = [
        Self::Probe,
        Self::Identify,
        Self::Join,
        Self::Exchange,
        Self::IndirectProbe,
        Self::Describe,
        Self::History,
        Self::Route,
        Self::MeshFile,
    ];

    /// The lower-case name, as in metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Probe => "probe",
            Self::Identify => "identify",
            Self::Join => "join",
            Self::Exchange => "exchange",
            Self::IndirectProbe => "indirect_probe",
            Self::Describe => "describe",
            Self::History => "history",
            Self::Route => "route",
            Self::MeshFile => "mesh_file",
        }
    }
}

impl Direction {
    /// Both directions.
    pub const ALL: [Self; 2] = [Self::In, Self::Out];

    /// The lower-case name, as in metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::In => "in",
            Self::Out => "out",
        }
    }
}

/// Numbers of messages and of their bytes, by kind and direction. The bytes do not include the
/// framing of HTTP/2.
#[derive(Debug, Default)]
pub struct Traffic {
    messages: [[AtomicU64; 2]; Kind::ALL.len()],
    bytes: [[AtomicU64; 2]; Kind::ALL.len()],
}

impl Traffic {
    pub(crate) fn count(&self, kind: Kind, direction: Direction, bytes: usize) {
        self.messages[kind as usize][direction as usize].fetch_add(1, Ordering::Relaxed);
        self.bytes[kind as usize][direction as usize].fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Messages of a kind so far.
    pub fn messages(&self, kind: Kind, direction: Direction) -> u64 {
        self.messages[kind as usize][direction as usize].load(Ordering::Relaxed)
    }

    /// Bytes of the messages of a kind so far.
    pub fn bytes(&self, kind: Kind, direction: Direction) -> u64 {
        self.bytes[kind as usize][direction as usize].load(Ordering::Relaxed)
    }
}
