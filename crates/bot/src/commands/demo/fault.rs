//! Faults that a demonstration injects, to show how the bots report them.

use std::net::SocketAddr;
use std::time::Duration;

use canary_core::Config;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The additional delay in each direction of a slow path.
const SLOWER_BY: Duration = Duration::from_millis(40);

/// A fault of the demonstration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Fault {
    /// Kill one bot.
    Kill,
    /// Hang one bot: its port accepts connections, but it doesn't respond.
    Pause,
    /// Block inbound traffic to one bot, which can still reach the others.
    Cut,
    /// Add latency on the paths to one bot.
    Slow,
    /// Make the shop serve an error page with the status 200.
    Content,
}

impl Fault {
    /// The time from the start to the fault: by then the matrix is complete. A path is only
    /// reported as slow after every bot has learned its baseline latency.
    pub(crate) const fn after(self) -> Duration {
        match self {
            Self::Kill | Self::Pause | Self::Cut | Self::Content => Duration::from_secs(8),
            Self::Slow => Duration::from_secs(20),
        }
    }

    /// The longest time from the start until the verdict reports the fault, on a host that is not
    /// overloaded.
    pub(crate) const fn shown_after(self) -> Duration {
        match self {
            Self::Kill | Self::Pause | Self::Cut => Duration::from_secs(25),
            Self::Slow | Self::Content => Duration::from_secs(45),
        }
    }

    /// What the demo does, such as `kill duck`.
    pub(crate) fn action(self, victim: &str) -> String {
        match self {
            Self::Kill => format!("kill {victim}"),
            Self::Pause => format!("pause {victim}"),
            Self::Cut => format!("block inbound traffic to {victim}"),
            Self::Slow => format!("add latency to {victim}"),
            Self::Content => "make the shop serve an error page".to_owned(),
        }
    }
}

/// How a relay treats the data to and from a bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    Open,
    Cut,
    Slow,
}

/// A configuration with which a demonstration shows results within seconds.
pub(crate) fn config() -> Config {
    Config {
        probe_interval: Duration::from_secs(1),
        publish_interval: Duration::from_secs(1),
        ..Config::default()
    }
}

/// Accepts connections and forwards their data as `way` demands, until the sender of `way` is
/// dropped.
pub(crate) async fn relay(listener: TcpListener, to: SocketAddr, way: watch::Receiver<Way>) {
    while way.has_changed().is_ok() {
        let Ok((outside, _)) = listener.accept().await else { return };
        let way = way.clone();
        tokio::spawn(async move {
            let Ok(inside) = TcpStream::connect(to).await else { return };
            // As without a relay, small segments are sent at once.
            let _ = (outside.set_nodelay(true), inside.set_nodelay(true));
            let ((outside_read, outside_write), (inside_read, inside_write)) =
                (outside.into_split(), inside.into_split());
            tokio::join!(
                carry(outside_read, inside_write, way.clone()),
                carry(inside_read, outside_write, way)
            );
        });
    }
}

async fn carry(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    way: watch::Receiver<Way>,
) {
    let mut bytes = vec![0; 16 * 1024];
    while let Ok(count @ 1..) = from.read(&mut bytes).await {
        let now = *way.borrow();
        match now {
            Way::Open => {}
            Way::Slow => tokio::time::sleep(SLOWER_BY).await,
            // Drop the data. Both ends wait for it until they time out.
            Way::Cut => continue,
        }
        if to.write_all(bytes.get(..count).unwrap_or_default()).await.is_err() {
            return;
        }
    }
    let _ = to.shutdown().await;
}
