//! `canary-bot config add` and `config remove`: change single entries on a host that `init` or `join`
//! has set up.

use std::io::Write as _;
use std::process::ExitCode;

use canary_config::flags::Key;
use canary_config::sources::of_command_line;
use clap::{ArgGroup, ArgMatches, Command};

use crate::error::RunError;
use crate::invocation::{drive, print};
use crate::setup::command_line::{report, require_root, settings};
use crate::setup::entries::{Edit, List};
use crate::setup::{self, SetupError};

pub(super) fn add_command() -> Command {
    let about = "Add a service check, receiver or reachability rule on this host";
    command("add", about, "--check 'tcp:db.example.net:5432#name=db'")
}

pub(super) fn remove_command() -> Command {
    let about = "Remove a service check, receiver or reachability rule from this host";
    command("remove", about, "--check db")
}

fn command(name: &'static str, about: &'static str, example: &str) -> Command {
    let keys = List::ALL.map(List::key);
    let flags = settings().filter(|flag| keys.contains(&flag.key));
    let args = flags.map(|flag| {
        flag.arg().help(if name == "remove" { removal_help(flag.key) } else { flag.help })
    });
    Command::new(name)
        .about(about)
        .args(args)
        .group(
            ArgGroup::new("entry")
                .args(keys.map(|key| key.flag().name))
                .required(true)
                .multiple(true),
        )
        .after_help(format!(
            "For hosts set up with init or join. Keeps your other entries, validates the new \
             settings, and restarts the service if they changed. If that fails, it rolls \
             back its changes. To change all hosts at once, use config apply instead.\n\n\
             Example:\n  \
             sudo canary-bot config {name} {example}\n\n\
             Exit codes: 0 the settings were applied, 1 they weren't, 2 usage or \
             configuration error."
        ))
}

fn removal_help(key: Key) -> &'static str {
    match key {
        Key::Check => "Service check to remove, by its name or definition",
        Key::AlertUrl => "Receiver to remove, by its name or URL",
        _ => "Reachability rule to remove",
    }
}

pub(super) fn add(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    edit(Edit::Add, matches)
}

pub(super) fn remove(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    edit(Edit::Remove, matches)
}

fn edit(edit: Edit, matches: &ArgMatches) -> Result<ExitCode, RunError> {
    require_root()?;
    if !setup::is_set_up() {
        return Err(SetupError::NotSetUp.into());
    }
    let mut flags = Vec::new();
    for list in List::ALL {
        let flag = list.key().flag();
        if let Some(given) = of_command_line(flag, matches) {
            flags.push((flag, setup::edited(list, edit, given)?));
        }
    }
    let done = drive(async { Ok(setup::run(flags, &[], None).await?) })?;
    print(|out| out.write_all(report(&done).as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}
