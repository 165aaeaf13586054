//! Decides whether a revision from the administrator may be published, and what it would change.

use canary_config::local::Local;
use canary_config::risks::Risks;
use canary_config::{entries, last_release, review};
use canary_core::limits::SERVICE_CHECKS_MAX;
use canary_core::{Record, Snapshot};
use canary_insight::rollout;
use canary_mesh_file::{Change, Document, OpenError, Refusal, Replica, Revision, difference};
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
    let Risks { warnings, to_confirm } = Risks::of(old, new, local, &snapshot);
    let changes = RevisionChanges {
        changes: difference(old, new).into_iter().map(entry_change).collect(),
        is_same: old == new && replica.entry().trusted_stamp().is_some(),
        needs_confirmation: !to_confirm.is_empty(),
        to_confirm: to_confirm.into_iter().collect(),
        warnings,
    };
    Ok((revision, changes))
}

/// All nodes of the mesh, including this one and those that are down or restarting.
pub(super) fn nodes(snapshot: &Snapshot) -> Vec<&Record> {
    snapshot.nodes().map(|member| &*member.record).chain([&*snapshot.me]).collect()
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
