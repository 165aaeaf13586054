//! The messages about the mesh file. This crate carries them without reading them, and only where
//! nobody else can.

use std::fmt::Debug;
use std::net::IpAddr;

use canary_core::Target;
use canary_net::{Boxed, Guard};

/// This bot's copy of the mesh file.
pub trait FileKeeper: Debug + Send + Sync {
    /// The response to another bot's message. `None` if there's none to give right now.
    fn answer(&self, message: Vec<u8>) -> Boxed<Option<Vec<u8>>>;
}

/// Whether this bot connects over TLS, and only admits peers with a token or a certificate.
pub(crate) fn is_private(guard: &Guard) -> bool {
    let tls = guard.tls.get();
    tls.client.is_some() && (tls.requires_certificates || !guard.tokens.get().is_empty())
}

pub(crate) fn is_loopback(target: &Target) -> bool {
    let host = target.host();
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}
