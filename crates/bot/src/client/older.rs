//! Finds out what a bot of an older release lacks, and says it.

use canary_api::json::{Problem, Verdict};
use http::StatusCode;

/// The text with which released bots refuse a path. Their status does not distinguish an unknown
/// path from an unknown node.
const NO_SUCH_PATH: &str = "API v2 has no such path";
/// The text before the name of a parameter that released bots refuse.
const NO_SUCH_PARAMETER: &str = "unknown field `";

/// A feature that a bot lacks.
#[derive(Debug, thiserror::Error)]
#[error("this bot runs an older version that {0}; query a newer bot with --server HOST:PORT")]
pub(crate) struct Older(String);

impl Older {
    /// The bot does not send these fields.
    pub(crate) fn without(fields: &str) -> Self {
        Self(format!("does not report {fields}"))
    }

    /// The bot does not know a parameter, which has the name of its flag.
    pub(super) fn without_parameter(name: &str) -> Self {
        Self(format!("does not support --{name}"))
    }

    /// `None` if the verdict has all fields.
    pub(crate) fn of_verdict(verdict: &Verdict) -> Option<Self> {
        let fields = "unmeasured paths, service checks or nodes that have left";
        verdict.coverage.is_none().then(|| Self::without(fields))
    }

    /// `None` if the request for `path` was refused for another reason.
    pub(super) fn of_refusal(problem: &Problem, path: &str) -> Option<Self> {
        let path = path.split('?').next().unwrap_or_default();
        match StatusCode::from_u16(problem.status).ok()? {
            StatusCode::NOT_FOUND if problem.detail.starts_with(NO_SUCH_PATH) => {
                Some(Self(format!("does not serve {path}")))
            }
            StatusCode::METHOD_NOT_ALLOWED => Some(Self(format!("cannot change {path}"))),
            StatusCode::BAD_REQUEST => {
                let (name, _) = problem.detail.split_once(NO_SUCH_PARAMETER)?.1.split_once('`')?;
                Some(Self::without_parameter(name))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These texts look like prose, but they are protocol. Released bots send them, and nothing
    /// else in their responses says that a feature is missing, so they can't be reworded here.
    #[test]
    fn the_error_texts_of_released_bots_are_recognised() {
        assert_eq!(NO_SUCH_PATH, "API v2 has no such path");
        assert_eq!(NO_SUCH_PARAMETER, "unknown field `");
        for (status, detail, expected) in [
            (404, "API v2 has no such path; see /docs", Some("does not serve /api/v2/nodes")),
            (400, "at: unknown field `at`, expected `state`", Some("does not support --at")),
            (404, "no node has this name", None),
            (400, "at: not a time", None),
        ] {
            let problem = Problem { title: String::new(), status, detail: detail.to_owned() };
            let older = Older::of_refusal(&problem, "/api/v2/nodes?at=now");
            assert_eq!(older.map(|older| older.0).as_deref(), expected, "{detail}");
        }
    }
}
