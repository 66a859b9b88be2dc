//! Serves the connections of one HTTP port, with HTTP/1.1 or HTTP/2. The guard sees each request before the
//! routes.

use std::pin::pin;
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Request};
use axum::response::IntoResponse;
use futures_util::future::{Either, ready};
use hyper::body::Incoming;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::http_listener::HttpStream;
use super::{AdminState, HttpListener, RequestGuard};

/// Maximum size of the head of a request. Nacos clients put metadata into the query.
const MAX_HEAD_BYTES: usize = 96 << 10;

/// Serves requests until the server stops, then waits up to `timeout` for the connections to close.
pub(crate) async fn serve(
    mut listener: HttpListener,
    routes: Router<AdminState>,
    admin: AdminState,
    guard: RequestGuard,
    timeout: Duration,
) {
    let (router, mut connections) = (routes.with_state(admin.clone()), JoinSet::new());
    let mut stop = pin!(stopped(admin.stopping.clone()));
    loop {
        tokio::select! {
            stream = listener.accept() => {
                connections.spawn(serve_connection(stream, router.clone(), guard.clone(), admin.stopping.clone()));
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

async fn serve_connection(stream: HttpStream, router: Router, guard: RequestGuard, stopping: watch::Receiver<bool>) {
    let (ends, router) = (stream.ends, TowerToHyperService::new(router));
    let service = service_fn(
        move |mut request: Request<Incoming>| match guard.check(request.headers()) {
            Ok(()) => {
                request.extensions_mut().insert(ConnectInfo(ends));
                Either::Left(router.call(request))
            }
            Err(refusal) => Either::Right(ready(Ok(refusal.into_response()))),
        },
    );
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().max_buf_size(MAX_HEAD_BYTES);
    builder.http2().max_header_list_size(MAX_HEAD_BYTES as u32);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let served = tokio::select! {
        biased;
        served = &mut connection => served,
        () = stopped(stopping) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(client = %ends.client, %error, "HTTP connection failed");
    }
}

async fn stopped(mut stopping: watch::Receiver<bool>) {
    // An error means that the server has stopped, too.
    let _ = stopping.wait_for(|stopping| *stopping).await;
}
