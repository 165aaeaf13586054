//! Two small servers on loopback, so that the demo has services to check.

use std::io;
use std::time::Duration;

use canary_node::CheckSetting;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const RESPONSE: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nConnection: close\r\n\r\nok\n";
/// Any local program can connect, and mustn't be able to keep a connection open.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(5);

/// Starts a web server and a stand-in for a database, and returns their checks.
pub(super) async fn start() -> io::Result<Vec<CheckSetting>> {
    let mut checks = Vec::new();
    for (scheme, path, name) in [("http://", "/health", "shop"), ("tcp:", "", "database")] {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let check = format!("{scheme}{}{path}#name={name}", listener.local_addr()?);
        checks.push(check.parse().expect("the checks of a demonstration are valid"));
        tokio::spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                tokio::spawn(tokio::time::timeout(CONNECTION_TIME_MAX, respond(connection)));
            }
        });
    }
    Ok(checks)
}

/// Answers a request, if the client sends one.
async fn respond(mut connection: TcpStream) -> io::Result<()> {
    if connection.read(&mut [0; 4096]).await? > 0 {
        connection.write_all(RESPONSE).await?;
    }
    Ok(())
}
