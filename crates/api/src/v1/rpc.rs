//! The service `api.v1.ApiService` of old (Go) bots for gRPC, gRPC-Web and Connect clients, with
//! reflection and health checks.

use std::sync::Arc;

use bytes::Bytes;
use canary_core::Snapshot;
use canary_rpc::messages::api as pb;
use canary_rpc::{
    AnswerFuture, Call, Calls, ConnectError, ErrorCode, HEALTH_SERVICE, Health, Method, Service,
};
use tokio::sync::Semaphore;

use crate::permit::hold;
use crate::state::{Api, STUCK_AFTER};
use crate::v1;

/// The name of the service in gRPC paths.
pub(crate) const API_SERVICE: &str = "api.v1.ApiService";

/// The maximum size of a request in bytes. All requests of this service are empty, but unknown
/// fields are allowed and skipped.
const REQUEST_BYTES_MAX: usize = 16 * 1024;
/// The maximum number of samples in one response: about 64 MB, which is a mesh of 600 nodes. A gRPC
/// message is built in memory as a whole. The REST API streams any number of samples.
const SAMPLES_MAX: usize = 750_000;
/// The maximum number of responses with samples that are built or sent at the same time.
const ANSWERS_MAX: usize = 1;

const METHODS: &[Method] = &[method("ListSamples"), method("ListNodes")];

const fn method(name: &'static str) -> Method {
    Method { name, bytes_max: REQUEST_BYTES_MAX, memory_max: REQUEST_BYTES_MAX }
}

struct ApiService {
    api: Arc<Api>,
    answers: Arc<Semaphore>,
}

impl ApiService {
    async fn list_samples(&self, call: Call) -> Result<Bytes, ConnectError> {
        let _: pb::ListSampleRequest = call.request_or_json()?;
        let turn = Arc::clone(&self.answers).acquire_owned().await;
        let snapshot = self.api.source.snapshot();
        // A blocking thread keeps the bot responsive.
        let answer =
            tokio::task::spawn_blocking(move || Ok(hold(samples(&snapshot, &call)?, turn)));
        answer
            .await
            .map_err(|_| ConnectError::new(ErrorCode::Unavailable, "the bot is shutting down"))?
    }

    fn list_nodes(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let _: pb::ListNodesRequest = call.request_or_json()?;
        let snapshot = self.api.source.snapshot();
        let nodes = v1::present_names(&snapshot).map(str::to_owned).collect();
        call.answer_or_json(&pb::ListNodesResponse { nodes })
    }
}

impl Calls for ApiService {
    fn answer(self: Arc<Self>, call: Call) -> AnswerFuture {
        Box::pin(async move {
            match call.method {
                "ListSamples" => self.list_samples(call).await,
                _ => self.list_nodes(&call),
            }
        })
    }
}

/// Encodes one row at a time, because the samples need several times the memory of their bytes.
fn samples(snapshot: &Snapshot, call: &Call) -> Result<Bytes, ConnectError> {
    let (mut message, mut count) = (Vec::new(), 0);
    for row in 0..=snapshot.members.len() {
        let samples = v1::samples_of(snapshot, row, 0..usize::MAX).0;
        count += samples.len();
        if count > SAMPLES_MAX {
            let words = format!(
                "there are more than {SAMPLES_MAX} samples, too many for one message; use GET \
                 /api/v1/samples, which streams them"
            );
            return Err(ConnectError::new(ErrorCode::ResourceExhausted, words));
        }
        if samples.is_empty() {
            continue;
        }
        let samples = samples.into_iter().map(|sample| pb::Sample {
            from: sample.from.to_owned(),
            to: sample.to.to_owned(),
            r#type: sample.r#type.to_owned(),
            value: sample.value,
            ts: sample.ts,
        });
        let part = call.answer_or_json(&pb::ListSampleResponse { samples: samples.collect() })?;
        // Protobuf joins the lists of messages that follow each other. JSON needs one array.
        match part.strip_prefix(b"{\"samples\":[").filter(|_| !message.is_empty()) {
            Some(rest) => {
                message.truncate(message.len() - b"]}".len());
                message.push(b',');
                message.extend_from_slice(rest);
            }
            None => message.extend_from_slice(&part),
        }
    }
    if message.is_empty() {
        return call.answer_or_json(&pb::ListSampleResponse { samples: Vec::new() });
    }
    Ok(message.into())
}

/// Returns the services that need a token, and the health service. Health checks need no token,
/// because their clients cannot send one.
pub(crate) fn services(api: &Arc<Api>) -> (Service, Service) {
    let service: Arc<dyn Calls> = Arc::new(ApiService {
        api: Arc::clone(api),
        answers: Arc::new(Semaphore::new(ANSWERS_MAX)),
    });
    let api = Arc::clone(api);
    // The bot is healthy while its main loop runs.
    let health: Arc<dyn Calls> = Health::new(Box::new(move |service| {
        let is_known = service.is_empty() || service == API_SERVICE;
        is_known.then(|| api.source.snapshot_age() < STUCK_AFTER)
    }));
    (
        Service::new([(API_SERVICE, METHODS, service)], &[API_SERVICE]),
        Service::new([(HEALTH_SERVICE, Health::METHODS, health)], &[]),
    )
}
