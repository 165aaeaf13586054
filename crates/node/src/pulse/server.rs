//! Answers the connections that the pulses of other bots open.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use canary_core::Snapshot;
use canary_net::token::Verdict;
use canary_net::{Guard, Taken, Takeover};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use super::kernel;
use super::wire::{BEAT, Hello, PREFACE, Use, Welcome};
use crate::impostor::Impostor;

/// The most connections for beats and bursts, and the most silent ones. A bot usually has three and
/// eight. The only bot of a zone is chosen by eight others.
const CONNECTIONS_MAX: usize = 64;
/// The kernel acknowledges beats by itself. It wakes the bot only if so many bytes wait.
const UNREAD_BYTES: usize = 64 * BEAT.len();
/// A client that sends nothing for so long is gone. It gives up a connection much earlier.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

struct Server {
    guard: Guard,
    snapshot: watch::Receiver<Arc<Snapshot>>,
    active: Semaphore,
    silent: Semaphore,
}

/// The part of the mesh port that serves the pulse. It counts the connections that it `refused`.
pub(crate) fn takeover(
    guard: Guard,
    snapshot: watch::Receiver<Arc<Snapshot>>,
    refused: Arc<AtomicU64>,
) -> (&'static [u8], Takeover) {
    let [active, silent] = [CONNECTIONS_MAX; 2].map(Semaphore::new);
    let server = Arc::new(Server { guard, snapshot, active, silent });
    let takeover: Takeover = Arc::new(move |taken| {
        let (server, refused) = (Arc::clone(&server), Arc::clone(&refused));
        Box::pin(async move {
            if server.admit(taken).await.is_none() {
                refused.fetch_add(1, Ordering::Relaxed);
            }
        })
    });
    (PREFACE, takeover)
}

impl Server {
    /// Serves a member of the mesh. `None` if the client is refused.
    async fn admit(&self, mut taken: Taken) -> Option<()> {
        let request = std::mem::take(&mut taken.request);
        let hello = Hello::read(&request)?;
        (self.has_token(&hello, &taken) && self.is_member(&hello, &taken)).then_some(())?;
        let room =
            if matches!(hello.wanted, Use::Silence(_)) { &self.silent } else { &self.active };
        let _permit = room.try_acquire().ok()?;
        // Only the client draws conclusions from the end of a connection.
        let _ = self.serve(&hello, taken).await;
        Some(())
    }

    fn has_token(&self, hello: &Hello<'_>, taken: &Taken) -> bool {
        let (tokens, token) = (self.guard.tokens.get(), http::HeaderValue::from_bytes(hello.token));
        taken.is_token_proven
            || tokens.is_empty()
            || tokens.judge(token.ok().as_ref()) == Verdict::Valid
    }

    fn is_member(&self, hello: &Hello<'_>, taken: &Taken) -> bool {
        let snapshot = self.snapshot.borrow();
        // A Service may lead a bot to itself.
        let mut all = snapshot.members.iter().map(|member| &member.record).chain([&snapshot.me]);
        all.find(|record| record.instance == hello.from).is_some_and(|record| {
            taken.names.as_ref().is_none_or(|names| Impostor::unless(names, record).is_ok())
        })
    }

    async fn serve(&self, hello: &Hello<'_>, mut taken: Taken) -> io::Result<()> {
        let instance = self.snapshot.borrow().me.instance;
        let welcome = Welcome { instance, port: taken.peer.port() };
        send(&mut taken, &welcome.write()).await?;
        match hello.wanted {
            Use::Beats => {
                kernel::wake_for(taken.socket(), UNREAD_BYTES);
                let mut beats = [0; 2 * UNREAD_BYTES];
                while timeout(READ_TIMEOUT, taken.stream().read(&mut beats)).await?? > 0
                    && self.has_token(hello, &taken)
                {}
            }
            Use::Burst(bytes) => {
                timeout(READ_TIMEOUT, taken.stream().read_exact(&mut vec![0; bytes.into()]))
                    .await??;
                let waited =
                    u32::try_from(taken.arrival().elapsed().as_micros()).unwrap_or(u32::MAX);
                send(&mut taken, &waited.to_be_bytes()).await?;
                // The client reads the state of its socket, and closes first.
                timeout(READ_TIMEOUT, taken.stream().read_u8()).await??;
            }
            Use::Silence(silence) => {
                if timeout(silence, taken.stream().read_u8()).await.is_err() {
                    send(&mut taken, &[0]).await?;
                }
            }
        }
        Ok(())
    }
}

async fn send(taken: &mut Taken, bytes: &[u8]) -> io::Result<()> {
    taken.stream().write_all(bytes).await?;
    taken.stream().flush().await
}
