//! Tests that silences and restarts converge, in whatever order and however often copies arrive.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use canary_core::{NodeName, RowEntry, Snapshot, Time, Topic, put_varint};
use canary_insight::restarts::Restarts;
use canary_insight::silences::{Silence, Silences};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use crate::support::Lab;

/// So few that copies are often about the same silence or run.
const IDS: u32 = 4;
const BOTS: usize = 3;
const HOUR: Duration = Duration::from_secs(3600);
/// A bot keeps its own estimate of an absence unless a copy exceeds it by more than this.
const AWAY_ERROR: Duration = Duration::from_secs(60);

/// How a copy reaches a bot.
#[derive(Clone, Copy, Debug)]
enum Route {
    Row,
    File,
}

fn route() -> impl Strategy<Value = Route> {
    select(&[Route::Row, Route::File])
}

/// Some items in any order, with repeats.
fn with_repeats<T: Clone + Debug>(item: impl Strategy<Value = T>) -> impl Strategy<Value = Vec<T>> {
    (vec(item, 1..10), vec(any::<Index>(), 0..6)).prop_flat_map(|(mut items, repeats)| {
        for index in repeats {
            items.push(index.get(&items).clone());
        }
        Just(items).prop_shuffle()
    })
}

/// Every bot reads every other bot's row once, in any order.
fn gossip_round() -> impl Strategy<Value = Vec<(usize, usize)>> {
    let reads = (0..BOTS).flat_map(|from| (0..BOTS).map(move |to| (from, to)));
    Just(Vec::from_iter(reads.filter(|(from, to)| from != to))).prop_shuffle()
}

/// Carries entries from one bot to another. Each takes a second.
struct Mesh {
    lab: Lab,
    start: Time,
}

impl Mesh {
    fn new() -> Self {
        let lab = Lab::new(2, 0);
        Self { start: lab.now().time, lab }
    }

    fn now(&self) -> Time {
        self.lab.now().time
    }

    /// A snapshot in which a peer publishes the entry that `pack` returns for the snapshot's time.
    fn publish(&mut self, topic: Topic, pack: impl FnOnce(Time) -> Vec<u8>) -> Snapshot {
        let packed = pack(self.now() + Duration::from_secs(1));
        self.lab.entries.clear();
        self.lab.entries.extend(RowEntry::new(topic, packed).map(|entry| (1, entry)));
        self.lab.second()
    }

    fn silence(&self, copy: SilenceCopy) -> Silence {
        Silence {
            every: None,
            id: copy.id,
            covers: vec![format!("zone={}", copy.id)],
            reason: format!("change {}", copy.id),
            by: "ada".to_owned(),
            from: self.start + HOUR * copy.id,
            until: self.start + HOUR * (copy.id + 1),
            ended: copy.is_ended.then(|| (self.now(), "grace".to_owned())),
        }
    }

    fn send_silences(&mut self, from: &mut Silences, route: Route, to: &mut Silences) {
        match route {
            Route::Row => {
                // A bot decides what to publish when it reads the rows.
                let mut snapshot = self.publish(Topic::Silences, |_| Vec::new());
                from.exchange(&snapshot);
                to.exchange(&self.publish(Topic::Silences, |now| {
                    snapshot.now.time = now;
                    from.entry(&snapshot)
                }));
            }
            Route::File => assert!(to.restore(&from.stored(self.lab.now()), self.lab.now())),
        }
    }

    fn deliver_silences(&mut self, copies: &[SilenceCopy]) -> Silences {
        let mut silences = Silences::default();
        for copy in copies {
            let mut source = Silences::default();
            source.add(self.silence(*copy));
            self.send_silences(&mut source, copy.route, &mut silences);
        }
        silences
    }

    /// Every silence is known, and one end is enough to end it.
    fn expected_silences(&self, copies: &[SilenceCopy]) -> BTreeMap<u32, Option<Silence>> {
        let mut expected = BTreeMap::new();
        for copy in copies {
            let is_ended = copies.iter().any(|other| other.id == copy.id && other.is_ended);
            expected.insert(copy.id, (!is_ended).then(|| self.silence(*copy)));
        }
        expected
    }

    fn deliver_restarts(&mut self, copies: &[RestartCopy]) -> Restarts {
        let (mut restarts, start) = (Restarts::default(), self.start);
        for copy in copies {
            let pack = |now: Time| copy.pack(now.since(start));
            match copy.route {
                Route::Row => restarts.observe(&self.publish(Topic::Restarts, pack)),
                Route::File => restarts.restore(&pack(self.now()), self.now()),
            }
        }
        restarts
    }

    /// A node is expected until any copy settles its run, and the longest absence counts. Each bot
    /// on the way may ignore a difference of up to [`AWAY_ERROR`].
    fn check_restarts(
        &self,
        restarts: &Restarts,
        copies: &[RestartCopy],
        hops: u32,
    ) -> Result<(), TestCaseError> {
        for run in 0..IDS {
            let own = || copies.iter().filter(|copy| copy.run == run);
            let is_settled = own().any(|copy| copy.is_settled);
            let longest = own().map(|copy| copy.away_at_start).max().filter(|_| !is_settled);
            let away = restarts.away_for(&node_of(run), self.now());
            prop_assert_eq!(away.is_some(), longest.is_some(), "run {}", run);
            if let Some((away, longest)) = away.zip(longest) {
                let longest = longest + self.now().since(self.start);
                let shortest = longest.saturating_sub(AWAY_ERROR * hops);
                prop_assert!((shortest..=longest).contains(&away), "{away:?} for {longest:?}");
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy, Debug)]
struct SilenceCopy {
    id: u32,
    is_ended: bool,
    route: Route,
}

fn silence_copy() -> impl Strategy<Value = SilenceCopy> {
    (0..IDS, prop::bool::weighted(0.2), route()).prop_map(|(id, is_ended, route)| SilenceCopy {
        id,
        is_ended,
        route,
    })
}

/// `None` stands for an ended silence, because a bot keeps the first end that it hears of.
fn known(silences: &Silences) -> BTreeMap<u32, Option<Silence>> {
    let all = silences.all().into_iter();
    all.map(|silence| (silence.id, silence.ended.is_none().then_some(silence))).collect()
}

#[derive(Clone, Copy, Debug)]
struct RestartCopy {
    run: u32,
    /// Copies differ in this, because a bot doesn't count the time in which it was off.
    away_at_start: Duration,
    is_settled: bool,
    route: Route,
}

impl RestartCopy {
    /// A list with only this run, as it's published and stored.
    fn pack(&self, elapsed: Duration) -> Vec<u8> {
        let (mut packed, node) = (Vec::new(), node_of(self.run));
        put_varint(&mut packed, self.run.into());
        put_varint(&mut packed, (self.away_at_start + elapsed).as_secs());
        packed.push(self.is_settled.into());
        put_varint(&mut packed, node.as_str().len() as u64);
        packed.extend(node.as_str().bytes());
        packed
    }
}

fn restart_copy() -> impl Strategy<Value = RestartCopy> {
    let away = (0..1200_u64).prop_map(Duration::from_secs);
    (0..IDS, away, prop::bool::weighted(0.2), route()).prop_map(
        |(run, away_at_start, is_settled, route)| RestartCopy {
            run,
            away_at_start,
            is_settled,
            route,
        },
    )
}

fn node_of(run: u32) -> NodeName {
    format!("away-{run}").parse().unwrap()
}

proptest! {
    // A fixed seed makes every run identical. `PROPTEST_RNG_SEED` selects another one.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_bot_keeps_every_silence_and_an_end_always_wins(copies in with_repeats(silence_copy())) {
        let mut mesh = Mesh::new();
        let silences = mesh.deliver_silences(&copies);
        prop_assert_eq!(known(&silences), mesh.expected_silences(&copies));
    }

    #[test]
    fn bots_that_know_different_silences_agree_after_a_round_of_gossip(
        heard in vec(with_repeats(silence_copy()), BOTS),
        round in gossip_round(),
    ) {
        let mut mesh = Mesh::new();
        let mut bots: Vec<_> = heard.iter().map(|copies| mesh.deliver_silences(copies)).collect();
        for (from, to) in round {
            let [from, to] = bots.get_disjoint_mut([from, to]).unwrap();
            mesh.send_silences(from, Route::Row, to);
        }
        for silences in &bots {
            prop_assert_eq!(known(silences), mesh.expected_silences(&heard.concat()));
        }
    }

    #[test]
    fn a_bot_expects_a_restarting_node_until_any_copy_settles_it(
        copies in with_repeats(restart_copy())
    ) {
        let mut mesh = Mesh::new();
        let restarts = mesh.deliver_restarts(&copies);
        mesh.check_restarts(&restarts, &copies, 1)?;
    }

    /// A bot only publishes a settled run after another has listed it as missing.
    #[test]
    fn bots_that_know_different_restarts_agree_after_two_rounds_of_gossip(
        heard in vec(with_repeats(restart_copy()), BOTS),
        rounds in vec(gossip_round(), 2),
    ) {
        let mut mesh = Mesh::new();
        let mut bots: Vec<_> = heard.iter().map(|copies| mesh.deliver_restarts(copies)).collect();
        for (from, to) in rounds.concat() {
            let snapshot = mesh.publish(Topic::Restarts, |now| bots[from].pack(now));
            bots[to].observe(&snapshot);
        }
        for restarts in &bots {
            mesh.check_restarts(restarts, &heard.concat(), 2)?;
        }
    }
}
