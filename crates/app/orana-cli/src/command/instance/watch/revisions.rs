//! Tells a watch when to read its list again. The `revision` topic is the only stream that covers every namespace
//! and services that do not exist yet.

use std::time::Duration;

use bytes::Bytes;
use http::Method;
use orana_api::client::{ApiClient, ResponseBody};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::args::server_args::{RESPONSE_TIMEOUT, ServerArgs};
use crate::discovery::registry::start_runtime;
use crate::failure::CommandError;

const STREAM_PATH: &str = "/v1/events?topics=revision";

/// The longest wait. Subscribers come and go without a new revision, and only a read detects a silent server.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// The server's announcements of new revisions, at most four per second.
pub(super) struct RevisionStream {
    api: ApiClient,
    /// `None` while disconnected.
    body: Option<ResponseBody>,
    /// Keeps the connection open between waits.
    runtime: Runtime,
}

impl RevisionStream {
    pub(super) fn new(server: &ServerArgs) -> Result<RevisionStream, CommandError> {
        Ok(RevisionStream {
            api: server.api(RESPONSE_TIMEOUT)?,
            body: None,
            runtime: start_runtime()?,
        })
    }

    /// Blocks until the server sends an event, or for [`REFRESH_INTERVAL`]. The caller's next read reports an outage.
    pub(super) fn wait(&mut self) {
        let RevisionStream { api, body, runtime } = self;
        let event = async {
            if body.is_none() {
                *body = api.stream(Method::GET, STREAM_PATH, Bytes::new()).await.ok();
            }
            if let Some(open) = body.as_mut()
                && let Ok(Some(_)) = open.next_part().await
            {
                return;
            }
            // Wait out the interval before reconnecting.
            *body = None;
            std::future::pending::<()>().await;
        };
        let _ = runtime.block_on(async { timeout(REFRESH_INTERVAL, event).await });
    }

    /// Drops a connection that may be dead, and pauses, because a new one delivers its first event immediately.
    pub(super) fn back_off(&mut self) {
        self.body = None;
        std::thread::sleep(REFRESH_INTERVAL);
    }
}
