//! The connections of gRPC clients, by the address of the client.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use ahash::RandomState;
use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;

use super::client_connection::ClientConnection;

/// Interval at which all connections are looked at.
const SUPERVISION_INTERVAL: Duration = Duration::from_secs(1);

/// All connections after their setup.
pub(super) struct ConnectionTable {
    pub(super) member: MemberHandle,
    connections: Mutex<HashMap<SocketAddr, Arc<ClientConnection>, RandomState>>,
    is_stopping: AtomicBool,
}

impl ConnectionTable {
    pub(super) fn new(member: MemberHandle) -> ConnectionTable {
        ConnectionTable {
            member,
            connections: Mutex::default(),
            is_stopping: AtomicBool::new(false),
        }
    }

    pub(super) fn insert(&self, connection: Arc<ClientConnection>) {
        let previous = self.connections.lock().insert(connection.peer, connection);
        if let Some(previous) = previous {
            previous.pushes.close();
        }
    }

    /// The connection has ended.
    pub(super) fn remove(&self, connection: &Arc<ClientConnection>) {
        let mut connections = self.connections.lock();
        // A new connection can have the address already.
        if connections
            .get(&connection.peer)
            .is_some_and(|current| Arc::ptr_eq(current, connection))
        {
            connections.remove(&connection.peer);
        }
        drop(connections);
        connection.close(self.is_stopping());
    }

    pub(super) fn len(&self) -> usize {
        self.connections.lock().len()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Acquire)
    }

    /// Renews leases, and finds dead clients. Runs until it is dropped.
    pub(super) async fn supervise(&self) {
        let mut ticks = tokio::time::interval(SUPERVISION_INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let is_removed = self.member.removal().is_some();
            let now = Instant::now();
            for connection in self.all() {
                if is_removed || connection.has_changed_account() {
                    connection.send_elsewhere()
                } else {
                    connection.supervise(now)
                }
            }
        }
    }

    /// Ends all connections. Their instances stay, because the clients come back.
    pub(super) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Release);
        self.all().iter().for_each(|connection| connection.pushes.close());
    }

    pub(super) fn all(&self) -> Vec<Arc<ClientConnection>> {
        self.connections.lock().values().cloned().collect()
    }
}
