//! `canary-bot check`: whether one bot is alive.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use clap::{ArgMatches, Command};

use crate::args::{server_args, switch};
use crate::error::RunError;
use crate::invocation::{UNHEALTHY, request, server};
use crate::text::escaped;

pub(super) fn command() -> Command {
    Command::new("check")
        .about(
            "Test whether one bot is alive (a container health check). Ignores the rest of the \
             mesh",
        )
        .args(server_args())
        .arg(switch("json", "Print JSON"))
        .after_help(
            "To list service checks, use canary-bot checks. To validate the configuration, use \
             canary-bot config check.\n\n\
             Exit codes: 0 the bot is healthy, 2 usage error, 3 it's unhealthy or not responding.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Open)?;
    // `helm test` sets it.
    let wait =
        std::env::var("CANARY_GREEN_WITHIN").ok().and_then(|seconds| seconds.parse::<u32>().ok());
    let answer = request(async {
        let Some(seconds) = wait else { return server.is_alive().await };
        let (begun, pause) = (std::time::Instant::now(), Duration::from_secs(1));
        loop {
            let answer = server.is_green().await;
            if matches!(answer, Ok(true)) || begun.elapsed() >= pause * seconds {
                return answer;
            }
            tokio::time::sleep(pause).await;
        }
    });
    let (code, said) = match answer {
        Ok(true) => (0, "ok".to_owned()),
        Ok(false) if wait.is_some() => (
            UNHEALTHY,
            "the verdict is not green; run `canary-bot status` in a pod to see why".to_owned(),
        ),
        Ok(false) => {
            (UNHEALTHY, format!("the bot at {} is hung: its main loop isn't running", server.url()))
        }
        Err(error) => (UNHEALTHY, canary_net::with_causes(&error)),
    };
    let said = match matches.get_flag("json") {
        true => escaped(&serde_json::json!({ "healthy": code == 0, "detail": said }).to_string()),
        false => said,
    };
    writeln!(io::stdout(), "{said}").map_err(RunError::Stdout)?;
    Ok(ExitCode::from(code))
}
