//! Keeps the open alerts and the silences in a ConfigMap, so that they survive the deletion of all
//! pods.
//!
//! Every bot reads the ConfigMap once, and one bot writes it. In a partition, each side has such a
//! writer, so the smaller sides share a second set of keys. The bots never read it again, because a side
//! that learned of another's alerts would resolve them.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::{Duration, Instant};

use canary_alerts::Monitor;
use canary_core::{MemberView, NodeName, RowEntry, Snapshot, Status, Time, Topic, stable_hash};
use canary_net::Alarm;
use canary_node::Reader;
use http::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::time::sleep;
use tracing::{info, warn};

use super::api::Api;
use crate::diagnosis::Explained;

/// Follows a file's name in the key that a minority writes.
const MINORITY: &str = ".minority";
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time that the monitor needs to write what it has merged into its own files.
const MERGE_TIME: Duration = Duration::from_secs(3);
/// How often the writer compares the ConfigMap without a change, in case someone has emptied it.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// If every bot makes a request, this pause keeps them to 20 per second in all.
const PAUSE_PER_NODE: Duration = Duration::from_millis(50);

/// How much of the mesh a writer is in contact with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Whole,
    Majority,
    Minority,
}

impl Side {
    fn of(snapshot: &Snapshot) -> Self {
        let present = snapshot.present().map(|member| &member.record.name);
        let own = BTreeSet::from_iter(present.chain([&snapshot.me.name]));
        let dead = snapshot.nodes().filter(|member| member.status == Status::Dead);
        let lost = BTreeSet::from_iter(dead.map(|member| &member.record.name));
        match lost.len() {
            // A bot that has started in a partition knows no other node.
            0 if own.len() == 1 => Self::Minority,
            0 => Self::Whole,
            // The first name decides between two halves.
            lost_count if (lost_count, own.first()) < (own.len(), lost.first()) => Self::Majority,
            _ => Self::Minority,
        }
    }
}

/// The ConfigMap of this pod's release.
#[derive(Clone, Debug)]
pub(crate) struct StateStore {
    api: Api,
    path: String,
    is_merged: bool,
    /// The files as of the latest poll, and whether a change of them may still be unwritten.
    files: BTreeMap<String, String>,
    has_changed: bool,
}

impl StateStore {
    /// The chart names the ConfigMap as `NAMESPACE/NAME`.
    pub(super) fn of_pod(api: Api) -> Option<Self> {
        let name = std::env::var("CANARY_STATE").ok()?;
        let (namespace, name) = name.split_once('/')?;
        Some(Self::new(api, format!("/api/v1/namespaces/{namespace}/configmaps/{name}")))
    }

    fn new(api: Api, path: String) -> Self {
        Self { api, path, is_merged: false, files: BTreeMap::new(), has_changed: false }
    }

    /// Never returns.
    pub(crate) async fn keep(mut self, explained: Explained, reader: Reader) {
        let mut logged = None;
        loop {
            let Err(why) = self.keep_until_failure(&explained, &reader).await;
            // Another bot takes over.
            publish(&reader, Vec::new());
            if logged.as_ref() != Some(&why) {
                warn!(why, "cannot use the ConfigMap for open alerts and silences; retrying");
                logged = Some(why);
            }
            sleep(RETRY_PAUSE + pause(&reader.snapshot())).await;
        }
    }

    async fn keep_until_failure(
        &mut self,
        explained: &Explained,
        reader: &Reader,
    ) -> Result<Infallible, String> {
        let config_map = self.read().await?;
        if !std::mem::replace(&mut self.is_merged, true) {
            merge(&config_map, explained);
            sleep(MERGE_TIME).await;
        }
        // A mesh can span several releases and clusters, each with its own ConfigMap.
        let uid = config_map["metadata"]["uid"].as_str().unwrap_or_default();
        let store = stable_hash(uid.bytes()).to_le_bytes();
        let mut is_published = false;
        let mut written: Option<(Side, Instant)> = None;
        let mut alarm = Alarm::default();
        loop {
            is_published = is_published || publish(reader, store.to_vec());
            alarm.tick(POLL_INTERVAL).await;
            let files = explained.driver.shared_files();
            self.has_changed |= files != self.files;
            self.files = files;
            let snapshot = reader.snapshot();
            if !is_writer(&snapshot, &store) {
                (written, self.has_changed) = (None, false);
                continue;
            }
            let side = Side::of(&snapshot);
            let is_current = written
                .is_some_and(|(before, at)| before == side && at.elapsed() < REFRESH_INTERVAL);
            if !self.has_changed && (is_current || side == Side::Minority) {
                continue;
            }
            if side == Side::Minority {
                // If the pod network fails, every bot is a minority.
                let share = snapshot.me.instance.0 as f64 / u64::MAX as f64;
                sleep(pause(&snapshot).mul_f64(share)).await;
            }
            self.write(side, &explained.driver.read(Monitor::shared_files)).await?;
            (written, self.has_changed) = (Some((side, Instant::now())), false);
        }
    }

    async fn read(&self) -> Result<Value, String> {
        self.api.send(Method::GET, &self.path, None).await?.map_err(|status| self.refused(status))
    }

    /// `names` are all the files that a bot with these settings can have.
    async fn write(&self, side: Side, names: &[String]) -> Result<(), String> {
        loop {
            let mut config_map = self.read().await?;
            let stored = data(&config_map);
            let updated = updated(stored.clone(), &self.files, side, names);
            if updated == stored {
                return Ok(());
            }
            config_map["data"] = json!(updated);
            match self.api.send(Method::PUT, &self.path, Some(config_map)).await? {
                Ok(_) => return Ok(()),
                Err(StatusCode::CONFLICT) => sleep(POLL_INTERVAL).await,
                Err(status) => return Err(self.refused(status)),
            }
        }
    }

    fn refused(&self, status: StatusCode) -> String {
        format!("the API server returned {status} for {}", self.path)
    }
}

/// Says which ConfigMap this bot can write, or none. Returns false if the bot is too busy.
fn publish(reader: &Reader, store: Vec<u8>) -> bool {
    RowEntry::new(Topic::StateStore, store).is_some_and(|entry| reader.publish_entry(entry, false))
}

fn pause(snapshot: &Snapshot) -> Duration {
    PAUSE_PER_NODE * u32::try_from(snapshot.members.len()).unwrap_or(u32::MAX)
}

/// Whether this bot comes first among those that can write the same ConfigMap.
fn is_writer(snapshot: &Snapshot, store: &[u8]) -> bool {
    let mut writers = snapshot.present().filter(|member| can_write(member, store));
    snapshot.settled && writers.all(|member| rank(&snapshot.me.name) < rank(&member.record.name))
}

fn can_write(member: &MemberView, store: &[u8]) -> bool {
    let entry = member.row.as_ref().and_then(|row| row.entry(Topic::StateStore, Time::ZERO));
    entry.is_some_and(|(packed, _)| packed == store)
}

fn rank(name: &NodeName) -> u64 {
    stable_hash(name.as_str().bytes())
}

fn data(config_map: &Value) -> BTreeMap<String, String> {
    serde_json::from_value(config_map["data"].clone()).unwrap_or_default()
}

fn merge(config_map: &Value, explained: &Explained) {
    let stored = data(config_map);
    for (key, text) in &stored {
        let name = key.trim_end_matches(MINORITY);
        explained.driver.call(|monitor, _| monitor.merge(name, text, canary_net::clock::now()));
    }
    if !stored.is_empty() {
        info!("read the open alerts and silences from the ConfigMap");
    }
}

/// The ConfigMap's data after a write. A bot that reaches every node knows all that the other sides
/// stored, and also removes the ledgers of receivers that are gone.
fn updated(
    mut stored: BTreeMap<String, String>,
    files: &BTreeMap<String, String>,
    side: Side,
    names: &[String],
) -> BTreeMap<String, String> {
    if side == Side::Whole {
        stored.retain(|key, _| names.contains(key));
    }
    let suffix = if side == Side::Minority { MINORITY } else { "" };
    for (name, text) in files {
        stored.insert(format!("{name}{suffix}"), text.clone());
    }
    stored
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(entries: &str) -> BTreeMap<String, String> {
        let entries = entries.split(' ').filter_map(|entry| entry.split_once('='));
        entries.map(|(key, text)| (key.to_owned(), text.to_owned())).collect()
    }

    #[test]
    fn no_side_of_a_partition_overwrites_what_another_has_stored() {
        let stored = map("ledger=old ledger.minority=other removed=old silences=kept");
        let names = ["ledger", "silences"].map(str::to_owned);
        for (side, expected) in [
            (Side::Minority, "ledger=old ledger.minority=new removed=old silences=kept"),
            (Side::Majority, "ledger=new ledger.minority=other removed=old silences=kept"),
            (Side::Whole, "ledger=new silences=kept"),
        ] {
            assert_eq!(updated(stored.clone(), &map("ledger=new"), side, &names), map(expected));
        }
    }
}
