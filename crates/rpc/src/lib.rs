//! Speaks: everything that is specific to RPC, compiled once for both ports.
//!
//! * [`messages`]: the protobuf messages, generated from `proto/` by `cargo xtask messages`.
//! * [`client`]: unary calls by gRPC over one HTTP/2 connection.
//! * [`Service`]: services for gRPC, gRPC-Web and Connect, with health and reflection.
//!
//! Types are concrete at the border: who uses this crate compiles no HTTP stack.

pub mod client;
mod health;
pub mod messages;
mod reflection;
mod service;

pub use connectrpc::{ConnectError, ErrorCode, RequestContext};
pub use health::{HEALTH_SERVICE, Health, Serving};
pub use service::{AnswerBody, AnswerFuture, Call, Calls, Method, Service};
