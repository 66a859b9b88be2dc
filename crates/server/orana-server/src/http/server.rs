//! Serves the connections of one HTTP port, with HTTP/1.1 or HTTP/2. Each request passes the guard, then the
//! login, and then the routes.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use orana_access::{ClientOrigin, Frontend};
use orana_member::panic_policy::isolate_future;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tower::ServiceExt;

use super::access;
use super::listener::HttpStream;
use super::{ApiError, HttpConnection, HttpListener, HttpSite};

/// Maximum size of the head of a request. Nacos clients put metadata into the query.
const MAX_HEAD_BYTES: usize = 96 << 10;

/// Answers the requests of one connection.
struct ConnectionHandler {
    ends: HttpConnection,
    origin: ClientOrigin,
    site: Arc<HttpSite>,
    certificate_name: Option<Arc<str>>,
}

/// Serves requests until the server stops, then waits up to `timeout` for the connections to close.
pub(crate) async fn serve(mut listener: HttpListener, site: Arc<HttpSite>, timeout: Duration) {
    let mut connections = JoinSet::new();
    let mut stop = pin!(stopped(site.stopping.clone()));
    loop {
        tokio::select! {
            stream = listener.accept() => {
                let handler = ConnectionHandler::new(&stream, site.clone());
                connections.spawn(serve_connection(stream, Arc::new(handler)));
            }
            Some(_) = connections.join_next() => {}
            () = &mut stop => break,
        }
    }
    drop(listener);
    // A client may send a part of a request and then nothing.
    let closed = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(timeout, closed).await.is_err() {
        tracing::warn!("some HTTP connections did not close in time; they are aborted");
    }
}

async fn serve_connection(stream: HttpStream, handler: Arc<ConnectionHandler>) {
    let client = stream.ends.client;
    let stop = stopped(handler.site.stopping.clone());
    let service = service_fn(move |request: Request<Incoming>| {
        let handler = handler.clone();
        async move { Ok::<_, Infallible>(handler.answer(request.map(Body::new)).await) }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().max_buf_size(MAX_HEAD_BYTES);
    builder.http2().max_header_list_size(MAX_HEAD_BYTES as u32);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let served = tokio::select! {
        biased;
        served = &mut connection => served,
        () = stop => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%client, %error, "HTTP connection failed");
    }
}

/// Passes a request to its handler. If the handler of a reading request panics, the answer has status 500.
async fn route(router: &Router, request: Request, only_reads: bool) -> Response {
    let uri = request.uri().clone();
    let handler = router.clone().oneshot(request);
    let outcome = if only_reads {
        isolate_future(uri.path(), handler).await
    } else {
        Ok(handler.await)
    };
    match outcome {
        Ok(Ok(response)) => response,
        Err(panicked) => ApiError::internal(panicked).into_response(),
    }
}

async fn stopped(mut stopping: watch::Receiver<bool>) {
    // An error means that the server has stopped, too.
    let _ = stopping.wait_for(|stopping| *stopping).await;
}

impl ConnectionHandler {
    fn new(stream: &HttpStream, site: Arc<HttpSite>) -> ConnectionHandler {
        ConnectionHandler {
            ends: stream.ends,
            origin: ClientOrigin {
                frontend: Frontend::Http,
                address: stream.ends.client.ip(),
                is_loopback_port: site.guard.is_loopback(),
                is_encrypted: stream.is_encrypted(),
            },
            site,
            certificate_name: stream.certificate_name(),
        }
    }

    async fn answer(&self, mut request: Request) -> Response {
        if let Err(refusal) = self.site.guard.check_request(&request) {
            return refusal.into_response();
        }
        let method = request.method();
        let uri = request.uri();
        let Some(protocol) = self.site.protocol_of(uri.path()) else {
            return StatusCode::NOT_FOUND.into_response();
        };
        // Without the accounts, no request can be checked.
        let routes = match self.site.running() {
            Ok(routes) => routes,
            Err(reason) => return (protocol.answer_when_down)(uri.path(), &reason),
        };
        let origin = ClientOrigin {
            frontend: protocol.frontend,
            ..self.origin
        };
        let required = (protocol.access)(method, uri.path());
        let certificate = self.certificate_name.as_deref();
        let caller = match access::admit(
            &routes.access,
            origin,
            certificate,
            required,
            method,
            uri,
            request.headers(),
        )
        .await
        {
            Ok(caller) => caller,
            Err(denial) => return (protocol.refuse)(denial, uri),
        };
        let only_reads = (protocol.only_reads)(method, uri.path());
        request.extensions_mut().insert(ConnectInfo(self.ends));
        request.extensions_mut().insert(caller);
        route(&routes.router, request, only_reads).await
    }
}

#[cfg(test)]
mod tests {
    use axum::routing::any;
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_panic_becomes_an_answer_only_if_the_request_reads() {
        async fn faulty() {
            panic!("on purpose");
        }
        let router = Router::new().fallback(any(faulty));
        for only_reads in [true, false] {
            let answer = route(&router, Request::new(Body::empty()), only_reads);
            let outcome = std::panic::AssertUnwindSafe(answer).catch_unwind().await;
            let status = outcome.ok().map(|response| response.status());
            assert_eq!(status, only_reads.then_some(StatusCode::INTERNAL_SERVER_ERROR));
        }
    }
}
