//! Servers and clients that tonic has generated from a `.proto` file, with the discovery, rules and load
//! balancers of Dubbo. They exchange encoded messages with this crate in memory; `tri://` carries them over
//! the network. Metadata with text values are attachments. `examples/grpc` in the repository is a complete
//! project.

use std::convert::Infallible;
use std::task::{self, Poll};

use bytes::{Buf, BufMut, Bytes};
use futures_util::stream::{self, BoxStream, StreamExt, TryStreamExt};
use orana_core::{
    Attachments, BoxFuture, EncodedArguments, GrpcStatus, MessageStream, MethodKind, RpcError, RpcErrorCode, RpcReply,
    ValueEncoding,
};
use orana_rpc::messages::request_stream;
use orana_rpc::{Context, MethodDefinition, Service, ServiceDefinition};
use prost::Message;
use prost_types::{FileDescriptorSet, MethodDescriptorProto};
use tonic::body::Body;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::{Service as TowerService, http};
use tonic::metadata::{AsciiMetadataKey, KeyAndValueRef, MetadataMap};
use tonic::server::{NamedService, StreamingService};
use tonic::{Request, Response, Status, Streaming};

use crate::consumer::ReferenceBuilder;
use crate::{Client, Consumer, Reference, Result};

/// A generated server as a [`Service`] that a provider exports.
pub struct TonicService<S> {
    server: S,
    definition: ServiceDefinition,
}

/// The channel of a generated client. [`Consumer::refer_grpc`] creates it.
#[derive(Clone, Debug)]
pub struct TonicChannel(Reference);

/// One call of a generated client.
struct ChannelCall {
    reference: Reference,
    method: String,
}

/// Passes encoded messages on. A failure of the caller's stream fails the request instead of ending it.
struct BytesCodec;

impl<S: NamedService> TonicService<S> {
    /// `descriptors` is an encoded `FileDescriptorSet`, as `protox` compiles it.
    ///
    /// # Errors
    /// The descriptors do not contain the service.
    pub fn new(server: S, descriptors: &'static [u8]) -> Result<TonicService<S>> {
        let definition = find_definition(S::NAME, descriptors)?;
        Ok(TonicService { server, definition })
    }
}

impl<S> Service for TonicService<S>
where
    S: TowerService<http::Request<Body>, Response = http::Response<Body>, Error = Infallible>
        + Clone
        + Send
        + Sync
        + 'static,
    S::Future: Send,
{
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply>> {
        Box::pin(async move {
            let method = self
                .definition
                .methods
                .get(method)
                .ok_or_else(|| crate::macros::no_such_method(method))?;
            let path = format!("/{}/{}", self.definition.interface, method.name).try_into();
            let path = path
                .map_err(|_| RpcError::new(RpcErrorCode::Validation, "the name of the method is not a valid path"))?;
            let mut request = Request::new(match method.kind.has_request_stream() {
                true => request_stream(arguments)?,
                false => only_message(arguments.bytes()),
            });
            if let Some(context) = Context::current() {
                *request.metadata_mut() = to_metadata(context.attachments());
            }
            // The port has checked the size of the messages.
            let mut client = tonic::client::Grpc::new(self.server.clone()).max_decoding_message_size(usize::MAX);
            let Ok(()) = client.ready().await;
            let (metadata, mut messages, _) = client
                .streaming(request, path, BytesCodec)
                .await
                .map_err(to_error)?
                .into_parts();
            let reply = match method.kind.has_response_stream() {
                true => RpcReply::stream(ValueEncoding::Protobuf, MessageStream::new(messages.map_err(to_error))),
                false => RpcReply::protobuf(first_message(&mut messages).await.map_err(to_error)?),
            };
            if let Some(context) = Context::current() {
                text_entries(&metadata).for_each(|(name, text)| context.set_response_attachment(name, text));
            }
            Ok(reply)
        })
    }
}

impl Consumer {
    /// Starts to configure the channel of a generated client. `service` is the name with its package.
    ///
    /// # Errors
    /// As [`TonicService::new`].
    pub fn refer_grpc(&self, service: &str, descriptors: &'static [u8]) -> Result<ReferenceBuilder<TonicChannel>> {
        Ok(self.builder(find_definition(service, descriptors)?))
    }
}

impl Client for TonicChannel {
    fn definition() -> &'static ServiceDefinition {
        Reference::definition()
    }

    fn over(reference: Reference) -> TonicChannel {
        TonicChannel(reference)
    }

    fn reference(&self) -> &Reference {
        &self.0
    }
}

impl TowerService<http::Request<Body>> for TonicChannel {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut task::Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let call = ChannelCall {
            reference: self.0.clone(),
            method: request.uri().path().rsplit('/').next().unwrap_or_default().to_owned(),
        };
        let mut server = tonic::server::Grpc::new(BytesCodec).max_decoding_message_size(usize::MAX);
        Box::pin(async move { Ok(server.streaming(call, request).await) })
    }
}

impl StreamingService<Bytes> for ChannelCall {
    type Response = Result<Bytes>;
    type ResponseStream = BoxStream<'static, Result<Result<Bytes>, Status>>;
    type Future = BoxFuture<'static, Result<Response<Self::ResponseStream>, Status>>;

    fn call(&mut self, request: Request<Streaming<Bytes>>) -> Self::Future {
        let (metadata, _, mut messages) = request.into_parts();
        let mut reference = text_entries(&metadata).fold(self.reference.clone(), |calls, (name, text)| {
            calls.attachment(name, text)
        });
        if let Some(timeout) = metadata
            .get("grpc-timeout")
            .and_then(|text| orana_wire::triple::parse_timeout(text.to_str().ok()?))
        {
            reference = reference.timeout(timeout);
        }
        let mut methods = reference.state.methods.iter().enumerate();
        let found = methods.find_map(|(index, method)| (*method.name == self.method).then_some((index, method.kind)));
        Box::pin(async move {
            let (index, kind) =
                found.ok_or_else(|| Status::unimplemented("the descriptors of the channel have no such method"))?;
            let arguments = match kind.has_request_stream() {
                true => {
                    EncodedArguments::stream(ValueEncoding::Protobuf, MessageStream::new(messages.map_err(to_error)))
                }
                false => EncodedArguments::protobuf(first_message(&mut messages).await?),
            };
            let respond = |reply: &RpcReply| {
                let messages = reply.take_messages().unwrap_or_else(|| only_message(reply.bytes()));
                let mut response = Response::new(messages.map_ok(Ok).map_err(to_status).boxed());
                *response.metadata_mut() = to_metadata(&reply.attachments());
                Ok(response)
            };
            reference
                .call_method(index, arguments, respond)
                .await
                .map_err(to_status)
        })
    }
}

impl Codec for BytesCodec {
    type Encode = Result<Bytes>;
    type Decode = Bytes;
    type Encoder = BytesCodec;
    type Decoder = BytesCodec;

    fn encoder(&mut self) -> BytesCodec {
        BytesCodec
    }

    fn decoder(&mut self) -> BytesCodec {
        BytesCodec
    }
}

impl Encoder for BytesCodec {
    type Item = Result<Bytes>;
    type Error = Status;

    fn encode(&mut self, message: Result<Bytes>, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.map(|message| out.put(message)).map_err(to_status)
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}

fn find_definition(name: &str, descriptors: &'static [u8]) -> Result<ServiceDefinition> {
    let invalid = |message: String| RpcError::new(RpcErrorCode::Validation, message).with_subject(name);
    let set =
        FileDescriptorSet::decode(descriptors).map_err(|error| invalid(format!("invalid descriptors: {error}")))?;
    let (package, short_name) = name.rsplit_once('.').unwrap_or(("", name));
    let mut services = set
        .file
        .iter()
        .filter(|file| file.package() == package)
        .flat_map(|file| &file.service);
    let service = services.find(|service| service.name() == short_name);
    let service = service.ok_or_else(|| invalid("the descriptors do not contain this service".to_owned()))?;
    let define = |method: &MethodDescriptorProto| {
        let [request, response] =
            [method.input_type(), method.output_type()].map(|name| name.trim_start_matches('.').to_owned());
        MethodDefinition::protobuf(method.name().to_owned(), request, response).with_kind(
            match (method.client_streaming(), method.server_streaming()) {
                (false, false) => MethodKind::Unary,
                (false, true) => MethodKind::ServerStream,
                (true, false) => MethodKind::ClientStream,
                (true, true) => MethodKind::BidirectionalStream,
            },
        )
    };
    Ok(
        ServiceDefinition::new(name.to_owned(), service.method.iter().map(define).collect())
            .with_file_descriptors(descriptors),
    )
}

fn only_message(message: &Bytes) -> MessageStream {
    MessageStream::new(stream::iter([Ok(message.clone())]))
}

async fn first_message(messages: &mut Streaming<Bytes>) -> Result<Bytes, Status> {
    messages
        .message()
        .await?
        .ok_or_else(|| Status::internal("the message is missing"))
}

/// Leaves out the attachments that are no valid headers.
fn to_metadata(attachments: &Attachments) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    for (name, text) in attachments.iter() {
        if let (Ok(name), Ok(text)) = (name.parse::<AsciiMetadataKey>(), text.parse()) {
            metadata.insert(name, text);
        }
    }
    metadata
}

/// The entries that the application has set.
fn text_entries(metadata: &MetadataMap) -> impl Iterator<Item = (&str, &str)> {
    let entries = metadata.iter().filter_map(|entry| match entry {
        KeyAndValueRef::Ascii(name, text) => Some((name.as_str(), text.to_str().ok()?)),
        KeyAndValueRef::Binary(..) => None,
    });
    entries.filter(|(name, _)| !matches!(*name, "content-type" | "te") && !name.starts_with("grpc-"))
}

fn to_error(status: Status) -> RpcError {
    RpcError::from_status(GrpcStatus(status.code() as _), status.message())
}

fn to_status(error: RpcError) -> Status {
    Status::new(tonic::Code::from_i32(error.status().0 as _), error.message())
}
