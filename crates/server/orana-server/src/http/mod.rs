//! The HTTP ports: listener, guard and login. The front-ends bring their routes.

mod access;
mod listener;
mod request_body;
mod request_guard;
mod server;

use std::sync::{Arc, OnceLock};

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use orana_member::StartProgress;
use tokio::sync::watch;

use crate::app::RunningServer;

pub(crate) use access::current_caller;
pub(crate) use listener::{HttpConnection, HttpListener};
pub(crate) use orana_operations::{ApiError, shorten};
pub(crate) use request_body::{read_body, read_limited_body};
pub(crate) use request_guard::RequestGuard;
pub(crate) use server::serve;

/// State shared by all handlers.
pub(crate) type HttpState = Arc<ServerLifecycle>;

/// The server from its start to its end.
pub(crate) struct ServerLifecycle {
    /// Empty until the data are loaded.
    pub(crate) running: OnceLock<RunningServer>,
    pub(crate) starting: watch::Receiver<StartProgress>,
    pub(crate) stopping: watch::Receiver<bool>,
}

impl ServerLifecycle {
    /// The server while it runs, otherwise the reason why it does not.
    pub(crate) fn running_server(&self) -> Result<RunningServer, String> {
        if *self.stopping.borrow() {
            return Err("stopping".to_owned());
        }
        let running = self.running.get().cloned();
        running.ok_or_else(|| format!("starting: {}", *self.starting.borrow()))
    }
}

/// Handlers with this argument are called only while the server runs. During the start, clients get status
/// 503 with the progress.
impl FromRequestParts<HttpState> for RunningServer {
    type Rejection = Response;

    async fn from_request_parts(_parts: &mut Parts, state: &HttpState) -> Result<RunningServer, Response> {
        state.running_server().map_err(unavailable)
    }
}

/// Status 503 with the reason.
pub(crate) fn unavailable(reason: impl std::fmt::Display) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response()
}
