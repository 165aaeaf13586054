//! Sends test alerts, from a command or from the running bot.

use std::time::Duration;

use canary_alerts::{MessageKind, Notification};
use canary_core::{MeshName, NodeName};
use canary_insight::format::list_up_to;
use http::StatusCode;

use super::message::{self, Reporter};
use super::receiver::{AlertProtocol, AlertReceiver, TestResult, receiver_name};
use super::receivers::Receivers;
use crate::outbound::{Accepted, Link, PostError};
use crate::source::AlertSource;

/// The longest time for the test of one receiver. It leaves a slow one the time for an answer.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(100);
/// Chat tools accept about one message a second. They may ask for a longer pause, up to this one.
const PAUSES: (Duration, Duration) = (Duration::from_millis(1100), Duration::from_secs(10));
/// How often a message is repeated if the receiver asks for a pause.
const REPEATS_MAX: usize = 3;

impl AlertReceiver {
    /// Sends a test alert and its end to this one receiver in the name of a node, and returns what it
    /// answered to each message. The alert of an Alertmanager ends by itself after some minutes:
    /// if it ended at once, no person would be notified.
    ///
    /// # Errors
    ///
    /// If the receiver does not accept a message. The text says why.
    pub async fn test(
        &self,
        mesh: &MeshName,
        node: &NodeName,
        version: &str,
    ) -> Result<Vec<String>, String> {
        describe(self.send_tests(mesh, node, version).await)
    }

    /// Whether this is its name, or else its URL as lists show it.
    #[doc(hidden)]
    pub fn is_called(&self, text: &str) -> bool {
        receiver_name(self).is_some_and(|name| name == text) || self.url.to_string() == text
    }

    /// The error about a name that none of these receivers has.
    #[doc(hidden)]
    pub fn verify_name(receivers: Option<&Self>, name: &str) -> Result<(), String> {
        let all = Vec::from_iter(receivers.into_iter().flat_map(Self::all));
        if all.iter().any(|receiver| receiver.is_called(name)) {
            return Ok(());
        }
        let names = all.iter().map(|of| receiver_name(of).unwrap_or_else(|| of.url.to_string()));
        let names = if all.is_empty() { "none".to_owned() } else { list_up_to(all.len(), names) };
        Err(format!("no receiver has that name; this bot has {names}"))
    }

    async fn send_tests(
        &self,
        mesh: &MeshName,
        node: &NodeName,
        version: &str,
    ) -> Result<Vec<Accepted>, PostError> {
        let is_alertmanager = self.protocol == AlertProtocol::Alertmanager;
        let kinds = [MessageKind::Opened, MessageKind::Ended];
        let from = Reporter::new(mesh, node, self.page());
        let (mut answers, mut link) = (Vec::new(), Link::default());
        for kind in kinds.into_iter().take(if is_alertmanager { 1 } else { 2 }) {
            let message = message::test(kind, node, canary_net::clock::wall());
            let answer = self.send_patiently(&message, &from, version, &mut link).await;
            let answer = answer.map_err(|mut problem| {
                if is_alertmanager && problem.status == Some(StatusCode::NOT_FOUND) {
                    problem.why += "; if this isn't an Alertmanager, include the path in the URL";
                }
                problem
            })?;
            answers.push(answer);
        }
        Ok(answers)
    }

    /// Repeats a message that exceeds the rate limit of the receiver, as real alerts do.
    async fn send_patiently(
        &self,
        message: &Notification,
        from: &Reporter<'_>,
        version: &str,
        link: &mut Link,
    ) -> Result<Accepted, PostError> {
        for _ in 0..REPEATS_MAX {
            link.close();
            match self.send(message, from, version, link).await {
                Err(problem) if problem.status == Some(StatusCode::TOO_MANY_REQUESTS) => {
                    let asked = problem.wait.unwrap_or_default();
                    tokio::time::sleep(asked.clamp(PAUSES.0, PAUSES.1)).await;
                }
                answer => return answer,
            }
        }
        self.send(message, from, version, link).await
    }
}

impl Receivers {
    /// Tests all of them, or those with this name. The results have the order of the settings.
    pub async fn test(
        &self,
        name: Option<&str>,
        source: &dyn AlertSource,
        version: &str,
    ) -> Vec<TestResult> {
        let mut all = Vec::from_iter(self.numbered());
        all.retain(|(_, known)| known.place.is_some());
        all.retain(|(_, known)| name.is_none_or(|name| known.receiver.is_called(name)));
        all.sort_by_key(|(_, known)| known.place);
        let tests =
            all.iter().map(|(number, known)| test_one(source, version, &known.receiver, *number));
        futures_util::future::join_all(tests).await
    }
}

/// The result counts as the latest delivery to that receiver.
async fn test_one(
    source: &dyn AlertSource,
    version: &str,
    receiver: &AlertReceiver,
    number: usize,
) -> TestResult {
    let me = source.snapshot().me.clone();
    let sending = receiver.send_tests(&me.mesh, &me.name, version);
    let result = tokio::time::timeout(TEST_TIMEOUT, sending).await;
    let result = result.unwrap_or_else(|_| Err(PostError::late(TEST_TIMEOUT)));
    let failure = match &result {
        Ok(answers) => answers.iter().find_map(|answer| answer.rest).map(|rest| rest.failure),
        Err(problem) => Some(problem.failure()),
    };
    source.record_alert_test(number, failure);
    TestResult::of(receiver, describe(result))
}

fn describe(result: Result<Vec<Accepted>, PostError>) -> Result<Vec<String>, String> {
    let mut texts = Vec::new();
    for Accepted { mut response, missed, .. } in result.map_err(|problem| problem.why)? {
        response.extend(missed.iter().map(|why| format!(", but {why}")));
        texts.push(response);
    }
    Ok(texts)
}
