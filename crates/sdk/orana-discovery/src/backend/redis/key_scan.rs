//! Searches for the keys below the root of a registry, page by page, at each master.

use orana_wire::redis::escape_pattern;
use redis::cluster_routing::Slot;
use redis::cmd;

use super::connection::RedisConnection;
use super::failure::{RedisConnectionError, error_text};

/// Number of keys that the server examines in one step of `SCAN`.
const SCAN_COUNT: usize = 1000;

pub(super) struct KeyScan {
    pattern: String,
    /// A slot of each master that is left. The last one is being searched.
    shards: Vec<Slot>,
    cursor: u64,
}

impl KeyScan {
    pub(super) async fn start(connection: &mut RedisConnection, root: &str) -> Result<KeyScan, RedisConnectionError> {
        Ok(KeyScan {
            pattern: format!("{}*", escape_pattern(root)),
            shards: connection.shards().await?,
            cursor: 0,
        })
    }

    pub(super) fn is_done(&self) -> bool {
        self.shards.is_empty()
    }

    /// The next keys, which may be none. The inner error is the rejection of the server.
    pub(super) async fn next_page(
        &mut self,
        connection: &mut RedisConnection,
    ) -> Result<Result<Vec<Vec<u8>>, String>, RedisConnectionError> {
        let Some(&shard) = self.shards.last() else {
            return Ok(Ok(Vec::new()));
        };
        let mut step = cmd("SCAN");
        step.arg(self.cursor).arg("MATCH").arg(&self.pattern);
        step.arg("COUNT").arg(SCAN_COUNT);
        let reply = connection.execute_at(shard, &[step]).await?;
        if let Some(text) = error_text(&reply) {
            return Ok(Err(text));
        }
        let page = redis::from_redis_value::<(u64, Vec<Vec<u8>>)>(reply);
        let (cursor, keys) = page.map_err(|_| RedisConnectionError::new("invalid reply to `SCAN`"))?;
        self.cursor = cursor;
        if cursor == 0 {
            self.shards.pop();
        }
        Ok(Ok(keys))
    }
}
