//! Stores the join targets with which the bot found its mesh. If its next run has them too, it has
//! not moved to another mesh, and may call the stored nodes.

use std::time::Duration;

use canary_config::Settings;
use canary_net::Alarm;
use canary_node::Reader;

use crate::small_files;

const FILE: &str = "targets";
/// How often the bot looks whether it has found its mesh.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Whether one of the targets is a stored one.
pub(crate) fn are_same(settings: &Settings) -> bool {
    let Some(directory) = &settings.content.history.directory else { return false };
    match std::fs::read_to_string(directory.join(FILE)) {
        Ok(text) => {
            text.lines().any(|line| line.parse().is_ok_and(|seed| settings.seeds.contains(&seed)))
        }
        // A directory that 0.4 or earlier wrote may have no targets. With shared TLS, another mesh has another token.
        Err(_) => settings.shared.is_some(),
    }
}

/// Stores the targets as soon as the bot has a peer. This blocks its thread.
pub(crate) async fn store(settings: Settings, reader: Reader) {
    let Some(directory) = &settings.content.history.directory else { return };
    let mut alarm = Alarm::default();
    while reader.snapshot().present().next().is_none() {
        alarm.after(CHECK_INTERVAL).await;
    }
    let text: String = settings.seeds.iter().map(|seed| format!("{seed}\n")).collect();
    small_files::replace(&directory.join(FILE), &text);
}
