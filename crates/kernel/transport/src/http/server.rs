//! Serves the connections of one HTTP port, with HTTP/1.1 or HTTP/2. `handler.rs` answers their requests.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use orana_core::BoxFuture;

use super::handler::ConnectionHandler;
use super::stream::HttpStream;
use super::{HttpSite, beside_grpc};
use crate::admission::{ClientListener, OpenedConnection, PlainRequestHandler, RpcSupervisor, stopped};

/// Maximum size of the head of a request. Nacos clients put metadata into the query.
const MAX_HEAD_BYTES: usize = 96 << 10;
/// Bytes of bodies that a connection over HTTP/2 can send before any handler reads them.
const WINDOW_BYTES: u32 = 256 << 10;

/// Serves requests until the server stops, then waits up to `timeout` for the connections to close.
#[inline(never)]
pub fn serve(listener: ClientListener, site: Arc<HttpSite>, timeout: Duration) -> BoxFuture<'static, ()> {
    let stopping = site.stopping.clone();
    let serve = move |connection| serve_connection(connection, site.clone());
    Box::pin(listener.serve_until(stopping, timeout, serve))
}

async fn serve_connection(connection: OpenedConnection, site: Arc<HttpSite>) {
    let handler = Arc::new(ConnectionHandler::new(&connection, site.clone()));
    let client = connection.client.clone();
    if let Some(grpc) = site.grpc.get()
        && connection.is_http2
        && client.rejection().is_none()
    {
        let plain: PlainRequestHandler =
            Box::new(move |request, respond| Box::pin(beside_grpc::serve(handler.clone(), request, respond)));
        return RpcSupervisor::serve_grpc(grpc, connection, Some(plain)).await;
    }
    let stream = HttpStream::new(connection.stream, client.claim_received(), handler.progress.clone());
    let service = service_fn(move |request: Request<Incoming>| {
        let handler = handler.clone();
        handler.progress.report();
        async move { Ok::<_, Infallible>(handler.respond(request.map(Body::new)).await) }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().max_buf_size(MAX_HEAD_BYTES);
    builder
        .http2()
        .max_header_list_size(MAX_HEAD_BYTES as u32)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let served = tokio::select! {
        biased;
        () = client.closed() => return,
        served = &mut connection => served,
        () = stopped(site.stopping.clone()) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(client = %client.route().client, %error, "HTTP connection failed");
    }
}
