//! `status --wait` and `status --nodes`: asks a bot until the mesh passes the acceptance test.

use std::io::Write as _;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use canary_client::AskError;
use canary_client::local_bot::Access;
use clap::ArgMatches;
use serde_json::json;

use super::acceptance::{details, missing};
use crate::error::RunError;
use crate::invocation::{NOT_ACCEPTED, print, request, room, server};
use crate::render::short_names::folded;
use crate::render::status::Status;
use crate::text::{escaped, printable};

/// A bot makes a new verdict about this often.
const INTERVAL: Duration = Duration::from_secs(1);
/// A bot that is still alone has no pair that could fail, so it must not pass by default.
const NODES_DEFAULT: u32 = 2;

pub(crate) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let (status, missing) = request(wait(matches))?;
    let passed = missing.is_empty();
    if matches.get_flag("json") {
        let mut json = status.into_json();
        json["acceptance"] = json!({ "passed": passed, "missing": missing });
        print(|out| writeln!(out, "{}", escaped(&format!("{json:#}"))))?;
    } else {
        let result = if passed { "passed" } else { "failed" };
        let mut text = format!("\nThe acceptance test {result}.\n");
        for line in &missing {
            text += &format!("missing    {}\n", printable(line));
        }
        print(|out| {
            status.write(room(), out)?;
            out.write_all(folded(&text, room()).as_bytes())
        })?;
    }
    Ok(ExitCode::from(if passed { 0 } else { NOT_ACCEPTED }))
}

/// Returns the last state of the mesh, and what it lacks.
async fn wait(matches: &ArgMatches) -> Result<(Status, Vec<String>), AskError> {
    let timeout: Duration = matches.get_one("wait").copied().unwrap_or_default();
    let nodes_min = matches.get_one("nodes").copied().unwrap_or(NODES_DEFAULT) as usize;
    let begun = Instant::now();
    loop {
        // The address and the token of a bot on this host may be known only once it runs.
        let server = server(matches, Access::Read)?;
        let answer = Status::of(&server, None).await;
        let left = timeout.saturating_sub(begun.elapsed());
        match answer {
            Ok(status) => {
                let mut missing = missing(&status, nodes_min);
                if missing.is_empty() {
                    return Ok((status, missing));
                }
                if left.is_zero() {
                    missing.extend(details(&server).await);
                    return Ok((status, missing));
                }
            }
            Err(error) if left.is_zero() || !may_pass(&error) => return Err(error),
            Err(_) => {}
        }
        tokio::time::sleep(left.min(INTERVAL)).await;
    }
}

/// Whether a request fails in this way while a bot starts or restarts.
fn may_pass(error: &AskError) -> bool {
    match error {
        AskError::Connect { .. }
        | AskError::Nowhere { .. }
        | AskError::Late { .. }
        | AskError::Broken { .. } => true,
        // Other errors of TLS are about certificates.
        AskError::Tls { why, .. } => why.kind() != std::io::ErrorKind::InvalidData,
        AskError::Status { status, .. } => status.is_server_error(),
        _ => false,
    }
}
