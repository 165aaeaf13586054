//! The paths and limits of `mesh.v1`, the protocol of old bots, and its place on the mesh port.

use canary_net::{Accepted, Full};
use canary_rpc::{Calls, Method};

/// The method that a probe of an old bot calls.
pub(crate) const RTT_PATH: &str = "/mesh.v1.MeshService/Rtt";
/// The only method with long messages.
pub(crate) const PUSH_PATH: &str = "/mesh.v1.MeshService/PushSamples";
/// Largest message of an old bot in bytes: the Go program's own limit.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Largest message of all other methods in bytes.
pub(crate) const SHORT_BYTES_MAX: usize = 64 * 1024;

/// The service that answers old bots.
pub(crate) trait OldBotCalls: Calls {
    fn methods(&self) -> &'static [Method];

    /// Reserves a place for a request whose body may be long. Returns an error if there is none.
    fn reserve(&self, request: &mut Accepted) -> Result<(), Full>;
}
