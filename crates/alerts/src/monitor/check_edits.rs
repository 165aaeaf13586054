//! Collects the edits of checks, stores them, and exchanges them with the other bots.
//!
//! A bot finds edits by comparing its settings with the previous ones, even those of its last run.
//! It needs the other bots for edits that it never saw: those from before it joined, and those in
//! another host's own settings.

mod own;
mod restarted;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{CheckEdit, CheckEdits, NodeName, RowEntry, Snapshot, Time, Topic, stable_hash};
use canary_insight::{Latest, Output};

use self::own::OwnChecks;
use self::restarted::RestartedPeers;

pub(super) const CHECK_EDITS_FILE: &str = "check-edits";
/// The first line of the file and of the entry.
const FORMAT: &str = "1";
/// Starts the line of an edit, which continues with the old form and the new one.
const EDIT: &str = "edit ";
/// How many bots publish their edits all the time.
const KEEPERS: usize = 3;
/// Any other bot publishes until its edits are in another row, but no longer than this. If they
/// don't all fit in an entry, that may never happen.
const HANDOVER_MAX: Duration = Duration::from_secs(600);
/// An entry travels with every frame. This holds about 100 edits.
const PUBLISHED_BYTES_MAX: usize = 8 * 1024;

#[derive(Debug, Default)]
pub(super) struct EditLog {
    edits: Arc<CheckEdits>,
    own: OwnChecks,
    restarted: RestartedPeers,
    /// The latest edits, as this bot would publish them.
    packed: String,
    published: Latest<bool>,
    handover_until: Time,
}

impl EditLog {
    /// Returns false if the text is damaged.
    pub(super) fn restore(&mut self, text: &str, outputs: &mut Vec<Output>) -> bool {
        let mut lines = text.lines();
        let mut is_whole = lines.next() == Some(FORMAT) && text.ends_with('\n');
        for line in lines {
            match read_edit(line) {
                Some(edit) => Arc::make_mut(&mut self.edits).add(edit),
                None => is_whole &= self.own.restore(line).is_some(),
            }
        }
        self.packed = self.pack();
        outputs.push(Output::CheckEdits(Arc::clone(&self.edits)));
        is_whole
    }

    pub(super) fn exchange(&mut self, snapshot: &Snapshot, outputs: &mut Vec<Output>) {
        let peers = Peers::read(snapshot);
        let own = self.own.read(&snapshot.check_labels);
        let has_other_checks = own.is_some();
        let mut found = Vec::from_iter(peers.lines.iter().filter_map(|line| read_edit(line)));
        found.extend(self.restarted.read(snapshot));
        found.extend(own.into_iter().flatten());
        found.retain(|edit| !self.edits.has(edit));
        let has_news = !found.is_empty();
        if has_news {
            for edit in found {
                Arc::make_mut(&mut self.edits).add(edit);
            }
            self.packed = self.pack();
            outputs.push(Output::CheckEdits(Arc::clone(&self.edits)));
        }
        if has_news || has_other_checks {
            outputs.push(Output::File { name: CHECK_EDITS_FILE.to_owned(), text: self.stored() });
        }
        outputs.extend(self.publish(&peers, has_news, snapshot.now.time));
    }

    fn publish(&mut self, peers: &Peers<'_>, has_news: bool, now: Time) -> Option<Output> {
        let is_keeper = peers.ahead < KEEPERS;
        if has_news || is_keeper {
            self.handover_until = now + HANDOVER_MAX;
        }
        let is_passed_on = self.packed.lines().skip(1).all(|line| peers.has(line));
        let is_needed = is_keeper || !is_passed_on && now < self.handover_until;
        let publishes = is_needed && !self.packed.is_empty();
        let has_changed = self.published.replace(publishes) || publishes && has_news;
        if !has_changed {
            return None;
        }
        let packed = if publishes { self.packed.as_bytes() } else { &[] };
        // Other bots may see the new form fail before a regular frame tells them that it's silenced.
        Output::entry(RowEntry::new(Topic::CheckEdits, packed.to_vec()), publishes && !is_passed_on)
    }

    /// Empty if there are no edits.
    fn pack(&self) -> String {
        let (mut lines, mut bytes) = (Vec::new(), 0);
        for line in self.edits.all().rev().map(line_of) {
            bytes += line.len();
            if bytes > PUBLISHED_BYTES_MAX {
                break;
            }
            lines.push(line);
        }
        lines.reverse();
        if lines.is_empty() { String::new() } else { format!("{FORMAT}\n{}", lines.concat()) }
    }

    fn stored(&self) -> String {
        let edits: String = self.edits.all().map(line_of).collect();
        format!("{FORMAT}\n{edits}{}", self.own.stored())
    }
}

/// What the other bots publish.
#[derive(Default)]
struct Peers<'a> {
    /// The lines of their edits, the oldest first.
    lines: Vec<&'a str>,
    known: BTreeSet<&'a str>,
    /// How many of those bots have a better claim to be a keeper than this one.
    ahead: usize,
}

impl<'a> Peers<'a> {
    fn read(snapshot: &'a Snapshot) -> Self {
        let (mut peers, mut entries) = (Self::default(), BTreeSet::new());
        for member in snapshot.present().filter(|_| !snapshot.is_restricted) {
            let Some(row) = &member.row else { continue };
            let Some((packed, _)) = row.entry(Topic::CheckEdits, Time::ZERO) else { continue };
            peers.ahead += usize::from(rank(&member.record.name) < rank(&snapshot.me.name));
            entries.insert(packed);
        }
        for packed in entries {
            let mut lines = str::from_utf8(packed).unwrap_or_default().lines();
            if lines.next() == Some(FORMAT) {
                peers.lines.extend(lines.filter(|line| peers.known.insert(*line)));
            }
        }
        peers
    }

    fn has(&self, line: &str) -> bool {
        self.known.contains(line)
    }
}

fn rank(name: &NodeName) -> u64 {
    stable_hash(name.as_str().bytes())
}

/// The text of a check has no spaces.
fn line_of(CheckEdit { old, new }: &CheckEdit) -> String {
    format!("{EDIT}{old} {new}\n")
}

fn read_edit(line: &str) -> Option<CheckEdit> {
    let (old, new) = line.strip_prefix(EDIT)?.split_once(' ')?;
    Some(CheckEdit { old: old.parse().ok()?, new: new.parse().ok()? })
}
