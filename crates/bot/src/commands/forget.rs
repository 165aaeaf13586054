//! `canary-bot forget`: removes a dead node from the mesh.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_client::local_bot::Access;
use clap::{Arg, ArgMatches, Command};

use crate::args::server_args;
use crate::error::RunError;
use crate::invocation::{author, drive, node_name, server};
use crate::lookup;

pub(super) fn command() -> Command {
    Command::new("forget")
        .about("Remove a dead node from the mesh, which resolves its incident")
        .arg(Arg::new("node").required(true).value_name("NODE").help("Node to remove"))
        .arg(Arg::new("by").long("by").value_name("WHO").help(
            "Who is removing the node, as shown in every node's events [default: USER at HOST]",
        ))
        .args(server_args())
        .after_help(
            "Requires a token from the bot's --operator-token-file. If the node's bot starts \
             again, the node rejoins the mesh.\n\
             Exit codes: 0 the node was removed, 1 it wasn't removed, 2 usage error.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Operate)?;
    let node = node_name(matches, "node").unwrap_or_default();
    let by = author(matches);
    let node = drive(async {
        // An operator token may be valid for removing nodes, but not for listing them.
        let nodes = lookup::node_names(&server).await.unwrap_or_default();
        let node = lookup::meant(&nodes, node.clone()).unwrap_or(node);
        server.remove(&node, &by).await?;
        Ok(node)
    })?;
    writeln!(
        io::stdout(),
        "Removed {node}. Its incident will be resolved on every node within seconds."
    )
    .map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}
