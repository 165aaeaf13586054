//! The calls of Linux that the pulse needs, and that have no safe binding.

use std::os::fd::AsRawFd;
use std::time::Duration;

use canary_core::pulse::{Reading, SocketState};

use crate::connect::tcp_info;

// The numbers of linux/tcp_states.h and linux/ethtool.h.
const TCP_ESTABLISHED: u8 = 1;
const ETHTOOL_GSTRINGS: u32 = 0x1b;
const ETHTOOL_GSTATS: u32 = 0x1d;
const ETHTOOL_GSSET_INFO: u32 = 0x37;
const ETH_SS_STATS: u32 = 1;
const ETH_GSTRING_LEN: usize = 32;
/// The room for the statistics of a driver. Kernels write all that they have, whatever the caller
/// asks for. The driver of EC2 has about 1,300 with the most queues that it supports.
const STATISTICS_MAX: usize = 8192;

/// The state of a socket. It does not show a reset: the next write does. Kernels before 4.19 and
/// some sandboxes count neither sent bytes nor duplicates. Their sockets seem closed.
pub(super) fn reading(socket: &impl AsRawFd) -> Reading {
    let Some(info) = tcp_info::info(socket)
        .filter(|info| info.tcpi_state == TCP_ESTABLISHED && info.tcpi_bytes_sent > 0)
    else {
        return Reading::Closed;
    };
    Reading::Open(SocketState {
        answered_ago: Duration::from_millis(info.tcpi_last_ack_recv.into())
            + Duration::from_micros(info.tcpi_min_rtt.min(info.tcpi_rtt).into()),
        has_unsent: info.tcpi_notsent_bytes > 0,
        unsent_tries: info.tcpi_probes.into(),
        retransmitted: info.tcpi_total_retrans,
        duplicates: info.tcpi_dsack_dups,
    })
}

/// Makes a socket readable only if so many bytes wait, or at its end.
pub(super) fn wake_for(socket: &impl AsRawFd, bytes: usize) {
    tcp_info::set_option(socket, libc::SOL_SOCKET, libc::SO_RCVLOWAT, bytes as libc::c_int);
}

/// The sum of the statistics of an interface's driver whose names end with `suffix`, as in
/// `ethtool -S`.
#[expect(unsafe_code, reason = "SIOCETHTOOL has no safe binding")]
pub(super) fn driver_statistic(interface: &str, suffix: &str) -> Option<u64> {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::DGRAM, None).ok()?;
    let mut ifr_name = [0; libc::IFNAMSIZ];
    for (to, from) in ifr_name[..libc::IFNAMSIZ - 1].iter_mut().zip(interface.bytes()) {
        *to = from as libc::c_char;
    }
    let ask = |head: &[&[u8]]| {
        let (head, mut data) = (head.concat(), vec![0_u8; STATISTICS_MAX * ETH_GSTRING_LEN]);
        data[..head.len()].copy_from_slice(&head);
        let ifr_ifru = libc::__c_anonymous_ifr_ifru { ifru_data: data.as_mut_ptr().cast() };
        let mut request = libc::ifreq { ifr_name, ifr_ifru };
        // SAFETY: both buffers outlive the call. `data` has room for at least four times as many
        // statistics as the driver has just reported.
        let result =
            unsafe { libc::ioctl(socket.as_raw_fd(), libc::SIOCETHTOOL as _, &raw mut request) };
        (result == 0).then(|| data.split_off(head.len()))
    };
    let sets = (1_u64 << ETH_SS_STATS).to_ne_bytes();
    let count: [u8; 4] =
        *ask(&[&ETHTOOL_GSSET_INFO.to_ne_bytes(), &[0; 4], &sets])?.first_chunk()?;
    let statistics =
        Some(u32::from_ne_bytes(count) as usize).filter(|count| *count < STATISTICS_MAX / 4)?;
    let names = ask(&[&ETHTOOL_GSTRINGS.to_ne_bytes(), &ETH_SS_STATS.to_ne_bytes(), &count])?;
    let values = ask(&[&ETHTOOL_GSTATS.to_ne_bytes(), &count])?;
    let is_wanted = |name: &[u8]| {
        name.split(|byte| *byte == 0).next().is_some_and(|name| name.ends_with(suffix.as_bytes()))
    };
    let all = names.chunks(ETH_GSTRING_LEN).zip(values.as_chunks().0).take(statistics);
    all.filter(|(name, _)| is_wanted(name))
        .map(|(_, value)| u64::from_ne_bytes(*value))
        .reduce(u64::saturating_add)
}
