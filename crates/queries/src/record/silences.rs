//! Turns the changes of silences into events.

use std::collections::BTreeMap;

use canary_core::{Now, Wall};
use canary_insight::silences;

use crate::convert::event::EventType;
use crate::convert::silence::SilenceState;
use crate::json::{Event, Silence, parse_time, time};

/// The latest state of each silence that has not ended, by its id.
#[derive(Debug, Default)]
pub(crate) struct SilenceEvents(BTreeMap<String, (SilenceState, Silence)>);

impl SilenceEvents {
    /// The events since the last call, without their sequence numbers.
    pub(crate) fn observe(&mut self, all: &[silences::Silence], now: Now) -> Vec<Event> {
        let mut before = std::mem::take(&mut self.0);
        let mut events = Vec::new();
        for silence in all {
            let state = SilenceState::of(silence, now.time);
            // A window may be changed before it starts, and would then still count as planned.
            if state == SilenceState::Scheduled && silence.every.is_some() {
                continue;
            }
            let shape = Silence::of(silence, now);
            let former = before.remove(&shape.id).map_or(SilenceState::Ended, |(state, _)| state);
            if state != former {
                events.push(event(state, shape.clone(), now.wall));
            }
            if state != SilenceState::Ended {
                self.0.insert(shape.id.clone(), (state, shape));
            }
        }
        for (_, mut forgotten) in before.into_values() {
            forgotten.state = SilenceState::Ended.as_str().to_owned();
            // A window that is removed from the mesh file ends early.
            if parse_time(&forgotten.until).is_some_and(|until| until > now.wall) {
                forgotten.until = time(now.wall);
            }
            events.push(event(SilenceState::Ended, forgotten, now.wall));
        }
        events
    }
}

fn event(state: SilenceState, silence: Silence, now: Wall) -> Event {
    let Silence { reason, by, .. } = &silence;
    let [from, until] = silence.period();
    let (kind, what) = match (state, &silence.ended_by) {
        (_, Some(by)) => (EventType::SilenceEnded, format!("was ended by {by}")),
        (SilenceState::Ended, None) => (EventType::SilenceEnded, "has expired".to_owned()),
        (SilenceState::Active, None) if silence.ends_at_recovery => {
            (EventType::SilenceSet, format!("by {by} lasts until the fault is over"))
        }
        (SilenceState::Active, None) => {
            (EventType::SilenceSet, format!("by {by} lasts until {until} UTC"))
        }
        (SilenceState::Scheduled, None) => {
            (EventType::SilenceSet, format!("by {by} is scheduled for {from} UTC"))
        }
    };
    Event {
        text: Some(format!("the silence for {} {what}: {reason}", silence.subject())),
        silence: Some(Box::new(silence)),
        ..Event::new(now, kind)
    }
}
