//! Reads category hashes and finds their keys.

use std::collections::HashSet;
use std::sync::Arc;

use orana_wire::redis::parse_category_key;
use redis::{Value, cmd};
use tokio::time::Instant;

use super::{MAX_BATCH_COMMANDS, RedisCommandClient};
use crate::backend::redis::failure::RedisConnectionError;
use crate::backend::redis::key_scan::KeyScan;
use crate::backend::redis::watch_list::{MAX_KEYS, RedisWatchList};
use crate::error::{RegistryError, RegistryErrorKind};

/// The reply to `HGETALL`.
pub(super) struct HashReply {
    pub(super) key: Arc<str>,
    /// The server's time of the read.
    pub(super) time: i64,
    /// The error says that the hash is too large.
    pub(super) fields: Result<Value, String>,
}

impl RedisCommandClient {
    /// Reads all keys of a watch list. Searches for them first if a watch needs all interfaces. With
    /// `after_outage`, the watches are notified even without a change, and end if the search fails.
    pub(in crate::backend::redis) async fn read_all(
        &mut self,
        list: &mut RedisWatchList,
        after_outage: bool,
    ) -> Result<(), RedisConnectionError> {
        let needs_search = list.watches_all_interfaces();
        if needs_search {
            match self.find_keys().await? {
                Ok(keys) => list.apply_search(&keys),
                Err(error) => list.search_failed(&error, after_outage),
            }
        }
        let failures = self.read_keys(&list.keys(), list, after_outage).await?;
        if let Some(error) = failures.first().filter(|_| needs_search) {
            let count = failures.len();
            tracing::warn!(%error, count, "cannot read some services");
        }
        Ok(())
    }

    /// Reads keys into a watch list, and rejects those that cannot be read. Keeps the last known content of
    /// a key. With `report`, the watches are notified even without a change. Returns an error for each key
    /// that could not be read.
    pub(in crate::backend::redis) async fn read_keys(
        &mut self,
        keys: &[Arc<str>],
        list: &mut RedisWatchList,
        report: bool,
    ) -> Result<Vec<RegistryError>, RedisConnectionError> {
        let mut failures = Vec::new();
        let mut batches: Vec<_> = keys.rchunks(MAX_BATCH_COMMANDS).collect();
        while !batches.is_empty() {
            for HashReply { key, time, fields } in self.read_last_batch(&mut batches).await? {
                if let Err(text) = fields.and_then(|fields| list.apply_reply(&key, &fields, time, report)) {
                    let error = self.settings.command_error("cannot read", &key, &text);
                    if !list.is_known(&key) {
                        list.key_rejected(&key, &error);
                    }
                    failures.push(error);
                }
            }
        }
        Ok(failures)
    }

    /// Reads the last of `batches`. If its hashes together exceed the limit of a reply, it is replaced by a batch
    /// for each key, so that one oversized hash does not hide the others.
    pub(super) async fn read_last_batch(
        &mut self,
        batches: &mut Vec<&[Arc<str>]>,
    ) -> Result<Vec<HashReply>, RedisConnectionError> {
        let batch = batches.pop().unwrap_or_default();
        let commands = batch.iter().map(|key| cmd("HGETALL").arg(&**key).take()).collect();
        let reason = match self.execute_with_time(commands).await {
            Ok((time, replies)) => {
                let hashes = batch.iter().zip(replies).map(|(key, fields)| HashReply {
                    key: Arc::clone(key),
                    time,
                    fields: Ok(fields),
                });
                return Ok(hashes.collect());
            }
            Err(RedisConnectionError(reason)) if self.connection.has_oversized_reply() => reason,
            Err(error) => return Err(error),
        };
        self.connection.reopen().await?;
        if let [key] = batch {
            return Ok(vec![HashReply {
                key: Arc::clone(key),
                time: self.clock.time_at(Instant::now()),
                fields: Err(reason.to_string()),
            }]);
        }
        batches.extend(batch.rchunks(1));
        Ok(Vec::new())
    }

    /// Finds all keys of the registry.
    pub(in crate::backend::redis) async fn find_keys(
        &mut self,
    ) -> Result<Result<Vec<Arc<str>>, RegistryError>, RedisConnectionError> {
        let root = Arc::clone(&self.settings.root);
        let deadline = Instant::now() + self.settings.request_timeout;
        let mut found = HashSet::new();
        let mut scan = KeyScan::start(&mut self.connection, &root).await?;
        loop {
            let keys = match scan.next_page(&mut self.connection).await? {
                Ok(keys) => keys,
                Err(text) => {
                    let error = self.settings.command_error("cannot search for services", &root, &text);
                    return Ok(Err(error));
                }
            };
            for key in keys {
                if let Some((interface, category)) = parse_category_key(&root, &key) {
                    found.insert(self.settings.key(interface, category));
                }
            }
            if found.len() > MAX_KEYS {
                let what =
                    format!("the registry has more than {MAX_KEYS} keys, the limit for a query of all interfaces");
                return Ok(Err(self.error(RegistryErrorKind::Failed, what)));
            }
            if scan.is_done() {
                return Ok(Ok(found.into_iter().collect()));
            }
            if Instant::now() > deadline {
                let what = format!(
                    "the search for services took longer than {:?}",
                    self.settings.request_timeout
                );
                return Ok(Err(self.error(RegistryErrorKind::TimedOut, what)));
            }
        }
    }

    fn error(&self, kind: RegistryErrorKind, what: String) -> RegistryError {
        RegistryError::new(kind, Arc::clone(&self.settings.address), what)
    }
}
