//! Signs a mesh file, gives it to one bot, and follows it through the mesh.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_client::{AskError, Client};
use canary_config::last_release;
use canary_core::MeshName;
use canary_insight::format::{count, list_up_to};
use canary_insight::rollout::{Lag, is_last_release};
use canary_insight::storage::Storage;
use canary_mesh_file::{AdminKey, Document, Header, Revision};
use canary_queries::json::{
    self, EntryChange, MeshFile, NewRevision, NodeBehind, RevisionChanges, Rollout,
};
use serde_json::{Value, json};

use crate::text::printable;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a bot that has just started may take to learn the latest revision.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(15);
/// The default time to wait. The rows that confirm a revision take longer in a larger mesh.
const TIMEOUT: Duration = Duration::from_secs(60);
const TIMEOUT_PER_NODE: Duration = Duration::from_millis(60);
/// If only a person can help the remaining nodes, the wait ends after this. Their rows may be
/// outdated.
const STUCK_AFTER: Duration = Duration::from_secs(5);
/// A line names this many nodes, and counts the rest.
const NODES_NAMED_MAX: usize = 50;

/// A signed file that hasn't been published yet.
pub(crate) struct Proposal {
    revision: Revision,
    /// The revision that it would replace.
    previous: Option<json::Revision>,
    pub(crate) changes: RevisionChanges,
}

impl Proposal {
    /// Signs the document as the mesh's next revision, and has the bot compare it with the current
    /// one.
    /// `is_local` says that the user didn't name the bot, so it's on this host.
    pub(crate) async fn new(
        server: &Client,
        is_local: bool,
        document: Document,
        key: &AdminKey,
        author: String,
    ) -> Result<Self, AskError> {
        let bot = state(server).await?;
        check_bot(server, is_local, &bot, key)?;
        check_release(server, &bot, &document).await?;
        let begun = Instant::now();
        while !server.get::<Rollout>(Rollout::PATH).await?.is_current {
            if begun.elapsed() > CATCH_UP_TIMEOUT {
                return Err(AskError::Refused(
                    "this bot doesn't have the mesh's latest revision yet; check `canary-bot \
                     status`, or use a different bot with --server"
                        .to_owned(),
                ));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let MeshFile { mesh_name, next_revision, revision: previous, .. } = state(server).await?;
        let mesh = match mesh_name.as_str() {
            "" => MeshName::default(),
            name => name.parse().map_err(|why| server.unreadable(why))?,
        };
        let signed_at = canary_net::clock::now().wall;
        let header = Header { mesh, number: next_revision, signed_at, author };
        let revision = Revision::sign(header, document, key).map_err(not_applied)?;
        let changes = submit(server, &revision, true).await?;
        Ok(Self { revision, previous, changes })
    }

    /// One line for each change.
    pub(crate) fn difference(&self) -> String {
        let mut text = String::new();
        for EntryChange { kind, subject, name, keys } in &self.changes.changes {
            let sign = match kind.as_str() {
                "added" => '+',
                "removed" => '-',
                _ => '~',
            };
            let keys =
                if keys.is_empty() { String::new() } else { format!("({})", keys.join(", ")) };
            let entry = format!("{name} {keys}");
            let line = format!("{sign} {subject:<8} {}", entry.trim());
            let _ = writeln!(text, "{}", printable(line.trim_end()));
        }
        text
    }

    /// Publishes it unless it changes nothing, and waits until all live nodes run it.
    pub(crate) async fn publish(
        self,
        server: &Client,
        timeout: Option<Duration>,
    ) -> Result<Outcome, AskError> {
        let same = self.previous.filter(|_| self.changes.is_same);
        let is_new = same.is_none();
        let (number, id) = match same {
            Some(previous) => (previous.number, previous.id),
            None => {
                submit(server, &self.revision, false).await?;
                (self.revision.header().number, self.revision.id())
            }
        };
        let rollout = wait(server, &id, timeout).await.map_err(|error| {
            AskError::Refused(format!(
                "revision {number} was published, but its progress is unknown: {}",
                canary_net::with_causes(&error)
            ))
        })?;
        match rollout.revision.as_ref().filter(|current| current.id != id) {
            Some(json::Revision { number, by, .. }) => Err(AskError::Refused(format!(
                "your file is not in force: {} applied revision {number} at the same time, and \
                 that one won; compare with --dry-run, then apply yours again",
                printable(by)
            ))),
            None if rollout.storage == Storage::Failing.as_str() => {
                Err(AskError::Refused(format!(
                    "revision {number} is in force, but no bot could store it. Fix the disk of \
                     --data-dir before you restart the bots; there's no need to repeat this"
                )))
            }
            None => Ok(Outcome { number, is_new, rollout }),
        }
    }
}

async fn state(server: &Client) -> Result<MeshFile, AskError> {
    server.get(MeshFile::PATH).await
}

/// The file has secrets, so these are checked before it goes anywhere.
fn check_bot(
    server: &Client,
    is_local: bool,
    bot: &MeshFile,
    key: &AdminKey,
) -> Result<(), AskError> {
    let (node, public) = (printable(&bot.node), key.public().to_string());
    let why = match &bot.admin_public_key {
        _ if !is_local && !server.is_confidential() => format!(
            "{} uses plain HTTP, which would expose the file's secrets; use https, or run this \
             command on a host in the mesh",
            server.url()
        ),
        _ if !bot.can_carry_secrets => format!(
            "the mesh port of {node} needs TLS and credentials to carry the file's secrets; see \
             \"Switch to shared TLS\" in docs/guides/operate.md"
        ),
        None => format!(
            "{node} doesn't accept a mesh file; give every bot the setting admin-public-key \
             = \"{public}\""
        ),
        Some(trusted) if *trusted != public => format!(
            "{node} only accepts files from a different key; its admin-public-key is {}, and \
             yours is {public}",
            printable(trusted)
        ),
        Some(_) => return Ok(()),
    };
    Err(not_applied(why))
}

/// An upgraded bot checks this for the whole mesh. One that isn't would only call the file invalid.
async fn check_release(
    server: &Client,
    bot: &MeshFile,
    document: &Document,
) -> Result<(), AskError> {
    let Some(why) = last_release::refusal(document, &[printable(&bot.node)]) else { return Ok(()) };
    let answer: Value = server.get("/version").await?;
    if answer["version"].as_str().is_some_and(is_last_release) {
        Err(not_applied(why))
    } else {
        Ok(())
    }
}

async fn submit(
    server: &Client,
    revision: &Revision,
    dry_run: bool,
) -> Result<RevisionChanges, AskError> {
    let body = json!(NewRevision { file: STANDARD.encode(revision.reveal()), dry_run });
    match server.post(MeshFile::PATH, Some(body)).await {
        Err(AskError::Refused(why)) => Err(not_applied(why)),
        answer => answer,
    }
}

fn not_applied(why: impl std::fmt::Display) -> AskError {
    AskError::Refused(format!("cannot apply the file: {why}"))
}

/// Waits until there's nothing more to wait for: the revision with this `id` is everywhere it can
/// get to, or it has been replaced.
async fn wait(server: &Client, id: &str, timeout: Option<Duration>) -> Result<Rollout, AskError> {
    let begun = Instant::now();
    let mut allowed = timeout.unwrap_or(TIMEOUT);
    loop {
        let answer = server.get::<Rollout>(Rollout::PATH).await;
        let mut is_over = false;
        if let Ok(rollout) = &answer {
            let nodes = u32::try_from(rollout.live_nodes).unwrap_or(u32::MAX);
            allowed = timeout.unwrap_or(TIMEOUT + TIMEOUT_PER_NODE * nodes);
            let is_on_its_way =
                rollout.behind.iter().any(|node| node.reason == Lag::Pending.as_str());
            let is_stuck = !is_on_its_way && begun.elapsed() >= STUCK_AFTER;
            let is_done = live_behind(rollout) == 0 && rollout.storage != Storage::Failing.as_str();
            // A bot that has just restarted knows neither its peers nor their revisions.
            is_over = rollout.is_current && (is_stuck || is_done)
                || rollout.revision.as_ref().is_some_and(|current| current.id != id);
        }
        if is_over || begun.elapsed() >= allowed {
            return answer;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The nodes that should run the revision by now. An old (Go) bot never will.
fn live_behind(rollout: &Rollout) -> usize {
    let excused = [Lag::Down, Lag::OlderRelease].map(Lag::as_str);
    rollout.behind.iter().filter(|node| !excused.contains(&&*node.reason)).count()
}

/// How far a revision has got.
pub(crate) struct Outcome {
    number: u32,
    is_new: bool,
    rollout: Rollout,
}

impl Outcome {
    /// Whether all live nodes run it.
    pub(crate) fn is_complete(&self) -> bool {
        self.rollout.is_current && live_behind(&self.rollout) == 0
    }

    /// Whether no bot that runs it has a data directory.
    pub(crate) fn is_only_in_memory(&self) -> bool {
        self.rollout.storage == Storage::Memory.as_str()
    }

    pub(crate) fn text(&self) -> String {
        let Self { number, is_new, rollout } = self;
        let is_any_down = rollout.behind.iter().any(|node| node.reason == Lag::Down.as_str());
        let noun = if is_any_down { "live node" } else { "node" };
        let nodes = match (live_behind(rollout), rollout.live_nodes) {
            (0, 1) => format!("the only {noun}"),
            (0, all) => format!("all {}", count(all, noun)),
            (behind, all) => format!("{} of {}", all.saturating_sub(behind), count(all, noun)),
        };
        let mut text = match is_new {
            true => format!("Applied revision {number} on {nodes}.\n"),
            false => format!("No changes. Revision {number} is in force on {nodes}.\n"),
        };
        let mut by_reason: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for NodeBehind { node, summary, .. } in &rollout.behind {
            by_reason.entry(summary).or_default().push(node);
        }
        for (reason, nodes) in by_reason {
            let line = format!("Not on {}: {reason}.", list_up_to(NODES_NAMED_MAX, nodes));
            let _ = writeln!(text, "{}", printable(&line));
        }
        text
    }
}
