//! The parts that the messages to all receivers have in common.

use std::sync::Arc;

use canary_alerts::{MessageKind, Notification};
use canary_core::{MeshName, NodeName, Now, Wall};
use canary_insight::{Confidence, Culprit, Id, IncidentState, IncidentText};
use canary_queries::json::{Incident, time};

use crate::runbook::{self, Runbook};

/// The id of the test alert.
pub(super) const TEST: Id = Id(0);

/// The bot that sends a message, and what it knows beyond the incident.
#[derive(Clone, Debug)]
pub(super) struct Reporter<'a> {
    pub(super) mesh: &'a MeshName,
    pub(super) node: &'a NodeName,
    /// The URL of the page.
    pub(super) page: Option<String>,
    /// How to reach the page if that URL only works inside a cluster.
    pub(super) tunnel: Option<Tunnel>,
    /// How far the clock of this host is behind that of the mesh, which incidents use.
    pub(super) clock_behind_millis: i64,
}

/// A forwarded port that leads to the page of a pod.
#[derive(Clone, Debug)]
pub(super) struct Tunnel {
    pub(super) command: String,
    /// The URL of the page while the command runs.
    pub(super) page: String,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(mesh: &'a MeshName, node: &'a NodeName, page: Option<String>) -> Self {
        Self { mesh, node, page, tunnel: None, clock_behind_millis: 0 }
    }

    /// The time on the clock of the mesh.
    pub(super) fn now(&self) -> Wall {
        let own = canary_net::clock::wall().unix_millis();
        Wall::from_unix_millis(own.saturating_add_signed(self.clock_behind_millis))
    }

    pub(super) fn location(&self) -> String {
        let mesh = self.mesh.as_str();
        if mesh.is_empty() { String::new() } else { format!(" in {mesh}") }
    }

    /// The link to an incident of a message on the page: the one with its id, or else the first.
    pub(super) fn link(&self, message: &Notification) -> Option<String> {
        Some(link_on(self.page.as_ref()?, message))
    }

    /// The command that opens a tunnel, and the link that works through it. A Resolved needs neither.
    pub(super) fn tunnel(&self, message: &Notification) -> Option<(&str, String)> {
        let tunnel = self.tunnel.as_ref().filter(|_| message.kind != MessageKind::Ended)?;
        Some((&tunnel.command, link_on(&tunnel.page, message)))
    }

    /// The link to the runbook for an incident, which the bot serves beside its page.
    pub(super) fn runbook_url(&self, incident: &IncidentState) -> Option<String> {
        Some(runbook_on(self.page.as_ref()?, incident))
    }

    /// The same for people, who may need the tunnel.
    pub(super) fn runbook_link(&self, incident: &IncidentState) -> Option<String> {
        match &self.tunnel {
            Some(tunnel) => Some(runbook_on(&tunnel.page, incident)),
            None => self.runbook_url(incident),
        }
    }
}

fn link_on(page: &str, message: &Notification) -> String {
    let own = message.members.iter().find(|member| member.id == message.incident.id);
    // A fault that comes back has the same id, so the link has a time within this one.
    let (id, at) = match (message.kind, own.or(message.members.first())) {
        _ if message.incident.id == TEST => return page.to_owned(),
        (MessageKind::Reminder, _) => return format!("{page}?tab=alerts"),
        // The members of a resolution may only be a list of what has recovered, which no bot
        // records.
        (MessageKind::Ended, _) if own.is_none() => (message.incident.id, message.incident.since),
        (_, Some(member)) => (member.id, member.opened),
        (_, None) => (message.incident.id, message.incident.opened),
    };
    let at = time(at);
    let second = at.split('.').next().unwrap_or_default();
    format!("{page}?incident={id}&time={second}Z")
}

fn runbook_on(page: &str, incident: &IncidentState) -> String {
    let path = match incident.id {
        TEST => runbook::PATH.to_owned(),
        _ => Runbook::of(&Incident::of(incident)).path(),
    };
    format!("{}{path}", page.trim_end_matches('/'))
}

/// How far one wall clock is behind another. They may have been read at different moments.
pub(super) fn behind_millis(own: Now, other: Now) -> i64 {
    let earlier = own.time.min(other.time);
    let read = |now: Now| now.wall.back(now.time.since(earlier)).unix_millis().cast_signed();
    read(other).saturating_sub(read(own))
}

/// Shortens a text to a number of bytes.
pub(super) fn cut(mut text: String, bytes_max: usize) -> String {
    if text.len() > bytes_max {
        let end = (0..=bytes_max - '…'.len_utf8()).rfind(|at| text.is_char_boundary(*at));
        text.replace_range(end.unwrap_or_default().., "…");
    }
    text
}

/// A message about an incident that does not exist.
pub(super) fn test(kind: MessageKind, node: &NodeName, now: Wall) -> Notification {
    let summary = match kind {
        MessageKind::Ended => format!("The test alert from canary-bot on {node} has ended."),
        _ => format!("This is a test alert from canary-bot on {node}. Nothing is wrong."),
    };
    let evidence = vec!["someone ran canary-bot alert test".to_owned()];
    let incident = IncidentState {
        culprit: Culprit::Target("test".to_owned()),
        closed: (kind == MessageKind::Ended).then_some(now),
        confidence: Confidence::High,
        text: IncidentText { summary, evidence, ..IncidentText::default() },
        ..IncidentState::unknown(TEST, now)
    };
    Notification {
        headline: "test alert".to_owned(),
        ..Notification::new(Arc::new(incident), kind)
    }
}
