//! Tests that ledgers converge, in whatever order and however often they get copies of an alert.
#![allow(clippy::unwrap_used)]

use canary_core::{NodeName, Wall};
use canary_insight::{Culprit, Id, Kind, Pairs, Severity};
use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::Ledger;
use super::alert::{Alert, Summary};
use super::cover::{Cover, Listing};
use super::label_sets::{LabelSet, LabelSets};
use super::labels::AlertLabels;
use super::scope::Scope;
use crate::types::component::ComponentId;
use crate::types::slot::Slot;

/// The ranges in this file are small, so that copies often have the same id, version or component.
const IDS: u64 = 2;
const BOTS: usize = 3;

/// What all copies of one notification have in common.
#[derive(Clone, Copy, Debug)]
struct Sent {
    id: Id,
    version: u64,
    is_open: bool,
    severity: Severity,
}

fn minute(minute: u64) -> Wall {
    Wall::from_unix_millis(minute * 60_000)
}

fn host(number: u8) -> NodeName {
    format!("host-{number}").parse().unwrap()
}

fn sent() -> impl Strategy<Value = Sent> {
    let severity = select(&[Severity::Warning, Severity::Critical]);
    (0..IDS, 1..5_u64, prop::bool::weighted(0.75), severity).prop_map(
        |(id, version, is_open, severity)| Sent { id: Id(id), version, is_open, severity },
    )
}

fn component() -> impl Strategy<Value = ComponentId> {
    (0..4_u64).prop_map(ComponentId)
}

fn label_sets() -> impl Strategy<Value = LabelSets> {
    let labels = select(&["a", "b"])
        .prop_map(|zone| AlertLabels { zone: zone.to_owned(), ..AlertLabels::default() });
    let set = (btree_set(component(), 0..3), any::<bool>())
        .prop_map(|(components, is_over)| LabelSet { components, is_over });
    (btree_map(labels, set, 0..2), any::<bool>())
        .prop_map(|(all, names_hosts)| LabelSets { all, names_hosts })
}

fn cover() -> impl Strategy<Value = Cover> {
    let components = btree_map(component(), select(&[Listing::Named, Listing::Covered]), 0..4);
    (components, any::<bool>(), 0..9_u64, 0..9_u64, label_sets()).prop_map(
        |(components, is_complete, began, listed_at, label_sets)| Cover {
            components,
            is_complete,
            began: minute(began),
            listed_at: minute(listed_at),
            label_sets,
        },
    )
}

/// The paths from some hosts to one culprit. Scopes with different culprits only merge approximately.
fn scope() -> impl Strategy<Value = Scope> {
    btree_set((1..5_u8).prop_map(host), 1..3).prop_map(|sources| {
        let sources = Vec::from_iter(sources);
        let pairs = Pairs { sources, targets: vec![host(0)], ..Pairs::default() };
        Scope::of_paths(&Culprit::Node(host(0)), &pairs, None)
    })
}

/// One bot's copy of a notification, with what that bot has learned since.
fn copy_of(sent: Sent) -> impl Strategy<Value = Alert> {
    let key_prefixes = btree_set(select(&["", "/1", "/2"]).prop_map(str::to_owned), 0..2);
    let learned = (cover(), scope(), 0..9_u64, btree_set(0..3_u64, 0..2), key_prefixes);
    learned.prop_map(move |(cover, scope, until, raises, key_prefixes)| {
        let summary = Summary {
            kind: Kind::NodeUnreachable,
            culprit: Culprit::Node(host(0)),
            headline: format!("{sent:?}"),
            labels: AlertLabels::default(),
        };
        let alert = Alert {
            version: sent.version,
            is_open: sent.is_open,
            severity: Some(sent.severity),
            // The later versions are about a second fault.
            since: minute(sent.version / 3),
            until: minute(until),
            scope,
            summary: Some(summary),
            ..Alert::new(sent.id, minute(sent.version))
        };
        if sent.is_open { Alert { cover, raises, key_prefixes, ..alert } } else { alert }
    })
}

fn copy() -> impl Strategy<Value = Alert> {
    sent().prop_flat_map(copy_of)
}

/// A copy from the legacy list, which has no details.
fn bare_copy() -> impl Strategy<Value = Alert> {
    sent().prop_map(|Sent { id, version, is_open, .. }| Alert {
        version,
        is_open,
        ..Alert::new(id, minute(version))
    })
}

/// The copies, and the same ones in another order and with repeats.
fn reordered(
    copies: impl Strategy<Value = Vec<Alert>>,
) -> impl Strategy<Value = (Vec<Alert>, Vec<Alert>)> {
    (copies, vec(any::<Index>(), 0..6)).prop_flat_map(|(copies, repeats)| {
        let mut repeated = copies.clone();
        repeated.extend(repeats.iter().map(|index| index.get(&copies).clone()));
        (Just(copies), Just(repeated).prop_shuffle())
    })
}

/// Every bot reads every bot's ledger once, in any order.
fn gossip_round() -> impl Strategy<Value = Vec<(usize, usize)>> {
    let reads = (0..BOTS).flat_map(|from| (0..BOTS).map(move |to| (from, to)));
    Just(Vec::from_iter(reads)).prop_shuffle()
}

fn merged(copies: &[Alert]) -> Ledger {
    let mut ledger = Ledger::new(Slot::default());
    for copy in copies {
        ledger.merge(copy.clone());
    }
    ledger
}

fn alerts(ledger: &Ledger) -> Vec<Alert> {
    ledger.alerts().cloned().collect()
}

/// Within one version, a resolution is the later notification.
fn progress(alert: &Alert) -> (u64, bool) {
    (alert.version, !alert.is_open)
}

proptest! {
    // A fixed seed makes every run identical. `PROPTEST_RNG_SEED` selects another one.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn the_latest_notification_decides_whether_an_alert_is_open(
        (copies, reordered) in reordered(vec(prop_oneof![copy(), bare_copy()], 1..10))
    ) {
        let ledger = merged(&reordered);
        for id in (0..IDS).map(Id) {
            let latest = copies.iter().filter(|copy| copy.id == id).map(progress).max();
            prop_assert_eq!(ledger.alert(id).map(progress), latest);
        }
    }

    #[test]
    fn of_two_simultaneous_notifications_the_more_severe_one_describes_the_alert(
        (copies, reordered) in reordered(vec(copy(), 1..10))
    ) {
        let ledger = merged(&reordered);
        fn description(alert: &Alert) -> (Option<Severity>, Option<&Summary>) {
            (alert.severity, alert.summary.as_ref())
        }
        for id in (0..IDS).map(Id) {
            let own = copies.iter().filter(|copy| copy.id == id);
            let latest = own.max_by_key(|copy| (progress(copy), copy.severity));
            prop_assert_eq!(ledger.alert(id).map(description), latest.map(description));
        }
    }

    #[test]
    fn copies_of_one_notification_merge_alike_and_a_recovery_is_never_undone(
        (copies, reordered) in reordered(sent().prop_flat_map(|sent| vec(copy_of(sent), 1..6)))
    ) {
        let result = alerts(&merged(&reordered));
        prop_assert_eq!(&result, &alerts(&merged(&copies)));
        for component in copies.iter().flat_map(|copy| copy.cover.components.keys()) {
            let mut listing = copies.iter().filter(|copy| copy.cover.lists(*component));
            let is_down = listing.all(|copy| copy.cover.covers(*component));
            prop_assert!(result[0].cover.lists(*component));
            prop_assert_eq!(result[0].cover.covers(*component), is_down);
        }
    }

    /// What an alert inherits from earlier notifications depends on the order in which they arrive,
    /// so bots only agree on every detail once they've read each other's ledgers.
    #[test]
    fn bots_that_heard_different_things_agree_after_two_rounds_of_gossip(
        heard in vec(vec(copy(), 0..6), BOTS),
        rounds in vec(gossip_round(), 2),
    ) {
        let mut ledgers: Vec<_> = heard.iter().map(|copies| merged(copies)).collect();
        for (from, to) in rounds.concat() {
            for alert in alerts(&ledgers[from]) {
                ledgers[to].merge(alert);
            }
        }
        for ledger in &ledgers[1..] {
            prop_assert_eq!(alerts(ledger), alerts(&ledgers[0]));
        }
    }
}
