//! The record of one message to a receiver of alerts.

use canary_core::{NodeName, Reader, Wall, put_varint};

use super::incident::{Id, Severity, packed};

/// The longest headline in a record.
pub const HEADLINE_CHARS_MAX: usize = 200;
/// The most incidents of one message that are recorded.
pub const INCIDENTS_MAX: usize = 8;

/// A message that a receiver has accepted, or never got. Its times are of the clock of this bot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotificationRecord {
    /// The bot that has sent it, or has tried to.
    pub sender: NodeName,
    /// Tells it from the other messages of its sender.
    pub serial: u64,
    /// Identifies the receiver among the bots.
    pub receiver: u64,
    /// The id of its alert.
    pub alert: Id,
    /// Its effect at the receiver.
    pub effect: Effect,
    /// The severity of its alert.
    pub severity: Severity,
    /// When it was accepted or given up.
    pub at: Wall,
    /// When its fault began.
    pub since: Wall,
    /// The fault in about ten words.
    pub headline: String,
    /// The incidents that it is about, the most important first.
    pub incidents: Vec<Id>,
}

/// The effect of a message. Rows and files have these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It opened an alert.
    Opened = 0,
    /// It made a warning critical.
    Raised = 1,
    /// It ended an alert.
    Ended = 2,
    /// It was due, and the receiver accepted no attempt.
    Dropped = 3,
    /// It listed the alerts that were still open.
    Reminded = 4,
    /// It was a test.
    Tested = 5,
}

impl Effect {
    const ALL: [Self; 6] =
        [Self::Opened, Self::Raised, Self::Ended, Self::Dropped, Self::Reminded, Self::Tested];

    /// The lower-case name, as in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Opened => "opened",
            Self::Raised => "raised",
            Self::Ended => "ended",
            Self::Dropped => "dropped",
            Self::Reminded => "reminded",
            Self::Tested => "tested",
        }
    }

    /// Whether its alert is open afterwards.
    pub const fn leaves_open(self) -> bool {
        matches!(self, Self::Opened | Self::Raised)
    }
}

impl NotificationRecord {
    /// Later releases may append to it.
    pub fn pack(&self, out: &mut Vec<u8>, now: Wall) {
        let mut bytes = vec![self.effect as u8];
        packed::put_text(&mut bytes, self.sender.as_str());
        for number in [self.serial, self.receiver, self.alert.0] {
            put_varint(&mut bytes, number);
        }
        packed::put_severity(&mut bytes, self.severity);
        packed::put_age(&mut bytes, self.at, now);
        packed::put_age(&mut bytes, self.since, now);
        packed::put_text(&mut bytes, &self.headline);
        bytes.push(self.incidents.len() as u8);
        for incident in &self.incidents {
            put_varint(&mut bytes, incident.0);
        }
        packed::put_bytes(out, &bytes);
    }

    /// `None` if it is malformed.
    pub fn read(bytes: &[u8], packed_at: Wall) -> Option<Self> {
        let reader = &mut Reader(bytes);
        let mut record = Self {
            effect: *Effect::ALL.get(usize::from(reader.byte().ok()?))?,
            sender: packed::read_text(reader)?.parse().ok()?,
            serial: reader.varint().ok()?,
            receiver: reader.varint().ok()?,
            alert: Id(reader.varint().ok()?),
            severity: packed::read_severity(reader)?,
            at: packed::read_age(reader, packed_at)?,
            since: packed::read_age(reader, packed_at)?,
            headline: packed::read_text(reader)?.chars().take(HEADLINE_CHARS_MAX).collect(),
            incidents: Vec::new(),
        };
        for _ in 0..usize::from(reader.byte().ok()?).min(INCIDENTS_MAX) {
            record.incidents.push(Id(reader.varint().ok()?));
        }
        Some(record)
    }
}
