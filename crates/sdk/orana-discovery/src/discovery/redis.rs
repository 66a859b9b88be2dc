//! Metadata in Redis, as Dubbo stores it:
//!
//! - `APPLICATION:REVISION`: a metadata document; in a cluster with the suffix `.metaData`
//! - the hash `dubbo:mapping`: the applications of each interface
//! - the channel `dubbo:mapping:queues`: the name of an interface whose mapping has changed
//!
//! The parameter `group` replaces `dubbo`. Redis has no sessions, so it cannot list instances.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::{ApplicationNames, MetadataInfo};
use redis::{Cmd, Value, cmd};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::DefinitionRecord;
use super::instance_store::NameStream;
use super::metadata_report::{MappingRecord, MetadataReport, parse_document};
use crate::backend::reconnect_loop::{SessionError, with_jitter};
use crate::backend::redis::connection::{RedisConnection, connect};
use crate::backend::redis::failure::{RedisConnectionError, error_text, is_unusable_server};
use crate::backend::redis::settings::{RedisSettings, RedisTopology};
use crate::backend::redis::subscription::PubSubCommand;
use crate::error::RegistryError;

/// The delay before a lost connection is opened again.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Without a message, a mapping is read again after about this time.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);

/// A Redis server.
pub(super) struct RedisReport {
    client: Arc<RedisReportClient>,
    /// The number of messages about changed mappings so far.
    changes: watch::Receiver<u64>,
    /// Counts the messages.
    listener: parking_lot::Mutex<JoinSet<()>>,
}

/// Sends one request at a time.
struct RedisReportClient {
    settings: Arc<RedisSettings>,
    /// The hash with all mappings.
    mappings: String,
    connection: Mutex<Option<RedisConnection>>,
}

impl RedisReport {
    /// Reports use this server. Must be called in a tokio runtime.
    ///
    /// # Errors
    /// A parameter is invalid.
    pub(super) fn connect(url: &ServiceUrl) -> Result<RedisReport, RegistryError> {
        let settings = Arc::new(RedisSettings::from_report_url(url)?);
        let client = Arc::new(RedisReportClient {
            mappings: format!("{}:mapping", settings.root.trim_matches('/')),
            settings,
            connection: Mutex::default(),
        });
        let (sender, changes) = watch::channel(0);
        let mut listener = JoinSet::new();
        listener.spawn(count_changes(Arc::clone(&client), sender));
        Ok(RedisReport {
            client,
            changes,
            listener: parking_lot::Mutex::new(listener),
        })
    }
}

impl RedisReportClient {
    /// The key of a document or a definition.
    fn record_key(&self, name: &str) -> String {
        match self.settings.topology {
            RedisTopology::Cluster => format!("{name}.metaData"),
            _ => name.to_owned(),
        }
    }

    async fn open(&self) -> Result<RedisConnection, SessionError> {
        let (_, (connection, _)) = connect(&self.settings, self.settings.servers.len()).await?;
        Ok(connection)
    }

    /// Takes the connection out of `kept`, or opens one. So a failed or canceled request leaves none behind.
    async fn take_connection(&self, kept: &mut Option<RedisConnection>) -> Result<RedisConnection, RegistryError> {
        match kept.take() {
            Some(connection) => Ok(connection),
            None => self.open().await.map_err(|error| self.settings.session_error(error)),
        }
    }

    /// Turns an error of the server about `key` into ours.
    fn check(&self, key: &str, reply: Value) -> Result<Value, RegistryError> {
        match error_text(&reply) {
            Some(text) => Err(self.settings.command_error("the metadata report failed", key, &text)),
            None => Ok(reply),
        }
    }

    /// Sends one command about `key`. A lost connection is opened again once.
    async fn request(&self, key: &str, command: Cmd) -> Result<Value, RegistryError> {
        let mut kept = self.connection.lock().await;
        let commands = [command];
        loop {
            let is_new = kept.is_none();
            let mut connection = self.take_connection(&mut kept).await?;
            let reply = match connection.execute(&commands).await {
                Ok(mut replies) => replies.pop().unwrap_or_default(),
                Err(error) if is_new => return Err(self.settings.session_error(error)),
                Err(_) => continue,
            };
            if !error_text(&reply).is_some_and(|text| is_unusable_server(&text)) {
                *kept = Some(connection);
            }
            return self.check(key, reply);
        }
    }

    async fn mapping(&self, interface: &str) -> Result<Option<Arc<str>>, RegistryError> {
        let command = cmd("HGET").arg(&self.mappings).arg(interface).take();
        Ok(text(&self.request(interface, command).await?).map(Arc::from))
    }

    /// Writes `new` if the mapping of `interface` is still `before`.
    async fn replace_mapping(
        &self,
        connection: &mut RedisConnection,
        interface: &str,
        before: Option<&str>,
        new: &str,
    ) -> Result<bool, RegistryError> {
        let lost = |error: RedisConnectionError| self.settings.session_error(error);
        let key = self.mappings.as_bytes();
        let read = [cmd("WATCH").arg(key).take(), cmd("HGET").arg(key).arg(interface).take()];
        let mut current = None;
        for reply in connection.execute(&read).await.map_err(lost)? {
            current = text(&self.check(interface, reply)?);
        }
        if current.as_deref() != before {
            connection.unwatch(key).await.map_err(lost)?;
            return Ok(false);
        }
        let write = [
            cmd("HSET").arg(key).arg(interface).arg(new).take(),
            cmd("PUBLISH").arg(self.channel()).arg(interface).take(),
        ];
        let outcome = connection.commit(key, write).await.map_err(lost)?;
        // The server aborts the transaction if another client has changed the hash.
        Ok(self.check(interface, outcome)? != Value::Nil)
    }

    /// The channel for changes of the mappings.
    fn channel(&self) -> String {
        format!("{}:queues", self.mappings)
    }

    /// Counts the messages about changed mappings until the connection fails. The confirmation of the subscription
    /// counts, too, because messages may be missing.
    async fn listen(&self, changes: &watch::Sender<u64>) -> Result<Infallible, SessionError> {
        let connection = self.open().await?;
        let mut subscription = connection.open_subscription().await?;
        let channels = [Arc::from(self.channel())];
        let confirmed = subscription.send(PubSubCommand::Subscribe(&channels)).await?;
        confirmed.map_err(SessionError::Rejected)?;
        loop {
            changes.send_modify(|count| *count += 1);
            tokio::select! {
                message = subscription.next_message() => drop(message?),
                // Only this connection notices a new master.
                error = connection.closed() => return Err(error.into()),
            }
        }
    }
}

/// The text of a reply. `None` if the key does not exist.
fn text(reply: &Value) -> Option<String> {
    match reply {
        Value::BulkString(bytes) => Some(String::from_utf8_lossy(bytes).into_owned()),
        _ => None,
    }
}

/// Keeps a subscription to the changes of the mappings.
async fn count_changes(client: Arc<RedisReportClient>, changes: watch::Sender<u64>) {
    loop {
        let Err(error) = Box::pin(client.listen(&changes)).await;
        tracing::debug!(?error, "cannot watch mappings for changes, retrying");
        sleep(with_jitter(RETRY_DELAY)).await;
    }
}

impl MetadataReport for RedisReport {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let key = self
                .client
                .record_key(&format!("{}:{}", document.app, document.revision));
            let command = cmd("SET").arg(&key).arg(document.to_json()).take();
            self.client.request(&key, command).await.map(drop)
        })
    }

    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>> {
        let key = self.client.record_key(&definition.key);
        let command = cmd("SET").arg(&key).arg(&definition.json).take();
        Box::pin(async move { self.client.request(&key, command).await.map(drop) })
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        Box::pin(async move {
            let key = self.client.record_key(&format!("{application}:{revision}"));
            let reply = self.client.request(&key, cmd("GET").arg(&key).take()).await?;
            let parse = |text: String| parse_document(&text, &self.client.settings.address, key);
            text(&reply).map(parse).transpose()
        })
    }

    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>> {
        Box::pin(async {
            let text = self.client.mapping(interface).await?;
            Ok(MappingRecord { text, version: 0 })
        })
    }

    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        new: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(async move {
            let client = &*self.client;
            let mut kept = client.connection.lock().await;
            let mut connection = client.take_connection(&mut kept).await?;
            let before = before.text.as_deref();
            let is_replaced = client.replace_mapping(&mut connection, interface, before, new).await?;
            *kept = Some(connection);
            Ok(is_replaced)
        })
    }

    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>> {
        Box::pin(async move {
            let mut changes = self.changes.clone();
            changes.mark_unchanged();
            let names = |text: Option<Arc<str>>| Arc::new(ApplicationNames::parse(text.as_deref().unwrap_or_default()));
            let first = names(self.client.mapping(interface).await?);
            let state = (Arc::clone(&self.client), Arc::<str>::from(interface), changes);
            let later = stream::unfold(state, move |(client, interface, mut changes)| async move {
                tokio::select! {
                    changed = changes.changed() => changed.ok()?,
                    // A message can be lost with its connection.
                    () = sleep(with_jitter(REFRESH_INTERVAL)) => {}
                }
                loop {
                    match client.mapping(&interface).await {
                        Ok(text) => return Some((names(text), (client, interface, changes))),
                        Err(error) => tracing::debug!(%error, "cannot read a mapping, retrying"),
                    }
                    sleep(with_jitter(RETRY_DELAY)).await;
                }
            });
            Ok(stream::iter([first]).chain(later).boxed())
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.listener.lock().abort_all();
            self.client.connection.lock().await.take();
        })
    }
}
