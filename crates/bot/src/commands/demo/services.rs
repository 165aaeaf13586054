//! Two small servers on loopback, so that the demo has services to check.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// Any local program can connect, and mustn't be able to keep a connection open.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(5);

/// A web server and a stand-in for a database.
pub(super) struct Services {
    pub(super) shop: SocketAddr,
    pub(super) database: SocketAddr,
    is_broken: Arc<AtomicBool>,
}

impl Services {
    pub(super) async fn start() -> io::Result<Self> {
        let is_broken = Arc::default();
        Ok(Self { shop: serve(&is_broken).await?, database: serve(&is_broken).await?, is_broken })
    }

    /// From now on, the shop serves an error page with the status 200.
    pub(super) fn break_shop(&self) {
        self.is_broken.store(true, Relaxed);
    }
}

async fn serve(is_broken: &Arc<AtomicBool>) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let (address, is_broken) = (listener.local_addr()?, Arc::clone(is_broken));
    tokio::spawn(async move {
        while let Ok((connection, _)) = listener.accept().await {
            let responding = respond(connection, is_broken.load(Relaxed));
            tokio::spawn(tokio::time::timeout(CONNECTION_TIME_MAX, responding));
        }
    });
    Ok(address)
}

/// Answers a request, if the client sends one.
async fn respond(mut connection: TcpStream, is_broken: bool) -> io::Result<()> {
    let mut request = [0; 4096];
    if connection.read(&mut request).await? == 0 {
        return Ok(());
    }
    let body = match (request.starts_with(b"GET /payments"), is_broken) {
        (true, _) => r#"{"status": "DOWN"}"#,
        (false, true) => "Fatal error",
        (false, false) => "Welcome to the shop",
    };
    let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close", body.len());
    connection.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await
}
