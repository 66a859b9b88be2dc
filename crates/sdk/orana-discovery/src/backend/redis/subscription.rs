//! The connection for Pub/Sub. A subscribed connection accepts no other commands.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::Peekable;
use futures_util::{FutureExt, StreamExt};
use redis::aio::{PubSub, PubSubSink, PubSubStream};
use redis::{Msg, RedisConnectionInfo, RedisResult, Value};
use tokio::task::coop::unconstrained;

use super::failure::{NOT_REDIS, RedisConnectionError, rejection_text};
use super::settings::RedisSettings;
use super::socket::{LimitedSocket, SocketMonitor};
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;

/// After an error, a subscription stays unusable.
pub(crate) struct RedisSubscription {
    sink: PubSubSink,
    messages: Peekable<PubSubStream>,
    monitor: Arc<SocketMonitor>,
    request_timeout: Duration,
}

/// A command on the connection for Pub/Sub.
#[derive(Clone, Copy)]
pub(crate) enum PubSubCommand<'a> {
    Subscribe(&'a [Arc<str>]),
    Unsubscribe(&'a [Arc<str>]),
    SubscribePattern(&'a str),
    UnsubscribePattern(&'a str),
    Ping,
}

impl RedisSubscription {
    pub(super) async fn open(
        settings: &RedisSettings,
        server: &ServerAddress,
        login: &RedisConnectionInfo,
    ) -> Result<RedisSubscription, SessionError> {
        let monitor = Arc::new(SocketMonitor::default());
        let socket = LimitedSocket::open(server, settings.tls.as_ref(), Arc::clone(&monitor)).await?;
        let request_timeout = settings.request_timeout;
        let pubsub = monitor.supervise(request_timeout, PubSub::new(login, socket)).await?;
        let (sink, messages) = pubsub.split();
        Ok(RedisSubscription {
            sink,
            messages: messages.peekable(),
            monitor,
            request_timeout,
        })
    }

    /// Sends a command and waits for its confirmation. The inner error is the rejection of the server.
    pub(crate) async fn send(
        &mut self,
        command: PubSubCommand<'_>,
    ) -> Result<Result<(), String>, RedisConnectionError> {
        let confirmation = confirm(&mut self.sink, command);
        let result = self.monitor.supervise(self.request_timeout, confirmation).await?;
        self.renew_allowance();
        Ok(result)
    }

    /// Waits for the next message. Cancel-safe.
    pub(crate) async fn next_message(&mut self) -> Result<Msg, RedisConnectionError> {
        let Some(message) = self.messages.next().await else {
            // The socket has reported all other reasons.
            self.monitor.fail(NOT_REDIS);
            return Err(self.monitor.failed().await);
        };
        self.renew_allowance();
        Ok(message)
    }

    /// Messages count against the allowance until the queue of the crate is empty.
    fn renew_allowance(&mut self) {
        // Without `unconstrained`, a full queue looks empty to a task that has run for long.
        let queued = unconstrained(Pin::new(&mut self.messages).peek()).now_or_never();
        if queued.is_none() {
            self.monitor.renew();
        }
    }
}

async fn confirm(sink: &mut PubSubSink, command: PubSubCommand<'_>) -> RedisResult<Result<(), String>> {
    let result = match command {
        PubSubCommand::Subscribe(channels) => sink.subscribe(names(channels)).await,
        PubSubCommand::Unsubscribe(channels) => sink.unsubscribe(names(channels)).await,
        PubSubCommand::SubscribePattern(pattern) => sink.psubscribe(pattern).await,
        PubSubCommand::UnsubscribePattern(pattern) => sink.punsubscribe(pattern).await,
        PubSubCommand::Ping => sink.ping::<Value>().await.map(drop),
    };
    match result {
        Ok(()) => Ok(Ok(())),
        Err(error) => rejection_text(&error).map(Err).ok_or(error),
    }
}

fn names(channels: &[Arc<str>]) -> Vec<String> {
    channels.iter().map(|channel| channel.to_string()).collect()
}
