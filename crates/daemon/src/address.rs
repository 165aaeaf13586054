//! Follows the address of this host.

use std::net::IpAddr;
use std::time::Duration;

use canary_config::{Join, Settings, own_address};
use canary_core::Snapshot;
use canary_net::{Alarm, LogThrottle};
use canary_node::{Reader, Seed};
use tracing::error;

/// How often the address of this host is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// For a bot without targets, so many of its former peers stand for them.
const FORMER_PEERS_MAX: usize = 4;

/// Waits until the bot should move to another address, if the operator configured none. If a
/// configured address no longer exists, logs an error. This blocks its thread.
///
/// A bot that its peers accept at its address stays there, because they may not reach the new one.
pub(crate) async fn changed(settings: Settings, reader: Reader) -> IpAddr {
    let Settings { derived, seeds, .. } = &settings;
    let follows = (derived.listen || derived.join) && !own_address::any_on_loopback(seeds);
    let announced = match &settings.join {
        Join::Host(host) if derived.join => host.parse().ok(),
        Join::Host(_) | Join::Target(_) => None,
    };
    let current = announced.unwrap_or(settings.listen.ip());
    // A bot that has not resolved its targets uses the default route. Another route that exists
    // from the start is then no change.
    let has_skipped_names = !derived.are_searched && own_address::numeric(seeds).next().is_none();
    let unused = (follows && has_skipped_names).then(|| own_address::towards_targets(seeds));
    let (gone, unusable) = (LogThrottle::new(), LogThrottle::new());
    let mut alarm = Alarm::default();
    loop {
        alarm.after(CHECK_INTERVAL).await;
        let is_gone = !own_address::is_here(current);
        if !follows {
            if is_gone && let Some(left_out) = gone.allows() {
                error!(
                    address = %current,
                    left_out,
                    "this host no longer has the bot's configured address; other nodes cannot \
                     reach it there"
                );
            }
            continue;
        }
        let is_lost = is_gone || current.is_loopback() || own_address::is_passing(current);
        let snapshot = reader.snapshot();
        let is_alone = !is_accepted(&snapshot);
        let found = if is_lost || seeds.is_empty() && snapshot.nodes().next().is_none() {
            Some(fresh(&settings))
        } else if is_alone && seeds.is_empty() {
            let former = snapshot.nodes().map(|node| Seed::Fixed(node.record.target.clone()));
            own_address::towards_targets(&Vec::from_iter(former.take(FORMER_PEERS_MAX)))
        } else if is_alone {
            own_address::towards_targets(seeds).filter(|found| Some(*found) != unused.flatten())
        } else {
            None
        };
        let Some(found) = found.filter(|found| *found != current && !found.is_loopback()) else {
            continue;
        };
        let moved = settings.clone().moved_to(found);
        let Err(error) = moved.certificate_loader()(&moved.tls) else { return found };
        if let Some(left_out) = unusable.allows() {
            error!(
                address = %found,
                %error,
                left_out,
                "this host has a new address, but the bot cannot use it"
            );
        }
    }
}

/// Whether peers send their rows to this bot, and no target refuses it. A peer that only answers
/// its probes may be unable to connect to it.
fn is_accepted(snapshot: &Snapshot) -> bool {
    let is_refused = snapshot.join_failures.iter().any(|join| join.failure.is_none());
    !is_refused && snapshot.present().any(|peer| peer.row.is_some())
}

/// The address that the bot would take at its next start. If that is on loopback, the names of its
/// targets may show another one.
fn fresh(Settings { derived, seeds, .. }: &Settings) -> IpAddr {
    if derived.are_searched {
        return own_address::searched(seeds);
    }
    match own_address::address(seeds) {
        found if found.is_loopback() => own_address::towards_targets(seeds).unwrap_or(found),
        found => found,
    }
}
