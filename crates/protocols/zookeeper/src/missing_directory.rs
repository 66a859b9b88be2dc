//! Makes Dubbo clients subscribe again when a directory that was missing has been created.
//!
//! A Java client of Dubbo creates a directory of the registry only once. After a server with an empty tree
//! has replaced the old one, the client lists the directory without creating it. The list fails, so no
//! watch exists, and the client never asks again. But it repeats its subscriptions whenever it reconnects
//! with the same session. The server therefore closes its connection once the directory exists.

use std::collections::HashSet;
use std::sync::Weak;
use std::time::{Duration, Instant};

use orana_core::registry::tree::category_of_directory;
use orana_member::{PendingWakeups, WatchEvent, WatchEventKind, WatchHandle, WatchKind, WatchObserver};
use orana_state::State;
use orana_wire::zookeeper::ClientRequest;

use crate::client_connection::ClientConnection;
use crate::read::MAX_WATCHES_PER_CONNECTION;
use crate::response_queue::ResponseQueue;

/// Other clients follow a failed list with `exists`, which may still be on its way when the directory is created.
const FOLLOW_UP_TIME: Duration = Duration::from_millis(500);

/// Directories that were created after the client failed to list them, and that it has not asked about since.
pub(crate) struct UnnoticedDirectories {
    paths: HashSet<String>,
    pub(crate) disconnect_at: Instant,
}

/// Schedules a disconnect when a directory that the client could not list is created.
struct DirectoryObserver(Weak<ClientConnection>);

impl WatchObserver for DirectoryObserver {
    fn notify(&self, event: &WatchEvent<'_>, wakeups: &mut PendingWakeups) {
        if event.kind == WatchEventKind::Created
            && let Some(connection) = self.0.upgrade()
        {
            let mut queue = connection.queue.lock();
            let unnoticed = queue.unnoticed_directories.get_or_insert_with(|| {
                Box::new(UnnoticedDirectories {
                    paths: HashSet::new(),
                    disconnect_at: Instant::now() + FOLLOW_UP_TIME,
                })
            });
            unnoticed.paths.insert(event.path.to_owned());
            connection.notify_task(&mut queue, wakeups);
        }
    }
}

impl ClientConnection {
    /// Starts to close the connection if the client has not followed up on a created directory in time.
    pub(crate) fn close_for_unnoticed_directories(&self, queue: &mut ResponseQueue) {
        let unnoticed = &mut queue.unnoticed_directories;
        if let Some(overdue) = unnoticed.take_if(|unnoticed| unnoticed.disconnect_at <= Instant::now()) {
            tracing::debug!(
                peer = %self.peer,
                path = overdue.paths.iter().min(),
                "directory was created; closing the connection so that the client subscribes again"
            );
            queue.close_when_answered();
        }
    }

    /// Called after a read was answered. Remembers a directory of the registry that the client could not
    /// list and for which it has no watch. `own` holds the watches of the client.
    pub(crate) fn track_missing_directory(
        &self,
        state: &State,
        own: &WatchHandle,
        request: &ClientRequest<'_>,
        queue: &mut ResponseQueue,
    ) {
        let (request, listed) = match request {
            ClientRequest::GetChildren(request) | ClientRequest::GetChildren2(request) => (request, true),
            ClientRequest::Exists(request) => (request, false),
            _ => return,
        };
        let Some(path) = request.path.as_deref().filter(|_| request.watch) else {
            return;
        };
        if let Some(unnoticed) = &mut queue.unnoticed_directories {
            unnoticed.paths.remove(path);
            if unnoticed.paths.is_empty() {
                queue.unnoticed_directories = None;
            }
        }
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
