//! Serves the connections of one HTTP port, with HTTP/1.1 or HTTP/2. Each request passes the guard, then the
//! login, and then the routes.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use orana_access::{ClientOrigin, Frontend};
use orana_member::panic_policy::isolate_future;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::access;
use super::listener::HttpStream;
use super::{ApiError, HttpConnection, HttpListener, HttpState, RequestGuard};
use crate::frontend::nacos;

/// Maximum size of the head of a request. Nacos clients put metadata into the query.
const MAX_HEAD_BYTES: usize = 96 << 10;

/// Answers the requests of one connection.
struct ConnectionHandler {
    ends: HttpConnection,
    origin: ClientOrigin,
    router: TowerToHyperService<Router>,
    state: HttpState,
    guard: RequestGuard,
}

/// Serves requests until the server stops, then waits up to `timeout` for the connections to close.
pub(crate) async fn serve(
    mut listener: HttpListener,
    routes: Router<HttpState>,
    state: HttpState,
    guard: RequestGuard,
    timeout: Duration,
) {
    let router = routes.with_state(state.clone());
    let mut connections = JoinSet::new();
    let mut stop = pin!(stopped(state.stopping.clone()));
    loop {
        tokio::select! {
            stream = listener.accept() => {
                let handler = ConnectionHandler::new(&stream, &router, &state, &guard);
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
    let stop = stopped(handler.state.stopping.clone());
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
async fn route(router: &TowerToHyperService<Router>, request: Request) -> Response {
    let uri = request.uri().clone();
    let only_reads = access::only_reads(request.method(), uri.path());
    let handler = router.call(request);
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
    fn new(stream: &HttpStream, router: &Router, state: &HttpState, guard: &RequestGuard) -> ConnectionHandler {
        ConnectionHandler {
            ends: stream.ends,
            origin: ClientOrigin {
                frontend: Frontend::Http,
                address: stream.ends.client.ip(),
                is_loopback_port: guard.is_loopback(),
                is_encrypted: stream.is_encrypted(),
            },
            router: TowerToHyperService::new(router.clone()),
            state: state.clone(),
            guard: guard.clone(),
        }
    }

    async fn answer(&self, mut request: Request) -> Response {
        if let Err(refusal) = self.guard.check_request(&request) {
            return refusal.into_response();
        }
        // Without the accounts, no request can be checked.
        let Some(server) = self.state.running.get() else {
            return self.answer_during_start(request.uri().path()).await;
        };
        let admitted = access::admit(
            &server.access,
            self.origin,
            request.method(),
            request.uri(),
            request.headers(),
        );
        let caller = match admitted.await {
            Ok(caller) => caller,
            Err(denial) => return access::refusal(denial, request.uri()),
        };
        request.extensions_mut().insert(ConnectInfo(self.ends));
        caller.scope(route(&self.router, request)).await
    }

    async fn answer_during_start(&self, path: &str) -> Response {
        let reason = format!("starting: {}", *self.state.starting.borrow());
        match access::frontend_of(path) {
            _ if path == "/health/live" => crate::frontend::api::live().await.into_response(),
            Frontend::Nacos => nacos::server_down(&reason).into_response(),
            _ if path.starts_with("/v1/instances") => ApiError::unavailable(reason).into_response(),
            _ => super::unavailable(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use axum::routing::any;
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_panic_becomes_an_answer_only_if_the_request_reads() {
        async fn faulty() {
            panic!("on purpose");
        }
        let router = TowerToHyperService::new(Router::new().fallback(any(faulty)));
        for (method, path, is_answered) in [
            ("GET", "/v1/services", true),
            ("HEAD", "/eureka/apps", true),
            ("POST", "/nacos/v1/cs/configs/listener", true),
            ("POST", "/nacos/v1/cs/configs", false),
            ("DELETE", "/v1/instances/shop", false),
        ] {
            let request = Request::builder().method(method).uri(path).body(Body::empty()).unwrap();
            let outcome = std::panic::AssertUnwindSafe(route(&router, request))
                .catch_unwind()
                .await;
            let status = outcome.ok().map(|response| response.status());
            assert_eq!(
                status,
                is_answered.then_some(StatusCode::INTERNAL_SERVER_ERROR),
                "{method} {path}"
            );
        }
    }
}
