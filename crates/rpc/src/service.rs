//! Services for gRPC, gRPC-Web and Connect.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::error::Error;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use buffa::{Message, MessageView};
use bytes::Bytes;
use canary_net::Boxed;
use connectrpc::dispatcher::{RequestStream, StreamingResult, UnaryResult};
use connectrpc::http_body::{Body, Frame, SizeHint};
use connectrpc::{
    CodecFormat, CompressionPolicy, CompressionRegistry, ConnectError, ConnectRpcBody,
    ConnectRpcService, Dispatcher, EncodedBody, Limits, MethodDescriptor, Payload, RequestContext,
    Response,
};
use http::Request;
use http_body_util::BodyExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::messages::mesh::ProbeRequest;
use crate::reflection::Reflection;

/// The message that answers a call, in the form in which it was asked.
pub type AnswerFuture = Boxed<Result<Bytes, ConnectError>>;

/// Answers the calls of one service, all of them unary.
pub trait Calls: Send + Sync + 'static {
    /// Answers a call of one of the methods that it was mounted with.
    fn answer(self: Arc<Self>, call: Call) -> AnswerFuture;
}

/// A call of a service.
#[derive(Debug)]
pub struct Call {
    /// The name of the method, without the service.
    pub method: &'static str,
    /// Headers and extensions of the request.
    pub context: RequestContext,
    request: Payload,
}

impl Call {
    /// The bytes of the request's message.
    ///
    /// # Errors
    ///
    /// If it is JSON.
    pub fn bytes(&self) -> Result<&Bytes, ConnectError> {
        match self.request.format() {
            CodecFormat::Proto => Ok(self.request.bytes()),
            _ => Err(ConnectError::unimplemented("JSON is not supported here")),
        }
    }

    /// The request.
    ///
    /// # Errors
    ///
    /// If it cannot be read, or is JSON.
    pub fn request<M: Message>(&self) -> Result<M, ConnectError> {
        let options = self.request.decode_options();
        options.decode_from_slice(self.bytes()?).map_err(|error| malformed(&error))
    }

    /// Reads a request that says nothing.
    ///
    /// # Errors
    ///
    /// If it is no message, or is JSON.
    pub fn check(&self) -> Result<(), ConnectError> {
        self.request::<ProbeRequest>().map(drop)
    }

    /// The request, read in place: for long ones.
    ///
    /// # Errors
    ///
    /// If it cannot be read, or is JSON.
    pub fn view<'a, V: MessageView<'a>>(&'a self) -> Result<V, ConnectError> {
        self.request.decode_options().decode_view(self.bytes()?).map_err(|error| malformed(&error))
    }

    /// The request of a method that speaks JSON as well.
    ///
    /// # Errors
    ///
    /// If it cannot be read.
    pub fn request_or_json<M: Message + DeserializeOwned>(&self) -> Result<M, ConnectError> {
        match self.request.format() {
            CodecFormat::Proto => self.request(),
            _ => connectrpc::codec::decode_json(self.request.bytes()),
        }
    }

    /// The answer of a method that speaks JSON as well.
    ///
    /// # Errors
    ///
    /// If it cannot be written.
    pub fn answer_or_json<M: Message + Serialize>(
        &self,
        message: &M,
    ) -> Result<Bytes, ConnectError> {
        match self.request.format() {
            CodecFormat::Proto => Ok(message.encode_to_bytes()),
            _ => connectrpc::codec::encode_json(message),
        }
    }
}

fn malformed(error: &buffa::DecodeError) -> ConnectError {
    ConnectError::invalid_argument(format!("the message is malformed: {error}"))
}

/// A method of a mounted service.
#[derive(Clone, Copy, Debug)]
pub struct Method {
    /// Its name, without the service.
    pub name: &'static str,
    /// Longest message in bytes that it takes.
    pub bytes_max: usize,
    /// Memory that the elements of one message may take once decoded: entries of a few bytes become
    /// structs.
    pub memory_max: usize,
}

/// Services that answer at one port.
#[derive(Clone)]
pub struct Service(ConnectRpcService<Methods>);

impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.0.dispatcher().mounted.iter().map(|mounted| mounted.service);
        f.debug_list().entries(names).finish()
    }
}

/// A service with its methods.
struct Mounted {
    service: &'static str,
    methods: &'static [Method],
    calls: Arc<dyn Calls>,
}

/// Finds what answers a call.
struct Methods {
    mounted: Vec<Mounted>,
    reflection: Option<Reflection>,
}

impl Service {
    /// Mounts services by their full names. Of those in `reflected`, clients may ask for a
    /// description; without any there is no reflection.
    pub fn new(
        services: impl IntoIterator<Item = (&'static str, &'static [Method], Arc<dyn Calls>)>,
        reflected: &'static [&'static str],
    ) -> Self {
        let mounted = services.into_iter();
        let mounted =
            mounted.map(|(service, methods, calls)| Mounted { service, methods, calls }).collect();
        let reflection = (!reflected.is_empty()).then(|| Reflection::of(reflected));
        // Rows are packed already, and other answers are short: compression costs the processor
        // more than the network gains.
        let service = ConnectRpcService::new(Methods { mounted, reflection })
            .with_compression(CompressionRegistry::new())
            .with_compression_policy(CompressionPolicy::disabled());
        Self(service)
    }
}

/// The body of an answer. It tells how long a message is that waits to be sent, which the library's
/// own does not.
pub struct AnswerBody {
    /// Parts that are there already.
    ready: VecDeque<Frame<Bytes>>,
    /// The rest, which arrives part by part.
    stream: Option<ConnectRpcBody>,
}

impl fmt::Debug for AnswerBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AnswerBody of {} parts", self.ready.len())
    }
}

impl AnswerBody {
    fn new(mut body: ConnectRpcBody) -> Self {
        let mut ready = VecDeque::new();
        if matches!(body, ConnectRpcBody::Streaming(_)) {
            return Self { ready, stream: Some(body) };
        }
        // All parts of a unary answer are there: nothing is waited for.
        let mut cx = Context::from_waker(Waker::noop());
        while let Poll::Ready(Some(Ok(part))) = Pin::new(&mut body).poll_frame(&mut cx) {
            ready.push_back(part);
        }
        Self { ready, stream: None }
    }
}

impl Body for AnswerBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        match (self.ready.pop_front(), &mut self.stream) {
            (Some(part), _) => Poll::Ready(Some(Ok(part))),
            (None, Some(stream)) => Pin::new(stream).poll_frame(cx),
            (None, None) => Poll::Ready(None),
        }
    }

    /// At least what is there. An exact length would become a header of its own.
    fn size_hint(&self) -> SizeHint {
        let mut hint = SizeHint::new();
        let parts = self.ready.iter().filter_map(Frame::data_ref);
        hint.set_lower(parts.map(|part| part.len() as u64).sum());
        hint
    }
}

/// A request's body that could not be read.
#[derive(Debug)]
struct BodyError(Box<dyn Error + Send + Sync>);

impl fmt::Display for BodyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Error for BodyError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source()
    }
}

impl<B> tower_service::Service<Request<B>> for Service
where
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    type Response = http::Response<AnswerBody>;
    type Error = Infallible;
    type Future = Boxed<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        self.speak(request.map(|body| body.map_err(|error| BodyError(error.into())).boxed_unsync()))
    }
}

impl Service {
    /// One kind of body for all callers, so that the protocols are compiled once.
    fn speak(
        &mut self,
        request: Request<UnsyncBoxBody<Bytes, BodyError>>,
    ) -> Boxed<Result<http::Response<AnswerBody>, Infallible>> {
        let answer = tower_service::Service::call(&mut self.0, request);
        Box::pin(async move { Ok(answer.await?.map(AnswerBody::new)) })
    }
}

impl Methods {
    fn find(&self, path: &str) -> Option<(&Mounted, &'static Method)> {
        let (service, method) = path.rsplit_once('/')?;
        let mounted = self.mounted.iter().find(|mounted| mounted.service == service)?;
        Some((mounted, mounted.methods.iter().find(|known| known.name == method)?))
    }

    fn reflection(&self, path: &str) -> Option<&Reflection> {
        self.reflection.as_ref().filter(|_| Reflection::answers(path))
    }
}

impl Dispatcher for Methods {
    fn lookup(&self, path: &str) -> Option<MethodDescriptor> {
        if self.reflection(path).is_some() {
            return Some(MethodDescriptor::bidi_streaming().with_limits(Reflection::limits()));
        }
        let (_, method) = self.find(path)?;
        let limits = Limits::default()
            .with_max_request_body_size(method.bytes_max + 5)
            .with_max_message_size(method.bytes_max)
            .with_element_memory_limit(method.memory_max);
        Some(MethodDescriptor::unary(false).with_limits(limits))
    }

    fn call_unary(
        &self,
        path: &str,
        context: RequestContext,
        request: Payload,
        _: CodecFormat,
    ) -> UnaryResult {
        let Some((mounted, method)) = self.find(path) else { return unknown(path) };
        let call = Call { method: method.name, context, request };
        let answer = Arc::clone(&mounted.calls).answer(call);
        Box::pin(async move { Ok(Response::new(EncodedBody::Contiguous(answer.await?))) })
    }

    fn call_server_streaming(
        &self,
        path: &str,
        _: RequestContext,
        _: Bytes,
        _: CodecFormat,
    ) -> StreamingResult {
        unknown(path)
    }

    fn call_client_streaming(
        &self,
        path: &str,
        _: RequestContext,
        _: RequestStream,
        _: CodecFormat,
    ) -> UnaryResult {
        unknown(path)
    }

    fn call_bidi_streaming(
        &self,
        path: &str,
        _: RequestContext,
        requests: RequestStream,
        format: CodecFormat,
    ) -> StreamingResult {
        match self.reflection(path) {
            Some(reflection) => reflection.answer(requests, format),
            None => unknown(path),
        }
    }
}

/// The answer to a call of a method that is not there.
fn unknown<T: Send + 'static>(path: &str) -> Boxed<Result<T, ConnectError>> {
    let error = ConnectError::unimplemented(format!("there is no method {path}"));
    Box::pin(std::future::ready(Err(error)))
}
