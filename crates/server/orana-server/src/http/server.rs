//! Serves the connections of one HTTP port, with HTTP/1.1 or HTTP/2. The guard sees each request before the
//! routes. A connection begins with [`simple_requests`] and continues with hyper if it needs more.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::{ConnectInfo, Request};
use axum::response::{IntoResponse, Response};
use axum::{BoxError, Router};
use futures_util::future::Either;
use hyper::body::Incoming;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use orana_access::{ClientOrigin, Frontend};
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::access::{self, HttpClientAccess};
use super::listener::HttpStream;
use super::simple_requests::{self, SimpleRequestsOutcome};
use super::{ApiError, HttpConnection, HttpListener, HttpState, RequestGuard};
use crate::frontend::nacos;

/// Maximum size of the head of a request. Nacos clients put metadata into the query.
const MAX_HEAD_BYTES: usize = 96 << 10;

/// Serves requests until the server stops, then waits up to `timeout` for the connections to close.
pub(crate) async fn serve(
    mut listener: HttpListener,
    routes: Router<HttpState>,
    serves_nacos: bool,
    admin: HttpState,
    guard: RequestGuard,
    timeout: Duration,
) {
    let (router, mut connections) = (routes.with_state(admin.clone()), JoinSet::new());
    let mut stop = pin!(stopped(admin.stopping.clone()));
    loop {
        tokio::select! {
            stream = listener.accept() => {
                let client = ConnectionHandler::new(&stream, &router, serves_nacos, &admin, &guard);
                connections.spawn(serve_connection(stream, client));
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

/// Answers the requests of one connection.
struct ConnectionHandler {
    ends: HttpConnection,
    access: HttpClientAccess,
    router: TowerToHyperService<Router>,
    serves_nacos: bool,
    admin: HttpState,
    guard: RequestGuard,
}

impl ConnectionHandler {
    fn new(
        stream: &HttpStream,
        router: &Router,
        serves_nacos: bool,
        admin: &HttpState,
        guard: &RequestGuard,
    ) -> ConnectionHandler {
        let origin = ClientOrigin {
            frontend: Frontend::Http,
            address: stream.ends.client.ip(),
            is_loopback_port: guard.is_loopback(),
            is_encrypted: stream.is_encrypted(),
        };
        ConnectionHandler {
            ends: stream.ends,
            access: HttpClientAccess::new(origin),
            router: TowerToHyperService::new(router.clone()),
            serves_nacos,
            admin: admin.clone(),
            guard: guard.clone(),
        }
    }

    /// Starts to answer. A frequent request is handled on the stack, and its future is small: the memory of a
    /// waiting connection is seldom in the processor's cache.
    fn answer(&self, request: Request) -> impl Future<Output = Response> {
        if let Some(route) = self.frequent_route(&request)
            && request.body().is_end_stream()
            && self.guard.check_request(&request).is_ok()
            && let Some(server) = self.admin.running.get()
            && let Some(caller) = self.access.admit_anonymous(&server.access, &request)
        {
            let answer = || route.answer_without_body(request, self.ends.client.ip(), &self.admin);
            return Either::Left(caller.clone().enter(answer));
        }
        Either::Right(Box::pin(self.admit_and_answer(request)))
    }

    fn frequent_route(&self, request: &Request) -> Option<nacos::FrequentRoute> {
        nacos::FrequentRoute::of(request.method(), request.uri().path()).filter(|_| self.serves_nacos)
    }

    async fn admit_and_answer(&self, mut request: Request) -> Response {
        if let Err(refusal) = self.guard.check_request(&request) {
            return refusal.into_response();
        }
        // Without the accounts, no request can be checked.
        let Some(server) = self.admin.running.get() else {
            let (reason, path) = (
                format!("starting: {}", *self.admin.starting.borrow()),
                request.uri().path(),
            );
            return match access::frontend_of(path) {
                _ if path == "/health/live" => crate::frontend::api::live().await.into_response(),
                Frontend::Nacos => nacos::server_down(&reason).into_response(),
                _ if path.starts_with("/v1/instances") => ApiError::unavailable(reason).into_response(),
                _ => super::unavailable(reason),
            };
        };
        let caller = match self
            .access
            .admit(&server.access, request.method(), request.uri(), request.headers())
            .await
        {
            Ok(caller) => caller,
            Err(denial) => return access::refusal(denial, request.uri()),
        };
        if let Some(route) = self.frequent_route(&request) {
            let answer = pin!(route.answer(request, self.ends.client.ip(), &self.admin));
            return caller.scope(answer).await;
        }
        request.extensions_mut().insert(ConnectInfo(self.ends));
        // On the heap, because frequent requests with credentials do not need its state.
        let Ok(response) = Box::pin(caller.scope(self.router.call(request))).await;
        response
    }
}

async fn serve_connection(mut stream: HttpStream, client: ConnectionHandler) {
    let (ends, stopping) = (stream.ends, client.admin.stopping.clone());
    let mut stop = pin!(stopped(stopping.clone()));
    let mut is_registered = false;
    let mut stop = pin!(poll_fn(|context| {
        // After its first poll, `stop` wakes this task. Each further poll would take a lock that connections
        // share.
        match std::mem::replace(&mut is_registered, true) && stopping.has_changed().is_ok_and(|changed| !changed) {
            true => Poll::Pending,
            false => stop.as_mut().poll(context),
        }
    }));
    let simple = simple_requests::serve(&mut stream, |request| client.answer(request), stop.as_mut()).await;
    let served = match simple {
        // On the heap, because connections with simple requests do not need its state.
        Ok(SimpleRequestsOutcome::OtherRequest) => Box::pin(serve_with_hyper(stream, client, stop)).await,
        Ok(SimpleRequestsOutcome::Closed) => stream.shutdown().await.map_err(BoxError::from),
        Err(error) => Err(error.into()),
    };
    if let Err(error) = served {
        tracing::debug!(client = %ends.client, %error, "HTTP connection failed");
    }
}

async fn serve_with_hyper(
    stream: HttpStream,
    client: ConnectionHandler,
    stop: Pin<&mut impl Future<Output = ()>>,
) -> Result<(), BoxError> {
    let client = Arc::new(client);
    let service = service_fn(move |request: Request<Incoming>| {
        let client = client.clone();
        async move { Ok::<_, Infallible>(client.answer(request.map(Body::new)).await) }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().max_buf_size(MAX_HEAD_BYTES);
    builder.http2().max_header_list_size(MAX_HEAD_BYTES as u32);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        biased;
        served = &mut connection => served,
        () = stop => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    }
}

async fn stopped(mut stopping: watch::Receiver<bool>) {
    // An error means that the server has stopped, too.
    let _ = stopping.wait_for(|stopping| *stopping).await;
}
