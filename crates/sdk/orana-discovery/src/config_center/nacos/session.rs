//! The execution of a configuration session: listens to keys and reads them after a change. The
//! decisions are made in [`NacosConfigWatchList`]. It ends with the connection.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use orana_api::instances::PROVISIONAL_HEADER;
use orana_core::BoxFuture;
use orana_wire::nacos::config::{
    ConfigBatchListenRequest, ConfigListenContext, ConfigQueryRequest, ConfigQueryResponse, NacosConfigKey,
};
use orana_wire::nacos::setup::ConnectionPurpose;
use orana_wire::nacos::{ResultStatus as Code, ServerPush, decode_response};
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

use super::text_key;
use super::watch_list::{NacosConfigWatchList, QueriedText, RetryAction};
use crate::backend::ReadySender;
use crate::backend::nacos::connection::{NacosConnection, NacosSessionEnd};
use crate::backend::nacos::connection_loop::NacosSessionHandler;
use crate::backend::nacos::error::NacosRequestError;
use crate::backend::nacos::grpc_client::NacosGrpcClient;
use crate::backend::nacos::settings::NacosSettings;
use crate::backend::reconnect_loop::with_jitter;
use crate::config_center::{CONFIRM_INTERVAL, ConfigSender};

/// How often closed subscribers are removed.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);

/// The delay before a failed read is repeated.
const READ_RETRY_DELAY: Duration = Duration::from_millis(500);

/// How often all keys are sent again, as in the client of Nacos. The response contains changes that were
/// missed.
const REVIEW_INTERVAL: Duration = Duration::from_secs(180);

/// How often a read is repeated while the text is being changed, and the delay after the first attempt.
const CONFLICT_RETRIES: (u32, Duration) = (5, Duration::from_millis(50));

/// A request to start a watch.
pub(super) struct NacosConfigWatchRequest {
    pub(super) key: NacosConfigKey,
    pub(super) sender: ConfigSender,
    pub(super) ready: ReadySender,
}

/// Watches the texts of a config center in each session.
pub(super) struct NacosConfigHandler {
    pub(super) settings: Arc<NacosSettings>,
}

struct NacosConfigSession {
    settings: Arc<NacosSettings>,
    connection: NacosConnection,
    watch_list: NacosConfigWatchList,
    /// Whether a listen request is running. Their order matters, so there is one at a time.
    request_in_flight: bool,
    next_review: Instant,
    tasks: FuturesUnordered<BoxFuture<'static, ConfigTaskResult>>,
}

/// The result of a finished operation.
enum ConfigTaskResult {
    /// The server accepted or rejected new keys.
    ListenStarted(Vec<NacosConfigKey>, Result<(), NacosRequestError>),
    /// The server no longer reports some keys.
    ListenStopped(Result<(), NacosRequestError>),
    /// The keys that have changed according to the review.
    Reviewed(Result<Vec<NacosConfigKey>, NacosRequestError>),
    Read(NacosConfigKey, Result<QueriedText, NacosRequestError>),
    RetryDue(NacosConfigKey),
}

impl NacosSessionHandler for NacosConfigHandler {
    const PURPOSE: ConnectionPurpose = ConnectionPurpose::Config;
    type SessionRequest = NacosConfigWatchRequest;

    async fn serve(
        &self,
        connection: NacosConnection,
        requests: mpsc::Receiver<NacosConfigWatchRequest>,
    ) -> NacosSessionEnd {
        let session = NacosConfigSession {
            settings: Arc::clone(&self.settings),
            connection,
            watch_list: NacosConfigWatchList::default(),
            request_in_flight: false,
            next_review: Instant::now() + REVIEW_INTERVAL,
            tasks: FuturesUnordered::new(),
        };
        match session.serve(requests).await {
            Ok(never) => match never {},
            Err(end) => end,
        }
    }
}

impl NacosConfigSession {
    async fn serve(
        mut self,
        mut requests: mpsc::Receiver<NacosConfigWatchRequest>,
    ) -> Result<std::convert::Infallible, NacosSessionEnd> {
        let mut timer = interval(MAINTENANCE_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut confirmation = interval(CONFIRM_INTERVAL);
        loop {
            tokio::select! {
                biased;
                push = self.connection.next_push() => if let ServerPush::Text(key) = push? {
                    self.watch_list.text_changed(&text_key::normalize_key(key));
                },
                request = requests.recv() => {
                    let mut request = Some(request.ok_or(NacosSessionEnd::Closed)?);
                    // Requests that arrive together are sent together.
                    while let Some(NacosConfigWatchRequest { key, sender, ready }) = request.take() {
                        self.watch_list.add_subscriber(key, sender, ready);
                        request = requests.try_recv().ok();
                    }
                }
                Some(result) = self.tasks.next() => self.task_finished(result)?,
                () = sleep_until(self.next_review), if !self.request_in_flight => self.start_review(),
                _ = timer.tick() => self.watch_list.remove_closed(),
                _ = confirmation.tick() => self.watch_list.provisional_keys().iter().for_each(|key| self.request_read(key)),
            }
            self.send_next_listen();
        }
    }

    /// Sends the next listen request, unless one is running.
    fn send_next_listen(&mut self) {
        if self.request_in_flight {
            return;
        }
        let Some((listen, keys)) = self.watch_list.next_listen() else {
            return;
        };
        self.request_in_flight = true;
        let client = self.connection.client.clone();
        self.tasks.push(Box::pin(async move {
            let listened = keys.iter().map(|listening| listening.key.clone()).collect();
            let result = send_listen(&client, listen, keys).await.map(drop);
            match listen {
                true => ConfigTaskResult::ListenStarted(listened, result),
                false => ConfigTaskResult::ListenStopped(result),
            }
        }));
    }

    fn start_review(&mut self) {
        self.next_review = Instant::now() + REVIEW_INTERVAL;
        let keys = self.watch_list.listened_keys();
        if keys.is_empty() {
            return;
        }
        self.request_in_flight = true;
        let client = self.connection.client.clone();
        self.tasks.push(Box::pin(async move {
            ConfigTaskResult::Reviewed(send_listen(&client, true, keys).await)
        }));
    }

    /// Reads a key now, or after the running read.
    fn request_read(&mut self, key: &NacosConfigKey) {
        if self.watch_list.begin_read(key) {
            self.spawn_read(key.clone());
        }
    }

    fn spawn_read(&mut self, key: NacosConfigKey) {
        let client = self.connection.client.clone();
        self.tasks.push(Box::pin(async move {
            let read = read_text(&client, &key).await;
            ConfigTaskResult::Read(key, read)
        }));
    }

    /// Handles the result of an operation. A lost connection ends the session.
    fn task_finished(&mut self, result: ConfigTaskResult) -> Result<(), NacosSessionEnd> {
        match result {
            ConfigTaskResult::ListenStarted(keys, result) => {
                self.request_in_flight = false;
                match result {
                    Ok(()) => keys.iter().for_each(|key| self.request_read(key)),
                    Err(failure) => {
                        failure.check_connection()?;
                        for key in keys {
                            self.request_failed(key, "cannot watch", &failure);
                        }
                    }
                }
            }
            ConfigTaskResult::ListenStopped(result) => {
                self.request_in_flight = false;
                if let Err(failure) = result {
                    // The server continues to report the keys, and the client ignores that.
                    failure.check_connection()?;
                }
            }
            ConfigTaskResult::Reviewed(changed) => {
                self.request_in_flight = false;
                match changed {
                    Ok(keys) => keys
                        .into_iter()
                        .for_each(|key| self.request_read(&text_key::normalize_key(key))),
                    Err(failure) => failure.check_connection()?,
                }
            }
            ConfigTaskResult::Read(key, Ok(text)) => {
                if self.watch_list.text_read(&key, text) {
                    self.spawn_read(key);
                }
            }
            ConfigTaskResult::Read(key, Err(failure)) => {
                failure.check_connection()?;
                self.request_failed(key, "cannot read", &failure);
            }
            ConfigTaskResult::RetryDue(key) => self.request_read(&key),
        }
        Ok(())
    }

    fn request_failed(&mut self, key: NacosConfigKey, what: &str, failure: &NacosRequestError) {
        let error = self.settings.request_error(what, key_text(&key), failure);
        match self.watch_list.read_failed(&key, &error) {
            RetryAction::Nothing => {}
            RetryAction::ReadNow => self.spawn_read(key),
            RetryAction::ReadLater => {
                tracing::debug!(%error, "read failed, retrying");
                let pause = with_jitter(READ_RETRY_DELAY);
                self.tasks.push(Box::pin(async move {
                    sleep(pause).await;
                    ConfigTaskResult::RetryDue(key)
                }));
            }
        }
    }
}

/// Tells the server which keys to report, or to stop reporting. Returns the keys with a different text.
async fn send_listen(
    client: &NacosGrpcClient,
    listen: bool,
    keys: Vec<ConfigListenContext>,
) -> Result<Vec<NacosConfigKey>, NacosRequestError> {
    let response = client.call(&ConfigBatchListenRequest::new(listen, keys)).await?;
    Ok(response.changed_configs)
}

/// Reads a text and its MD5 checksum. An empty text does not exist.
pub(super) async fn read_text(
    client: &NacosGrpcClient,
    key: &NacosConfigKey,
) -> Result<QueriedText, NacosRequestError> {
    let request = ConfigQueryRequest::new(key.clone());
    let mut attempt = 0;
    loop {
        let payload = client.call_undecoded(&request).await?;
        let metadata = payload.metadata.as_ref();
        let is_provisional = metadata.is_some_and(|metadata| metadata.headers.contains_key(PROVISIONAL_HEADER));
        let text = |content, md5| QueriedText {
            content,
            md5,
            is_provisional,
        };
        match decode_response::<ConfigQueryResponse>(&payload).map_err(NacosRequestError::from) {
            Ok(response) => {
                let content = (!response.content.is_empty()).then(|| response.content.into());
                return Ok(text(content, response.md5));
            }
            Err(failure) if failure.code() == Some(Code::NOT_FOUND) => return Ok(text(None, String::new())),
            // The text is being changed.
            Err(failure) if failure.code() == Some(400) && attempt < CONFLICT_RETRIES.0 => {
                attempt += 1;
                sleep(CONFLICT_RETRIES.1 * attempt).await;
            }
            Err(failure) => return Err(failure),
        }
    }
}

/// The key as readable text.
pub(super) fn key_text(key: &NacosConfigKey) -> String {
    format!("{}/{}", key.group, key.data_id)
}
