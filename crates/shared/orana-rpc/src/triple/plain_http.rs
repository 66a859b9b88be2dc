//! Calls with JSON over HTTP/1.1 and HTTP/2, as Dubbo Java 3.3 serves them:
//! `curl -H 'content-type: application/json' -d '"bob"' http://host:50051/org.example.Greeter/sayHello`.
//!
//! The body has the arguments as an array, or as an object with the names of the parameters. A single
//! argument can also stand alone. Requests with `GET` have them as parameters of the query, in their order.
//! For a protobuf method, the body is its message. A stream of results is sent as server-sent events.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderValue, Method, Response, StatusCode};
use orana_core::{
    EncodedArguments, GrpcStatus, MessageStream, ReplyLayout, RpcError, RpcErrorCode, RpcReply, ValueEncoding, percent,
};
use orana_wire::hessian::Value;
use orana_wire::triple;
use serde_json::Value as Json;
use tokio::time::timeout_at;

use super::request::{RequestHead, TripleTarget, decapitalized};
use super::response::{insert, status_text};
use super::served_messages::{ServedMessages, time_is_over};
use crate::context::Context;
use crate::dubbo::server::ServerState;
use crate::request_task::RequestTask;
use crate::{ArgumentError, MethodDefinition, decode_reply, encode_values, json, overload};

const JSON: HeaderValue = HeaderValue::from_static("application/json");
const EVENT_STREAM: HeaderValue = HeaderValue::from_static("text/event-stream");

/// The body of a response.
pub(super) enum JsonBody {
    Complete(Bytes),
    /// One server-sent event for each message of a stream.
    Events(MessageStream),
}

/// A rejection with an HTTP status, or the error of a call.
enum HttpFailure {
    Status(StatusCode, String),
    Call(RpcError),
}

impl From<RpcError> for HttpFailure {
    fn from(error: RpcError) -> HttpFailure {
        HttpFailure::Call(error)
    }
}

/// Performs the call of a complete request.
pub(super) async fn respond(
    shared: &Arc<ServerState>,
    peer: SocketAddr,
    parts: &Parts,
    body: Bytes,
) -> Response<JsonBody> {
    match perform(shared, peer, parts, &body).await {
        Ok(response) => response,
        Err(HttpFailure::Call(error)) => failure(http_status(&error), status_text(&error)),
        Err(HttpFailure::Status(status, message)) => failure(status, &message),
    }
}

fn http_status(error: &RpcError) -> StatusCode {
    StatusCode::from_u16(triple::http_status(error.status())).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

/// An error with the fields of Java's.
fn error_json(status: StatusCode, message: &str) -> String {
    serde_json::json!({ "message": message, "status": status.as_str() }).to_string()
}

/// The response for an error.
pub(super) fn failure(status: StatusCode, message: &str) -> Response<JsonBody> {
    let mut response = Response::new(JsonBody::Complete(error_json(status, message).into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    response
}

async fn perform(
    shared: &Arc<ServerState>,
    peer: SocketAddr,
    parts: &Parts,
    body: &[u8],
) -> Result<Response<JsonBody>, HttpFailure> {
    // Any web page can make a browser send a request to a port on its host. This port serves no pages.
    if parts.headers.contains_key("origin") || parts.headers.get("sec-fetch-site").is_some_and(|site| site != "none") {
        return Err(HttpFailure::Status(
            StatusCode::FORBIDDEN,
            "requests of web pages are rejected".to_owned(),
        ));
    }
    let head = RequestHead::read(parts, shared, Instant::now()).map_err(|error| match error.status() {
        // An unknown service.
        GrpcStatus::UNIMPLEMENTED => HttpFailure::Status(StatusCode::NOT_FOUND, error.message().to_owned()),
        _ => HttpFailure::Call(error),
    })?;
    let arguments = read_arguments(parts, body)?;
    let limit = shared.options.max_payload;
    #[cfg(feature = "protobuf-json")]
    if let (Some(number), JsonArguments::Body(body)) = (head.find_triple_method(), &arguments)
        && let Some(method) = head.export.definition.methods.get(number)
        && method.encoding == ValueEncoding::Protobuf
        && !method.kind.has_request_stream()
    {
        let rejected = |message| HttpFailure::Status(StatusCode::BAD_REQUEST, message);
        let messages = super::protobuf_json::JsonMessages::of(&head.export.definition, method).map_err(rejected)?;
        let request = EncodedArguments::protobuf(messages.encode_request(body).map_err(rejected)?);
        let to_text = move |reply: &RpcReply| messages.decode_response(reply.bytes().clone());
        return call(head, (number, request), peer, limit, to_text).await;
    }
    let selected = select_method(&head, &arguments)?;
    let to_text = move |reply: &RpcReply| {
        let value: Value = decode_reply(reply).map_err(|error| error.message().to_owned())?;
        json::to_text(&value, limit).map_err(|error| error.to_string())
    };
    call(head, selected, peer, limit, to_text).await
}

/// Calls the method with this number. `to_text` converts its reply to JSON.
async fn call(
    head: RequestHead,
    (method, arguments): (usize, EncodedArguments),
    peer: SocketAddr,
    limit: usize,
    to_text: impl Fn(&RpcReply) -> Result<String, String> + Send + 'static,
) -> Result<Response<JsonBody>, HttpFailure> {
    let deadline = head.deadline;
    let TripleTarget::Call(call) = head.into_call(method, arguments, None)? else {
        return Err(RpcError::new(RpcErrorCode::MethodNotFound, "no such method").into());
    };
    let has_stream = call.invocation.method().kind.has_response_stream();
    let context = Context::new(call.invocation.clone(), Some(peer));
    let task = RequestTask::new(*call, limit, |_, _| context.clone());
    let (result, attachments) = match deadline.filter(|_| has_stream) {
        // As with gRPC, only a call with a stream is dropped when its time is over.
        Some(deadline) => timeout_at(deadline.into(), task.run())
            .await
            .map_err(|_| time_is_over())?,
        None => task.run().await,
    };
    // A gRPC client watches its deadline itself.
    if deadline.is_some_and(|deadline| deadline < Instant::now()) {
        return Err(time_is_over().into());
    }
    let reply = result.map_err(|error| {
        let source = std::error::Error::source(&error);
        match source.is_some_and(|source| source.is::<ArgumentError>()) {
            true => HttpFailure::Status(StatusCode::BAD_REQUEST, error.message().to_owned()),
            false => HttpFailure::Call(error),
        }
    })?;
    let to_text =
        move |reply: &RpcReply| to_text(reply).map_err(|reason| RpcError::new(RpcErrorCode::Serialization, reason));
    let (content_type, body) = match reply.take_messages() {
        None => (JSON, JsonBody::Complete(to_text(&reply)?.into())),
        Some(messages) => {
            let texts = ServedMessages::new(messages, context)
                .map(move |message| to_text(&RpcReply::new(ReplyLayout::Value, message?)));
            (EVENT_STREAM, JsonBody::Events(events(texts)))
        }
    };
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    triple::write_attachments(&attachments, |name, value| insert(headers, name, value));
    headers.insert(CONTENT_TYPE, content_type);
    Ok(response)
}

/// Makes an event of each text. The status of the response is sent already, so an error is the last event.
fn events(texts: impl Stream<Item = Result<String, RpcError>> + Send + Unpin + 'static) -> MessageStream {
    MessageStream::new(stream::unfold(Some(texts), async |texts| {
        let mut texts = texts?;
        let (text, rest) = match texts.next().await? {
            Ok(text) => (text, Some(texts)),
            Err(error) => (error_json(http_status(&error), status_text(&error)), None),
        };
        Some((Ok(format!("data:{text}\n\n").into()), rest))
    }))
}

/// The arguments of a request.
enum JsonArguments {
    /// The body of a request.
    Body(Json),
    /// The parameters of the query. Each is a text or another JSON value.
    Query(Vec<String>),
}

fn read_arguments(parts: &Parts, body: &[u8]) -> Result<JsonArguments, HttpFailure> {
    if parts.method == Method::GET {
        let query = parts
            .uri
            .query()
            .unwrap_or_default()
            .split('&')
            .filter(|pair| !pair.is_empty());
        let values = query.map(|pair| {
            let value = pair.split_once('=').map_or(pair, |(_, value)| value).replace('+', " ");
            percent::decode(&value).map(|value| value.to_string())
        });
        let values: Result<_, _> = values.collect();
        let invalid = |_| HttpFailure::Status(StatusCode::BAD_REQUEST, "the query is not encoded correctly".to_owned());
        return values.map(JsonArguments::Query).map_err(invalid);
    }
    if parts.method != Method::POST && parts.method != Method::PUT {
        let message = format!("{} is not supported; use POST or GET", parts.method);
        return Err(HttpFailure::Status(StatusCode::METHOD_NOT_ALLOWED, message));
    }
    let content_type = parts.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let media_type = content_type.and_then(|text| text.split(';').next()).unwrap_or_default();
    if !media_type.trim().eq_ignore_ascii_case("application/json") {
        let message = format!("content type `{media_type}` is not supported; use `application/json`");
        return Err(HttpFailure::Status(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
    }
    if body.iter().all(u8::is_ascii_whitespace) {
        return Ok(JsonArguments::Body(Json::Array(Vec::new())));
    }
    let json = serde_json::from_slice(body);
    json.map(JsonArguments::Body).map_err(|error| {
        let message = format!("the body is not valid JSON: {error}");
        HttpFailure::Status(StatusCode::BAD_REQUEST, message)
    })
}

/// Finds the method that the arguments fit, and converts them to its types.
fn select_method(head: &RequestHead, arguments: &JsonArguments) -> Result<(usize, EncodedArguments), HttpFailure> {
    // `say~SL` is the overload with the parameters String and Long.
    let (name, letters) = match head.method.split_once('~') {
        Some((name, letters)) => (name, Some(letters)),
        None => (&*head.method, None),
    };
    let is_called = |method: &MethodDefinition| {
        (*method.name == *name || decapitalized(&method.name) == decapitalized(name))
            && letters.is_none_or(|letters| simple_letters(method) == letters)
    };
    let definition = &head.export.definition;
    let mut candidates = definition
        .methods
        .iter()
        .enumerate()
        .filter(|(_, method)| is_called(method))
        .peekable();
    if candidates.peek().is_none() {
        return Err(HttpFailure::Status(
            StatusCode::NOT_FOUND,
            head.unknown_method(&[]).message().to_owned(),
        ));
    }
    let mut rejection = None;
    let mut fitting = Vec::new();
    for (number, method) in candidates {
        match convert(arguments, method) {
            Ok(converted) => fitting.push((number, converted)),
            Err(message) => drop(rejection.get_or_insert(message)),
        }
    }
    let best = fitting.iter().find(|(number, arguments)| {
        let name = definition
            .methods
            .get(*number)
            .map(|method| &*method.name)
            .unwrap_or_default();
        fitting.len() == 1 || overload::by_arguments(definition, name, arguments) == Some(*number)
    });
    let best = best.or(fitting.first()).cloned();
    best.ok_or_else(|| HttpFailure::Status(StatusCode::BAD_REQUEST, rejection.unwrap_or_default()))
}

fn convert(arguments: &JsonArguments, method: &MethodDefinition) -> Result<EncodedArguments, String> {
    if method.kind.has_request_stream() || method.encoding == ValueEncoding::Protobuf {
        return Err(format!(
            "method `{}` takes protobuf messages or a stream; call it with gRPC",
            method.name
        ));
    }
    let declared = &method.parameters;
    let takes_list = matches!(&declared[..], [only] if !is_scalar(only));
    let values: Vec<Json> = match arguments {
        JsonArguments::Query(texts) => {
            let values = texts.iter().zip(declared).map(|(text, declared)| match &**declared {
                "java.lang.String" => Json::from(text.as_str()),
                _ => serde_json::from_str(text).unwrap_or_else(|_| Json::from(text.as_str())),
            });
            values
                .chain(texts.iter().skip(declared.len()).map(|text| Json::from(text.as_str())))
                .collect()
        }
        JsonArguments::Body(Json::Array(items))
            if items.len() == declared.len() && !is_single_list(items, declared) =>
        {
            items.clone()
        }
        JsonArguments::Body(Json::Array(items)) if !takes_list => items.clone(),
        // An object is itself the only argument if its type allows that.
        JsonArguments::Body(Json::Object(fields)) if !takes_list && !method.parameter_names.is_empty() => {
            let field = |name: &&str| {
                let missing = || format!("the body has no argument `{name}` for `{}`", method.name);
                fields.get(*name).cloned().ok_or_else(missing)
            };
            method.parameter_names.iter().map(field).collect::<Result<_, _>>()?
        }
        JsonArguments::Body(value) => vec![value.clone()],
    };
    if values.len() != declared.len() {
        let types = declared.join(", ");
        return Err(format!("`{}({types})` got {} arguments", method.name, values.len()));
    }
    let converted = values
        .iter()
        .zip(declared)
        .map(|(value, declared)| json::from_json(value, declared));
    let converted: Vec<Value> = converted.collect::<Result<_, _>>()?;
    encode_values(&converted).map_err(|error| error.message().to_owned())
}

/// Whether an array with one element is itself the only argument, a list.
fn is_single_list(items: &[Json], declared: &[std::borrow::Cow<'static, str>]) -> bool {
    let [only] = declared else { return false };
    let is_list =
        only.ends_with("[]") || matches!(&**only, "java.util.List" | "java.util.Collection" | "java.util.Set");
    is_list && !matches!(items, [Json::Array(_)])
}

/// Whether a Java type has no lists as its values.
fn is_scalar(java_name: &str) -> bool {
    let is_primitive = !java_name.contains('.') && !java_name.ends_with("[]");
    is_primitive
        || (java_name.starts_with("java.lang.") && java_name != "java.lang.Object" && !java_name.ends_with("[]"))
}

/// The first letters of the simple names of the parameter types.
fn simple_letters(method: &MethodDefinition) -> String {
    let simple = method
        .parameters
        .iter()
        .map(|name| name.rsplit(['.', '$']).next().unwrap_or(name));
    simple.filter_map(|name| name.chars().next()).collect()
}
