//! Removes expired entries. Redis cannot do that by itself, and consumers of Dubbo 2.6 keep calling a crashed
//! provider until its removal is published. In Dubbo, only a running admin console does this.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use orana_wire::redis::{RegistryEntry, parse_category_key};
use redis::{Value, cmd};
use tokio::time::Instant;

use super::clock::ServerClock;
use super::command_client::remove_fields;
use super::connection::{RedisConnection, connect};
use super::failure::{RedisConnectionError, error_text};
use super::key_scan::KeyScan;
use super::settings::RedisSettings;
use crate::error::{RegistryError, RegistryErrorKind};

/// How often a hash is read while registrants keep changing it.
const MAX_ATTEMPTS: usize = 10;

struct RedisCleaner {
    settings: Arc<RedisSettings>,
    connection: RedisConnection,
}

/// Removes the entries of a `redis://` registry that have expired by the clock of the server, and returns
/// them.
///
/// # Errors
/// The address is invalid, or the server is unreachable or rejects a command.
pub async fn clean_redis(registry: &ServiceUrl) -> Result<Vec<ServiceUrl>, RegistryError> {
    let settings = Arc::new(RedisSettings::from_url(registry)?);
    let connected = connect(&settings, settings.servers.len()).await;
    let (_, (connection, _)) = connected.map_err(|error| settings.session_error(error))?;
    Box::pin(RedisCleaner { settings, connection }.run()).await
}

impl RedisCleaner {
    async fn run(mut self) -> Result<Vec<ServiceUrl>, RegistryError> {
        let scan = KeyScan::start(&mut self.connection, &self.settings.root).await;
        let mut scan = scan.map_err(|error| self.settings.session_error(error))?;
        let mut removed = Vec::new();
        while !scan.is_done() {
            let page = scan.next_page(&mut self.connection).await;
            let page = page.map_err(|error| self.settings.session_error(error))?;
            for key in page.map_err(|text| self.rejection(&text))? {
                if parse_category_key(&self.settings.root, &key).is_some() {
                    removed.extend(self.clean_hash(&key).await?);
                }
            }
        }
        Ok(removed)
    }

    /// The transaction fails if a registrant renews its entry in between.
    async fn clean_hash(&mut self, key: &[u8]) -> Result<Vec<ServiceUrl>, RegistryError> {
        let settings = Arc::clone(&self.settings);
        let lost = |error: RedisConnectionError| settings.session_error(error);
        let pool = UrlPool::new();
        for _ in 0..MAX_ATTEMPTS {
            let read = [
                cmd("WATCH").arg(key).take(),
                cmd("TIME"),
                cmd("HGETALL").arg(key).take(),
            ];
            let replies = self.connection.execute(&read).await.map_err(lost)?;
            if let Some(text) = replies.iter().find_map(error_text) {
                return Err(self.rejection(&text));
            }
            let [_, time, Value::Array(hash)] = replies.as_slice() else {
                return Err(self.unexpected_reply("HGETALL"));
            };
            let read_at = Instant::now();
            let clock = ServerClock::from_reply(time, read_at).ok_or_else(|| self.unexpected_reply("TIME"))?;
            let (fields, urls) = expired_entries(hash, clock.time_at(read_at), &pool);
            if urls.is_empty() {
                self.connection.unwatch(key).await.map_err(lost)?;
                break;
            }
            let removal = remove_fields(key, fields);
            let outcome = self.connection.commit(key, removal).await.map_err(lost)?;
            if let Some(text) = error_text(&outcome) {
                return Err(self.rejection(&text));
            }
            if outcome != Value::Nil {
                return Ok(urls);
            }
        }
        Ok(Vec::new())
    }

    fn rejection(&self, text: &str) -> RegistryError {
        self.settings.command_error("cannot clean", &self.settings.root, text)
    }

    fn unexpected_reply(&self, command: &str) -> RegistryError {
        RegistryError::new(
            RegistryErrorKind::Failed,
            Arc::clone(&self.settings.address),
            format!("unexpected reply to {command}"),
        )
    }
}

/// The fields of a hash that have expired at `now`, and their URLs.
fn expired_entries<'h>(hash: &'h [Value], now: i64, pool: &UrlPool) -> (Vec<&'h [u8]>, Vec<ServiceUrl>) {
    let expired = hash.chunks(2).filter_map(|pair| {
        let [Value::BulkString(field), Value::BulkString(value)] = pair else {
            return None;
        };
        let entry = RegistryEntry::read(field, value, pool).ok()?;
        entry.expiry.has_passed(now).then_some((field.as_slice(), entry.url))
    });
    expired.unzip()
}
