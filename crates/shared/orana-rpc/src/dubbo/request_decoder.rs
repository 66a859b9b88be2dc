//! Decodes a request: finds the exported service, the method and the arguments.
//!
//! Most requests of a consumer start and end with the same bytes. The decoded head and attachments are
//! therefore cached per connection.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use orana_core::{Attachments, Invocation};
use orana_wire::dubbo::frame::oversized_body_message;
use orana_wire::dubbo::response::put_error;
use orana_wire::dubbo::version::reads_response_attachments;
use orana_wire::dubbo::{FrameHeader, ParameterDescriptor, ResponseStatus, SerializationId};
use orana_wire::hessian::{DecodeError, Decoder};

use super::frame_writer::{FlushMode, FrameWriter};
use crate::MethodDefinition;
use crate::arguments;
use crate::exporter::{ExportEntry, Exporter};
use crate::generic::{self, GenericMode, GenericTarget};
use crate::overload::{self, OverloadMatch};
use crate::reply::read_attachments;
use crate::request_task::MethodCall;

/// Maximum number of cached heads per connection.
const MAX_CACHED_HEADS: usize = 16;

/// Longer heads and attachments are not cached.
const MAX_CACHED_BYTES: usize = 4096;

/// A decoded request.
#[derive(Debug)]
pub(super) struct DecodedRequest {
    pub(super) target: RequestTarget,
    /// Whether the caller supports attachments in responses.
    pub(super) with_attachments: bool,
}

/// The target of a request.
#[derive(Debug)]
pub(super) enum RequestTarget {
    /// A method of a service.
    Call(MethodCall),
    /// `$echo`, which returns its argument.
    Echo(Bytes),
}

/// A rejected request, answered with a status and a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RequestRejection {
    pub(super) status: ResponseStatus,
    pub(super) text: String,
}

/// The cached heads of one connection.
#[derive(Debug, Default)]
pub(super) struct RequestHeadCache {
    heads: Vec<RequestHead>,
    /// The revision of the exporter for which the cached targets are valid.
    exporter_revision: u64,
    /// The index of the head to replace next.
    oldest: usize,
}

/// The five texts before the arguments.
#[derive(Debug)]
struct RequestHead {
    bytes: Box<[u8]>,
    path: Box<str>,
    version: Box<str>,
    method: Box<str>,
    descriptor: Box<str>,
    parameters: usize,
    with_attachments: bool,
    /// The attachments and the target of the last request with this head.
    last: Option<(Vec<u8>, ResolvedTarget)>,
}

/// The attachments of a request and the target that they select.
#[derive(Clone, Debug)]
struct ResolvedTarget {
    attachments: Attachments,
    export: Arc<ExportEntry>,
    selection: MethodSelection,
}

/// The method selected by head and attachments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MethodSelection {
    /// This method.
    Method(usize),
    /// One of several overloads, selected by the arguments of each request.
    ByArguments,
    /// `$invoke` or `$echo`.
    Reserved,
}

impl RequestRejection {
    pub(super) fn new(status: ResponseStatus, text: impl Into<String>) -> RequestRejection {
        RequestRejection {
            status,
            text: text.into(),
        }
    }

    /// The rejection of a request over the size limit.
    pub(super) fn oversized(header: &FrameHeader, max_payload: usize) -> RequestRejection {
        RequestRejection::invalid(oversized_body_message(header.length, max_payload))
    }

    /// The rejection of a request that cannot be decoded.
    pub(super) fn unreadable(error: impl fmt::Display) -> RequestRejection {
        RequestRejection::invalid(format!("cannot decode the request: {error}"))
    }

    fn invalid(text: String) -> RequestRejection {
        RequestRejection::new(ResponseStatus::BAD_REQUEST, text)
    }

    /// Answers the request, if it expects a response.
    pub(super) fn send(&self, header: &FrameHeader, writer: &FrameWriter) {
        if header.needs_response() {
            let put = |out: &mut _| put_error(header.id, self.status, &self.text, out);
            // A closed connection needs no response.
            let _ = writer.write(FlushMode::Deferred, put);
        }
    }
}

impl From<DecodeError> for RequestRejection {
    fn from(error: DecodeError) -> RequestRejection {
        RequestRejection::unreadable(error)
    }
}

/// Decodes the body of a request that was received at `arrived`.
pub(super) fn decode_request(
    header: &FrameHeader,
    body: &Bytes,
    exporter: &Exporter,
    memory: &mut RequestHeadCache,
    arrived: Instant,
) -> Result<DecodedRequest, RequestRejection> {
    if header.serialization != SerializationId::HESSIAN2 {
        let id = header.serialization.id();
        let text = format!("Unrecognized serialize type from consumer: {id}");
        return Err(RequestRejection::invalid(text));
    }
    memory.refresh(exporter);
    let head = memory.head(body)?;
    let start = head.bytes.len();
    let (end, target) = match head.match_last(body) {
        Some(cached) => cached,
        None => {
            let mut input = Decoder::new(body.get(start..).unwrap_or_default());
            for _ in 0..head.parameters {
                input.skip()?;
            }
            let end = body.len() - input.rest().len();
            (end, head.resolve_target(input, exporter)?)
        }
    };
    let ResolvedTarget {
        attachments,
        export,
        selection,
    } = target;
    let arguments = slice(body, start, end);
    let with_attachments = head.with_attachments;
    let echo = |argument| DecodedRequest {
        target: RequestTarget::Echo(argument),
        with_attachments,
    };
    if selection == MethodSelection::Reserved && head.is_echo() {
        return Ok(echo(arguments));
    }
    if let Some(token) = &export.token
        && attachments.get("token") != Some(token)
    {
        let interface = &export.definition.interface;
        let text = format!("Invalid token! Forbid invoke remote service {interface}");
        return Err(RequestRejection::new(ResponseStatus::SERVICE_ERROR, text));
    }
    let encoded = arguments::from_encoded(arguments, head.parameters);
    let (method, encoded, generic) = match selection {
        MethodSelection::Method(method) => (Some(method), encoded, None),
        MethodSelection::ByArguments => {
            let method = overload::by_arguments(&export.definition, &head.method, &encoded);
            (method, encoded, None)
        }
        MethodSelection::Reserved => {
            let kind = GenericMode::parse(attachments.get("generic")).map_err(RequestRejection::invalid)?;
            let call = generic::decode_generic_call(&encoded, kind, &export.definition);
            match call.map_err(RequestRejection::invalid)? {
                GenericTarget::Method(method, encoded) => (Some(method), encoded, Some(kind)),
                GenericTarget::Echo(argument) => return Ok(echo(argument)),
            }
        }
    };
    let known = method.and_then(|method| Some((method, export.methods.get(method)?)));
    let (method, known) = known.ok_or_else(|| no_method(&export, &head.method, &head.descriptor))?;
    let definition = export.definition.methods.get(method);
    if definition.is_some_and(MethodDefinition::needs_triple) {
        let message = format!(
            "method `{}` has protobuf messages or streams; call it over tri://",
            known.name
        );
        return Err(RequestRejection::invalid(message));
    }
    let mut invocation = Invocation::new(Arc::clone(known), encoded);
    let left = attachments.get("_TO").or_else(|| attachments.get("_to"));
    invocation.options.deadline = left
        .and_then(|millis| millis.parse().ok())
        .and_then(|millis| arrived.checked_add(Duration::from_millis(millis)));
    invocation.attachments = attachments;
    let target = RequestTarget::Call(MethodCall {
        export,
        method,
        invocation,
        generic,
    });
    Ok(DecodedRequest {
        target,
        with_attachments,
    })
}

impl RequestHeadCache {
    /// Drops the cached targets if the exported services have changed.
    fn refresh(&mut self, exporter: &Exporter) {
        let changes = exporter.revision();
        if self.exporter_revision != changes {
            self.exporter_revision = changes;
            self.heads.iter_mut().for_each(|head| head.last = None);
        }
    }

    /// Returns the head at the start of `body`, from the cache if possible.
    fn head(&mut self, body: &[u8]) -> Result<&mut RequestHead, RequestRejection> {
        let known = self.heads.iter().position(|head| body.starts_with(&head.bytes));
        let at = match known {
            Some(at) => at,
            None => {
                let head = RequestHead::read(body)?;
                if self.heads.len() < MAX_CACHED_HEADS {
                    self.heads.push(head);
                    self.heads.len() - 1
                } else {
                    let at = self.oldest % MAX_CACHED_HEADS;
                    self.oldest = at + 1;
                    if let Some(slot) = self.heads.get_mut(at) {
                        *slot = head;
                    }
                    at
                }
            }
        };
        self.heads.get_mut(at).ok_or_else(|| DecodeError::Truncated.into())
    }
}

impl RequestHead {
    fn read(body: &[u8]) -> Result<RequestHead, RequestRejection> {
        let mut input = Decoder::new(body);
        let mut text = || -> Result<Cow<'_, str>, DecodeError> {
            match input.null()? {
                true => Ok(Cow::Borrowed("")),
                false => input.text(),
            }
        };
        let (protocol, path, version, method, descriptor) = (text()?, text()?, text()?, text()?, text()?);
        let end = body.len() - input.rest().len();
        let bytes = body.get(..end).filter(|bytes| bytes.len() <= MAX_CACHED_BYTES);
        let too_long = || RequestRejection::unreadable("the strings before the arguments are too long");
        let parameters = ParameterDescriptor::parse(&descriptor).map_err(RequestRejection::unreadable)?;
        Ok(RequestHead {
            bytes: bytes.ok_or_else(too_long)?.into(),
            parameters: parameters.count(),
            with_attachments: reads_response_attachments(&protocol),
            path: path.into(),
            version: version.into(),
            method: method.into(),
            descriptor: descriptor.into(),
            last: None,
        })
    }

    fn is_echo(&self) -> bool {
        &*self.method == generic::ECHO
    }

    /// Returns the end of the arguments, the attachments and the target if `body` ends with the same
    /// attachments as the last request with this head. The arguments then need not be scanned.
    ///
    /// Arguments that imitate these bytes gain nothing: the cached data comes from the same connection, and
    /// arguments are validated when they are decoded.
    fn match_last(&self, body: &[u8]) -> Option<(usize, ResolvedTarget)> {
        let (bytes, target) = self.last.as_ref()?;
        let end = body.len().checked_sub(bytes.len())?;
        (end >= self.bytes.len() && body.ends_with(bytes)).then(|| (end, target.clone()))
    }

    /// Decodes the attachments at the position of `input` and finds the target.
    fn resolve_target(
        &mut self,
        mut input: Decoder<'_>,
        exporter: &Exporter,
    ) -> Result<ResolvedTarget, RequestRejection> {
        let bytes = input.rest();
        let attachments = read_attachments(&mut input)?;
        let export = self.find_export(&attachments, exporter)?;
        let target = ResolvedTarget {
            selection: self.select_method(&export)?,
            attachments,
            export,
        };
        let mut memory = self.last.take().map_or_else(Vec::new, |(bytes, _)| bytes);
        if bytes.len() <= MAX_CACHED_BYTES {
            memory.clear();
            memory.extend_from_slice(bytes);
            self.last = Some((memory, target.clone()));
        }
        Ok(target)
    }

    fn find_export(
        &self,
        attachments: &Attachments,
        exporter: &Exporter,
    ) -> Result<Arc<ExportEntry>, RequestRejection> {
        let path = attachments
            .get("path")
            .filter(|path| !path.is_empty())
            .unwrap_or(&self.path);
        let group = attachments.get("group");
        let version = Some(&*self.version);
        exporter.find(path, group, version).ok_or_else(|| {
            let exported = exporter.keys();
            let known: Vec<String> = exported.iter().map(ToString::to_string).take(20).collect();
            let target = orana_core::ServiceKey::new(path, group, version);
            if exported.iter().any(|known| known.interface() == path) {
                let text =
                    format!("Not found exported service: {target} in {known:?}, may be version or group mismatch");
                return RequestRejection::new(ResponseStatus::SERVICE_ERROR, text);
            }
            let text = format!("Service not found: {target}, {}; exported here: {known:?}", self.method);
            RequestRejection::invalid(text)
        })
    }

    fn select_method(&self, export: &ExportEntry) -> Result<MethodSelection, RequestRejection> {
        match &*self.method {
            generic::ECHO | "$invoke" | "$invokeAsync" => {
                let expected = if self.is_echo() {
                    generic::ECHO_DESCRIPTOR
                } else {
                    generic::INVOKE_DESCRIPTOR
                };
                if *self.descriptor == *expected {
                    return Ok(MethodSelection::Reserved);
                }
                Err(no_method(export, &self.method, &self.descriptor))
            }
            name => {
                let descriptor = Some(&*self.descriptor);
                match overload::by_descriptor(&export.definition, name, descriptor, self.parameters) {
                    OverloadMatch::One(method) => Ok(MethodSelection::Method(method)),
                    OverloadMatch::Several => Ok(MethodSelection::ByArguments),
                    OverloadMatch::None => Err(no_method(export, name, &self.descriptor)),
                }
            }
        }
    }
}

fn no_method(export: &ExportEntry, method: &str, descriptor: &str) -> RequestRejection {
    let interface = &export.definition.interface;
    let text = format!("Service not found: {interface}, no method {method} with parameters `{descriptor}`");
    RequestRejection::invalid(text)
}

/// A part of `body` that shares its memory.
pub(super) fn slice(body: &Bytes, start: usize, end: usize) -> Bytes {
    body.get(start..end)
        .map_or_else(Bytes::new, |part| body.slice_ref(part))
}
