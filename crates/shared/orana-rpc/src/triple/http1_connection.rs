//! One HTTP/1.1 connection of a server, for calls with JSON.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt, Either, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use orana_core::MessageStream;
use orana_tls::AcceptedStream;
use tokio::time::timeout;

use super::plain_http::{self, JsonBody};
use super::server_connection::{ArrivingRequest, HttpConnectionControl};
use super::write_timeout::WriteTimeoutStream;
use crate::dubbo::next_connection_id;
use crate::dubbo::server::ServerState;

/// Time for the head of a request, and maximum time between two requests.
const HEAD_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum size of the head of a request in bytes.
const MAX_HEAD_BYTES: usize = 32 << 10;

/// Serves a connection until the caller or the server closes it.
pub(crate) async fn serve_http1(shared: Arc<ServerState>, socket: AcceptedStream, peer: SocketAddr) {
    // hyper has no timeout for writes, so a caller that stops reading would keep its call for ever.
    let socket = WriteTimeoutStream::new(socket, shared.options.idle_timeout);
    let control = Arc::new(HttpConnectionControl::default());
    let id = next_connection_id();
    shared.add_connection(id, &control);
    let service = service_fn(|request| {
        let shared = Arc::clone(&shared);
        async move {
            let mut response = serve_request(&shared, peer, request).await;
            if shared.sends_callers_away() {
                response
                    .headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
            }
            Ok::<_, Infallible>(response.map(|body| match body {
                JsonBody::Complete(json) => Either::Left(Full::new(json)),
                JsonBody::Events(events) => Either::Right(StreamBody::new(events.map(|event| event.map(Frame::data)))),
            }))
        }
    });
    let mut builder = hyper::server::conn::http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_buf_size(MAX_HEAD_BYTES);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(socket), service));
    let ended = loop {
        tokio::select! {
            ended = &mut connection => break ended,
            () = control.closing.notified() => connection.as_mut().graceful_shutdown(),
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%peer, %error, "HTTP/1.1 connection closed");
    }
    shared.remove_connection(id);
}

async fn serve_request(shared: &Arc<ServerState>, peer: SocketAddr, request: Request<Incoming>) -> Response<JsonBody> {
    let arriving = ArrivingRequest::new(shared);
    let (parts, body) = request.into_parts();
    let limit = shared.options.max_payload;
    let body = match timeout(shared.options.idle_timeout, Limited::new(body, limit).collect()).await {
        Ok(Ok(body)) => body.to_bytes(),
        Ok(Err(error)) => {
            let message = format!("cannot read the request: {error}; the limit is {limit} bytes");
            return plain_http::failure(StatusCode::PAYLOAD_TOO_LARGE, &message);
        }
        Err(_) => return plain_http::failure(StatusCode::REQUEST_TIMEOUT, "the request is incomplete"),
    };
    let active = arriving.into_active();
    plain_http::respond(shared, peer, &parts, body)
        .await
        .map(|body| match body {
            // A stopping server waits for the call until its stream has ended.
            JsonBody::Events(events) => JsonBody::Events(MessageStream::new(events.inspect(move |_| _ = &active))),
            complete => complete,
        })
}
