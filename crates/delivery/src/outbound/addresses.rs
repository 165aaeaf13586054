//! Keeps the addresses of a server current, without making requests wait for slow DNS.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use canary_net::connect::ADDRESSES_MAX;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// How long a request waits for DNS if earlier addresses are known.
const LOOKUP_PATIENCE: Duration = Duration::from_secs(1);

type Lookup = io::Result<Vec<SocketAddr>>;

#[derive(Default)]
pub(super) struct ServerAddresses {
    known: Vec<SocketAddr>,
    /// A lookup that outlasted the patience of its request. A later request takes its answer.
    running: Option<JoinHandle<Lookup>>,
}

impl ServerAddresses {
    pub(super) fn known(&self) -> &[SocketAddr] {
        &self.known
    }

    /// Returns the newest addresses. It fails only if no lookup has ever worked.
    pub(super) async fn refresh(
        &mut self,
        look_up: impl FnOnce() -> Lookup + Send + 'static,
    ) -> Lookup {
        if let Some(finished) = self.running.take_if(|lookup| lookup.is_finished())
            && let Ok(Ok(found)) = finished.await
        {
            self.replace(found);
        }
        let patience = if self.known.is_empty() { Duration::MAX } else { LOOKUP_PATIENCE };
        let running = self.running.get_or_insert_with(|| tokio::task::spawn_blocking(look_up));
        if let Ok(joined) = timeout(patience, running).await {
            self.running = None;
            match joined.unwrap_or_else(|error| Err(error.into())) {
                Ok(found) => self.replace(found),
                Err(error) if self.known.is_empty() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(self.known.clone())
    }

    fn replace(&mut self, mut found: Vec<SocketAddr>) {
        found.truncate(ADDRESSES_MAX);
        self.known = found;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::mpsc;

    use super::*;

    fn at(port: u16) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, 1], port))]
    }

    fn fail() -> Lookup {
        Err(io::ErrorKind::TimedOut.into())
    }

    #[tokio::test]
    async fn the_answer_of_a_slow_lookup_serves_the_next_request() {
        let mut addresses = ServerAddresses::default();
        assert!(addresses.refresh(fail).await.is_err());
        assert_eq!(addresses.refresh(|| Ok(at(1))).await.unwrap(), at(1));

        let (answer, slow) = mpsc::channel();
        assert_eq!(addresses.refresh(move || Ok(slow.recv().unwrap())).await.unwrap(), at(1));
        answer.send(at(2)).unwrap();
        assert_eq!(addresses.refresh(fail).await.unwrap(), at(2));
        assert_eq!(addresses.refresh(fail).await.unwrap(), at(2));
    }
}
