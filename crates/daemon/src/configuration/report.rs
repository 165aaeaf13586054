//! Tells the other bots, the log and the timeline about this bot's configuration.

use std::time::Duration;

use canary_config::review;
use canary_core::{Snapshot, Time};
use canary_insight::format::list_up_to;
use canary_insight::rollout::{RevisionEntry, Stamp};
use canary_mesh_file::{Document, Header, Revision, URGENT_NODES_MAX, difference};
use canary_node::Reader;
use canary_queries::convert::event::EventType;
use canary_queries::json::Event;
use tracing::{info, warn};

use super::{InForce, submission};
use crate::published::Published;

/// Matching every check against every node is costly, and labels rarely change.
const UNMATCHED_INTERVAL: Duration = Duration::from_secs(15);
/// An event names this many changes, and counts the rest.
const CHANGES_NAMED_MAX: usize = 6;

/// Keeps the bot's [`RevisionEntry`] up to date.
#[derive(Debug, Default)]
pub(super) struct Report {
    published: Published,
    unmatched: Vec<String>,
    /// The revision that `unmatched` is about, and when it was worked out.
    matched: Option<(Option<Stamp>, Time)>,
}

impl Report {
    /// Completes the entry with what became of the revision here, and publishes it if it has
    /// changed.
    pub(super) fn publish(&mut self, entry: RevisionEntry, in_force: &InForce, main: &Reader) {
        let snapshot = main.snapshot();
        let now = snapshot.now.time;
        if self
            .matched
            .is_none_or(|(stamp, at)| stamp != entry.stamp || now.since(at) >= UNMATCHED_INTERVAL)
        {
            self.matched = Some((entry.stamp, now));
            self.unmatched = unmatched(in_force, &snapshot);
        }
        let entry = RevisionEntry {
            is_incomplete: !in_force.applied.problems.is_empty(),
            overridden: in_force.applied.overridden.clone(),
            unmatched: self.unmatched.clone(),
            ..entry
        };
        self.published.update(main, entry.pack(), snapshot.members.len() <= URGENT_NODES_MAX);
    }
}

/// The checks that no node runs. All bots would find the same, so only the first by name looks.
fn unmatched(in_force: &InForce, snapshot: &Snapshot) -> Vec<String> {
    let Some(revision) = in_force.revision.as_ref().filter(|_| snapshot.settled) else {
        return Vec::new();
    };
    let earlier = snapshot.present().filter(|member| member.record.name < snapshot.me.name);
    let mut entries = earlier.filter_map(|member| RevisionEntry::of(member.row.as_ref()?));
    if entries.any(|entry| entry.key == Some(revision.signer().id())) {
        return Vec::new();
    }
    review::unmatched(revision.document(), &submission::nodes(snapshot))
}

/// Logs a new configuration, and returns its events. `before` is `None` at the start, which is no
/// change.
pub(super) fn changes(
    before: Option<&InForce>,
    after: &InForce,
    snapshot: &Snapshot,
) -> Vec<Event> {
    for problem in &after.applied.problems {
        warn!("cannot run the whole configuration: {problem}");
    }
    if !after.applied.overridden.is_empty() {
        let entries = after.applied.overridden.join(", ");
        warn!(
            entries,
            "local settings override the mesh file; remove them if the file should apply"
        );
    }
    let Some(before) = before else {
        if let Some(Header { number, author, .. }) = after.revision.as_ref().map(|of| of.header()) {
            info!(revision = number, by = author, "continuing with the stored mesh file");
        }
        return Vec::new();
    };
    let mut events = Vec::new();
    let previous = before.revision.as_deref();
    if let Some(new) =
        after.revision.as_ref().filter(|new| Some(new.stamp()) != previous.map(Revision::stamp))
    {
        let Header { number, author, .. } = new.header();
        let changes =
            in_words(previous.map_or(&Document::default(), |of| of.document()), new.document());
        let changes = changes.unwrap_or_else(|| "no entries changed".to_owned());
        events.push(announce(
            format!("revision {number} of the mesh file, by {author}: {changes}"),
            snapshot,
        ));
    }
    let has_other_key = before.local.admin_key != after.local.admin_key;
    let key = has_other_key.then(|| "changed admin-public-key".to_owned());
    for changes in
        in_words(&before.local.document(), &after.local.document()).into_iter().chain(key)
    {
        let node = Some(snapshot.me.name.to_string());
        events.push(Event { node, ..announce(format!("local settings: {changes}"), snapshot) });
    }
    events
}

fn announce(text: String, snapshot: &Snapshot) -> Event {
    info!("the configuration changed: {text}");
    Event { text: Some(text), ..Event::new(snapshot.now.wall, EventType::ConfigChanged) }
}

fn in_words(old: &Document, new: &Document) -> Option<String> {
    let changes = difference(old, new);
    (!changes.is_empty()).then(|| list_up_to(CHANGES_NAMED_MAX, changes))
}
