//! The two entry points that only the Helm chart uses.

use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, local_bot};
use canary_daemon::cluster::hook;
use canary_daemon::log;

use crate::invocation::{FAILED, UNHEALTHY, drive, report, request};

/// The liveness probe of the chart for an API with TLS. The 0.5.0 chart spells it this way.
pub(super) const LIVENESS: [&str; 3] = ["check", "--help", "--liveness"];
/// The chart's Job. People never run it, so it isn't in the help.
pub(super) const HELM_HOOK: [&str; 1] = ["helm-hook"];

/// As `check`, but a bot with an expired certificate is alive: it would not start again.
pub(super) fn liveness() -> ExitCode {
    let server = local_bot::client(Access::Open);
    let answer = request(async {
        match server.is_alive().await {
            Err(AskError::Tls { .. } | AskError::Trust(_)) => Ok(true),
            answer => answer,
        }
    });
    ExitCode::from(if matches!(answer.inspect_err(report), Ok(true)) { 0 } else { UNHEALTHY })
}

pub(super) fn helm_hook() -> ExitCode {
    let outcome = drive(async { Ok(hook::run().await) });
    let outcome = outcome.unwrap_or_else(|error| Err(error.to_string()));
    let (Ok(text) | Err(text)) = &outcome;
    log::say(format!("canary-bot: {text}"));
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::from(FAILED) }
}
