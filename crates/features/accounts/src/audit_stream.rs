//! `/v1/audit/stream`: the audit log as JSON lines without an end, for a log collector.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use axum::Extension;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use orana_access::{Caller, StreamPermit};
use orana_core::Revision;
use orana_transport::ApiError;
use orana_transport::http::timeouts::{KEEPALIVE_INTERVAL, STREAM_CHECK_INTERVAL};
use serde::Deserialize;

use crate::Accounts;

/// The parameters of the request.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditStreamQuery {
    /// The `revision` of the last entry that the client has; 0 for all entries. Without it, the stream has only new ones.
    after: Option<Revision>,
}

struct AuditStream {
    accounts: Arc<Accounts>,
    caller: Caller,
    after: Revision,
    _permit: StreamPermit,
}

impl AuditStream {
    /// The next lines. `None` if the server stops, or the permissions of the client have changed.
    async fn next(mut self) -> Option<(Vec<u8>, AuditStream)> {
        let keepalive_at = Instant::now() + KEEPALIVE_INTERVAL;
        while Instant::now() < keepalive_at {
            if !self.caller.is_current() {
                return None;
            }
            self.accounts.kernel.prepare_request(false).await.ok()?;
            if self.accounts.kernel.revision() > self.after {
                let page = self.accounts.audit_after(&self.caller, self.after).await.ok()?;
                self.after = page.through;
                let mut lines = Vec::new();
                for entry in &page.entries {
                    serde_json::to_writer(&mut lines, entry).ok()?;
                    lines.push(b'\n');
                }
                if !lines.is_empty() {
                    return Some((lines, self));
                }
            }
            tokio::select! {
                () = tokio::time::sleep(STREAM_CHECK_INTERVAL) => {}
                () = self.accounts.kernel.stopped() => return None,
            }
        }
        Some((b"\n".to_vec(), self))
    }
}

/// Streams the entries of the audit log, the oldest one first.
#[utoipa::path(
    get,
    path = "/v1/audit/stream",
    operation_id = "follow_audit",
    params(AuditStreamQuery),
    responses((
        status = 200,
        description = "One entry in each line, as in `/v1/audit`. Empty lines keep the connection open.",
        body = String,
        content_type = "application/x-ndjson",
    )),
)]
pub(crate) async fn follow_audit(
    State(accounts): State<Arc<Accounts>>,
    Extension(caller): Extension<Caller>,
    query: Result<Query<AuditStreamQuery>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(query) = query?;
    let permit = accounts.audit_streams.try_acquire(&caller);
    let permit = permit.ok_or_else(|| ApiError::unavailable("too many streams of the audit log are open"))?;
    let entries = AuditStream {
        after: query.after.unwrap_or_else(|| accounts.kernel.revision()),
        accounts: accounts.clone(),
        caller,
        _permit: permit,
    };
    let lines = stream::unfold(entries, |entries| Box::pin(entries.next())).map(Ok::<_, Infallible>);
    let headers = [
        (header::CONTENT_TYPE, "application/x-ndjson"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, Body::from_stream(lines)).into_response())
}
