//! Calls one service at one provider.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use h2::client::ResponseFuture;
use h2::{Reason, RecvStream, SendStream};
use http::{HeaderMap, Method, Request, Response, Uri, Version};
use orana_core::{
    BoxFuture, ConnectionState, Invocation, Invoker, MessageStream, MethodKind, RpcError, RpcErrorCode, RpcReply,
    ServiceMethod, ServiceUrl, StreamAttachments, ValueEncoding,
};
use orana_wire::dubbo::ParameterDescriptor;
use orana_wire::triple;
use tokio::time::timeout_at;
use tokio_util::task::AbortOnDropHandle;

use super::arguments::split_arguments;
use super::channel::{TripleChannel, TripleConnection, end_of};
use super::client::DEFAULT_PORT;
use super::compression::MessageEncoding;
use super::incoming_messages::stream_error;
use super::message_format::{MessageFormat, WrapperKind};
use super::outgoing_messages::{SendFailure, send_messages, send_only_message};
use super::response::insert;
use super::response_reader::{ResponseReader, ResponseSource};
use crate::dubbo::TimeBudget;
use crate::method_cache::{MethodCache, PreparedCall, ProviderTarget};
use crate::provider_tls::SSL_ENABLED;
use crate::reserved_attachments::is_protocol_attachment;

/// One service at one provider (`TripleInvoker`).
pub(super) struct TripleInvoker {
    pub(super) url: ServiceUrl,
    pub(super) address: Arc<str>,
    pub(super) channel: Arc<TripleChannel>,
    pub(super) methods: MethodCache<PreparedPath>,
    pub(super) compression: MessageEncoding,
    pub(super) max_payload: usize,
    /// Maximum time in which the provider reads nothing of a request.
    pub(super) max_wait: Duration,
}

/// The constant parts of the requests for one method.
#[derive(Debug)]
pub(super) struct PreparedPath {
    uri: Uri,
    headers: HeaderMap,
    /// The classes of the parameters.
    classes: Vec<String>,
    timeout: Duration,
}

/// The task that sends the request messages of a call. It ends with its owner, the response.
pub(super) struct RequestMessagesTask {
    _task: AbortOnDropHandle<()>,
    /// Why the messages of the caller ended too early.
    failure: Arc<OnceLock<RpcError>>,
}

impl Invoker for TripleInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let result = self.call(invocation).await;
            result.map_err(|error| self.complete(error, Some(invocation)))
        })
    }

    fn is_available(&self) -> bool {
        self.channel.is_available(|_| true)
    }

    fn connection_state(&self) -> ConnectionState {
        self.channel.connection_state()
    }
}

impl TripleInvoker {
    /// Adds method and address to an error.
    pub(super) fn complete(&self, error: RpcError, invocation: Option<&Invocation>) -> RpcError {
        let error = match invocation {
            Some(invocation) => error.with_invocation(invocation),
            None => error.with_subject(self.url().interface().unwrap_or_default()),
        };
        error.with_address(&self.address)
    }

    /// Performs a call.
    ///
    /// The configured timeout does not limit streams, which may last for ever; a timeout or deadline of the
    /// call does.
    async fn call(&self, invocation: &Invocation) -> Result<RpcReply, RpcError> {
        let called = invocation.effective_method_name();
        let prepared = self.methods.get_or_prepare(invocation.method(), &called);
        let kind = invocation.method().kind;
        let configured = match kind {
            MethodKind::Unary => prepared.timeout,
            _ => Duration::MAX,
        };
        let connection = self.channel.for_call(&invocation.options, configured).await?;
        let budget = TimeBudget::new(&invocation.options, configured)?;
        let exchange = async {
            match kind.has_request_stream() {
                true => self.send_stream(&connection, &prepared, invocation, budget).await,
                false => self.send_arguments(&connection, &prepared, invocation, budget).await,
            }
        };
        match timeout_at(budget.deadline, exchange).await {
            Ok(result) => result,
            Err(_) => {
                let message = format!("no response within {:?}", budget.remaining);
                Err(RpcError::new(RpcErrorCode::Timeout, message))
            }
        }
    }

    /// The form of the request messages.
    fn request_format(&self, prepared: &PreparedPath, invocation: &Invocation) -> MessageFormat {
        MessageFormat {
            wrapper: match invocation.arguments().encoding() {
                ValueEncoding::Protobuf => WrapperKind::None,
                ValueEncoding::Hessian => WrapperKind::Request(prepared.classes.clone()),
            },
            compression: self.compression,
            limit: self.max_payload,
        }
    }

    /// Calls a method with plain arguments.
    async fn send_arguments(
        &self,
        connection: &Arc<TripleConnection>,
        prepared: &PreparedPath,
        invocation: &Invocation,
        budget: TimeBudget,
    ) -> Result<RpcReply, RpcError> {
        let format = self.request_format(prepared, invocation);
        let arguments = invocation.arguments();
        let message = match arguments.encoding() {
            ValueEncoding::Protobuf => format.encode(arguments.bytes().clone())?,
            ValueEncoding::Hessian => format.encode_arguments(split_arguments(arguments)?)?,
        };
        let (mut response, mut stream) = self.open_stream(connection, prepared, invocation, budget).await?;
        let head = match send_only_message(&mut stream, message, true, self.max_wait, None).await {
            Ok(()) => response.await,
            // Only the response tells why the peer has ended the stream.
            Err(error) => (&mut response).now_or_never().unwrap_or(Err(error)),
        };
        drop(stream);
        match head {
            Ok(head) => self.read_response(connection, head, invocation, budget).await,
            Err(error) if is_rejected(&error) => Err(self.unsent_error(connection, error)),
            Err(error) => Err(stream_error(error)),
        }
    }

    /// The error for a request that the peer has not processed. It ends the use of a connection that accepts no more.
    fn unsent_error(&self, connection: &Arc<TripleConnection>, error: h2::Error) -> RpcError {
        let end = is_connection_error(&error).then(|| end_of(&error));
        let error = stream_error(error);
        if let Some(end) = end {
            self.channel.close(connection, end, error.clone());
        }
        error.with_unsent(true)
    }

    async fn read_response(
        &self,
        connection: &TripleConnection,
        response: Response<RecvStream>,
        invocation: &Invocation,
        budget: TimeBudget,
    ) -> Result<RpcReply, RpcError> {
        connection.responses.record(&self.channel);
        let reader = ResponseReader::new(response, invocation.arguments().encoding(), self.max_payload)?;
        match invocation.method().kind.has_response_stream() {
            false => reader.only_message().await,
            true => Ok(self.response_stream(
                connection,
                ResponseSource::Body(Box::new(reader)),
                None,
                invocation,
                budget,
            )),
        }
    }

    /// Calls a method with a stream of request messages, which a task sends.
    ///
    /// If the service sends a stream, too, the reply is returned at once: some services answer only when they
    /// have got a message, and some callers send messages only when they have the reply.
    async fn send_stream(
        &self,
        connection: &Arc<TripleConnection>,
        prepared: &PreparedPath,
        invocation: &Invocation,
        budget: TimeBudget,
    ) -> Result<RpcReply, RpcError> {
        let (response, stream) = self.open_stream(connection, prepared, invocation, budget).await?;
        let messages = invocation.arguments().messages().unwrap_or_else(|| {
            let message = "the method takes a stream of messages, not arguments";
            Err(RpcError::new(RpcErrorCode::Validation, message))
        })?;
        let format = self.request_format(prepared, invocation);
        let sending = RequestMessagesTask::start(stream, messages, format, self.max_wait);
        if invocation.method().kind.has_response_stream() {
            return Ok(self.response_stream(
                connection,
                ResponseSource::Head(response),
                Some(sending),
                invocation,
                budget,
            ));
        }
        let received = async {
            let response = response.await.map_err(stream_error)?;
            connection.responses.record(&self.channel);
            let reader = ResponseReader::new(response, invocation.arguments().encoding(), self.max_payload)?;
            reader.only_message().await
        };
        received.await.map_err(|error| sending.cause_of(error))
    }

    /// Sends the head of a request.
    async fn open_stream(
        &self,
        connection: &Arc<TripleConnection>,
        prepared: &PreparedPath,
        invocation: &Invocation,
        budget: TimeBudget,
    ) -> Result<(ResponseFuture, SendStream<Bytes>), RpcError> {
        let open = async {
            let mut ready = connection.sender.clone().ready().await?;
            ready.send_request(self.request_head(prepared, invocation, budget), false)
        };
        open.await.map_err(|error| match is_connection_error(&error) {
            true => self.unsent_error(connection, error),
            false => stream_error(error),
        })
    }

    fn response_stream(
        &self,
        connection: &TripleConnection,
        source: ResponseSource,
        sending: Option<RequestMessagesTask>,
        invocation: &Invocation,
        budget: TimeBudget,
    ) -> RpcReply {
        let encoding = invocation.arguments().encoding();
        let attachments = source.attachments();
        let (method, address) = (Arc::clone(invocation.method()), Arc::clone(&self.address));
        let limit = self.max_payload;
        let collected = StreamAttachments::default();
        let state = (source, sending, collected.clone());
        // A provider leaves the registry before it ends its streams, and this invoker is dropped then.
        let (channel, responses) = (Arc::clone(&self.channel), Arc::clone(&connection.responses));
        let messages = futures_util::stream::try_unfold(state, move |(mut source, sending, collected)| {
            let (method, address) = (Arc::clone(&method), Arc::clone(&address));
            let (channel, responses) = (Arc::clone(&channel), Arc::clone(&responses));
            async move {
                let next = timeout_at(budget.deadline, source.next(encoding, limit, &collected)).await;
                let next = next.unwrap_or_else(|_| {
                    let message = format!("the stream did not end within {:?}", budget.remaining);
                    Err(RpcError::new(RpcErrorCode::Timeout, message))
                });
                match next {
                    Ok(Some(message)) => {
                        responses.record(&channel);
                        Ok(Some((message, (source, sending, collected))))
                    }
                    Ok(None) => Ok(None),
                    Err(error) => {
                        let error = match &sending {
                            Some(sending) => sending.cause_of(error),
                            None => error,
                        };
                        Err(error.with_subject(&method).with_address(&address))
                    }
                }
            }
        });
        RpcReply::stream(encoding, MessageStream::new(messages))
            .with_attachments(attachments)
            .with_stream_attachments(collected)
    }

    fn request_head(&self, prepared: &PreparedPath, invocation: &Invocation, budget: TimeBudget) -> Request<()> {
        let mut request = Request::new(());
        *request.method_mut() = Method::POST;
        *request.uri_mut() = prepared.uri.clone();
        *request.version_mut() = Version::HTTP_2;
        let headers = request.headers_mut();
        headers.clone_from(&prepared.headers);
        if budget.remaining == Duration::MAX {
            headers.remove("grpc-timeout");
        } else if budget.remaining != prepared.timeout {
            insert(headers, "grpc-timeout", &triple::format_timeout(budget.remaining));
        }
        if let Some(encoding) = self.compression.header() {
            insert(headers, "grpc-encoding", encoding);
        }
        triple::write_attachments(&invocation.attachments, |name, value| {
            if !is_protocol_attachment(name) && !headers.contains_key(name) {
                insert(headers, name, value);
            }
        });
        request
    }
}

impl RequestMessagesTask {
    fn start(
        mut stream: SendStream<Bytes>,
        messages: MessageStream,
        format: MessageFormat,
        max_wait: Duration,
    ) -> RequestMessagesTask {
        let failure = Arc::new(OnceLock::new());
        let reported = Arc::clone(&failure);
        let task = tokio::spawn(async move {
            match send_messages(&mut stream, messages, |message| format.encode(message), max_wait, None).await {
                // The response shows if the stream has ended already.
                Ok(()) => drop(stream.send_data(Bytes::new(), true)),
                Err(SendFailure::Source(error)) => {
                    // Set first, because the response fails at once.
                    let _ = reported.set(error);
                    stream.send_reset(Reason::CANCEL);
                }
                Err(SendFailure::Stream(error)) => tracing::debug!(%error, "the provider reads no more messages"),
            }
        });
        RequestMessagesTask {
            _task: AbortOnDropHandle::new(task),
            failure,
        }
    }

    /// The reason for the `error` of the response: a failure of the request messages, if there was one.
    fn cause_of(&self, error: RpcError) -> RpcError {
        self.failure.get().cloned().unwrap_or(error)
    }
}

impl PreparedCall for PreparedPath {
    fn prepare(method: &ServiceMethod, called: &str, url: &ServiceUrl) -> PreparedPath {
        let target = ProviderTarget::new(method, url);
        let path = format!("/{}/{}", target.path, method.name);
        let authority = match (url.host(), url.port().unwrap_or(DEFAULT_PORT)) {
            (Some(host), port) if host.contains(':') && !host.starts_with('[') => format!("[{host}]:{port}"),
            (host, port) => format!("{}:{port}", host.unwrap_or_default()),
        };
        let scheme = if url.flag_or(SSL_ENABLED, false) {
            "https"
        } else {
            "http"
        };
        let uri = Uri::builder()
            .scheme(scheme)
            .authority(authority)
            .path_and_query(path)
            .build();
        let mut headers = HeaderMap::new();
        let token = url.parameter("token").filter(|token| !token.is_empty());
        let timeout = url.method_timeout(called);
        let accepted = Some(MessageEncoding::ACCEPTED);
        for (name, value) in [
            ("content-type", Some("application/grpc+proto")),
            ("te", Some("trailers")),
            ("grpc-accept-encoding", accepted),
            ("grpc-timeout", Some(&triple::format_timeout(timeout))),
            ("tri-service-group", target.group),
            ("tri-service-version", target.version),
            ("token", token),
        ] {
            if let Some(value) = value {
                insert(&mut headers, name, value);
            }
        }
        let types = ParameterDescriptor::parse(&method.descriptor);
        let classes = types.map(|types| {
            types
                .java_names()
                .map(|name| triple::class_name(&name).into_owned())
                .collect()
        });
        PreparedPath {
            // An invalid path is rejected by every provider; `/` has no service, either.
            uri: uri.unwrap_or_default(),
            headers,
            classes: classes.unwrap_or_default(),
            timeout,
        }
    }
}

/// Whether the provider says that it has not read the request. A GOAWAY that this side raises, after an
/// invalid frame, says nothing about that.
fn is_rejected(error: &h2::Error) -> bool {
    error.is_remote() && (error.is_go_away() || error.reason() == Some(Reason::REFUSED_STREAM))
}

/// Whether the connection accepts no more requests.
fn is_connection_error(error: &h2::Error) -> bool {
    error.is_go_away() || error.is_io()
}
