//! `canary-bot forget`: removes dead or stopped nodes from the mesh.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_client::local_bot::Access;
use clap::{Arg, ArgMatches, Command};

use crate::args::server_args;
use crate::error::RunError;
use crate::invocation::{author, drive, server, visible_name};
use crate::lookup;

pub(super) fn command() -> Command {
    Command::new("forget")
        .about("Remove dead or stopped nodes from the mesh, which resolves their incident")
        .arg(Arg::new("node").required(true).value_name("NODE").help("Node to remove"))
        .arg(Arg::new("more").num_args(1..).value_name("MORE").help("More nodes to remove"))
        .arg(Arg::new("by").long("by").value_name("WHO").help(
            "Who is removing the node, as shown in every node's events [default: USER at HOST]",
        ))
        .args(server_args())
        .after_help(
            "Requires a token from the bot's --operator-token-file. If the node's bot starts \
             again, the node rejoins the mesh.\n\
             Exit codes: 0 the nodes were removed, 1 one wasn't removed, 2 usage error.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Operate)?;
    let by = author(matches);
    // An operator token may be valid for removing nodes, but not for listing them.
    let known = drive(async { Ok(lookup::node_names(&server).await.unwrap_or_default()) })?;
    let all = ["node", "more"].into_iter().filter_map(|name| matches.get_many::<String>(name));
    for given in all.flatten() {
        let given = visible_name(given);
        let node = lookup::meant(&known, given.clone()).unwrap_or(given);
        drive(async { Ok(server.remove(&node, &by).await?) })?;
        writeln!(
            io::stdout(),
            "Removed {node}. Its incident will be resolved on every node within seconds."
        )
        .map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}
