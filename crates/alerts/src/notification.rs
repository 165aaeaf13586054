//! A notification to a receiver.

pub(crate) mod wording;

use std::collections::BTreeSet;
use std::sync::Arc;

use canary_core::{NodeName, Snapshot, Wall};
use canary_insight::cluster::pod_network_id;
use canary_insight::{Course, Culprit, Effect, HEADLINE_CHARS_MAX, IncidentState, Severity, Tense};

use self::wording::Fault;
use crate::ledger::alert::{Alert, Summary};
use crate::ledger::cover::Cover;
use crate::ledger::labels::AlertLabels;
use crate::ledger::scope::Scope;
use crate::types::component::{Component, ComponentId};
use crate::types::filter::AlertFilter;

/// What a notification says about its incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// The incident has opened.
    Opened,
    /// The incident is still open. Only sent to receivers that forget alerts.
    Repeated,
    /// The incident is over.
    Ended,
    /// Lists the faults of all alerts that are still open. It belongs to none of them.
    Reminder,
}

/// What the time from the start of a fault to its resolution means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// The bots have seen the fault last this long.
    Measured,
    /// No bot was measuring for a part of it.
    WithGap,
    /// The alert ends, but the fault doesn't.
    Unfinished,
}

/// Some recipients of a mail, by their positions in its list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recipients(u128);

impl Recipients {
    /// The most recipients that a list may have.
    pub const MAX: usize = u128::BITS as usize;

    /// Whether there are none.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether the one at this position is among them.
    pub fn contains(self, position: usize) -> bool {
        self.0 >> position & 1 == 1
    }
}

impl FromIterator<usize> for Recipients {
    fn from_iter<I: IntoIterator<Item = usize>>(positions: I) -> Self {
        Self(positions.into_iter().fold(0, |bits, position| bits | 1 << position))
    }
}

/// A notification that a receiver needs.
#[derive(Clone, Debug)]
pub struct Notification {
    /// Describes the fault. Its id is the alert's id.
    pub incident: Arc<IncidentState>,
    /// The incidents that the notification is about, most important first. Empty if this bot hasn't
    /// seen the fault.
    pub members: Vec<Arc<IncidentState>>,
    /// The fault in about ten words.
    pub headline: String,
    /// The headline in the past tense, if it can't be derived from the incidents.
    pub past_headline: Option<String>,
    /// The labels, which are the same in all of an alert's notifications.
    pub labels: AlertLabels,
    /// Whether this opens, repeats or resolves the alert.
    pub kind: MessageKind,
    /// The fault's highest severity since the alert opened.
    pub severity: Severity,
    /// The alert's current severity at the receiver, if that's lower.
    pub severity_before: Option<Severity>,
    /// Whether another bot should have sent this notification first.
    pub is_takeover: bool,
    /// Whether the sender is cut off from most nodes.
    pub is_from_minority: bool,
    /// Whether this repeats a resolution that the receiver has already accepted.
    pub is_repeated_end: bool,
    /// Whether the alert resolves without a recovery, because its host, check or receiver was
    /// removed.
    pub is_removal: bool,
    /// How to read the times in a resolution.
    pub length: Length,
    /// The hosts and checks that this notification adds to its alert.
    pub cover: Cover,
    /// A number for each time the alert became critical, unique among alerts with this id.
    pub raises: BTreeSet<u64>,
    /// For a pager, what precedes the alert's id in its key. There are several if bots with different
    /// mesh IDs have opened the alert, and none if 0.5.0 stored it with only the mesh name.
    pub key_prefixes: BTreeSet<String>,
    /// The alerts that Alertmanager gets. If this is empty, it gets a single alert with `labels`.
    pub routed: Vec<RoutedAlert>,
    /// If some recipients of a mail already have this notification, those that don't.
    pub retried_for: Option<Recipients>,
}

/// The part of a notification that belongs to one label set.
#[derive(Clone, Debug)]
pub struct RoutedAlert {
    /// The labels of a dead host, a zone or an incident.
    pub labels: AlertLabels,
    /// Describes the fault under these labels.
    pub incident: Arc<IncidentState>,
    /// Whether none of the alert's earlier notifications had these labels.
    pub is_new: bool,
    /// Whether the components under these labels have recovered ahead of the others.
    pub is_over: bool,
}

impl Notification {
    /// A notification about one incident, without labels.
    pub fn new(incident: Arc<IncidentState>, kind: MessageKind) -> Self {
        Self::of_members(vec![incident], kind)
    }

    /// The first notification about some incidents. It takes the first incident's id and labels.
    pub(crate) fn about(
        members: Vec<Arc<IncidentState>>,
        kind: MessageKind,
        snapshot: &Snapshot,
    ) -> Self {
        let mut notification = Self::of_members(members, kind);
        // Each bot blames its own node for this incident, but all must use the same labels.
        if notification.incident.id != pod_network_id() {
            notification.labels = AlertLabels::of(&notification.members[0].culprit, snapshot);
        }
        notification
    }

    /// A follow-up notification for an alert. Without `members`, the alert's record describes it.
    pub(crate) fn of_alert(
        alert: &Alert,
        members: Vec<Arc<IncidentState>>,
        kind: MessageKind,
    ) -> Self {
        let mut notification = if members.is_empty() {
            let mut incident = alert.incident();
            let headline = alert.summary.as_ref().map(|summary| summary.headline.as_str());
            let headline = wording::describe_unseen(headline, &mut incident);
            Self { members, headline, ..Self::new(Arc::new(incident), kind) }
        } else {
            Self::of_members(members, kind)
        };
        let incident = Arc::make_mut(&mut notification.incident);
        incident.id = alert.id;
        // Every other kind of notification is about the fault's current symptom.
        if kind == MessageKind::Ended {
            incident.since = alert.since;
            wording::clear_notes(incident);
            notification.raises.clone_from(&alert.raises);
        }
        notification.severity = alert.severity.unwrap_or(notification.severity);
        notification.labels =
            alert.summary.as_ref().map(|of| of.labels.clone()).unwrap_or_default();
        notification
    }

    /// `members` must not be empty.
    pub(crate) fn of_members(members: Vec<Arc<IncidentState>>, kind: MessageKind) -> Self {
        let mut incident = IncidentState::clone(&members[0]);
        if let Some(culprit) = common_culprit(&members) {
            incident.culprit = culprit;
        }
        let fault = Fault { members: &members, culprit: &incident.culprit };
        let headline =
            fault.headline(if incident.is_open() { Tense::Present } else { Tense::Past });
        incident.text = fault.text();
        Self {
            headline,
            past_headline: None,
            members,
            labels: AlertLabels::default(),
            kind,
            severity: incident.severity,
            severity_before: None,
            is_takeover: false,
            is_from_minority: false,
            is_repeated_end: false,
            is_removal: false,
            length: Length::Measured,
            cover: Cover::default(),
            raises: BTreeSet::new(),
            key_prefixes: BTreeSet::new(),
            routed: Vec::new(),
            retried_for: None,
            incident: Arc::new(incident),
        }
    }

    /// The text that follows the headline.
    pub fn details(&self, now: Wall) -> String {
        wording::details(self, now)
    }

    /// Whether this opens its alert or raises it to critical.
    pub fn opens_or_raises(&self) -> bool {
        self.kind == MessageKind::Opened || self.severity_before.is_some()
    }

    /// The effect on the alert if the receiver accepts this notification. `None` for a mere repeat.
    pub fn effect(&self) -> Option<Effect> {
        match self.kind {
            _ if self.severity_before.is_some() => Some(Effect::Raised),
            MessageKind::Opened => Some(Effect::Opened),
            MessageKind::Ended if !self.is_repeated_end => Some(Effect::Ended),
            MessageKind::Reminder => Some(Effect::Reminded),
            MessageKind::Ended | MessageKind::Repeated => None,
        }
    }

    /// Copies everything that an opening notification says into the alert's record.
    pub(crate) fn describe(&self, alert: &mut Alert) {
        let Self { incident, members, .. } = self;
        alert.severity.get_or_insert(self.severity);
        alert.since = incident.since;
        alert.is_outage = incident.course == Course::Outage;
        for member in members {
            alert.scope.add(&Scope::of(member));
        }
        alert.summary = Some(self.summary());
    }

    pub(crate) fn summary(&self) -> Summary {
        Summary {
            kind: self.incident.kind,
            culprit: self.incident.culprit.clone(),
            headline: self.headline_in_past().chars().take(HEADLINE_CHARS_MAX).collect(),
            labels: self.labels.clone(),
        }
    }

    /// The notification's hosts and checks, and the paths of its incidents.
    pub(crate) fn components(&self) -> BTreeSet<ComponentId> {
        let pairs = self.members.iter().map(|member| Component::Paths(member.id).id());
        self.cover.covered().chain(pairs).collect()
    }

    /// Sets a headline that's true on either side of a partition, and also if the `lost` nodes are dead.
    pub(crate) fn describe_partition(&mut self, side: &[NodeName], lost: &[NodeName]) {
        self.headline = wording::partition_headline(side, lost, Tense::Present);
        self.past_headline = Some(wording::partition_headline(side, lost, Tense::Past));
    }

    /// Says which of the incidents' components are new, and `since` when they've been failing.
    pub(crate) fn describe_new(&mut self, components: &[&Component], since: Wall, now: Wall) {
        let names: BTreeSet<_> = components.iter().map(ToString::to_string).collect();
        if !names.is_empty() {
            let incident = Arc::make_mut(&mut self.incident);
            incident.since = since;
            wording::add_new(&mut self.headline, incident, &names, now);
        }
    }

    pub(crate) fn headline_in_past(&self) -> String {
        self.past_headline.clone().unwrap_or_else(|| self.fault().headline(Tense::Past))
    }

    /// Only valid for a notification that has members.
    fn fault(&self) -> Fault<'_> {
        Fault { members: &self.members, culprit: &self.incident.culprit }
    }

    /// Lists the hosts and checks that work again, unless the headline already names them all.
    pub(crate) fn note_recovered(&mut self, components: &[&Component]) {
        wording::add_recovered(Arc::make_mut(&mut self.incident), &self.headline, components);
    }

    /// Says that the fault ended `at` this time, apart from a small `rest`.
    pub(crate) fn close(&mut self, at: Wall, rest: &[Arc<IncidentState>]) {
        if !self.members.is_empty() || self.past_headline.is_some() {
            self.headline = self.headline_in_past();
        }
        let incident = Arc::make_mut(&mut self.incident);
        incident.closed = Some(at.max(incident.since));
        if self.kind == MessageKind::Opened {
            wording::add_late(incident);
        }
        wording::add_rest(&mut self.headline, rest);
    }

    /// `rank` is how many bots come before this one.
    pub(crate) fn with_rank(self, rank: usize) -> Self {
        Self { is_takeover: rank > 0, ..self }
    }

    /// Says whether the fault is flapping, and gives the incident the notification's severity.
    pub(crate) fn with_flapping(mut self, filter: AlertFilter) -> Self {
        let incident = Arc::make_mut(&mut self.incident);
        incident.severity = self.severity;
        if let Some(flapping) = filter.flapping(incident).filter(|_| !filter.has_lasted(incident)) {
            wording::add_flapping(incident, flapping);
        }
        self
    }
}

/// The combined culprit of several incidents. `None` if the first one's culprit stands for them all.
fn common_culprit(members: &[Arc<IncidentState>]) -> Option<Culprit> {
    let first = &members[0];
    let mut nodes = BTreeSet::new();
    let mut targets = BTreeSet::new();
    let mut has_more_pairs = false;
    for member in members {
        match &member.culprit {
            Culprit::Target(target) => targets.extend([target.as_str()]),
            Culprit::Path { source, target, .. } => nodes.extend([source, target]),
            Culprit::Groups { from, to, .. } => {
                nodes.extend(if from.nodes.len() <= to.nodes.len() {
                    &from.nodes
                } else {
                    &to.nodes
                });
            }
            culprit => nodes.extend(culprit.nodes()),
        }
        has_more_pairs |= !Arc::ptr_eq(member, first)
            && !member.pairs.sources.is_empty()
            && !Scope::of(member).is_within(&Scope::of(first));
    }
    if has_more_pairs && !nodes.is_empty() {
        return Some(Culprit::from_nodes(nodes.into_iter().cloned().collect()));
    }
    let are_all_targets = members.iter().all(|member| matches!(member.culprit, Culprit::Target(_)));
    (are_all_targets && targets.len() > 1)
        .then(|| Culprit::Target(Vec::from_iter(targets).join(", ")))
}
