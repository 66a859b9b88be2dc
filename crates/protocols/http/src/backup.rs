//! `/v1/backup`: streams a copy of the state, as a file for `orana backup restore`. It contains the data of all
//! nodes, whatever their access control lists say, and the secrets of all sessions. So only
//! administrators get it.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::stream::poll_fn;
use orana_access::Caller;
use orana_core::audit::AuditEvent;
use orana_member::{Backup, MemberHandle, block_in_place};
use orana_transport::ApiError;
use orana_transport::routing::BinaryBody;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// Parts of about 256 KiB that wait for a slow client.
const MAX_WAITING_PARTS: usize = 4;
/// Time after which a client that reads nothing is disconnected. Until then, the copy needs memory for each
/// part of the state that changes.
const MAX_IDLE_TIME: Duration = Duration::from_secs(30);

/// The state of the route.
#[derive(Clone)]
pub(crate) struct BackupSource {
    member: MemberHandle,
    /// A member sends one backup at a time.
    permit: Arc<Semaphore>,
}

impl BackupSource {
    pub(crate) fn new(member: MemberHandle) -> BackupSource {
        BackupSource {
            member,
            permit: Arc::new(Semaphore::new(1)),
        }
    }
}

/// Sends a backup of all data.
#[utoipa::path(get, path = "/v1/backup", responses((status = 200, description = "A file for `orana backup restore`.", body = BinaryBody, content_type = "application/octet-stream")))]
pub(crate) async fn get_backup(
    State(source): State<BackupSource>,
    Extension(caller): Extension<Caller>,
) -> Result<Response, ApiError> {
    let rejection = "this server is sending another backup; try again when it is complete";
    let permit = source
        .permit
        .try_acquire_owned()
        .map_err(|_| ApiError::unavailable(rejection))?;
    let backup = source.member.back_up().await;
    caller.audit(AuditEvent::BackupStarted {
        revision: backup.header().zxid,
    });
    Ok(stream(backup, permit))
}

/// Encodes the parts as fast as the client reads them. `permit` is released at the end.
fn stream(backup: Backup, permit: OwnedSemaphorePermit) -> Response {
    let (sender, mut parts) = mpsc::channel::<Vec<u8>>(MAX_WAITING_PARTS);
    // The task ends with the response body, which holds the receiver.
    tokio::spawn(async move {
        let mut encoder = block_in_place(|| backup.encode());
        while let Some(part) = block_in_place(|| encoder.next()) {
            match tokio::time::timeout(MAX_IDLE_TIME, sender.send(part)).await {
                Ok(Ok(())) => {}
                // The client has closed the connection.
                Ok(Err(_)) => break,
                Err(_) => {
                    tracing::warn!("a client does not read its backup and is disconnected");
                    break;
                }
            }
        }
        drop(permit);
    });
    let stream = poll_fn(move |context| parts.poll_recv(context).map(|part| part.map(Ok::<_, Infallible>)));
    let content_type = [(header::CONTENT_TYPE, "application/octet-stream")];
    (content_type, Body::from_stream(stream)).into_response()
}
