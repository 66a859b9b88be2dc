//! One HTTP/2 connection of a client, with the two gRPC methods of Nacos. Its calls run in its own task.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use orana_access::{ClientOrigin, LastToken, ProtocolKind};
use orana_core::{BoxFuture, GrpcStatus, MessageStream, RpcError};
use orana_member::panic_policy::Mutex;
use orana_rpc::triple::{DirectCall, in_own_task};
use orana_transport::admission::{AdmittedClient, GrpcHandler, OpenedConnection, RequestPermit};
use orana_wire::nacos::{Payload, RequestClass, RequestWork};

use super::client_connection::ClientConnection;
use super::client_stream::ClientStream;
use super::response::AcceptedEncoding;
use super::{NacosGrpcAdapter, request};

/// Answers a request of the client.
const REQUEST_PATH: &str = "/Request/request";
/// Carries the requests of the server.
const STREAM_PATH: &str = "/BiRequestStream/requestBiStream";
/// A longer request, such as one that listens to hundreds of configs, can take milliseconds.
const MAX_CHEAP_BYTES: usize = 16 << 10;

/// What the calls of one connection share.
pub(super) struct ClientChannel {
    pub(super) adapter: Arc<NacosGrpcAdapter>,
    pub(super) peer: SocketAddr,
    /// `None` only in tests, which have no port.
    pub(super) admitted: Option<Arc<AdmittedClient>>,
    /// The common name in the client's verified certificate.
    pub(super) certificate_name: Option<Arc<str>>,
    pub(super) last_token: LastToken,
    /// Set from the setup of the client's stream until its end.
    pub(super) connection: Mutex<Option<Arc<ClientConnection>>>,
}

impl ClientChannel {
    pub(super) fn new(adapter: Arc<NacosGrpcAdapter>, peer: SocketAddr) -> ClientChannel {
        ClientChannel {
            adapter,
            peer,
            admitted: None,
            certificate_name: None,
            last_token: LastToken::default(),
            connection: Mutex::default(),
        }
    }

    /// The handler for the calls of a new connection.
    pub(super) fn open(adapter: Arc<NacosGrpcAdapter>, opened: &OpenedConnection) -> GrpcHandler {
        let channel = Arc::new(ClientChannel {
            admitted: Some(opened.client.clone()),
            certificate_name: opened.stream.certificate_name(),
            ..ClientChannel::new(adapter, opened.client.route().client)
        });
        Box::new(move |call, permit| channel.clone().serve(call, &permit))
    }

    fn serve(self: Arc<Self>, call: DirectCall, permit: &RequestPermit) -> BoxFuture<'static, ()> {
        let origin = permit.route.origin(ProtocolKind::Nacos);
        let encoding = if call.accepts_gzip() {
            AcceptedEncoding::Gzip
        } else {
            AcceptedEncoding::Identity
        };
        match call.path() {
            REQUEST_PATH => call.serve_unary(move |message| self.respond(origin, encoding, message)),
            STREAM_PATH => {
                self.admit_stream(origin, permit);
                let proxy = permit.route.proxy;
                call.serve_stream(|messages| MessageStream::new(ClientStream::new(self, proxy, encoding, messages)))
            }
            _ => {
                let message = format!("this port serves only `{REQUEST_PATH}` and `{STREAM_PATH}` of Nacos");
                call.reject(&RpcError::from_status(GrpcStatus::UNIMPLEMENTED, message));
                Box::pin(std::future::ready(()))
            }
        }
    }

    /// A client sends its token only with a request, and an idle one sends none. Its stream has its own checks for
    /// signs of life.
    fn admit_stream(&self, origin: ClientOrigin, permit: &RequestPermit) {
        if self.adapter.access.anonymous(origin).role().is_some() {
            permit.client.note_login();
        } else {
            permit.waive_login_deadline();
        }
    }

    async fn respond(
        self: Arc<Self>,
        origin: ClientOrigin,
        encoding: AcceptedEncoding,
        message: Bytes,
    ) -> Result<Bytes, RpcError> {
        let payload = Payload::read(&message)
            .inspect_err(|_| self.adapter.traffic.record_request(true))
            .map_err(|error| RpcError::from_status(GrpcStatus::INVALID_ARGUMENT, error))?;
        let is_slow = is_slow_read(payload.kind(), message.len());
        let framed = async move {
            let response = request::respond(&self, origin, &payload).await;
            self.adapter.traffic.record_request(response.is_error());
            response.frame(encoding)
        };
        if !is_slow {
            return Ok(framed.await);
        }
        let failed = || RpcError::from_status(GrpcStatus::UNAVAILABLE, "the server has aborted the request");
        in_own_task(framed).await.ok_or_else(failed)
    }
}

/// Whether a request would delay the others of its connection. A write never leaves the connection's task, because a
/// later write could then overtake it.
fn is_slow_read(kind: &str, bytes: usize) -> bool {
    RequestClass::named(kind).is_some_and(|class| match class.work {
        RequestWork::Lookup => bytes > MAX_CHEAP_BYTES,
        RequestWork::Search => true,
        RequestWork::Write => false,
    })
}
