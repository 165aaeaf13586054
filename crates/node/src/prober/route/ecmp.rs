//! Tries to connect from several source ports at once, so that the attempts take different parallel
//! links.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use canary_core::{Flow, PortResult, Target};
use futures_util::future::join_all;
use socket2::SockRef;
use tokio::net::TcpStream;

use crate::connect::{begin, open_from, speak_first};
use crate::prober::Prober;
use crate::prober::dial::ProbeTarget;
use crate::prober::fast_probe::{encode_request, exchange};

/// The least time that the target gets to answer a probe on a connection that only tests the way.
pub(crate) const FINISH_TIMEOUT: Duration = Duration::from_millis(500);

impl Prober {
    /// Connects to `address` from each of the ports. For the port 0, the kernel chooses one. A port
    /// that this host cannot use has no result.
    pub(crate) async fn burst(
        &self,
        target: &Target,
        address: SocketAddr,
        source_ports: &[u16],
        patience: Duration,
    ) -> Vec<PortResult> {
        let peer = ProbeTarget::at(target, vec![address], &self.resolver);
        let attempts = source_ports.iter().map(|source_port| {
            self.try_port(Flow { source_port: *source_port, target: address }, &peer, patience)
        });
        join_all(attempts).await.into_iter().filter_map(Result::ok).collect()
    }

    async fn try_port(
        &self,
        flow: Flow,
        peer: &ProbeTarget<'_>,
        patience: Duration,
    ) -> io::Result<PortResult> {
        let socket = open_from(flow, peer.via)?;
        // The reset then leaves before the end of the handshake, so the target accepts nothing.
        speak_first(&socket);
        let stream = begin(socket, flow.target)?;
        let source_port = stream.local_addr()?.port();
        let error = match tokio::time::timeout(patience, stream.writable()).await {
            Ok(_) => stream.take_error()?.map(|error| error.kind()),
            // This process may not have run, while the kernel completed the handshake.
            Err(_) => stream.peer_addr().err().map(|_| io::ErrorKind::TimedOut),
        };
        let is_answered = matches!(error, None | Some(io::ErrorKind::ConnectionRefused));
        Ok(PortResult { source_port, is_answered })
    }

    /// Ends the connection of a trace. With TLS, it sends a probe first. Otherwise the
    /// target would count a failed handshake.
    pub(super) async fn finish(
        &self,
        stream: TcpStream,
        peer: &ProbeTarget<'_>,
        timeout: Duration,
    ) {
        if self.guard.tls.get().client.is_none() || SockRef::from(&stream).set_linger(None).is_err()
        {
            return;
        }
        if peer.via.is_some_and(|via| via.introduce(&stream).is_err()) {
            return;
        }
        let probing = async {
            let mut dialled = peer.secure(stream, Duration::ZERO, &self.guard).await.ok()?;
            if self.http2_fallback.needs_http2(peer.target) {
                // The end of the handshake is not sent yet.
                tokio::io::AsyncWriteExt::flush(&mut dialled.stream).await.ok()?;
                return None;
            }
            let request = encode_request(peer, &self.guard, &dialled, None)?;
            exchange(peer, dialled, request).await.ok()
        };
        // The way is tested, whatever the target answers.
        let _ = tokio::time::timeout(timeout, probing).await;
    }
}
