//! Converts the events of the mesh and of incidents to their JSON shape.

use canary_core::{EventKind, Failure, NodeName, Wall};
use canary_insight::{Change, format};

use crate::json::{Event, Incident, time};
use crate::source::PeerMark;

/// The [`EventLog`](crate::record::event_log::EventLog) adds the sequence number.
impl Event {
    fn new(at: Wall, kind: &str) -> Self {
        Self { at: time(at), kind: kind.to_owned(), ..Self::default() }
    }

    /// Converts an event of the mesh.
    pub(crate) fn of_mesh(event: &canary_core::Event) -> Self {
        let base = |kind| Self::new(event.wall, kind);
        let node =
            |kind, name: &NodeName| Self { node: Some(name.as_str().to_owned()), ..base(kind) };
        let text = |kind, text: String| Self { text: Some(text), ..base(kind) };
        match &event.kind {
            EventKind::Joined(name) => node("node_joined", name),
            EventKind::Restarted(name) => node("node_restarted", name),
            EventKind::Suspected(name) => node("node_suspected", name),
            EventKind::Died(name) => node("node_died", name),
            EventKind::Revived(name) => node("node_revived", name),
            EventKind::Left(name) => node("node_left", name),
            EventKind::Missing(name) => Self {
                text: Some("the mesh expects it, and it is dead".to_owned()),
                ..node("node_missing", name)
            },
            EventKind::Removed(name, why) => {
                Self { text: Some(why.to_string()), ..node("node_removed", name) }
            }
            EventKind::Forgotten(name) => node("node_forgotten", name),
            EventKind::PathFailed(name, failure) => {
                let text = Some("an attempt of this bot failed".to_owned());
                Self { failure: Some(word(*failure)), text, ..node("path_failed", name) }
            }
            EventKind::PathRecovered(name) => Self {
                text: Some("an attempt of this bot succeeded".to_owned()),
                ..node("path_recovered", name)
            },
            EventKind::Stalled(lasted) => text(
                "bot_stalled",
                format!("the loop of this bot did not run for {}", format::seconds(*lasted)),
            ),
            EventKind::Isolated => base("bot_isolated"),
            EventKind::Heard => base("bot_heard"),
            EventKind::NameConflict(target) => {
                text("name_conflict", format!("another living node has this name, at {target}"))
            }
            EventKind::NameRegained => base("name_regained"),
            EventKind::NotLetIn(why) => text("join_refused", why.clone()),
        }
    }

    /// Converts a change of an incident.
    pub(crate) fn of_incident(event: &canary_insight::IncidentEvent) -> Self {
        let kind = match event.change {
            Change::Opened => "incident_opened",
            Change::Changed => "incident_changed",
            Change::Closed => "incident_closed",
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
        Self { text: Some(text), ..Self::new(at, "mark") }
    }
}

/// The word for a kind of failure.
pub fn word(failure: Failure) -> String {
    failure.as_str().to_owned()
}
