//! Warns before certificates expire, and reports those that have expired.

use std::time::{Duration, SystemTime};

use canary_insight::expiry;
use canary_insight::format::rounded_length;
use canary_net::tls::{Facts, Set};
use tracing::{error, warn};

/// How often a report is repeated, before the expiry and after it.
const EXPIRY_REPEAT: (Duration, Duration) =
    (Duration::from_secs(24 * 3600), Duration::from_secs(3600));

/// The bot reads its files again, but systemd passes copies of them to a service that starts.
const RENEW: &str =
    "renew it; the bot reloads the file automatically, but a systemd service needs a restart";

/// Warnings about certificates that are in use.
pub(crate) fn warnings(set: &Set) -> Vec<String> {
    let left_out = set.left_out.iter().map(|why| format!("skipping a certificate: {why}"));
    left_out.chain(ending(set, SystemTime::now())).collect()
}

/// Certificates that expire soon.
fn ending(set: &Set, now: SystemTime) -> Vec<String> {
    let soon =
        set.own.iter().chain(&set.authorities).filter_map(|facts| Some((facts, left(facts, now)?)));
    soon.map(|(facts, left)| {
        format!(
            "the certificate for {} expires on {}, in {}",
            facts.subject,
            facts.dates.1,
            rounded_length(left)
        )
    })
    .collect()
}

/// How long a certificate is still valid; `None` if it does not expire soon.
fn left(facts: &Facts, now: SystemTime) -> Option<Duration> {
    facts
        .not_after
        .duration_since(now)
        .ok()
        .filter(|left| *left < expiry::warning(Some(facts.lifetime())))
}

/// When the expiry of a certificate was last reported.
#[derive(Debug, Default)]
pub struct Expiry(Option<SystemTime>);

impl Expiry {
    pub fn report(&mut self, set: &Set, now: SystemTime) {
        let Some(ends) = set.own.iter().chain(&set.authorities).map(|facts| facts.not_after).min()
        else {
            return;
        };
        let over = now >= ends;
        let pause = if over { EXPIRY_REPEAT.1 } else { EXPIRY_REPEAT.0 };
        let said_lately = self
            .0
            .is_some_and(|at| now >= at && now.duration_since(at).is_ok_and(|since| since < pause));
        // Report an expired certificate at once, even if there was a warning shortly before.
        let news = over && self.0.is_some_and(|at| at < ends);
        if (said_lately && !news) || !over && ending(set, now).is_empty() {
            return;
        }
        self.0 = Some(now);
        for warning in ending(set, now) {
            warn!("{warning}; {RENEW}");
        }
        for facts in set.own.iter().filter(|facts| now >= facts.not_after) {
            let (subject, date) = (&facts.subject, &facts.dates.1);
            error!(
                subject,
                date,
                "this bot's certificate has expired, so all probes and requests over TLS will \
                 fail; {RENEW}"
            );
        }
        for facts in set.authorities.iter().filter(|facts| now >= facts.not_after) {
            error!(
                subject = facts.subject,
                date = facts.dates.1,
                "a CA has expired, so the certificates it signed are rejected; renew the CA and \
                 those certificates"
            );
        }
    }
}
