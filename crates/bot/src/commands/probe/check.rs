//! `canary-bot probe CHECK`: finds the checks and the CAs to trust.

use std::io;
use std::process::ExitCode;

use canary_client::{AskError, local_bot};
use canary_config::shown;
use canary_config::sources::SettingError;
use canary_net::Definition;
use canary_net::tls::{Material, Materials, Mode};
use canary_node::{CheckSetting, TlsUse, Trial};
use clap::ArgMatches;

use super::trial;
use crate::error::RunError;
use crate::invocation::{FAILED, chosen, drive, refuse};

/// Whether an argument of `probe` is a check. A bot may be called `dns`, as in `dns:8081`.
pub(crate) fn is_check(text: &str) -> bool {
    let has_only_port = text.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    text == "host" || CheckSetting::has_scheme(text) && !has_only_port
}

pub(crate) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut checks = Vec::new();
    for text in matches.get_many::<String>("target").into_iter().flatten() {
        match canary_config::check(&Definition::parse(text))
            .and_then(|check| check.review().map(|_| check))
        {
            Ok(check) => checks.push(check),
            Err(why) => {
                return Ok(refuse(&[SettingError(format!("{:?} is invalid: {why}", shown(text)))]));
            }
        }
    }
    let mut all_work = true;
    for check in &checks {
        let trust = match check.tls() {
            TlsUse::Never => Materials::default().load(),
            TlsUse::Possible if chosen(matches, "ca-cert-path").is_none() => {
                authorities(matches).load_with_system().or_else(|_| Materials::default().load())
            }
            _ => authorities(matches).load_with_system(),
        };
        let trust = trust.map_err(AskError::from)?;
        let trials = drive(async { Ok::<_, RunError>(Trial::run(check, trust).await) })?;
        for one in &trials {
            trial::write(one, matches.get_flag("json"), &mut io::stdout())
                .map_err(RunError::Stdout)?;
        }
        all_work &= trial::works(&trials);
    }
    Ok(if all_work { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}

/// The given CAs, or else those with which the bot on this host would run the check.
fn authorities(matches: &ArgMatches) -> Materials {
    let given = chosen(matches, "ca-cert-path").map(Into::into);
    let ca = match given.or_else(|| std::env::var_os("MESH_PUSH_CA_CERT_PATH").map(Into::into)) {
        Some(path) => vec![Material::File(path)],
        None => local_bot::settings().map(|bot| bot.push_trust.ca).unwrap_or_default(),
    };
    Materials { mode: Mode::Edge, ca, ..Materials::default() }
}
