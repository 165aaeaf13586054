//! The reflection service of gRPC: clients without the protocols ask for a description of them.

use buffa::Message as _;
use connectrpc::codec::{decode_json, decode_proto, encode_json};
use connectrpc::dispatcher::{RequestStream, StreamingResult};
use connectrpc::{CodecFormat, ConnectError, EncodedBody, EncodedStream, Limits, Response};
use futures_util::StreamExt as _;

use crate::messages::reflection::__buffa::oneof::server_reflection_request::MessageRequest;
use crate::messages::reflection::__buffa::oneof::server_reflection_response::MessageResponse;
use crate::messages::reflection::{
    ErrorResponse, ExtensionNumberResponse, FileDescriptorResponse, ListServiceResponse,
    ServerReflectionRequest, ServerReflectionResponse, ServiceResponse,
};

/// A file of `proto/`.
struct File {
    /// As others import it.
    name: &'static str,
    /// A serialized `FileDescriptorProto`.
    description: &'static [u8],
    imports: &'static [&'static str],
    services: &'static [&'static str],
    messages: &'static [&'static str],
    /// The full names of everything in it, in ascending order.
    symbols: &'static [&'static str],
}

const FILES: &[File] = include!("messages/files.rs");

/// The service in both versions, whose messages are the same.
const SERVICES: [&str; 2] =
    ["grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"];
const METHOD: &str = "ServerReflectionInfo";

/// Largest request in bytes: it holds a name.
const REQUEST_BYTES_MAX: usize = 16 * 1024;
/// gRPC's code for what is not there.
const NOT_FOUND: i32 = 5;

/// Describes some services, and itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reflection {
    services: &'static [&'static str],
}

impl Reflection {
    /// Describes services by their full names.
    pub(crate) fn of(services: &'static [&'static str]) -> Self {
        Self { services }
    }

    /// Whether this is a path of the service.
    pub(crate) fn answers(path: &str) -> bool {
        path.rsplit_once('/')
            .is_some_and(|(service, method)| method == METHOD && SERVICES.contains(&service))
    }

    pub(crate) fn limits() -> Limits {
        Limits::default()
            .with_max_request_body_size(REQUEST_BYTES_MAX + 5)
            .with_max_message_size(REQUEST_BYTES_MAX)
    }

    /// Answers one request after the other.
    pub(crate) fn answer(self, requests: RequestStream, format: CodecFormat) -> StreamingResult {
        let answers: EncodedStream = Box::pin(requests.map(move |request| {
            let answer = match format {
                CodecFormat::Proto => self.describe(decode_proto(&request?)?)?.encode_to_bytes(),
                _ => encode_json(&self.describe(decode_json(&request?)?)?)?,
            };
            Ok(EncodedBody::Contiguous(answer))
        }));
        Box::pin(std::future::ready(Ok(Response::new(answers))))
    }

    fn describe(
        self,
        request: ServerReflectionRequest,
    ) -> Result<ServerReflectionResponse, ConnectError> {
        let question = request.message_request.as_ref();
        let question =
            question.ok_or_else(|| ConnectError::invalid_argument("the request is empty"))?;
        let answer = match question {
            MessageRequest::FileByFilename(name) => self.file(|file| file.name == name.as_str()),
            MessageRequest::FileContainingSymbol(symbol) => {
                let symbol = symbol.trim_start_matches('.');
                self.file(|file| file.has(symbol))
            }
            // No message has extensions.
            MessageRequest::FileContainingExtension(_) => None,
            MessageRequest::AllExtensionNumbersOfType(name) => {
                let name = name.trim_start_matches('.');
                self.files().any(|file| file.messages.contains(&name)).then(|| {
                    let base_type_name = name.to_owned();
                    ExtensionNumberResponse { base_type_name, ..Default::default() }.into()
                })
            }
            MessageRequest::ListServices(_) => {
                let service = |name: &&str| ServiceResponse { name: (*name).to_owned() };
                let service = self.services.iter().chain(&SERVICES).map(service).collect();
                Some(ListServiceResponse { service }.into())
            }
        };
        let answer = answer.unwrap_or_else(|| {
            let error_message = format!("not found: {question:?}");
            ErrorResponse { error_code: NOT_FOUND, error_message }.into()
        });
        Ok(ServerReflectionResponse {
            valid_host: request.host.clone(),
            original_request: Some(request).into(),
            message_response: Some(answer),
        })
    }

    /// The files of the described services, and what those import.
    fn files(self) -> impl Iterator<Item = &'static File> {
        let is_described =
            move |name: &&str| self.services.contains(name) || SERVICES.contains(name);
        let described = move |file: &&File| file.services.iter().any(&is_described);
        let of_services = FILES.iter().filter(described);
        let imports = FILES.iter().filter(described).flat_map(|file| file.imports).copied();
        of_services.chain(imports.filter_map(|name| FILES.iter().find(|file| file.name == name)))
    }

    /// The first file of which `wanted` is true, and what it imports.
    fn file(self, wanted: impl Fn(&File) -> bool) -> Option<MessageResponse> {
        let file = self.files().find(|file| wanted(file))?;
        let imports = FILES.iter().filter(|other| file.imports.contains(&other.name));
        let files = std::iter::once(file).chain(imports);
        let file_descriptor_proto = files.map(|file| file.description.to_vec()).collect();
        Some(FileDescriptorResponse { file_descriptor_proto }.into())
    }
}

impl File {
    fn has(&self, symbol: &str) -> bool {
        self.symbols.binary_search(&symbol).is_ok()
    }
}
