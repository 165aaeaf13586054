//! The Job that the Helm chart runs before an installation or an upgrade.
//!
//! Argo CD renders a chart without looking at the cluster, so its templates can neither keep a random
//! token nor see what's running. The chart passes the Job's tasks as variables.

use std::time::Duration;

use canary_net::Token;
use http::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::api::{Api, PAUSE};

/// The pod's network and its new permissions may take a moment to work.
const RETRY_TIME: Duration = Duration::from_secs(30);
const TOKEN_KEYS: [&str; 3] = ["mesh-token", "api-token", "operator-token"];

/// Returns what the Job has done, or why the release must not go ahead.
pub async fn run() -> Result<String, String> {
    let workload = std::env::var("CANARY_WORKLOAD").unwrap_or_default();
    let [namespace, kind, name] = workload.split('/').collect::<Vec<_>>()[..] else {
        return Err("only the Helm chart can run this command".to_owned());
    };
    let release = Release { api: Api::of_pod()?, namespace, kind, name };
    if let Ok(choices) = std::env::var("CANARY_IF_PLAIN_TEXT")
        && release.runs_without_shared_tls().await?
    {
        return Err(choices);
    }
    match std::env::var("CANARY_TOKENS_SECRET") {
        Ok(secret) => release.create_tokens(&secret).await,
        Err(_) => Ok("the release can go ahead".to_owned()),
    }
}

struct Release<'a> {
    api: Api,
    namespace: &'a str,
    kind: &'a str,
    name: &'a str,
}

impl Release<'_> {
    async fn runs_without_shared_tls(&self) -> Result<bool, String> {
        let Self { namespace, kind, name, .. } = self;
        let workload = format!("/apis/apps/v1/namespaces/{namespace}/{kind}s/{name}");
        if self.send(Method::GET, &workload, None, StatusCode::NOT_FOUND).await?.is_none() {
            return Ok(false);
        }
        let settings = format!("/api/v1/namespaces/{namespace}/configmaps/{name}");
        let settings = self.send(Method::GET, &settings, None, StatusCode::NOT_FOUND).await?;
        let settings = &settings.unwrap_or_default()["data"];
        Ok(settings["MESH_TLS"] != "shared" || settings["MESH_PLAIN_TEXT"] == "send")
    }

    /// The Job may create Secrets, but not read them.
    async fn create_tokens(&self, name: &str) -> Result<String, String> {
        let mut secret = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": { "name": name, "labels": { "app.kubernetes.io/name": "canary-bot" } },
        });
        for key in TOKEN_KEYS {
            let token = Token::generate().map_err(|error| error.to_string())?;
            secret["stringData"][key] = token.reveal().into();
        }
        let path = format!("/api/v1/namespaces/{}/secrets", self.namespace);
        Ok(match self.send(Method::POST, &path, Some(secret), StatusCode::CONFLICT).await? {
            Some(_) => format!("created the Secret {name}"),
            None => format!("keeping the existing Secret {name}"),
        })
    }

    /// Returns `None` if the API server responds with the `harmless` status.
    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
        harmless: StatusCode,
    ) -> Result<Option<Value>, String> {
        let due = Instant::now() + RETRY_TIME;
        loop {
            let why = match self.api.send(method.clone(), path, body.clone()).await {
                Ok(Ok(object)) => return Ok(Some(object)),
                Ok(Err(status)) if status == harmless => return Ok(None),
                Ok(Err(status)) => format!("the API server returned {status} for {path}"),
                Err(why) => why,
            };
            if Instant::now() >= due {
                return Err(why);
            }
            sleep(PAUSE).await;
        }
    }
}
