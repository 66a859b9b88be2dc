//! Reads category hashes and finds their keys.

use std::collections::HashSet;
use std::sync::Arc;

use orana_wire::redis::{RedisCommand, RedisReply, escape_pattern, parse_category_key};
use tokio::time::Instant;

use super::{MAX_BATCH_COMMANDS, RedisCommandClient};
use crate::backend::redis::failure::RedisConnectionError;
use crate::backend::redis::watch_list::{MAX_KEYS, RedisWatchList};
use crate::error::{RegistryError, RegistryErrorKind};

/// Number of keys that the server examines in one step of `SCAN`.
const SCAN_COUNT: &str = "1000";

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

    /// Reads keys into a watch list, and refuses those that cannot be read. Keeps the last known content of
    /// a key. With `report`, the watches are notified even without a change. Returns an error for each key
    /// that could not be read.
    pub(in crate::backend::redis) async fn read_keys(
        &mut self,
        keys: &[Arc<str>],
        list: &mut RedisWatchList,
        report: bool,
    ) -> Result<Vec<RegistryError>, RedisConnectionError> {
        let mut failures = Vec::new();
        for batch in keys.chunks(MAX_BATCH_COMMANDS) {
            let commands = batch.iter().map(|key| RedisCommand::new("HGETALL").with(&**key));
            let (now, replies) = self.execute_with_time(commands.collect()).await?;
            for (key, reply) in batch.iter().zip(replies) {
                if let Err(text) = list.apply_reply(key, &reply, now, report) {
                    let error = self.settings.command_error("cannot read", key, &text);
                    if !list.is_known(key) {
                        list.key_refused(key, &error);
                    }
                    failures.push(error);
                }
            }
        }
        Ok(failures)
    }

    /// Finds all keys of the registry.
    pub(in crate::backend::redis) async fn find_keys(
        &mut self,
    ) -> Result<Result<Vec<Arc<str>>, RegistryError>, RedisConnectionError> {
        let root = Arc::clone(&self.settings.root);
        let pattern = format!("{}*", escape_pattern(&root));
        let deadline = Instant::now() + self.settings.request_timeout;
        let mut found = HashSet::new();
        let mut cursor = b"0".to_vec();
        loop {
            let step = RedisCommand::new("SCAN").with(&cursor);
            let step = step.with("MATCH").with(&pattern).with("COUNT").with(SCAN_COUNT);
            let reply = self.execute(&[step]).await?.into_iter().next();
            let keys = match reply {
                Some(RedisReply::Array(parts)) => match <[RedisReply; 2]>::try_from(parts) {
                    Ok([RedisReply::Text(next), RedisReply::Array(keys)]) => {
                        cursor = next.to_vec();
                        keys
                    }
                    _ => return Err(RedisConnectionError::new("invalid reply to `SCAN`")),
                },
                Some(RedisReply::Error(text)) => {
                    return Ok(Err(self.settings.command_error(
                        "cannot search for services",
                        &root,
                        &text,
                    )));
                }
                _ => return Err(RedisConnectionError::new("invalid reply to `SCAN`")),
            };
            for key in keys {
                if let RedisReply::Text(key) = key
                    && let Some((interface, category)) = parse_category_key(&root, &key)
                {
                    found.insert(self.settings.key(interface, category));
                }
            }
            if found.len() > MAX_KEYS {
                let what =
                    format!("the registry has more than {MAX_KEYS} keys, the limit for a query of all interfaces");
                return Ok(Err(self.error(RegistryErrorKind::Failed, what)));
            }
            if cursor == b"0" {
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
