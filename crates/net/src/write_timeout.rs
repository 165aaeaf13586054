//! An accepted stream, with a time limit for a peer that does not read.

use std::io;
use std::os::fd::AsFd;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep_until};

use crate::arrival::{self, Arrival};

/// Fails a write that made no progress for `timeout`. A client that does not read its response
/// loses the connection, which frees the memory that it uses here.
#[derive(Debug)]
pub(crate) struct WriteTimeout {
    stream: TcpStream,
    /// When the latest data that was read had arrived.
    pub(crate) arrival: Arrival,
    timeout: Duration,
    stuck: Option<Pin<Box<Sleep>>>,
    /// Whether data that is written waits for the next read. So the ticket at the end of a TLS
    /// handshake can share a packet with the first response.
    pub(crate) holds_writes: bool,
    held: BytesMut,
}

impl WriteTimeout {
    pub(crate) fn new(stream: TcpStream, timeout: Duration) -> Self {
        let (arrival, held) = Default::default();
        Self { stream, arrival, timeout, stuck: None, holds_writes: false, held }
    }

    fn poll_send_held(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.held.is_empty() {
            let progress = Pin::new(&mut self.stream).poll_write(cx, &self.held);
            match ready!(self.check_progress(cx, progress))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => self.held.advance(sent),
            }
        }
        // A connection that stays open needs no buffer.
        self.held = BytesMut::new();
        Poll::Ready(Ok(()))
    }

    pub(crate) fn stream(&self) -> &TcpStream {
        &self.stream
    }

    fn check_progress<T>(
        &mut self,
        cx: &mut Context<'_>,
        progress: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if progress.is_ready() {
            self.stuck = None;
            return progress;
        }
        let timeout = self.timeout;
        let stuck =
            self.stuck.get_or_insert_with(|| Box::pin(sleep_until(Instant::now() + timeout)));
        ready!(stuck.as_mut().poll(cx));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the peer has stopped reading")))
    }
}

impl Drop for WriteTimeout {
    /// Sends the last response, or the reason why a handshake failed.
    fn drop(&mut self) {
        if !self.held.is_empty() {
            let _ = send_last(&self.stream, &self.held);
            // Closing a socket with unread data would discard these bytes.
            let _ = rustix::net::shutdown(&self.stream, rustix::net::Shutdown::Write);
        }
    }
}

/// Sends bytes together with the end of the connection. The caller has to drop the connection
/// afterwards. The socket's buffer always has room for so few bytes.
pub(crate) fn send_last(stream: &impl AsFd, bytes: &[u8]) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    let flags = rustix::net::SendFlags::MORE | rustix::net::SendFlags::NOSIGNAL;
    #[cfg(not(target_os = "linux"))]
    let flags = rustix::net::SendFlags::empty();
    rustix::net::send(stream, bytes, flags)?;
    Ok(())
}

impl AsyncRead for WriteTimeout {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_send_held(cx))?;
        self.arrival = ready!(arrival::poll_read(&self.stream, cx, buf))?;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WriteTimeout {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.holds_writes {
            let before = self.held.len();
            bufs.iter().for_each(|buf| self.held.extend_from_slice(buf));
            return Poll::Ready(Ok(self.held.len() - before));
        }
        ready!(self.poll_send_held(cx))?;
        let progress = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        self.check_progress(cx, progress)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.holds_writes { Poll::Ready(Ok(())) } else { self.poll_send_held(cx) }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send_held(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
