//! Maps a change to the events of each kind of watch, with the rules of ZooKeeper 3.9 (`DataTree`,
//! `WatchManager`).
//!
//! ```text
//!                  watches of P                                                 watches of the parent Q
//!  change of P     data, persistent   child          recursive (P or an ancestor)  child, persistent
//!  created         NodeCreated P                     NodeCreated P                 ChildrenChanged Q
//!  deleted         NodeDeleted P      NodeDeleted P  NodeDeleted P                 ChildrenChanged Q
//!  data set        NodeDataChanged P                 NodeDataChanged P
//! ```

use std::time::Instant;

use orana_state::system::SYSTEM_PREFIX;
use orana_state::{ChangeKind, State, TreeChange, path};

use super::busy_directories::{BusyDirectories, ChildEvents};
use super::table::WatchTable;
use super::{WatchEvent, WatchEventKind, WatchKind};
use crate::watches::wakeup::PendingWakeups;

/// Notifies all observers of one change.
pub(super) fn dispatch(
    table: &mut WatchTable,
    busy: &mut BusyDirectories,
    state: &State,
    change: &TreeChange,
    now: Instant,
    wakeups: &mut PendingWakeups,
) {
    let path = &*change.path;
    let parent = if path.starts_with(SYSTEM_PREFIX) {
        path::split(path).map_or(path, |(parent, _)| parent)
    } else {
        path::parent(path)
    };
    let structural = change.kind != ChangeKind::DataSet;
    let kind = match change.kind {
        ChangeKind::Created => WatchEventKind::Created,
        ChangeKind::Deleted => WatchEventKind::Deleted,
        ChangeKind::DataSet => WatchEventKind::DataChanged,
    };
    let mut receivers = Vec::new();
    if table.is_watched(path) {
        receivers = table.take_one_shot(path, WatchKind::Data);
        table.collect(&mut receivers, path, WatchKind::Persistent);
        if change.kind == ChangeKind::Deleted {
            // An observer with a data and a child watch gets a single NodeDeleted event.
            receivers.extend(table.take_one_shot(path, WatchKind::Child));
        }
    }
    table.collect_recursive(&mut receivers, path);
    receivers.sort_unstable();
    receivers.dedup();
    let event = WatchEvent {
        zxid: change.zxid,
        kind,
        path,
        acl: change.acl.as_ref(),
        hold_until: None,
    };
    table.notify(&receivers, &event, wakeups);
    if structural && path != "/" && table.is_watched(parent) {
        let one_shot = table.take_one_shot(parent, WatchKind::Child);
        // Outside a registry, a client may be waiting for this very event to get a lock or a queue item.
        let hold_until = if one_shot.is_empty() || !change.is_in_service_directory() {
            None
        } else {
            let events = ChildEvents {
                directory: parent,
                watchers: one_shot.len(),
                children: state.node(parent).map_or(0, |node| node.child_count()),
            };
            busy.hold_until(&events, now)
        };
        let mut persistent = Vec::new();
        table.collect(&mut persistent, parent, WatchKind::Persistent);
        let kind = WatchEventKind::ChildrenChanged;
        let event = WatchEvent {
            kind,
            path: parent,
            acl: change.parent_acl.as_ref(),
            ..event
        };
        if persistent.is_empty() {
            table.notify(&one_shot, &WatchEvent { hold_until, ..event }, wakeups);
        } else {
            // Only events of one-shot watches may be coalesced: a persistent watch reports every change.
            let one_shot: Vec<u32> = one_shot
                .into_iter()
                .filter(|number| !persistent.contains(number))
                .collect();
            table.notify(&persistent, &event, wakeups);
            table.notify(&one_shot, &WatchEvent { hold_until, ..event }, wakeups);
        }
    }
}
