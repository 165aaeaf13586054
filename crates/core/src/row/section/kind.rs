//! The kinds of sections. A later release may add kinds. The meaning of all other parts of a frame
//! never changes.

/// How the connections of the source are secured.
pub(crate) const SECURED: u32 = 2;
/// The release that the source runs.
pub(crate) const RELEASE: u32 = 3;
/// Addresses at which the source waits to be admitted.
pub(crate) const PENDING: u32 = 4;
/// Cells: in a frame one for every name of the roster, in a patch only the changed ones.
pub(crate) const COLUMNS: u32 = 5;
/// An empty section that marks an urgent patch: a pair changed its state, and every bot that
/// receives the patch for the first time pushes it on at once.
pub(crate) const URGENT: u32 = 6;
/// Details of failures, for cells in the same frame or patch.
pub(crate) const FAILURE_DETAILS: u32 = 7;
/// Hosts that the source refuses.
pub(crate) const REFUSED: u32 = 8;
/// Dead nodes that the source removed from the mesh, and why.
pub(crate) const ENDS: u32 = 9;
/// Pairs that may be slower than usual.
pub(crate) const SLOWER: u32 = 10;
/// For how long the source has failed to resolve host names.
pub(crate) const UNRESOLVED: u32 = 11;
/// Dead nodes that are no longer listed by the DNS names that define the members of the mesh.
/// Only a source that resolves such a name publishes this section.
pub(crate) const UNLISTED: u32 = 12;
/// Lost packets whose direction is known, for cells in the same frame.
pub(crate) const LOST: u32 = 13;
/// The alerts that a receiver already has. Only a source that sends alerts publishes this
/// section.
pub(crate) const SENT_ALERTS: u32 = 14;
/// Traces of routes to nodes that the source does not reach.
pub(crate) const ROUTES: u32 = 15;
/// Results of checks of services outside the mesh. Only a source with such checks publishes this
/// section.
pub(crate) const SERVICE_CHECKS: u32 = 272;
/// All data without a section of its own, as entries with their own kinds. 0.5.0 passes
/// on only a few sections, so it also takes the sections above if there are too many.
pub(crate) const EXTENSION: u32 = 273;
/// The attempts since the previous frame. This kind and all later ones are only entries.
pub(crate) const ATTEMPTS: u32 = 274;
/// The certificates of peers that expire first. Only a source without a certificate of its own
/// publishes this entry.
pub(crate) const PEER_CERTIFICATES: u32 = 275;
/// Which of the attempts that went wrong took over a second.
pub(crate) const LONG_ATTEMPTS: u32 = 276;
/// The outcome of the rules of the source.
pub(crate) const REACH: u32 = 277;
/// The first of the entries that other parts of a bot publish. Kinds of the core stay below it.
pub(crate) const TOPICS: u32 = 512;
