//! Makes Dubbo clients subscribe again when a directory that was missing has been created.
//!
//! A Java client of Dubbo creates a directory of the registry only once. After a server with an empty tree
//! has replaced the old one, the client lists the directory without creating it. The list fails, so no
//! watch exists, and the client never asks again. But it repeats its subscriptions whenever it reconnects
//! with the same session. The server therefore closes its connection once the directory exists.

use std::sync::Weak;

use orana_core::registry::tree::category_of_directory;
use orana_member::{PendingWakeups, WatchEvent, WatchEventKind, WatchHandle, WatchKind, WatchObserver};
use orana_state::State;
use orana_wire::zookeeper::ClientRequest;

use super::client_connection::ClientConnection;
use super::read::MAX_WATCHES_PER_CONNECTION;

/// Closes a connection when a directory that the client could not list is created.
struct DirectoryObserver(Weak<ClientConnection>);

impl WatchObserver for DirectoryObserver {
    fn notify(&self, event: &WatchEvent<'_>, wakeups: &mut PendingWakeups) {
        if event.kind == WatchEventKind::Created
            && let Some(connection) = self.0.upgrade()
        {
            tracing::debug!(peer = %connection.peer, path = event.path, "directory was created; closing the connection so that the client subscribes again");
            connection.close_when_answered(wakeups);
        }
    }
}

impl ClientConnection {
    /// Called after a read was answered. Remembers a directory of the registry that the client could not
    /// list and for which it has no watch. `own` holds the watches of the client.
    pub(super) fn track_missing_directory(&self, state: &State, own: &WatchHandle, request: &ClientRequest<'_>) {
        let (request, listed) = match request {
            ClientRequest::GetChildren(request) | ClientRequest::GetChildren2(request) => (request, true),
            ClientRequest::Exists(request) => (request, false),
            _ => return,
        };
        let Some(path) = request.path.as_deref().filter(|_| request.watch) else {
            return;
        };
        let mut missing = self.missing_directories.lock();
        if !listed {
            // The client is notified of the creation.
            if let Some(missing) = &*missing {
                missing.remove(path, None);
            }
        } else if category_of_directory(path).is_some() && state.node(path).is_none() && !own.contains(path, None) {
            let missing = missing.get_or_insert_with(|| {
                let observer = DirectoryObserver(self.weak_self.clone());
                self.adapter.member.register_observer(std::sync::Arc::new(observer))
            });
            if missing.len() < MAX_WATCHES_PER_CONNECTION {
                // Beyond its share, the client gets what ZooKeeper would give: no event.
                let _ = missing.add_within(&self.share, path, WatchKind::Data);
            }
        }
    }
}
