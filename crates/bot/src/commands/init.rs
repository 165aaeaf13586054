//! `canary-bot init`: sets up the first host of a mesh.

use std::fmt::Write as _;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;

use canary_config::flags::{Flag, Key, ValueKind};
use canary_config::sources::{SettingError, of_command_line};
use canary_daemon::log;
use clap::{ArgMatches, Command};

use crate::args::switch;
use crate::error::RunError;
use crate::inspect::own_target;
use crate::invocation::{drive, print};
use crate::setup::command_line::{given, report, settings};
use crate::setup::invitation::Invitation;
use crate::setup::{MESH_TOKEN, SetupError, command_line};
use crate::text::{rule_flag, shell_quoted};
use crate::{admin_key, setup};

pub(super) fn command() -> Command {
    command_line::command(
        "init",
        "Set up the first host of a new mesh with TLS, and print the invitation for the \
             other hosts",
    )
    .arg(switch(
        "print-invitation",
        "Print only the invitation (a secret) to stdout, even if that isn't a terminal. \
             Changes nothing if this host is already in a mesh",
    ))
    .arg(
        switch(
            "new-invitation",
            "Print an invitation for a new mesh and do nothing else, so that you can set up \
                 every host with the same join command. Add --admin-public-key to use a mesh file",
        )
        .conflicts_with("print-invitation")
        .conflicts_with_all(
            settings().filter(|flag| flag.key != Key::AdminPublicKey).map(|flag| flag.name),
        ),
    )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if matches.get_flag("new-invitation") {
        let given = of_command_line(Key::AdminPublicKey.flag(), matches);
        let key = given.and_then(|given| given.values.last().map(|text| text.parse())).transpose();
        let invalid =
            |why| SetupError::Settings(vec![SettingError(format!("--admin-public-key: {why}"))]);
        let invitation = Invitation::generate(key.map_err(invalid)?).map_err(SetupError::Random)?;
        print(|out| writeln!(out, "{}", invitation.reveal()))?;
        return Ok(ExitCode::SUCCESS);
    }
    let flags = given(matches)?;
    let is_shared = |flag: &Flag| matches!(flag.kind, ValueKind::Url | ValueKind::Check);
    let has_shared =
        flags.iter().any(|(flag, given)| is_shared(flag) && !given.values.concat().is_empty());
    let only_prints = matches.get_flag("print-invitation") && flags.is_empty();
    if let Some(invitation) = only_prints.then(setup::current_invitation).flatten() {
        print(|out| writeln!(out, "{}", invitation.reveal()))?;
        return Ok(ExitCode::SUCCESS);
    }
    let done = drive(async { Ok(setup::run(flags, &[], None).await?) })?;
    let mut text = report(&done);
    if done.written.iter().any(|path| path == admin_key::PATH) {
        let _ = writeln!(
            text,
            "\nBack up {}. This key signs the mesh file, and no other host has it.\n\
             To give all hosts their checks and receivers, run: sudo canary-bot config apply \
             mesh.toml",
            admin_key::PATH
        );
    }
    let others = if done.written.iter().any(|path| path == MESH_TOKEN) {
        "This is the first host of a new mesh.\nOn every other host, run:"
    } else {
        "To add a host to the mesh, run this there:"
    };
    let mut mesh = match done.settings.config.mesh_name.as_str() {
        "" => String::new(),
        name => format!(" --mesh-name {}", shell_quoted(name)),
    };
    mesh.extend(done.settings.networks.iter().map(|network| format!(" --network {network}")));
    let rules = done.settings.rules.all();
    mesh.extend(rules.iter().map(|rule| format!(" {}", rule_flag(rule))));
    let own = own_target(&done.settings).to_string();
    let host = own.strip_suffix(&format!(":{}", Key::ListenPort.flag().default)).unwrap_or(&own);
    let _ = write!(text, "\n{others}\n\n  sudo canary-bot join {host}{mesh}\n\n");
    if !rules.is_empty() {
        text += "Add --label KEY=VALUE for each label that the reachability rules use to match \
            that host.\n\
            If the rules don't let it connect to this host, name one that it can connect to.\n";
    }
    if has_shared {
        text += "Pass the same receivers and service checks, and copy any files they need first.\n";
    }
    let invitation = done.invitation.reveal();
    if matches.get_flag("print-invitation") {
        log::say(text.trim_end().to_owned());
        text = format!("{invitation}\n");
    } else if io::stdout().is_terminal() {
        let _ = writeln!(
            text,
            "The command will ask for this invitation. Keep it secret: any host can join with \
             it.\n\n\
             {invitation}"
        );
    } else {
        text += "The command will ask for the invitation, which is a secret. To see it, run: \
            sudo canary-bot init --print-invitation\n";
    }
    print(|out| out.write_all(text.as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}
