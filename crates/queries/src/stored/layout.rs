//! Records which nodes belong to the mesh, their labels and the rules. Answers about the past use
//! those of their time, so that they stay the same when the mesh changes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Labels, NodeName, Record as Node, Snapshot, Status, Target, Wall};
use canary_history::{
    Minute, Needs, NodeList, Nodes, Record, Spans, StoredEvent, Times, Wanted, stays,
};
use serde::{Deserialize, Serialize};

use super::check_labels::PastLabels;
use super::episodes::events;
use crate::reading::Reading;

/// The whole layout is recorded again after so many minutes, because old files are removed.
const WHOLE_EVERY: i64 = 24 * 60;
/// The lists of nodes and of members are written at least once in so many minutes.
const LISTED_EVERY: i64 = 61;
/// The present layout counts for all that has no record.
const PRESENT: Wall = Wall::from_unix_millis(u64::MAX);

/// It has none of the fields of an event, so that no release lists it.
#[derive(Deserialize, Serialize)]
struct Note {
    layout: Update,
}

#[derive(Deserialize, Serialize)]
struct Update {
    /// The nodes that are new or changed.
    groups: Vec<Group>,
    gone: Vec<String>,
    /// Only an update with all nodes has the rules.
    rules: Option<RuleTexts>,
}

/// Nodes with the same labels and mesh port.
#[derive(Deserialize, Serialize)]
struct Group {
    labels: BTreeMap<String, String>,
    port: u16,
    nodes: Vec<String>,
}

#[derive(Deserialize, Serialize)]
struct RuleTexts {
    reach: Vec<String>,
    never: Vec<String>,
}

impl RuleTexts {
    fn of(rules: &Rules) -> Self {
        let texts = |kind| {
            rules.all().iter().filter(|rule| rule.kind() == kind).map(Rule::to_string).collect()
        };
        Self { reach: texts(RuleKind::Reach), never: texts(RuleKind::Never) }
    }

    fn parse(&self) -> Option<Rules> {
        let reach = self.reach.iter().map(|text| Rule::parse(RuleKind::Reach, text).ok());
        let never = self.never.iter().map(|text| Rule::parse(RuleKind::Never, text).ok());
        Rules::new(reach.chain(never).collect::<Option<Vec<_>>>()?).ok()
    }
}

/// Whether a stored text is a note about the layout.
pub(crate) fn is_note(text: &str) -> bool {
    text.starts_with("{\"layout\":")
}

/// Whether the rules and the labels of a question treat two records of a node in the same way.
fn is_alike(one: &Node, other: &Node) -> bool {
    one.labels == other.labels && one.target.port() == other.target.port()
}

/// Records the layout at the start, once a day, and when it changes.
#[derive(Debug, Default)]
pub struct LayoutRecorder {
    nodes: Vec<Arc<Node>>,
    rules_digest: u32,
    whole_at: Minute,
}

impl LayoutRecorder {
    /// The note to store, if the layout has changed or is due again.
    pub fn observe(&mut self, snapshot: &Snapshot) -> Option<StoredEvent> {
        // Until the bot knows which nodes the mesh expects, the layout of its last run is better.
        if !snapshot.settled {
            return None;
        }
        let (minute, rules) = (Minute::of(snapshot.now.wall), &snapshot.rules);
        let is_recent = (self.whole_at..self.whole_at.plus(WHOLE_EVERY)).contains(&minute);
        let is_whole = !is_recent || rules.digest() != self.rules_digest;
        if is_whole {
            *self = Self { nodes: Vec::new(), rules_digest: rules.digest(), whole_at: minute };
        }
        let others = snapshot.nodes().filter(|member| {
            member.status.is_present() || member.expected && member.status != Status::Left
        });
        let all = Vec::from_iter(others.map(|member| &member.record).chain([&snapshot.me]));
        // Most snapshots share all records with the previous one.
        if all.iter().copied().map(Arc::as_ptr).eq(self.nodes.iter().map(Arc::as_ptr)) {
            return None;
        }
        let former = std::mem::replace(&mut self.nodes, all.into_iter().cloned().collect());
        let mut former = BTreeMap::from_iter(former.iter().map(|node| (&node.name, node)));
        let mut changed: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for node in &self.nodes {
            if former.remove(&node.name).is_none_or(|former| !is_alike(former, node)) {
                let labels = node.labels.iter().map(|(key, value)| (key.into(), value.into()));
                let group = changed.entry((labels.collect(), node.target.port())).or_default();
                group.push(node.name.to_string());
            }
        }
        if changed.is_empty() && former.is_empty() {
            return None;
        }
        let groups =
            changed.into_iter().map(|((labels, port), nodes)| Group { labels, port, nodes });
        let layout = Update {
            groups: groups.collect(),
            gone: former.into_keys().map(NodeName::to_string).collect(),
            rules: is_whole.then(|| RuleTexts::of(rules)),
        };
        let text = serde_json::to_string(&Note { layout }).expect("a note is texts and numbers");
        Some(StoredEvent { at: snapshot.now.wall, text })
    }
}

/// The value at a time. Before the first one, that is the best that is known.
fn value_at<T>(values: &BTreeMap<Wall, T>, at: Wall) -> Option<&T> {
    values.range(..=at).next_back().or(values.first_key_value()).map(|(_, value)| value)
}

/// The nodes, labels and rules of a period.
pub struct Layout {
    /// The period that it describes.
    pub period: Range<Wall>,
    /// The nodes that belonged to the mesh in the period, each with its time.
    pub(crate) members: Times,
    /// The records of each node, by the time from which they hold.
    records: BTreeMap<NodeName, BTreeMap<Wall, Arc<Node>>>,
    rules: BTreeMap<Wall, Rules>,
    pub(crate) check_labels: PastLabels,
    /// It has the fields of a record that are not stored.
    me: Arc<Node>,
}

impl Layout {
    /// Takes the present layout for that of a period.
    pub fn present(snapshot: &Snapshot, period: Range<Wall>) -> Self {
        let known = snapshot.nodes().map(|member| &member.record).chain([&snapshot.me]);
        let all = snapshot.members.iter().map(|member| &member.record).chain([&snapshot.me]);
        let records = all.map(|node| (node.name.clone(), [(PRESENT, Arc::clone(node))].into()));
        let whole = Spans::from_iter([period.clone()]);
        Self {
            period,
            members: known.map(|node| (node.name.clone(), whole.clone())).collect(),
            records: records.collect(),
            rules: [(PRESENT, Rules::clone(&snapshot.rules))].into(),
            check_labels: PastLabels::new(&[], snapshot),
            me: Arc::clone(&snapshot.me),
        }
    }

    /// Reads it from this bot's records.
    pub async fn read(reading: &Reading, period: Range<Wall>) -> Self {
        let minutes = Minute::of(period.start).plus(-WHOLE_EVERY - 1)..=Minute::of(period.end);
        let wanted = Wanted::events_of(&reading.source.snapshot().me.name, minutes);
        Self::of(reading, &reading.recall(wanted).await.records, period).await
    }

    /// The same from events of this bot that begin more than a day before the period.
    pub(crate) async fn of(reading: &Reading, records: &[Record], period: Range<Wall>) -> Self {
        let snapshot = reading.source.snapshot();
        let mut layout = Self::present(&snapshot, period);
        layout.check_labels = PastLabels::new(records, &snapshot);
        let mut notes: Vec<_> = events(records).filter(|event| is_note(&event.text)).collect();
        notes.sort_by_key(|note| note.at);
        let mut lists = Vec::new();
        for note in notes {
            if let Ok(Note { layout: update }) = serde_json::from_str(&note.text) {
                lists.push(layout.apply(note.at, update));
            }
        }
        let first_whole = layout.rules.keys().next().copied().unwrap_or(PRESENT);
        if first_whole > layout.period.start {
            lists.extend(layout.read_lists(reading, first_whole.min(layout.period.end)).await);
        }
        let members = stays(lists, &layout.period);
        // A bot that knew no other node may have the records of others now.
        if members.len() >= 2 {
            layout.members = members;
        }
        layout
    }

    fn apply(&mut self, at: Wall, Update { groups, gone, rules }: Update) -> NodeList {
        let gone = gone.iter().filter_map(|name| name.parse().ok()).collect();
        let mut list = NodeList { at, nodes: BTreeSet::new(), gone, is_whole: rules.is_some() };
        self.rules.extend(rules.and_then(|rules| Some((at, rules.parse()?))));
        for Group { labels, port, nodes } in groups {
            let (labels, target) = (Labels::new(labels), Target::new(self.me.target.host(), port));
            let (Ok(labels), Ok(target)) = (labels, target) else { continue };
            for name in nodes.iter().filter_map(|name| name.parse::<NodeName>().ok()) {
                list.nodes.insert(name.clone());
                let mut node = Node::clone(&self.me);
                node.name = name;
                node.labels = labels.clone();
                node.target = target.clone();
                self.add(at, Arc::new(node));
            }
        }
        list
    }

    fn add(&mut self, at: Wall, node: Arc<Node>) {
        let records = self.records.entry(node.name.clone()).or_default();
        if records.range(..=at).next_back().is_none_or(|(_, former)| !is_alike(former, &node)) {
            records.insert(at, node);
        }
    }

    /// Reads the time before the first note. Earlier releases store only lists of nodes, and of
    /// the other members with their labels.
    async fn read_lists(&mut self, reading: &Reading, until: Wall) -> Vec<NodeList> {
        let (mut first, last) =
            (Minute::of(self.period.start).plus(-LISTED_EVERY), Minute::of(until));
        let mut lists: Vec<NodeList> = Vec::new();
        while first <= last {
            let day = first..=last.min(first.plus(WHOLE_EVERY));
            first = day.end().plus(1);
            let wanted =
                Wanted { events: false, nodes: true, ..Wanted::events_of(&self.me.name, day) };
            for record in reading.recall(wanted).await.records {
                match record {
                    Record::Nodes(Nodes { at, nodes }) if at < until => {
                        let nodes = nodes.into_iter().map(|(name, _)| name).collect();
                        // A month has thousands of lists, and most are the same.
                        if lists.last().is_none_or(|last| last.nodes != nodes || last.at > at) {
                            lists.push(NodeList { at, nodes, gone: Vec::new(), is_whole: true });
                        }
                    }
                    Record::Members(members) if members.at < until => {
                        for member in members.list.expected {
                            self.add(members.at, member.record);
                        }
                    }
                    _ => {}
                }
            }
        }
        lists
    }

    /// A node at a time. `None` if its labels are not known.
    pub(crate) fn node(&self, name: &NodeName, at: Wall) -> Option<&Node> {
        value_at(self.records.get(name)?, at).map(Arc::as_ref)
    }

    /// The pairs that were required at the begin of the period or at its end.
    pub(crate) fn needs(&self) -> Needs {
        let [first, last] = [self.period.start, self.period.end].map(|at| {
            let nodes = self.records.keys().filter_map(|name| self.node(name, at));
            value_at(&self.rules, at).map(|rules| Needs::new(rules, nodes)).unwrap_or_default()
        });
        first.or(last)
    }

    /// The part of its time in which each node passes a test. Nodes that never do are left out.
    pub(crate) fn passing(&self, times: &Times, passes: impl Fn(&Node) -> bool) -> Times {
        let mut passing = Times::new();
        for (name, time) in times {
            let changes = self.records.get(name).into_iter().flat_map(BTreeMap::keys).copied();
            let edges: Vec<_> =
                [Wall::default()].into_iter().chain(changes).chain([PRESENT]).collect();
            let mut bare = Node::clone(&self.me);
            bare.name = name.clone();
            bare.labels = Labels::default();
            let parts = edges.windows(2).map(|part| part[0]..part[1]);
            let parts = parts.filter(|part| passes(self.node(name, part.start).unwrap_or(&bare)));
            let time = time.and(&parts.collect());
            if !time.is_empty() {
                passing.insert(name.clone(), time);
            }
        }
        passing
    }
}
