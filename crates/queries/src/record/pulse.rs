//! Records the breaks and facts of the pulse.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Snapshot, Wall};
use canary_history::StoredEvent;
use canary_insight::pulse::{Fact, Location, View};

use crate::convert::event::EventType;
use crate::json::{Break, Event, PulseFact};
use crate::stored::pulse::{NOTICES, Note};

/// A fact that goes on is recorded again after this time. A crash loses so much of it.
const RECORDED_EVERY: Duration = Duration::from_secs(900);

/// Records all breaks and notices, and the other facts about this bot's node.
#[derive(Debug, Default)]
pub(crate) struct PulseRecorder {
    view: Arc<View>,
    /// The facts of the view that it records, each with its end when it was recorded.
    own: Vec<(Fact, Wall)>,
}

impl PulseRecorder {
    /// Returns the new events without their sequence numbers, and the notes to store. An empty view
    /// ends all facts.
    pub(crate) fn observe(
        &mut self,
        view: Arc<View>,
        snapshot: &Snapshot,
    ) -> (Vec<Event>, Vec<StoredEvent>) {
        let before = std::mem::replace(&mut self.view, view);
        if Arc::ptr_eq(&before, &self.view) {
            return Default::default();
        }
        let (mut ended, mut due) = (std::mem::take(&mut self.own), Vec::new());
        let is_own = |fact: &&Fact| {
            let nodes = fact.location.nodes();
            NOTICES.contains(&fact.kind) || nodes.is_empty() || nodes.contains(&snapshot.me.name)
        };
        let mut notices = Vec::new();
        for fact in self.view.facts.iter().filter(is_own) {
            let is_same = |(of, _): &mut (Fact, Wall)| {
                (of.kind, of.since, &of.location) == (fact.kind, fact.since, &fact.location)
            };
            let recorded = ended.extract_if(.., is_same).next().map(|(_, recorded)| recorded);
            if recorded.is_none() && NOTICES.contains(&fact.kind) {
                notices.push(event(EventType::Notice, &fact.location, fact.since, &fact.text));
            }
            let recorded = recorded
                .filter(|at| *at == fact.until || snapshot.now.wall.since(*at) < RECORDED_EVERY);
            due.extend(recorded.is_none().then_some(fact));
            self.own.push((fact.clone(), recorded.unwrap_or(fact.until)));
        }
        due.extend(
            ended.iter().filter(|(fact, recorded)| fact.until != *recorded).map(|(fact, _)| fact),
        );
        let note = |fact| StoredEvent {
            at: snapshot.now.wall,
            text: serde_json::to_string(&Note { pulse: PulseFact::of(fact) })
                .expect("a note is texts"),
        };
        let known = before.breaks.last().map_or(0, |last| last.number);
        let breaks =
            self.view.breaks.iter().filter(|found| found.number > known).map(|found| Event {
                r#break: Some(Box::new(Break::of(found))),
                ..event(EventType::Break, &found.location, found.at, &found.text)
            });
        (breaks.chain(notices).collect(), due.into_iter().map(note).collect())
    }
}

fn event(kind: EventType, location: &Location, began: Wall, text: &str) -> Event {
    Event {
        node: if let Location::Node(node) = location { Some(node.to_string()) } else { None },
        text: Some(text.to_owned()),
        ..Event::new(began, kind)
    }
}
