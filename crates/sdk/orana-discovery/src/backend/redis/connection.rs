//! The connection for commands, whether Redis is one server, a master with sentinels or a cluster. It does not
//! interpret the replies; an error of the server is a reply, too.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use redis::cluster_routing::Slot;
use redis::{Cmd, Value, cmd};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::clock::ServerClock;
use super::cluster::{RedisCluster, slot_of_each_master};
use super::failure::{RedisConnectionError, error_text, is_access_error};
use super::sentinel::SentinelClient;
use super::server_connection::{ServerConnection, role_name};
use super::settings::{RedisSettings, RedisTopology};
use super::subscription::RedisSubscription;
use crate::backend::reconnect_loop::{SessionError, connect_first};
use crate::backend::server_address::ServerAddress;

/// After an error, a connection stays unusable.
pub(crate) struct RedisConnection {
    settings: Arc<RedisSettings>,
    /// The server, sentinel or node of the URL with which the connection began.
    entrance: ServerAddress,
    /// The address of `server`.
    address: ServerAddress,
    /// Gets all commands, unless there is a cluster. Its monitor is that of the whole connection.
    server: ServerConnection,
    cluster: Option<RedisCluster>,
    /// The task that asks the sentinels.
    failover_watch: JoinSet<()>,
}

/// Connects through the first available server of the first `count` ones, and returns its index.
pub(crate) async fn connect(
    settings: &Arc<RedisSettings>,
    count: usize,
) -> Result<(usize, (RedisConnection, ServerClock)), SessionError> {
    let servers = settings.servers.iter().enumerate().take(count);
    connect_first(servers, |server| RedisConnection::open(settings, server)).await
}

impl RedisConnection {
    /// Connects through one server of the URL, authenticates, and checks that Redis accepts registrations.
    pub(super) async fn open(
        settings: &Arc<RedisSettings>,
        entrance: &ServerAddress,
    ) -> Result<(RedisConnection, ServerClock), SessionError> {
        Box::pin(RedisConnection::open_through(settings, entrance)).await
    }

    async fn open_through(
        settings: &Arc<RedisSettings>,
        entrance: &ServerAddress,
    ) -> Result<(RedisConnection, ServerClock), SessionError> {
        let RedisTopology::Sentinel { master_name } = &settings.topology else {
            return RedisConnection::open_at(settings, entrance, entrance.clone()).await;
        };
        let mut sentinel = SentinelClient::new(Arc::clone(settings), Arc::clone(master_name), entrance.clone());
        let master = sentinel.master().await?;
        let opened = RedisConnection::open_at(settings, entrance, master.clone()).await;
        let name_master = |error| map_reason(error, |reason| format!("master {master}: {reason}"));
        let (mut connection, clock) = opened.map_err(name_master)?;
        let monitor = Arc::clone(&connection.server.monitor);
        connection.failover_watch.spawn(sentinel.watch(master, monitor));
        Ok((connection, clock))
    }

    async fn open_at(
        settings: &Arc<RedisSettings>,
        entrance: &ServerAddress,
        address: ServerAddress,
    ) -> Result<(RedisConnection, ServerClock), SessionError> {
        let mut server = ServerConnection::open(settings, &address).await?;
        server.authenticate(settings).await?;
        let mut cluster = None;
        if settings.topology == RedisTopology::Cluster {
            // The crate would hide why this node refuses.
            if let Some(text) = error_text(&server.request(cmd("CLUSTER").arg("SLOTS")).await?) {
                return Err(connect_error(settings, &text));
            }
            cluster = Some(RedisCluster::connect(settings, &address, &server.monitor).await?);
        }
        let mut connection = RedisConnection {
            settings: Arc::clone(settings),
            entrance: entrance.clone(),
            address,
            server,
            cluster,
            failover_watch: JoinSet::new(),
        };
        let clock = connection.prepare().await?;
        Ok((connection, clock))
    }

    /// Reads the clock, checks the role and selects the database.
    async fn prepare(&mut self) -> Result<ServerClock, SessionError> {
        let database = self.settings.database;
        let mut commands = vec![cmd("TIME"), cmd("ROLE")];
        if database != 0 {
            commands.push(cmd("SELECT").arg(database).take());
        }
        let sent_at = Instant::now();
        let mut replies = self.execute(&commands).await?.into_iter();
        let time = replies.next().unwrap_or_default();
        let role = replies.next().unwrap_or_default();
        match role_name(&role) {
            Some("slave") => {
                let reason = "the server is a replica and accepts no registrations; set the address of its master";
                return Err(SessionError::Unreachable(reason.into()));
            }
            Some("sentinel") => {
                let reason = "the server is a sentinel; set `redis-client=sentinel` and `master.name`";
                return Err(SessionError::Rejected(reason.into()));
            }
            // If the role is unknown, the first registration shows whether the server is a replica.
            _ => {}
        }
        if let Some(text) = error_text(&time) {
            return Err(connect_error(&self.settings, &text));
        }
        if let Some(text) = replies.next().as_ref().and_then(error_text) {
            return Err(SessionError::Rejected(format!(
                "cannot select database {database}: {text}"
            )));
        }
        ServerClock::from_reply(&time, sent_at)
            .ok_or_else(|| SessionError::Unreachable("the server does not reply to `TIME`, so it is not Redis".into()))
    }

    /// Sends commands and returns a reply to each. The first argument of a command is its key or channel, and
    /// commands with the same key run in their order.
    pub(crate) async fn execute(&mut self, commands: &[Cmd]) -> Result<Vec<Value>, RedisConnectionError> {
        let monitor = Arc::clone(&self.server.monitor);
        let limit = self.settings.request_timeout;
        monitor.renew();
        match &self.cluster {
            Some(cluster) => monitor.supervise(limit, cluster.send_all(commands)).await,
            None => monitor.supervise(limit, self.server.send_all(commands)).await,
        }
    }

    /// Sends commands together to the server that has `slot`, and returns the last reply.
    pub(super) async fn execute_at(&mut self, slot: Slot, commands: &[Cmd]) -> Result<Value, RedisConnectionError> {
        let mut replies = match &mut self.cluster {
            Some(cluster) => {
                self.server.monitor.renew();
                let replies = cluster.send_to(slot, commands);
                let limit = self.settings.request_timeout;
                self.server.monitor.supervise(limit, replies).await?
            }
            None => self.execute(commands).await?,
        };
        // The first error explains the others.
        let first_error = replies.iter().find(|reply| matches!(reply, Value::ServerError(_)));
        Ok(first_error.cloned().or_else(|| replies.pop()).unwrap_or_default())
    }

    /// Runs `commands` unless `key` has changed since its `WATCH`. The reply is an array if they ran, and nil if
    /// the key has changed.
    pub(crate) async fn commit(&mut self, key: &[u8], commands: [Cmd; 2]) -> Result<Value, RedisConnectionError> {
        let [change, message] = commands;
        let transaction = [cmd("MULTI"), change, message, cmd("EXEC")];
        self.execute_at(Slot::for_key(key), &transaction).await
    }

    /// Ends the `WATCH` of `key` without a transaction.
    pub(crate) async fn unwatch(&mut self, key: &[u8]) -> Result<(), RedisConnectionError> {
        self.execute_at(Slot::for_key(key), &[cmd("UNWATCH")]).await.map(drop)
    }

    /// Checks that all masters of a cluster answer, and keeps them from closing idle connections.
    pub(super) async fn ping_cluster(&mut self) -> Result<(), RedisConnectionError> {
        if let Some(cluster) = &mut self.cluster {
            self.server.request(&cmd("PING")).await?;
            let limit = self.settings.request_timeout;
            self.server.monitor.supervise(limit, cluster.ping()).await?;
        }
        Ok(())
    }

    /// One slot of each server that has keys.
    pub(super) async fn shards(&mut self) -> Result<Vec<Slot>, RedisConnectionError> {
        if self.cluster.is_none() {
            return Ok(vec![Slot::for_key(&*self.settings.root)]);
        }
        let reply = self.server.request(cmd("CLUSTER").arg("SLOTS")).await?;
        slot_of_each_master(&reply).ok_or_else(|| RedisConnectionError::new("invalid reply to `CLUSTER SLOTS`"))
    }

    /// Opens a connection for Pub/Sub to the same server. Each node of a cluster gets all messages.
    pub(crate) async fn open_subscription(&self) -> Result<RedisSubscription, SessionError> {
        RedisSubscription::open(&self.settings, &self.address, &self.server.login).await
    }

    /// Whether the connection has failed because a reply was too large.
    pub(super) fn has_oversized_reply(&self) -> bool {
        self.server.monitor.is_exceeded()
    }

    /// Replaces a failed connection.
    pub(super) async fn reopen(&mut self) -> Result<(), RedisConnectionError> {
        let opened = RedisConnection::open(&self.settings, &self.entrance).await;
        let (connection, _) = opened.map_err(|error| {
            let (SessionError::Rejected(reason) | SessionError::Unreachable(reason)) = error;
            RedisConnectionError::new(reason)
        })?;
        *self = connection;
        Ok(())
    }

    /// Waits until the connection fails. Cancel-safe.
    pub(crate) async fn closed(&self) -> RedisConnectionError {
        self.server.monitor.failed().await
    }
}

fn map_reason(error: SessionError, change: impl FnOnce(&str) -> String) -> SessionError {
    match error {
        SessionError::Rejected(reason) => SessionError::Rejected(change(&reason)),
        SessionError::Unreachable(reason) => SessionError::Unreachable(change(&reason)),
    }
}

fn connect_error(settings: &RedisSettings, text: &str) -> SessionError {
    if text.contains("cluster support disabled") {
        return SessionError::Rejected(format!("{text}; remove `redis-client=cluster`"));
    }
    if !is_access_error(text) {
        return SessionError::Unreachable(text.to_owned());
    }
    let hint = match settings.credentials {
        None => "; set a user and password in the registry's URL",
        Some(_) => "",
    };
    SessionError::Rejected(format!("{text}{hint}"))
}
