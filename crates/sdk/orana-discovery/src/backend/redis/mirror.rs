//! The other servers of `cluster=replicate`. Each registration is written to all of them as well,
//! without waiting for them. A server that was unavailable receives the missing changes later.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};

use super::command_client::{RedisChange, RedisChangeKind, RedisCommandClient};
use super::connection::RedisConnection;
use super::failure::RedisConnectionError;
use super::registrations::RedisRegistrations;
use super::settings::{RedisSettings, RedisTopology};
use crate::backend::reconnect_loop::{REJECTED_RETRY_DELAY, SessionError};
use crate::backend::server_address::ServerAddress;

/// Maximum number of changes in the queue of a server. If the queue is full, the task restarts with all
/// current registrations.
const MAX_QUEUED_CHANGES: usize = 1024;

/// Maximum number of unregistrations and persistent entries that are kept for an unavailable server. The
/// oldest are dropped. Dynamic registrations are not counted, because they are renewed anyway.
const MAX_OFFLINE_CHANGES: usize = 1024;

/// Maximum number of changes that are written together.
const MAX_BATCH_CHANGES: usize = 128;

/// The other servers. None for `cluster=failover`.
pub(super) struct MirrorSet {
    settings: Arc<RedisSettings>,
    mirrors: Vec<MirrorHandle>,
}

struct MirrorHandle {
    server: ServerAddress,
    commands: mpsc::Sender<MirrorCommand>,
    task: JoinHandle<()>,
}

enum MirrorCommand {
    Change(RedisChange),
    /// Remove all our registrations and confirm.
    UnregisterAll(oneshot::Sender<()>),
}

/// The task that writes to one server.
struct MirrorTask {
    settings: Arc<RedisSettings>,
    server: ServerAddress,
    registrations: RedisRegistrations,
    /// Changes that are not written yet.
    pending: VecDeque<RedisChange>,
}

impl MirrorSet {
    /// Starts a task for each server except `server`, which has the registrations already.
    pub(super) fn start(server: usize, settings: &Arc<RedisSettings>, registrations: &RedisRegistrations) -> MirrorSet {
        let is_replicated = settings.topology == RedisTopology::Replicate;
        let servers = settings.servers.iter().enumerate();
        let others = servers.filter(|(index, _)| is_replicated && *index != server);
        MirrorSet {
            mirrors: others
                .map(|(_, server)| MirrorHandle::start(settings, server, registrations))
                .collect(),
            settings: Arc::clone(settings),
        }
    }

    /// Sends a change to each server; `registrations` contains all registrations after the change.
    pub(super) fn send(&mut self, change: RedisChange, registrations: &RedisRegistrations) {
        for mirror in &mut self.mirrors {
            if mirror.commands.try_send(MirrorCommand::Change(change.clone())).is_err() {
                tracing::warn!(server = %mirror.server, "the server is too slow; restarting with all current registrations");
                *mirror = MirrorHandle::start(&self.settings, &mirror.server, registrations);
            }
        }
    }

    /// Removes our registrations from all servers. Entries of an unavailable server expire.
    pub(super) fn unregister_all(&self) -> impl Future<Output = ()> + use<> {
        let senders: Vec<_> = self.mirrors.iter().map(|mirror| mirror.commands.clone()).collect();
        async {
            let unregister = |sender: mpsc::Sender<MirrorCommand>| async move {
                let (reply, done) = oneshot::channel();
                if sender.send(MirrorCommand::UnregisterAll(reply)).await.is_ok() {
                    // An error means that the task has ended.
                    let _ = done.await;
                }
            };
            join_all(senders.into_iter().map(unregister)).await;
        }
    }
}

impl MirrorHandle {
    fn start(
        settings: &Arc<RedisSettings>,
        server: &ServerAddress,
        registrations: &RedisRegistrations,
    ) -> MirrorHandle {
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_CHANGES);
        let task = MirrorTask {
            settings: Arc::clone(settings),
            server: server.clone(),
            registrations: registrations.clone(),
            pending: VecDeque::new(),
        };
        MirrorHandle {
            server: server.clone(),
            commands: sender,
            task: tokio::spawn(task.run(receiver)),
        }
    }
}

impl Drop for MirrorHandle {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl MirrorTask {
    /// Runs until it has removed all registrations or the channel is closed.
    async fn run(mut self, mut commands: mpsc::Receiver<MirrorCommand>) {
        loop {
            let mut connecting = std::pin::pin!({
                let (settings, server) = (Arc::clone(&self.settings), self.server.clone());
                async move { RedisConnection::open(&settings, &server).await }
            });
            let connected = loop {
                tokio::select! {
                    connected = &mut connecting => break connected,
                    command = commands.recv() => if !self.queue_change(command) { return },
                }
            };
            let (reason, delay) = match connected {
                Ok((connection, clock)) => {
                    let client = RedisCommandClient::new(Arc::clone(&self.settings), connection, clock);
                    match self.serve(client, &mut commands).await {
                        Ok(()) => return,
                        Err(RedisConnectionError(reason)) => (reason.to_string(), Duration::ZERO),
                    }
                }
                Err(SessionError::Rejected(reason)) => (reason, REJECTED_RETRY_DELAY),
                Err(SessionError::Unreachable(reason)) => (reason, self.settings.max_retry_delay),
            };
            tracing::warn!(server = %self.server, reason, "cannot write registrations to server; retrying");
            let until = Instant::now() + delay.max(Duration::from_millis(100));
            loop {
                tokio::select! {
                    () = sleep_until(until) => break,
                    command = commands.recv() => if !self.queue_change(command) { return },
                }
            }
        }
    }

    /// Keeps a change for an unavailable server. Returns `false` if the task should end.
    fn queue_change(&mut self, command: Option<MirrorCommand>) -> bool {
        let Some(MirrorCommand::Change(change)) = command else {
            return false;
        };
        // Only the last change of a URL counts. An earlier one must not be written after it.
        let is_other = |earlier: &RedisChange| (&earlier.key, &earlier.field) != (&change.key, &change.field);
        self.pending.retain(is_other);
        match change.kind {
            // The next renewal writes it.
            RedisChangeKind::Register { dynamic: true } => self.registrations.insert(&change.key, &change.field),
            _ => {
                self.registrations.remove(&change.key, &change.field);
                self.pending.push_back(change);
                if self.pending.len() > MAX_OFFLINE_CHANGES {
                    self.pending.pop_front();
                }
            }
        }
        true
    }

    async fn serve(
        &mut self,
        mut client: RedisCommandClient,
        commands: &mut mpsc::Receiver<MirrorCommand>,
    ) -> Result<(), RedisConnectionError> {
        loop {
            client.renew(&mut self.registrations, false).await?;
            let renewal = sleep(self.settings.renewal_interval());
            let mut renewal = std::pin::pin!(renewal);
            loop {
                self.flush(&mut client).await?;
                let mut received = Vec::new();
                tokio::select! {
                    () = &mut renewal => break,
                    error = client.closed() => return Err(error),
                    count = commands.recv_many(&mut received, MAX_BATCH_CHANGES) => if count == 0 { return Ok(()) },
                }
                for command in received {
                    match command {
                        MirrorCommand::Change(change) => self.pending.push_back(change),
                        MirrorCommand::UnregisterAll(reply) => {
                            self.flush(&mut client).await?;
                            client.remove_own(&self.registrations).await?;
                            // The caller may have stopped waiting.
                            let _ = reply.send(());
                            return Ok(());
                        }
                    }
                }
            }
        }
    }

    async fn flush(&mut self, client: &mut RedisCommandClient) -> Result<(), RedisConnectionError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let changes: Vec<_> = self.pending.iter().cloned().collect();
        let results = client.apply_changes(&changes, &mut self.registrations).await?;
        self.pending.clear();
        for error in results.into_iter().filter_map(Result::err) {
            tracing::warn!(server = %self.server, %error, "server rejects a change");
        }
        Ok(())
    }
}
