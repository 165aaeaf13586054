//! Problems of the set-up: reasons why the mesh may send no alert, and settings that differ between
//! hosts. They stand beside the verdict, and are no incidents.
//!
//! Each bot publishes what it runs with. No secret travels, and no bot changes another's settings.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{
    NodeName, Reader, Record, Row, RowEntry, Snapshot, Time, Topic, Wall, put_varint,
};

use super::rollout::{self, RevisionEntry};
use crate::types::deliveries::DeliveryEntry;
pub use crate::types::facts::setup::{DeliveryFailure, ProblemDetail, ProblemKind, SetupProblem};

/// A row of this age has all entries of its bot.
const PUBLISHED_AFTER: Duration = Duration::from_secs(3);

/// Digests of the settings that should be equal on all hosts, and the state of their files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettingsEntry {
    /// The digest of the checks.
    pub checks: u32,
    /// The digest of the receivers of alerts, with their options.
    pub receivers: u32,
    /// Whether the files of the bot have other settings than those in force.
    pub needs_restart: bool,
    /// Whether the bot would refuse these settings.
    pub would_not_start: bool,
    /// Whether it has other checks than `host`.
    pub has_named_checks: bool,
    /// Whether it has no data directory.
    pub lacks_directory: bool,
    /// The tokens of the mesh that are in force. The bot presents the first one.
    pub mesh_tokens: Option<Fingerprints>,
    /// The tokens of its API.
    pub api_tokens: Option<Fingerprints>,
}

/// The fingerprints of some tokens. 0 stands for no token, or for one that has no fingerprint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fingerprints(pub [u32; 4]);

impl Fingerprints {
    /// `None` if there are too many.
    pub fn new(all: &[u32]) -> Option<Self> {
        let mut new = Self::default();
        new.0.get_mut(..all.len())?.copy_from_slice(all);
        Some(new)
    }

    fn pack(tokens: Option<Self>, packed: &mut Vec<u8>) {
        packed.push(tokens.is_some().into());
        for fingerprint in tokens.iter().flat_map(|tokens| tokens.0) {
            put_varint(packed, fingerprint.into());
        }
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        reader.byte().ok().filter(|is_known| *is_known == 1)?;
        let mut read = Self::default();
        for fingerprint in &mut read.0 {
            *fingerprint = reader.varint().ok()?.try_into().ok()?;
        }
        Some(read)
    }
}

impl SettingsEntry {
    /// Whether a restart would put other settings in force.
    fn can_restart(self) -> bool {
        self.needs_restart && !self.would_not_start
    }

    /// The form for a row. Later releases may append to it.
    pub fn pack(self) -> Option<RowEntry> {
        let mut packed = Vec::new();
        put_varint(&mut packed, self.checks.into());
        put_varint(&mut packed, self.receivers.into());
        let files = u8::from(self.needs_restart) | u8::from(self.would_not_start) << 1;
        packed.push(
            files | u8::from(self.has_named_checks) << 2 | u8::from(self.lacks_directory) << 3,
        );
        Fingerprints::pack(self.mesh_tokens, &mut packed);
        Fingerprints::pack(self.api_tokens, &mut packed);
        RowEntry::new(Topic::Settings, packed)
    }

    pub(super) fn of(row: &Row) -> Option<Self> {
        let mut reader = Reader(row.entry(Topic::Settings, Time::ZERO)?.0);
        let checks = reader.varint().ok()?.try_into().ok()?;
        let receivers = reader.varint().ok()?.try_into().ok()?;
        let flags = reader.byte().ok()?;
        Some(Self {
            checks,
            receivers,
            needs_restart: flags & 1 != 0,
            would_not_start: flags & 2 != 0,
            has_named_checks: flags & 4 != 0,
            lacks_directory: flags & 8 != 0,
            mesh_tokens: Fingerprints::read(&mut reader),
            api_tokens: Fingerprints::read(&mut reader),
        })
    }
}

/// The published set-up of one running bot.
struct BotSetup<'a> {
    name: &'a NodeName,
    row: &'a Row,
    revision: RevisionEntry,
    /// Identifies its receivers.
    receivers: Option<u64>,
    rules: Option<u32>,
    settings: Option<SettingsEntry>,
    failure: Option<DeliveryFailure>,
    has_receiver: bool,
    /// Whether its row would show a receiver by now.
    has_published: bool,
}

impl<'a> BotSetup<'a> {
    fn of(node: &'a Record, row: &'a Row, now: Time) -> Self {
        // Both times are of the clock of that bot.
        let uptime = row.frame().wall().since(Wall::from_unix_millis(node.incarnation.0));
        let (sent, settings) = (row.sent_alerts(), SettingsEntry::of(row));
        Self {
            name: &node.name,
            row,
            revision: RevisionEntry::of(row).unwrap_or_default(),
            has_receiver: sent.is_some() || settings.is_some_and(|of| of.receivers != 0),
            has_published: uptime >= PUBLISHED_AFTER || settings.is_some(),
            receivers: sent.map(|sent| sent.receiver),
            rules: row.reach().map(|reach| reach.digest),
            settings,
            failure: DeliveryEntry::of(row, now).and_then(|entry| entry.failure),
        }
    }

    fn api_tokens(&self) -> Option<Vec<u32>> {
        Some(self.settings?.api_tokens?.0.into_iter().filter(|token| *token != 0).collect())
    }
}

/// All problems, the most serious first.
pub fn problems(snapshot: &Snapshot) -> Vec<SetupProblem> {
    let now = snapshot.now.time;
    let mut bots = Vec::new();
    for member in snapshot.present().filter(|member| member.takes_part) {
        bots.extend(member.row.as_ref().map(|row| BotSetup::of(&member.record, row, now)));
    }
    bots.extend(snapshot.own_row.as_ref().map(|row| BotSetup::of(&snapshot.me, row, now)));
    bots.sort_unstable_by_key(|bot| bot.name);

    let found = [
        (ProblemKind::DeliveryFails, names(&bots, |bot| bot.failure.is_some())),
        (
            ProblemKind::WouldNotStart,
            names(&bots, |bot| bot.settings.is_some_and(|of| of.would_not_start)),
        ),
        (
            ProblemKind::NeedsRestart,
            names(&bots, |bot| bot.settings.is_some_and(SettingsEntry::can_restart)),
        ),
        of_receivers(&bots),
        (ProblemKind::OtherMeshTokens, unusual(&bots, |bot| bot.settings?.mesh_tokens)),
        (ProblemKind::OtherApiTokens, with_other_api_tokens(&bots)),
        (ProblemKind::OtherChecks, unusual(&bots, |bot| Some(bot.settings?.checks))),
        (ProblemKind::OtherRules, unusual(&bots, |bot| bot.rules)),
        (ProblemKind::OtherAdminKeys, unusual(&bots, |bot| bot.revision.key)),
        (ProblemKind::EntriesUnusable, names(&bots, |bot| bot.revision.is_incomplete)),
        (ProblemKind::RevisionUnstored, names(&bots, |bot| bot.revision.is_unstored)),
        (ProblemKind::EntriesOverridden, names(&bots, |bot| !bot.revision.overridden.is_empty())),
        (ProblemKind::ChecksUnmatched, names(&bots, |bot| !bot.revision.unmatched.is_empty())),
    ];
    let lagging = on_older_revisions(&bots, snapshot);
    let mut problems = Vec::new();
    for (kind, nodes) in found.into_iter().filter(|(_, nodes)| !nodes.is_empty()) {
        let follows_from_lag = matches!(
            kind,
            ProblemKind::OtherReceivers | ProblemKind::OtherChecks | ProblemKind::OtherAdminKeys
        );
        if lagging.is_empty() || !follows_from_lag {
            problems.push(SetupProblem { kind, nodes, detail: detail(kind, &bots) });
        }
    }
    problems.extend(lagging);
    problems
}

fn detail(kind: ProblemKind, bots: &[BotSetup<'_>]) -> Option<ProblemDetail> {
    match kind {
        ProblemKind::DeliveryFails => {
            bots.iter().find_map(|bot| bot.failure).map(ProblemDetail::Delivery)
        }
        ProblemKind::EntriesOverridden => Some(entries(bots, |revision| &revision.overridden)),
        ProblemKind::ChecksUnmatched => Some(entries(bots, |revision| &revision.unmatched)),
        _ => None,
    }
}

fn entries(bots: &[BotSetup<'_>], of: fn(&RevisionEntry) -> &[String]) -> ProblemDetail {
    let all: BTreeSet<_> = bots.iter().flat_map(|bot| of(&bot.revision)).cloned().collect();
    ProblemDetail::Entries(all.into_iter().collect())
}

/// One problem for each reason why bots don't run the newest revision of the mesh file.
fn on_older_revisions(bots: &[BotSetup<'_>], snapshot: &Snapshot) -> Vec<SetupProblem> {
    let Some(newest) = rollout::newest(snapshot) else { return Vec::new() };
    let mut by_reason: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for bot in bots {
        if let Some(lag) = rollout::lag(Some(bot.row), true, newest) {
            by_reason.entry(lag).or_default().push(bot.name.clone());
        }
    }
    let problems = by_reason.into_iter().map(|(lag, nodes)| SetupProblem {
        kind: ProblemKind::OlderRevision,
        nodes,
        detail: Some(ProblemDetail::Lag(newest.number, lag)),
    });
    problems.collect()
}

/// Whether the record of the alerts is only in memory: some bots have a receiver, and none of them has
/// a data directory. `own` says whether this bot has one, and is `None` if it has no receiver.
pub fn is_ledger_volatile(snapshot: &Snapshot, own: Option<bool>) -> bool {
    let rows = snapshot.nodes().filter(|node| node.expected).filter_map(|node| node.row.as_deref());
    let senders = rows.filter_map(SettingsEntry::of).filter(|entry| entry.receivers != 0);
    let directories: Vec<_> = senders.map(|entry| !entry.lacks_directory).chain(own).collect();
    !directories.is_empty() && !directories.contains(&true)
}

/// The other expected nodes by their mesh tokens. Those of a dead node or a Go bot are not
/// known. Neither are those of the nodes that this bot has yet to learn of.
pub fn mesh_tokens(snapshot: &Snapshot) -> BTreeMap<Option<Fingerprints>, Vec<NodeName>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    if !snapshot.settled {
        groups.insert(None, Vec::new());
    }
    for member in snapshot.nodes().filter(|member| member.expected) {
        let row = member.row.as_deref().filter(|_| member.status.is_present());
        let tokens = row.and_then(SettingsEntry::of).and_then(|entry| entry.mesh_tokens);
        groups.entry(tokens).or_default().push(member.record.name.clone());
    }
    groups
}

/// The bots that accept other API tokens than most. Nothing is compared if no two share a token.
fn with_other_api_tokens(bots: &[BotSetup<'_>]) -> Vec<NodeName> {
    let mut holders: BTreeMap<u32, usize> = BTreeMap::new();
    for token in bots.iter().filter_map(BotSetup::api_tokens).flatten() {
        *holders.entry(token).or_default() += 1;
    }
    if holders.values().all(|count| *count == 1) {
        return Vec::new();
    }
    unusual(bots, |bot| {
        let mut tokens = bot.api_tokens()?;
        // A package gives each host a first token of its own.
        if tokens.len() > 1 && holders[&tokens[0]] == 1 {
            tokens.remove(0);
        }
        tokens.sort_unstable();
        Some(tokens)
    })
}

fn of_receivers(bots: &[BotSetup<'_>]) -> (ProblemKind, Vec<NodeName>) {
    let senders = names(bots, |bot| bot.has_receiver);
    let is_known = bots.iter().all(|bot| bot.has_receiver || bot.has_published);
    match senders.len() {
        0 | 1 if !is_known => (ProblemKind::NoReceiver, Vec::new()),
        0 => (ProblemKind::NoReceiver, names(bots, |_| true)),
        1 if bots.len() > 1 => (ProblemKind::OneReceiver, senders),
        _ => {
            let mut others = names(bots, |bot| !bot.has_receiver && bot.has_published);
            others.extend(unusual(bots, |bot| bot.receivers));
            others.extend(unusual(bots, |bot| Some(bot.receivers.and(bot.settings)?.receivers)));
            others.sort_unstable();
            others.dedup();
            (ProblemKind::OtherReceivers, others)
        }
    }
}

fn names(bots: &[BotSetup<'_>], fits: impl Fn(&BotSetup<'_>) -> bool) -> Vec<NodeName> {
    bots.iter().filter(|bot| fits(bot)).map(|bot| bot.name.clone()).collect()
}

/// The bots whose value is known, and is not the most common one.
fn unusual<T: Ord>(
    bots: &[BotSetup<'_>],
    value: impl Fn(&BotSetup<'_>) -> Option<T>,
) -> Vec<NodeName> {
    let mut counts: BTreeMap<T, usize> = BTreeMap::new();
    for value in bots.iter().filter_map(&value) {
        *counts.entry(value).or_default() += 1;
    }
    let common = counts.into_iter().max_by_key(|(_, count)| *count).map(|(common, _)| common);
    names(bots, |bot| value(bot).is_some_and(|own| Some(own) != common))
}
