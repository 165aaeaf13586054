//! Traces the route to a target, without privileges.
//!
//! The first packet of a connection is sent with a small number of hops (TTL). The router at which it
//! ends reports this, and the error queue of the socket names the router. Then the next packet goes
//! one hop further. All packets have the same ports, because routers choose one of several parallel
//! links by them. The kernel allows a pair of ports once at a time, so the hops follow one after the
//! other.

pub(crate) mod ecmp;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use canary_core::{Flow, Target, Trace};

use super::Prober;
use super::dial::ProbeTarget;

/// The longest time for one trace.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Why there is no trace.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// The target has a host name without an address.
    #[error("the address of {0} is not known")]
    Unresolved(Target),
    /// This host cannot send such packets.
    #[error("this host cannot send packets to {0}: {1}")]
    Local(IpAddr, io::Error),
    /// The trace took too long.
    #[error("the routers took too long to respond")]
    Timeout,
}

impl Prober {
    /// Traces the route to `target`. `failed` is a connection that failed: the trace uses its ports
    /// if they are free. Each router may take `patience` to answer.
    ///
    /// # Errors
    ///
    /// If the target has no address, this host cannot send the packets, or the trace takes too long.
    pub async fn trace(
        &self,
        target: &Target,
        failed: Option<Flow>,
        patience: Duration,
    ) -> Result<Trace, TraceError> {
        let peer = ProbeTarget::find(target, self.timeout, &self.resolver).await;
        let unresolved = || TraceError::Unresolved(target.clone());
        let peer = peer.map_err(|_| unresolved())?;
        // The name may have another address by now.
        let failed = failed.filter(|failed| peer.addresses.contains(&failed.target));
        let first = peer.addresses.first().map(|address| Flow { source_port: 0, target: *address });
        let flow = failed.or(first).ok_or_else(unresolved)?;
        let tracing = system::trace(flow, patience, &peer, Some(self));
        match tokio::time::timeout(TIMEOUT, tracing).await {
            Ok(Ok(trace)) => {
                let is_of_failure = failed.is_some_and(|failed| failed == trace.flow);
                Ok(Trace { is_of_failure, ..trace })
            }
            Ok(Err(error)) if error.kind() != io::ErrorKind::TimedOut => {
                Err(TraceError::Local(flow.target.ip(), error))
            }
            _ => Err(TraceError::Timeout),
        }
    }

    /// Traces the route to a service. Its connection is closed without a request.
    pub(crate) async fn trace_service(
        &self,
        address: SocketAddr,
        patience: Duration,
    ) -> io::Result<Trace> {
        let target =
            Target::new(&address.ip().to_string(), address.port()).map_err(io::Error::other)?;
        let peer = ProbeTarget::at(&target, vec![address], &self.resolver);
        let tracing =
            system::trace(Flow { source_port: 0, target: address }, patience, &peer, None);
        tokio::time::timeout(TIMEOUT, tracing).await?
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use super::*;

    pub(super) async fn trace(
        _flow: Flow,
        _patience: Duration,
        _peer: &ProbeTarget<'_>,
        _prober: Option<&Prober>,
    ) -> std::io::Result<Trace> {
        Err(std::io::ErrorKind::Unsupported.into())
    }
}

#[cfg(target_os = "linux")]
mod system {
    use std::io::{self, IoSliceMut};
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
    use std::time::Instant;

    use canary_core::limits::TRACE_HOPS_MAX;
    use canary_core::{Hop, TraceEnd};
    use nix::sys::socket::sockopt::{Ipv4RecvErr, Ipv6RecvErr};
    use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg, setsockopt};
    use socket2::{SockRef, Socket};
    use tokio::net::TcpStream;

    use super::super::route::ecmp::FINISH_TIMEOUT;
    use super::*;
    use crate::connect::via::Via;
    use crate::connect::{any_address, begin, open_from};

    /// After this many routers in a row that did not answer, one last packet goes the whole way.
    const SILENT_MAX: usize = 3;
    /// How often a router has to be in a route until a packet tests for a loop. Some routers answer for
    /// the next hop as well.
    const LOOP_VISITS: usize = 3;
    /// The usual number of hops of a packet.
    const TTL: u32 = 64;
    /// How long the last packet may take.
    const LAST_PATIENCE: Duration = Duration::from_secs(1);

    /// The answer to one packet.
    #[derive(Debug)]
    enum Reply {
        /// The packet ended at this router. `None` if the kernel does not name the router.
        Expired(Option<IpAddr>),
        /// The trace ends here.
        End(TraceEnd),
        /// The target accepted the connection.
        Connected(TcpStream),
        Silent,
    }

    pub(super) async fn trace(
        mut flow: Flow,
        patience: Duration,
        peer: &ProbeTarget<'_>,
        prober: Option<&Prober>,
    ) -> io::Result<Trace> {
        let (mut hops, mut silent) = (Vec::new(), 0);
        let (begun, last_patience) = (Instant::now(), patience.max(LAST_PATIENCE));
        // The last packet is sent in time, because without an end all hops would be lost.
        let time_for_hops = TIMEOUT.saturating_sub(patience + last_patience + FINISH_TIMEOUT);
        let target = flow.target;
        let finish = async |stream: TcpStream| {
            if limit_hops(&SockRef::from(&stream), target, TTL).is_ok()
                && let Some(prober) = prober
            {
                prober.finish(stream, peer, FINISH_TIMEOUT).await;
            }
        };
        let mut has_way_out = false;
        let end = loop {
            let sent_at = Instant::now();
            let is_late = begun.elapsed() > time_for_hops;
            let is_last = silent >= SILENT_MAX || hops.len() >= TRACE_HOPS_MAX || is_late;
            if is_late && silent == 0 && hops.len() < TRACE_HOPS_MAX {
                // The next router is not known. Otherwise the target would seem to follow.
                hops.push(None);
            }
            let (ttl, patience) = match is_last {
                true => (TTL, last_patience),
                false => (hops.len() as u32 + 1, patience),
            };
            match send(&mut flow, peer.via, ttl, patience).await? {
                Reply::Connected(stream) => {
                    finish(stream).await;
                    break TraceEnd::Reached;
                }
                Reply::End(end) => break end,
                // Without the report of the router, a loop, a reject and a missing route look the same.
                Reply::Expired(None) if is_last => {
                    return Err(io::Error::other("this trace needs Linux 5.8 or later"));
                }
                // A packet that expires after the usual number of hops was sent in a circle.
                Reply::Expired(_) if is_last => break TraceEnd::Loop,
                // Every router answered until the time ran out, so the packets may end much later.
                Reply::Silent if is_late && silent == 0 => {
                    return Err(io::ErrorKind::TimedOut.into());
                }
                Reply::Silent if is_last => break TraceEnd::Silent,
                Reply::Silent => {
                    hops.push(None);
                    silent += 1;
                }
                Reply::Expired(router) => {
                    let rtt = sent_at.elapsed();
                    hops.push(router.map(|address| Hop { address, rtt }));
                    silent = 0;
                    let has_time = begun.elapsed() + patience + FINISH_TIMEOUT < time_for_hops;
                    if has_way_out || !has_time || !may_be_loop(&hops, target.ip()) {
                        continue;
                    }
                    // Other ports keep those of the trace free.
                    match send(&mut Flow { source_port: 0, target }, peer.via, TTL, patience)
                        .await?
                    {
                        Reply::Expired(_) => break TraceEnd::Loop,
                        Reply::Silent => continue,
                        Reply::Connected(stream) => finish(stream).await,
                        Reply::End(_) => {}
                    }
                    has_way_out = true;
                }
            }
        };
        // A lost packet that would have reached the target looks like a last router that does not
        // answer. Another attempt tells them apart. The ports of the first one may still be in use.
        let answered = hops.len().saturating_sub(silent);
        if end == TraceEnd::Reached
            && silent > 0
            && begun.elapsed() + patience + FINISH_TIMEOUT * 2 < TIMEOUT
            && let Ok(Reply::Connected(stream)) =
                send(&mut Flow { source_port: 0, target }, peer.via, answered as u32 + 1, patience)
                    .await
        {
            finish(stream).await;
            hops.truncate(answered);
        }
        if !matches!(end, TraceEnd::Reached | TraceEnd::Refused) {
            while hops.pop_if(|hop| hop.is_none()).is_some() {}
        }
        Ok(Trace { flow, is_of_failure: false, others_work: false, hops, end })
    }

    /// Whether the last address was in the route often. Different routers may share one.
    fn may_be_loop(hops: &[Option<Hop>], target: IpAddr) -> bool {
        let Some(Some(last)) = hops.last() else { return false };
        let visits = hops.iter().flatten().filter(|hop| hop.address == last.address);
        // If a gateway translates the address of the target, all routers behind it seem to have it.
        last.address != target && visits.count() >= LOOP_VISITS
    }

    /// Sends one packet that ends after `ttl` hops, and sets the source port of `flow` to the one
    /// that was used.
    async fn send(
        flow: &mut Flow,
        via: Option<Via>,
        ttl: u32,
        patience: Duration,
    ) -> io::Result<Reply> {
        let started = match start(flow, via, ttl) {
            // The port is in use, for example by the connection that failed.
            Err(error)
                if flow.source_port != 0
                    && matches!(
                        error.raw_os_error(),
                        Some(libc::EADDRINUSE | libc::EADDRNOTAVAIL)
                    ) =>
            {
                flow.source_port = 0;
                start(flow, via, ttl)?
            }
            started => started?,
        };
        let stream = match started {
            Ok(stream) => stream,
            Err(reply) => return Ok(reply),
        };
        let own = stream.local_addr()?;
        flow.source_port = own.port();
        if tokio::time::timeout(patience, stream.writable()).await.is_err() {
            return Ok(Reply::Silent);
        }
        if let Some(reply) = reported(&stream, own.ip()) {
            return Ok(reply);
        }
        Ok(match stream.take_error()? {
            None => Reply::Connected(stream),
            Some(error) => of_error(&error),
        })
    }

    /// Begins to connect. An answer may arrive while this runs.
    fn start(flow: &Flow, via: Option<Via>, ttl: u32) -> io::Result<Result<TcpStream, Reply>> {
        let target = flow.target;
        let socket = open_from(*flow, via)?;
        match target {
            SocketAddr::V4(_) => setsockopt(&socket, Ipv4RecvErr, &true)?,
            SocketAddr::V6(_) => setsockopt(&socket, Ipv6RecvErr, &true)?,
        }
        limit_hops(&socket, target, ttl)?;
        let any = any_address(target);
        let watched = socket.try_clone()?;
        match begin(socket, target) {
            Ok(stream) => Ok(Ok(stream)),
            Err(error) => match reported(&watched, own_address(&watched).unwrap_or(any)) {
                Some(reply) => Ok(Err(reply)),
                None if error.kind() == io::ErrorKind::ConnectionRefused => {
                    Ok(Err(Reply::End(TraceEnd::Refused)))
                }
                None => Err(error),
            },
        }
    }

    fn own_address(socket: &Socket) -> Option<IpAddr> {
        Some(socket.local_addr().ok()?.as_socket()?.ip())
    }

    /// The meaning of an error without a report of a router.
    fn of_error(error: &io::Error) -> Reply {
        match error.raw_os_error() {
            Some(libc::ECONNREFUSED | libc::ECONNRESET) => Reply::End(TraceEnd::Refused),
            // Linux before 5.8 does not name the router.
            Some(libc::EHOSTUNREACH) => Reply::Expired(None),
            _ => Reply::Silent,
        }
    }

    /// The report of a router in the error queue of a socket. `own` is the address of this host.
    fn reported(socket: &impl std::os::fd::AsRawFd, own: IpAddr) -> Option<Reply> {
        /// Room for one report with its header, aligned for the kernel's structures.
        #[repr(align(8))]
        struct Report([u8; 256]);
        let (mut data, mut report) = ([0; 128], Report([0; 256]));
        let mut parts = [IoSliceMut::new(&mut data)];
        let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
        let fd = socket.as_raw_fd();
        let received = recvmsg::<()>(fd, &mut parts, Some(&mut report.0), flags).ok()?;
        received.cmsgs().ok()?.find_map(|message| match message {
            ControlMessageOwned::Ipv4RecvErr(error, Some(router)) => {
                let router = Ipv4Addr::from(u32::from_be(router.sin_addr.s_addr)).into();
                of_icmp(error.ee_type, error.ee_code, router, own)
            }
            ControlMessageOwned::Ipv6RecvErr(error, Some(router)) => {
                let router = Ipv6Addr::from(router.sin6_addr.s6_addr).into();
                of_icmp(error.ee_type, error.ee_code, router, own)
            }
            _ => None,
        })
    }

    /// The meaning of an ICMP message (RFC 792, RFC 1812 section 5.2.7.1, RFC 4443).
    fn of_icmp(kind: u8, code: u8, router: IpAddr, own: IpAddr) -> Option<Reply> {
        let end = match (router.is_ipv4(), kind, code) {
            (true, 11, _) | (false, 3, _) => return Some(Reply::Expired(Some(router))),
            // A firewall also reports that the port is unreachable.
            (true, 3, 2 | 3 | 9 | 10 | 13) | (false, 1, 1 | 4 | 5 | 6) => {
                TraceEnd::Rejected(router)
            }
            // This host itself finds no host at the address, which is in its own network.
            _ if router == own => return Some(Reply::Silent),
            (true, 3, _) | (false, 1, _) => TraceEnd::Unreachable(router),
            _ => return None,
        };
        Some(Reply::End(end))
    }

    fn limit_hops(socket: &Socket, target: SocketAddr, ttl: u32) -> io::Result<()> {
        match target {
            SocketAddr::V4(_) => socket.set_ttl_v4(ttl),
            SocketAddr::V6(_) => socket.set_unicast_hops_v6(ttl),
        }
    }

    #[cfg(test)]
    mod tests {
        #![allow(clippy::unwrap_used)]
        use super::*;

        #[test]
        fn a_router_that_returns_may_be_a_loop_unless_it_has_the_address_of_the_target() {
            let address = |address: &str| address.parse::<IpAddr>().unwrap();
            let hop = |at: &&str| Some(Hop { address: address(at), rtt: Duration::ZERO });
            let table = [
                (&["10.4.0.1", "10.4.0.2", "10.4.0.1"][..], false),
                (&["10.4.0.1", "10.4.0.2", "10.4.0.1", "10.4.0.2", "10.4.0.1"], true),
                (&["10.4.0.1", "10.9.9.9", "10.9.9.9", "10.9.9.9"], false),
            ];
            for (hops, expected) in table {
                let hops: Vec<_> = hops.iter().map(hop).collect();
                assert_eq!(may_be_loop(&hops, address("10.9.9.9")), expected, "{hops:?}");
            }
        }

        #[test]
        fn each_icmp_message_has_its_meaning() {
            let [v4, v6]: [IpAddr; 2] =
                ["10.4.0.1", "fd00::1"].map(|address| address.parse().unwrap());
            let own = "10.0.0.1".parse().unwrap();
            #[rustfmt::skip]
            let table = [
                (v4, 11, 0, "Some(Expired(Some(10.4.0.1)))"),
                (v4, 3, 13, "Some(End(Rejected(10.4.0.1)))"),
                (v4, 3, 3, "Some(End(Rejected(10.4.0.1)))"),
                (v4, 3, 1, "Some(End(Unreachable(10.4.0.1)))"),
                (own, 3, 1, "Some(Silent)"),
                (own, 3, 13, "Some(End(Rejected(10.0.0.1)))"),
                (v4, 5, 0, "None"),
                (v6, 3, 0, "Some(Expired(Some(fd00::1)))"),
                (v6, 1, 1, "Some(End(Rejected(fd00::1)))"),
                (v6, 1, 3, "Some(End(Unreachable(fd00::1)))"),
            ];
            for (router, kind, code, meaning) in table {
                assert_eq!(format!("{:?}", of_icmp(kind, code, router, own)), meaning);
            }
        }
    }
}
