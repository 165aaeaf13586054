//! Answers known requests without HTTP.
//!
//! The port checks the first bytes of a connection. If they are a complete known request, it
//! answers them in one write. Otherwise, HTTP reads the same bytes again.

use std::io::{self, BufRead as _};
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Poll, ready};

use bytes::Bytes;
use tokio::io::{AsyncRead as _, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tracing::debug;

use crate::arrival::{self, Arrival};
use crate::write_timeout::{WriteTimeout, send_last};

/// Returns the response if the bytes are a complete known request, and `None` if HTTP has to read
/// them. The client sends no further request, so the connection ends with the response. The other
/// arguments are when the request arrived, the socket of the connection, and whether its handshake
/// proved a mesh token.
pub type Shortcut =
    Arc<dyn Fn(&[u8], Arrival, BorrowedFd<'_>, bool) -> Option<Vec<u8>> + Send + Sync>;

/// Most bytes that a [`Shortcut`] gets. Longer requests are left to HTTP. One packet of 9,000 bytes
/// fits, the largest that most networks carry.
pub const SHORTCUT_BYTES_MAX: usize = 9216;

/// The data that a connection had sent when it was accepted.
#[derive(Debug)]
pub(crate) enum Seen {
    Nothing,
    /// Data that HTTP has to read.
    Other(Bytes),
    /// A request that is already answered, or the end of the connection.
    End,
}

/// Makes the kernel acknowledge a request together with its response, on connections that this
/// listener accepts. Do not use this for responses that take time, as in a TLS handshake: the
/// peer's kernel would count that time as network latency.
pub(crate) fn acknowledge_with_answers(listener: &TcpListener) {
    #[cfg(target_os = "linux")]
    let _ = socket2::SockRef::from(listener).set_tcp_quickack(false);
    #[cfg(not(target_os = "linux"))]
    let _ = listener;
}

impl Seen {
    /// Reads from a connection that was just accepted. Often the request has already arrived, and
    /// can be answered without waiting for a task.
    pub(crate) fn at(stream: &impl AsFd, shortcut: &Shortcut, buffer: &mut [u8]) -> Self {
        let (read, arrival) = match arrival::read(stream, buffer) {
            Ok((0, _)) => return Self::End,
            Ok((read, arrival)) => (&buffer[..read], arrival),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Self::Nothing,
            Err(_) => return Self::End,
        };
        let Some(answer) = shortcut(read, arrival, stream.as_fd(), false) else {
            return Self::Other(Bytes::copy_from_slice(read));
        };
        let _ = send_last(stream, &answer);
        Self::End
    }
}

/// Answers a connection by the shortcut, or returns it for HTTP, with the data that was already
/// read. If nothing has arrived until `due`, it closes the connection and counts it in `idle`.
pub(crate) async fn begin(
    mut stream: Channel,
    (peer, is_token_proven): (SocketAddr, bool),
    seen: Seen,
    shortcut: Option<&Shortcut>,
    due: Instant,
    idle: &AtomicU64,
    stop: &CancellationToken,
) -> Option<(Channel, Bytes)> {
    let shortcut = match (seen, shortcut) {
        (Seen::End, _) => return None,
        (Seen::Other(read), _) => return Some((stream, read)),
        (Seen::Nothing, None) => return Some((stream, Bytes::new())),
        (Seen::Nothing, Some(shortcut)) => shortcut,
    };
    let reading = async {
        let read = read_some(&mut stream).await?;
        let answer = {
            let transport = transport_of(&stream);
            shortcut(&read, transport.arrival, transport.stream().as_fd(), is_token_proven)
        };
        let Some(answer) = answer else { return Ok(Some(read)) };
        send_answer(&mut stream, &answer).await?;
        Ok::<_, io::Error>(None)
    };
    let read = tokio::select! {
        read = timeout_at(due, reading) => read,
        () = stop.cancelled() => return None,
    };
    match read {
        Ok(Ok(read)) => read.map(|read| (stream, read)),
        Ok(Err(error)) => {
            debug!(%peer, %error, "a connection ended");
            None
        }
        Err(_) => {
            idle.fetch_add(1, Ordering::Relaxed);
            None
        }
    }
}

/// An accepted connection, with or without TLS.
pub(crate) type Channel = Either<WriteTimeout, Box<TlsStream<WriteTimeout>>>;

/// The stream below TLS, if the connection uses it.
pub(crate) fn transport_of(stream: &Channel) -> &WriteTimeout {
    match stream {
        Either::Left(plain) => plain,
        Either::Right(secured) => secured.get_ref().0,
    }
}

/// Sends the last bytes before the connection is closed.
async fn send_answer(stream: &mut Channel, answer: &[u8]) -> io::Result<()> {
    match stream {
        Either::Left(plain) => send_last(plain.stream(), answer),
        Either::Right(secured) => {
            // It leaves when the connection is dropped.
            secured.get_mut().0.holds_writes = true;
            secured.write_all(answer).await?;
            secured.flush().await
        }
    }
}

/// Reads the next data. Returns no bytes at the end of the stream. The buffer is on the stack, so a
/// waiting connection does not hold one.
async fn read_some(stream: &mut Channel) -> io::Result<Bytes> {
    std::future::poll_fn(|cx| {
        // A request that came with the end of the handshake needs no read of the socket, which would
        // send the ticket in a packet of its own.
        if let Either::Right(secured) = stream
            && let Ok(received @ [_, ..]) = secured.get_mut().1.reader().into_first_chunk()
        {
            let read = Bytes::copy_from_slice(&received[..received.len().min(SHORTCUT_BYTES_MAX)]);
            secured.get_mut().1.reader().consume(read.len());
            return Poll::Ready(Ok(read));
        }
        let mut buffer = [MaybeUninit::uninit(); SHORTCUT_BYTES_MAX];
        let mut buffer = ReadBuf::uninit(&mut buffer);
        ready!(Pin::new(&mut *stream).poll_read(cx, &mut buffer))?;
        Poll::Ready(Ok(Bytes::copy_from_slice(buffer.filled())))
    })
    .await
}
