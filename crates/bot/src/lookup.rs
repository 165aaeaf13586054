//! Fetches the lists of a bot page by page, and finds the nodes that people name.

use std::collections::BTreeSet;

use canary_client::{AskError, Client};
use canary_net::url::query;
use canary_queries::json::{Node, Nodes, Pairs};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::render::list::entries;
use crate::render::short_names;

/// The names of all nodes that a bot knows.
pub(crate) async fn node_names(server: &Client) -> Result<Vec<String>, AskError> {
    Ok(nodes(server, None).await?.0.into_iter().map(|node| node.name).collect())
}

/// The names and addresses of all nodes that a bot knows, this bot included.
pub(crate) async fn node_targets(server: &Client) -> Result<Vec<(String, String)>, AskError> {
    Ok(nodes(server, None).await?.0.into_iter().map(|node| (node.name, node.target)).collect())
}

/// The nodes to which the latest probe of a bot has worked.
pub(crate) async fn reached_nodes(server: &Client) -> Result<Vec<Node>, AskError> {
    let source = server.verdict(None).await?.shape.node;
    let filters = [("source", Some(source.as_str())), ("state", Some("ok"))];
    let split = |page: Pairs| (page.pairs, page.next_page_token);
    let (pairs, _) = all(server, "pairs", &filters, split).await?;
    let reached: BTreeSet<_> = pairs.into_iter().map(|pair| pair.target).collect();
    let (mut nodes, _) = nodes(server, None).await?;
    nodes.retain(|node| reached.contains(&node.name));
    Ok(nodes)
}

/// Finds a node by its name, or by its shortened name in a list, if only one node matches.
pub(crate) fn meant(nodes: &[String], name: String) -> Result<String, AskError> {
    if nodes.contains(&name) {
        return Ok(name);
    }
    let mut found = nodes.iter().filter(|node| short_names::is_shown_as(node, &name));
    match (found.next(), found.next()) {
        (Some(node), None) => Ok(node.clone()),
        _ => Err(AskError::Node(name)),
    }
}

pub(crate) async fn nodes(
    server: &Client,
    state: Option<&str>,
) -> Result<(Vec<Node>, Vec<Value>), AskError> {
    all(server, "nodes", &[("state", state)], |page: Nodes| (page.nodes, page.next_page_token))
        .await
}

/// The entries of all pages of a list, and the same for `--json`. `split` returns the entries of a
/// page and the token of the next one.
pub(crate) async fn all<P: DeserializeOwned, T>(
    server: &Client,
    list: &str,
    filters: &[(&str, Option<&str>)],
    split: fn(P) -> (Vec<T>, Option<String>),
) -> Result<(Vec<T>, Vec<Value>), AskError> {
    let (mut shapes, mut json, mut token) = (Vec::new(), Vec::new(), None::<String>);
    loop {
        let page = [("limit", Some("10000")), ("page_token", token.as_deref())];
        let path = query(&format!("/api/v2/{list}"), &[&page, filters].concat());
        let reply = server.reply(&path).await?;
        let (page, next) = split(reply.shape);
        shapes.extend(page);
        json.extend(entries(reply.json, list));
        token = next;
        if token.is_none() {
            return Ok((shapes, json));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_named_as_a_list_shows_it() {
        let nodes = ["ip-1-34.compute.internal", "ip-2-34.compute.internal", "ip-2-3"];
        let nodes = nodes.map(str::to_owned);
        let meant = |name: &str| meant(&nodes, name.to_owned()).ok();
        for name in ["ip-1-34", "…1-34", "ip-1-34.compute", "i…1-34", "…-1-34…", &nodes[0]]
        {
            assert_eq!(meant(name).as_ref(), Some(&nodes[0]), "{name}");
        }
        for name in ["ip", "…34", "ip-1-3", "…", "", "owl"] {
            assert_eq!(meant(name), None, "{name}");
        }
    }
}
