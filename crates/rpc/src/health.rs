//! The health service of gRPC.

use std::sync::Arc;

use connectrpc::ConnectError;

use crate::messages::health::health_check_response::ServingStatus;
use crate::messages::health::{HealthCheckRequest, HealthCheckResponse};
use crate::service::{AnswerFuture, Call, Calls, Method};

/// The full name of the service.
pub const HEALTH_SERVICE: &str = "grpc.health.v1.Health";

/// Whether a service serves; none if it does not exist. An empty name means the whole program.
pub type Serving = Box<dyn Fn(&str) -> Option<bool> + Send + Sync>;

/// Answers `Check`.
pub struct Health(Serving);

impl std::fmt::Debug for Health {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Health")
    }
}

impl Health {
    /// Its methods: a watch never ends, and is not offered.
    pub const METHODS: &'static [Method] =
        &[Method { name: "Check", bytes_max: 16 * 1024, memory_max: 16 * 1024 }];

    /// Asks `serving` on each call.
    pub fn new(serving: Serving) -> Arc<Self> {
        Arc::new(Self(serving))
    }

    fn check(&self, call: &Call) -> Result<bytes::Bytes, ConnectError> {
        let request: HealthCheckRequest = call.request_or_json()?;
        let status = match (self.0)(&request.service) {
            Some(true) => ServingStatus::SERVING,
            Some(false) => ServingStatus::NOT_SERVING,
            None => return Err(ConnectError::not_found("there is no such service")),
        };
        call.answer_or_json(&HealthCheckResponse { status: status.into() })
    }
}

impl Calls for Health {
    fn answer(self: Arc<Self>, call: Call) -> AnswerFuture {
        Box::pin(std::future::ready(self.check(&call)))
    }
}
