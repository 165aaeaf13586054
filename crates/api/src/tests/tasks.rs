//! Tests of the tasks that run beside the API port.

use canary_net::Definition;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::*;

/// A bot with a bug in its alerts.
struct BrokenAlerts(Arc<Mesh>);

impl MeshSource for BrokenAlerts {
    fn snapshot(&self) -> Arc<Snapshot> {
        self.0.snapshot()
    }

    fn report(&self) -> Arc<Assessment> {
        self.0.report()
    }
}

impl HistorySource for BrokenAlerts {}

impl AlertSource for BrokenAlerts {
    fn next_alert_request(&self, _receiver: usize) -> Option<canary_alerts::Request> {
        panic!("a bug in the alerts");
    }
}

impl Source for BrokenAlerts {
    fn snapshot_age(&self) -> Duration {
        self.0.snapshot_age()
    }

    fn transport(&self) -> Transport {
        self.0.transport()
    }

    fn remove(&self, name: NodeName, by: String) -> crate::Removing {
        self.0.remove(name, by)
    }

    fn describe(&self, source: MemberView, target: NodeName) -> DetailFuture {
        self.0.describe(source, target)
    }
}

#[tokio::test]
async fn the_api_ends_if_the_sender_of_alerts_fails() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/alerts", listener.local_addr().unwrap());
    let alerts =
        Some(canary_delivery::alerts::AlertReceiver::new(&Definition::parse(&url)).unwrap());
    let config = Config::new(Guard::default(), Content { alerts, ..Content::default() }, "1.2.3");
    let source = Arc::new(BrokenAlerts(Mesh::new(snapshot(0, REFUSED))));

    let serving = tokio::spawn(crate::serve(listener, config, source, CancellationToken::new()));

    let ended = tokio::time::timeout(Duration::from_secs(20), serving).await;
    let failure = ended.expect("the API must not go on without its alerts").unwrap_err();
    assert_eq!(failure.into_panic().downcast_ref(), Some(&"a bug in the alerts"));
}
