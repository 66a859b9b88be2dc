//! Watches the shared nodes at one member. No read may show a change before its event, and a watch fires
//! once.

use std::sync::Arc;

use orana_member::{MemberHandle, PendingWakeups, WatchEvent, WatchHandle, WatchKind, WatchObserver};
use orana_state::{State, Zxid};
use parking_lot::Mutex;

use super::history::{SHARED_NODES, shared_path};

/// No client writes this node, so its persistent watch fires only when a snapshot replaces the state.
const SNAPSHOT_MARKER: &str = "/unwritten";

#[derive(Default)]
struct ReceivedEvents(Mutex<Vec<(Zxid, String)>>);

impl WatchObserver for ReceivedEvents {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        self.0.lock().push((event.zxid, event.path.to_owned()));
    }
}

pub(super) struct WatchingClient {
    events: Arc<ReceivedEvents>,
    watches: WatchHandle,
    /// The position of the previous read, and the last change of each node then.
    previous: Option<(Zxid, [Option<Zxid>; SHARED_NODES])>,
}

impl WatchingClient {
    pub(super) fn new(member: &MemberHandle) -> WatchingClient {
        let events = Arc::new(ReceivedEvents::default());
        let watches = member.register_observer(events.clone());
        watches.add(SNAPSHOT_MARKER, WatchKind::Persistent);
        WatchingClient {
            events,
            watches,
            previous: None,
        }
    }

    /// Reads the nodes and sets their watches again. Returns the violation.
    pub(super) fn read(&mut self, state: &State) -> Result<(), String> {
        let events = std::mem::take(&mut *self.events.0.lock());
        let changed = std::array::from_fn(|node| {
            self.watches.add(&shared_path(node), WatchKind::Data);
            state.node(&shared_path(node)).map(|found| found.stat().mzxid)
        });
        let Some((read_at, before)) = self.previous.replace((state.zxid(), changed)) else {
            return Ok(());
        };
        // A protocol adapter closes its connections then, and the clients set their watches again.
        if events.iter().any(|(_, path)| path == SNAPSHOT_MARKER) {
            return Ok(());
        }
        let has_right_count = |node: usize| match events.iter().filter(|(_, path)| *path == shared_path(node)).count() {
            0 => before[node] == changed[node],
            // The node may have been created and deleted.
            1 => before[node] != changed[node] || changed[node].is_none(),
            _ => false,
        };
        let is_in_order = events.is_sorted() && events.iter().all(|(zxid, _)| read_at < *zxid && *zxid <= state.zxid());
        if is_in_order && (0..SHARED_NODES).all(has_right_count) {
            Ok(())
        } else {
            Err(format!(
                "{before:?} at {read_at:#x} has become {changed:?}, with the events {events:?}"
            ))
        }
    }
}
