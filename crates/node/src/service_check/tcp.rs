//! `tcp:HOST:PORT`: the port must accept a connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use canary_core::Target;
use canary_core::check_path::Phase;
use futures_util::future::BoxFuture;

use super::link::Link;
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe};
use super::problem::{MeasureError, works};
use super::{LOOK_UP_TIMEOUT, TIMEOUT, mysql};

const MYSQL_PORT: u16 = 3306;
/// How long any server gets to greet like MySQL, beyond the round trips.
const GREETING_WAIT: Duration = Duration::from_millis(200);

pub(super) const KIND: Kind = Kind {
    schemes: &["tcp:"],
    form: "tcp:HOST:PORT",
    options: &[],
    parse: |text, _| Ok(Arc::new(Port::new(probe::host_and_port(text)?))),
};

#[derive(Debug)]
pub(super) struct Port {
    target: Target,
    /// If so, the check waits longer for the greeting, which may follow a slow reverse DNS lookup.
    may_be_mysql: AtomicBool,
}

impl Port {
    pub(super) fn new(target: Target) -> Self {
        Self { may_be_mysql: (target.port() == MYSQL_PORT).into(), target }
    }

    pub(super) async fn connect(&self, attempt: &mut Attempt<'_>) -> Outcome {
        let deadline = Instant::now() + TIMEOUT;
        let found = attempt.look_up(&self.target, LOOK_UP_TIMEOUT).await?;
        let measurement = &mut attempt.details.measurement;
        let link = Link::open(&found, deadline, measurement).await?;
        let took = link.took();
        let may_be_mysql = self.may_be_mysql.load(Ordering::Relaxed);
        let wait = if may_be_mysql { TIMEOUT } else { GREETING_WAIT + took.min(GREETING_WAIT) * 2 };
        match mysql::take_leave(&mut link.socket(), wait).await {
            mysql::Server::Other => {}
            mysql::Server::Mysql => self.may_be_mysql.store(true, Ordering::Relaxed),
            mysql::Server::Blocking => {
                measurement.phases.failed = Some(Phase::Answer);
                return Err(MeasureError::unexpected(
                    "the database has blocked this host (error 1129); run mysqladmin flush-hosts",
                ));
            }
        }
        link.record(measurement).await;
        Ok(works(Some(took)))
    }
}

impl Probe for Port {
    fn identity(&self) -> String {
        format!("tcp:{}", self.target)
    }

    fn destination(&self) -> Destination {
        Destination::Port(self.target.clone())
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(self.connect(attempt))
    }
}
