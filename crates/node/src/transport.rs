//! `mesh.v2` on the wire: the only module that knows its protobuf types.

mod client;
mod detail;
pub(crate) mod fuzz;
mod history;
mod mesh_file;
pub(crate) mod old_bots;
mod port;
pub(crate) mod probe_codec;
mod route;
mod server;
pub(crate) mod traffic;
mod wire;

pub(crate) use client::{Link, Links};
pub(crate) use port::{address_of, serve};
pub(crate) use server::counters::Refused;
pub(crate) use server::refusal::malformed;
pub(crate) use server::{IncomingRequest, MeshService};
pub(crate) use wire::{decode_probe_response, read_probe_response};

/// Largest message on the mesh port in bytes: an exchange, and room for its framing.
pub(crate) const MESSAGE_BYTES_MAX: usize = canary_core::limits::EXCHANGE_BYTES_MAX + 64 * 1024;

/// The messages of `mesh.v2`.
use canary_rpc::messages::mesh as pb;

/// The Go program's messages.
pub(crate) use canary_rpc::messages::mesh_v1;
