//! Passes a request with the parameter `network` to the routes of that network.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use canary_queries::networks::bot_in;
use http::{Method, Uri};

use crate::source::Source;
use crate::v2::ApiError;
use crate::v2::history::OneNetwork;

/// Selects the main network.
const MAIN: &str = "main";
const SILENCES: &str = "/api/v2/silences";
/// Most characters of an unknown name that a refusal repeats.
const NAME_SHOWN_MAX: usize = 40;

/// The routes of all networks.
pub(crate) struct Routers {
    pub(crate) main: Router,
    /// That of the main network.
    pub(crate) source: Arc<dyn Source>,
    /// `None` if this host takes no part in the network.
    pub(crate) additional: BTreeMap<String, Option<Router>>,
}

/// Why the network of a request cannot be shown. Only a client with a token learns this.
#[derive(Clone)]
struct Unavailable(String);

impl Routers {
    /// Removes the parameter from a request, and returns the routes for it.
    pub(crate) fn select(&self, request: &mut Request) -> Router {
        let Some(name) = take_name(request.uri_mut()) else { return self.main.clone() };
        if !name.is_empty() {
            request.extensions_mut().insert(OneNetwork);
        }
        let sets_silence = request.method() == Method::POST && request.uri().path() == SILENCES;
        let why = match self.additional.get(&name) {
            _ if name == MAIN && sets_silence && !self.additional.is_empty() => {
                "a silence on the main network covers all networks; omit --network".to_owned()
            }
            _ if name.is_empty() || name == MAIN => return self.main.clone(),
            Some(Some(router)) => return router.clone(),
            Some(None) => {
                let snapshot = self.source.snapshot();
                let other = bot_in(&name, &[], &snapshot).map(|other| format!(", such as {other}"));
                let other = other.unwrap_or_default();
                format!(
                    "this host has no address on the {name} network; query a different bot{other}"
                )
            }
            None => {
                let names = [MAIN].into_iter().chain(self.additional.keys().map(String::as_str));
                let (name, names) = (name.chars().take(NAME_SHOWN_MAX), Vec::from_iter(names));
                let (name, names) = (String::from_iter(name), names.join(", "));
                format!("this bot has no network {name:?}; its networks are {names}")
            }
        };
        request.extensions_mut().insert(Unavailable(why));
        self.main.clone()
    }
}

fn take_name(uri: &mut Uri) -> Option<String> {
    let (named, others): (Vec<_>, Vec<_>) =
        uri.query()?.split('&').partition(|parameter| parameter.starts_with("network="));
    let name = named.last()?.strip_prefix("network=")?.to_ascii_lowercase();
    let mark = if others.is_empty() { "" } else { "?" };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = format!("{}{mark}{}", uri.path(), others.join("&")).parse().ok();
    *uri = Uri::from_parts(parts).ok()?;
    Some(name)
}

/// Refuses a request for a network that this bot cannot show.
pub(crate) async fn refuse_unavailable(request: Request, next: Next) -> Response {
    match request.extensions().get::<Unavailable>() {
        Some(Unavailable(why)) => ApiError::not_found(why.clone()).into_response(),
        None => next.run(request).await,
    }
}
