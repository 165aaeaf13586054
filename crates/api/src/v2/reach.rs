//! The rules that state which nodes must reach each other, and which must not.

use std::sync::Arc;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use canary_core::Snapshot;
use canary_queries::json::{AdditionalRule, PairRules, Reach};
use canary_queries::nodes::node;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::response::{ApiError, answer};
use super::views::rules_state;
use crate::state::Api;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// The node that connects. With `target`, the response says which rule applies to this pair.
    source: Option<String>,
    /// The node that accepts the connection.
    target: Option<String>,
}

/// The reachability rules, whether they hold, and which one applies to a pair.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/reach",
    params(Filter),
    responses((status = 200, body = Reach), (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "There is no such pair."), super::views::Refusals)
))]
pub(super) async fn reach(
    State(api): State<Arc<Api>>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let pair = match filter?.0 {
        Filter { source: None, target: None } => None,
        Filter { source: Some(source), target: Some(target) } => {
            let unknown =
                || ApiError::not_found("there is no such pair; /api/v2/nodes lists all names");
            Some(pair_rules(source, target, &api.source.snapshot()).ok_or_else(unknown)?)
        }
        _ => return Err(ApiError::bad_request("set both source and target, or neither")),
    };
    Ok(answer(&headers, &Reach { state: rules_state(&api.source.report().reach), pair }))
}

/// `None` if a node is unknown, or if both are the same.
fn pair_rules(source: String, target: String, snapshot: &Snapshot) -> Option<PairRules> {
    let rules = &snapshot.rules;
    let role = |name: &str| Some(rules.role(node(snapshot, &name.parse().ok()?)?));
    let (from, to) = (role(&source)?, role(&target).filter(|_| source != target)?);
    let deciding = rules.deciding(&from, &to);
    let matching = rules.matching(&from, &to).map(|position| &rules.all()[position]);
    let additional = matching.filter(|rule| Some(*rule) != deciding);
    Some(PairRules {
        source,
        target,
        need: rules.need(&from, &to).as_str().to_owned(),
        decided_by: deciding.map(ToString::to_string),
        further_rules: additional
            .map(|rule| AdditionalRule {
                kind: rule.kind().as_str().to_owned(),
                rule: rule.to_string(),
            })
            .collect(),
    })
}
