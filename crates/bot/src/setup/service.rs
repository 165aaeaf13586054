//! The systemd service of the bot.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use canary_client::local_bot::CONFIG;
use canary_config::flags::Key;
use canary_config::sources::environment::with_variable;
use canary_config::sources::{Sources, file, variables_beside};
use canary_net::files::{COPIES, copy_name};

use crate::text::printable;

/// Where the unit goes if no package has installed one.
pub(super) const UNIT: &str = "/etc/systemd/system/canary-bot.service";
/// The drop-in that passes the secrets to the service, whose user cannot read their files. It also
/// sets the TLS mode: if the file of the settings got lost, the bot would send the token in plain text.
pub(super) const DROP_IN: &str = "/etc/systemd/system/canary-bot.service.d/init.conf";
const CREDENTIALS: &str = "[Service]
Environment=MESH_TLS=shared
LoadCredential=mesh-token:/etc/canary-bot/mesh-token
Environment=MESH_MESH_TOKEN_FILE=/run/credentials/%n/mesh-token
LoadCredential=operator-token:/etc/canary-bot/operator-token
Environment=MESH_OPERATOR_TOKEN_FILE=/run/credentials/%n/operator-token
";
const PACKAGED_UNIT: &str = include_str!("../../../../deploy/systemd/canary-bot.service");
/// The directories that systemd makes for the history. The first one is a link to the second one.
const STATE: [&str; 2] = ["/var/lib/canary-bot", "/var/lib/private/canary-bot"];

/// The state of the service before any change.
#[derive(Debug)]
pub(super) struct Service {
    pub(super) was_enabled: bool,
    pub(super) was_active: bool,
    had_state: bool,
}

/// Whether the unit is installed.
pub(super) fn has_unit() -> bool {
    let has = |root| Path::new(root).join("systemd/system/canary-bot.service").exists();
    ["/etc", "/lib", "/usr/lib", "/usr/local/lib"].into_iter().any(has)
}

/// The unit of the package, for a program at another path.
pub(super) fn unit(program: &Path) -> String {
    let program = program.display().to_string().replace('%', "%%");
    PACKAGED_UNIT.replace("ExecStart=/usr/bin/canary-bot", &format!("ExecStart=\"{program}\""))
}

/// The text of [`DROP_IN`] for a service that also needs copies of these files.
pub(super) fn drop_in(files: &BTreeSet<PathBuf>) -> String {
    let mut text = CREDENTIALS.to_owned();
    // A unit that an earlier release has written does not tell a restart from a stop.
    if std::fs::read_to_string(UNIT).is_ok_and(|unit| !unit.contains("RuntimeDirectory=")) {
        let is_lacking =
            |line: &&str| line.starts_with("ExecStop=") || line.starts_with("RuntimeDirectory=");
        text.extend(PACKAGED_UNIT.split_inclusive('\n').filter(is_lacking));
    }
    if !files.is_empty() {
        let _ = writeln!(text, "Environment={COPIES}=/run/credentials/%n");
    }
    for path in files {
        let (name, path) = (copy_name(path), path.display().to_string().replace('%', "%%"));
        // With a default, the service still starts after the file and its setting were removed.
        let _ = writeln!(text, "SetCredential={name}:\\n\nLoadCredential={name}:{path}");
    }
    text
}

/// Adds the variables that systemd gives the service, on a host that was set up by hand. Without them,
/// a check of the settings would miss a mesh token or a receiver that only the service has.
pub(crate) fn with_service_variables(mut sources: Sources) -> Sources {
    let is_of_service = match sources.get(Key::Config) {
        Some(given) => given.values == [CONFIG],
        None => Path::new(CONFIG).exists(),
    };
    if !is_of_service || sources.is_set_up || !rustix::process::geteuid().is_root() {
        return sources;
    }
    // Each line is `PATH (ignore_errors=yes)`, and a later file overrides an earlier one.
    let listed =
        systemctl("show --property=EnvironmentFiles --value canary-bot").unwrap_or_default();
    let paths =
        listed.lines().rev().filter_map(|line| line.rsplit_once(" (")).map(|of| of.0.into());
    for path in paths.chain([variables_beside(Path::new(CONFIG))]) {
        sources.add_below(Sources::of_variable_file(&path, &file::read(&path).unwrap_or_default()));
    }
    let shown = systemctl("show --property=Environment --value canary-bot").unwrap_or_default();
    for assignment in shlex::split(&shown).unwrap_or_default() {
        let Some((name, value)) = assignment.split_once('=') else { continue };
        let Some(value) = original_of(value) else { continue };
        let line = with_variable("", name, Some(&value)).unwrap_or_default();
        sources.add_below(Sources::of_variable_file(Path::new("canary-bot.service"), &line));
    }
    sources
}

/// If a value is the path of a credential, returns that of the file that it's copied from at the next
/// start, or of the running service's copy. `None` if neither exists.
fn original_of(value: &str) -> Option<String> {
    let Some(name) = value.strip_prefix("/run/credentials/canary-bot.service/") else {
        return Some(value.to_owned());
    };
    let paths = [format!("/etc/canary-bot/{name}"), value.to_owned()];
    paths.into_iter().find(|path| Path::new(path).exists())
}

/// Whether the service should run, and does not.
pub(crate) fn is_service_down() -> bool {
    Service::find().is_some_and(|service| service.was_enabled && !service.was_active)
}

impl Service {
    /// `None` if systemd does not run this host. The test is that of sd_booted(3).
    pub(super) fn find() -> Option<Self> {
        Path::new("/run/systemd/system").is_dir().then(|| Self {
            was_enabled: systemctl("is-enabled canary-bot").is_ok(),
            was_active: systemctl("is-active canary-bot").is_ok(),
            had_state: STATE.iter().any(|path| Path::new(path).exists()),
        })
    }

    /// Starts the service, now and at boot. A running one restarts only if files have changed.
    pub(super) fn start(&self, has_changed: bool) -> Result<(), String> {
        systemctl("daemon-reload")?;
        systemctl("enable canary-bot")?;
        // Systemd refuses to start a service that has failed too often.
        let _ = systemctl("reset-failed canary-bot");
        systemctl(if has_changed { "restart canary-bot" } else { "start canary-bot" }).map(drop)
    }

    /// What the bot is waiting for, if it is. Systemd counts such a bot as started.
    pub(super) fn waits_for() -> Option<String> {
        let status = systemctl("show --property=StatusText --value canary-bot").ok()?;
        Some(printable(status.trim())).filter(|status| !status.is_empty())
    }

    /// Restarts a running service, so that it gets new copies of its secrets.
    pub(super) fn restart() -> Result<(), String> {
        let _ = systemctl("reset-failed canary-bot");
        systemctl("restart canary-bot").map(drop)
    }

    /// Returns to the former state, and calls `undo` for the files at the right moment. It goes on
    /// after errors, to restore as much as possible.
    pub(super) fn restore<T>(&self, has_changed: bool, undo: impl FnOnce() -> T) -> T {
        if has_changed || !self.was_active {
            let _ = systemctl("stop canary-bot");
            let _ = systemctl("reset-failed canary-bot");
        }
        if !self.was_enabled {
            let _ = systemctl("disable canary-bot");
        }
        if !self.had_state {
            STATE.iter().for_each(|path| _ = std::fs::remove_dir_all(path));
        }
        let undone = undo();
        let _ = systemctl("daemon-reload");
        if self.was_active {
            let _ = systemctl("start canary-bot");
        }
        undone
    }
}

/// Returns what it printed.
fn systemctl(arguments: &str) -> Result<String, String> {
    let mut command = Command::new("systemctl");
    command.args(arguments.split(' ')).env_remove(super::VARIABLE).stdin(Stdio::null());
    let said = match command.output() {
        Ok(output) if output.status.success() => {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
        Err(error) => error.to_string(),
    };
    let said = said.lines().next().unwrap_or_default().trim_end_matches('.');
    Err(format!("systemctl {arguments} failed: {said}"))
}
