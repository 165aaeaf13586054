//! Parses the command line, runs a command, and reports how it ended.

mod chart;
mod help;
#[cfg(test)]
mod reference;
mod times;
mod usage;

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_config::flags;

use self::times::with_whole_times;
use crate::commands;
use crate::error::RunError;
use crate::invocation::{FAILED, USAGE, report};
use crate::setup::command_line::refuse_invitation;

/// Runs the command that this process was started with.
pub fn main() -> ExitCode {
    if std::env::args_os().skip(1).eq(chart::LIVENESS) {
        return chart::liveness();
    }
    if std::env::args_os().skip(1).eq(chart::HELM_HOOK) {
        return chart::helm_hook();
    }
    let command = help::grouped(commands::program());
    let arguments = match flags::joined(&command, std::env::args_os()) {
        Ok(arguments) => with_whole_times(arguments),
        Err(mistake) => {
            let _ = writeln!(io::stderr(), "{mistake}");
            return ExitCode::from(USAGE);
        }
    };
    if let Err(error) = refuse_invitation(&arguments) {
        report(&error);
        return ExitCode::from(USAGE);
    }
    let is_json = usage::wants_json(&arguments);
    let matches = match command.try_get_matches_from(arguments) {
        Ok(matches) => matches,
        Err(error) => return usage::answer(&error, is_json, USAGE),
    };
    commands::execute(&matches).unwrap_or_else(|error| {
        // The reader has closed the pipe because it needs no more output.
        if !matches!(&error, RunError::Stdout(error) if error.kind() == io::ErrorKind::BrokenPipe) {
            report(&error);
        }
        ExitCode::from(if error.is_usage() { USAGE } else { FAILED })
    })
}
