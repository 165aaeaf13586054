//! The shape of a silence, and the events of its life.

use std::collections::BTreeMap;

use canary_core::Now;
use canary_insight::silences;

use crate::json::{Event, Silence, time};

/// The latest state of each silence that has not ended.
#[derive(Debug, Default)]
pub(crate) struct SilenceEvents(BTreeMap<String, Silence>);

impl SilenceEvents {
    /// The events since the last call, without their sequence numbers.
    pub(crate) fn observe(&mut self, all: &[silences::Silence], now: Now) -> Vec<Event> {
        let mut before = std::mem::take(&mut self.0);
        let mut changed = Vec::new();
        for silence in all.iter().map(|silence| Silence::of(silence, now)) {
            let former = before.remove(&silence.id).map(|former| former.state);
            let has_ended = silence.state == "ended";
            if former.map_or(!has_ended, |former| former != silence.state) {
                changed.push(silence.clone());
            }
            self.0.extend((!has_ended).then(|| (silence.id.clone(), silence)));
        }
        changed.extend(before.into_values().map(|one| Silence { state: "ended".into(), ..one }));
        let event = |silence: Silence| {
            let (Silence { reason, by, .. }, [from, until]) = (&silence, silence.period());
            let (kind, what) = match (silence.state.as_str(), &silence.ended_by) {
                (_, Some(by)) => ("silence_ended", format!("was ended by {by}")),
                ("ended", None) => ("silence_ended", "has expired".to_owned()),
                ("active", _) => ("silence_set", format!("by {by} lasts until {until} UTC")),
                _ => ("silence_set", format!("by {by} is scheduled for {from} UTC")),
            };
            Event {
                at: time(now.wall),
                kind: kind.to_owned(),
                text: Some(format!("the silence of {} {what}: {reason}", silence.subject())),
                silence: Some(Box::new(silence)),
                ..Event::default()
            }
        };
        changed.into_iter().map(event).collect()
    }
}
