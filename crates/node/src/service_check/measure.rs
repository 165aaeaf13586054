//! Runs one measurement, in the way that suits its kind of service.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use canary_core::check_path::Measurement;
use canary_core::{CheckReport, Failure, ServiceCheck, Target};
use canary_net::Live;
use canary_net::origin::Origin;
use canary_net::outbound::Proxy;
use canary_net::tls::Set;
use futures_util::future::join;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use super::blocking::Blocking;
use super::closed::is_closed;
use super::cluster::{self, Cluster};
use super::gateway::Gateways;
use super::ping::{Pacer, Ping};
use super::plan::Plan;
use super::problem::{MeasureError, addresses, look_up, until, works};
use super::service::Service;
use super::setting::Check;
use super::url::Request;
use super::{Details, LOOK_UP_TIMEOUT, TIMEOUT, connection, dns};
use crate::connect::resolve::Resolver;

/// How long to wait for the greeting of MySQL.
const GREETING_TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(super) struct Measurer {
    pub(super) resolver: Resolver,
    /// The certificate authorities to trust for `https`.
    trust: Live<Set>,
    cluster: Cluster,
    gateways: Gateways,
    pacer: Pacer,
    blocking: Blocking,
}

impl Measurer {
    pub(super) fn new(trust: Live<Set>) -> Self {
        Self {
            // A separate resolver keeps checks out of what this bot reports about its own lookups.
            resolver: Resolver::for_checks(),
            trust,
            cluster: Cluster::default(),
            gateways: Gateways::default(),
            pacer: Pacer::default(),
            blocking: Blocking::default(),
        }
    }

    /// Forgets the checks that are no longer planned.
    pub(super) fn retain(&self, plan: &Plan) {
        self.gateways.retain(plan);
    }

    pub(super) async fn measure(
        &self,
        check: &ServiceCheck,
        service: &Service,
        plan: &Plan,
        details: &mut Details,
    ) -> Result<CheckReport, MeasureError> {
        if service.is_lost(&plan.host) {
            return Err(MeasureError::Failed(Failure::Unreachable));
        }
        let resolver = &plan.host.resolver;
        let measurement = &mut details.measurement;
        match service {
            Service::Gateway(gateway) => {
                self.gateways.measure(check, *gateway, &self.blocking, measurement).await
            }
            Service::NameServer(server) => dns::serves(*server, resolver, measurement).await,
            Service::Cluster(part) => self.cluster.measure(part, &self.resolver, resolver).await,
            Service::ApiServer(address) => {
                if let Some((trust, token)) = &plan.platform.account {
                    let request = self.request(check, cluster::readiness(address, token)?).await?;
                    let requested = request.measure(None, &self.resolver, &trust.get()).await;
                    *details = requested.details;
                    return requested.result;
                }
                Ok(self.connect(address, measurement).await?.1)
            }
            Service::Given(Check::Dns(name)) => dns::resolves(name, resolver, measurement).await,
            Service::Given(Check::Tcp(target)) => {
                let (stream, report) = self.connect(target, measurement).await?;
                details.is_mysql = is_mysql(stream).await;
                Ok(report)
            }
            Service::Given(Check::Closed(target)) => {
                // Without an address, no connection is tried.
                let found = addresses(&self.resolver, target, LOOK_UP_TIMEOUT).await;
                is_closed(&found.map_err(|_| MeasureError::NotTried)?, target.host()).await
            }
            Service::Given(Check::Http(url)) => {
                let request = self.request(check, Origin::clone(url)).await?;
                let requested =
                    request.measure(Proxy::of(url), &self.resolver, &self.trust.get()).await;
                *details = requested.details;
                requested.result
            }
            Service::Given(Check::Host) => Err(MeasureError::NotTried),
            Service::Given(Check::Ping(ping)) => self.ping(ping, measurement).await,
        }
    }

    async fn ping(
        &self,
        ping: &Ping,
        measurement: &mut Measurement,
    ) -> Result<CheckReport, MeasureError> {
        let found = look_up(&self.resolver, &ping.target, LOOK_UP_TIMEOUT, measurement).await?;
        // A row need not repeat an address that the text of the check has.
        if ping.target.host().parse::<IpAddr>().is_ok() {
            measurement.found.clear();
        }
        ping.measure(&found, &self.pacer, measurement).await
    }

    /// The request of a URL. Its files may be on a mount that hangs.
    async fn request(&self, check: &ServiceCheck, url: Origin) -> Result<Request, MeasureError> {
        let late = format!("{url}: timed out reading one of its files; check the file system");
        let request = self.blocking.run(check, move || Request::of(&url)).await;
        request.unwrap_or(Err(late)).map_err(MeasureError::Misconfigured)
    }

    async fn connect(
        &self,
        target: &Target,
        measurement: &mut Measurement,
    ) -> Result<(TcpStream, CheckReport), MeasureError> {
        let deadline = Instant::now() + TIMEOUT;
        let found = look_up(&self.resolver, target, LOOK_UP_TIMEOUT, measurement).await?;
        let (connection, overtaken) =
            until(deadline, connection::open(&found, measurement)).await?;
        let ((), late) = join(connection.record(measurement), overtaken.wait()).await;
        late.record(measurement);
        Ok((connection.stream, works(Some(connection.took))))
    }
}

/// Whether a server sends the first packet of MySQL: a short length, the number 0 and the version 10.
pub(super) async fn is_mysql(mut stream: TcpStream) -> bool {
    let mut head = [0; 5];
    let read = tokio::time::timeout(GREETING_TIMEOUT, stream.read_exact(&mut head)).await;
    matches!((read, head), (Ok(Ok(_)), [_, 0, 0, 0, 10]))
}
