//! `canary-bot probe CHECK`: prints the result of a check that has run once.

use std::io::{self, Write};

use canary_core::check_path::Phase;
use canary_core::{CheckKind, Failure};
use canary_insight::format;
use canary_node::Trial;
use serde_json::json;

use crate::text::{escaped, printable};

/// Whether the check would be `ok`. As in a browser, one working address is enough.
pub(crate) fn works(trials: &[Trial]) -> bool {
    let mut first = trials.iter().filter(|trial| !trial.is_spare);
    !trials.is_empty() && first.all(|trial| state(trial) == "ok")
}

pub(crate) fn write(trial: &Trial, is_json: bool, out: &mut impl Write) -> io::Result<()> {
    let expires = trial.expires.map(canary_queries::json::time);
    let phases =
        Phase::ALL.into_iter().filter_map(|phase| Some((phase, trial.phases.time(phase)?)));
    if is_json {
        let phases =
            phases.map(|(phase, time)| (phase.as_str().to_owned(), time.as_secs_f64().into()));
        let object = json!({
            "check": trial.check.without_name(),
            "name": trial.check.name(),
            "state": state(trial),
            "failure": trial.failure.map(Failure::as_str),
            "reason": trial.reason,
            "status": trial.status,
            "address": trial.address,
            "phase_seconds": serde_json::Map::from_iter(phases),
            "failed_phase": trial.phases.failed.map(Phase::as_str),
            "certificate_expires_at": expires,
        });
        return writeln!(out, "{}", escaped(&object.to_string()));
    }
    let at = trial.address.map(|address| format!(" at {address}")).unwrap_or_default();
    let why = explanation(trial).map(|why| format!(" ({why})")).unwrap_or_default();
    let state = state(trial).replace('_', " ");
    writeln!(out, "{}", printable(&format!("{}{at}: {state}{why}", trial.check.title())))?;
    for (phase, time) in phases {
        writeln!(out, "  {:<14}{:>9}", label(phase), format::latency(time.as_secs_f64()))?;
    }
    if let Some(phase) = trial.phases.failed.filter(|phase| trial.phases.time(*phase).is_none()) {
        writeln!(out, "  {:<14}{:>9}", label(phase), "failed")?;
    }
    let expiry = trial.expires.map(|at| {
        let left = at.since(canary_net::clock::wall());
        format!("its certificate expires in {}", format::rounded_length(left))
    });
    for remark in trial.remarks.iter().chain(&expiry) {
        writeln!(out, "  {}", printable(remark))?;
    }
    Ok(())
}

fn state(trial: &Trial) -> &'static str {
    match trial.failure {
        Some(_) => "failed",
        None if trial.is_measured => "ok",
        None => "not_measured",
    }
}

fn explanation(trial: &Trial) -> Option<String> {
    let failure = trial.failure.map(|failure| match trial.check.kind() {
        CheckKind::Closed => "the port is open".to_owned(),
        _ => failure.as_str().to_owned(),
    });
    trial.reason.clone().or(trial.status.map(|status| format!("HTTP {status}"))).or(failure)
}

fn label(phase: Phase) -> &'static str {
    match phase {
        Phase::LookUp => "DNS lookup",
        Phase::Connection => "connection",
        Phase::Tls => "TLS handshake",
        Phase::Answer => "response",
    }
}
