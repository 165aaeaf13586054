//! Measures the parts of a Kubernetes cluster.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use canary_core::{CheckReport, Failure, Target};
use futures_util::future::select_ok;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::dns;
use super::host::ResolverConfig;
use super::probe::Attempt;
use super::problem::{MeasureError, addresses, allowed, works};
use super::url::Page;
use crate::cluster::Part;
use crate::connect::resolve::Resolver;

/// The ports of kubelet, and of the health of kube-proxy.
const KUBELET_PORT: u16 = 10250;
const KUBE_PROXY_PORT: u16 = 10256;
/// How long a connection may take.
const TIMEOUT: Duration = Duration::from_secs(3);
/// A Service leads to any bot, also to one that is down. So this many connections are tried, with
/// this pause, until one works.
const ATTEMPTS: u32 = 10;
const ATTEMPT_PAUSE: Duration = Duration::from_millis(200);
/// How long to wait for the address of the Service.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(2);
const NOT_FOUND: u16 = 404;

/// The text by which all bots know the check of a part, and whether it is left out until it has
/// worked. Some clusters have no kube-proxy, or keep pods away from the nodes.
pub(super) fn describe(part: &Part) -> (String, bool) {
    match part {
        Part::Service(name) => (format!("service:{name}"), true),
        Part::NodePort(node, address) => (format!("node-port:{}/{node}", address.port()), false),
        Part::KubeProxy(_) => (format!("kube-proxy:{KUBE_PROXY_PORT}"), true),
        Part::DnsPod(node, address) => (format!("dns-pod:{}/{node}", address.ip()), false),
        Part::Node(node, address) => (format!("node:{address}/{node}"), true),
    }
}

/// The name of the API server's Service, which every cluster has. `None` if this pod does not use
/// cluster DNS.
pub(super) fn known_name(resolver: &ResolverConfig) -> Option<String> {
    let (_, domain) = resolver.domain.as_ref()?.split_once(".svc.")?;
    Some(format!("kubernetes.default.svc.{}", domain.trim_end_matches('.')))
}

/// Measures the parts of a cluster.
#[derive(Debug, Default)]
pub(super) struct Cluster {
    /// The addresses of the Service of the bots. They do not change, so it is measured without DNS.
    service: Mutex<Vec<SocketAddr>>,
}

impl Cluster {
    pub(super) async fn measure(
        &self,
        part: &Part,
        attempt: &Attempt<'_>,
    ) -> Result<CheckReport, MeasureError> {
        let config = attempt.name_servers;
        match part {
            Part::Service(name) => self.service(name, &attempt.tools.resolver).await,
            Part::NodePort(_, address) => any_connects(*address).await,
            Part::KubeProxy(address) => {
                let address = SocketAddr::new(*address, KUBE_PROXY_PORT);
                // `healthz` also fails on a node that is being deleted. Kubernetes has had `livez`
                // since 1.28.
                match get(address, "livez", attempt).await? {
                    CheckReport { status: Some(NOT_FOUND), .. } => {
                        get(address, "healthz", attempt).await
                    }
                    report => Ok(report),
                }
            }
            Part::DnsPod(_, address) => {
                let name = known_name(config).ok_or(MeasureError::NotTried)?;
                dns::knows(*address, &name, config).await
            }
            // A refusal is an answer of the node, too.
            Part::Node(_, address) => {
                match connect(SocketAddr::new(*address, KUBELET_PORT)).await {
                    Err(MeasureError::Failed(Failure::Refused)) => Ok(works(None)),
                    result => result,
                }
            }
        }
    }

    async fn service(
        &self,
        name: &Target,
        resolver: &Resolver,
    ) -> Result<CheckReport, MeasureError> {
        if let Ok(found) = addresses(resolver, name, LOOK_UP_TIMEOUT).await {
            *canary_net::lock(&self.service) = found;
        }
        let address = canary_net::lock(&self.service).first().copied();
        any_connects(address.ok_or(MeasureError::NotTried)?).await
    }
}

/// The URL that shows whether the API server is ready. One that refuses the token answers, too.
pub(super) fn readiness(address: &Target, token: &Path) -> Result<Page, MeasureError> {
    let token = token.to_string_lossy();
    let options = [("status", "200"), ("status", "401-403"), ("token-file", &token)];
    Page::internal(&format!("https://{address}/readyz"), &options)
}

async fn get(
    address: SocketAddr,
    path: &str,
    attempt: &Attempt<'_>,
) -> Result<CheckReport, MeasureError> {
    Page::internal(&format!("http://{address}/{path}"), &[])?.request(&mut attempt.fork(None)).await
}

async fn connect(address: SocketAddr) -> Result<CheckReport, MeasureError> {
    allowed(&[address], "")?;
    let begun = Instant::now();
    match timeout(TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Ok(works(Some(begun.elapsed()))),
        Ok(Err(error)) => Err(MeasureError::of_connect(&error)),
        Err(_) => Err(MeasureError::Failed(Failure::Timeout)),
    }
}

async fn any_connects(address: SocketAddr) -> Result<CheckReport, MeasureError> {
    let attempt = |number| {
        Box::pin(async move {
            sleep(ATTEMPT_PAUSE * number).await;
            connect(address).await
        })
    };
    select_ok((0..ATTEMPTS).map(attempt)).await.map(|(report, _)| report)
}
