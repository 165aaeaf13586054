//! An HTTP server that is given by its URL, and connections to it.

pub use canary_net::origin::{DialError, Origin, OriginError};
