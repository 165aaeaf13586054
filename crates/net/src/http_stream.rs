//! The stream under an HTTP connection.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Most bytes to hold if packets should be few. Longer data fills packets by itself.
pub const COALESCED_BYTES_MAX: usize = 4096;

/// The first error of a connection. HTTP libraries only keep its text.
pub type FirstError = Arc<OnceLock<io::Error>>;

/// A stream that holds short writes until they are flushed, and then until all tasks that are ready
/// have run once. HTTP/2 writes the parts of a request or a response one after the other, and each
/// part would otherwise be a packet. This does not wait for a timer.
///
/// A flush that has to wait for other tasks reports success, and wakes its own task after they have
/// run. So this type is only for code that flushes whenever it is woken, as HTTP/2 does. It helps
/// little on a multi-threaded runtime, because the other tasks may run on another thread.
#[derive(Debug)]
pub struct HttpStream<S> {
    stream: S,
    /// Data that was already read from the stream, and is returned again.
    read: Bytes,
    /// Longer writes are not held.
    most: usize,
    held: BytesMut,
    /// Set while a flush waits for other tasks.
    others: Option<Arc<Others>>,
    first_error: FirstError,
}

impl<S: AsyncWrite + Unpin> HttpStream<S> {
    /// Wraps a stream that does not delay small packets itself (`TCP_NODELAY`). Holds at most
    /// `most` bytes. With 0, it sends all data as it is written.
    pub fn new(stream: S, most: usize) -> Self {
        let (read, held) = (Bytes::new(), BytesMut::new());
        Self { stream, read, most, held, others: None, first_error: FirstError::default() }
    }

    /// Wraps a stream from which this data was already read.
    pub(crate) fn after(read: Bytes, stream: S, most: usize) -> Self {
        Self { read, ..Self::new(stream, most) }
    }

    /// Where the first error of the stream will be.
    pub fn first_error(&self) -> FirstError {
        Arc::clone(&self.first_error)
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.held.is_empty() {
            let sent = ready!(Pin::new(&mut self.stream).poll_write(cx, &self.held))?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.held.advance(sent);
        }
        Poll::Ready(Ok(()))
    }

    /// Returns whether this many more bytes can be held. If not, all held data has been sent.
    fn poll_room(&mut self, cx: &mut Context<'_>, bytes: usize) -> Poll<io::Result<bool>> {
        if self.held.len() + bytes > self.most {
            let sent = ready!(self.poll_send(cx));
            self.recorded(sent)?;
        }
        Poll::Ready(Ok(bytes <= self.most))
    }

    /// Remembers the first error. This matters for an alert of TLS 1.3: it arrives with the first
    /// answer, when HTTP/2 already reads the connection.
    fn recorded<T>(&self, result: io::Result<T>) -> io::Result<T> {
        if let Err(error) = &result {
            self.first_error.get_or_init(|| copied(error));
        }
        result
    }
}

/// A copy of an error, with the fields that tell its cause.
fn copied(error: &io::Error) -> io::Error {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match (error.raw_os_error(), tls) {
        (Some(code), _) => io::Error::from_raw_os_error(code),
        (None, Some(tls)) => io::Error::new(error.kind(), tls.clone()),
        (None, None) => error.kind().into(),
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for HttpStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.read.is_empty() {
            let some = self.read.len().min(buf.remaining());
            buf.put_slice(&self.read.split_to(some));
            if self.read.is_empty() {
                // An empty `Bytes` keeps its whole buffer alive, so drop it.
                self.read = Bytes::new();
            }
            return Poll::Ready(Ok(()));
        }
        let before = buf.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buf));
        let read = self.recorded(read);
        if read.is_err() || buf.filled().len() == before {
            // The connection may be dropped after its end without another flush, so send the held
            // data now.
            if let Poll::Ready(Ok(())) = self.poll_send(cx) {
                let _ = Pin::new(&mut self.stream).poll_flush(cx);
            }
        }
        Poll::Ready(read)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HttpStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !ready!(self.poll_room(cx, buf.len()))? {
            let sent = Pin::new(&mut self.stream).poll_write(cx, buf);
            return sent.map(|sent| self.recorded(sent));
        }
        self.held.extend_from_slice(buf);
        Poll::Ready(Ok(buf.len()))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let bytes = bufs.iter().map(|buf| buf.len()).sum();
        if !ready!(self.poll_room(cx, bytes))? {
            let sent = Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
            return sent.map(|sent| self.recorded(sent));
        }
        bufs.iter().for_each(|buf| self.held.extend_from_slice(buf));
        Poll::Ready(Ok(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.held.is_empty() {
            match &self.others {
                Some(others) if others.have_run.load(Ordering::Acquire) => {}
                Some(others) => {
                    crate::lock(&others.waker).clone_from(cx.waker());
                    return Poll::Ready(Ok(()));
                }
                None => {
                    self.others = Some(Others::wait(cx.waker().clone()));
                    return Poll::Ready(Ok(()));
                }
            }
            let sent = ready!(self.poll_send(cx));
            self.recorded(sent)?;
        }
        self.others = None;
        let flushed = Pin::new(&mut self.stream).poll_flush(cx);
        flushed.map(|flushed| self.recorded(flushed))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent = ready!(self.poll_send(cx));
        self.recorded(sent)?;
        let shut = Pin::new(&mut self.stream).poll_shutdown(cx);
        shut.map(|shut| self.recorded(shut))
    }
}

/// The tasks that were ready when data was first held.
#[derive(Debug)]
struct Others {
    have_run: AtomicBool,
    /// The waker of the task that flushed last.
    waker: Mutex<Waker>,
}

impl Others {
    /// Wakes a task after the others have run. This works because a new task is the last in the
    /// queue.
    fn wait(waker: Waker) -> Arc<Self> {
        let others = Arc::new(Self { have_run: AtomicBool::new(false), waker: Mutex::new(waker) });
        let shared = Arc::clone(&others);
        drop(tokio::spawn(async move {
            shared.have_run.store(true, Ordering::Release);
            crate::lock(&shared.waker).wake_by_ref();
        }));
        others
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    /// Both ends of a connection. Each read at the second end returns the data that was sent at
    /// once.
    fn ends() -> (HttpStream<tokio::io::DuplexStream>, tokio::io::DuplexStream) {
        let (near, far) = tokio::io::duplex(1 << 20);
        (HttpStream::new(near, COALESCED_BYTES_MAX), far)
    }

    /// The data that has arrived so far.
    fn arrived(far: &mut tokio::io::DuplexStream) -> Vec<u8> {
        let mut buf = [0; 64];
        let mut read = ReadBuf::new(&mut buf);
        let mut cx = Context::from_waker(Waker::noop());
        let _ = Pin::new(far).poll_read(&mut cx, &mut read);
        read.filled().to_vec()
    }

    #[tokio::test]
    async fn parts_are_sent_together_once_the_others_have_run() {
        let (mut near, mut far) = ends();
        for part in ["settings ", "acknowledged ", "answer"] {
            near.write_all(part.as_bytes()).await.unwrap();
            near.flush().await.unwrap();
        }
        assert_eq!(arrived(&mut far), b"", "others have to run first");
        tokio::task::yield_now().await;
        near.flush().await.unwrap();
        assert_eq!(arrived(&mut far), b"settings acknowledged answer");
    }

    #[tokio::test]
    async fn a_task_that_flushes_only_when_it_is_woken_sends_all() {
        let (mut near, mut far) = ends();
        let answering = tokio::spawn(async move {
            near.write_all(b"answer").await.unwrap();
            let mut buf = [0; 1];
            std::future::poll_fn(move |cx| {
                let _ = Pin::new(&mut near).poll_flush(cx);
                Pin::new(&mut near).poll_read(cx, &mut ReadBuf::new(&mut buf))
            })
            .await
        });
        let mut buf = [0; 6];
        far.read_exact(&mut buf).await.unwrap();
        assert_eq!(&buf, b"answer");
        drop(far);
        answering.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn buffered_bytes_are_sent_when_the_other_side_ends() {
        let (mut near, mut far) = ends();
        near.write_all(b"answer").await.unwrap();
        near.flush().await.unwrap();
        far.shutdown().await.unwrap();
        assert_eq!(near.read(&mut [0]).await.unwrap(), 0);
        drop(near);
        let mut all = Vec::new();
        far.read_to_end(&mut all).await.unwrap();
        assert_eq!(all, b"answer");
    }

    #[tokio::test]
    async fn long_writes_keep_their_order_and_a_shutdown_sends_the_buffer() {
        let (mut near, mut far) = ends();
        let long = vec![b'x'; COALESCED_BYTES_MAX + 1];
        for part in [&b"head "[..], &long, b" tail"] {
            near.write_all(part).await.unwrap();
        }
        near.shutdown().await.unwrap();
        let mut all = Vec::new();
        far.read_to_end(&mut all).await.unwrap();
        assert_eq!(all, [&b"head "[..], &long, b" tail"].concat());
    }

    #[tokio::test]
    async fn bytes_that_were_already_read_come_first() {
        let (near, mut far) = tokio::io::duplex(1 << 10);
        let mut near = HttpStream::after(Bytes::from_static(b"first "), near, 0);
        far.write_all(b"second").await.unwrap();
        drop(far);
        let mut all = String::new();
        near.read_to_string(&mut all).await.unwrap();
        assert_eq!(all, "first second");
    }

    #[tokio::test]
    async fn the_first_error_stays_known_with_its_cause() {
        let alert = rustls::Error::AlertReceived(rustls::AlertDescription::UnknownCA);
        let alert = io::Error::new(io::ErrorKind::InvalidData, alert);
        let stream = HttpStream::new(tokio::io::sink(), 0);
        let first = stream.first_error();
        for error in [alert, io::ErrorKind::ConnectionReset.into()] {
            let _ = stream.recorded::<()>(Err(error));
        }
        assert!(first.get().unwrap().get_ref().unwrap().is::<rustls::Error>());
    }
}
