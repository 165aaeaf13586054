//! `canary-bot config apply`: gives the whole mesh a new mesh file.

mod proposal;

use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use canary_config::sources::SettingError;
use canary_config::{Variables, mesh_file, time};
use canary_daemon::log;
use canary_queries::json::RevisionChanges;
use clap::{Arg, ArgAction, ArgMatches, Command};

use self::proposal::Proposal;
use crate::admin_key;
use crate::args::{option, server_args, switch};
use crate::error::RunError;
use crate::invocation::{FAILED, NOT_ACCEPTED, author, chosen, print, refuse, request, server};
use crate::text::{printable, shell_quoted};

/// A bot validates the whole file before it responds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// The author appears in every bot's events.
const AUTHOR_CHARS_MAX: usize = 80;
/// Nobody checks a longer list of flags before pasting it.
const CONFIRMATIONS_NAMED_MAX: usize = 20;

pub(super) fn command() -> Command {
    let key = format!(
        "File with the administrator's key [default: the key in the {} variable, or else {}]",
        admin_key::VARIABLE,
        admin_key::PATH
    );
    let timeout = "How long to wait for all live nodes [default: 1m, and longer in a large mesh]";
    let by = "Who is making this change, as shown on every node [default: USER at HOST]";
    let confirm = "Don't ask about this receiver, check or filter value. You can repeat this flag";
    Command::new("apply")
        .about("Set the checks, receivers and reachability rules of the whole mesh from one file")
        .arg(
            Arg::new("file")
                .required(true)
                .value_name("FILE")
                .help("The mesh file, such as mesh.toml"),
        )
        .arg(switch("dry-run", "Only show what would change"))
        .arg(option("confirm", "NAME", confirm).action(ArgAction::Append))
        .arg(switch("yes", "Confirm everything, including what a stale file removes"))
        .arg(option("key-file", "PATH", key))
        .arg(option("timeout", "TIME", timeout).value_parser(time))
        .arg(option("by", "WHO", by))
        .args(server_args())
        .after_help(
            "Fills in ${VARIABLES} and reads the secret files on this machine, shows what changes, \
             and waits until every live node runs the result. No bot restarts, and nodes that are \
             down catch up later. The file replaces the previous one as a whole, so the command \
             asks first if the mesh would hear less, for example without a receiver.\n\n\
             Examples:\n  \
             sudo canary-bot config apply mesh.toml\n  \
             canary-bot config apply mesh.toml --key-file admin-key --server \
             https://owl:8080 \\\n    --token-file api-token --ca-cert-path api-ca.pem\n\n\
             Exit codes: 0 all live nodes run the file, 1 it wasn't applied or stored, or the \
             request to the bot failed, 2 usage error or invalid file, 6 some live nodes don't run it yet.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let path = chosen(matches, "file").unwrap_or_default();
    let file =
        match mesh_file::read(path.as_ref(), Variables::new(&|name| std::env::var(name).ok())) {
            Ok(file) => file,
            Err(problems) => return Ok(refuse(&problems)),
        };
    let key = match admin_key::find(chosen(matches, "key-file")) {
        Ok(key) => key,
        Err(why) => return Ok(refuse(&[SettingError(why)])),
    };
    let server = server(matches, Access::Read)?.with_timeout(RESPONSE_TIMEOUT);
    let is_local = chosen(matches, "server").is_none_or(str::is_empty);
    let by = printable(&author(matches)).chars().take(AUTHOR_CHARS_MAX).collect();
    let proposal = request(Proposal::new(&server, is_local, file.document, &key, by))?;
    for warning in file.warnings.iter().chain(&proposal.changes.warnings) {
        log::say(format!("canary-bot: warning: {}", printable(warning)));
    }
    print(|out| out.write_all(proposal.difference().as_bytes()))?;
    let missing = missing_flags(&proposal.changes, matches);
    if matches.get_flag("dry-run") {
        if let Some(flags) = missing {
            log::say(format!("canary-bot: to apply this without a question, pass {flags}"));
        }
        let text = if proposal.changes.is_same {
            "No changes."
        } else {
            "This was a dry run, so nothing was applied."
        };
        print(|out| writeln!(out, "{text}"))?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(flags) = missing
        && !is_confirmed()
    {
        log::say(format!("canary-bot: nothing was applied; if you mean it, pass {flags}"));
        return Ok(ExitCode::from(FAILED));
    }
    let outcome = request(proposal.publish(&server, matches.get_one("timeout").copied()))?;
    print(|out| out.write_all(outcome.text().as_bytes()))?;
    if outcome.is_only_in_memory() {
        log::say(
            "canary-bot: warning: it's only in memory, so restarting all bots undoes it; give \
             them a --data-dir"
                .to_owned(),
        );
    }
    Ok(ExitCode::from(if outcome.is_complete() { 0 } else { NOT_ACCEPTED }))
}

/// The flags that would confirm the rest of the changes. `None` if nothing is left to confirm.
fn missing_flags(changes: &RevisionChanges, matches: &ArgMatches) -> Option<String> {
    if !changes.needs_confirmation || matches.get_flag("yes") {
        return None;
    }
    let confirmed = Vec::from_iter(matches.get_many::<String>("confirm").into_iter().flatten());
    let missing = changes.to_confirm.iter().filter(|name| !confirmed.contains(name));
    let flags = Vec::from_iter(missing.map(|name| format!("--confirm {}", shell_quoted(name))));
    // A 0.6.0 bot names nothing.
    if changes.to_confirm.is_empty() || flags.len() > CONFIRMATIONS_NAMED_MAX {
        return Some("--yes".to_owned());
    }
    (!flags.is_empty()).then(|| printable(&flags.join(" ")).to_string())
}

fn is_confirmed() -> bool {
    if !io::stdin().is_terminal() {
        return false;
    }
    let _ = write!(io::stderr(), "Apply it anyway? [y/N] ");
    let answer = io::stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    ["y", "yes"].contains(&answer.trim().to_lowercase().as_str())
}
