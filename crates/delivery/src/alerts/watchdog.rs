//! Calls the URL of an outside service that pages if the calls stop.

use std::time::Duration;

use bytes::Bytes;
use canary_core::stable_hash;
use canary_net::options::OptionSpec;
use canary_net::origin::{Origin, OriginError};
use canary_net::tls::Set;
use canary_net::{Alarm, Definition, Live, Tokens, outbound};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};

use super::delivery::reports_error;
use super::receiver::TestResult;
use crate::outbound::{FailureThrottle, Link, Post, PostError};
use crate::source::AlertSource;

/// Each look reads the rows of all bots.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The next bot waits for the result.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A dead man's switch, such as a check of Healthchecks.io.
#[derive(Clone, Debug)]
pub struct Watchdog {
    /// Its text omits the path, which is a secret.
    pub url: Origin,
    /// The settings for `https`.
    pub tls: Live<Set>,
}

impl Watchdog {
    /// The options of its URL.
    pub const OPTIONS: &[OptionSpec] = &[outbound::TOKEN_FILE];

    /// The watchdog at this URL.
    ///
    /// # Errors
    ///
    /// If the address is no URL of an HTTP server.
    pub fn new(definition: &Definition) -> Result<Self, OriginError> {
        Ok(Self { url: Origin::new(definition)?.with_secret_path(), tls: Live::default() })
    }

    /// Verifies the options, and returns warnings.
    ///
    /// # Errors
    ///
    /// If the token file cannot be read.
    pub fn review(&self) -> Result<Vec<String>, String> {
        outbound::token(&self.url)?;
        outbound::review(&self.url, Self::OPTIONS)
    }

    /// Identifies the URL without showing it.
    pub fn digest(&self) -> u32 {
        stable_hash(self.url.authority().bytes().chain(self.url.path().bytes())) as u32
    }

    /// Whether both get the same calls with the same secret. This may block.
    pub fn has_destination_of(&self, other: &Self) -> bool {
        let [own, theirs] = [self, other]
            .map(|of| outbound::token(&of.url).ok().flatten().map(|token| token.account()));
        self.digest() == other.digest() && own == theirs
    }

    /// Makes one call.
    pub async fn test(&self, version: &str) -> TestResult {
        let result = self.call(version, &mut Link::default()).await;
        let result = result.map(|status| vec![status.to_string()]).map_err(|problem| problem.why);
        TestResult { receiver: self.url.to_string(), result }
    }

    /// Makes this bot's share of the calls. Never returns.
    pub(super) async fn call_in_turn(&self, source: &dyn AlertSource, version: &str) {
        let mut link = Link::default();
        let mut alarm = Alarm::default();
        let mut throttle = FailureThrottle::default();
        // This bot may have to take over while DNS fails.
        link.prepare(&self.url).await;
        loop {
            if source.is_watchdog_due(self.digest().into()) {
                let problem = self.call(version, &mut link).await.err();
                link.close();
                source.record_watchdog_call(problem.as_ref().map(PostError::failure));
                if let Some(PostError { why, .. }) = problem {
                    tracing::warn!(
                        watchdog = %self.url, why,
                        "the watchdog call failed; this bot and others will retry"
                    );
                }
            } else if let Some(node) = source.watchdog_state().stopped_by
                && throttle.allows("stopped").is_some()
            {
                tracing::warn!(
                    %node,
                    "not calling the watchdog, because a critical alert is overdue; run \
                     `canary-bot alert list`"
                );
            }
            alarm.tick(POLL_INTERVAL).await;
        }
    }

    /// All three known services accept `GET`, and Uptime Kuma 1 nothing else.
    async fn call(&self, version: &str, link: &mut Link) -> Result<StatusCode, PostError> {
        let token =
            link.read_token(&self.url).await.map_err(|why| PostError::later("token", why))?;
        let request = Post {
            method: Method::GET,
            receiver: &self.url,
            credentials: &Tokens::new(token),
            other_token: None,
            tls: &self.tls,
            version,
            // A proxy must not answer from its cache.
            headers: HeaderMap::from_iter([(
                header::CACHE_CONTROL,
                HeaderValue::from_static("no-cache"),
            )]),
            body: Bytes::new(),
            timeout: TIMEOUT,
            is_temporary: &|_| true,
            is_for_all: false,
        };
        let answer = request.send(link).await?;
        // Healthchecks.io answers so, with status 200, about a check that it does not know.
        if reports_error(&answer.body) || answer.body.starts_with(b"OK (not found)") {
            return Err(PostError::in_body(&request, &answer));
        }
        Ok(answer.status)
    }
}
