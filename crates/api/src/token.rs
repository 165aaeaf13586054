//! Compares the token of a request with those of the bot.

use canary_net::Tokens;
use canary_net::token::Verdict;
use http::{HeaderMap, HeaderName, header};

use crate::state::Api;

/// Carries the token when a proxy in front of the bot needs `Authorization` for itself, for example
/// because it asks browsers for a password. The page always uses this header. Its value has the
/// same form as `Authorization`.
pub(crate) const OWN_HEADER: HeaderName = HeaderName::from_static("canary-authorization");

/// Checks both headers. One valid token is enough.
pub(crate) fn authenticate(tokens: &Tokens, headers: &HeaderMap) -> Verdict {
    let [own, standard] =
        [OWN_HEADER, header::AUTHORIZATION].map(|name| tokens.judge(headers.get(name)));
    if own == Verdict::Missing || standard == Verdict::Valid { standard } else { own }
}

/// Whether a request has a token that allows changes to the mesh.
pub(crate) fn is_operator(api: &Api, headers: &HeaderMap) -> bool {
    authenticate(&api.operators.get(), headers) == Verdict::Valid
}
