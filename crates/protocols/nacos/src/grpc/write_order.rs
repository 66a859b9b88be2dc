//! Keeps a client's later write to a service or config from overtaking an earlier one.
//!
//! A client sends its next write when the previous one has timed out, or from another thread. The earlier one may then still
//! wait for its login, its turn or its lease. So the writes to one subject form a line, and each starts when the previous one
//! has ended. Writes to different subjects do not wait for each other.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ahash::RandomState;
use orana_member::panic_policy::Mutex;
use orana_wire::nacos::ClientRequest;
use tokio::sync::Notify;
use tokio::task::coop::unconstrained;
use xxhash_rust::xxh3::Xxh3DefaultBuilder;

use crate::config::config_id_of_key;
use crate::naming::service_id;

/// The threads of an application put no more writes than this behind other writes.
const MAX_USUAL_FOLLOWERS: usize = 4;

/// The lines of one connection, by a hash of their subject. A line exists while it has writes, so the limit on the calls
/// of a connection bounds them.
#[derive(Default)]
pub(super) struct WriteOrder(Mutex<WriteLines>);

#[derive(Default)]
struct WriteLines {
    by_subject: HashMap<u64, Arc<WriteLine>, RandomState>,
    /// The sum over the lines.
    writes: usize,
}

#[derive(Default)]
struct WriteLine {
    /// Held by the first write. tokio grants it in the order of the requests.
    first: tokio::sync::Mutex<()>,
    /// Changes only while the table is locked.
    writes: AtomicUsize,
    urgent_writes: AtomicUsize,
    has_urgent_write: Notify,
}

/// The place of one write. Dropping it leaves the line.
pub(super) struct WritePlace<'o> {
    order: &'o WriteOrder,
    subject: u64,
    line: Arc<WriteLine>,
    is_urgent: bool,
    /// Whether the write is behind another one, and unusually many of its connection are.
    pub(super) is_in_backlog: bool,
}

/// Identifies the service or config that a request changes, however it is spelled. `None` for a read, and for a name that is
/// invalid.
pub(super) fn written_subject(request: &ClientRequest) -> Option<u64> {
    let hasher = Xxh3DefaultBuilder::new();
    let config = match request {
        ClientRequest::ChangeInstances { service, .. } => {
            let id = service_id(&service.namespace, &service.group_name, &service.service_name);
            return id.ok().map(|id| hasher.hash_one(id));
        }
        ClientRequest::PublishConfig(publication) => &publication.key,
        ClientRequest::RemoveConfig { key, .. } => key,
        _ => return None,
    };
    config_id_of_key(config).ok().map(|id| hasher.hash_one(id))
}

impl WriteOrder {
    /// A write `is_urgent` if it must never wait for a turn, and so must not wait for the turn of an earlier write either.
    pub(super) fn enter(&self, subject: u64, is_urgent: bool) -> WritePlace<'_> {
        let mut lines = self.0.lock();
        let line = lines.by_subject.entry(subject).or_default().clone();
        let is_follower = line.writes.fetch_add(1, Ordering::Relaxed) > 0;
        lines.writes += 1;
        let is_in_backlog = is_follower && lines.writes - lines.by_subject.len() > MAX_USUAL_FOLLOWERS;
        drop(lines);
        if is_urgent {
            line.urgent_writes.fetch_add(1, Ordering::AcqRel);
            line.has_urgent_write.notify_waiters();
        }
        WritePlace {
            order: self,
            subject,
            line,
            is_urgent,
            is_in_backlog,
        }
    }
}

impl WritePlace<'_> {
    /// Waits for the earlier writes. The first poll fixes the order, and later writes wait until the result is dropped.
    pub(super) async fn wait_until_first(&self) -> impl Sized {
        // A task that has used up its budget would otherwise yield before it has joined the queue of the lock.
        unconstrained(self.line.first.lock()).await
    }

    /// Completes when an urgent write is in the line.
    pub(super) async fn hurried(&self) {
        let line = &self.line;
        let arrival = line.has_urgent_write.notified();
        if line.urgent_writes.load(Ordering::Acquire) == 0 {
            arrival.await;
        }
    }
}

impl Drop for WritePlace<'_> {
    fn drop(&mut self) {
        if self.is_urgent {
            self.line.urgent_writes.fetch_sub(1, Ordering::AcqRel);
        }
        let mut lines = self.order.0.lock();
        if self.line.writes.fetch_sub(1, Ordering::Relaxed) == 1 {
            lines.by_subject.remove(&self.subject);
        }
        lines.writes -= 1;
        if lines.writes == 0 {
            lines.by_subject.shrink_to_fit();
        }
    }
}
