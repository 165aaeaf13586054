//! Connects to the hosts of stopped bots, so that the monitor learns which of them are still up.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::Monitor;
use canary_core::Target;
use canary_insight::restarts::KNOCK_INTERVAL;
use canary_net::Alarm;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::diagnosis::Driver;

/// Long enough for the kernel to repeat a lost packet twice.
const KNOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Never returns.
pub(crate) async fn watch(driver: Arc<Driver>) {
    let mut alarm = Alarm::default();
    loop {
        alarm.after(KNOCK_INTERVAL).await;
        let mut knocks = JoinSet::new();
        for (run, target) in driver.read(Monitor::stopped_hosts) {
            knocks.spawn(async move { (run, is_refused(&target).await) });
        }
        for (run, is_refused) in knocks.join_all().await {
            driver.call(|monitor, _| monitor.record_knock(run, is_refused));
        }
    }
}

async fn is_refused(target: &Target) -> bool {
    let connecting = TcpStream::connect((target.host().trim_matches(['[', ']']), target.port()));
    let outcome = tokio::time::timeout(KNOCK_TIMEOUT, connecting).await;
    matches!(outcome, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}
