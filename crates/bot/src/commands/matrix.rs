//! `canary-bot matrix`: all paths as a grid.

use std::io::Write as _;
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_net::url::query;
use clap::{ArgMatches, Command};

use crate::args::{at, metric, network_args, switch};
use crate::error::RunError;
use crate::invocation::{UNKNOWN, chosen, print, request, room, server};
use crate::render::matrix::Grid;
use crate::render::service_check::Services;
use crate::text::escaped;

pub(super) fn command() -> Command {
    Command::new("matrix")
        .about("Show the node-to-node matrix: rows are sources and columns are targets")
        .args(network_args())
        .arg(metric())
        .arg(at())
        .arg(switch("json", "Print JSON"))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let (metric, at) = (chosen(matches, "metric").unwrap_or("total"), chosen(matches, "at"));
    if matches.get_flag("json") {
        let path = query("/api/v2/matrix", &[("metric", Some(metric)), ("at", at)]);
        let matrix: serde_json::Value = request(server.get(&path))?;
        print(|out| writeln!(out, "{}", escaped(&format!("{matrix:#}"))))?;
        return Ok(ExitCode::SUCCESS);
    }
    let (grid, services) = request(async {
        let grid = Grid::of(&server, metric, at).await?;
        let services = match at {
            Some(_) => Services::default(),
            None => {
                let verdict = server.verdict(None).await?.shape;
                Services::of(&server, &verdict).await?
            }
        };
        Ok((grid, services))
    })?;
    print(|out| write!(out, "{}{}", grid.table(room()), services.below_matrix(room())))?;
    Ok(ExitCode::from(if grid.has_no_record() { UNKNOWN } else { 0 }))
}
