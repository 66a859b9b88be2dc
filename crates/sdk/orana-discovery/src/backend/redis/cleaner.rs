//! Removes expired entries. Redis cannot do that by itself, and consumers of Dubbo 2.6 keep calling a crashed
//! provider until its removal is published. In Dubbo, only a running admin console does this.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use orana_wire::redis::{RedisCommand, RedisReply, RegistryEntry, escape_pattern, parse_category_key};
use tokio::time::Instant;

use super::clock::ServerClock;
use super::connection::RedisConnection;
use super::handshake::open_connection;
use super::settings::RedisSettings;
use crate::backend::reconnect_loop::{SessionError, connect_first};
use crate::error::{RegistryError, RegistryErrorKind};

/// How often a hash is read while registrants keep changing it.
const MAX_ATTEMPTS: usize = 10;

struct RedisCleaner {
    settings: RedisSettings,
    connection: RedisConnection,
}

/// Removes the entries of a `redis://` registry that have expired by the clock of the server, and returns
/// them.
///
/// # Errors
/// The address is invalid, or the server is unreachable or refuses a command.
pub async fn clean_redis(registry: &ServiceUrl) -> Result<Vec<ServiceUrl>, RegistryError> {
    let settings = RedisSettings::from_url(registry)?;
    let opened = connect_first(settings.servers.iter().enumerate(), async |server| {
        Ok(open_connection(&settings, server).await?.0)
    });
    let error = |kind, reason| RegistryError::new(kind, Arc::clone(&settings.address), reason);
    let (_, connection) = opened.await.map_err(|failure| match failure {
        SessionError::Refused(reason) => error(RegistryErrorKind::Refused, reason),
        SessionError::Unreachable(reason) => error(RegistryErrorKind::Unreachable, reason),
    })?;
    RedisCleaner { settings, connection }.run().await
}

impl RedisCleaner {
    async fn run(mut self) -> Result<Vec<ServiceUrl>, RegistryError> {
        let pattern = escape_pattern(&self.settings.root) + "*";
        let (mut cursor, mut removed) = (b"0".to_vec(), Vec::new());
        loop {
            let [page] = self
                .execute([RedisCommand::new("SCAN")
                    .with(&cursor)
                    .with_all(["MATCH", &pattern, "COUNT", "1000"])])
                .await?;
            let [RedisReply::Text(next), keys] = items(&page) else {
                return Err(self.unexpected_reply("SCAN"));
            };
            for key in items(keys) {
                if let RedisReply::Text(key) = key
                    && parse_category_key(&self.settings.root, key).is_some()
                {
                    removed.extend(self.clean_hash(key).await?);
                }
            }
            cursor = next.to_vec();
            if cursor == b"0" {
                return Ok(removed);
            }
        }
    }

    /// The transaction fails if a registrant renews its entry in between.
    async fn clean_hash(&mut self, key: &[u8]) -> Result<Vec<ServiceUrl>, RegistryError> {
        let (command, pool) = (RedisCommand::new, UrlPool::new());
        for _ in 0..MAX_ATTEMPTS {
            let read = [
                command("UNWATCH"),
                command("WATCH").with(key),
                command("TIME"),
                command("HGETALL").with(key),
            ];
            let ([_, _, time, hash], now) = (self.execute(read).await?, Instant::now());
            let now = ServerClock::from_reply(&time, now)
                .ok_or_else(|| self.unexpected_reply("TIME"))?
                .time_at(now);
            let expired = items(&hash).chunks(2).filter_map(|pair| {
                let [RedisReply::Text(field), RedisReply::Text(value)] = pair else {
                    return None;
                };
                let entry = RegistryEntry::read(field, value, &pool).ok()?;
                entry.expiry.has_passed(now).then_some((field, entry.url))
            });
            let (fields, urls): (Vec<_>, Vec<_>) = expired.unzip();
            if urls.is_empty() {
                break;
            }
            let remove = [
                command("MULTI"),
                command("HDEL").with(key).with_all(fields),
                command("PUBLISH").with(key).with("unregister"),
                command("EXEC"),
            ];
            let [.., outcome] = self.execute(remove).await?;
            if !items(&outcome).is_empty() {
                return Ok(urls);
            }
        }
        Ok(Vec::new())
    }

    async fn execute<const N: usize>(&mut self, commands: [RedisCommand; N]) -> Result<[RedisReply; N], RegistryError> {
        let replies = self.connection.execute(&commands, self.settings.request_timeout).await;
        let replies = replies.map_err(|error| {
            RegistryError::new(
                RegistryErrorKind::Unreachable,
                Arc::clone(&self.settings.address),
                error.0,
            )
        })?;
        for reply in &replies {
            if let RedisReply::Error(text) = reply {
                return Err(self.settings.command_error("cannot clean", &self.settings.root, text));
            }
        }
        replies.try_into().map_err(|_| self.unexpected_reply("a pipeline"))
    }

    fn unexpected_reply(&self, command: &str) -> RegistryError {
        RegistryError::new(
            RegistryErrorKind::Failed,
            Arc::clone(&self.settings.address),
            format!("unexpected reply to {command}"),
        )
    }
}

fn items(reply: &RedisReply) -> &[RedisReply] {
    match reply {
        RedisReply::Array(items) => items,
        _ => &[],
    }
}
