//! Groups the failures that are due, and writes one notification for each group.

use std::collections::BTreeSet;
use std::sync::Arc;

use canary_core::{Time, Wall};
use canary_insight::{Id, Severity};

use super::candidates::{Candidate, Context, Destination};
use super::{alertmanager, consequences};
use crate::down::Suppression;
use crate::down::isolation::{Isolation, side};
use crate::down::origin::Origin;
use crate::down::partition::Partition;
use crate::ledger::alert::Alert;
use crate::ledger::cover::Listing;
use crate::ledger::labels::AlertLabels;
use crate::notification::wording::{add_batch, add_missed};
use crate::notification::{MessageKind, Notification};
use crate::round::impact::Impact;
use crate::round::{Round, is_current, undiagnosed};
use crate::types::component::{Component, ComponentId};
use crate::types::filter::ReceiverKind;
use crate::types::ids;

/// Removes and returns a component that's due, followed by all those that share its notification.
pub(super) fn take_group(
    position: usize,
    unnotified: &mut Vec<Candidate>,
    context: &Context<'_>,
) -> Vec<Candidate> {
    let first = unnotified.remove(position);
    let mut fault = Alert::new(Id(0), Wall::default());
    if let Some(impact) = first.impact {
        Notification::new(Arc::clone(&context.impacts[impact].incident), MessageKind::Opened)
            .describe(&mut fault);
    }
    let others = unnotified.extract_if(.., |other| takes_along(&first, other, &fault, context));
    let mut group: Vec<_> = others.collect();
    group.insert(0, first);
    group
}

/// Whether `other` shares a notification with `first`, whose incident `fault` describes.
fn takes_along(first: &Candidate, other: &Candidate, fault: &Alert, context: &Context<'_>) -> bool {
    if matches!(first.destination, Destination::Resent(_)) {
        return other.destination == first.destination;
    }
    // A failure that may soon be over mustn't make a warning critical.
    if other.destination != first.destination || other.facts.severity > first.facts.severity {
        return false;
    }
    // Under heavy packet loss, hosts look dead now and then.
    let is_of_loss = !fault.is_outage
        && other.facts.lasts_at.is_some()
        && fault.scope.has_component(&other.facts.component, &context.round.snapshot.me.name);
    if is_of_loss {
        return false;
    }
    // A pager ignores additions to an open alert, so a raise includes nothing unrelated.
    let is_raise = matches!(first.destination, Destination::Raised(_));
    if other.impact == first.impact || is_raise {
        return true;
    }
    let is_down = other.facts.severity == Severity::Critical
        && !matches!(other.facts.component, Component::Paths(_));
    let impact = other.impact.map(|position| &context.impacts[position]);
    let is_related = impact.is_some_and(|impact| {
        is_current(&impact.incident)
            && (impact.began_with(fault, context.round) || impact.scope.is_same(&fault.scope))
    });
    context.round.is_grouping() && (is_down || is_related || other.is_batched)
}

/// The notification about a group of components. `None` if nothing describes them.
pub(super) fn compose(
    group: &[Candidate],
    partition: Option<&Partition>,
    context: &Context<'_>,
) -> Option<Notification> {
    let Context { impacts, ledger, round, .. } = context;
    let first = &group[0];
    let positions: BTreeSet<_> = group.iter().filter_map(|candidate| candidate.impact).collect();
    let mut members: Vec<_> =
        positions.iter().map(|at| Arc::clone(&impacts[*at].incident)).collect();
    let mut undiagnosed: Vec<_> =
        group.iter().filter(|one| one.impact.is_none()).map(|one| one.id).collect();
    let mut following = Vec::new();
    if first.facts.severity == Severity::Critical {
        following = consequences::unnamed(ledger, round);
    }
    undiagnosed.extend(&following);
    let (raised, resent) = match first.destination {
        Destination::Raised(alert) => (ledger.alert(alert), None),
        Destination::Resent(alert) => (None, ledger.alert(alert)),
        Destination::New | Destination::Shared | Destination::Older => (None, None),
    };
    undiagnosed.extend(resent.iter().flat_map(|alert| silenced_rest(alert, round)));
    members.extend(undiagnosed::incidents(undiagnosed.into_iter(), round));
    if members.is_empty() {
        return None;
    }

    let mut notification = match raised.or(resent) {
        Some(alert) => Notification {
            severity_before: raised.and_then(|warning| warning.severity),
            ..Notification::of_alert(alert, members, MessageKind::Opened)
        },
        None => Notification::about(members, MessageKind::Opened, round.snapshot),
    };
    notification.severity = first.facts.severity;
    notification
        .cover
        .components
        .extend(following.iter().map(|id| (id.as_consequence(), Listing::Named)));
    let explained = positions.iter().flat_map(|at| &impacts[*at].components);
    list_components(&mut notification, group, explained.copied().collect(), context);
    note_delayed(&mut notification, group, context);
    notification.is_from_minority = is_from_minority(first, round);
    let partition = partition.filter(|_| first.destination == Destination::Shared);
    if let Some(alert) = resent {
        // The destination may be the same as before, so its keys and labels must be too.
        notification.severity = alert.severity.unwrap_or(notification.severity);
        notification.raises.clone_from(&alert.raises);
        return Some(Notification { is_takeover: first.is_takeover, ..notification });
    }
    notification.raises.extend(raised.map(|warning| warning.version));
    if round.receiver_kind == ReceiverKind::Alertmanager {
        notification.cover.label_sets = match partition {
            Some(partition) => alertmanager::of_partition(&partition.lost, round),
            None => alertmanager::of_failures(group, &following, impacts, round),
        };
        if raised.is_some_and(|alert| alert.cover.label_sets.all.is_empty()) {
            notification.cover.label_sets.add(notification.labels.clone(), []);
        }
    }
    if let Some(partition) = partition {
        let side = side(round.snapshot, &round.assessment.reach.hidden);
        notification.describe_partition(&side, &partition.lost);
        notification.labels = AlertLabels::default();
        let has_lasted = group.iter().any(|candidate| has_lasted(candidate, context));
        let id = match has_lasted {
            true => partition.shared_id,
            false => ids::flapping_partition(
                partition.shared_id,
                partition.isolation == Isolation::Alone,
            ),
        };
        Arc::make_mut(&mut notification.incident).id = id;
    } else if raised.is_none() && is_of_smaller_side(first, &notification, round) {
        let incident = Arc::make_mut(&mut notification.incident);
        // Without a filter, the alert about the partition itself names the checks behind it.
        incident.id = match round.lone_wait.filter(|_| !round.selection.is_everything()) {
            Some(_) => ids::from_lone_bot(incident.id),
            None => ids::from_smaller_side(incident.id),
        };
    }
    Some(Notification { is_takeover: first.is_takeover, ..notification })
}

/// The components of an alert that have been silenced since. The alert goes on covering them after
/// it's sent again, so this is the only chance to name them.
fn silenced_rest(alert: &Alert, round: &Round<'_>) -> Vec<ComponentId> {
    let mut silenced = Vec::new();
    for (id, failure) in &round.down.failures {
        if alert.cover.covers(*id) && matches!(failure.suppression, Some(Suppression::Silence(_))) {
            silenced.push(*id);
        }
    }
    silenced
}

/// Lists the failures in a batch, and those that recovered while a page was waiting.
fn note_delayed(notification: &mut Notification, group: &[Candidate], context: &Context<'_>) {
    if notification.severity < Severity::Critical {
        return;
    }
    let incident = Arc::make_mut(&mut notification.incident);
    if group.iter().any(|candidate| candidate.is_batched) {
        let down =
            group.iter().map(|one| &one.facts.component).filter(|component| component.is_down());
        add_batch(incident, &down.map(ToString::to_string).collect());
    }
    let (ids, names): (Vec<_>, BTreeSet<_>) = context.missed.iter().cloned().unzip();
    add_missed(incident, &names);
    notification
        .cover
        .components
        .extend(ids.into_iter().map(|id| (id.as_missed(), Listing::Named)));
}

/// Whether this bot is on the smaller side of a partition, notifying about a check or an older
/// fault. The larger side may need the same id, and couldn't learn that it's already open.
fn is_of_smaller_side(first: &Candidate, notification: &Notification, round: &Round<'_>) -> bool {
    round.is_grouping()
        && (first.destination == Destination::Older || !notification.incident.checks.is_empty())
        && round.partition_since(Time::default()).isolation != Isolation::None
}

/// Whether a component is due because its fault has lasted, and not just because it's flapping.
fn has_lasted(candidate: &Candidate, context: &Context<'_>) -> bool {
    match (&candidate.facts.component, candidate.impact) {
        (Component::Paths(_), Some(at)) => {
            context.round.filter.has_lasted(&context.impacts[at].incident)
        }
        _ => candidate.facts.lasts_at.is_none(),
    }
}

/// Whether a component may only be failing because this bot is cut off from most nodes.
fn is_from_minority(candidate: &Candidate, round: &Round<'_>) -> bool {
    let failure = round.down.failures.get(&candidate.id);
    let isolation = match failure.map(|failure| &failure.origin) {
        Some(Origin::Unknown) => round.partition_since(Time::default()).isolation,
        _ => candidate.isolation,
    };
    round.lone_wait.is_some() || isolation > Isolation::Half
}

/// Lists the group's hosts and checks, and any `explained` ones that are flapping but currently up.
fn list_components(
    notification: &mut Notification,
    group: &[Candidate],
    explained: BTreeSet<ComponentId>,
    Context { impacts, ledger, round, .. }: &Context<'_>,
) {
    let failures = &round.down.failures;
    let mut new = Vec::new();
    let mut began =
        notification.incident.outages.last().map_or(notification.incident.since, |of| of.start);
    for candidate in group {
        let Some(failure) = failures.get(&candidate.id) else {
            // An alert's symptoms decide how long it covers an incident's paths.
            notification.cover.components.insert(candidate.id, Listing::Named);
            let impact =
                candidate.impact.filter(|_| candidate.facts.severity == Severity::Critical);
            let early = impact.map(|at| impacts[at].checks_not_yet_down(round)).unwrap_or_default();
            notification
                .cover
                .components
                .extend(early.into_iter().map(|id| (id, Listing::Covered)));
            continue;
        };
        notification.cover.components.insert(candidate.id, Listing::Covered);
        let own = round.wall(failure.began);
        began = if new.is_empty() { own } else { began.min(own) };
        new.push(&failure.component);
    }
    let mut has_old = false;
    for id in explained {
        let failure = &failures[&id];
        let mut sent = ledger.alerts().filter(|alert| alert.is_open && !alert.is_inherited());
        let is_covered = sent.any(|alert| alert.cover.covers(id));
        let is_silenced = matches!(failure.suppression, Some(Suppression::Silence(_)));
        has_old |= (is_covered || is_silenced)
            && failure.goes_on()
            && failure.severity() == notification.severity;
        let is_paused = failure.is_repaired && failure.suppression.is_none() && !is_covered;
        if is_paused && new.is_empty() && failure.severity() <= notification.severity {
            notification.cover.components.insert(id, Listing::Covered);
        }
    }
    notification.cover.began = began;
    // A bot that can't see an outage's components leaves it to other bots to list them.
    let mut impacts = group.iter().filter_map(|candidate| candidate.impact).map(|at| &impacts[at]);
    notification.cover.is_complete = !impacts.any(Impact::has_unseen_components);
    if has_old && notification.severity_before.is_none() {
        notification.describe_new(&new, began, round.now.wall);
    }
}

/// Finds an unused id, because a pager ignores one that's already open. All bots find the same one.
pub(super) fn free_id(
    mut id: Id,
    others: &[Notification],
    Context { ledger, round, .. }: &Context<'_>,
) -> Id {
    while ledger.alert(id).is_some_and(|alert| alert.is_open)
        || others.iter().any(|other| round.slot.key(other.incident.id) == round.slot.key(id))
    {
        id = ids::next_after(id);
    }
    id
}
