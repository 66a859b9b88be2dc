//! Metadata in Redis, as Dubbo stores it:
//!
//! - `APPLICATION:REVISION`: a metadata document
//! - the hash `dubbo:mapping`: the applications of each interface
//! - the channel `dubbo:mapping:queues`: the name of an interface whose mapping has changed
//!
//! The parameter `group` replaces `dubbo`. Redis has no sessions, so it cannot list instances.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::{ApplicationNames, MetadataInfo};
use orana_wire::redis::{RedisCommand, RedisReply};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::DefinitionRecord;
use super::instance_store::NameStream;
use super::metadata_report::{MappingRecord, MetadataReport, parse_document};
use crate::backend::reconnect_loop::{SessionError, connect_first, with_jitter};
use crate::backend::redis::connection::RedisConnection;
use crate::backend::redis::handshake::open_connection;
use crate::backend::redis::settings::RedisSettings;
use crate::error::{RegistryError, RegistryErrorKind};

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
    settings: RedisSettings,
    /// The hash with all mappings.
    mappings: String,
    connection: Mutex<Option<RedisConnection>>,
}

impl RedisReport {
    /// Reports use this server. Must be called in a tokio runtime.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the invalid parameter.
    pub(super) fn connect(url: &ServiceUrl) -> Result<RedisReport, RegistryError> {
        let settings = RedisSettings::from_url(url)?;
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
    fn error(&self, kind: RegistryErrorKind, message: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(kind, Arc::clone(&self.settings.address), message)
    }

    async fn open(&self) -> Result<RedisConnection, SessionError> {
        let open = async |server| {
            let (mut connection, _) = open_connection(&self.settings, server).await?;
            connection.set_max_text(MetadataInfo::MAX_BYTES);
            Ok(connection)
        };
        let (_, connection) = connect_first(self.settings.servers.iter().enumerate(), open).await?;
        Ok(connection)
    }

    /// Sends commands about `key`, and returns their replies. `connection` is `None` after a failure.
    async fn execute(
        &self,
        connection: &mut Option<RedisConnection>,
        key: &str,
        commands: &[RedisCommand],
    ) -> Result<Vec<RedisReply>, RegistryError> {
        let mut open = match connection.take() {
            Some(open) => open,
            None => self.open().await.map_err(|error| match error {
                SessionError::Refused(reason) => self.error(RegistryErrorKind::Refused, reason),
                SessionError::Unreachable(reason) => self.error(RegistryErrorKind::Unreachable, reason),
            })?,
        };
        let replies = open.execute(commands, self.settings.request_timeout).await;
        let replies = replies.map_err(|error| self.error(RegistryErrorKind::Unreachable, error.0))?;
        *connection = Some(open);
        match replies.iter().find_map(|reply| match reply {
            RedisReply::Error(text) => Some(text),
            _ => None,
        }) {
            Some(text) => Err(self.settings.command_error("the metadata report failed", key, text)),
            None => Ok(replies),
        }
    }

    /// Sends one command about `key`. A lost connection is opened again once.
    async fn request(&self, key: &str, command: RedisCommand) -> Result<RedisReply, RegistryError> {
        let mut connection = self.connection.lock().await;
        let was_open = connection.is_some();
        let commands = [command];
        let mut replies = self.execute(&mut connection, key, &commands).await;
        if was_open && connection.is_none() {
            replies = self.execute(&mut connection, key, &commands).await;
        }
        Ok(replies?.pop().unwrap_or(RedisReply::Null))
    }

    async fn mapping(&self, interface: &str) -> Result<Option<Arc<str>>, RegistryError> {
        let command = RedisCommand::new("HGET").with(&self.mappings).with(interface);
        Ok(text(&self.request(interface, command).await?).map(Arc::from))
    }
}

/// The text of a reply. `None` if the key does not exist.
fn text(reply: &RedisReply) -> Option<String> {
    match reply {
        RedisReply::Text(bytes) => Some(String::from_utf8_lossy(bytes).into_owned()),
        _ => None,
    }
}

/// Counts the messages about changed mappings. The confirmation of a new subscription counts, too, because
/// messages may be missing.
async fn count_changes(client: Arc<RedisReportClient>, changes: watch::Sender<u64>) {
    let channel = format!("{}:queues", client.mappings);
    loop {
        if let Ok(mut connection) = client.open().await
            && connection
                .send(&[RedisCommand::new("SUBSCRIBE").with(&channel)])
                .await
                .is_ok()
        {
            while connection.next_reply().await.is_ok() {
                changes.send_modify(|count| *count += 1);
            }
        }
        sleep(with_jitter(RETRY_DELAY)).await;
    }
}

impl MetadataReport for RedisReport {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let key = format!("{}:{}", document.app, document.revision);
            let command = RedisCommand::new("SET").with(&key).with(document.to_json());
            self.client.request(&key, command).await.map(drop)
        })
    }

    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>> {
        let command = RedisCommand::new("SET").with(&definition.key).with(&definition.json);
        Box::pin(async { self.client.request(&definition.key, command).await.map(drop) })
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        Box::pin(async move {
            let key = format!("{application}:{revision}");
            let reply = self.client.request(&key, RedisCommand::new("GET").with(&key)).await?;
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
            let mappings = &client.mappings;
            let mut connection = client.connection.lock().await;
            let read = [
                RedisCommand::new("WATCH").with(mappings),
                RedisCommand::new("HGET").with(mappings).with(interface),
            ];
            let replies = client.execute(&mut connection, interface, &read).await?;
            if replies.last().and_then(text).as_deref() != before.text.as_deref() {
                client
                    .execute(&mut connection, interface, &[RedisCommand::new("UNWATCH")])
                    .await?;
                return Ok(false);
            }
            let write = [
                RedisCommand::new("MULTI"),
                RedisCommand::new("HSET").with(mappings).with(interface).with(new),
                RedisCommand::new("PUBLISH")
                    .with(format!("{mappings}:queues"))
                    .with(interface),
                RedisCommand::new("EXEC"),
            ];
            let replies = client.execute(&mut connection, interface, &write).await?;
            // The server aborts the transaction if another client has changed the hash.
            Ok(!matches!(replies.last(), None | Some(RedisReply::Null)))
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
