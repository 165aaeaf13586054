//! Stores the name and the address under which this data directory last took part in a mesh.
//!
//! If the name is taken at the next start, they tell the original host from its clone. The original
//! waits for its name. A clone must not: it would take over when the original dies, and hide that.

use std::time::Duration;

use canary_config::Settings;
use canary_core::Record;
use canary_net::Alarm;
use canary_node::Reader;

use crate::small_files::{self, SmallFiles};

const FILE: &str = "name";
/// A bot whose name is taken may have peers for a moment, until one of them notices.
const HELD_AFTER_SECONDS: u32 = 5;

fn text(me: &Record) -> String {
    format!("{}\n{}\n", me.target, me.name)
}

/// Whether the data directory last held this name at this address. This blocks.
pub(crate) fn was_held(me: &Record, settings: &Settings) -> bool {
    SmallFiles::new(settings.content.history.directory.as_deref()).read(FILE) == text(me)
}

/// Stores both once the mesh has accepted them. This blocks its thread.
pub(crate) async fn store(settings: Settings, reader: Reader) {
    let Some(directory) = &settings.content.history.directory else { return };
    let mut alarm = Alarm::default();
    let mut seconds = 0;
    while seconds < HELD_AFTER_SECONDS {
        alarm.after(Duration::from_secs(1)).await;
        let snapshot = reader.snapshot();
        let is_held = snapshot.present().next().is_some() && snapshot.name_conflict().is_none();
        seconds = if is_held { seconds + 1 } else { 0 };
    }
    small_files::replace(&directory.join(FILE), &text(&reader.snapshot().me));
}
