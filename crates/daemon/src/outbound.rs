//! What checks, receivers of alerts and the watchdog need from a bot's secret files.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use canary_config::merge::Merged;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, Destinations};
use canary_net::origin::Origin;
use canary_net::tls::{Materials, Set, TlsError};
use canary_net::{Live, Tokens};
use canary_node::{CheckSetting, TlsUse};

pub struct Outbound {
    /// The credentials in `--alert-token-file`.
    pub credentials: Live<Tokens>,
    /// Any of the servers may be public, so the system's CAs always count. They take memory, and
    /// are only loaded once something needs them.
    pub trust: Live<Set>,
    pub(crate) materials: Materials,
    pub(crate) is_trust_unused: Arc<AtomicBool>,
}

impl Outbound {
    /// The receivers and the watchdog, ready to connect. Also loads the CAs for the checks, and
    /// adds a problem if that fails. This blocks.
    pub fn destinations(&self, merged: &mut Merged) -> Destinations {
        let watchdog = merged.watchdog.iter().map(|watchdog| &watchdog.url);
        let mut urls = merged.receivers.iter().map(AlertReceiver::url).chain(watchdog);
        let tls = merged.checks.iter().map(CheckSetting::tls).max();
        let needs_tls = urls.any(Origin::is_secure) || tls == Some(TlsUse::Always);
        // A host without CAs can still check plain URLs, as long as they don't redirect to HTTPS.
        let may_use_tls = needs_tls || tls.is_some_and(|tls| tls != TlsUse::Never);
        if may_use_tls
            && let Err(why) = self.load_trust()
            && needs_tls
        {
            merged.problems.push(format!("cannot load the CAs for HTTPS: {why}"));
        }
        let set = &self.trust;
        let receivers =
            merged.receivers.iter().map(|receiver| receiver.clone().trusting(set.clone()));
        Destinations {
            receivers: receivers.reduce(AlertReceiver::and),
            watchdog: merged.watchdog.clone().map(|of| Watchdog { tls: set.clone(), ..of }),
            windows: merged.windows.clone(),
        }
    }

    fn load_trust(&self) -> Result<(), TlsError> {
        if self.is_trust_unused.load(Relaxed) {
            self.trust.swap(self.materials.load_with_system()?);
            self.is_trust_unused.store(false, Relaxed);
        }
        Ok(())
    }
}
