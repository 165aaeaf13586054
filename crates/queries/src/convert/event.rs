//! Converts the events of the mesh and of incidents to their JSON shape.

use canary_core::{EventKind, Failure, NodeName, Wall};
use canary_insight::{Change, format};

use crate::json::{Event, Incident, time};
use crate::source::PeerMark;

/// The `kind` of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the API reference describes each one")]
pub enum EventType {
    NodeJoined,
    NodeRestarted,
    NodeSuspected,
    NodeDied,
    NodeRevived,
    NodeLeft,
    NodeMissing,
    NodeRemoved,
    NodeForgotten,
    PathFailed,
    PathRecovered,
    BotStalled,
    BotIsolated,
    BotHeard,
    NameConflict,
    NameRegained,
    JoinRefused,
    IncidentOpened,
    IncidentChanged,
    IncidentClosed,
    Mark,
    Notice,
    Break,
    SilenceSet,
    SilenceEnded,
    AlertSent,
    AlertDropped,
    ConfigChanged,
}

impl EventType {
    /// Stored events contain these names.
    fn as_str(self) -> &'static str {
        match self {
            Self::NodeJoined => "node_joined",
            Self::NodeRestarted => "node_restarted",
            Self::NodeSuspected => "node_suspected",
            Self::NodeDied => "node_died",
            Self::NodeRevived => "node_revived",
            Self::NodeLeft => "node_left",
            Self::NodeMissing => "node_missing",
            Self::NodeRemoved => "node_removed",
            Self::NodeForgotten => "node_forgotten",
            Self::PathFailed => "path_failed",
            Self::PathRecovered => "path_recovered",
            Self::BotStalled => "bot_stalled",
            Self::BotIsolated => "bot_isolated",
            Self::BotHeard => "bot_heard",
            Self::NameConflict => "name_conflict",
            Self::NameRegained => "name_regained",
            Self::JoinRefused => "join_refused",
            Self::IncidentOpened => "incident_opened",
            Self::IncidentChanged => "incident_changed",
            Self::IncidentClosed => "incident_closed",
            Self::Mark => "mark",
            Self::Notice => "notice",
            Self::Break => "break",
            Self::SilenceSet => "silence_set",
            Self::SilenceEnded => "silence_ended",
            Self::AlertSent => "alert_sent",
            Self::AlertDropped => "alert_dropped",
            Self::ConfigChanged => "config_changed",
        }
    }
}

/// The [`EventLog`](crate::record::event_log::EventLog) adds the sequence number.
impl Event {
    /// An event without details.
    pub fn new(at: Wall, kind: EventType) -> Self {
        Self { at: time(at), kind: kind.as_str().to_owned(), ..Self::default() }
    }

    /// Whether it is of this kind.
    pub fn is(&self, kind: EventType) -> bool {
        self.kind == kind.as_str()
    }

    /// Converts an event of the mesh.
    pub(crate) fn of_mesh(event: &canary_core::Event) -> Self {
        let base = |kind| Self::new(event.wall, kind);
        let node =
            |kind, name: &NodeName| Self { node: Some(name.as_str().to_owned()), ..base(kind) };
        let text = |kind, text: String| Self { text: Some(text), ..base(kind) };
        match &event.kind {
            EventKind::Joined(name) => node(EventType::NodeJoined, name),
            EventKind::Restarted(name) => node(EventType::NodeRestarted, name),
            EventKind::Suspected(name) => node(EventType::NodeSuspected, name),
            EventKind::Died(name) => node(EventType::NodeDied, name),
            EventKind::Revived(name) => node(EventType::NodeRevived, name),
            EventKind::Left(name) => node(EventType::NodeLeft, name),
            EventKind::Missing(name) => Self {
                text: Some("it is expected in the mesh, but is down".to_owned()),
                ..node(EventType::NodeMissing, name)
            },
            EventKind::Removed(name, why) => {
                Self { text: Some(why.to_string()), ..node(EventType::NodeRemoved, name) }
            }
            EventKind::Forgotten(name) => node(EventType::NodeForgotten, name),
            EventKind::PathFailed(name, failure) => {
                let text = Some("a probe from this bot failed".to_owned());
                Self { failure: Some(word(*failure)), text, ..node(EventType::PathFailed, name) }
            }
            EventKind::PathRecovered(name) => Self {
                text: Some("a probe from this bot succeeded".to_owned()),
                ..node(EventType::PathRecovered, name)
            },
            EventKind::Stalled(lasted) => text(
                EventType::BotStalled,
                format!("this bot was paused for {}", format::seconds(*lasted)),
            ),
            EventKind::Isolated => base(EventType::BotIsolated),
            EventKind::Heard => base(EventType::BotHeard),
            EventKind::NameConflict(target) => text(
                EventType::NameConflict,
                format!("another running node uses this name, at {target}"),
            ),
            EventKind::NameRegained => base(EventType::NameRegained),
            EventKind::NotLetIn(why) => text(EventType::JoinRefused, why.clone()),
        }
    }

    /// Converts a change of an incident.
    pub(crate) fn of_incident(event: &canary_insight::IncidentEvent) -> Self {
        let kind = match event.change {
            Change::Opened => EventType::IncidentOpened,
            Change::Changed => EventType::IncidentChanged,
            Change::Closed => EventType::IncidentClosed,
        };
        Self {
            incident: Some(Box::new(Incident::of(&event.incident))),
            ..Self::new(event.at, kind)
        }
    }

    /// Converts a mark that was set at another bot.
    pub fn of_peer_mark(PeerMark { at, node, text }: PeerMark) -> Self {
        Self { node: Some(node.to_string()), ..Self::mark(at, text) }
    }

    /// Creates a mark.
    pub fn mark(at: Wall, text: String) -> Self {
        Self { text: Some(text), ..Self::new(at, EventType::Mark) }
    }
}

/// The word for a kind of failure.
pub fn word(failure: Failure) -> String {
    failure.as_str().to_owned()
}
