//! One HTTP/2 connection to a Nacos server: its setup, unary calls, and the stream of pushes. It never retries.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use h2::SendStream;
use h2::client::{ResponseFuture, SendRequest};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue, TE, USER_AGENT};
use hyper::http::uri::{Authority, PathAndQuery, Scheme};
use hyper::{Request, Uri};
use orana_wire::nacos::setup::{ConnectionPurpose, ConnectionSetupRequest, ServerCheckRequest, ServerCheckResponse};
use orana_wire::nacos::{NacosRequest, Payload, ResultStatus, acknowledge, decode_response};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::AbortHandle;
use tokio::time::error::Elapsed;
use tokio::time::{sleep, timeout};

use super::context::{ClientContext, ClientIdentity};
use super::counters::Incident;
use super::decoder::ServerMessage;
use super::framing::{MessageReader, RawMessage, frame};
use crate::product::grpc_address;

/// The flow-control window of grpc-java, for each stream and for the connection.
const WINDOW_BYTES: u32 = 1 << 20;

/// How long the Java client waits for the abilities of a server that has announced them.
const ABILITIES_TIMEOUT: Duration = Duration::from_secs(5);

/// An older server does not confirm the setup, so the Java client pauses instead.
const SETUP_PAUSE: Duration = Duration::from_millis(100);

/// The time that a JVM takes to acknowledge a push.
const ACKNOWLEDGMENT_DELAY_MS: RangeInclusive<u64> = 9..=28;

const UNARY_PATH: &str = "/Request/request";
const STREAM_PATH: &str = "/BiRequestStream/requestBiStream";
const ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");

/// An open connection. Dropping it closes the socket and fails its calls.
pub(super) struct Connection {
    pub(super) info: ConnectionInfo,
    context: Arc<ClientContext>,
    authority: Authority,
    sender: SendRequest<Bytes>,
    /// The task that owns the socket.
    driver: AbortHandle,
}

/// Identifies a connection and its server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionInfo {
    pub(crate) id: ConnectionId,
    /// The HTTP address of the member.
    pub(crate) server: SocketAddr,
}

/// A later connection has a greater ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnectionId(u64);

/// The bidirectional stream on which the server sends its requests.
pub(super) struct PushStream {
    context: Arc<ClientContext>,
    outgoing: Arc<Mutex<SendStream<Bytes>>>,
    /// A server may send the response headers only with its first push.
    response: ResponseFuture,
    incoming: Option<MessageReader>,
}

/// Why a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallError {
    /// The client has no usable connection, and has sent nothing.
    NotConnected,
    Timeout,
    /// The call ended without a valid message.
    Broken,
    /// A response of the class `ErrorResponse`. The Java client retries these.
    ErrorResponse {
        code: i64,
    },
    /// A failure in a response of the expected class. The Java client passes these to its caller.
    Rejected {
        code: i64,
    },
}

impl Connection {
    /// Connects, checks the server and sends the setup. A failure is recorded as an incident.
    pub(super) async fn open(
        context: &Arc<ClientContext>,
        identity: &ClientIdentity,
        purpose: ConnectionPurpose,
        server: SocketAddr,
    ) -> Option<(Connection, PushStream)> {
        let permit = context.reserve_socket().await;
        let opening = async {
            let checking = async {
                let connection = Connection::handshake(context, identity, server, permit).await?;
                let check = connection.check_server(identity).await?;
                anyhow::Ok((connection, check))
            };
            let (connection, check) = timeout(context.patience.timeout(), checking).await??;
            let pushes = connection.set_up(identity, purpose, &check).await?;
            anyhow::Ok((connection, pushes))
        };
        // Boxed, so that an idle client does not keep the memory of this large future.
        let opened = Box::pin(opening).await.inspect_err(|error| {
            context.record(match error.is::<Elapsed>() {
                true => Incident::ConnectTimeout,
                false => Incident::ConnectFailure,
            });
        });
        opened.ok()
    }

    /// Sends one request. As in the Java client, the server learns neither of the timeout nor that it has passed.
    pub(super) async fn call(&self, request: Bytes, limit: Duration) -> Result<ServerMessage, CallError> {
        let response = self.send(request).map_err(|_| CallError::Broken)?;
        let mut receiving = Box::pin(receive_response(Arc::clone(&self.context), response));
        let Ok(received) = timeout(limit, &mut receiving).await else {
            // Dropping the call would reset its stream. The task ends with the response or with the connection.
            tokio::spawn(receiving);
            return Err(CallError::Timeout);
        };
        check_status(received.ok_or(CallError::Broken)?, &self.context)
    }

    /// Closes the socket, even while calls still hold the connection.
    pub(super) fn close(&self) {
        self.driver.abort();
    }

    async fn handshake(
        context: &Arc<ClientContext>,
        identity: &ClientIdentity,
        server: SocketAddr,
        permit: OwnedSemaphorePermit,
    ) -> Result<Connection> {
        let address = grpc_address(server);
        let socket = context.connect(identity.ip, address).await?;
        let mut builder = h2::client::Builder::new();
        builder.initial_window_size(WINDOW_BYTES);
        builder.initial_connection_window_size(WINDOW_BYTES);
        builder.enable_push(false);
        let (sender, transport) = builder.handshake(socket).await?;
        let authority = address.to_string().parse()?;
        let driver = tokio::spawn(async move {
            // An error of the transport also ends its streams, where the client notices it.
            let _ = transport.await;
            drop(permit);
        });
        let id = ConnectionId::next();
        Ok(Connection {
            info: ConnectionInfo { id, server },
            context: Arc::clone(context),
            authority,
            sender,
            driver: driver.abort_handle(),
        })
    }

    async fn check_server(&self, identity: &ClientIdentity) -> Result<ServerCheckResponse> {
        let request = encode(
            ServerCheckRequest::KIND,
            &ServerCheckRequest {},
            identity,
            HashMap::new(),
        );
        let response = receive_response(Arc::clone(&self.context), self.send(request)?).await;
        let Some(ServerMessage::Other(payload)) = response else {
            bail!("no response to the server check");
        };
        Ok(decode_response(&payload)?)
    }

    async fn set_up(
        &self,
        identity: &ClientIdentity,
        purpose: ConnectionPurpose,
        check: &ServerCheckResponse,
    ) -> Result<PushStream> {
        let mut setup = ConnectionSetupRequest::new(purpose, "");
        setup.client_version = "Nacos-Java-Client:v3.0.3".to_owned();
        setup.labels.insert("AppName".to_owned(), identity.application.clone());
        setup.labels.insert("tls.enable".to_owned(), "false".to_owned());
        let (response, mut outgoing) = self.open_stream(STREAM_PATH)?;
        let message = encode(ConnectionSetupRequest::KIND, &setup, identity, HashMap::new());
        outgoing.send_data(message, false)?;
        let mut pushes = PushStream {
            context: Arc::clone(&self.context),
            outgoing: Arc::new(Mutex::new(outgoing)),
            response,
            incoming: None,
        };
        if check.support_ability_negotiation {
            let first = timeout(ABILITIES_TIMEOUT, pushes.next()).await?;
            let first = first.context("the stream ended during the setup")?;
            let is_confirmed = matches!(first, ServerMessage::Other(push) if push.kind() == "SetupAckRequest");
            ensure!(is_confirmed, "the server did not confirm the setup");
        } else {
            sleep(SETUP_PAUSE).await;
        }
        Ok(pushes)
    }

    fn send(&self, request: Bytes) -> Result<ResponseFuture> {
        let (response, mut outgoing) = self.open_stream(UNARY_PATH)?;
        outgoing.send_data(request, true)?;
        Ok(response)
    }

    fn open_stream(&self, path: &'static str) -> Result<(ResponseFuture, SendStream<Bytes>)> {
        let uri = Uri::builder()
            .scheme(Scheme::HTTP)
            .authority(self.authority.clone())
            .path_and_query(PathAndQuery::from_static(path))
            .build()?;
        let request = Request::post(uri)
            .header(CONTENT_TYPE, HeaderValue::from_static("application/grpc"))
            .header(TE, HeaderValue::from_static("trailers"))
            .header(USER_AGENT, HeaderValue::from_static("grpc-java-netty/1.64.2"))
            .header(ACCEPT_ENCODING, HeaderValue::from_static("gzip"))
            .body(())?;
        // A fresh handle is always ready. Streams above the server's limit wait inside the connection.
        Ok(self.sender.clone().send_request(request, false)?)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.close();
    }
}

impl ConnectionId {
    /// An ID above those of all connections so far.
    pub(crate) fn next() -> ConnectionId {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        ConnectionId(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

impl PushStream {
    /// `None` when the stream has ended.
    pub(super) async fn next(&mut self) -> Option<ServerMessage> {
        if self.incoming.is_none() {
            let response = (&mut self.response).await.ok()?;
            self.incoming = Some(MessageReader::new(response.into_body()));
        }
        decode(&self.context, &self.incoming.as_mut()?.next().await?)
    }

    pub(super) fn acknowledge(&mut self, kind: &str, request_id: &str) {
        if let Some(acknowledgment) = acknowledge(kind, request_id) {
            let outgoing = Arc::clone(&self.outgoing);
            // Ends after the delay.
            tokio::spawn(async move {
                sleep(Duration::from_millis(fastrand::u64(ACKNOWLEDGMENT_DELAY_MS))).await;
                // If the stream has failed, `next` reports it.
                let _ = outgoing.lock().send_data(frame(&acknowledgment), false);
            });
        }
    }
}

/// Encodes a message of the class `kind` for the wire.
pub(super) fn encode(
    kind: &str,
    body: &impl Serialize,
    sender: &ClientIdentity,
    headers: HashMap<String, String>,
) -> Bytes {
    let json = serde_json::to_vec(body).expect("requests have only text keys");
    let mut payload = Payload::new(kind, json, headers);
    if let Some(metadata) = &mut payload.metadata {
        metadata.client_ip = sender.ip.to_string();
    }
    frame(&payload)
}

async fn receive_response(context: Arc<ClientContext>, response: ResponseFuture) -> Option<ServerMessage> {
    let mut reader = MessageReader::new(response.await.ok()?.into_body());
    let message = decode(&context, &reader.next().await?);
    reader.finish().await;
    message
}

fn decode(context: &ClientContext, message: &RawMessage) -> Option<ServerMessage> {
    context.counters.lock().received_bytes += message.wire_bytes();
    let decoded = context.decoder.decode(message);
    let malformed = |error: anyhow::Error| context.fail(error.context("the server sent a malformed message"));
    decoded.map_err(malformed).ok()
}

fn check_status(response: ServerMessage, context: &ClientContext) -> Result<ServerMessage, CallError> {
    // Only a successful response has a list.
    let ServerMessage::Other(payload) = &response else {
        return Ok(response);
    };
    let status: ResultStatus = serde_json::from_slice(payload.body()).map_err(|error| {
        context.fail(anyhow::Error::new(error).context("the server sent a malformed response"));
        CallError::Broken
    })?;
    let code = status.error_code;
    if payload.kind() == "ErrorResponse" {
        return Err(CallError::ErrorResponse { code });
    }
    if status.result_code != ResultStatus::OK {
        return Err(CallError::Rejected { code });
    }
    Ok(response)
}
