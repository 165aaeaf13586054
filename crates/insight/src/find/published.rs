//! The open incidents that other bots list in their rows. `monitor/publisher.rs` decides which bots
//! do that.
//!
//! The entry has the time of its writer, and then for each incident: its id, its network, whether the
//! writer is alone in that network, and its state. An incident of the main network has no state,
//! because every bot has the evidence for it.

use std::time::Duration;

use canary_core::{MemberView, NodeName, Now, Reader, Snapshot, Topic, Wall, put_varint};

use crate::model::limits::{CLOCK_WRONG, OPEN_MAX};
use crate::types::clock::apart;
use crate::types::incident::packed::{
    put_bytes, put_state, put_text, read_bytes, read_flag, read_state, read_text, shifted,
};
use crate::types::incident::{Course, Id, IncidentState};

/// The most names of one list in a state. Four such lists fit into an entry.
const NAMES_MAX: usize = 256;
/// A state with more bytes is written with only a few names.
const STATE_BYTES_MAX: usize = 12 * 1024;
const NAMES_MIN: usize = 8;

/// One incident in the row of one bot.
#[derive(Debug)]
pub(crate) struct PublishedIncident<'a> {
    pub(crate) id: Id,
    pub(crate) by: &'a NodeName,
    /// `None` for the main network.
    pub(crate) network: Option<&'a str>,
    /// Whether that bot reaches no peer in the network.
    pub(crate) is_alone: bool,
    packed: &'a [u8],
    /// How long ago it was written.
    age: Duration,
    /// How far the clock of this bot is ahead of that of the writer. Zero if they roughly agree.
    ahead_millis: i64,
}

impl PublishedIncident<'_> {
    /// `None` for the main network, or if the bytes are malformed.
    pub(crate) fn state(&self) -> Option<IncidentState> {
        let mut state = read_state(&mut Reader(self.packed), self.id, self.ahead_millis)?;
        state.set_network(self.network?);
        // The end of an outage would have been published at once.
        if state.course == Course::Outage {
            let age_millis = self.age.as_millis().try_into().ok()?;
            state.last_sign = shifted(state.last_sign, age_millis)?;
            if let Some(outage) = state.outages.last_mut() {
                outage.end = shifted(outage.end, age_millis)?;
            }
        }
        Some(state)
    }
}

/// The incidents of all present bots, sorted by their names. `now` has the clock of most bots.
pub(crate) fn read(snapshot: &Snapshot, now: Now) -> Vec<PublishedIncident<'_>> {
    let current = snapshot.present().filter(|member| !member.row_is_of_before);
    current.filter_map(|member| read_entry(member, now)).flatten().collect()
}

/// `None` if there is no entry, or if it is malformed.
fn read_entry(member: &MemberView, now: Now) -> Option<Vec<PublishedIncident<'_>>> {
    let (packed, age) = member.row.as_ref()?.entry(Topic::Incidents, now.time)?;
    let mut reader = Reader(packed);
    let by_writer = Wall::from_unix_millis(reader.varint().ok()?);
    let by_reader = now.wall.back(age);
    let mut ahead_millis = 0;
    if apart(by_reader, by_writer) > CLOCK_WRONG {
        let difference = i128::from(by_reader.unix_millis()) - i128::from(by_writer.unix_millis());
        ahead_millis = difference.try_into().ok()?;
    }
    let mut incidents = Vec::new();
    while !reader.0.is_empty() && incidents.len() < OPEN_MAX {
        incidents.push(PublishedIncident {
            id: Id(reader.varint().ok()?),
            by: &member.record.name,
            network: Some(read_network(&mut reader)?).filter(|name| !name.is_empty()),
            is_alone: read_flag(&mut reader)?,
            packed: read_bytes(&mut reader)?,
            age,
            ahead_millis,
        });
    }
    Some(incidents)
}

/// The name becomes a part of links and labels.
fn read_network<'a>(reader: &mut Reader<'a>) -> Option<&'a str> {
    let name = read_text(reader)?;
    let is_plain = name.bytes().all(|sign| sign.is_ascii_alphanumeric() || b"-_".contains(&sign));
    is_plain.then_some(name)
}

/// The begin of an entry that is written `now`.
pub(crate) fn pack_head(now: Wall) -> Vec<u8> {
    let mut packed = Vec::new();
    put_varint(&mut packed, now.unix_millis());
    packed
}

/// One incident of an entry.
pub(crate) fn pack(incident: &IncidentState, is_alone: bool) -> Vec<u8> {
    let mut state = Vec::new();
    if incident.network.is_some() {
        put_state(&mut state, incident, NAMES_MAX);
    }
    if state.len() > STATE_BYTES_MAX {
        state.clear();
        put_state(&mut state, incident, NAMES_MIN);
    }
    let mut packed = Vec::new();
    put_varint(&mut packed, incident.id.0);
    put_text(&mut packed, incident.network.as_deref().unwrap_or_default());
    packed.push(is_alone.into());
    put_bytes(&mut packed, &state);
    packed
}
