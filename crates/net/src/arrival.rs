//! Reads that also return when the kernel received the bytes. The time since then is this host's
//! own: it had to wake up, or was busy.

use std::io;
use std::os::fd::AsFd;
use std::task::{Context, Poll, ready};
use std::time::{Duration, SystemTime};

use tokio::io::{Interest, ReadBuf};
use tokio::net::TcpStream;

/// Makes the kernel record when it receives data on this socket. On a listener, this also applies
/// to all connections that it accepts from now on. If the system does not support this, reads
/// return no time.
#[cfg(target_os = "linux")]
pub fn timestamp_arrivals(socket: &impl AsFd) {
    let _ =
        nix::sys::socket::setsockopt(socket, nix::sys::socket::sockopt::ReceiveTimestampns, &true);
}

/// Does nothing: the system does not support this.
#[cfg(not(target_os = "linux"))]
pub fn timestamp_arrivals<S>(_socket: &S) {}

/// When the latest bytes that were read had arrived, by the wall clock. `None` if this is unknown.
#[derive(Clone, Copy, Debug, Default)]
pub struct Arrival(Option<SystemTime>);

impl Arrival {
    /// Time since the arrival. Zero if it is unknown, or if the clock was set back in the meantime.
    pub fn elapsed(self) -> Duration {
        self.known_elapsed().unwrap_or_default()
    }

    /// The same, but `None` if it is unknown.
    pub fn known_elapsed(self) -> Option<Duration> {
        self.0?.elapsed().ok()
    }
}

/// Reads the available data. Returns the number of bytes, and when the last of them arrived.
#[cfg(target_os = "linux")]
pub(crate) fn read(stream: &impl AsFd, buffer: &mut [u8]) -> io::Result<(usize, Arrival)> {
    use std::io::IoSliceMut;
    use std::os::fd::AsRawFd as _;
    use std::time::UNIX_EPOCH;

    use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};

    /// Room for one timestamp with its header, aligned for the kernel's structures.
    #[repr(align(8))]
    struct ControlBuffer([u8; 64]);
    let (mut parts, mut control) = ([IoSliceMut::new(buffer)], ControlBuffer([0; 64]));
    let received = recvmsg::<()>(
        stream.as_fd().as_raw_fd(),
        &mut parts,
        Some(&mut control.0),
        MsgFlags::empty(),
    )?;
    // Without a timestamp, the data is still valid.
    let arrived = received.cmsgs().ok().and_then(|mut messages| {
        messages.find_map(|control| match control {
            ControlMessageOwned::ScmTimestampns(at) => UNIX_EPOCH.checked_add(at.into()),
            _ => None,
        })
    });
    Ok((received.bytes, Arrival(arrived)))
}

/// Reads the available data, and returns the number of bytes. The time of their arrival is unknown.
#[cfg(not(target_os = "linux"))]
pub(crate) fn read(stream: &impl AsFd, buffer: &mut [u8]) -> io::Result<(usize, Arrival)> {
    use std::io::Read as _;
    let read = (&*socket2::SockRef::from(stream)).read(buffer)?;
    Ok((read, Arrival::default()))
}

/// Reads like [`tokio::io::AsyncRead`], and returns when the last byte arrived.
pub fn poll_read(
    stream: &TcpStream,
    cx: &mut Context<'_>,
    buf: &mut ReadBuf<'_>,
) -> Poll<io::Result<Arrival>> {
    loop {
        ready!(stream.poll_read_ready(cx))?;
        let mut done = None;
        let tried = stream.try_io(Interest::READABLE, || {
            let room = buf.initialize_unfilled();
            let (bytes, arrival) = read(stream, room)?;
            let is_all = 0 < bytes && bytes < room.len();
            done = Some((bytes, arrival));
            // A read that did not fill the buffer has read everything. This saves the runtime
            // another try.
            if is_all { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) }
        });
        match (done, tried) {
            (Some((bytes, arrival)), _) => {
                buf.advance(bytes);
                return Poll::Ready(Ok(arrival));
            }
            (None, Err(error)) if error.kind() != io::ErrorKind::WouldBlock => {
                return Poll::Ready(Err(error));
            }
            (None, _) => {}
        }
    }
}
