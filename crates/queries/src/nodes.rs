//! Looks up nodes in a snapshot.

use std::sync::Arc;

use canary_core::{NodeName, Record as Node, Row, Snapshot};
use canary_insight::format;

use crate::error::QueryError;

/// The error for a name that no node has.
pub fn unknown(name: &str) -> QueryError {
    let groups = if name.contains('=') { ", and canary-bot report compares groups" } else { "" };
    let lists = "canary-bot nodes or /api/v2/nodes lists them";
    QueryError::NotFound(format!("there is no node named {name:?}; {lists}{groups}"))
}

/// A node that this bot knows now.
pub fn node<'a>(snapshot: &'a Snapshot, name: &NodeName) -> Option<&'a Node> {
    let member = snapshot.member(name).map(|member| &*member.record);
    member.or(Some(&*snapshot.me).filter(|me| me.name == *name))
}

/// Says which of these nodes cannot be asked for their own records. `None` if all can.
pub fn away<'a>(
    snapshot: &Snapshot,
    names: impl IntoIterator<Item = &'a NodeName>,
) -> Option<String> {
    let is_here = |name| snapshot.member(name).is_some_and(|member| member.status.is_present());
    let away = names.into_iter().filter(|name| **name != snapshot.me.name && !is_here(name));
    let away: Vec<_> = away.map(NodeName::to_string).collect();
    let [verb, whose] = if away.len() == 1 { ["isn't", "its"] } else { ["aren't", "their"] };
    (!away.is_empty()).then(|| {
        let names = format::list(&away);
        format!(
            "{names} {verb} responding, so {whose} data comes from other nodes' copies and may have gaps"
        )
    })
}

/// The known nodes, and this bot.
pub fn nodes(snapshot: &Snapshot) -> impl Iterator<Item = &Arc<Node>> {
    snapshot.nodes().map(|member| &member.record).chain([&snapshot.me])
}

/// The row that a node has published, which may be this bot's own.
pub fn row_of<'a>(record: &Node, snapshot: &'a Snapshot) -> Option<&'a Row> {
    match snapshot.member(&record.name) {
        Some(member) if record.name != snapshot.me.name => member.row.as_deref(),
        _ => snapshot.own_row.as_deref(),
    }
}
