//! A connection of the crate `redis` to one server: a master, a sentinel or a node of a cluster.

use std::sync::Arc;
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Cmd, Pipeline, RedisConnectionInfo, RedisResult, Value, cmd};
use tokio::task::JoinSet;

use super::failure::{NOT_REDIS, RedisConnectionError, error_code, error_text};
use super::settings::RedisSettings;
use super::socket::{LimitedSocket, SocketMonitor};
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;

/// Clones share the socket, which closes with the last of them.
#[derive(Clone)]
pub(super) struct ServerConnection {
    /// Reads and writes the socket. It is dropped first, so that its end does not count as a failure.
    _driver: Arc<JoinSet<()>>,
    pub(super) commands: MultiplexedConnection,
    pub(super) monitor: Arc<SocketMonitor>,
    /// The credentials that the server has accepted.
    pub(super) login: RedisConnectionInfo,
    request_timeout: Duration,
}

impl ServerConnection {
    /// Connects and sends nothing.
    pub(super) async fn open(
        settings: &RedisSettings,
        server: &ServerAddress,
    ) -> Result<ServerConnection, SessionError> {
        let monitor = Arc::new(SocketMonitor::default());
        let socket = LimitedSocket::open(server, settings.tls.as_ref(), Arc::clone(&monitor)).await?;
        let login = RedisConnectionInfo::default().set_skip_set_lib_name();
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        let opened = Box::pin(MultiplexedConnection::new_with_config(&login, socket, config)).await;
        let (commands, transfer) = opened.map_err(RedisConnectionError::from)?;
        let mut driver = JoinSet::new();
        let driver_monitor = Arc::clone(&monitor);
        driver.spawn(async move {
            transfer.await;
            // The socket has reported all other reasons.
            driver_monitor.fail(NOT_REDIS);
        });
        Ok(ServerConnection {
            _driver: Arc::new(driver),
            commands,
            monitor,
            login,
            request_timeout: settings.request_timeout,
        })
    }

    /// Sends one command. An error of the server is a reply.
    pub(super) async fn request(&mut self, command: &Cmd) -> Result<Value, RedisConnectionError> {
        self.monitor.renew();
        let reply = self.commands.send_packed_command(command);
        self.monitor.supervise(self.request_timeout, reply).await
    }

    /// Sends commands together, without a time limit.
    pub(super) async fn send_all(&mut self, commands: &[Cmd]) -> RedisResult<Vec<Value>> {
        let pipeline = pipeline(commands);
        self.commands.send_packed_commands(&pipeline, 0, commands.len()).await
    }

    /// Sends the credentials of the settings, if there are any. Dubbo knows no users and sends only the password,
    /// even if its URL has a user name. If the server rejects user and password but accepts the password alone,
    /// the client does the same.
    pub(super) async fn authenticate(&mut self, settings: &RedisSettings) -> Result<(), SessionError> {
        let Some(credentials) = &settings.credentials else {
            return Ok(());
        };
        let user = credentials.user.as_deref();
        let password = &*credentials.password;
        self.login = self.login.clone().set_password(password);
        let reply = self.request(cmd("AUTH").arg(user).arg(password)).await?;
        let Some(text) = error_text(&reply) else {
            if let Some(user) = user {
                self.login = self.login.clone().set_username(user);
            }
            return Ok(());
        };
        if user.is_some() && self.request(cmd("AUTH").arg(password)).await? == Value::Okay {
            tracing::info!(
                registry = &*settings.address,
                user,
                "the server rejects user and password, but accepts the password alone"
            );
            return Ok(());
        }
        if error_code(&text) == "LOADING" {
            return Err(SessionError::Unreachable(text));
        }
        let user = user.unwrap_or("default");
        Err(SessionError::Rejected(format!(
            "the server rejects the credentials of `{user}`: {text}"
        )))
    }
}

/// The commands as the crate sends them together.
pub(super) fn pipeline(commands: &[Cmd]) -> Pipeline {
    let mut pipeline = Pipeline::new();
    for command in commands {
        pipeline.add_command(command.clone());
    }
    pipeline
}

/// `master`, `slave` or `sentinel` in the reply to `ROLE`. `None` if the user has no access to that command.
pub(super) fn role_name(reply: &Value) -> Option<&str> {
    match reply.as_sequence()?.first()? {
        Value::BulkString(name) => std::str::from_utf8(name).ok(),
        _ => None,
    }
}
