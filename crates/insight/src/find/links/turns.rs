//! Gives each incident its turn of the search, the newest first.

use std::collections::BTreeMap;

use canary_core::Time;
use canary_core::limits::{SEARCH_AGAIN_AFTER, SEARCH_TIME};

use crate::types::incident::Id;

#[derive(Debug, Default)]
pub(super) struct Turns {
    /// When the latest turn of each incident began.
    began: BTreeMap<Id, Time>,
    current: Option<Id>,
}

impl Turns {
    /// Chooses among the `open` incidents, of which the oldest comes first.
    pub(super) fn choose(&mut self, open: &[Id], now: Time) -> Option<Id> {
        self.began.retain(|id, began| open.contains(id) && now.since(*began) < SEARCH_AGAIN_AFTER);
        let before = self.current.filter(|id| open.contains(id));
        self.current = open.iter().copied().rfind(|id| self.is_due(*id, now)).or(before);
        let current = self.current?;
        // The counts of an interrupted search are lost, so it gets a whole turn later.
        if let Some(before) = before.filter(|id| *id != current && self.is_due(*id, now)) {
            self.began.remove(&before);
        }
        self.began.entry(current).or_insert(now);
        Some(current)
    }

    /// Whether the turn of an incident is under way, or still to come.
    pub(super) fn is_due(&self, id: Id, now: Time) -> bool {
        self.began.get(&id).is_none_or(|began| now.since(*began) < SEARCH_TIME)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_open_incident_gets_a_whole_turn_in_each_hour() {
        let mut turns = Turns::default();
        for (second, open, expected) in [
            (0, &[1][..], Some(1)),
            (30, &[1, 2, 3], Some(3)),
            (270, &[1, 2, 3], Some(2)),
            (300, &[1, 3], Some(1)),
            (900, &[1, 3], Some(1)),
            (3630, &[1, 3], Some(3)),
            (3900, &[1, 3], Some(1)),
            (3910, &[], None),
        ] {
            let open: Vec<_> = open.iter().copied().map(Id).collect();
            let now = Time::ZERO + Duration::from_secs(second);
            assert_eq!(turns.choose(&open, now), expected.map(Id), "{second} s");
        }
    }
}
