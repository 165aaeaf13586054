//! Reports on valid settings without starting a bot, for `config check` and `run --dry-run`.

use std::path::Path;
use std::process::ExitCode;

use canary_client::local_bot;
use canary_config::Settings;
use canary_config::changes::UNREADABLE_REMEDY;
use canary_config::flags::Key;
use canary_config::sources::{SettingError, Sources};
use canary_daemon::log;
use canary_queries::json::Setup;

use crate::invocation::{refuse, request};
use crate::setup::uncopied_files;
use crate::text::printable;

/// Ends the check of valid settings. If it `asks` the running bot, that one may still refuse them.
pub(crate) fn conclude_check(sources: &Sources, mut settings: Settings, asks: bool) -> ExitCode {
    let uncopied = if asks { uncopied_files(sources) } else { Vec::new() };
    if !uncopied.is_empty() {
        return refuse(&uncopied);
    }
    if asks
        && let Ok(setup) = request(local_bot::described(&settings).get(Setup::PATH))
        && is_file_of(sources, &setup)
    {
        let refusal = |error: &String| {
            let error = printable(error);
            SettingError(format!(
                "the running bot would fail to restart: {error}; {UNREADABLE_REMEDY}"
            ))
        };
        // During an upgrade, the old bot objects to settings that only the new one knows.
        if !setup.errors.is_empty() && runs_this_version(&settings) {
            return refuse(&Vec::from_iter(setup.errors.iter().map(refusal)));
        }
        if setup.needs_restart {
            let warning = "the settings have changed since the bot started; restart it";
            settings.warnings.push(warning.to_owned());
        }
    }
    for warning in &settings.warnings {
        log::say(format!("canary-bot: warning: {warning}"));
    }
    log::say("canary-bot: the configuration is valid".to_owned());
    ExitCode::SUCCESS
}

/// Whether a bot was started with the file of these settings.
pub(crate) fn is_file_of(sources: &Sources, setup: &Setup) -> bool {
    let given = sources.get(Key::Config).and_then(|given| given.values.last());
    let real = |path: &str| Path::new(path).canonicalize().ok();
    let used = setup.config_file.as_deref().and_then(real);
    used.is_some() && used == real(given.map_or(local_bot::CONFIG, String::as_str))
}

fn runs_this_version(settings: &Settings) -> bool {
    let answer = request(local_bot::described(settings).get::<serde_json::Value>("/version"));
    answer.is_ok_and(|answer| answer["version"] == crate::VERSION)
}
