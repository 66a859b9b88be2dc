//! Removes entries that no other client has changed meanwhile: our own on shutdown, and expired ones of
//! all clients.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use orana_wire::redis::RegistryEntry;
use redis::{Value, cmd};

use super::reading::HashReply;
use super::{MAX_BATCH_COMMANDS, RedisCommandClient, read_fields, remove_fields};
use crate::backend::redis::clock::millis;
use crate::backend::redis::failure::RedisConnectionError;
use crate::backend::redis::registrations::RedisRegistrations;

/// Prefix of the key that locks the cleanup. It is outside of every registry's root, so that it is not
/// taken for a service.
const CLEANER_LOCK_PREFIX: &str = "orana:registry:cleaner:";

impl RedisCommandClient {
    /// Removes our registrations. Entries that another registrant has taken over remain.
    pub(in crate::backend::redis) async fn remove_own(
        &mut self,
        registrations: &RedisRegistrations,
    ) -> Result<(), RedisConnectionError> {
        for (key, fields) in registrations.entries() {
            for fields in fields.chunks(MAX_BATCH_COMMANDS) {
                self.remove_if(&key, fields, |field, value, _| {
                    registrations.is_ours(&key, field, value)
                })
                .await?;
            }
        }
        Ok(())
    }

    /// Removes entries that expired some time ago, unless another client has just done so. Returns their
    /// number.
    ///
    /// This is the only way in which Java consumers notice a crashed provider. Entries remain for one
    /// more renewal interval, so that registrants with a slow clock do not lose theirs.
    pub(in crate::backend::redis) async fn remove_expired(&mut self) -> Result<usize, RedisConnectionError> {
        let renewal = millis(self.settings.renewal_interval());
        // Shorter than the renewal interval, so that our own lock has expired at the next cleanup.
        let lock = format!("{CLEANER_LOCK_PREFIX}{}", self.settings.root);
        let lifetime = (renewal * 9 / 10).max(1);
        let lock_command = cmd("SET").arg(&lock).arg("1").arg("NX").arg("PX").arg(lifetime).take();
        let reply = self.execute(&[lock_command]).await?.into_iter().next();
        if reply != Some(Value::Okay) {
            return Ok(0);
        }
        let keys = match self.find_keys().await? {
            Ok(keys) => keys,
            Err(error) => {
                tracing::warn!(%error, "cannot remove expired entries");
                return Ok(0);
            }
        };
        let pool = UrlPool::new();
        let mut removed = 0;
        let mut batches: Vec<_> = keys.rchunks(MAX_BATCH_COMMANDS).collect();
        while !batches.is_empty() {
            for HashReply { key, time, fields } in self.read_last_batch(&mut batches).await? {
                // The subscription reports an oversized hash.
                let Ok(fields) = fields else { continue };
                let doomed = expired_fields(&fields, time - renewal, &pool);
                for fields in doomed.chunks(MAX_BATCH_COMMANDS) {
                    removed += self
                        .remove_if(&key, fields, |field, value, now| {
                            is_expired(field.as_bytes(), value, now - renewal, &pool)
                        })
                        .await?;
                }
            }
        }
        Ok(removed)
    }

    /// Removes the fields of a key for which `doomed` returns `true`, given field, value and the
    /// server's time. Removes nothing if the key is changed concurrently.
    async fn remove_if(
        &mut self,
        key: &Arc<str>,
        fields: &[Arc<str>],
        doomed: impl Fn(&Arc<str>, &[u8], i64) -> bool,
    ) -> Result<usize, RedisConnectionError> {
        let read = vec![cmd("WATCH").arg(&**key).take(), read_fields(key, fields)];
        let (now, replies) = self.execute_with_time(read).await?;
        let Some(Value::Array(values)) = replies.last() else {
            self.connection.unwatch(key.as_bytes()).await?;
            return Ok(0);
        };
        let doomed: Vec<_> = fields
            .iter()
            .zip(&values)
            .filter(|(field, value)| matches!(value, Value::BulkString(value) if doomed(field, value, now)))
            .map(|(field, _)| field.as_bytes())
            .collect();
        if doomed.is_empty() {
            self.connection.unwatch(key.as_bytes()).await?;
            return Ok(0);
        }
        let count = doomed.len();
        let removal = remove_fields(key.as_bytes(), doomed);
        Ok(match self.connection.commit(key.as_bytes(), removal).await? {
            Value::Array(_) => count,
            _ => 0,
        })
    }
}

/// The fields that had expired at `limit`.
fn expired_fields(reply: &Value, limit: i64, pool: &UrlPool) -> Vec<Arc<str>> {
    let Value::Array(fields) = reply else {
        return Vec::new();
    };
    let pairs = fields.as_chunks::<2>().0.iter().filter_map(|pair| match pair {
        [Value::BulkString(field), Value::BulkString(value)] => Some((field, value)),
        _ => None,
    });
    pairs
        .filter(|(field, value)| is_expired(field, value, limit, pool))
        .filter_map(|(field, _)| std::str::from_utf8(field).ok().map(Arc::from))
        .collect()
}

/// Whether a field is a registration that had expired at `limit`. Invalid entries are left alone.
fn is_expired(field: &[u8], value: &[u8], limit: i64, pool: &UrlPool) -> bool {
    // Check the number first. It is cheap, and most entries have not expired.
    let number = std::str::from_utf8(value)
        .ok()
        .and_then(|value| value.parse::<i64>().ok());
    if number.is_none_or(|number| number >= limit) || field.len() > ServiceUrl::MAX_BYTES {
        return false;
    }
    RegistryEntry::read(field, value, pool).is_ok_and(|entry| entry.expiry.has_passed(limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_dynamic_entries_that_expired_before_the_limit_are_removed() {
        let text = |text: &str| Value::BulkString(text.into());
        let entries = [
            ("dubbo://h:1/i", "99"),
            ("dubbo://h:2/i", "100"),
            ("dubbo://h:3/i?dynamic=false", "1"),
            ("lock", "1"),
            ("dubbo://h:4/i", "soon"),
        ];
        let reply = Value::Array(entries.iter().flat_map(|(f, v)| [text(f), text(v)]).collect());
        let gone: Vec<_> = expired_fields(&reply, 100, &UrlPool::new());
        assert_eq!(gone, [Arc::from("dubbo://h:1/i")]);
        assert!(expired_fields(&Value::Nil, 100, &UrlPool::new()).is_empty());
    }
}
