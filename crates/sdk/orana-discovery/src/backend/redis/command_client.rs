//! Sends the registry's commands to one server: write, renew, remove and read entries. It does not
//! decide when.

mod reading;
mod removal;
mod writing;

use std::sync::Arc;

use redis::{Cmd, Value, cmd};
use tokio::time::Instant;

use super::clock::{ServerClock, millis};
use super::connection::RedisConnection;
use super::failure::RedisConnectionError;
use super::registrations::RedisRegistrations;
use super::settings::RedisSettings;

pub(super) use writing::{RedisChange, RedisChangeKind};

/// Maximum number of commands that are sent together.
const MAX_BATCH_COMMANDS: usize = 128;

/// One server with its clock.
pub(super) struct RedisCommandClient {
    settings: Arc<RedisSettings>,
    connection: RedisConnection,
    clock: ServerClock,
}

impl RedisCommandClient {
    pub(super) fn new(
        settings: Arc<RedisSettings>,
        connection: RedisConnection,
        clock: ServerClock,
    ) -> RedisCommandClient {
        RedisCommandClient {
            settings,
            connection,
            clock,
        }
    }

    /// The server's clock as of the last reading.
    pub(super) fn clock(&self) -> ServerClock {
        self.clock
    }

    /// Reads the server's clock to check that the connection works.
    pub(super) async fn ping(&mut self) -> Result<(), RedisConnectionError> {
        self.connection.ping_cluster().await?;
        self.execute_with_time(Vec::new()).await.map(drop)
    }

    /// Waits until the connection fails.
    pub(super) async fn closed(&self) -> RedisConnectionError {
        self.connection.closed().await
    }

    async fn execute(&mut self, commands: &[Cmd]) -> Result<Vec<Value>, RedisConnectionError> {
        self.connection.execute(commands).await
    }

    /// Sends commands and returns the replies with the server's time at which they were sent.
    async fn execute_with_time(
        &mut self,
        mut commands: Vec<Cmd>,
    ) -> Result<(i64, std::vec::IntoIter<Value>), RedisConnectionError> {
        commands.insert(0, cmd("TIME"));
        let sent_at = Instant::now();
        let mut replies = self.execute(&commands).await?.into_iter();
        let clock = replies
            .next()
            .and_then(|reply| ServerClock::from_reply(&reply, sent_at));
        self.clock = clock.ok_or_else(|| RedisConnectionError::new("the server does not reply to `TIME` anymore"))?;
        Ok((self.clock.time_at(sent_at), replies))
    }

    /// The expiry for an entry that is written now.
    fn new_expiry(&self, registrations: &RedisRegistrations) -> i64 {
        self.clock.time_at(Instant::now()) + millis(self.settings.session_timeout) + registrations.expiry_offset_ms
    }
}

/// The command that reads some fields of a hash.
fn read_fields(key: &str, fields: &[Arc<str>]) -> Cmd {
    let fields: Vec<&str> = fields.iter().map(|field| &**field).collect();
    cmd("HMGET").arg(key).arg(fields).take()
}

/// The commands that remove fields of a hash and announce it.
pub(super) fn remove_fields(key: &[u8], fields: Vec<&[u8]>) -> [Cmd; 2] {
    [
        cmd("HDEL").arg(key).arg(fields).take(),
        cmd("PUBLISH").arg(key).arg("unregister").take(),
    ]
}
