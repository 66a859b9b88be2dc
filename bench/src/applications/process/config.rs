//! The config client of a process, after the Java client's `ClientWorker`: it reads each config once, and then
//! listens to all of them in one batch.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use orana_wire::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigListenContext, ConfigQueryRequest,
    ConfigQueryResponse, NacosConfigKey,
};
use orana_wire::nacos::setup::ConnectionPurpose;
use orana_wire::nacos::{NacosResponse, ResultStatus, decode_response};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::applications::client::{
    CallError, ClientContext, ClientIdentity, ClientListener, ConnectionId, Incident, RpcClient, ServerMessage,
};
use crate::applications::plan::{self, ServiceId};

/// How often the client checks whether it has to listen again.
const LISTEN_INTERVAL: Duration = Duration::from_secs(5);

/// The client repeats a confirmed listen request after this time.
const FULL_SYNC_INTERVAL: Duration = Duration::from_secs(180);

/// The Java client retries after 50 ms, but its rate limiter allows only five equal requests per second.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct ConfigClient {
    pub(super) rpc: Arc<RpcClient>,
    /// The MD5 of a config is empty until the client has read it.
    configs: Mutex<Vec<ConfigListenContext>>,
    listen: Arc<ListenState>,
}

#[derive(Default)]
struct ListenState {
    /// Set while the server agrees with all MD5s.
    confirmation: Mutex<Option<ListenConfirmation>>,
    wakeup: Notify,
}

#[derive(Clone, Copy)]
struct ListenConfirmation {
    connection: ConnectionId,
    at: Instant,
}

impl ConfigClient {
    pub(super) fn new(service: ServiceId, context: &Arc<ClientContext>, identity: &Arc<ClientIdentity>) -> Self {
        let listen = Arc::new(ListenState::default());
        let unread = |key| ConfigListenContext {
            key,
            md5: String::new(),
        };
        ConfigClient {
            rpc: RpcClient::new(context, identity, ConnectionPurpose::Config, listen.clone()),
            configs: Mutex::new(service.configs().map(unread).into()),
            listen,
        }
    }

    /// Returns false if a read was denied. After any other failure, the Java client falls back to its local
    /// snapshot, and the application starts.
    pub(super) async fn read_all(&self) -> bool {
        let configs = self.configs.lock().clone();
        let mut is_permitted = true;
        for config in configs {
            match self.read(config.key).await {
                Ok(()) => {}
                Err(CallError::Rejected { code } | CallError::ErrorResponse { code })
                    if code == ResultStatus::DENIED =>
                {
                    is_permitted = false;
                }
                Err(_) => self.rpc.context().record(Incident::MissedConfig),
            }
        }
        is_permitted
    }

    /// Never returns.
    pub(super) async fn keep_listening(&self) {
        loop {
            let must_repeat = self.needs_listen() && self.listen_once().await;
            if must_repeat {
                sleep(RETRY_PAUSE).await;
            } else {
                let _ = timeout(LISTEN_INTERVAL, self.listen.wakeup.notified()).await;
            }
        }
    }

    pub(super) fn is_listening(&self) -> bool {
        let confirmation = *self.listen.confirmation.lock();
        let both = confirmation.zip(self.rpc.healthy_connection());
        both.is_some_and(|(confirmation, open)| confirmation.connection == open.id)
    }

    fn needs_listen(&self) -> bool {
        let confirmation = *self.listen.confirmation.lock();
        confirmation.is_none_or(|ListenConfirmation { connection, at }| {
            Some(connection) != self.rpc.latest_connection() || at.elapsed() >= FULL_SYNC_INTERVAL
        })
    }

    /// Returns whether to listen again without waiting for the next interval.
    async fn listen_once(&self) -> bool {
        let request = ConfigBatchListenRequest::new(true, self.configs.lock().clone());
        let response = match self.rpc.request(&request).await {
            Ok(response) => response,
            Err(CallError::Rejected { .. }) => return false,
            Err(_) => return true,
        };
        let Some(listened) = self.decode::<ConfigChangeBatchListenResponse>(&response.message) else {
            return false;
        };
        if listened.changed_configs.is_empty() {
            *self.listen.confirmation.lock() = Some(ListenConfirmation {
                connection: response.connection,
                at: Instant::now(),
            });
            return false;
        }
        for key in listened.changed_configs {
            // After a failure, the next listen request reports the config again.
            let _ = self.read(key).await;
        }
        true
    }

    async fn read(&self, key: NacosConfigKey) -> Result<(), CallError> {
        let response = self.rpc.request(&ConfigQueryRequest::new(key.clone())).await?;
        let read: ConfigQueryResponse = self.decode(&response.message).ok_or(CallError::Broken)?;
        // A rollout appends a line.
        if !read.content.starts_with(&plan::config_content(&key)) {
            let error = anyhow!("config `{}` has the wrong content", key.data_id);
            self.rpc.context().fail(error);
        }
        let mut configs = self.configs.lock();
        if let Some(config) = configs.iter_mut().find(|config| config.key.data_id == key.data_id) {
            config.md5 = read.md5;
        }
        Ok(())
    }

    fn decode<A: NacosResponse>(&self, message: &ServerMessage) -> Option<A> {
        let decoded = match message {
            ServerMessage::Other(payload) => decode_response(payload).map_err(anyhow::Error::new),
            ServerMessage::List(_) => Err(anyhow!("a list of instances instead of a {}", A::KIND)),
        };
        decoded.map_err(|error| self.rpc.context().fail(error)).ok()
    }
}

impl ClientListener for ListenState {
    fn on_connected(&self) {
        self.wakeup.notify_one();
    }

    fn on_config_change(&self) {
        *self.confirmation.lock() = None;
        self.wakeup.notify_one();
    }
}
