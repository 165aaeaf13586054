//! The marks of other bots. Each is passed on once, however often it arrives.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use canary_queries::PeerMark;

/// The most marks per minute that other bots may send. They send a refused one again.
const RECEIVED_MAX: (usize, Duration) = (600, Duration::from_secs(60));
/// The most marks that wait, and that are remembered. A malicious bot could invent more.
const MARKS_MAX: usize = 2_048;
/// The API takes at most so many at once, so that it records them before others displace them.
const TAKEN_MAX: usize = 256;
/// The times of one mark differ by less than this: on two ways to this bot, and on two bots.
const SAME_ARRIVAL: Duration = Duration::from_secs(3);
const SAME_MARK: Duration = Duration::from_secs(60);
/// A bot that can't store its mark asks the others within this time.
const NEW_FOR: Duration = Duration::from_secs(6);

#[derive(Debug, Default)]
pub(super) struct Marks {
    waiting: VecDeque<PeerMark>,
    /// The latest marks, each with whether it was fetched and its own message may still arrive.
    recent: VecDeque<(PeerMark, bool)>,
    received: Vec<Instant>,
}

fn is_within(one: &PeerMark, other: &PeerMark, apart: Duration) -> bool {
    one.at.since(other.at).max(other.at.since(one.at)) < apart
}

impl Marks {
    pub(super) fn take(&mut self) -> Vec<PeerMark> {
        self.waiting.drain(..self.waiting.len().min(TAKEN_MAX)).collect()
    }

    /// Remembers a mark, because it needs some time to reach the store.
    pub(super) fn remember(&mut self, mark: PeerMark, is_fetched: bool) {
        self.recent.drain(..self.recent.len().saturating_sub(MARKS_MAX));
        self.recent.push_back((mark, is_fetched));
    }

    /// Whether a mark with this text was set a moment ago.
    pub(super) fn has_new(&self, text: &str) -> bool {
        let now = canary_net::clock::wall();
        self.recent.iter().any(|(mark, _)| mark.text == text && now.since(mark.at) < NEW_FOR)
    }

    /// Takes a mark that its bot sent. Returns false if there is no room for it.
    pub(super) fn receive(&mut self, mark: PeerMark, is_repeated: bool) -> bool {
        let same = self.recent.iter_mut().find(|(known, is_fetched)| {
            (is_repeated || *is_fetched)
                && (&known.node, &known.text) == (&mark.node, &mark.text)
                && is_within(known, &mark, SAME_ARRIVAL)
        });
        if let Some((_, is_fetched)) = same {
            *is_fetched = false;
            return true;
        }
        self.received.retain(|at| at.elapsed() < RECEIVED_MAX.1);
        if self.received.len() >= RECEIVED_MAX.0 || self.waiting.len() >= MARKS_MAX {
            return false;
        }
        self.received.push(Instant::now());
        self.remember(mark.clone(), false);
        self.waiting.push_back(mark);
        true
    }

    /// Takes those marks of another bot that are not among the `stored` ones.
    pub(super) fn add_missed(&mut self, theirs: Vec<PeerMark>, stored: Vec<PeerMark>) {
        let mut known: BTreeMap<String, Vec<PeerMark>> = BTreeMap::new();
        for mark in stored.into_iter().chain(self.recent.iter().map(|(mark, _)| mark.clone())) {
            let alike = known.entry(mark.text.clone()).or_default();
            if !alike.contains(&mark) {
                alike.push(mark);
            }
        }
        for mark in theirs {
            // A bot with a copied directory or a new name takes the stored marks for its own.
            let is_same = |known: &PeerMark| {
                is_within(
                    known,
                    &mark,
                    if known.node == mark.node { SAME_MARK } else { SAME_ARRIVAL },
                )
            };
            let alike = known.entry(mark.text.clone()).or_default();
            match alike.iter().position(is_same) {
                Some(same) => drop(alike.remove(same)),
                None if self.waiting.len() < MARKS_MAX => {
                    self.remember(mark.clone(), true);
                    self.waiting.push_back(mark);
                }
                None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use canary_core::Wall;

    use super::*;

    fn mark(node: &str, text: &str, second: u64) -> PeerMark {
        let at = Wall::from_unix_millis(second * 1_000);
        PeerMark { at, node: node.parse().unwrap(), text: text.to_owned() }
    }

    #[test]
    fn each_mark_is_passed_on_once() {
        let mut marks = Marks::default();
        let many: Vec<_> = (0..90).map(|step| mark("owl", &format!("step {step}"), 100)).collect();
        assert!(many.iter().all(|mark| marks.receive(mark.clone(), false)));
        // The answer was lost, so the sender repeats it.
        assert!(marks.receive(mark("owl", "step 0", 101), true));
        marks.add_missed(many.clone(), Vec::new());
        assert_eq!(marks.take(), many);
        // The directory of the goose is a copy of the owl's.
        marks.add_missed(vec![mark("owl", "copied", 50)], vec![mark("goose", "copied", 50)]);
        marks.add_missed(vec![mark("goose", "copied", 50)], vec![mark("owl", "copied", 50)]);
        assert_eq!(marks.take(), []);
        // A mark is fetched before its message arrives, and then set a second time.
        marks.add_missed(vec![mark("duck", "deploy", 200)], Vec::new());
        assert!([201, 202].iter().all(|at| marks.receive(mark("duck", "deploy", *at), false)));
        assert_eq!(marks.take(), [200, 202].map(|at| mark("duck", "deploy", at)));
    }
}
