//! The event log: when and why instances came, changed and went. Each member keeps its own, and a search joins them.

mod blocks;
mod order;
mod retention;
mod store;

use orana_state::InstanceEvent;

pub use order::join_entries;
pub use store::{EventLog, EventQuery, StoredEvent, numbered_files, service_id};

/// The events after which an instance is no longer in any list.
pub const REMOVALS: [InstanceEvent; 4] = [
    InstanceEvent::Removed,
    InstanceEvent::Closed,
    InstanceEvent::Expired,
    InstanceEvent::Hidden,
];
