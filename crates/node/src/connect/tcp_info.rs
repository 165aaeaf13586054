//! The kernel's information about a connection, on systems that provide it.

use canary_core::KernelTiming;

/// Smoothed round-trip time, and the numbers of segments sent and retransmitted so far. `None` if
/// the system does not provide them.
#[cfg(target_os = "linux")]
pub(crate) fn timing(socket: &impl std::os::fd::AsRawFd) -> Option<KernelTiming> {
    let info = info(socket)?;
    Some(KernelTiming {
        rtt: std::time::Duration::from_micros(u64::from(info.tcpi_rtt)),
        retransmissions: info.tcpi_total_retrans,
        segments: info.tcpi_segs_out,
    })
}

/// The signs of lost packets on a connection so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    /// The retransmitted segments that the other side has not reported as duplicates. A kernel also
    /// repeats its last segment if the acknowledgement is only delayed (RFC 8985).
    pub(crate) repeated: u32,
    /// Whether a segment of the other side came before an earlier one. Linux counts that since 5.4.
    pub(crate) is_reordered: bool,
    /// The shortest round trip. `None` if only repeated segments without timestamps were answered.
    pub(crate) round_trip: Option<std::time::Duration>,
    pub(crate) received_bytes: u64,
    pub(crate) has_sent_data: bool,
}

/// It is empty if the system does not provide this.
#[cfg(target_os = "linux")]
pub(crate) fn progress(socket: &impl std::os::fd::AsRawFd) -> Progress {
    let Some(info) = info(socket) else { return Progress::default() };
    // Linux has had the minimum since 4.6.
    let samples = [info.tcpi_rtt, info.tcpi_min_rtt].into_iter();
    let micros = samples.filter(|micros| (1..u32::MAX).contains(micros)).min();
    Progress {
        repeated: info.tcpi_total_retrans.saturating_sub(info.tcpi_dsack_dups),
        is_reordered: info.tcpi_rcv_ooopack > 0,
        round_trip: micros.map(|micros| std::time::Duration::from_micros(micros.into())),
        received_bytes: info.tcpi_bytes_received,
        has_sent_data: info.tcpi_data_segs_out > 0,
    }
}

/// It is empty: the system does not provide this.
#[cfg(not(target_os = "linux"))]
pub(crate) fn progress<S>(_socket: &S) -> Progress {
    Progress::default()
}

/// The bytes and packets of a connection so far, in both directions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Carried {
    pub(crate) data_bytes: u64,
    pub(crate) packets: u64,
}

/// `None` if the system does not provide this.
#[cfg(target_os = "linux")]
pub(crate) fn carried(socket: &impl std::os::fd::AsRawFd) -> Option<Carried> {
    let info = info(socket)?;
    Some(Carried {
        data_bytes: info.tcpi_bytes_acked + info.tcpi_bytes_received,
        packets: u64::from(info.tcpi_segs_out) + u64::from(info.tcpi_segs_in),
    })
}

/// `None`: the system does not provide this.
#[cfg(not(target_os = "linux"))]
pub(crate) fn carried<S>(_socket: &S) -> Option<Carried> {
    None
}

/// How many bytes the other side accepts now. Zero on Linux before 5.4, and `None` if the system
/// does not provide it.
#[cfg(target_os = "linux")]
pub(crate) fn window(socket: &impl std::os::fd::AsRawFd) -> Option<u32> {
    Some(info(socket)?.tcpi_snd_wnd)
}

/// The packet size of a connection, and whether all sent data has arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Segments {
    /// Bytes of data that fill one packet.
    pub(crate) data_max: usize,
    /// Bytes of the TCP options in front of the data.
    pub(crate) options: usize,
    /// Whether the other kernel has acknowledged all sent data.
    pub(crate) have_arrived: bool,
}

/// `None` if the system does not provide this.
#[cfg(target_os = "linux")]
pub(crate) fn segments(socket: &impl std::os::fd::AsRawFd) -> Option<Segments> {
    /// The flag `TCPI_OPT_TIMESTAMPS`, and the bytes that each packet has for them (RFC 7323).
    const TIMESTAMPS: (u8, usize) = (1, 12);
    let info = info(socket)?;
    Some(Segments {
        data_max: info.tcpi_snd_mss as usize,
        options: if info.tcpi_options & TIMESTAMPS.0 == 0 { 0 } else { TIMESTAMPS.1 },
        have_arrived: info.tcpi_unacked == 0,
    })
}

/// `None`: the system does not provide this.
#[cfg(not(target_os = "linux"))]
pub(crate) fn segments<S>(_socket: &S) -> Option<Segments> {
    None
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "TCP_INFO has no safe binding")]
pub(crate) fn info(socket: &impl std::os::fd::AsRawFd) -> Option<libc::tcp_info> {
    let mut info = std::mem::MaybeUninit::<libc::tcp_info>::zeroed();
    let mut len = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: the kernel writes at most `len` bytes into a buffer of that size; the descriptor is
    // open as long as `socket` is borrowed.
    let result = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            info.as_mut_ptr().cast(),
            &raw mut len,
        )
    };
    if result != 0 {
        return None;
    }
    // SAFETY: the struct is plain integers, for which zeroes are valid; the kernel overwrote a
    // prefix.
    Some(unsafe { info.assume_init() })
}

/// Makes all packets of an IPv6 connection to the same ports have the same flow label. Otherwise
/// each connection gets a random one, and routers that choose one of several links by it would send
/// a trace another way than the probe that failed.
#[cfg(target_os = "linux")]
pub(crate) fn fix_flow_label(socket: &impl std::os::fd::AsRawFd) {
    set_option(socket, libc::IPPROTO_IPV6, libc::IPV6_AUTOFLOWLABEL, 0);
}

/// Sets an option of a socket, if the kernel allows it.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "IPV6_AUTOFLOWLABEL and SO_RCVLOWAT have no safe binding")]
pub(crate) fn set_option(
    socket: &impl std::os::fd::AsRawFd,
    level: i32,
    option: i32,
    value: libc::c_int,
) {
    // SAFETY: the kernel reads `value`, whose size is given; the descriptor is open as long as
    // `socket` is borrowed.
    unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            level,
            option,
            (&raw const value).cast(),
            size_of::<libc::c_int>() as libc::socklen_t,
        );
    }
}

/// Does nothing: the system does not support this.
#[cfg(not(target_os = "linux"))]
pub(crate) fn fix_flow_label<S>(_socket: &S) {}

/// `None`: the system does not provide this.
#[cfg(not(target_os = "linux"))]
pub(crate) fn timing<S>(_socket: &S) -> Option<KernelTiming> {
    None
}
