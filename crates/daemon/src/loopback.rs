//! Offers the API on loopback too, for a pod that listens only at the address of its node.
//! `kubectl port-forward` connects there.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Enough for some browsers. Further connections are closed.
const CONNECTIONS_MAX: usize = 64;
/// The pause if no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Whether the chart asks for it.
pub(crate) fn is_wanted() -> bool {
    std::env::var("CANARY_API_ON_LOOPBACK").is_ok_and(|value| value == "true")
}

/// Passes connections on to the API. Returns only if it cannot listen.
pub(crate) async fn forward(api: SocketAddr) {
    let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), api.port());
    let listener = match canary_net::bind(address).and_then(TcpListener::from_std) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::warn!(
                %address,
                %error,
                "cannot listen on loopback, so kubectl port-forward won't reach this bot"
            );
            return;
        }
    };
    let mut open = JoinSet::new();
    loop {
        let Ok((client, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        while open.try_join_next().is_some() {}
        if open.len() < CONNECTIONS_MAX {
            open.spawn(pass_on(client, api));
        }
    }
}

/// Ends when the API closes the connection, so the time limits of the API apply.
async fn pass_on(mut client: TcpStream, api: SocketAddr) -> io::Result<u64> {
    let mut server = TcpStream::connect(api).await?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let requests = async {
        tokio::io::copy(&mut from_client, &mut to_server).await?;
        tokio::io::AsyncWriteExt::shutdown(&mut to_server).await?;
        std::future::pending().await
    };
    tokio::select! {
        failed = requests => failed,
        ended = tokio::io::copy(&mut from_server, &mut to_client) => ended,
    }
}
