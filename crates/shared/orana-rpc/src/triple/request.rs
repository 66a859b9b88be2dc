//! Decodes a Triple request: finds service and method, and unwraps the arguments.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::stream;
use http::HeaderMap;
use http::request::Parts;
use orana_core::{Attachments, EncodedArguments, GrpcStatus, Invocation, MessageStream, RpcError, ValueEncoding};
use orana_wire::dubbo::ParameterDescriptor;
use orana_wire::triple;

use super::arguments::join_arguments;
use super::compression::MessageEncoding;
use super::incoming_messages::IncomingMessages;
use super::message_format::{decode_request, unwrap_request};
use crate::dubbo::server::ServerState;
use crate::exporter::ExportEntry;
use crate::generic::{self, GenericMode, GenericTarget};
use crate::overload::{self, OverloadMatch};
use crate::request_task::MethodCall;

/// The head of a request.
#[derive(Debug)]
pub(super) struct RequestHead {
    pub(super) export: Arc<ExportEntry>,
    pub(super) method: Box<str>,
    pub(super) attachments: Attachments,
    pub(super) deadline: Option<Instant>,
    /// The encoding of compressed messages.
    pub(super) compression: MessageEncoding,
}

/// The target of a request.
#[derive(Debug)]
pub(super) enum TripleTarget {
    /// A method of a service.
    Call(Box<MethodCall>),
    /// `$echo`, which returns its argument.
    Echo(Bytes),
}

impl RequestHead {
    /// Reads path and headers of a request that was received at `arrived`.
    pub(super) fn read(parts: &Parts, shared: &ServerState, arrived: Instant) -> Result<RequestHead, RpcError> {
        let running = shared.active_calls.load(Ordering::Relaxed);
        if running >= shared.options.max_calls {
            let message = format!("{running} calls are running, which is the limit");
            return Err(RpcError::from_status(GrpcStatus::UNAVAILABLE, message));
        }
        let header = |name| header_text(&parts.headers, name);
        let unimplemented = |message: String| RpcError::from_status(GrpcStatus::UNIMPLEMENTED, message);
        let (service, method) = parts
            .uri
            .path()
            .trim_start_matches('/')
            .rsplit_once('/')
            .ok_or_else(|| unimplemented("the path is not `/SERVICE/METHOD`".to_owned()))?;
        let group = header("tri-service-group").or_else(|| header("rest-service-group"));
        let version = header("tri-service-version").or_else(|| header("rest-service-version"));
        let export = shared.exporter.find_lenient(service, group, version);
        let export = export.or_else(|| shared.builtin_services.find(service));
        let export = export.ok_or_else(|| {
            let known = shared.exporter.keys();
            let known: Vec<String> = known.iter().map(ToString::to_string).take(20).collect();
            unimplemented(format!("service `{service}` not found; exported here: {known:?}"))
        })?;
        let attachments = read_attachments(&parts.headers);
        if let Some(token) = &export.token
            && attachments.get("token") != Some(token)
        {
            let message = format!("invalid token for service `{service}`");
            return Err(RpcError::from_status(GrpcStatus::PERMISSION_DENIED, message));
        }
        Ok(RequestHead {
            export,
            method: method.into(),
            attachments,
            deadline: read_timeout(&parts.headers).and_then(|timeout| arrived.checked_add(timeout)),
            compression: read_compression(&parts.headers)?,
        })
    }

    /// The index of the called method, if it has protobuf messages or streams. Such methods have no
    /// overloads, so that the name is enough.
    pub(super) fn find_triple_method(&self) -> Option<usize> {
        let mut methods = self.export.definition.methods.iter();
        methods.position(|method| method.needs_triple() && same_name(&method.name, &self.method))
    }

    /// Creates the call of a method with protobuf messages or streams. Request messages of a stream are read
    /// by the service.
    pub(super) async fn triple_call(
        self,
        number: usize,
        mut messages: IncomingMessages,
    ) -> Result<TripleTarget, RpcError> {
        let method = self.export.definition.methods.get(number);
        let (kind, encoding) = method.map(|method| (method.kind, method.encoding)).unwrap_or_default();
        let arguments = match (kind.has_request_stream(), encoding) {
            (true, _) => EncodedArguments::stream(encoding, request_stream(messages, encoding)),
            (false, ValueEncoding::Protobuf) => EncodedArguments::protobuf(messages.only().await?),
            (false, ValueEncoding::Hessian) => join_arguments(&decode_request(messages.only().await?)?.args)?,
        };
        self.into_call(number, arguments, None)
    }

    /// Decodes the only message of a call of a Java method.
    pub(super) fn java_call(self, message: Bytes) -> Result<TripleTarget, RpcError> {
        let invalid = |message: String| RpcError::from_status(GrpcStatus::INTERNAL, message);
        let mut methods = self.export.definition.methods.iter();
        if !self.method.starts_with('$') && !methods.any(|method| same_name(&method.name, &self.method)) {
            return Err(self.unknown_method(&[]));
        }
        let wrapper = decode_request(message)?;
        if let (generic::ECHO, [argument]) = (&*self.method, &*wrapper.args) {
            return Ok(TripleTarget::Echo(argument.clone()));
        }
        let arguments = join_arguments(&wrapper.args)?;
        if matches!(&*self.method, "$invoke" | "$invokeAsync") {
            let mode = GenericMode::parse(self.attachments.get("generic")).map_err(invalid)?;
            return match generic::decode_generic_call(&arguments, mode, &self.export.definition).map_err(invalid)? {
                GenericTarget::Method(method, arguments) => self.into_call(method, arguments, Some(mode)),
                GenericTarget::Echo(argument) => Ok(TripleTarget::Echo(argument)),
            };
        }
        let method = self.select_method(&wrapper.arg_types, &arguments);
        let method = method.ok_or_else(|| self.unknown_method(&wrapper.arg_types))?;
        self.into_call(method, arguments, None)
    }

    pub(super) fn into_call(
        self,
        method: usize,
        arguments: EncodedArguments,
        generic: Option<GenericMode>,
    ) -> Result<TripleTarget, RpcError> {
        let known = self.export.methods.get(method).map(Arc::clone);
        let known = known.ok_or_else(|| self.unknown_method(&[]))?;
        let mut invocation = Invocation::new(known, arguments);
        invocation.attachments = self.attachments;
        invocation.options.deadline = self.deadline;
        Ok(TripleTarget::Call(Box::new(MethodCall {
            export: self.export,
            method,
            invocation,
            generic,
        })))
    }

    /// The method with this name and these parameter classes. As in Java, `SayHello` also means `sayHello`.
    fn select_method(&self, classes: &[String], arguments: &EncodedArguments) -> Option<usize> {
        let definition = &self.export.definition;
        let types = classes.iter().map(|class| triple::java_name(class));
        let descriptor = (!classes.is_empty()).then(|| ParameterDescriptor::from_java_names(types));
        let descriptor = descriptor.as_ref().map(ParameterDescriptor::as_str);
        let descriptor = descriptor.or((arguments.count() == 0).then_some(""));
        let find = |name: &str| match overload::by_descriptor(definition, name, descriptor, arguments.count()) {
            OverloadMatch::One(method) => Some(method),
            OverloadMatch::Several => overload::by_arguments(definition, name, arguments),
            OverloadMatch::None => None,
        };
        find(&self.method).or_else(|| find(&decapitalized(&self.method)))
    }

    pub(super) fn unknown_method(&self, classes: &[String]) -> RpcError {
        let interface = &self.export.definition.interface;
        let message = format!("service `{interface}` has no method `{}` for {classes:?}", self.method);
        RpcError::from_status(GrpcStatus::UNIMPLEMENTED, message)
    }
}

/// The encoding of the compressed messages of a request.
pub(super) fn read_compression(headers: &HeaderMap) -> Result<MessageEncoding, RpcError> {
    let name = header_text(headers, "grpc-encoding").unwrap_or_default();
    MessageEncoding::from_name(name).ok_or_else(|| {
        let message = format!("encoding `{name}` is not supported; use `gzip`");
        RpcError::from_status(GrpcStatus::UNIMPLEMENTED, message)
    })
}

/// The time that the caller waits, if it says so.
pub(super) fn read_timeout(headers: &HeaderMap) -> Option<Duration> {
    let timeout = header_text(headers, "grpc-timeout").and_then(triple::parse_timeout);
    timeout.or_else(|| {
        let millis = header_text(headers, "tri-service-timeout")?.trim().parse().ok()?;
        Some(Duration::from_millis(millis))
    })
}

/// The attachments among the headers of a message.
pub(super) fn read_attachments(headers: &HeaderMap) -> Attachments {
    let headers = headers.iter();
    triple::read_attachments(headers.map(|(name, value)| (name.as_str(), value.as_bytes())))
}

/// The value of a header, whose `name` is in lower case. A call has few headers, so comparing their names is
/// faster than validating and hashing this one.
pub(super) fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let (_, value) = headers.iter().find(|(found, _)| found.as_str() == name)?;
    value.to_str().ok()
}

/// The request messages as the service reads them.
pub(super) fn request_stream(messages: IncomingMessages, encoding: ValueEncoding) -> MessageStream {
    MessageStream::new(stream::try_unfold(messages, move |mut messages| async move {
        let Some(message) = messages.next().await? else {
            return Ok(None);
        };
        let message = match encoding {
            ValueEncoding::Protobuf => message,
            ValueEncoding::Hessian => unwrap_request(message)?,
        };
        Ok(Some((message, messages)))
    }))
}

/// Whether the names are equal, apart from the case of the first letter.
fn same_name(one: &str, other: &str) -> bool {
    one == other || (one.len() == other.len() && decapitalized(one) == decapitalized(other))
}

/// The name with a lowercase first letter.
pub(super) fn decapitalized(name: &str) -> String {
    let mut letters = name.chars();
    match letters.next() {
        Some(first) => first.to_lowercase().chain(letters).collect(),
        None => String::new(),
    }
}
