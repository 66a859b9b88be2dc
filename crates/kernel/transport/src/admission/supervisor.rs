//! Applies the limits to the connections that `orana-rpc` serves: `dubbo://` and gRPC.

use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::http::{HeaderMap, Request};
use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use orana_access::{AccessControl, ProtocolKind};
use orana_core::BoxFuture;
use orana_rpc::dubbo::ConnectionServer;
use orana_rpc::supervision::{BufferClaim, CallPermit, ConnectionSupervisor, MessageDirection};
use orana_rpc::triple::{DirectCall, DirectLimits, serve_direct};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::listener::stopped;
use super::{AdmittedClient, ByteClaim, ClientListener, OpenedConnection, RequestPermit};

/// Serves a request over HTTP/2 that is no gRPC call.
pub(crate) type PlainRequestHandler =
    Box<dyn Fn(Request<RecvStream>, SendResponse<Bytes>) -> BoxFuture<'static, ()> + Send + Sync>;

/// Watches one connection.
pub struct RpcSupervisor {
    client: Arc<AdmittedClient>,
    /// Whether the client has a role without doing anything for it.
    has_role: bool,
    plain: Option<PlainRequestHandler>,
}

/// Serves the gRPC calls of one connection. Each one comes with its place in the limits.
pub type GrpcHandler = Box<dyn FnMut(DirectCall, Arc<RequestPermit>) -> BoxFuture<'static, ()> + Send>;

/// What a protocol adapter serves over gRPC, on any port.
pub struct GrpcServer {
    /// Those of each connection.
    pub limits: DirectLimits,
    /// Called for each new connection.
    pub connect: Box<dyn Fn(&OpenedConnection) -> GrpcHandler + Send + Sync>,
    /// Becomes true when the clients must start no more calls.
    pub closing: watch::Receiver<bool>,
}

impl RpcSupervisor {
    /// Serves a gRPC client. Without `plain`, other requests are rejected.
    pub fn serve_grpc(
        server: &GrpcServer,
        connection: OpenedConnection,
        plain: Option<PlainRequestHandler>,
    ) -> BoxFuture<'static, ()> {
        let mut handler = (server.connect)(&connection);
        let serve = move |call: DirectCall| match call.permit().clone().downcast() {
            Ok(permit) => handler(call, permit),
            Err(_) => unreachable!("`admit_call` returns a `RequestPermit`"),
        };
        let OpenedConnection { stream, client, .. } = connection;
        let peer = client.route().client;
        let supervisor = Arc::new(RpcSupervisor {
            client,
            has_role: false,
            plain,
        });
        let closing = Box::pin(stopped(server.closing.clone()));
        serve_direct(stream, peer, server.limits, supervisor, closing, serve)
    }

    /// Serves the `dubbo://` clients of a port until the server stops. Returns the tasks of the open connections.
    #[inline(never)]
    pub fn serve_dubbo_port(
        listener: ClientListener,
        server: ConnectionServer,
        access: Arc<AccessControl>,
        stopping: watch::Receiver<bool>,
    ) -> BoxFuture<'static, JoinSet<()>> {
        Box::pin(async move {
            let serve = move |OpenedConnection { stream, client, .. }| {
                let route = client.route();
                let supervisor = RpcSupervisor {
                    client,
                    has_role: access.anonymous(route.origin(ProtocolKind::Dubbo)).role().is_some(),
                    plain: None,
                };
                server.serve_dubbo(stream, route.client, Arc::new(supervisor))
            };
            listener.accept_until(stopping, serve).await
        })
    }
}

impl ConnectionSupervisor for RpcSupervisor {
    fn admit_call(self: Arc<Self>, headers: Option<&HeaderMap>) -> Result<CallPermit, String> {
        let route = headers.map_or_else(|| self.client.route(), |headers| self.client.route_of(headers));
        match self.client.admit_request(route) {
            Ok(permit) => Ok(Arc::new(permit)),
            Err(limit) => Err(limit.to_string()),
        }
    }

    fn claim(&self, direction: MessageDirection) -> Box<dyn BufferClaim> {
        Box::new(self.client.claim(direction == MessageDirection::Outgoing))
    }

    fn note_input(&self) {
        // An application may have nothing to send but the answers to heartbeats.
        if self.has_role {
            self.client.note_login();
        }
    }

    fn serve_plain(&self, request: Request<RecvStream>, respond: SendResponse<Bytes>) -> BoxFuture<'static, ()> {
        match &self.plain {
            Some(serve) => serve(request, respond),
            None => {
                reject_plain(respond);
                Box::pin(std::future::ready(()))
            }
        }
    }

    fn poll_closed(&self, context: &mut Context<'_>) -> Poll<()> {
        self.client.poll_closed(context)
    }
}

fn reject_plain(mut respond: SendResponse<Bytes>) {
    let mut head = axum::http::Response::new(());
    *head.status_mut() = axum::http::StatusCode::UNSUPPORTED_MEDIA_TYPE;
    // Without a body, because a client that reads none would keep it in memory. Fails only if the client has gone.
    let _ = respond.send_response(head, true);
}

impl BufferClaim for ByteClaim {
    fn set(&mut self, bytes: usize) {
        ByteClaim::set(self, bytes);
    }

    fn set_shared(&mut self, message: &[u8]) {
        ByteClaim::set_shared(self, message);
    }
}

impl fmt::Debug for RpcSupervisor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.client.fmt(f)
    }
}
