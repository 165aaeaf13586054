//! Decides whether a revision from the administrator may be published, and what it would change.

use std::collections::BTreeMap;

use canary_config::entries::{self, Entries};
use canary_config::identity::Identity as _;
use canary_config::last_release;
use canary_config::local::Local;
use canary_config::merge::Merged;
use canary_config::review;
use canary_core::limits::SERVICE_CHECKS_MAX;
use canary_core::reach::{Need, Rules};
use canary_core::{NodeName, Record, Snapshot};
use canary_delivery::alerts::receiver_label;
use canary_insight::format::list;
use canary_insight::rollout;
use canary_mesh_file::{Change, Document, OpenError, Refusal, Replica, Revision, difference};
use canary_net::Live;
use canary_node::Reader;
use canary_queries::json::{EntryChange, RevisionChanges};
use http::StatusCode;

/// The status of the response, and why.
pub(super) type Refused = (StatusCode, String);

pub(super) fn review(
    replica: &Replica,
    file: &[u8],
    local: &Local,
    main: &Reader,
) -> Result<(Revision, RevisionChanges), Refused> {
    let revision = replica.review(file).map_err(refused)?;
    let (snapshot, new) = (main.snapshot(), revision.document());
    if !main.can_carry_secrets() {
        let why =
            "this mesh has no TLS, so it can't carry the file's secrets; see docs/security.md";
        return Err((StatusCode::CONFLICT, why.to_owned()));
    }
    if let Some(why) = last_release::refusal(new, &rollout::awaiting_upgrade(&snapshot)) {
        return Err((StatusCode::CONFLICT, why));
    }
    review::validate(new).map_err(|why| (StatusCode::UNPROCESSABLE_ENTITY, why))?;
    check_counts(new, &snapshot).map_err(|why| (StatusCode::UNPROCESSABLE_ENTITY, why))?;
    let empty = Document::default();
    let old = replica.revision().map_or(&empty, |revision| revision.document());
    let dangers = dangers(old, new, local, &snapshot);
    let changes = RevisionChanges {
        changes: difference(old, new).into_iter().map(entry_change).collect(),
        is_same: old == new && replica.entry().trusted_stamp().is_some(),
        needs_confirmation: !dangers.is_empty(),
        warnings: [warnings(new, local, &snapshot), dangers].concat(),
    };
    Ok((revision, changes))
}

/// All nodes of the mesh, including this one and those that are down or restarting.
pub(super) fn nodes(snapshot: &Snapshot) -> Vec<&Record> {
    snapshot.nodes().map(|member| &*member.record).chain([&*snapshot.me]).collect()
}

/// The changes that need a confirmation.
fn dangers(old: &Document, new: &Document, local: &Local, snapshot: &Snapshot) -> Vec<String> {
    let mut dangers = Vec::new();
    if new.is_empty() && !old.is_empty() {
        dangers.push("the file is empty, so it removes everything".to_owned());
    } else if new.receivers.is_empty() && !old.receivers.is_empty() {
        dangers.push("the file has no receivers, so you may get no more alerts".to_owned());
    }
    let rules = Merged::new(local.entries(&Live::default()), Entries::of(new, None), None).rules;
    let apart = if new.reach == old.reach { Vec::new() } else { apart(&rules, snapshot) };
    if !apart.is_empty() {
        dangers.push(format!(
            "the reach rules would split the mesh: nothing connects {} with {}",
            snapshot.me.name,
            list(apart)
        ));
    }
    dangers
}

/// The live nodes that no chain of required paths connects with this one.
fn apart<'a>(rules: &Rules, snapshot: &'a Snapshot) -> Vec<&'a NodeName> {
    let mut by_role: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for member in snapshot.present() {
        by_role.entry(rules.role(&member.record)).or_default().push(&member.record.name);
    }
    let mut connected = vec![rules.role(&snapshot.me)];
    while let Some(own) = connected.pop() {
        by_role.retain(|other, _| {
            let is_linked =
                [rules.need(&own, other), rules.need(other, &own)].contains(&Need::Required);
            connected.extend(is_linked.then(|| other.clone()));
            !is_linked
        });
    }
    by_role.into_values().flatten().collect()
}

fn warnings(new: &Document, local: &Local, snapshot: &Snapshot) -> Vec<String> {
    let mut warnings = Vec::new();
    let unmatched = review::unmatched(new, &nodes(snapshot));
    if !unmatched.is_empty() {
        let checks = list(&unmatched);
        warnings.push(format!(
            "no node would run {checks}, because `from` doesn't match any name or label"
        ));
    }
    let unmatched = review::unmatched_names(new, snapshot, &nodes(snapshot));
    if !unmatched.is_empty() {
        let names = list(&unmatched);
        warnings.push(format!(
            "no node or check matches {names}; check the spelling in only, except and covers"
        ));
    }
    // A slip in a secret URL turns a receiver that should move into a second one.
    let (own, theirs) =
        (local.entries(&Live::default()).receivers, Entries::of(new, None).receivers);
    for receiver in &own {
        let mut at_same_server =
            theirs.iter().filter(|of| of.url().authority() == receiver.url().authority());
        if at_same_server.clone().next().is_some() && !at_same_server.any(|of| receiver.is_same(of))
        {
            warnings.push(format!(
                "{} also has the local receiver {}, whose URL or secret isn't in the file; if \
                 that's a mistake, it will be notified twice",
                snapshot.me.name,
                receiver_label(receiver)
            ));
        }
    }
    warnings
}

fn refused(why: Refusal) -> Refused {
    let status = match why {
        Refusal::Unopened(OpenError::TooLarge(_)) => StatusCode::PAYLOAD_TOO_LARGE,
        Refusal::Unopened(OpenError::Format) => StatusCode::UNPROCESSABLE_ENTITY,
        Refusal::NoKey | Refusal::Unopened(_) | Refusal::OtherMesh => StatusCode::FORBIDDEN,
        Refusal::Outdated { .. } => StatusCode::CONFLICT,
    };
    (status, why.to_string())
}

fn check_counts(document: &Document, snapshot: &Snapshot) -> Result<(), String> {
    if document.checks.len() <= SERVICE_CHECKS_MAX {
        return Ok(());
    }
    let selections = Vec::from_iter(document.checks.iter().map(entries::Selection::of));
    for node in nodes(snapshot) {
        let count = selections.iter().filter(|selection| selection.has(node)).count();
        if count > SERVICE_CHECKS_MAX {
            return Err(format!(
                "{} would run {count} checks, but the limit is {SERVICE_CHECKS_MAX} per node; use \
                 `from` to spread them out",
                node.name
            ));
        }
    }
    Ok(())
}

fn entry_change(Change { kind, subject, name, keys }: Change) -> EntryChange {
    EntryChange { kind: kind.as_str().to_owned(), subject: subject.to_owned(), name, keys }
}
