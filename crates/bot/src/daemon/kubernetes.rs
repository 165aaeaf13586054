//! Reads the zone and the region of a Kubernetes node from its labels.

use std::time::Duration;

use canary_core::Labels;
use canary_net::Token;
use canary_net::tls::Material;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};
use tracing::{info, warn};

use crate::client::{AskError, Server, encoded};

/// The directory with the credentials of the service account, in every pod that mounts them.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// Longest token of a service account in bytes.
const TOKEN_BYTES_MAX: u64 = 16 * 1024;
/// The longest time for all requests to the API server. After a node starts, its network may come
/// up late, but the kubelet's probes of this pod do not wait for long.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The pause before the next request: the same as in the `Retry-After` of an API server that sheds
/// load.
const PAUSE: Duration = Duration::from_secs(1);
/// Labels of a node that are published, with their names in the mesh.
const KEYS: [(&str, &str); 2] =
    [("topology.kubernetes.io/zone", "zone"), ("topology.kubernetes.io/region", "region")];

/// Returns these labels, and those labels of the node that are not among them. If the node's labels
/// cannot be read, the bot starts without them.
pub(crate) async fn with_labels_of(node: &str, labels: Labels) -> Labels {
    let read = match api_server() {
        Ok(server) => read(&server, node).await,
        Err(why) => Err(why),
    };
    match read {
        Ok(found) => {
            info!(node, labels = ?found, "read the labels of the Kubernetes node");
            let given = labels.iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
            let missing = found.into_iter().filter(|(key, _)| labels.value(key).is_none());
            Labels::new(given.chain(missing).collect::<Vec<_>>()).unwrap_or(labels)
        }
        Err(why) => {
            warn!(
                node,
                why,
                "cannot read the labels of the Kubernetes node: this bot publishes no zone; give --label zone=NAME instead"
            );
            labels
        }
    }
}

/// The API server, as described by the environment of the pod.
fn api_server() -> Result<Server, String> {
    let variable =
        |name: &str| std::env::var(name).map_err(|_| format!("{name} is not set: this is no pod"));
    let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let path = format!("{ACCOUNT}/token");
    // A signed token is longer than the tokens of this program.
    let text = canary_net::files::read(path.as_ref(), TOKEN_BYTES_MAX)
        .map_err(|error| format!("cannot read {path}: {error}"))?;
    let token = Token::of_another(String::from_utf8_lossy(&text).trim())
        .map_err(|error| format!("{path}: {error}"))?;
    let ca = Material::File(format!("{ACCOUNT}/ca.crt").into());
    let server = Server::named(&format!("https://{host}:{port}"));
    let server = server.map_err(|error| error.to_string())?.trusting(vec![ca]);
    Ok(server.with_token(Some(token), String::new()))
}

async fn read(server: &Server, node: &str) -> Result<Vec<(String, String)>, String> {
    let path = format!("/api/v1/nodes/{}", encoded(node));
    let deadline = Instant::now() + TIMEOUT;
    let mut last = "did not answer".to_owned();
    loop {
        let Ok(answer) = timeout_at(deadline, server.get(&path)).await else {
            return Err(format!("the API server {last} for {} s", TIMEOUT.as_secs()));
        };
        match answer {
            Ok(answer) => return Ok(topology(&answer)),
            Err(AskError::Status { status, .. }) if is_temporary(status) => {
                last = format!("answered {status}");
            }
            Err(AskError::Status { status, .. }) => {
                return Err(format!(
                    "the API server answered {status}; allow the service account to get nodes"
                ));
            }
            Err(AskError::Unauthorized { .. }) => {
                return Err(
                    "the API server does not accept the token of the service account".to_owned()
                );
            }
            Err(error) => tracing::debug!(%error, "the API server cannot be asked yet"),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether the API server may answer the same request differently a little later.
fn is_temporary(status: http::StatusCode) -> bool {
    status == http::StatusCode::TOO_MANY_REQUESTS || status.is_server_error()
}

fn topology(node: &Value) -> Vec<(String, String)> {
    let labels = &node["metadata"]["labels"];
    let read_label = |(key, name): &(&str, &str)| {
        Some((
            (*name).to_owned(),
            labels[*key].as_str().filter(|value| !value.is_empty())?.to_owned(),
        ))
    };
    KEYS.iter().filter_map(read_label).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    /// An API server that sends each of these answers once. Returns the result of [`read`], and the
    /// last request.
    async fn answers(answers: &[(&str, &str)]) -> (Result<Vec<(String, String)>, String>, String) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let serving = async {
            let mut request = String::new();
            for (status, body) in answers {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut bytes = vec![0; 1024];
                let length = stream.read(&mut bytes).await.unwrap();
                request = String::from_utf8_lossy(&bytes[..length]).into_owned();
                let length = body.len();
                let answer = format!(
                    "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
                );
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
            request
        };
        let token = Token::new("of-the-account").unwrap();
        let server = Server::named(&url).unwrap().with_token(Some(token), String::new());
        tokio::join!(read(&server, "node/1"), serving)
    }

    #[tokio::test]
    async fn zone_and_region_of_the_node_are_read() {
        let body = r#"{"metadata": {"labels": {"topology.kubernetes.io/zone": "eu-1a", "topology.kubernetes.io/region": "", "other": "x"}}}"#;
        let (read, asked) = answers(&[("200 OK", body)]).await;
        assert_eq!(read.unwrap(), [("zone".to_owned(), "eu-1a".to_owned())]);
        assert!(
            asked.starts_with("GET /api/v1/nodes/node%2F1 HTTP/1.1\r\n")
                && asked.contains("Bearer of-the-account"),
            "{asked}"
        );
        assert!(answers(&[("200 OK", "{}")]).await.0.unwrap().is_empty());
    }

    #[tokio::test]
    async fn a_forbidden_request_fails_at_once() {
        let why = answers(&[("403 Forbidden", "{}")]).await.0.unwrap_err();
        assert!(why.contains("allow the service account to get nodes"), "{why}");
    }

    #[tokio::test]
    async fn an_api_server_that_is_busy_or_starts_is_asked_again() {
        let body = r#"{"metadata": {"labels": {"topology.kubernetes.io/zone": "eu-1a"}}}"#;
        for busy in
            ["429 Too Many Requests", "500 Internal Server Error", "503 Service Unavailable"]
        {
            let (read, _) = answers(&[(busy, "{}"), ("200 OK", body)]).await;
            assert_eq!(read, Ok(vec![("zone".to_owned(), "eu-1a".to_owned())]), "{busy}");
        }
    }
}
