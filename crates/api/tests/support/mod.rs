//! Serves a mesh of simulated rows on a real API port.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    missing_debug_implementations,
    missing_docs
)]

#[path = "../../../insight/tests/support/mod.rs"]
pub mod lab;
#[path = "../../../bot/tests/support/pace.rs"]
pub mod pace;
#[path = "../../../bot/tests/support/skip.rs"]
pub mod skip;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_api::{Config, Content, DetailFuture, Removing, Source, Transport};
use canary_core::{MemberView, NodeName, NotRemoved, Snapshot};
use canary_delivery::AlertSource;
use canary_insight::Assessment;
use canary_net::{Guard, Live, Token, Tokens};
use canary_queries::{HistorySource, MeshSource};
use tokio_util::sync::CancellationToken;

pub const TOKEN: &str = "a-token-for-looking";

/// A mesh whose state the test changes.
pub struct Shown(pub Mutex<(Arc<Snapshot>, Arc<Assessment>)>);

impl MeshSource for Shown {
    fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.0.lock().unwrap().0)
    }

    fn report(&self) -> Arc<Assessment> {
        Arc::clone(&self.0.lock().unwrap().1)
    }
}

impl HistorySource for Shown {}

impl AlertSource for Shown {}

impl Source for Shown {
    fn snapshot_age(&self) -> Duration {
        Duration::ZERO
    }

    fn transport(&self) -> Transport {
        Transport::default()
    }

    fn remove(&self, _name: NodeName, _by: String) -> Removing {
        Box::pin(async { Err(NotRemoved::Busy) })
    }

    fn describe(&self, _source: MemberView, _target: NodeName) -> DetailFuture {
        Box::pin(async { Err("nobody runs there".to_owned()) })
    }
}

/// Serves a mesh on a separate thread, as a bot does.
pub fn serve(shown: Arc<Shown>) -> SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    listener.set_nonblocking(true).unwrap();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async move {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            let guard = Guard {
                tokens: Live::new(Tokens::new([Token::new(TOKEN).unwrap()])),
                ..Guard::default()
            };
            let config = Config::new(guard, Content::default(), "0");
            canary_api::serve(listener, config, shown, CancellationToken::new()).await;
        });
    });
    address
}
